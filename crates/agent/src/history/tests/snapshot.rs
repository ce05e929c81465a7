//! Tests of the snapshot from which the file is rewritten.

use super::replica::{Replica, now};
use super::{DEFAULT, Directory};
use crate::history::file::HistoryFile;
use crate::history::version::Version;
use rumormill_core::store::Key;
use std::collections::{BTreeMap, VecDeque};

fn contents(replica: &Replica) -> BTreeMap<Key, VecDeque<Version>> {
    replica.history.lock().table.lists().map(|list| (list.key.clone(), list.versions().clone())).collect()
}

#[test]
fn rewrite_saves_the_state_at_its_start_in_small_parts_while_the_history_changes() {
    let directory = Directory::default();
    let mut a = Replica::new("a");
    let names: Vec<String> = (0..1_000).map(|number| format!("k/{number}")).collect();
    for round in 0..3 {
        names.iter().for_each(|name| drop(a.set(name, &format!("{round:0500}"))));
    }
    let expected = contents(&a);
    let store = a.store.clone();
    let checkpoint = a.history.take_unsaved_batch(false).checkpoint;
    let mut sizes = Vec::new();
    let parts = std::iter::from_fn(|| {
        for name in names.iter().skip(sizes.len()).step_by(20) {
            a.set(name, "later");
            a.set(&format!("new/{name}"), "later");
        }
        if sizes.len() == 5 {
            assert!(a.history.lock().table.expire(now()));
        }
        a.history.lock().table.next_snapshot_part().inspect(|part| sizes.push(part.len()))
    });
    let file = HistoryFile::create_temporary(&*directory, checkpoint, parts).expect("write the file");
    file.replace_current_file(&*directory).expect("rename the file");
    // The expiry changes all lists, so the sixth part contains all that remain.
    assert_eq!(sizes.len(), 6);
    assert!(sizes[..5].iter().all(|size| *size < 130 << 10), "{sizes:?}");

    assert!(contents(&Replica::open(store, Some(&directory), DEFAULT)) == expected);
}

#[test]
fn backlog_of_purges_visits_only_the_purged_lists() {
    let mut a = Replica::new("a");
    for number in 0..2_000 {
        a.set(&format!("k/{number}"), "secret");
        a.delete(&format!("k/{number}"));
    }
    // A snapshot in progress marks each list that an update visits.
    a.history.take_unsaved_batch(false);
    for number in 0..500 {
        a.purge(&format!("k/{number}"));
    }
    let state = a.history.lock();
    assert_eq!(state.purged_versions, 1_000);
    assert_eq!(state.table.lists().filter(|list| list.last_dump_number > 0).count(), 500);
}
