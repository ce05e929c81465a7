//! Tests of the write-ahead log: its replay, its damage, and checkpoints on a full disk.

use crate::faults::write;
use crate::faulty_disk::FaultyDisk;
use crate::support::{NOW, open, read, seeds, set, writer};
use rumormill_core::Store;
use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Limits, Value};
use rumormill_disk::{CommitError, Disk, FileKind, Opened};

/// Returns a disk whose node was killed after it had committed the values 1 to `commits` of the key `k`.
fn killed_after(commits: u64) -> FaultyDisk {
    let medium = FaultyDisk::new(1);
    let Opened { mut disk, mut store, .. } = open(medium.clone(), "a", 1).expect("a new disk");
    for value in 1..=commits {
        set(&mut store, "k", value);
        disk.commit(store.save(), &[]).expect("the commit succeeds");
    }
    medium.kill();
    drop(disk);
    medium.revive();
    medium
}

fn used_log_bytes(medium: &FaultyDisk) -> usize {
    medium.content(FileKind::Log).iter().rposition(|byte| *byte != 0).map_or(0, |last| last + 1)
}

fn contents(store: &Store) -> Vec<(Key, Option<Value>)> {
    store.iter().map(|entry| (entry.key.clone(), store.register(&entry.key).cloned())).collect()
}

#[test]
fn damage_before_the_last_commit_is_reported_and_keeps_earlier_commits() {
    let image = killed_after(4).copy();
    // The first commit is a checkpoint, and the other three have equal sizes.
    let commit_bytes = used_log_bytes(&killed_after(4)).div_ceil(3);
    for at in 0..commit_bytes * 3 {
        let medium = FaultyDisk::new(1);
        medium.restore(&image);
        let mut log = medium.content(FileKind::Log);
        log[at] ^= 1 << (at % 8);
        medium.overwrite(FileKind::Log, log);
        let expected = Some(1 + (at / commit_bytes) as u64);
        let opened = open(medium.clone(), "a", 2).expect("damage does not prevent a start");
        assert_eq!(read(&opened.store, "k"), expected, "byte {at}");
        assert_eq!(opened.set_aside.is_some(), at < commit_bytes * 2, "byte {at}");
        assert_eq!(opened.disk.had_torn_log(), at >= commit_bytes * 2, "byte {at}");
        medium.kill();
        drop(opened);
        medium.revive();
        let opened = open(medium, "a", 3).expect("open the disk");
        assert_eq!((read(&opened.store, "k"), opened.set_aside), (expected, None), "byte {at}");
    }
}

#[test]
fn intact_log_is_not_torn() {
    for commits in [0, 1, 4] {
        assert!(!open(killed_after(commits), "a", 2).expect("open the disk").disk.had_torn_log());
    }
}

#[test]
fn missing_log_is_reported_only_after_a_crash() {
    let medium = killed_after(3);
    medium.overwrite(FileKind::Log, Vec::new());
    let opened = open(medium, "a", 2).expect("open the disk");
    assert_eq!(read(&opened.store, "k"), Some(1));
    assert!(opened.set_aside.expect("commits are lost").why.contains("log is missing"));

    let medium = killed_after(3);
    drop(open(medium.clone(), "a", 2).expect("open the disk"));
    assert_eq!(used_log_bytes(&medium), 0);
    medium.overwrite(FileKind::Log, Vec::new());
    let opened = open(medium, "a", 3).expect("open the disk");
    assert_eq!((read(&opened.store, "k"), opened.set_aside), (Some(3), None));
}

#[test]
fn log_without_its_state_file_is_reported() {
    for is_older_copy in [false, true] {
        let medium = killed_after(2);
        let Opened { mut disk, mut store, .. } = open(medium.clone(), "a", 2).expect("open the disk");
        let older = if is_older_copy { medium.content(FileKind::State) } else { Vec::new() };
        for value in [3, 4] {
            set(&mut store, "k", value);
            disk.commit(store.save(), &[]).expect("the commit succeeds");
        }
        medium.kill();
        drop(disk);
        medium.revive();
        medium.overwrite(FileKind::State, older);
        let damaged = open(medium, "a", 3).expect("open the disk").set_aside.expect("commits are lost");
        let cause = if is_older_copy { "missing or was replaced" } else { "missing or empty" };
        assert!(damaged.why.contains(cause), "{damaged}");
    }
}

#[test]
fn missing_state_file_is_reported_once_after_a_clean_stop() {
    let medium = killed_after(2);
    drop(open(medium.clone(), "a", 2).expect("open the disk"));
    medium.overwrite(FileKind::State, Vec::new());
    assert!(open(medium.clone(), "a", 3).expect("open the disk").set_aside.is_some());
    assert_eq!(open(medium, "a", 4).expect("open the disk").set_aside, None);
}

#[test]
fn adopted_directory_keeps_its_log() {
    let opened = Disk::adopt(killed_after(3), "other", writer("b", 2), Limits::default()).expect("adopt");
    assert_eq!((read(&opened.store, "k"), opened.set_aside), (Some(3), None));
}

/// The log's records are spread over more pages than the reserved space can hold.
#[test]
fn deletes_recover_a_full_disk_with_a_full_log() {
    const KEYS: u64 = 3_000;
    let medium = FaultyDisk::new(1);
    let Opened { mut disk, mut store, .. } = open(medium.clone(), "a", 1).expect("a new disk");
    let large = |number| Key::new(&format!("{number:04}/large")).expect("a valid key");
    let padding = Value::text(&"x".repeat(1_500)).expect("a short value");
    for number in 0..KEYS {
        store.set(&large(number), padding.clone(), None, NOW).expect("a register");
    }
    disk.commit(store.save(), &[]).expect("the commit succeeds");
    medium.limit_space(medium.len());
    let refused = (0..100 * KEYS).find_map(|number| {
        set(&mut store, &format!("{:04}/small/{number}", number * 7 % KEYS), number);
        disk.commit(store.save(), &[]).err()
    });
    assert!(matches!(refused, Some(CommitError::Refused(_))), "{refused:?}");
    for number in 0..50 {
        store.delete(&large(number), NOW);
    }
    disk.commit(store.save(), &[]).expect("the reserved space suffices");
    medium.kill();
    drop(disk);
    medium.cycle_power();
    assert_eq!(contents(&open(medium, "a", 2).expect("open the disk").store), contents(&store));
}

#[test]
fn no_commit_is_lost_on_a_disk_that_fills_up_and_loses_power() {
    for seed in seeds(15) {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        // The last acknowledged state, and those of the commits that have failed since.
        let mut allowed = vec![Vec::new()];
        for life in 1..5 {
            let Opened { mut disk, mut store, set_aside, .. } =
                open(medium.clone(), "a", life).expect("open the disk");
            assert_eq!(set_aside, None, "seed {seed}, life {life}");
            assert!(allowed.contains(&contents(&store)), "seed {seed}, life {life}");
            allowed = vec![contents(&store)];
            medium.limit_space(medium.len() + dice.below(400_000) as usize);
            medium.fail_after(dice.below(300));
            for _ in 0..100 {
                write(&mut store, &mut dice);
                let key = Key::new(&format!("large/{}", dice.below(40))).expect("a valid key");
                if allowed.len() > 1 || dice.chance(200_000) {
                    store.delete(&key, NOW);
                } else {
                    let value = Value::bytes(&vec![life as u8; dice.below(60_000) as usize]);
                    store.set(&key, value.expect("a valid size"), None, NOW).expect("a register");
                }
                if dice.chance(30_000) {
                    disk.request_checkpoint();
                }
                if disk.commit(store.save(), &[]).is_ok() {
                    allowed.clear();
                }
                allowed.push(contents(&store));
                if !medium.has_power() {
                    break;
                }
            }
            drop(disk);
            medium.cycle_power();
            medium.limit_space(usize::MAX);
        }
    }
}
