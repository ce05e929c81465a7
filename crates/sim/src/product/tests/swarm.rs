//! Random runs. `PRODUCT_SEEDS=0..20000` selects other seeds, and a run of one seed prints its events.
//! `cargo xtask test swarm` runs many more seeds in an optimised build.

use crate::product::operator::{self, Counts, Outcome};
use crate::product::{chunks, fleet, leaves, recovery, round_trip, two_clusters};
use rumormill_agent::request::RequestKind;
use std::ops::Range;
use std::panic::catch_unwind;

const SEEDS: u64 = 300;

fn seeds() -> Range<u64> {
    let Ok(text) = std::env::var("PRODUCT_SEEDS") else {
        return 0..SEEDS;
    };
    let (start, end) = text.split_once("..").expect("PRODUCT_SEEDS is a range such as 0..100");
    start.parse().expect("a number")..end.parse().expect("a number")
}

/// The checkers panic if a guarantee is broken.
#[test]
fn one_run_of_each_swarm_keeps_the_guarantees() {
    for run_seed in [
        operator::run_seed,
        recovery::run_seed,
        chunks::run_seed,
        leaves::run_seed,
        fleet::run_seed,
        recovery::run_undecided_seed,
        recovery::run_formation_seed,
        round_trip::run_seed,
        two_clusters::run_seed,
    ] {
        assert!(!run_seed(0, false).counts.is_empty(), "the run did nothing");
    }
}

#[test]
#[ignore = "second tier"]
fn all_features_keep_their_guarantees_together() {
    run_swarm(operator::run_seed, check_coverage);
}

#[test]
#[ignore = "second tier"]
fn updates_disks_and_rebuilds_keep_the_data() {
    run_swarm(recovery::run_seed, check_recovery_coverage);
}

#[test]
#[ignore = "second tier"]
fn retained_bundles_keep_their_chunks() {
    run_swarm(chunks::run_seed, check_chunk_coverage);
}

#[test]
#[ignore = "second tier"]
fn leaves_keep_their_guarantees() {
    run_swarm(leaves::run_seed, check_leaf_coverage);
}

#[test]
#[ignore = "second tier"]
fn no_machine_escapes_the_safeguards_of_a_deployment() {
    run_swarm(fleet::run_seed, |totals, seed_count| {
        for name in ["boot", "halted", "stalled", "resumed stall", "passed everywhere", "tried everywhere"] {
            assert!(totals[name] > seed_count / 50, "too few of {name}");
        }
    });
}

#[test]
#[ignore = "second tier"]
fn undecided_hold_causes_no_outage() {
    run_swarm(recovery::run_undecided_seed, |totals, seed_count| {
        for name in [
            "mistaken restore",
            "import",
            "dismissal",
            "restored node switched off",
            "leaves moved",
            "update stopped",
        ] {
            assert!(totals[name] > seed_count / 50, "too few of {name}");
        }
    });
}

#[test]
#[ignore = "second tier"]
fn nodes_of_one_cluster_never_refuse_each_other() {
    run_swarm(recovery::run_formation_seed, |totals, seed_count| {
        for name in ["First", "FirstAndItself", "All", "Chain", "early write"] {
            assert!(totals[name] > seed_count / 10, "too few of {name}");
        }
    });
}

#[test]
#[ignore = "second tier"]
fn two_clusters_stay_whole_and_apart() {
    run_swarm(two_clusters::run_seed, |totals, seed_count| {
        for name in [
            "Twin",
            "Balanced",
            "blocked seed",
            "new name",
            "reported replacement",
            "seed down",
            "empty intruder",
            "intruder with data",
            "wrong seed",
            "late meeting",
            "leave",
        ] {
            assert!(totals[name] > seed_count / 50, "too few of {name}");
        }
    });
}

#[test]
#[ignore = "second tier"]
fn every_store_restores_with_equal_reads() {
    run_swarm(round_trip::run_seed, |totals, seed_count| {
        for (name, count) in totals {
            assert!(*count >= seed_count / 100, "too few of {name}");
        }
    });
}

fn run_swarm(run_seed: fn(u64, bool) -> Outcome, check_coverage: fn(&Counts, u64)) {
    let seeds = seeds();
    let seed_count = seeds.end - seeds.start;
    let mut totals = Counts::new();
    let mut failed_seeds = Vec::new();
    for seed in seeds {
        let Ok(outcome) = catch_unwind(|| run_seed(seed, seed_count == 1)) else {
            println!("seed {seed} failed");
            failed_seeds.push(seed);
            continue;
        };
        for (name, count) in outcome.counts {
            *totals.entry(name).or_default() += count;
        }
    }
    println!("{totals:?}");
    assert!(failed_seeds.is_empty(), "{} seeds failed: {failed_seeds:?}", failed_seeds.len());
    if seed_count >= SEEDS {
        check_coverage(&totals, seed_count);
    }
}

/// Checks that the runs did not pass merely because the nodes refused their requests.
fn check_coverage(totals: &Counts, seed_count: u64) {
    for kind in RequestKind::ALL.iter().filter(|kind| !operator::OF_OTHER_SWARMS.contains(kind)) {
        assert!(totals.contains_key(&format!("{kind:?}")), "{kind:?} never succeeded");
    }
    let plans: u64 =
        totals.iter().filter(|(name, _)| name.starts_with("plan: ")).map(|(_, count)| count).sum();
    assert!(totals["plan: accepted"] > plans / 2, "most plans were refused");
    for name in [
        "rollout: committed",
        "rollout: stopped",
        "restore",
        "trial: passed",
        "trial: failed",
        "deployment: canaries",
    ] {
        assert!(totals[name] > seed_count / 4, "too few of {name}");
    }
}

fn check_recovery_coverage(totals: &Counts, seed_count: u64) {
    for name in [
        "rolling update",
        "DNS outage",
        "evicted pod",
        "durable write",
        "Failing disk",
        "Stalled disk",
        "disk rolled back",
        "restore into a running cluster",
        "interrupted restore",
        "founder missed the restore",
        "copied disk",
        "hold",
        "discard",
        "merge",
    ] {
        assert!(totals[name] > seed_count / 50, "too few of {name}");
    }
}

fn check_chunk_coverage(totals: &Counts, seed_count: u64) {
    for name in [
        "UploadChunks",
        "upload: interrupted",
        "rollback",
        "rollback: missing chunks",
        "purge",
        "run with canaries",
        "sync: waited for chunks",
        "sync: installed",
    ] {
        assert!(totals[name] > seed_count / 20, "too few of {name}");
    }
    let lost = totals.get("retained: lost with a disk").copied().unwrap_or(0);
    assert!(totals["retained: complete"] > 20 * lost, "the exception for lost disks hides too much");
}

fn check_leaf_coverage(totals: &Counts, seed_count: u64) {
    for name in [
        "GrantLeaf",
        "grant changed",
        "RemoveLeaf",
        "removal: unconfirmed",
        "RestoreLeaves",
        "leaf ahead of its hub",
        "trial: passed",
        "trial: failed",
    ] {
        assert!(totals[name] > seed_count / 50, "too few of {name}");
    }
    assert!(totals["lost write reversed"] < seed_count / 20, "the exception for lost writes hides too much");
}
