use crate::support::*;
use rumormill_core::{MessageKind, Status, Tuning};
use rumormill_sim::{Act, Latency, Network, Scenario, Sim, Start};

const LATENCY_MS: u64 = 10;

fn joining(nodes: u32) -> Sim {
    let network = Network { latency: Latency::Fixed(ms(LATENCY_MS)), ..Network::default() };
    let mut sim = start(Scenario::new(nodes).with_network(network).with_start(Start::Join));
    sim.keep_trace(u32::MAX);
    sim
}

/// Returns a settled cluster in which all but the first `hubs` nodes are outbound-only and behind their own routers.
pub(crate) fn hubs_and_spokes(hubs: u32, spokes: u32) -> Sim {
    let mut sim = joining(hubs + spokes);
    for node in hubs..sim.nodes() {
        apply(&mut sim, Act::Nat { nodes: vec![node] });
        apply(&mut sim, Act::OutboundOnly { node });
    }
    within(&mut sim, 10_000, "formed", all_alive);
    run_for(&mut sim, 15_000);
    assert_eq!(marked_as(&mut sim, &[Status::Suspect, Status::Down]), []);
    sim
}

/// Returns the hubs of a node, starting with its relay.
fn hubs_of(sim: &Sim, node: u32) -> Vec<u32> {
    let own = engine(sim, node).members().member(sim.node(node).id).expect("a node lists itself");
    own.hubs().iter().map(|hub| sim.index_of(hub).expect("a node of the scenario")).collect()
}

#[test]
#[ignore = "second tier"]
fn each_write_reaches_300_outbound_only_nodes_once_and_within_three_hops() {
    let mut sim = hubs_and_spokes(2, 300);
    for (number, writer) in [0, 1, 2, 301].into_iter().cycle().take(20).enumerate() {
        let before = sim.sent_of_kind(MessageKind::Rumor).messages;
        set(&mut sim, writer, "key", number);
        run_for(&mut sim, 3 * LATENCY_MS);
        assert_eq!(sim.informed(), 302, "write {number}");
        assert_eq!(sim.sent_of_kind(MessageKind::Rumor).messages - before, 301);
        run_for(&mut sim, 200);
    }
}

#[test]
#[ignore = "second tier"]
fn loss_of_a_hub_causes_no_suspicion_and_loses_no_write() {
    for fault in [Act::Crash { node: 0 }, Act::Pause { node: 0 }, Act::Leave { node: 0 }] {
        let mut sim = hubs_and_spokes(3, 20);
        apply(&mut sim, fault.clone());
        for node in 1..23 {
            increment(&mut sim, node);
        }
        run_for(&mut sim, 40_000);
        let accused = marked_as(&mut sim, &[Status::Suspect, Status::Down]);
        assert!(accused.iter().all(|id| id == sim.node(0).id), "{fault:?}: {accused:?}");
        for node in 3..23 {
            let mut hubs = hubs_of(&sim, node);
            hubs.sort_unstable();
            assert_eq!(hubs, [1, 2], "{fault:?}");
        }
        if sim.node(0).up {
            apply(&mut sim, Act::Crash { node: 0 });
        }
        assert!(counter_is(&sim, 22), "{fault:?}");
    }
}

#[test]
fn loss_of_one_link_causes_no_suspicion() {
    for (a, b) in [(0, 4), (1, 4), (0, 1)] {
        let mut sim = hubs_and_spokes(2, 5);
        apply(&mut sim, Act::CutLink { a, b });
        increment(&mut sim, a);
        increment(&mut sim, b);
        run_for(&mut sim, 60_000);
        assert_eq!(marked_as(&mut sim, &[Status::Suspect, Status::Down]), [], "{a} and {b}");
        assert!(counter_is(&sim, 2));
    }
}

#[test]
fn node_reconnects_each_time_that_its_router_forgets_the_mappings() {
    let mut sim = hubs_and_spokes(2, 3);
    for count in 1..=10 {
        apply(&mut sim, Act::ForgetMappings { node: 3 });
        increment(&mut sim, 3);
        within(&mut sim, 6_000, "replicated", |sim| counter_is(sim, count));
        run_for(&mut sim, 5_300);
    }
    assert_eq!(marked_as(&mut sim, &[Status::Down]), []);
}

#[test]
fn stopped_node_is_marked_down_and_stays_down() {
    for (fault, limit_ms) in [(Act::Crash { node: 9 }, 7_000), (Act::Pause { node: 9 }, 11_000)] {
        let mut sim = hubs_and_spokes(5, 5);
        apply(&mut sim, fault);
        let is_down = |sim: &Sim| (0..9).all(|node| status_at(sim, node, 9) == Some(Status::Down));
        within(&mut sim, limit_ms, "down", is_down);
        run_for(&mut sim, 60_000);
        assert!(is_down(&sim));
    }
}

#[test]
fn isolated_node_reports_no_member_as_alive_and_misleads_no_other() {
    let mut sim = hubs_and_spokes(2, 3);
    apply(&mut sim, Act::Partition { groups: vec![vec![4]] });
    within(&mut sim, 10_000, "alone", |sim| engine(sim, 4).members().active_count() == 1);
    increment(&mut sim, 4);
    run_for(&mut sim, 60_000);
    sim.take_trace();
    apply(&mut sim, Act::Heal);
    within(&mut sim, 5_000, "reunited", |sim| all_alive(sim) && counter_is(sim, 1));
    assert_eq!(marked_as(&mut sim, &[Status::Suspect, Status::Down]), []);
}

#[test]
fn node_that_is_isolated_beyond_the_retention_suspects_no_member_on_its_return() {
    let mut sim = hubs_and_spokes(3, 3);
    apply(&mut sim, Act::Tune(Tuning { forget_us: ms(20_000), ..Tuning::default() }));
    apply(&mut sim, Act::Partition { groups: vec![vec![5]] });
    run_for(&mut sim, 120_000);
    assert_eq!(status_at(&sim, 0, 5), None);
    assert_eq!(status_at(&sim, 5, 0), Some(Status::Down));
    sim.take_trace();
    apply(&mut sim, Act::Heal);
    within(&mut sim, 10_000, "reunited", all_alive);
    assert_eq!(marked_as(&mut sim, &[Status::Suspect]), []);
}

#[test]
fn sides_that_have_purged_each_other_list_all_outbound_only_members_again() {
    let mut sim = hubs_and_spokes(4, 4);
    apply(&mut sim, Act::Tune(Tuning { forget_us: ms(20_000), ..Tuning::default() }));
    apply(&mut sim, Act::Partition { groups: vec![vec![0, 1, 4, 5], vec![2, 3, 6, 7]] });
    run_for(&mut sim, 120_000);
    for node in 0..8 {
        assert_eq!(engine(&sim, node).members().len(), 4, "node {node}");
    }
    apply(&mut sim, Act::Heal);
    within(&mut sim, 60_000, "reunited", all_alive);
}

#[test]
fn only_hub_recovers_its_data_from_outbound_only_nodes_before_it_is_ready() {
    let mut sim = hubs_and_spokes(1, 3);
    increment(&mut sim, 0);
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Crash { node: 0 });
    run_for(&mut sim, 30_000);
    apply(&mut sim, Act::Restart { node: 0, data: false, moved: false });
    within(&mut sim, 1_000, "recovered", |sim| counter_is(sim, 1));
    within(&mut sim, 5_000, "reunited", all_alive);
}

/// Returns two public nodes and three sites of three nodes that advertise their private addresses.
fn private_sites() -> Sim {
    let mut sim = joining(11);
    for first in [2, 5, 8] {
        apply(&mut sim, Act::Nat { nodes: (first..first + 3).collect() });
    }
    run_for(&mut sim, 30_000);
    sim
}

#[test]
#[ignore = "second tier"]
fn undiallable_members_are_noticed_and_bypassed() {
    let mut sim = private_sites();
    let undiallable: Vec<&str> = engine(&sim, 2).undiallable_members().map(|id| id.as_str()).collect();
    assert_eq!(undiallable, ["n05", "n06", "n07", "n08", "n09", "n10"]);
    for writer in 0..11 {
        set(&mut sim, writer, "key", writer);
        within(&mut sim, 500, "informed", |sim| sim.informed() == 11);
        run_for(&mut sim, 20_000);
    }
    assert_eq!(marked_as(&mut sim, &[Status::Down]), []);

    (2..11).for_each(|node| apply(&mut sim, Act::Public { node }));
    within(&mut sim, 10_000, "dialled", |sim| {
        engines(sim).all(|engine| engine.undiallable_members().next().is_none())
    });
}

#[test]
#[ignore = "second tier"]
fn site_stays_connected_without_its_uplink() {
    let mut sim = private_sites();
    apply(&mut sim, Act::Partition { groups: vec![vec![5, 6, 7]] });
    run_for(&mut sim, 90_000);
    assert_eq!(engine(&sim, 5).members().active_count(), 3);
    set(&mut sim, 6, "key", 1);
    within(&mut sim, 100, "informed within the site", |sim| sim.informed() == 3);
    apply(&mut sim, Act::Heal);
    within(&mut sim, 30_000, "reunited", |sim| all_alive(sim) && sim.informed() == 11);
}

#[test]
fn routers_replay_from_their_recording() {
    let mut sim = hubs_and_spokes(2, 2);
    apply(&mut sim, Act::ForgetMappings { node: 3 });
    increment(&mut sim, 3);
    run_for(&mut sim, 10_000);
    let text = serde_json::to_string(&sim.recorded()).expect("scenarios are serializable");
    let mut replay =
        Sim::new(serde_json::from_str(&text).expect("the same format")).expect("a valid scenario");
    replay.run_until(sim.now(), u32::MAX);
    assert_eq!(replay.trace_hash(), sim.trace_hash());
    serde_json::from_str::<Scenario>(r#"{"condition": []}"#).expect_err("an unknown field");
    sim.apply(Act::Nat { nodes: vec![4] }).expect_err("an unknown node");
}

#[test]
#[ignore = "second tier"]
fn hubs_do_not_repeat_a_large_rumor_that_has_crossed_a_digest() {
    let mut sim = hubs_and_spokes(2, 1);
    apply(&mut sim, Act::Uplink { node: 2, down_bytes_per_s: 250_000, up_bytes_per_s: 250_000 });
    let mut repeated = Vec::new();
    for number in 0..1_000 {
        let before = sim.sent_of_kind(MessageKind::Delta).bytes;
        set(&mut sim, number % 2, "claim", number);
        run_for(&mut sim, 20);
        set(&mut sim, number % 2, "chunk", format!("{number:37000}"));
        run_for(&mut sim, 6_000);
        if sim.sent_of_kind(MessageKind::Delta).bytes - before > 30_000 {
            repeated.push(number);
        }
    }
    assert_eq!(repeated, [0; 0]);
}
