use crate::support::*;
use rumormill_core::rng::Rng;
use rumormill_core::{Duration, MessageKind, Status};
use rumormill_sim::{Act, Latency, Network, Scenario, Sim};

const KIB: u32 = 1_024;

/// The size of a batch with the default `page_bytes`, including its notes and headers.
const USUAL_BATCH_BYTES: u32 = 66 * KIB;

const VALUE_BYTES: usize = 4_000;

/// Returns a cluster at a round trip of 50 ms in which only the first node runs. It has `megabytes` of data.
fn cluster_with_data(nodes: u32, megabytes: usize) -> Sim {
    let network = Network { latency: Latency::Fixed(ms(25)), ..Network::default() };
    let mut sim = start(Scenario::new(nodes).with_network(network));
    sim.keep_trace(u32::MAX);
    for node in 1..nodes {
        apply(&mut sim, Act::Leave { node });
    }
    run_for(&mut sim, 10_000);
    for number in 0..megabytes * 1_000_000 / VALUE_BYTES {
        set(&mut sim, 0, &format!("key/{number}"), "x".repeat(VALUE_BYTES));
    }
    run_for(&mut sim, 15_000);
    sim.take_trace();
    sim
}

fn start_empty(sim: &mut Sim, node: u32) {
    apply(sim, Act::Restart { node, data: false, moved: false });
}

fn start_site(sim: &mut Sim, node: u32) {
    apply(sim, Act::OutboundOnly { node });
    start_empty(sim, node);
}

/// The batches that were observed in flight.
#[derive(Debug, Default)]
struct Transfer {
    elapsed: Duration,
    largest_batch_bytes: u32,
    /// The largest total size at one time.
    peak_bytes: u32,
}

fn run_until_converged(sim: &mut Sim) -> Transfer {
    let started_at = sim.now();
    let mut transfer = Transfer::default();
    while !sim.is_converged() {
        run_for(sim, 5);
        let batches = sim.in_flight().filter(|frame| frame.kind == MessageKind::Delta);
        let sizes: Vec<u32> = batches.map(|frame| frame.bytes).collect();
        transfer.peak_bytes = transfer.peak_bytes.max(sizes.iter().sum());
        transfer.largest_batch_bytes = sizes.into_iter().fold(transfer.largest_batch_bytes, u32::max);
        transfer.elapsed = sim.now().since(started_at);
        assert!(transfer.elapsed < ms(600_000), "{transfer:?}");
    }
    transfer
}

#[test]
fn batches_keep_their_size_by_default() {
    let mut sim = cluster_with_data(2, 2);
    start_empty(&mut sim, 1);
    assert!(run_until_converged(&mut sim).largest_batch_bytes <= USUAL_BATCH_BYTES);
}

#[test]
fn batches_do_not_grow_for_a_peer_that_has_not_announced_support() {
    let mut sim = cluster_with_data(2, 4);
    start_empty(&mut sim, 1);
    // The nodes dial each other, and both handshakes must precede the setting.
    run_for(&mut sim, 1_500);
    assert!(!sim.is_converged());
    apply(&mut sim, Act::GrowingBatches);
    assert!(run_until_converged(&mut sim).largest_batch_bytes <= USUAL_BATCH_BYTES);
}

#[test]
#[ignore = "second tier"]
fn first_sync_of_20_mb_takes_about_50_round_trips() {
    for start_node in [start_empty, start_site] {
        let mut sim = cluster_with_data(2, 20);
        apply(&mut sim, Act::GrowingBatches);
        start_node(&mut sim, 1);
        let transfer = run_until_converged(&mut sim);
        assert!(transfer.elapsed <= ms(50) * 52, "{transfer:?}");
        assert!(transfer.largest_batch_bytes <= 512 * KIB, "{transfer:?}");
        assert!(sim.sent_of_kind(MessageKind::Delta).bytes < 21_000_000);
    }
}

/// With fixed batches, the handoff would move 2.6 MB before its time limit.
#[test]
#[ignore = "second tier"]
fn leaving_node_hands_off_10_mb_within_its_time_limit() {
    let mut sim = cluster_with_data(2, 10);
    apply(&mut sim, Act::GrowingBatches);
    start_empty(&mut sim, 1);
    within(&mut sim, 1_000, "joined", all_alive);
    apply(&mut sim, Act::Leave { node: 0 });
    within(&mut sim, 3_000, "left", |sim| status_at(sim, 0, 0) == Some(Status::Left));
    assert_eq!(engine(&sim, 0).unreplicated_keys(), 0);
}

#[test]
fn slow_links_keep_small_batches() {
    for bytes_per_s in [8_000, 32_000, 125_000] {
        let mut sim = cluster_with_data(2, 1);
        apply(&mut sim, Act::GrowingBatches);
        apply(&mut sim, Act::Uplink { node: 1, down_bytes_per_s: bytes_per_s, up_bytes_per_s: bytes_per_s });
        start_site(&mut sim, 1);
        let transfer = run_until_converged(&mut sim);
        assert!(transfer.largest_batch_bytes <= USUAL_BATCH_BYTES, "{bytes_per_s}: {transfer:?}");
    }
}

#[test]
#[ignore = "second tier"]
fn concurrent_syncs_share_one_budget() {
    let sites = 24;
    let mut sim = cluster_with_data(1 + sites, 3);
    apply(&mut sim, Act::GrowingBatches);
    for node in 1..=sites {
        start_site(&mut sim, node);
    }
    let transfer = run_until_converged(&mut sim);
    assert!(transfer.largest_batch_bytes > 4 * USUAL_BATCH_BYTES, "{transfer:?}");
    assert!(transfer.peak_bytes <= 4_096 * KIB + sites * USUAL_BATCH_BYTES, "{transfer:?}");
}

/// The link slows down to between 64 and 512 kbit/s, at a random time while the batches grow or are largest.
#[test]
#[ignore = "second tier"]
fn link_that_slows_down_during_a_sync_wastes_few_bytes_and_marks_no_node_down() {
    for seed in swarm_seeds(12, 300) {
        let mut rng = Rng::new(seed);
        let nodes = [3, 4, 12][rng.below(3) as usize];
        let newcomer = nodes - 1;
        let mut sim = cluster_with_data(nodes, 4);
        apply(&mut sim, Act::GrowingBatches);
        for node in 1..newcomer {
            start_empty(&mut sim, node);
        }
        run_until_converged(&mut sim);
        run_for(&mut sim, 15_000);
        let bytes_before = sim.sent_of_kind(MessageKind::Delta).bytes;
        if rng.below(3) == 0 {
            start_site(&mut sim, newcomer)
        } else {
            start_empty(&mut sim, newcomer)
        }
        run_for(&mut sim, 300 + rng.below(300));
        let bytes_per_s = 8_000 << rng.below(4);
        apply(
            &mut sim,
            Act::Uplink { node: newcomer, down_bytes_per_s: bytes_per_s, up_bytes_per_s: bytes_per_s },
        );
        run_until_converged(&mut sim);
        run_for(&mut sim, 20_000);
        assert_eq!(marked_as(&mut sim, &[Status::Down]), [], "seed {seed}");
        let bytes = sim.sent_of_kind(MessageKind::Delta).bytes - bytes_before;
        assert!(bytes <= 5_600_000, "seed {seed}: {bytes}");
    }
}
