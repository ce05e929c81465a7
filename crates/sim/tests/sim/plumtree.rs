use crate::support::{apply, at, engine, readings_agree, run_for, set, start, within};
use rumormill_core::{LimiterConfig, MessageKind, Strategy, Tuning};
use rumormill_sim::failures::{self, FailuresConfig};
use rumormill_sim::steady::{self, Senders, SteadyConfig};
use rumormill_sim::{Act, Network, Scenario, Sim, Start};

fn tuning(fanout: u32) -> Tuning {
    Tuning { strategy: Strategy::Plumtree, fanout, ..Tuning::default() }
}

/// Returns a cluster whose broadcast tree has been built by a few writes at different nodes.
fn with_formed_tree(scenario: Scenario) -> Sim {
    let mut sim = start(scenario);
    run_for(&mut sim, 2_000);
    for turn in 0..5 {
        let node = turn * 7 % sim.nodes();
        set(&mut sim, node, "warm", turn);
        within(&mut sim, 5_000, "warm", |sim| sim.informed() == sim.up());
        run_for(&mut sim, 500);
    }
    sim
}

fn payload(sim: &Sim) -> u64 {
    sim.totals().payload_messages
}

#[test]
#[ignore = "second tier"]
fn steady_state_delivers_each_write_about_once_per_node() {
    for seed in [1, 2] {
        let config = SteadyConfig { seed, nodes: 60, broadcasts: 10, ..SteadyConfig::default() };
        let one = steady::run(&config).expect("valid");
        assert_eq!(one.reached_min, 1.0, "{one:?}");
        // The only duplicates come from anti-entropy repair of a write whose rumor is still in flight.
        assert!(one.redundancy < 0.03, "{one:?}");
        assert!(one.hops_max <= 7, "{one:?}");
        let random =
            steady::run(&SteadyConfig { senders: Senders::Random, ..config.clone() }).expect("valid");
        assert_eq!(random.reached_min, 1.0, "{random:?}");
        assert!(random.redundancy < 0.05, "{random:?}");
        assert!(random.hops_max <= 14, "{random:?}");
        let alone = SteadyConfig { tuning: tuning(0), senders: Senders::Random, ..config.clone() };
        let alone = steady::run(&alone).expect("valid");
        assert_eq!((alone.reached_min, alone.redundancy), (1.0, 0.0), "exactly once: {alone:?}");
        let hybrid = Tuning { strategy: Strategy::Hybrid, ..Tuning::default() };
        let hybrid = steady::run(&SteadyConfig { tuning: hybrid, ..config }).expect("valid");
        assert!((hybrid.reached_min, hybrid.redundancy) == (1.0, 0.0), "{hybrid:?}");
        assert!(hybrid.hops_max <= 3, "{hybrid:?}");
    }
}

#[test]
#[ignore = "second tier"]
fn tree_recovers_from_crashes_during_a_broadcast() {
    for seed in 1..=6 {
        let mut sim = with_formed_tree(Scenario::new(60).with_seed(seed).with_tuning(tuning(0)));
        let sender = seed as u32;
        set(&mut sim, sender, "color", "red");
        run_for(&mut sim, 22);
        // Crash nodes other than the sender that have the write and may not have forwarded it yet.
        let victims: Vec<u32> =
            (0..60).filter(|&node| node != sender && sim.has_latest(node)).take(4).collect();
        assert!(!victims.is_empty());
        victims.iter().for_each(|&node| apply(&mut sim, Act::Crash { node }));
        within(&mut sim, 1_000, "informed without repair", |sim| sim.informed() == sim.up());
        run_for(&mut sim, 8_000);
        for turn in 0..4 {
            set(&mut sim, sender, "color", turn);
            run_for(&mut sim, 1_000);
            assert_eq!(sim.informed(), sim.up());
        }
        let before = payload(&sim);
        set(&mut sim, sender, "color", "green");
        within(&mut sim, 1_000, "informed", |sim| sim.informed() == sim.up());
        run_for(&mut sim, 500);
        assert_eq!(payload(&sim) - before, u64::from(sim.up()) - 1, "seed {seed}: the tree must be restored");
    }
}

#[test]
#[ignore = "second tier"]
fn concurrent_writes_are_delivered_despite_loss() {
    for seed in [1, 2] {
        let network = Network { loss_ppm: 150_000, ..Network::default() };
        let mut sim =
            with_formed_tree(Scenario::new(30).with_seed(seed).with_tuning(tuning(1)).with_network(network));
        for turn in 0..4 {
            for node in 0..30 {
                apply(&mut sim, Act::Increment { node, key: "n".into(), by: 1 });
                set(&mut sim, node, &format!("key-{}-{turn}", node % 9), node);
                run_for(&mut sim, 3);
            }
        }
        within(&mut sim, 30_000, "converged", Sim::is_converged);
        assert!(readings_agree(&sim).contains(&("n".into(), "120".into())));
        assert!(sim.sent_of_kind(MessageKind::Graft).messages > 0);
    }
}

#[test]
#[ignore = "second tier"]
fn broadcasts_bypass_cut_links_and_recover_from_partitions() {
    for seed in [1, 2] {
        let mut sim = with_formed_tree(Scenario::new(50).with_seed(seed).with_tuning(tuning(1)));
        for node in 0..50 {
            apply(&mut sim, Act::CutLink { a: node, b: (node * 13 + 5) % 50 });
        }
        set(&mut sim, 9, "color", "red");
        within(&mut sim, 3_000, "informed past the cuts", |sim| sim.informed() == 50);
        apply(&mut sim, Act::Heal);
        run_for(&mut sim, 2_000);
        apply(&mut sim, Act::Partition { groups: vec![(0..25).collect()] });
        run_for(&mut sim, 6_000);
        for node in [3, 30, 12, 44] {
            set(&mut sim, node, &format!("while-apart-{node}"), node);
        }
        run_for(&mut sim, 3_000);
        assert!(!sim.is_converged());
        apply(&mut sim, Act::Heal);
        within(&mut sim, 4_000, "converged after healing", Sim::is_converged);
        within(&mut sim, 20_000, "all known again", |sim| {
            (0..50).all(|node| engine(sim, node).members().active_count() == 50)
        });
        set(&mut sim, 20, "color", "green");
        within(&mut sim, 1_000, "informed", |sim| sim.informed() == 50);
    }
}

#[test]
fn joining_nodes_enter_the_tree_immediately() {
    let mut sim = start(Scenario::new(40).with_start(Start::Join).with_tuning(tuning(1)));
    within(&mut sim, 10_000, "all known", |sim| {
        (0..40).all(|node| engine(sim, node).members().active_count() == 40)
    });
    run_for(&mut sim, 2_000);
    set(&mut sim, 39, "color", "red");
    within(&mut sim, 500, "informed", |sim| sim.informed() == 40);
    apply(&mut sim, Act::Crash { node: 5 });
    run_for(&mut sim, 6_000);
    apply(&mut sim, Act::Restart { node: 5, data: false, moved: false });
    run_for(&mut sim, 1_000);
    set(&mut sim, 5, "color", "green");
    within(&mut sim, 500, "informed by the restarted node", |sim| sim.informed() == 40);
    set(&mut sim, 39, "color", "blue");
    within(&mut sim, 500, "informed, including the restarted node", |sim| sim.informed() == 40);
}

#[test]
#[ignore = "second tier"]
fn broadcasts_survive_the_failure_of_half_the_nodes() {
    let result = failures::run(&FailuresConfig::default()).expect("valid");
    assert_eq!((result.failed, result.right_after.len(), result.healed.len()), (50, 5, 5));
    assert!(result.right_after.iter().all(|part| *part > 0.8), "{result:?}");
    assert!(result.healed.iter().all(|part| *part == 1.0), "{result:?}");
    let none = FailuresConfig { failed_percent: 0, ..FailuresConfig::default() };
    let none = failures::run(&none).expect("valid");
    assert!(none.right_after.iter().all(|part| *part == 1.0), "{none:?}");
}

#[test]
#[ignore = "second tier"]
fn seed_determines_the_trace_hash() {
    let run = |seed| {
        let network = Network { loss_ppm: 50_000, ..Network::default() };
        let mut sim = start(Scenario::new(30).with_seed(seed).with_tuning(tuning(1)).with_network(network));
        for node in 0..30 {
            set(&mut sim, node, &format!("key-{}", node % 4), node);
            run_for(&mut sim, 70);
        }
        apply(&mut sim, Act::Crash { node: 3 });
        sim.run_until(at(9_000), u32::MAX);
        sim.trace_hash()
    };
    assert_eq!(run(1), run(1));
    assert_ne!(run(1), run(2));
}

#[test]
fn strategy_can_be_changed_at_run_time() {
    let mut sim = with_formed_tree(Scenario::new(30).with_tuning(tuning(1)));
    for strategy in
        [Strategy::Hybrid, Strategy::Plumtree, Strategy::Tree, Strategy::Plumtree, Strategy::Random]
    {
        apply(&mut sim, Act::Tune(Tuning { strategy, ..Tuning::default() }));
        set(&mut sim, 11, "strategy", strategy.as_str());
        within(&mut sim, 20_000, "informed", |sim| sim.informed() == 30);
        within(&mut sim, 20_000, "converged", Sim::is_converged);
        run_for(&mut sim, 1_000);
    }
}

/// Runs the full protocol, including repair, with 10% loss and crashes during the writes. Every surviving
/// node must get every write that reached any survivor.
#[test]
#[ignore = "second tier"]
fn fifty_nodes_converge_despite_loss_and_crashes() {
    for seed in [1, 2] {
        let network = Network { loss_ppm: 100_000, ..Network::default() };
        let mut sim =
            with_formed_tree(Scenario::new(50).with_seed(seed).with_tuning(tuning(1)).with_network(network));
        for turn in 0..40 {
            let node = 10 + turn * 7 % 40;
            apply(&mut sim, Act::Increment { node, key: "n".into(), by: 1 });
            if turn % 8 == 7 {
                apply(&mut sim, Act::Crash { node: turn / 8 });
            }
            run_for(&mut sim, 40);
        }
        within(&mut sim, 30_000, "converged", Sim::is_converged);
        assert_eq!(sim.up(), 45);
        assert!(readings_agree(&sim).contains(&("n".into(), "40".into())), "seed {seed}: no writer crashed");
    }
}

/// A shortage of rate-limiter tokens delays Plumtree's rumors, announcements and grafts, but drops none of
/// them.
#[test]
fn tight_rate_limit_delays_writes_but_loses_none() {
    let limiter = LimiterConfig::Bucket { capacity: 8, refill_per_s: 8, reserve: 2 };
    let tuning = Tuning { limiter, ..tuning(1) };
    let mut sim = with_formed_tree(Scenario::new(30).with_tuning(tuning));
    for turn in 0..90 {
        apply(&mut sim, Act::Increment { node: turn % 30, key: "n".into(), by: 1 });
        run_for(&mut sim, 10);
    }
    assert!(sim.totals().throttled > 0, "some sends must be throttled");
    within(&mut sim, 30_000, "converged", Sim::is_converged);
    assert!(readings_agree(&sim).contains(&("n".into(), "90".into())));
}
