//! Tests of the snapshot from which the file is rewritten.

use super::{Replica, contents, directory, now};
use crate::history::file::{self, HistoryFile};
use crate::history::table::Table;
use std::fs;

#[test]
fn rewrite_saves_the_state_at_its_start_in_small_parts_while_the_history_changes() {
    let (directory, mut a) = (directory("snapshot"), Replica::new("a"));
    let names: Vec<String> = (0..1_000).map(|number| format!("k/{number}")).collect();
    for round in 0..3 {
        names.iter().for_each(|name| drop(a.set(name, &format!("{round:0500}"))));
    }
    let (expected, checkpoint) = {
        let mut state = a.history.lock();
        state.table.start_snapshot();
        (contents(&state.table), state.checkpoint())
    };
    let mut sizes = Vec::new();
    let parts = std::iter::from_fn(|| {
        for name in names.iter().skip(sizes.len()).step_by(20) {
            a.set(name, "later");
            a.set(&format!("new/{name}"), "later");
        }
        if sizes.len() == 5 {
            assert!(a.history.lock().table.expire(now().as_micros()));
        }
        a.history.lock().table.next_snapshot_part().inspect(|part| sizes.push(part.len()))
    });
    HistoryFile::new(directory.clone()).replace(parts, checkpoint).expect("write the file");
    // The expiry changes all lists, so the sixth part contains all that remain.
    assert_eq!(sizes.len(), 6);
    assert!(sizes[..5].iter().all(|size| *size < 130 << 10), "{sizes:?}");

    let mut table = Table::new(usize::MAX, 0);
    let read = file::read(&directory, |key, version| {
        table.update(key.as_str(), |versions| versions.put(key.as_str(), version, None));
    });
    assert_eq!(read.expect("the file is intact"), Some(checkpoint));
    assert!(contents(&table) == expected);
    fs::remove_dir_all(directory).expect("remove the directory");
}
