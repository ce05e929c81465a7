//! Tests of graceful leave and restart: a leaving node hands off its data, or reports how much is
//! unreplicated.

use crate::faulty_peer::FaultyPeer;
use crate::net::{Net, address, config, id};
use rumormill_core::config::LimiterConfig;
use rumormill_core::engine::{ALONE_MIN, HANDOFF_TIMEOUT, Readiness};
use rumormill_core::store::{Key, Limits, Value};
use rumormill_core::wire::Message;
use rumormill_core::{Duration, EngineConfig, Generation, NodeId, State, Status, Store, Tuning};
use serde_json::json;

fn key(number: u32) -> Key {
    Key::new(&format!("k{number:04}")).expect("a valid key")
}

fn fill(net: &mut Net, name: &str, count: u32) {
    net.command(name, |engine, now| {
        for number in 0..count {
            engine.set(&key(number), Value::text("words").expect("short"), None, now).expect("a valid write");
        }
    });
}

/// Makes a node leave gracefully. Returns the number of values that it reports as unreplicated.
fn stop(net: &mut Net, name: &str) -> u64 {
    net.command(name, |engine, now| engine.leave_within(Duration::from_secs(5), now))
        .expect("the node is running");
    stop_after(net, name)
}

/// Waits until a leaving node has stopped. Returns the number of values that it reports as unreplicated.
fn stop_after(net: &mut Net, name: &str) -> u64 {
    net.run_until("it has stopped", |net| net.engine(name).is_stopped());
    let unreplicated_keys = net.engine(name).unreplicated_keys();
    net.kill(name);
    unreplicated_keys
}

/// Starts a node with an empty store and only the seeds in `join`. The first node of a cluster has no seeds.
fn restart(net: &mut Net, name: &str, join: &[&str], generation: u64, tuning: Tuning) {
    net.start(config(name, join, tuning), generation);
}

/// Nodes without disks are restarted one at a time, each as soon as the previous one has all data.
#[test]
fn rolling_restart_loses_nothing_at_any_gossip_interval() {
    let seldom = Tuning { interval_us: Duration::from_secs(600), ..Tuning::default() };
    for tuning in [Tuning::default(), seldom] {
        for names in [&["a", "b"][..], &["a", "b", "c"], &["a", "b", "c", "d", "e"]] {
            let mut net = Net::joined(names, tuning);
            fill(&mut net, "a", 100);
            for (generation, name) in (2..).zip(names) {
                assert_eq!(stop(&mut net, name), 0, "{name} of {names:?}");
                let join = if *name == names[0] { &[][..] } else { &names[..1] };
                restart(&mut net, name, join, generation, tuning);
                net.run(Duration::from_millis(1_000));
                assert_eq!(
                    net.engine(name).state().len(),
                    100,
                    "{name} of {names:?} is synced within a second"
                );
            }
        }
    }
}

/// The restarted node has no seeds and has not been rediscovered yet. The leaving node must dial it for the
/// handoff.
#[test]
fn last_node_hands_off_to_restarted_former_member() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    fill(&mut net, "b", 100);
    assert_eq!(stop(&mut net, "a"), 0);
    restart(&mut net, "a", &[], 2, Tuning::default());
    assert_eq!(stop(&mut net, "b"), 0);
    assert_eq!(net.engine("a").state().len(), 100);
}

#[test]
fn sync_with_leaving_node_does_not_make_peer_ready() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    fill(&mut net, "a", 10);
    net.cut(&["a"], &["b", "c"]);
    fill(&mut net, "a", 20);
    net.command("b", |engine, now| engine.leave(now)).expect("the node is running");
    restart(&mut net, "c", &["b"], 1, Tuning::default());
    net.run_until("b has handed over", |net| net.engine("c").state().len() == 10);
    let is_ready = |net: &Net| Readiness::default().check(net.engine("c"), ALONE_MIN).is_ok();
    assert!(!is_ready(&net));
    net.cuts.clear();
    net.run_until("c is ready", is_ready);
    assert_eq!(net.engine("c").state().len(), 20);
}

#[test]
fn last_node_reports_unreplicated_keys_and_stops_promptly() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    fill(&mut net, "a", 100);
    assert_eq!((stop(&mut net, "a"), stop(&mut net, "b")), (0, 0));
    let begun = net.now;
    assert_eq!(stop(&mut net, "c"), 100);
    assert!(net.now.since(begun) <= Duration::from_millis(700), "{}", net.now.since(begun));
}

/// An unreplicated delete counts as lost only if another member remains and may still have the value.
#[test]
fn unreplicated_deletes_count_only_while_other_members_remain() {
    for others_left in [false, true] {
        let mut net = Net::joined(&["a", "b"], Tuning::default());
        fill(&mut net, "a", 10);
        net.run_until("both nodes converge", Net::agree);
        if others_left {
            stop(&mut net, "b");
        } else {
            net.cut(&["a"], &["b"]);
        }
        for number in 0..10 {
            assert!(net.command("a", |engine, now| engine.delete(&key(number), now)));
        }
        assert_eq!(stop(&mut net, "a"), if others_left { 0 } else { 10 }, "{others_left}");
    }
}

/// A slow node may read messages long after they were sent, when their sender has already failed.
#[test]
fn stale_peer_messages_do_not_confirm_handoff() {
    let mut net = Net::joined(&["a"], Tuning::default());
    fill(&mut net, "a", 10);
    let end = net.socket("a");
    let mut dead = FaultyPeer::handshake(&mut net, end, "b", Some(address("b")));
    net.command("a", |engine, now| engine.leave(now)).expect("the node is running");
    let store = net.engine("a").state().version().hash;
    dead.send(&mut net, json!({"summary": {"store": store, "members": 0, "mode": "push-pull"}}));
    let digest = serde_json::to_value(net.engine("a").state().clone().digest(None)).expect("it encodes");
    fill(&mut net, "a", 11);
    dead.send(&mut net, json!({"digest": {"digest": digest, "mode": "push-pull"}}));
    assert_eq!(stop_after(&mut net, "a"), 11);
}

/// All nodes leave at the same time, so none of them can accept a handoff.
#[test]
fn leaving_node_is_not_a_handoff_target() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    fill(&mut net, "a", 100);
    for name in ["a", "b", "c"] {
        net.command(name, |engine, now| engine.leave(now)).expect("the node is running");
    }
    net.run_until("all have stopped", |net| net.engines.values().all(|engine| engine.is_stopped()));
    assert_eq!(net.engines.values().map(|engine| engine.unreplicated_keys()).max(), Some(100));
}

/// A status response could overtake the leave message, and another leaving node would then rely on this node
/// as a replica.
#[test]
fn leaving_node_ignores_status_requests() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    let end = net.socket("a");
    let mut asker = FaultyPeer::handshake(&mut net, end, "c", None);
    let mut reports = |net: &mut Net| {
        asker.send(net, json!("survey"));
        asker.heard(net).filter(|message| matches!(message, Message::Report(_))).count()
    };
    assert_eq!(reports(&mut net), 1);
    net.command("a", |engine, now| engine.leave(now)).expect("the node is running");
    assert_eq!(reports(&mut net), 1);
}

/// The address may now belong to a different node, possibly in another cluster.
#[test]
fn different_node_at_former_address_gets_no_handoff() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    fill(&mut net, "b", 100);
    assert_eq!(stop(&mut net, "a"), 0);
    let mut stranger = EngineConfig::new("test", id("stranger"));
    stranger.address = Some(address("a"));
    stranger.generation = Generation(2);
    net.add_as(id("a"), stranger, Store::new(id("stranger"), Generation(2)));
    assert_eq!(stop(&mut net, "b"), 100);
    assert!(net.engine("a").state().is_empty());
}

/// A node that is being repaired defers other peers, which can retry later. A leaving node cannot, so it must
/// not be deferred.
#[test]
fn handoff_does_not_wait_for_another_repair() {
    let limits = Limits { page_bytes: 500, ..Limits::default() };
    let limiter = LimiterConfig::Bucket { capacity: 8, refill_per_s: 50, reserve: 0 };
    let mut net = Net::joined_with(&["a", "b", "c"], Tuning { limiter, ..Tuning::default() }, limits);
    net.cut(&["a"], &["b", "c"]);
    net.cut(&["b"], &["c"]);
    fill(&mut net, "a", 2_000);
    let late = Key::new("late").expect("a valid key");
    net.command("b", |engine, now| engine.set(&late, Value::text("word").expect("short"), None, now))
        .expect("a valid write");
    net.cuts.clear();
    net.cut(&["b"], &["a", "c"]);
    net.run_until("a repairs c", |net| net.engine("c").repair().is_some());
    // Node `a` becomes unreachable before any peer has detected it.
    net.cuts.clear();
    net.cut(&["a"], &["b", "c"]);
    net.command("b", |engine, now| engine.leave(now)).expect("the node is running");
    assert_eq!(stop_after(&mut net, "b"), 0);
    assert!(net.engine("c").state().get(&late).next().is_some());
}

/// A handoff continues while it makes progress, up to the caller's time limit.
#[test]
fn long_handoff_uses_its_time_limit_and_reports_the_remainder() {
    let limits = Limits { page_bytes: 500, ..Limits::default() };
    let mut unreplicated_keys = Vec::new();
    let count = 2_000;
    for limit in [Duration::from_secs(30), Duration::from_millis(1_000)] {
        let mut net = Net::joined_with(&["a", "b"], Tuning::default(), limits);
        // The handoff target can request 50 batches per second.
        net.latency = Duration::from_millis(10);
        net.cut(&["a"], &["b"]);
        fill(&mut net, "b", count);
        net.cuts.clear();
        let begun = net.now;
        net.command("b", |engine, now| engine.leave_within(limit, now)).expect("the node is running");
        net.run_until("it has stopped", |net| net.engine("b").is_stopped());
        assert!(
            net.now.since(begun) > HANDOFF_TIMEOUT || limit < HANDOFF_TIMEOUT,
            "{}",
            net.now.since(begun)
        );
        let taken = net.engine("a").state().len() as u64;
        unreplicated_keys.push((net.engine("b").unreplicated_keys(), u64::from(count) - taken));
    }
    assert_eq!(unreplicated_keys[0], (0, 0), "the handoff completed");
    let (reported, missing) = unreplicated_keys[1];
    assert!(reported > 0, "{reported} reported, {missing} missing");
    assert!(reported >= missing, "{reported} reported, {missing} missing");
    assert!(reported < u64::from(count), "{reported} reported, {missing} missing");
}

/// Attempts to reconnect to a member that has left must eventually stop.
#[test]
fn three_peers_redial_departed_member_for_ten_minutes() {
    let names = ["a", "b", "c", "d", "e", "f"];
    let seldom = Tuning { interval_us: Duration::from_secs(600), ..Tuning::default() };
    let mut net = Net::joined(&names, seldom);
    stop(&mut net, "a");
    let dials = |net: &Net| -> Vec<(NodeId, u64)> {
        net.engines.iter().map(|(id, engine)| (id.clone(), engine.stats().dials)).collect()
    };
    let dialled = |net: &mut Net, span| {
        let before = dials(net);
        net.run(span);
        dials(net).iter().zip(before).map(|(now, before)| now.1 - before.1).collect::<Vec<_>>()
    };
    let looking = dialled(&mut net, Duration::from_secs(10));
    assert_eq!(looking.iter().filter(|dials| **dials > 30).count(), 3, "{looking:?}");
    net.run(Duration::from_secs(600));
    assert_eq!(dialled(&mut net, Duration::from_secs(10)).iter().sum::<u64>(), 0);
    assert_eq!(net.engine("b").members().status(&id("a")), Some(Status::Left));
}

#[test]
fn handoff_continues_when_its_only_target_replaces_the_link() {
    let mut net = Net::joined(&["b", "a"], Tuning::default());
    net.cut(&["a"], &["b"]);
    fill(&mut net, "a", 10);
    net.command("a", |engine, now| engine.leave_within(Duration::from_secs(5), now))
        .expect("the node is running");
    net.run(Duration::from_millis(500));

    // `a` has not noticed the end of the old link when the new one arrives.
    net.cuts.clear();
    restart(&mut net, "b", &["a"], 2, Tuning::default());
    net.run(Duration::from_millis(1));
    assert_eq!(stop_after(&mut net, "a"), 0);
    assert_eq!(net.engine("b").state().len(), 10);
}

#[test]
fn writer_that_has_not_met_its_cluster_waits_for_a_seed() {
    let mut net = Net::joined(&["a"], Tuning::default());
    net.command("a", |engine, now| engine.increment(&key(1), 1, None, now)).expect("a valid write");
    net.refused.insert(id("a"));
    restart(&mut net, "job", &["job", "a"], 1, Tuning::default());
    fill(&mut net, "job", 1);
    net.command("job", |engine, now| engine.leave_within(Duration::from_secs(5), now))
        .expect("the node is running");
    net.run(HANDOFF_TIMEOUT + Duration::from_secs(1));
    net.refused.clear();
    assert_eq!(stop_after(&mut net, "job"), 0);
    assert!(net.engine("a").state().register(&key(0)).is_some());
}

#[test]
fn only_unreplicated_writes_make_a_leaving_node_wait_for_a_seed() {
    for (write_count, expected_seconds) in [(0, 0), (1, 5)] {
        let mut net = Net::empty();
        restart(&mut net, "job", &["absent"], 1, Tuning::default());
        fill(&mut net, "job", write_count);
        let began_at = net.now;
        assert_eq!(stop(&mut net, "job"), u64::from(write_count));
        assert_eq!(net.now.since(began_at).as_millis() / 1_000, expected_seconds);
    }
}

#[test]
fn responses_to_a_leaving_peer_need_no_token() {
    let limiter = LimiterConfig::Bucket { capacity: 3, refill_per_s: 1, reserve: 0 };
    let mut net = Net::joined(&["a", "b"], Tuning { limiter, ..Tuning::default() });
    net.run(Duration::from_secs(10));
    let value = Value::text(&"x".repeat(1_000)).expect("a small value");
    net.command("b", |engine, now| {
        for number in 0..4_000 {
            engine.set(&key(number), value.clone(), None, now).expect("a valid write");
        }
    });
    assert_eq!(stop(&mut net, "b"), 0);
    assert_eq!(net.engine("a").state().len(), 4_000);
}

#[test]
fn node_that_cannot_hand_off_stays_a_member_and_leaves_later() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    let leave = |net: &mut Net| {
        net.command("a", |engine, now| engine.leave_if_replicated(Duration::from_secs(5), now))
            .expect("it is running");
    };
    let status_at = |net: &Net, name: &str| net.engine(name).members().status(net.engine("a").id());
    net.cut(&["a"], &["b", "c"]);
    fill(&mut net, "a", 10);
    leave(&mut net);
    net.run(Duration::from_secs(10));
    assert_eq!(status_at(&net, "a"), Some(Status::Alive));
    assert_eq!(net.engine("a").unreplicated_keys(), 10);

    net.cuts.clear();
    net.run_until("b has the keys", |net| net.engine("b").state().len() == 10);
    net.run_until("b lists a", |net| status_at(net, "b") == Some(Status::Alive));
    leave(&mut net);
    assert_eq!(stop_after(&mut net, "a"), 0);
}

#[test]
fn unconditional_leave_overrides_a_conditional_one() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.cut(&["a"], &["b"]);
    fill(&mut net, "a", 10);
    net.command("a", |engine, now| engine.leave_if_replicated(Duration::from_secs(5), now))
        .expect("it is running");
    assert_eq!(stop(&mut net, "a"), 10);
}
