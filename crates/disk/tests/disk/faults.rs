//! Tests that one node's committed data survives disk faults.

use crate::faulty_disk::FaultyDisk;
use crate::support::{NOW, open, read, seeds, set};
use rumormill_core::rng::Rng;
use rumormill_core::store::Key;
use rumormill_core::{State, Store};
use rumormill_disk::CommitError;

/// Makes a random number of writes to a small set of keys, so that many writes are overwrites.
pub(crate) fn write(store: &mut Store, dice: &mut Rng) {
    for _ in 0..=dice.below(30) {
        set(store, &format!("{:0100}", dice.below(200)), dice.below(1 << 40));
    }
}

#[test]
#[ignore = "second tier"]
fn commits_survive_a_power_failure_at_any_point() {
    for seed in seeds(60) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        let mut committed = None;
        for life in 1..8 {
            let opened = open(medium.clone(), "a", life).expect("open the disk");
            assert_eq!(opened.set_aside, None, "seed {seed}, life {life}");
            let mut disk = opened.disk;
            let mut store = opened.store;
            if let Some((before, under_way)) = committed {
                let version = store.version();
                assert!(version == before || version == under_way, "seed {seed}, life {life}");
            }
            medium.fail_after(dice.below(200));
            let before = loop {
                let before = store.version();
                write(&mut store, &mut dice);
                if disk.commit(store.save(), &[]).is_err() {
                    break before;
                }
            };
            committed = Some((before, store.version()));
            drop(disk);
            medium.cycle_power();
        }
    }
}

#[test]
fn commits_survive_a_killed_process() {
    for seed in seeds(20) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        for life in 1..5 {
            let opened = open(medium.clone(), "a", life).expect("open the disk");
            assert_eq!((read(&opened.store, "life"), opened.set_aside), ((life > 1).then(|| life - 1), None));
            let mut disk = opened.disk;
            let mut store = opened.store;
            write(&mut store, &mut dice);
            set(&mut store, "life", life);
            disk.commit(store.save(), &[]).expect("the commit succeeds");
            medium.kill();
            drop(disk);
            medium.revive();
        }
    }
}

#[test]
fn flipped_bit_is_detected_or_harmless() {
    let mut found = 0;
    for seed in seeds(200) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        let opened = open(medium.clone(), "a", 1).expect("a new disk");
        let mut disk = opened.disk;
        let mut store = opened.store;
        write(&mut store, &mut dice);
        disk.commit(store.save(), &[]).expect("the commit succeeds");
        drop(disk);
        medium.flip();
        match open(medium, "a", 2) {
            Ok(opened) if opened.set_aside.is_some() => {
                assert!(opened.store.is_empty());
                found += 1;
            }
            Ok(opened) => assert_eq!(opened.store.version(), store.version(), "seed {seed}"),
            Err(error) => panic!("seed {seed}: {error}"),
        }
    }
    assert!(found > 0);
}

#[test]
#[ignore = "second tier"]
fn running_node_recovers_from_a_flipped_bit() {
    let mut lost = 0;
    for seed in seeds(100) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        let opened = open(medium.clone(), "a", 1).expect("a new disk");
        let mut disk = opened.disk;
        let mut store = opened.store;
        for _ in 0..10 {
            write(&mut store, &mut dice);
            if let Err(error) = disk.commit(store.save(), &[]) {
                assert!(matches!(error, CommitError::Lost(_)), "seed {seed}: {error}");
                lost += 1;
                store.forget_saved();
                disk.commit(store.save(), &[]).expect("a new file");
            }
            medium.flip();
        }
        drop(disk);
        let opened = open(medium, "a", 2).expect("a damaged file does not prevent a start");
        let is_whole = opened.store.version() == store.version();
        assert!(is_whole || opened.set_aside.is_some(), "seed {seed}");
    }
    println!("{lost} files were lost");
}

#[test]
fn failed_commits_are_written_once_space_is_available() {
    for seed in seeds(20) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        let opened = open(medium.clone(), "a", 1).expect("a new disk");
        let mut disk = opened.disk;
        let mut store = opened.store;
        write(&mut store, &mut dice);
        disk.commit(store.save(), &[]).expect("the commit succeeds");
        medium.limit_space(medium.len());
        let refused = loop {
            for _ in 0..20 {
                write(&mut store, &mut dice);
            }
            if let Err(error) = disk.commit(store.save(), &[]) {
                break error;
            }
        };
        assert!(matches!(refused, CommitError::Refused(_)), "{refused}");
        // Overwrites could shrink the data, which would release the reserved space.
        for number in 0..2_000 {
            set(&mut store, &format!("new/{number:0100}"), number);
        }
        disk.commit(store.save(), &[]).expect_err("it is still full");
        medium.limit_space(usize::MAX);
        disk.commit(store.save(), &[]).expect("space is available");
        drop(disk);
        medium.cycle_power();
        assert_eq!(open(medium, "a", 2).expect("open the disk").store.version(), store.version());
    }
}

#[test]
fn disk_that_ignores_syncs_yields_an_earlier_state() {
    for seed in seeds(60) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        let opened = open(medium.clone(), "a", 1).expect("a new disk");
        let mut disk = opened.disk;
        let mut store = opened.store;
        let mut versions = vec![store.version()];
        medium.be_lazy(500_000);
        for _ in 0..10 {
            write(&mut store, &mut dice);
            disk.commit(store.save(), &[]).expect("the commit succeeds");
            versions.push(store.version());
        }
        medium.kill();
        drop(disk);
        medium.cycle_power();
        let opened = open(medium, "a", 2).expect("a damaged file does not prevent a start");
        assert!(versions.contains(&opened.store.version()), "seed {seed}");
    }
}

#[test]
fn old_copy_of_a_disk_opens() {
    let medium = FaultyDisk::new(1);
    let opened = open(medium.clone(), "a", 1).expect("a new disk");
    let mut disk = opened.disk;
    let mut store = opened.store;
    set(&mut store, "k", 1);
    disk.commit(store.save(), &[]).expect("the commit succeeds");
    let copy = medium.copy();
    set(&mut store, "k", 2);
    disk.commit(store.save(), &[]).expect("the commit succeeds");
    drop(disk);
    medium.restore(&copy);
    assert_eq!(read(&open(medium, "a", 2).expect("open the disk").store, "k"), Some(1));
}

/// Two nodes start from copies of the same disk, as happens when a machine is cloned. Each counter increment
/// must count exactly once after they converge.
#[test]
fn cloned_disk_counts_no_increment_twice() {
    let medium = FaultyDisk::new(1);
    let opened = open(medium.clone(), "a", 1).expect("a new disk");
    let mut disk = opened.disk;
    let mut store = opened.store;
    increment(&mut store, 1);
    disk.commit(store.save(), &[]).expect("the commit succeeds");
    increment(&mut store, 10);
    drop(disk);
    let clone = FaultyDisk::new(2);
    clone.restore(&medium.copy());

    let mut one = open(medium, "a", 2).expect("open the disk").store;
    let mut other = open(clone, "a", 3).expect("open the cloned disk").store;
    increment(&mut one, 100);
    increment(&mut other, 1_000);
    for _ in 0..2 {
        repair(&mut one, &mut other);
        repair(&mut other, &mut store);
        repair(&mut store, &mut one);
    }
    let counter = Key::new("visits").expect("a valid key");
    assert_eq!([&one, &other, &store].map(|store| store.counter(&counter)), [Some(1_111); 3]);
}

fn increment(store: &mut Store, by: i64) {
    store.increment(&Key::new("visits").expect("a valid key"), by, None, NOW).expect("a counter");
}

fn repair(to: &mut Store, from: &mut Store) {
    let theirs = from.digest(None);
    let question = to.digest(Some(&theirs));
    to.merge(from.delta(&question, NOW).expect("a response").delta, None, NOW).expect("a valid delta");
}
