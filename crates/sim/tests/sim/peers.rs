//! Scenarios that reproduce problems reported against other gossip systems, and check that Rumormill handles
//! them. The comment on each test names the project and its issue number.

use crate::support::{
    all_alive, apply, cases, counter_is, engine, engines, ms, run_for, set, start, status_at, within,
};
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_core::wire::FRAME_BYTES_MAX;
use rumormill_core::{Duration, MessageKind, State, Status, Strategy, Tuning};
use rumormill_sim::checkers::agreement::members_agree;
use rumormill_sim::{Act, Latency, Network, Scenario, Sim, Start, Timed};

fn named(name: &str, nodes: u32) -> Scenario {
    Scenario::new(nodes).with_name(name)
}

fn restart(node: u32, data: bool) -> Act {
    Act::Restart { node, data, moved: false }
}

fn all_know(sim: &Sim, count: u32) -> bool {
    engines(sim).all(|engine| engine.members().active_count() == count)
}

/// A node that has marked all members as down rejoins its cluster (foca #15).
#[test]
#[ignore = "second tier"]
fn isolated_node_rejoins_after_marking_all_members_down() {
    for strategy in [Strategy::Random, Strategy::Tree, Strategy::Hybrid, Strategy::Plumtree] {
        let tuning = Tuning { strategy, ..Tuning::default() };
        let mut sim = start(named("a-node-that-lost-everyone", 12).with_tuning(tuning));
        run_for(&mut sim, 2_000);
        apply(&mut sim, Act::Partition { groups: vec![vec![4]] });
        within(&mut sim, 60_000, "alone", |sim| engine(sim, 4).members().active_count() == 1);
        within(&mut sim, 60_000, "marked down", |sim| status_at(sim, 0, 4) == Some(Status::Down));
        set(&mut sim, 4, "color", "red");
        run_for(&mut sim, 120_000);
        apply(&mut sim, Act::Heal);
        within(&mut sim, 6_000, "alive", all_alive);
        within(&mut sim, 3_000, "informed", |sim| sim.informed() == 12);
    }
}

/// All member lists become complete although join messages are lost (foca #15).
#[test]
#[ignore = "second tier"]
fn member_lists_are_complete_despite_lost_join_messages() {
    for seed in 1..=5 {
        let network = Network { loss_ppm: 300_000, ..Network::default() };
        let scenario = named("a-lost-join", 20);
        let mut sim = start(scenario.with_seed(seed).with_network(network).with_start(Start::Join));
        within(&mut sim, 10_000, "complete", |sim| all_know(sim, 20));
    }
}

/// Incarnation numbers stop growing after a mass restart (hashicorp/memberlist #311).
#[test]
#[ignore = "second tier"]
fn incarnations_stabilise_after_a_mass_restart() {
    const NODES: u32 = 100;
    for data in [false, true] {
        let mut sim = start(named("a-mass-restart", NODES));
        run_for(&mut sim, 2_000);
        for node in 0..NODES {
            apply(&mut sim, Act::Crash { node });
        }
        for node in 0..NODES {
            apply(&mut sim, restart(node, data));
        }
        within(&mut sim, 10_000, "in agreement", |sim| all_know(sim, NODES) && members_agree(sim));
        let lives = |sim: &Sim| -> Vec<u64> {
            engine(sim, 0).members().iter().map(|member| member.incarnation.0).collect()
        };
        let before = lives(&sim);
        run_for(&mut sim, 30_000);
        assert_eq!(lives(&sim), before, "no further refutations are expected");
        assert!(
            engines(&sim).map(|engine| engine.stats().refutations).sum::<u64>() <= u64::from(NODES),
            "at most one refutation per node"
        );
    }
}

/// Members that have left are eventually removed from all lists (hashicorp/memberlist #253).
#[test]
#[ignore = "second tier"]
fn left_members_are_removed_and_can_rejoin() {
    let tuning = Tuning { forget_us: Duration::from_secs(30), ..Tuning::default() };
    let mut sim = start(named("left-and-reaped", 40).with_tuning(tuning));
    run_for(&mut sim, 2_000);
    for node in 10..40 {
        apply(&mut sim, Act::Leave { node });
        run_for(&mut sim, 200);
    }
    within(&mut sim, 60_000, "forgotten", |sim| engines(sim).all(|engine| engine.members().len() == 10));
    for node in 10..40 {
        apply(&mut sim, restart(node, false));
    }
    within(&mut sim, 5_000, "back", |sim| all_know(sim, 40) && members_agree(sim));
}

/// A node restarts under the same name at a new address (hashicorp/memberlist #157 and #171).
#[test]
fn same_name_at_a_new_address_is_the_same_member() {
    for pause in [0, 20_000] {
        let mut sim = start(named("same-name-new-address", 10));
        run_for(&mut sim, 2_000);
        apply(&mut sim, Act::Crash { node: 3 });
        run_for(&mut sim, pause);
        apply(&mut sim, Act::Restart { node: 3, data: false, moved: true });
        within(&mut sim, 5_000, "known at its new address", |sim| {
            let id = sim.node(3).id;
            engines(sim).all(|engine| {
                let held = engine.members().member(id);
                held.is_some_and(|held| {
                    held.status == Status::Alive
                        && held.address.as_ref().is_some_and(|address| address.as_str().contains("-2.sim"))
                })
            })
        });
        set(&mut sim, 3, "color", "red");
        within(&mut sim, 2_000, "informed", |sim| sim.informed() == 10);
    }
}

/// chitchat #119: a small write must not be delayed by the transfer of a large state.
#[test]
#[ignore = "second tier"]
fn node_stays_alive_and_receives_new_writes_during_a_large_repair() {
    let network = Network { bandwidth_bytes_per_s: 2_000_000, ..Network::default() };
    let mut sim = start(named("ten-megabytes-behind", 4).with_network(network));
    let value = "x".repeat(50_000);
    for n in 0..200 {
        set(&mut sim, n % 4, &format!("large-{n:03}"), value.as_str());
        run_for(&mut sim, 100);
    }
    within(&mut sim, 60_000, "converged", Sim::is_converged);
    apply(&mut sim, Act::Crash { node: 2 });
    run_for(&mut sim, 1_000);
    apply(&mut sim, restart(2, false));
    run_for(&mut sim, 1_000);
    set(&mut sim, 0, "small", "change");
    let key = rumormill_core::store::Key::new("small").expect("valid");
    within(&mut sim, 2_000, "updated with the small write", |sim| {
        engine(sim, 2).state().register(&key).is_some()
    });
    assert!(engine(&sim, 2).state().len() < 200, "the repair must still be in progress");
    within(&mut sim, 30_000, "up to date", Sim::is_converged);
    assert_eq!(status_at(&sim, 0, 2), Some(Status::Alive));
}

/// The anti-entropy digest stays small with more than 500 nodes. Its size was a problem for chitchat
/// (quickwit #6653).
#[test]
#[ignore = "second tier"]
fn digest_stays_small_with_over_500_writers() {
    const NODES: u32 = 520;
    let mut sim = start(named("five-hundred-writers", NODES));
    sim.keep_trace(0);
    sim.set_hashing(false);
    for node in 0..NODES {
        apply(&mut sim, Act::Increment { node, key: "n".into(), by: 1 });
    }
    within(&mut sim, 20_000, "converged", |sim| counter_is(sim, i64::from(NODES)));
    apply(&mut sim, Act::Crash { node: 7 });
    apply(&mut sim, restart(7, false));
    within(&mut sim, 5_000, "counted again", |sim| counter_is(sim, i64::from(NODES)));
    let digests = sim.sent_of_kind(MessageKind::Digest);
    assert!(digests.messages > 0);
    let mean = digests.bytes / digests.messages;
    assert!(mean < 16_384, "{mean} bytes for {NODES} writers");
}

/// Repeated restarts of a node leave no state behind that increases idle traffic (chitchat #161 and #23).
#[test]
#[ignore = "second tier"]
fn old_incarnations_do_not_increase_idle_traffic() {
    let tuning = Tuning { forget_us: Duration::from_secs(20), ..Tuning::default() };
    let mut sim = start(named("dead-incarnations", 6).with_tuning(tuning));
    let quiet_bytes = |sim: &mut Sim| {
        let before = sim.totals().bytes;
        run_for(sim, 20_000);
        sim.totals().bytes - before
    };
    run_for(&mut sim, 5_000);
    let before = quiet_bytes(&mut sim);
    for life in 0..60 {
        let node = 1 + life % 5;
        set(&mut sim, node, &format!("k{}", life % 7), life);
        run_for(&mut sim, 200);
        apply(&mut sim, Act::Crash { node });
        apply(&mut sim, restart(node, false));
        run_for(&mut sim, 1_000);
    }
    within(&mut sim, 30_000, "in agreement", |sim| sim.is_converged() && members_agree(sim));
    run_for(&mut sim, 30_000);
    let after = quiet_bytes(&mut sim);
    assert!(engines(&sim).all(|engine| engine.members().len() == 6), "restarts must not add members");
    assert!(after < before * 2, "idle traffic: {before} bytes before 60 restarts, {after} after");
}

/// An oversized value is rejected when it is written (iroh-gossip #131, #99 and #96).
#[test]
fn oversized_value_is_rejected_and_large_value_is_delivered() {
    let mut sim = start(named("oversize", 5));
    run_for(&mut sim, 1_000);
    let largest = "x".repeat(VALUE_BYTES_MAX - 64);
    set(&mut sim, 0, "large", largest.as_str());
    within(&mut sim, 1_000, "informed", |sim| sim.informed() == 5);
    let hash = |sim: &Sim| engine(sim, 0).state().version().hash;
    let before = hash(&sim);
    let beyond = Act::Set { node: 0, key: "larger".into(), value: "x".repeat(VALUE_BYTES_MAX + 1).into() };
    let refused = sim.apply(beyond).expect_err("over the limit").to_string();
    assert!(refused.contains(&VALUE_BYTES_MAX.to_string()), "{refused}");
    assert_eq!(hash(&sim), before);
    const { assert!(VALUE_BYTES_MAX * 2 < FRAME_BYTES_MAX, "each allowed value fits into a frame") };
}

/// Nodes write faster than their links can carry the updates (iroh-gossip #47).
#[test]
#[ignore = "second tier"]
fn write_flood_on_slow_links_leaves_all_nodes_responsive() {
    let network = Network { bandwidth_bytes_per_s: 50_000, ..Network::default() };
    let mut sim = start(named("backpressure", 8).with_network(network));
    run_for(&mut sim, 2_000);
    let value = "x".repeat(1_000);
    for turn in 0..3_000_u32 {
        set(&mut sim, turn % 8, &format!("k{}", turn % 100), value.as_str());
        run_for(&mut sim, 5);
    }
    assert!(
        engines(&sim).all(|engine| engine.members().active_count() == 8),
        "all members must stay active with 200 kB/s of writes on 50 kB/s links"
    );
    within(&mut sim, 30_000, "converged", Sim::is_converged);
    within(&mut sim, 15_000, "alive", all_alive);
}

/// Replication resumes after a node reconnects (iroh-gossip #155).
#[test]
fn replication_resumes_after_a_reconnect() {
    for down in [500, 5_000, 60_000] {
        let mut sim = start(named("reconnect", 2));
        run_for(&mut sim, 2_000);
        apply(&mut sim, Act::CutLink { a: 0, b: 1 });
        set(&mut sim, 0, "color", "red");
        run_for(&mut sim, down);
        apply(&mut sim, Act::Heal);
        within(&mut sim, 4_000, "informed", |sim| sim.informed() == 2);
        within(&mut sim, 4_000, "alive", all_alive);
    }
}

/// Some members fail and recover repeatedly (hashicorp/consul #5567, hashicorp/serf #269).
#[test]
#[ignore = "second tier"]
fn flapping_members_cause_no_message_storm() {
    let quiet = {
        let mut sim = start(named("flapping-quiet", 50));
        run_for(&mut sim, 60_000);
        sim.totals()
    };
    let churn = Act::Churn {
        nodes: (40..50).collect(),
        up_us: Duration::from_secs(2),
        down_us: Duration::from_secs(2),
        data: true,
        until_us: Duration::from_secs(60),
    };
    let acts = vec![Timed { at_us: Duration::ZERO, act: churn }];
    let mut sim = start(named("flapping-members", 50).with_acts(acts));
    run_for(&mut sim, 60_000);
    let storm = sim.totals();
    let flaps = 10 * 60 / 4;
    let extra = storm.messages.saturating_sub(quiet.messages) / flaps;
    assert!(extra < 50 * 50, "{extra} messages for each return of one of 50 members");
    within(&mut sim, 30_000, "calm", |sim| all_know(sim, sim.up()) && members_agree(sim));
    assert!(
        (0..40).all(|node| status_at(&sim, 0, node) == Some(Status::Alive)),
        "stable members must be alive"
    );
}

/// A joining node receives a large store (prometheus/alertmanager #1412).
#[test]
fn joining_node_receives_a_large_state_completely() {
    let mut sim = start(named("large-state", 4));
    apply(&mut sim, Act::Crash { node: 3 });
    let value = "x".repeat(60_000);
    for n in 0..100 {
        set(&mut sim, n % 3, &format!("large-{n:03}"), value.as_str());
        run_for(&mut sim, 20);
    }
    apply(&mut sim, restart(3, false));
    within(&mut sim, 10_000, "converged", Sim::is_converged);
    assert_eq!(engine(&sim, 3).state().len(), 100);
}

/// A broadcast terminates instead of circulating forever (scalecube #263).
#[test]
#[ignore = "second tier"]
fn dissemination_terminates_on_high_latency_links() {
    for strategy in [Strategy::Random, Strategy::Tree, Strategy::Hybrid, Strategy::Plumtree] {
        let network = Network { latency: Latency::Fixed(ms(3_000)), ..Network::default() };
        let tuning = Tuning { strategy, ..Tuning::default() };
        let mut sim = start(named("slow-links", 20).with_network(network).with_tuning(tuning));
        run_for(&mut sim, 30_000);
        set(&mut sim, 0, "color", "red");
        within(&mut sim, 200_000, "converged", |sim| sim.is_converged() && sim.informed() == 20);
        run_for(&mut sim, 20_000);
        let payload = sim.totals().payload_messages;
        run_for(&mut sim, 120_000);
        assert_eq!(sim.totals().payload_messages, payload, "{strategy}: payload traffic must stop");
    }
}

/// A node is reachable through only one peer. Each member finds that peer and keeps using it as the relay for
/// indirect probes, so the node is no longer suspected (hashicorp/consul #5928).
#[test]
#[ignore = "second tier"]
fn suspicions_stop_for_a_node_reachable_through_one_peer() {
    for seed in cases(1, 1..=3) {
        let mut sim = start(named("one-way-in", 12).with_seed(seed));
        run_for(&mut sim, 3_000);
        for other in 2..12 {
            apply(&mut sim, Act::CutLink { a: 0, b: other });
        }
        run_for(&mut sim, 1_200_000);
        let before = engine(&sim, 0).stats().refutations;
        assert!((1..40).contains(&before), "{before}");
        run_for(&mut sim, 1_200_000);
        assert_eq!(engine(&sim, 0).stats().refutations, before);
        assert!((1..12).all(|other| engine(&sim, other).members().is_active(engine(&sim, 0).id())));
    }
}

/// Writes reach and leave a node that can send to only one member (hashicorp/consul #5928).
#[test]
#[ignore = "second tier"]
fn writes_flow_both_ways_for_a_node_that_can_send_to_only_one_peer() {
    for seed in cases(3, 1..=12) {
        let mut sim = start(named("half-cut", 12).with_seed(seed));
        run_for(&mut sim, 3_000);
        (2..12).for_each(|to| apply(&mut sim, Act::CutOneWay { from: 0, to }));
        for turn in 0..100 {
            set(&mut sim, if turn % 2 == 0 { 0 } else { 5 }, "color", turn);
            within(&mut sim, 7_000, "informed", |sim| sim.informed() == 12);
            run_for(&mut sim, 1_000);
        }
    }
}
