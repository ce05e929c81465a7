use crate::support::{apply, cases, engines, readings_agree, run_for, set, start, status_at, within};
use rumormill_core::{Event, Health, Status, Strategy, TraceEvent, Tuning};
use rumormill_sim::checkers::agreement::members_agree;
use rumormill_sim::{Act, Scenario, Sim};

/// All nodes must converge within two gossip intervals after a partition heals.
const HEALED_MS: u64 = 2_000;

/// Partitions a cluster, writes on both sides and heals the partition. Returns the simulation and the time to
/// converge in milliseconds.
fn cut_and_heal(scenario: Scenario, inside: Vec<u32>, cut_ms: u64) -> (Sim, u64) {
    let mut sim = start(scenario);
    run_for(&mut sim, 2_500);
    let there = inside[0];
    let here = (0..sim.nodes()).find(|node| !inside.contains(node)).expect("two sides");
    apply(&mut sim, Act::Partition { groups: vec![inside] });
    run_for(&mut sim, cut_ms / 2);
    set(&mut sim, there, "there", 1);
    set(&mut sim, here, "here", 2);
    for (node, by) in [(there, 5), (here, -2)] {
        apply(&mut sim, Act::Increment { node, key: "both".into(), by });
        set(&mut sim, node, "color", format!("of {node}"));
    }
    run_for(&mut sim, cut_ms - cut_ms / 2);
    assert!(!sim.is_converged(), "writes must not cross the partition");
    apply(&mut sim, Act::Heal);
    let took = within(&mut sim, HEALED_MS, "converged after healing", Sim::is_converged);
    let readings = readings_agree(&sim);
    let of = |key: &str| readings.iter().find(|(name, _)| name == key).map(|(_, value)| value.as_str());
    assert_eq!(of("both"), Some("3"), "counted exactly");
    assert!(of("there").is_some());
    assert!(of("here").is_some());
    assert!(of("color").is_some());
    (sim, took.as_millis())
}

#[test]
#[ignore = "second tier"]
fn nodes_converge_within_two_intervals_after_a_partition_heals() {
    for (nodes, seeds) in cases(3, [(2, 20), (3, 20), (10, 10), (100, 1)]) {
        for seed in 1..=seeds {
            for cut_ms in [1_500, 4_000, 12_000] {
                let scenario = Scenario::new(nodes).with_seed(seed);
                let half = (0..nodes).step_by(2).collect();
                let (mut sim, _) = cut_and_heal(scenario.clone(), half, cut_ms);
                within(&mut sim, 4_000, "in agreement on the members", members_agree);
                let one = vec![(seed as u32 * 7) % nodes];
                let (mut sim, _) = cut_and_heal(scenario, one, cut_ms);
                within(&mut sim, 4_000, "in agreement on the members", members_agree);
            }
        }
    }
}

/// After a partition, a node marks a member as alive again when it receives that member's handshake. A
/// handshake lists no services, and the node must not conclude that the member has withdrawn them.
#[test]
#[ignore = "second tier"]
fn healing_a_partition_withdraws_no_service() {
    for seed in 1..=20 {
        let mut sim = start(Scenario::new(5).with_seed(seed));
        for node in 0..5 {
            let service = "shop".into();
            let reason = String::new();
            apply(&mut sim, Act::Publish { node, service, health: Health::Up, reason, ttl_ms: None });
        }
        run_for(&mut sim, 2_500);
        apply(&mut sim, Act::Partition { groups: vec![vec![0, 1]] });
        run_for(&mut sim, 25_000);
        sim.keep_trace(u32::MAX);
        sim.take_trace();
        apply(&mut sim, Act::Heal);
        run_for(&mut sim, 5_000);
        let healths = sim.take_trace().into_iter().filter_map(|record| match record.event {
            TraceEvent::Node(Event::Service { health, .. }) => Some(health),
            _ => None,
        });
        assert_eq!(healths.collect::<Vec<_>>(), [Some(Health::Up); 12], "seed {seed}");
    }
}

/// With these random seeds, one node misses the message in which a member refutes its suspicion after the
/// partition. All other nodes either receive that message or do not need it.
#[test]
#[ignore = "second tier"]
fn node_that_misses_a_refutation_still_converges() {
    for seed in cases(1, [1, 2]) {
        let mut sim = start(Scenario::new(100).with_seed(seed));
        run_for(&mut sim, 2_500);
        apply(&mut sim, Act::Partition { groups: vec![(0..100).step_by(2).collect()] });
        run_for(&mut sim, 12_000);
        apply(&mut sim, Act::Heal);
        within(&mut sim, 5_000, "in agreement on the members", members_agree);
    }
}

#[test]
fn random_gossip_converges_after_a_partition_heals() {
    for seed in 1..=5 {
        let tuning = Tuning { strategy: Strategy::Random, ..Tuning::default() };
        let mut sim = start(Scenario::new(10).with_seed(seed).with_tuning(tuning));
        apply(&mut sim, Act::Partition { groups: vec![vec![0, 1, 2], vec![3, 4]] });
        for node in [0, 3, 9] {
            apply(&mut sim, Act::Increment { node, key: "n".into(), by: 1 });
        }
        run_for(&mut sim, 8_000);
        apply(&mut sim, Act::Heal);
        within(&mut sim, 15_000, "converged", Sim::is_converged);
        assert_eq!(readings_agree(&sim), [("n".into(), "3".into())]);
    }
}

#[test]
fn partition_cuts_only_paths_between_groups() {
    let mut sim = start(Scenario::new(6));
    apply(&mut sim, Act::Partition { groups: vec![vec![0, 1], vec![2]] });
    assert!(!sim.is_cut(0, 1));
    assert!(sim.is_cut(0, 2));
    assert!(sim.is_cut(1, 5));
    assert!(sim.is_cut(2, 3));
    assert!(!sim.is_cut(3, 5), "unlisted nodes form one group");
    apply(&mut sim, Act::CutLink { a: 5, b: 3 });
    assert!(sim.is_cut(3, 5));
    assert!(sim.is_cut(5, 3));
    assert!(!sim.is_cut(4, 5));
    apply(&mut sim, Act::Partition { groups: vec![vec![4]] });
    assert!(
        sim.is_cut(4, 0) && !sim.is_cut(0, 2) && sim.is_cut(3, 5),
        "a new partition must keep the cut link"
    );
    apply(&mut sim, Act::Heal);
    assert!(!sim.has_cuts());
    assert!((0..6).all(|a| (0..6).all(|b| !sim.is_cut(a, b))));
}

#[test]
fn frames_in_flight_across_a_partition_are_marked_lost() {
    let mut sim = start(Scenario::new(10));
    run_for(&mut sim, 1_000);
    set(&mut sim, 0, "color", "red");
    let under_way: Vec<_> =
        sim.in_flight().filter(|frame| frame.from == 0 && frame.kind.is_payload()).collect();
    assert!(!under_way.is_empty());
    assert!(under_way.iter().all(|frame| frame.lost.is_none()));
    apply(&mut sim, Act::Partition { groups: vec![vec![0]] });
    for frame in under_way {
        let now = sim.in_flight().find(|now| now.id == frame.id).expect("a lost frame stays listed");
        assert_eq!(now.lost, Some(rumormill_core::event::DropReason::Cut));
        assert_eq!(now.arrives_at, frame.arrives_at);
    }
    run_for(&mut sim, 1_000);
    assert_eq!(sim.informed(), 1);
    apply(&mut sim, Act::Heal);
    within(&mut sim, 2_000, "informed", |sim| sim.informed() == 10);
}

/// The two ends of a cut path still exchange updates through other nodes, and membership converges after the
/// path is restored.
#[test]
fn single_cut_link_does_not_block_delivery() {
    let mut sim = start(Scenario::new(8));
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::CutLink { a: 0, b: 1 });
    run_for(&mut sim, 6_000);
    set(&mut sim, 0, "color", "red");
    within(&mut sim, 3_000, "informed", |sim| sim.informed() == 8);
    apply(&mut sim, Act::Heal);
    within(&mut sim, 3_000, "in agreement on the members", members_agree);
}

/// The dial rate to unreachable members must not grow during a long partition.
#[test]
#[ignore = "second tier"]
fn dial_rate_stays_bounded_during_a_long_partition() {
    let mut sim = start(Scenario::new(40));
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Partition { groups: vec![(0..20).collect()] });
    within(&mut sim, 25_000, "marked down across the partition", |sim| {
        (1..20).all(|node| status_at(sim, 0, node + 20) == Some(Status::Down))
    });
    // Skip the first ten minutes, during which nodes try to reconnect to each down member.
    run_for(&mut sim, 600_000);
    let dials = |sim: &Sim| engines(sim).map(|engine| engine.stats().dials).sum::<u64>();
    let before = dials(&sim);
    run_for(&mut sim, 20_000);
    let per_round = (dials(&sim) - before) / (40 * 20);
    assert!(per_round <= 3, "each node dials {per_round} times a round");
}
