use crate::support::*;
use rumormill_core::{Duration, Status};
use rumormill_sim::nightly::is_nightly;
use rumormill_sim::{Act, Latency, Network, Scenario, Sim, Start};

const NODES: u32 = 200;

fn share_cpu(sim: &mut Sim, message_us: u64) {
    let message_us = Duration::from_micros(message_us);
    apply(sim, Act::SharedCpu { message_us, handshake_us: message_us * 20 });
}

/// Starts all nodes together on a processor that their idle rounds would use to about a fifth.
fn start_overloaded(seed: u64) -> Sim {
    let network = Network { latency: Latency::Fixed(Duration::from_micros(100)), ..Network::default() };
    let mut sim = start(Scenario::new(NODES).with_seed(seed).with_network(network).with_start(Start::Join));
    sim.keep_trace(u32::MAX);
    share_cpu(&mut sim, 100);
    sim
}

/// Without the load estimate, this cluster never forms, and marks members as down thousands of times.
#[test]
#[ignore = "second tier"]
fn overloaded_cluster_forms_and_marks_no_member_down() {
    for seed in 1..=3 {
        let mut sim = start_overloaded(seed);
        within(&mut sim, 10_000, "overloaded", |sim| {
            engines(sim).any(|engine| !engine.overload_delay().is_zero())
        });
        within(&mut sim, 90_000, "formed", all_alive);
        set(&mut sim, 7, "key", 1);
        within(&mut sim, 20_000, "informed", |sim| sim.informed() == NODES);
        assert_eq!(marked_as(&mut sim, &[Status::Down]), [], "seed {seed}");
    }
}

/// The nightly limit is the measured rate. Four seeds are too few for a rate, but show whether every run has a false failure.
#[test]
#[ignore = "second tier"]
fn severe_overload_detects_a_frozen_member_and_often_spares_the_others() {
    let failed_seeds: Vec<u64> =
        cases(4, 1..=30).filter(|seed| severe_overload_marks_a_running_node_down(*seed)).collect();
    println!("a running node was marked as down with the seeds {failed_seeds:?}");
    let failures_max = if is_nightly() { 13 } else { 3 };
    assert!(failed_seeds.len() <= failures_max, "{failed_seeds:?}");
}

/// Freezes a member for ten minutes of an overload, and asserts that all nodes detect that.
fn severe_overload_marks_a_running_node_down(seed: u64) -> bool {
    let mut sim = start(Scenario::new(30).with_seed(seed));
    sim.keep_trace(u32::MAX);
    run_for(&mut sim, 5_000);
    // The rounds alone need more than the whole processor.
    share_cpu(&mut sim, 5_000);
    run_for(&mut sim, 20_000);
    apply(&mut sim, Act::Pause { node: 29 });
    let detection_time = within(&mut sim, 600_000, "detected", |sim| {
        (0..29).all(|node| status_at(sim, node, 29) == Some(Status::Down))
    });
    run_for(&mut sim, 600_000 - detection_time.as_millis());
    let down = marked_as(&mut sim, &[Status::Down]);
    down.iter().any(|id| id != sim.node(29).id)
}

#[test]
#[ignore = "second tier"]
fn timeouts_return_to_normal_after_an_overload() {
    let mut sim = start_overloaded(1);
    run_for(&mut sim, 10_000);
    share_cpu(&mut sim, 0);
    // The highest estimate takes 30 rounds to decay, and the first ten of them are longer than usual.
    within(&mut sim, 50_000, "recovered", |sim| engines(sim).all(|engine| engine.overload_delay().is_zero()));
}
