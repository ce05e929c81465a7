//! Simulated clusters whose nodes use the real storage code on faulty disks. The simulator's checkers verify
//! that commits survive a cluster-wide power failure, that no increment counts twice, and that all replicas
//! converge.

use crate::faulty_disk::FaultyDisk;
use crate::support::seeds;
use rumormill_core::Writer;
use rumormill_core::rng::Rng;
use rumormill_core::store::Limits;
use rumormill_disk::Disk;
use rumormill_sim::disk::{Found, Journal, honest};
use rumormill_sim::nightly::is_nightly;
use rumormill_sim::{check_on, swarm};

/// Replays a node's commits on a simulated disk up to the point of failure, and reopens the disk.
fn recover_from_disk(journal: &Journal, writer: Writer, limits: Limits) -> Found {
    let mut rng = Rng::new(journal.seed);
    let medium = FaultyDisk::new(journal.seed);
    medium.restore(&journal.image);
    let open = || Disk::open(medium.clone(), "sim", writer.clone(), limits).expect("open the disk");
    let mut disk = open().disk;
    for commit in journal.finished() {
        disk.commit(commit.changes.clone(), &commit.contacts).expect("the power is on");
    }
    if journal.is_torn {
        medium.fail_after(rng.below(20));
        let last = journal.commits.last().expect("a commit was in progress");
        let _ = disk.commit(last.changes.clone(), &last.contacts);
    }
    medium.kill();
    drop(disk);
    if journal.power_failed {
        medium.cycle_power()
    } else {
        medium.revive()
    }
    let opened = open();
    assert_eq!(opened.set_aside, None, "no power cut damages a file");
    medium.kill();
    drop(opened.disk);
    let image = medium.copy().into();
    Found { store: opened.store, contacts: opened.contacts, image, is_lost: false }
}

/// Replays a node's commits like `recover_from_disk`, and then flips one bit on the disk for every third seed.
fn recover_with_bit_flip(journal: &Journal, writer: Writer, limits: Limits) -> Found {
    let found = recover_from_disk(journal, writer.clone(), limits);
    let medium = FaultyDisk::new(journal.seed);
    medium.restore(&found.image);
    if !journal.seed.is_multiple_of(3) {
        return found;
    }
    medium.flip();
    let opened =
        Disk::open(medium.clone(), "sim", writer, limits).expect("a damaged file does not prevent a start");
    medium.kill();
    drop(opened.disk);
    Found {
        store: opened.store,
        contacts: opened.contacts,
        image: medium.copy().into(),
        is_lost: opened.set_aside.is_some(),
    }
}

/// A broken disk that acknowledges its last commit without storing it.
fn recover_without_last_commit(journal: &Journal, writer: Writer, limits: Limits) -> Found {
    let mut journal = journal.clone();
    if journal.power_failed && journal.commits.len() > 1 {
        let last = journal.commits.len() - 1;
        journal.commits.truncate(last);
    }
    honest(&journal, writer, limits)
}

/// Returns 30 fixed seeds, or 100 fresh ones if `RUMORMILL_NIGHTLY` is 1.
fn power_seeds() -> std::ops::Range<u64> {
    if !is_nightly() {
        return seeds(30);
    }
    let since_epoch = std::time::UNIX_EPOCH.elapsed().expect("the clock is after 1970");
    let first = since_epoch.as_millis() as u64;
    first..first + seeds(100).end
}

#[test]
fn commits_survive_one_cluster_wide_power_failure() {
    let checked = check_on(&swarm::power_scenario(0), recover_from_disk).expect("a valid scenario");
    assert_eq!(checked.violation, None);
}

#[test]
#[ignore = "second tier"]
fn commits_survive_a_cluster_wide_power_failure() {
    for seed in power_seeds() {
        let checked = check_on(&swarm::power_scenario(seed), recover_from_disk).expect("a valid scenario");
        assert_eq!(checked.violation, None, "seed {seed}");
    }
}

#[test]
#[ignore = "second tier"]
fn cluster_survives_some_damaged_disks() {
    for seed in power_seeds() {
        let checked =
            check_on(&swarm::power_scenario(seed), recover_with_bit_flip).expect("a valid scenario");
        assert_eq!(checked.violation, None, "seed {seed}");
    }
}

#[test]
#[ignore = "second tier"]
fn checkers_detect_a_disk_that_loses_commits() {
    let check =
        |seed| check_on(&swarm::power_scenario(seed), recover_without_last_commit).expect("a valid scenario");
    assert!((0..100).any(|seed| check(seed).violation.is_some()));
}
