//! The I/O that commits cause.

use crate::faulty_disk::FaultyDisk;
use crate::support::{NOW, open, set};
use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Value};

#[test]
fn random_writes_to_ten_thousand_keys_read_no_page() {
    const KEYS: u32 = 10_000;
    let medium = FaultyDisk::new(1);
    let mut opened = open(medium.clone(), "a", 1).expect("the disk is empty");
    let mut rng = Rng::new(1);
    let page_reads_by_opening = medium.traffic().page_reads;
    for commit in 0..30 {
        let value = Value::text(&format!("{commit:032}")).expect("a short value");
        for _ in 0..1_000 {
            let key = Key::new(&format!("key/{:012}", rng.below(KEYS.into()))).expect("a valid key");
            opened.store.set(&key, value.clone(), None, NOW).expect("a register");
        }
        opened.disk.commit(opened.store.save(), &[]).expect("the disk works");
    }
    assert_eq!(medium.traffic().page_reads, page_reads_by_opening);
}

/// The writes fill the log several times, so the mean includes its checkpoints.
#[test]
fn single_small_write_costs_one_sync_and_less_than_two_kilobytes() {
    const WRITES: usize = 6_000;
    let medium = FaultyDisk::new(1);
    let mut opened = open(medium.clone(), "a", 1).expect("the disk is empty");
    for key in 0..10_000 {
        set(&mut opened.store, &format!("key/{key:012}"), 0);
    }
    opened.disk.commit(opened.store.save(), &[]).expect("the disk works");
    let mut rng = Rng::new(1);
    let before = medium.traffic();
    for _ in 0..WRITES {
        set(&mut opened.store, &format!("key/{:012}", rng.below(10_000)), 1);
        opened.disk.commit(opened.store.save(), &[]).expect("the disk works");
    }
    let bytes = (medium.traffic().bytes_written - before.bytes_written) / WRITES;
    let syncs = medium.traffic().syncs - before.syncs;
    assert!(bytes < 2_000, "{bytes} bytes");
    assert!((WRITES + 1..WRITES + 20).contains(&syncs), "{syncs} syncs");
}
