//! Tests of individual protocol rules with a few connected engines. The simulator tests cluster-wide
//! properties under faults.

use crate::net::{LinkClose, Net, NodeEvent, address, config, id};
use rumormill_core::store::{Key, Limits};
use rumormill_core::{
    CloseCode, Codec, Duration, Engine, Event, Generation, Input, LimiterConfig, LinkId, MessageKind, Mode,
    Output, Status, Store, Strategy, Text, Tuning, Value,
};

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn text(value: &str) -> Value {
    Value::text(value).expect("a short value")
}

fn set(net: &mut Net, node: &str, name: &str, value: &str) {
    net.command(node, |engine, now| engine.set(&key(name), text(value), None, now)).expect("the key is free");
}

fn tuning(strategy: Strategy) -> Tuning {
    Tuning { strategy, ..Tuning::default() }
}

const ABC: [&str; 3] = ["a", "b", "c"];

#[test]
fn every_strategy_and_mode_replicates_a_write() {
    for strategy in [Strategy::Random, Strategy::Tree, Strategy::Hybrid, Strategy::Plumtree] {
        for mode in [Mode::Push, Mode::Pull, Mode::PushPull] {
            for codec in Codec::ALL {
                let mut net = Net::empty();
                net.codec = codec;
                let tuning = Tuning { mode, ..tuning(strategy) };
                for name in ["a", "b", "c", "d", "e"] {
                    net.start(config(name, if name == "a" { &[] } else { &["a"] }, tuning), 1);
                }
                net.run(Duration::from_secs(3));
                set(&mut net, "d", "color", "blue");
                net.run_until("the write is everywhere", |net| net.agree());
                for engine in net.engines.values() {
                    let what = format!("{strategy} {mode} {codec:?}");
                    assert_eq!(engine.state().register(&key("color")), Some(&text("blue")), "{what}");
                    assert_eq!(engine.members().active_count(), 5, "{what}");
                }
            }
        }
    }
}

#[test]
fn tree_forwards_only_new_writes_immediately() {
    let mut net = Net::joined(&["a", "b", "c", "d", "e", "f", "g"], tuning(Strategy::Tree));
    net.run(Duration::from_secs(3));
    let rumors = |net: &Net| -> u64 {
        net.engines.values().map(|engine| engine.stats().sent(MessageKind::Rumor).messages).sum()
    };
    let before = rumors(&net);
    set(&mut net, "f", "color", "blue");
    assert!(net.agree(), "no time has passed");
    assert!(rumors(&net) - before <= 2 * 7 - 2, "{} rumors", rumors(&net) - before);
}

#[test]
fn joining_node_syncs_immediately_through_any_member() {
    let mut net = Net::joined(&ABC, Tuning::default());
    set(&mut net, "a", "color", "blue");
    net.command("b", |engine, now| engine.increment(&key("visits"), 5, None, now)).expect("in range");
    net.start(config("d", &["c"], Tuning::default()), 1);
    let newcomer = net.engine("d");
    assert_eq!(newcomer.state().register(&key("color")), Some(&text("blue")));
    assert_eq!(newcomer.state().counter(&key("visits")), Some(5));
    assert_eq!(newcomer.members().status(&id("d")), Some(Status::Alive));
    assert_eq!(newcomer.members().active_count(), 4);
    net.run_until("all nodes know d", Net::agree);
}

#[test]
fn seed_list_may_include_self_and_nodes_that_start_later() {
    let mut net = Net::empty();
    for name in ABC {
        net.start(config(name, &ABC, Tuning::default()), 1);
    }
    net.run_until("all three know each other", |net| {
        net.engines.values().all(|engine| engine.members().active_count() == 3)
    });
    assert!(net.closes.iter().any(|close| close.code == CloseCode::Myself));
    assert!(net.engines.values().all(|e| e.members().status(e.id()) == Some(Status::Alive)));
}

#[test]
fn seed_in_another_cluster_is_retried_with_backoff() {
    let mut net = Net::empty();
    net.start(config("a", &[], Tuning::default()), 1);
    let mut other = config("b", &["a"], Tuning::default());
    other.cluster = "other".into();
    net.start(other, 1);
    net.run(Duration::from_secs(120));
    let dials = net.engines[&id("b")].stats().dials;
    // The backoff is 2, 4, 8 and 16 s, and then 30 s.
    assert!((5..=9).contains(&dials), "{dials} tries in two minutes");
}

#[test]
fn failed_member_is_marked_down_and_rejoins_with_new_generation() {
    let mut net = Net::joined(&ABC, Tuning::default());
    net.command("c", |engine, now| engine.increment(&key("visits"), 2, None, now)).expect("in range");
    net.kill("c");
    let down = |net: &Net, name: &str| net.engine(name).members().status(&id("c")) == Some(Status::Down);
    net.run_until("both nodes mark c as down", |net| down(net, "a") && down(net, "b"));

    net.start(config("c", &["a"], Tuning::default()), 2);
    assert_eq!(net.engine("a").members().status(&id("c")), Some(Status::Alive), "without delay");
    net.command("c", |engine, now| engine.increment(&key("visits"), 3, None, now)).expect("in range");
    net.run_until("all agree", Net::agree);
    assert_eq!(
        net.engine("b").state().counter(&key("visits")),
        Some(5),
        "increments of the previous generation count"
    );
}

#[test]
fn node_wrongly_marked_down_refutes_after_partition() {
    let mut net = Net::joined(&ABC, Tuning::default());
    net.cut(&["c"], &["a", "b"]);
    net.run_until("c is marked as down", |net| {
        net.engine("a").members().status(&id("c")) == Some(Status::Down)
    });
    net.run_until("c marks its peers as down", |net| net.engine("c").members().active_count() == 1);
    set(&mut net, "a", "left", "1");
    set(&mut net, "c", "right", "2");
    net.cuts.clear();
    net.run(Duration::from_millis(2_200));
    assert!(net.agree(), "equal within two intervals of the heal");
    assert_eq!(net.engine("b").members().active_count(), 3);
    assert_eq!(net.engine("b").state().register(&key("right")), Some(&text("2")));
    assert_eq!(net.engine("c").state().register(&key("left")), Some(&text("1")));
}

#[test]
fn leaving_member_is_marked_left_not_down() {
    let mut net = Net::joined(&ABC, Tuning::default());
    net.command("b", |engine, now| engine.leave(now)).expect("the node is running");
    assert!(net.command("b", |engine, now| engine.leave(now)).is_err(), "only once");
    for name in ["a", "c"] {
        assert_eq!(net.engine(name).members().status(&id("b")), Some(Status::Left), "{name}, without delay");
    }
    net.run(Duration::from_secs(1));
    assert!(net.engine("b").is_stopped());
    assert!(net.events.contains(&NodeEvent { node: id("b"), event: Event::Stopped }));
    net.run(Duration::from_secs(10));
    assert_eq!(net.engine("a").members().status(&id("b")), Some(Status::Left));
}

#[test]
fn simultaneous_dials_settle_on_one_link() {
    let mut net = Net::empty();
    let quick = Tuning { link_idle_us: Duration::from_secs(2), ..Tuning::default() };
    for name in ["a", "b"] {
        net.start(config(name, &[], quick), 1);
    }
    let a = address("a");
    let b = address("b");
    let now = net.now;
    net.engines.get_mut(&id("a")).expect("the node is running").join(b, now);
    net.engines.get_mut(&id("b")).expect("the node is running").join(a, now);
    net.command("a", |_, _| ());
    net.command("b", |_, _| ());
    assert_eq!(net.engine("a").link_count(), 2);
    set(&mut net, "a", "k", "v");
    assert!(net.agree());
    net.run(Duration::from_secs(12));
    assert_eq!((net.engine("a").link_count(), net.engine("b").link_count()), (1, 1));
    set(&mut net, "b", "k", "w");
    assert!(net.agree());
}

#[test]
fn unreachable_peer_is_not_redialled_for_every_write() {
    let mut net = Net::joined(&ABC, Tuning::default());
    net.run(Duration::from_secs(3));
    net.kill("b");
    let before = net.engine("a").stats().dials;
    for n in 0..100 {
        set(&mut net, "a", &format!("key-{n}"), "v");
        net.run(Duration::from_millis(10));
    }
    let dials = net.engine("a").stats().dials - before;
    // Expect one immediate dial, one retry every quarter of the probe timeout, and the dial of the gossip
    // round.
    assert!((1..=8).contains(&dials), "{dials} dials in a second");
    net.run_until("the others have it", |net| net.agree());
}

#[test]
fn batched_writes_share_one_message() {
    for (at_once, expected) in [(1, 50), (50, 1)] {
        let mut net = Net::joined(&ABC, tuning(Strategy::Tree));
        net.run(Duration::from_secs(3));
        let passed_on = |net: &Net| net.engine("a").stats().sent(MessageKind::Rumor).messages;
        let before = passed_on(&net);
        for first in (0..50).step_by(at_once) {
            net.command("c", |engine, now| {
                for n in first..first + at_once {
                    engine.set(&key(&format!("key-{n}")), text("v"), None, now).expect("the key is free");
                }
            });
        }
        assert!(net.agree(), "{at_once} writes per batch");
        assert_eq!(passed_on(&net) - before, expected, "{at_once} writes per batch");
    }
}

#[test]
fn throttled_messages_are_counted_and_sent_later() {
    let limiter = LimiterConfig::Bucket { capacity: 2, refill_per_s: 1, reserve: 1 };
    let mut net = Net::joined(&ABC, Tuning { limiter, ..Tuning::default() });
    net.run(Duration::from_secs(20));
    for n in 0..50 {
        set(&mut net, "a", &format!("key-{n}"), "v");
    }
    assert!(net.engine("a").stats().throttled > 0);
    assert!(
        net.events
            .iter()
            .any(|NodeEvent { node, event }| *node == id("a") && matches!(event, Event::Throttled { .. }))
    );
    net.run_until("all writes arrive despite throttling", Net::agree);
    assert_eq!(net.engine("c").state().len(), 50);
}

#[test]
fn zero_rate_limit_blocks_gossip_but_not_probe_responses() {
    let mut net = Net::joined(&ABC, Tuning::default());
    let limiter = LimiterConfig::Bucket { capacity: 0, refill_per_s: 0, reserve: 0 };
    net.command("a", |engine, now| engine.tune(Tuning { limiter, ..Tuning::default() }, now)).expect("valid");
    let before = net.engine("a").stats().sent(MessageKind::Rumor).messages;
    set(&mut net, "a", "k", "v");
    net.run(Duration::from_secs(30));
    assert_eq!(net.engine("a").stats().sent(MessageKind::Rumor).messages, before);
    assert_eq!(net.engine("b").state().len(), 0);
    assert_eq!(net.engine("b").members().status(&id("a")), Some(Status::Alive));
    net.command("a", |engine, now| engine.tune(Tuning::default(), now)).expect("valid");
    net.run_until("the write is sent once there are tokens", Net::agree);
    assert_eq!(net.engine("b").state().len(), 1);
}

#[test]
fn strategy_can_change_at_runtime() {
    let mut net = Net::joined(&ABC, tuning(Strategy::Random));
    set(&mut net, "a", "k", "1");
    assert!(!net.agree(), "random waits for its round");
    for name in ABC {
        net.command(name, |engine, now| engine.tune(tuning(Strategy::Tree), now)).expect("valid");
    }
    net.run_until("the earlier write is replicated", Net::agree);
    set(&mut net, "b", "k", "2");
    assert!(net.agree(), "the tree does not wait");
    let bad = Tuning { fanout: 1_000, ..Tuning::default() };
    assert!(net.command("a", |engine, now| engine.tune(bad, now)).is_err());
    assert_eq!(net.engine("a").config().tuning.strategy, Strategy::Tree, "invalid settings are not applied");
}

#[test]
fn large_state_is_sent_in_batches() {
    let mut net: Net = Net::empty();
    net.start(config("a", &[], Tuning::default()), 1);
    let large = "x".repeat(60_000);
    for n in 0..40 {
        set(&mut net, "a", &format!("key-{n:02}"), &large);
    }
    net.start(config("b", &["a"], Tuning::default()), 1);
    net.run(Duration::from_secs(1));
    assert!(net.agree());
    let sent = net.engine("a").stats().sent(MessageKind::Delta);
    assert!(sent.messages >= 40, "{sent:?}");
    assert!(sent.bytes < 2_600_000, "each value once: {sent:?}");
}

#[test]
fn engine_replicates_text_state() {
    let mut net: Net<Text> = Net::empty();
    for name in ABC {
        let join: &[&str] = if name == "a" { &[] } else { &["a"] };
        net.add(config(name, join, Tuning::default()), Text::new(id(name), Generation(1)));
    }
    let write = |engine: &mut Engine<Text>, now| {
        engine.write(now, |state| state.set("hello", now).map(|merged| ((), merged)))
    };
    net.command("b", write).expect("short");
    net.run(Duration::from_secs(2));
    assert!(net.engines.values().all(|engine| engine.state().value() == "hello"));
}

#[test]
fn duplicate_node_name_is_rejected() {
    let mut net = Net::joined(&ABC, Tuning::default());
    let mut twin = config("a", &["b"], Tuning::default());
    twin.address = Some(address("elsewhere"));
    // The test network identifies engines by name, so the duplicate is driven manually.
    twin.join.clear();
    let mut engine = Engine::new(twin, Store::new(id("a"), Generation(1)), 9, net.now).expect("valid");
    let link = LinkId::Accepted(77);
    engine.handle(Input::LinkUp { link, codec: Codec::Postcard }, net.now);
    let hello = std::iter::from_fn(|| engine.poll()).find_map(|output| match output {
        Output::Send { frame, .. } => Some(frame),
        _ => None,
    });
    net.hand("a", Input::LinkUp { link: LinkId::Accepted(1_000), codec: Codec::Postcard });
    let frame = hello.expect("the first frame is the handshake");
    net.hand("a", Input::Received { link: LinkId::Accepted(1_000), frame });
    assert!(net.closes.contains(&LinkClose { node: id("a"), code: CloseCode::NameTaken }));
    assert!(
        net.events.iter().any(|NodeEvent { event, .. }| matches!(event, Event::NameTaken { kept: true, .. }))
    );
}

#[test]
fn early_timeouts_and_unknown_links_are_ignored() {
    let mut net = Net::joined(&ABC, Tuning::default());
    let rounds = net.engine("a").stats().rounds;
    let deadline = net.engine("a").deadline();
    for _ in 0..10 {
        net.hand("a", Input::Timeout);
    }
    let unknown = LinkId::Dialed(9_999);
    net.hand("a", Input::Sent { link: unknown });
    net.hand("a", Input::LinkUp { link: unknown, codec: Codec::Json });
    net.hand("a", Input::Received { link: unknown, frame: vec![1, 2, 3].into() });
    net.hand("a", Input::LinkDown { link: unknown, reason: "never was".into() });
    assert_eq!(net.engine("a").stats().rounds, rounds);
    assert_eq!(net.engine("a").deadline(), deadline);
}

#[test]
fn same_seed_and_inputs_give_same_outputs() {
    let run = || {
        let mut net = Net::joined(&["a", "b", "c", "d"], Tuning::default());
        set(&mut net, "c", "k", "v");
        net.kill("d");
        net.run(Duration::from_secs(20));
        net.events
    };
    assert_eq!(run(), run());
}

#[test]
fn status_requests_rotate_through_members() {
    let mut net = Net::joined(&["a", "b", "c", "d"], Tuning::default());
    set(&mut net, "d", "k", "v");
    net.command("a", |engine, now| engine.request_status(2, now));
    assert_eq!(net.engine("a").reports().len(), 2);
    net.command("a", |engine, now| engine.request_status(2, now));
    let reports = net.engine("a").reports();
    assert_eq!(reports.keys().map(|id| id.as_str()).collect::<Vec<_>>(), ["b", "c", "d"]);
    for (_, report) in reports.values() {
        assert_eq!(report.active, 4);
        assert_eq!(report.version, 1);
    }
}

#[test]
fn departed_member_rejoins_with_lower_generation() {
    let mut net = Net::empty();
    for name in ABC {
        net.start(config(name, if name == "a" { &[] } else { &["a"] }, Tuning::default()), 10);
    }
    net.run(Duration::from_secs(3));
    net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
    net.run(Duration::from_secs(1));
    net.start(config("c", &["b"], Tuning::default()), 5);
    net.run_until("all nodes mark c as alive", |net| {
        net.engines.values().all(|engine| engine.members().status(&id("c")) == Some(Status::Alive))
    });
}

#[test]
fn node_without_links_still_announces_its_leave() {
    let lonely = Tuning { link_idle_us: Duration::ZERO, fanout: 0, ..tuning(Strategy::Random) };
    let mut net = Net::joined(&ABC, lonely);
    net.run(Duration::from_secs(5));
    assert_eq!(net.engine("c").link_count(), 0);
    net.command("c", |engine, now| engine.leave(now)).expect("the node is running");
    net.run(Duration::from_secs(1));
    let notified =
        ["a", "b"].iter().filter(|name| net.engine(name).members().status(&id("c")) == Some(Status::Left));
    assert!(notified.count() > 0);
}

/// A member that was partitioned while a key was deleted and its tombstone was purged must not resurrect the
/// key.
#[test]
fn partitioned_member_keeps_its_writes_and_resurrects_no_key() {
    let limits = Limits { deletes_us: Duration::from_secs(5), ..Limits::default() };
    let mut net = Net::joined_with(&["a", "b", "c", "d"], Tuning::default(), limits);
    set(&mut net, "a", "ghost", "v");
    set(&mut net, "a", "stays", "v");
    assert!(net.agree());
    net.cut(&["d"], &["a", "b", "c"]);
    net.run_until("d is marked as down", |net| net.engine("a").members().active_count() == 3);
    net.command("a", |engine, now| engine.delete(&key("ghost"), now));
    set(&mut net, "d", "own", "written while away");
    net.command("d", |engine, now| engine.increment(&key("visits"), 3, None, now)).expect("in range");
    net.run_until("the tombstone is purged", |net| {
        ["a", "b", "c"].iter().all(|name| net.engine(name).state().tombstone_count() == 0)
    });
    net.cuts.clear();
    net.run_until("all agree", Net::agree);
    for engine in net.engines.values() {
        assert_eq!(engine.state().register(&key("ghost")), None, "{}", engine.id());
        assert_eq!(engine.state().register(&key("stays")), Some(&text("v")));
        assert_eq!(engine.state().register(&key("own")), Some(&text("written while away")));
        assert_eq!(engine.state().counter(&key("visits")), Some(3));
    }
    set(&mut net, "d", "own", "again");
    net.command("d", |engine, now| engine.increment(&key("visits"), 1, None, now)).expect("in range");
    net.run_until("later writes of d replicate", Net::agree);
    assert_eq!(net.engine("a").state().counter(&key("visits")), Some(4));
}

#[test]
fn value_expires_on_every_node_by_local_timer() {
    let mut net = Net::joined(&ABC, Tuning::default());
    let ttl = Duration::from_millis(1_500);
    net.command("b", |engine, now| engine.set(&key("presence"), text("here"), Some(ttl), now))
        .expect("a valid write");
    assert!(net.engines.values().all(|engine| engine.state().len() == 1));
    net.run(Duration::from_millis(1_400));
    assert!(net.engines.values().all(|engine| engine.state().len() == 1));
    net.run(Duration::from_millis(200));
    assert!(net.engines.values().all(|engine| engine.state().is_empty()));
    assert!(net.agree());
}

#[test]
fn multi_value_register_keeps_concurrent_writes_until_resolved() {
    let mut net = Net::joined(&ABC, Tuning::default());
    net.cut(&["c"], &["a", "b"]);
    net.command("a", |engine, now| engine.set_multi_value(&key("plan"), text("left"), None, now))
        .expect("a valid write");
    net.command("c", |engine, now| engine.set_multi_value(&key("plan"), text("right"), None, now))
        .expect("a valid write");
    net.cuts.clear();
    net.run_until("all agree", Net::agree);
    assert_eq!(net.engine("b").state().values(&key("plan")).len(), 2);
    net.command("b", |engine, now| engine.set_multi_value(&key("plan"), text("both"), None, now))
        .expect("the same kind");
    net.run_until("all agree again", Net::agree);
    assert!(net.engines.values().all(|engine| engine.state().values(&key("plan")) == [&text("both")]));
}

/// A write from a node whose clock is an hour ahead is accepted. Its peers report the skew and do not advance
/// their own clocks.
#[test]
fn clock_far_ahead_is_reported_and_not_adopted() {
    let mut net = Net::joined(&ABC, Tuning::default());
    let hour = Duration::from_secs(3_600);
    net.command("a", |engine, now| engine.set(&key("k"), text("ahead"), None, now + hour))
        .expect("a valid write");
    net.run_until("all have it", Net::agree);
    let notified: Vec<&str> = net
        .events
        .iter()
        .filter(|NodeEvent { event, .. }| matches!(event, Event::ClockAhead { writes: 1, .. }))
        .map(|emitted| emitted.node.as_str())
        .collect();
    assert!(notified.contains(&"b"), "{notified:?}");
    assert!(notified.contains(&"c"), "{notified:?}");
    assert!(!notified.contains(&"a"), "{notified:?}");
    net.events.clear();
    net.command("b", |engine, now| engine.set(&key("k"), text("good"), None, now)).expect("a register");
    net.run_until("all agree", Net::agree);
    assert!(net.engines.values().all(|engine| engine.state().register(&key("k")) == Some(&text("good"))));
    assert!(!net.events.iter().any(|NodeEvent { event, .. }| matches!(event, Event::ClockAhead { .. })));
}

#[test]
fn wall_clock_step_affects_timestamps_but_not_ttls() {
    let mut net = Net::joined(&ABC, Tuning::default());
    let hour = Duration::from_secs(3_600);
    let lock = key("lock");
    net.command("a", |engine, now| engine.set(&lock, text("mine"), Some(hour), now)).expect("a register");
    // The wall clock was three hours behind, and is now corrected.
    net.command("a", |engine, now| engine.set_unix(now + hour + hour * 2, now));
    net.run(Duration::from_secs(5));
    assert_eq!(net.engine("a").state().register(&lock), Some(&text("mine")), "the TTL is unaffected");
    let before = net.now;
    set(&mut net, "a", "k", "late");
    let reading = net.engine("a").state().get(&key("k")).next().expect("it was set");
    let rumormill_core::store::Reading::Register { stamp, .. } = reading else { panic!("a register") };
    assert!(stamp.0 >= (before + hour * 3).as_micros(), "{stamp:?}");
}
