use crate::support::{apply, engines, ms, readings_agree, run_for, set, start, within};
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::store::Limits;
use rumormill_core::{MessageKind, Status, Strategy, Tuning};
use rumormill_sim::{Act, Latency, Network, Scenario, Sim, Start};

fn lossy(nodes: u32, seed: u64, percent: u32) -> Scenario {
    let network = Network { loss_ppm: percent * 10_000, ..Network::default() };
    Scenario::new(nodes).with_seed(seed).with_network(network)
}

#[test]
#[ignore = "second tier"]
fn hybrid_converges_with_30_percent_loss() {
    for seed in 1..=5 {
        let mut sim = start(lossy(30, seed, 30));
        run_for(&mut sim, 1_000);
        for node in 0..30 {
            apply(&mut sim, Act::Increment { node, key: "n".into(), by: 1 });
            set(&mut sim, node, &format!("key-{}", node % 4), node);
            run_for(&mut sim, 30);
        }
        within(&mut sim, 30_000, "converged", Sim::is_converged);
        assert!(readings_agree(&sim).contains(&("n".into(), "30".into())));
        assert!(sim.totals().lost > 100);
    }
}

#[test]
fn random_gossip_reaches_joining_nodes_with_30_percent_loss() {
    let tuning = Tuning { strategy: Strategy::Random, ..Tuning::default() };
    let mut sim = start(lossy(15, 3, 30).with_tuning(tuning).with_start(Start::Join));
    set(&mut sim, 0, "color", "red");
    within(&mut sim, 40_000, "informed", |sim| sim.informed() == 15);
}

/// Probes are retried often enough that 20% loss causes no member to be marked as down.
#[test]
fn no_member_is_marked_down_with_20_percent_loss() {
    let mut sim = start(lossy(30, 1, 20));
    sim.keep_trace(u32::MAX);
    run_for(&mut sim, 30_000);
    let trace = sim.take_trace();
    let deaths = trace.iter().filter(|record| {
        matches!(record.event, TraceEvent::Node(Event::Member { status: Status::Down, .. }))
    });
    assert_eq!(deaths.count(), 0);
}

#[test]
fn cluster_recovers_from_total_loss() {
    let mut sim = start(lossy(6, 1, 100));
    run_for(&mut sim, 1_000);
    set(&mut sim, 0, "color", "red");
    run_for(&mut sim, 20_000);
    assert_eq!(sim.informed(), 1);
    apply(&mut sim, Act::Network(Network::default()));
    within(&mut sim, 20_000, "informed after the loss ended", |sim| sim.informed() == 6);
    within(&mut sim, 20_000, "all alive", |sim| {
        engines(sim).all(|engine| engine.members().active_count() == 6)
    });
}

#[test]
#[ignore = "second tier"]
fn writes_are_announced_only_while_rumors_are_lost() {
    let announced = |sim: &Sim| sim.sent_of_kind(MessageKind::Announce).messages;
    let mut sim = start(lossy(50, 1, 10));
    let mut took = Vec::new();
    for write in 0..21 {
        run_for(&mut sim, 2_000);
        set(&mut sim, 0, &format!("key-{write}"), true);
        took.push(within(&mut sim, 10_000, "informed", |sim| sim.informed() == 50));
    }
    took.sort();
    assert!(took[10] <= ms(200), "recovery of a lost rumor must not wait for a round: {took:?}");

    apply(&mut sim, Act::Network(Network::default()));
    run_for(&mut sim, 15_000);
    let before = announced(&sim);
    set(&mut sim, 0, "color", "red");
    run_for(&mut sim, 2_000);
    assert_eq!((sim.informed(), announced(&sim)), (50, before));
}

/// A gossip round or a duplicated frame can request a batch of writes that anti-entropy repair has already
/// sent. Sending that one batch twice must not cause all later batches to be sent twice too.
#[test]
fn long_repair_sends_most_batches_once() {
    const PAGES: u64 = 100;
    for duplicate_ppm in [0, 50_000] {
        let network = Network { latency: Latency::Fixed(ms(50)), duplicate_ppm, ..Network::default() };
        let limits = Limits { looked_at: 10, ..Limits::default() };
        let mut sim = start(Scenario::new(2).with_network(network).with_limits(limits));
        apply(&mut sim, Act::Crash { node: 1 });
        (0..PAGES * 10).for_each(|key| set(&mut sim, 0, &format!("key-{key}"), true));
        run_for(&mut sim, 30_000);
        apply(&mut sim, Act::Restart { node: 1, data: false, moved: false });
        within(&mut sim, 15_000, "repaired", Sim::is_converged);
        let pages = sim.sent_of_kind(MessageKind::Delta).messages;
        assert!((PAGES..PAGES * 2).contains(&pages), "{pages} batches, {duplicate_ppm} ppm duplicated");
    }
}
