use crate::support::{apply, engine, engines, readings_agree, run_for, set, start, status_at, within};
use rumormill_core::{Generation, Health, Incarnation, MessageKind, Status, Strategy, Tuning};
use rumormill_sim::checkers::agreement::members_agree;
use rumormill_sim::{Act, Scenario, Sim, Start};

#[test]
#[ignore = "second tier"]
fn member_lists_converge_after_a_join_storm() {
    for (nodes, seeds) in [(2, 3), (3, 3), (50, 2), (100, 1)] {
        for seed in 1..=seeds {
            for strategy in [Strategy::Hybrid, Strategy::Random] {
                let tuning = Tuning { strategy, ..Tuning::default() };
                let scenario =
                    Scenario::new(nodes).with_seed(seed).with_tuning(tuning).with_start(Start::Join);
                let mut sim = start(scenario);
                set(&mut sim, 0, "color", "red");
                within(&mut sim, 10_000, "in agreement on the members", members_agree);
                within(&mut sim, 10_000, "informed", |sim| sim.informed() == nodes);
                assert!(engines(&sim).all(|engine| engine.members().len() as u32 == nodes));
            }
        }
    }
}

/// Nodes join in groups of 50. The time limit is short enough that the test fails if a node misses a join and
/// has to learn of it through anti-entropy, which takes several rounds.
#[test]
#[ignore = "second tier"]
fn member_lists_converge_quickly_after_joins_in_waves() {
    let nodes = 300;
    let wave = 50;
    let mut sim = start(Scenario::new(nodes).with_start(Start::Join));
    for node in wave..nodes {
        apply(&mut sim, Act::Crash { node });
    }
    for first in (wave..nodes).step_by(wave as usize) {
        within(&mut sim, 1_000, "known to the seed", |sim| engine(sim, 0).members().active_count() == first);
        for node in first..first + wave {
            apply(&mut sim, Act::Restart { node, data: false, moved: false });
        }
    }
    within(&mut sim, 3_500, "complete", |sim| {
        engines(sim).all(|engine| engine.members().active_count() == nodes)
    });
}

#[test]
#[ignore = "second tier"]
fn burst_of_member_updates_is_batched_in_a_large_cluster() {
    let nodes = 600;
    let changes = 200;
    let mut sim = start(Scenario::new(nodes));
    run_for(&mut sim, 2_000);
    let before = sim.sent_of_kind(MessageKind::Members).messages;
    for change in 0..changes {
        let service = "web".into();
        let health = Health::Up;
        let reason = String::new();
        apply(&mut sim, Act::Publish { node: change * 3, service, health, reason, ttl_ms: None });
        run_for(&mut sim, u64::from(change % 5 == 0));
    }
    within(&mut sim, 2_000, "in agreement on the members", members_agree);
    let messages = sim.sent_of_kind(MessageKind::Members).messages - before;
    println!("{messages} messages for {changes} changes on {nodes} nodes");
    let most = u64::from(nodes * changes) / 2;
    assert!(messages < most, "{messages} messages; one per change and node would be {}", nodes * changes);
}

#[test]
#[ignore = "second tier"]
fn crashed_node_is_marked_down_and_alive_again_after_restart() {
    for seed in 1..=5 {
        let mut sim = start(Scenario::new(20).with_seed(seed));
        run_for(&mut sim, 1_000);
        apply(&mut sim, Act::Increment { node: 7, key: "visits".into(), by: 5 });
        set(&mut sim, 3, "color", "red");
        within(&mut sim, 1_000, "converged", Sim::is_converged);

        apply(&mut sim, Act::Crash { node: 7 });
        let others = |sim: &Sim| sim.iter().filter(|node| node.up).map(|node| node.index).collect::<Vec<_>>();
        within(&mut sim, 6_000, "down on all nodes", |sim| {
            others(sim).into_iter().all(|at| status_at(sim, at, 7) == Some(Status::Down))
        });
        set(&mut sim, 3, "color", "green");
        run_for(&mut sim, 1_000);

        apply(&mut sim, Act::Restart { node: 7, data: false, moved: false });
        within(&mut sim, 1_000, "alive on all nodes", |sim| {
            others(sim).into_iter().all(|at| status_at(sim, at, 7) == Some(Status::Alive))
        });
        assert_eq!(sim.node(7).generation, Generation(2));
        within(&mut sim, 1_000, "converged", Sim::is_converged);
        apply(&mut sim, Act::Increment { node: 7, key: "visits".into(), by: 2 });
        within(&mut sim, 1_000, "converged", Sim::is_converged);
        let readings = readings_agree(&sim);
        assert!(
            readings.contains(&("visits".into(), "7".into())),
            "increments of an earlier generation must count: {readings:?}"
        );
        within(&mut sim, 1_000, "in agreement on the members", members_agree);
    }
}

/// A node that restarts before its crash is detected still gets a new incarnation.
#[test]
fn quick_restart_is_detected_and_loses_no_replicated_data() {
    for seed in 1..=10 {
        let mut sim = start(Scenario::new(5).with_seed(seed));
        run_for(&mut sim, 1_000);
        set(&mut sim, 0, "color", "red");
        run_for(&mut sim, 500);
        apply(&mut sim, Act::Crash { node: 0 });
        run_for(&mut sim, 50);
        apply(&mut sim, Act::Restart { node: 0, data: false, moved: false });
        within(&mut sim, 2_000, "converged again", |sim| sim.is_converged() && sim.informed() == 5);
        within(&mut sim, 2_000, "in agreement on the members", members_agree);
        assert!(engines(&sim).all(|engine| {
            engine.members().member(sim.node(0).id).map(|member| member.incarnation) == Some(Incarnation(2))
        }));
    }
}

#[test]
fn graceful_leave_is_marked_left_not_down() {
    let mut sim = start(Scenario::new(12));
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Leave { node: 5 });
    within(&mut sim, 2_000, "left on all nodes", |sim| {
        !sim.node(5).up && (0..12).filter(|at| *at != 5).all(|at| status_at(sim, at, 5) == Some(Status::Left))
    });
    run_for(&mut sim, 10_000);
    assert!((0..12).filter(|at| *at != 5).all(|at| status_at(&sim, at, 5) == Some(Status::Left)));
    apply(&mut sim, Act::Restart { node: 5, data: false, moved: false });
    within(&mut sim, 2_000, "in agreement on the members", members_agree);
}

/// All peers that a node is connected to crash, and the node writes and leaves before it can detect the
/// crashes. It must still hand off its write to another member, and be marked as left instead of down.
#[test]
#[ignore = "second tier"]
fn leaving_node_hands_off_to_other_members_when_its_peers_crash() {
    for seed in 1..=5 {
        let mut sim = start(Scenario::new(60).with_seed(seed));
        run_for(&mut sim, 1_000);
        let linked = engine(&sim, 5).linked_peers();
        let dying: Vec<u32> = (0..60).filter(|at| linked.contains(sim.node(*at).id)).collect();
        assert!((1..50).contains(&dying.len()), "{linked:?}");
        dying.iter().for_each(|node| apply(&mut sim, Act::Crash { node: *node }));
        set(&mut sim, 5, "color", "red");
        apply(&mut sim, Act::Leave { node: 5 });
        within(&mut sim, 3_000, "gone", |sim| !sim.node(5).up);
        let others = |sim: &Sim| sim.iter().filter(|node| node.up).map(|node| node.index).collect::<Vec<_>>();
        within(&mut sim, 5_000, "informed", |sim| sim.informed() as usize == others(sim).len());
        let is_left =
            |sim: &Sim| others(sim).into_iter().all(|at| status_at(sim, at, 5) == Some(Status::Left));
        within(&mut sim, 2_000, "left on all nodes", is_left);
    }
}

/// All nodes but one crash. The survivor reconnects to them after their restart, although it is not one of
/// their seeds.
#[test]
fn cluster_reforms_after_all_but_one_node_crash() {
    let mut sim = start(Scenario::new(10));
    run_for(&mut sim, 1_000);
    set(&mut sim, 9, "color", "red");
    run_for(&mut sim, 500);
    (0..9).for_each(|node| apply(&mut sim, Act::Crash { node }));
    within(&mut sim, 60_000, "alone", |sim| engine(sim, 9).members().active_count() == 1);
    (0..9).for_each(|node| apply(&mut sim, Act::Restart { node, data: false, moved: false }));
    within(&mut sim, 30_000, "in agreement on the members", members_agree);
    within(&mut sim, 3_000, "informed", |sim| sim.informed() == 10);
}

#[test]
fn idle_cluster_has_no_false_suspicions() {
    let mut sim = start(Scenario::new(30));
    run_for(&mut sim, 30_000);
    assert!(members_agree(&sim));
    assert!(engines(&sim).all(|engine| engine.members().iter().all(|m| m.incarnation == Incarnation(1))));
}
