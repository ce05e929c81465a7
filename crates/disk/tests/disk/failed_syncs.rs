//! Tests that a sync which fails and forgets its writes loses no commit.

use crate::faults::write;
use crate::faulty_disk::FaultyDisk;
use crate::support::{open, read, seeds, set};
use rumormill_core::State;
use rumormill_core::rng::Rng;
use rumormill_disk::{CommitError, FileKind, Opened};
use std::ops::Range;

#[test]
fn commits_survive_failed_syncs() {
    check_seeds(seeds(30));
}

#[test]
#[ignore = "second tier"]
fn commits_survive_failed_syncs_with_many_seeds() {
    check_seeds(seeds(200));
}

/// Runs several generations of a node on a disk whose syncs fail. Each ends with a stop, a kill or a power failure.
fn check_seeds(seeds: Range<u64>) {
    let mut commits_after_a_failure = 0;
    for seed in seeds.clone() {
        let mut dice = Rng::new(seed);
        let medium = FaultyDisk::new(seed);
        // The version of the last successful commit, and those of the later attempts.
        let mut allowed = Vec::new();
        for life in 1..6 {
            let Opened { mut disk, mut store, set_aside, .. } =
                open(medium.clone(), "a", life).expect("open the disk");
            assert_eq!(set_aside, None, "seed {seed}, life {life}");
            assert!(life == 1 || allowed.contains(&store.version()), "seed {seed}, life {life}");
            allowed.push(store.version());

            medium.fail_syncs([50_000, 300_000][dice.below(2) as usize]);
            if dice.chance(300_000) {
                medium.fail_after(dice.below(300));
            }
            let mut has_failed = false;
            for _ in 0..dice.below(12) {
                write(&mut store, &mut dice);
                if dice.chance(400_000) {
                    disk.request_checkpoint();
                }
                allowed.push(store.version());
                match disk.commit(store.save(), &[]) {
                    Ok(()) => {
                        allowed = vec![store.version()];
                        commits_after_a_failure += u64::from(has_failed);
                    }
                    Err(CommitError::Refused(_)) => has_failed = true,
                    Err(CommitError::Unsynced) => {
                        has_failed = true;
                        store.forget_saved();
                    }
                    Err(error) => panic!("seed {seed}, life {life}: {error}"),
                }
            }

            if dice.chance(500_000) {
                medium.kill();
            }
            drop(disk);
            medium.fail_syncs(0);
            // Without a power failure, the next generation finds the forgotten writes in the cache.
            if dice.chance(500_000) { medium.cycle_power() } else { medium.revive() }
        }
    }
    assert!(commits_after_a_failure > seeds.end, "only {commits_after_a_failure} commits followed a failure");
}

#[test]
fn old_file_remains_while_the_disk_has_no_room_for_the_new_one() {
    let medium = FaultyDisk::new(1);
    let Opened { mut disk, mut store, .. } = open(medium.clone(), "a", 1).expect("a new disk");
    set(&mut store, "k", 1);
    disk.commit(store.save(), &[]).expect("the commit succeeds");
    medium.fail_syncs(1_000_000);
    set(&mut store, "k", 2);
    assert!(matches!(disk.commit(store.save(), &[]), Err(CommitError::Unsynced)));

    medium.fail_syncs(0);
    assert!(matches!(disk.commit(Vec::new(), &[]), Err(CommitError::Unsynced)));
    medium.limit_space(medium.len());
    store.forget_saved();
    let old_file = medium.content(FileKind::State);
    assert!(matches!(disk.commit(store.save(), &[]), Err(CommitError::Refused(_))));
    assert!(medium.content(FileKind::State) == old_file);

    medium.limit_space(usize::MAX);
    disk.commit(Vec::new(), &[]).expect("the retry has the whole store");
    medium.kill();
    drop(disk);
    medium.cycle_power();
    assert_eq!(read(&open(medium, "a", 2).expect("open the disk").store, "k"), Some(2));
}
