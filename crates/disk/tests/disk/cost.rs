//! The I/O that commits cause.

use crate::faulty_disk::FaultyDisk;
use crate::support::{NOW, open};
use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Value};

#[test]
fn random_writes_to_ten_thousand_keys_read_nothing_from_the_file() {
    const KEYS: u32 = 10_000;
    let medium = FaultyDisk::new(1);
    let mut opened = open(medium.clone(), "a", 1).expect("the disk is empty");
    let mut rng = Rng::new(1);
    let bytes_read_by_opening = medium.bytes_read();
    for commit in 0..30 {
        let value = Value::text(&format!("{commit:032}")).expect("a short value");
        for _ in 0..1_000 {
            let key = Key::new(&format!("key/{:012}", rng.below(KEYS.into()))).expect("a valid key");
            opened.store.set(&key, value.clone(), None, NOW).expect("a register");
        }
        opened.disk.commit(opened.store.save(), &[]).expect("the disk works");
    }
    assert_eq!(medium.bytes_read(), bytes_read_by_opening);
}
