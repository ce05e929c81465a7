//! Reports that a member is down, which may come from a partitioned node. A responsive member must stay up,
//! and a dead member must be marked as down.

use crate::faulty_peer::{FaultyPeer, claim};
use crate::net::{Net, NodeEvent, address, config, id};
use rumormill_core::config::CrashDetection;
use rumormill_core::store::Key;
use rumormill_core::wire::MessageKind;
use rumormill_core::{Duration, Event, Status, Tuning, Value};
use serde_json::json;

/// Returns `true` if any node has marked the member as down.
fn was_down(net: &Net, of: &str) -> bool {
    let of = id(of);
    net.events
        .iter()
        .any(|NodeEvent { event, .. }| matches!(event, Event::Member { id, status: Status::Down, .. } if *id == of))
}

/// Returns a message that reports the first incarnation of "b" as down.
fn b_is_down() -> serde_json::Value {
    claim("b", &json!({"incarnation": 1, "generation": 1, "address": address("b")}))
}

#[test]
fn responsive_member_is_not_marked_down_on_a_report() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    let end = net.socket("a");
    let mut other = FaultyPeer::handshake(&mut net, end, "other", None);
    for _ in 0..20 {
        other.send(&mut net, b_is_down());
        net.run(Duration::from_millis(500));
    }
    assert!(!was_down(&net, "b"));
    assert_eq!(net.engine("b").stats().refutations, 0, "b was never suspected");
}

/// When a partition heals, every response can report members as down. Probing on each report would cause an
/// endless exchange.
#[test]
fn repeated_down_reports_do_not_each_cause_a_probe() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    let end = net.socket("a");
    let mut other = FaultyPeer::handshake(&mut net, end, "other", None);
    let asked = |net: &Net| net.engine("b").stats().received(MessageKind::Summary).messages;
    let before = asked(&net);
    for _ in 0..100 {
        other.send(&mut net, b_is_down());
        net.run(Duration::from_millis(1));
    }
    assert!(asked(&net) - before <= 2, "{} probes for 100 reports", asked(&net) - before);
}

#[test]
fn down_report_is_accepted_after_a_failed_probe() {
    let mut net = Net::joined(&["a", "b", "c"], Tuning::default());
    let end = net.socket("a");
    let mut other = FaultyPeer::handshake(&mut net, end, "other", None);
    net.kill("b");
    other.send(&mut net, b_is_down());
    net.run(Duration::from_secs(2));
    assert_eq!(
        net.engine("a").members().status(&id("b")),
        Some(Status::Down),
        "the report was accepted before the suspicion timed out"
    );
}

/// The host of a dead process refuses connections, which is detected faster than a timeout. A quick restart
/// must not count as a failure.
#[test]
fn refused_connections_mark_a_member_down_unless_it_restarts_quickly() {
    let mut net = Net::joined(&["a", "b", "c", "d", "e"], Tuning::default());
    let is_down = |net: &Net| {
        ["a", "b", "d", "e"].map(|at| net.engine(at).members().status(&id("c")) == Some(Status::Down))
    };
    net.kill("c");
    net.run(Duration::from_millis(800));
    assert_eq!(is_down(&net), [false; 4]);
    net.run(Duration::from_millis(200));
    assert_eq!(is_down(&net), [true; 4]);
    net.start(config("c", &["a"], Tuning::default()), 2);
    net.run(Duration::from_secs(5));
    assert_eq!(is_down(&net), [false; 4], "it is back");
    net.events.clear();
    net.kill("c");
    net.run(Duration::from_millis(700));
    net.start(config("c", &["a"], Tuning::default()), 3);
    net.run(Duration::from_secs(5));
    assert!(!was_down(&net, "c"));
}

/// All nodes detect a killed member, even if it was on the only broadcast path between two others.
#[test]
fn killed_member_is_marked_down_and_broadcasts_bypass_it() {
    for names in [&["a", "b", "c"][..], &["a", "b", "c", "d"], &["a", "b", "c", "d", "e"]] {
        for victim in names {
            let mut net = Net::joined(names, Tuning::default());
            net.kill(victim);
            net.run(Duration::from_millis(400));
            let others: Vec<&str> = names.iter().copied().filter(|name| name != victim).collect();
            let key = Key::new("k").expect("a key");
            for (number, writer) in others.iter().enumerate() {
                let value = Value::json(&number.into()).expect("a value");
                net.command(writer, |engine, now| engine.set(&key, value.clone(), None, now))
                    .expect("the write succeeds");
                net.run(Duration::from_millis(50));
                for other in &others {
                    let read = net.engine(other).state().register(&key);
                    assert_eq!(read, Some(&value), "{victim} of {names:?} died: from {writer} to {other}");
                }
            }
            net.run(Duration::from_millis(1_000));
            for other in others {
                let status = net.engine(other).members().status(&id(victim));
                assert_eq!(status, Some(Status::Down), "{victim} of {names:?} died, as {other} sees it");
            }
        }
    }
}

/// An operator who configures a longer suspicion timeout wants to tolerate restarts.
#[test]
fn longer_suspicion_timeout_also_applies_to_refused_connections() {
    let patient = Tuning { suspicion_mult: 8, ..Tuning::default() };
    let mut net = Net::joined(&["a", "b", "c", "d", "e"], patient);
    net.kill("c");
    net.run(Duration::from_secs(7));
    assert!(!was_down(&net, "c"));
}

#[test]
fn crash_detection_setting_overrides_the_timeouts() {
    for (detection, suspicion_mult, is_fast) in
        [(CrashDetection::Fast, 8, true), (CrashDetection::Timeout, 4, false)]
    {
        let mut net = Net::empty().start_all(&["a", "b", "c"], |config| {
            config.tuning.suspicion_mult = suspicion_mult;
            config.crash_detection = detection;
        });
        net.kill("c");
        net.run(Duration::from_secs(3));
        assert_eq!(was_down(&net, "c"), is_fast, "{detection}");
    }
}

#[test]
#[ignore = "second tier"]
fn members_that_crash_together_are_marked_down_quickly() {
    for (count, survivors) in [(2, 1), (3, 1), (4, 2), (5, 2), (5, 1), (6, 3), (30, 1), (30, 2)] {
        let names: Vec<String> = (0..count).map(|at| format!("n{at:02}")).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let mut net = Net::joined(&names, Tuning::default());
        net.run(Duration::from_secs(40));
        let alive: Vec<&str> = (0..survivors).map(|at| names[at * count / survivors]).collect();
        let dead: Vec<&str> = names.iter().copied().filter(|name| !alive.contains(name)).collect();
        net.kill_together(&dead);
        net.run(Duration::from_millis(1_500));
        for (at, of) in alive.iter().flat_map(|at| names.iter().map(move |of| (at, of))) {
            let expected = if dead.contains(of) { Status::Down } else { Status::Alive };
            let status = net.engine(at).members().status(&id(of));
            assert_eq!(status, Some(expected), "{survivors} of {count} survive: {of} at {at}");
        }
    }
}

/// Only "a" reaches all other live nodes. In the last case, the other witnesses crash at the same time.
#[test]
fn rejecting_firewall_causes_no_false_death_if_a_third_node_reaches_both_sides() {
    for (live, dead) in [(3, 0), (4, 0), (5, 0), (3, 2)] {
        let names = &["a", "b", "c", "d", "e"][..live + dead];
        let mut net = Net::joined(names, Tuning::default());
        net.kill_together(&names[live..]);
        for one in 1..live {
            (one + 1..live).for_each(|other| net.reject(names[one], names[other]));
        }
        net.run(Duration::from_secs(60));
        for (at, name) in names.iter().enumerate() {
            assert_eq!(was_down(&net, name), at >= live, "{name} of {live} live and {dead} dead nodes");
        }
    }
}

/// A proxy refuses all connections to a live node, which can still dial its peers.
#[test]
fn live_member_that_refuses_connections_stays_up() {
    let mut net = Net::joined(&["a", "b", "c", "d", "e"], Tuning::default());
    net.refused.insert(id("c"));
    for _ in 0..30 {
        net.break_links("c");
        net.run(Duration::from_secs(1));
    }
    assert!(!was_down(&net, "c"));
}

/// One node is partitioned until each side has marked the other as down.
#[test]
fn partitioned_node_does_not_spread_its_down_records() {
    let mut net = Net::joined(&["a", "b", "c", "d"], Tuning::default());
    net.cut(&["d"], &["a", "b", "c"]);
    net.run_until("each side marks the other as down", |net| {
        let is_down = |at: &str, of: &str| net.engine(at).members().status(&id(of)) == Some(Status::Down);
        ["a", "b", "c"].iter().all(|other| is_down(other, "d") && is_down("d", other))
    });
    net.events.clear();
    net.cuts.clear();
    net.run(Duration::from_secs(20));
    for of in ["a", "b", "c", "d"] {
        assert!(!was_down(&net, of), "{of}");
        assert!(
            ["a", "b", "c", "d"].iter().all(|at| net.engine(at).members().is_active(&id(of))),
            "{of} is back"
        );
    }
}

/// The reports of a member that has just returned are distrusted, except those about itself.
#[test]
fn member_that_returns_and_leaves_immediately_is_marked_left() {
    let mut net = Net::joined(&["a", "b"], Tuning::default());
    net.command("b", |engine, now| engine.leave(now)).expect("the node is running");
    net.run_until("the node has stopped", |net| net.engine("b").is_stopped());
    net.kill("b");
    net.cut(&["a"], &["b"]);
    net.start(config("b", &["a"], Tuning::default()), 2);
    net.command("b", |engine, now| engine.leave(now)).expect("the node is running");
    // The node is already leaving when the two connect.
    net.cuts.clear();
    net.run_until("the node has stopped", |net| net.engine("b").is_stopped());
    net.kill("b");
    net.run(Duration::from_secs(30));
    assert_eq!(net.engine("a").members().status(&id("b")), Some(Status::Left));
    assert!(!was_down(&net, "b"));
}
