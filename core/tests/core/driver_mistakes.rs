//! The notices for a driver that reuses a link ID or a generation, or that repeats frames.

use crate::net::{Net, config, id};
use rumormill_core::engine::Notice;
use rumormill_core::rng::Rng;
use rumormill_core::store::{Key, Limits, Value};
use rumormill_core::wire;
use rumormill_core::{CloseCode, Codec, Duration, Generation, Input, State, Strategy, Text, Tuning};

/// Removes the notices of a node, and returns those that do not concern its first sync.
fn take_problems<S: State>(net: &mut Net<S>, node: &str) -> Vec<Notice> {
    let mut notices: Vec<Notice> = net.take_notices(node);
    notices.retain(|notice| !matches!(notice, Notice::Sync(_)));
    notices
}

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn set(net: &mut Net, node: &str, name: &str, ttl: Option<Duration>) {
    let value = Value::text("value").expect("a short value");
    net.command(node, |engine, now| engine.set(&key(name), value, ttl, now)).expect("a valid write");
}

#[test]
fn reused_link_id_closes_the_link_with_a_notice() {
    for is_browser_client in [false, true] {
        let mut net = Net::joined(&["a"], Tuning::default());
        let (_, reused) = net.socket("a");
        let codec = Codec::Postcard;
        let input = if is_browser_client {
            Input::GuestUp { link: reused, codec, name: id("tab-1") }
        } else {
            Input::LinkUp { link: reused, codec }
        };
        net.hand("a", input.clone());
        let problems = take_problems(&mut net, "a");
        assert!(
            matches!(problems[..], [Notice::LinkIdReused { link, .. }] if link == reused),
            "{problems:?}"
        );
        let codes: Vec<CloseCode> = net.closes.iter().map(|close| close.code).collect();
        assert_eq!(codes, [CloseCode::Malformed]);

        net.hand("a", input);
        assert_eq!(take_problems(&mut net, "a"), [], "the ID of a closed link is free");
    }
}

#[test]
fn repeated_handshake_is_attributed_to_the_transport() {
    let mut net = Net::joined(&["a"], Tuning::default());
    let end = net.socket("a");
    let mut hello = wire::decode_hello(&net.heard[&end][0], Codec::Postcard, "test").expect("a handshake");
    hello.node = id("b");
    hello.address = None;
    let frame = wire::encode_hello(&hello, Codec::Postcard);
    for _ in 0..2 {
        net.hand("a", Input::Received { link: end.1, frame: frame.clone() });
    }
    let problems = take_problems(&mut net, "a");
    let [Notice::MessageNotDecoded { reason, .. }] = &problems[..] else { panic!("{problems:?}") };
    assert!(reason.contains("the transport must"), "{reason}");
}

/// Lets `b` write, restart empty with `generation`, and write again before it has reached `a`.
fn restart_and_write(strategy: Strategy, generation: u64) -> Net {
    let tuning = Tuning { strategy, ..Tuning::default() };
    let mut net = Net::joined(&["a", "b"], tuning);
    set(&mut net, "b", "before", None);
    net.run(Duration::from_secs(5));
    net.kill("b");
    net.cut(&["a"], &["b"]);
    net.start(config("b", &["a"], tuning), generation);
    set(&mut net, "b", "after", None);
    net.cuts.clear();
    net
}

#[track_caller]
fn assert_one_divergence<S: State>(net: &mut Net<S>, node: &str, expected_peer: &str) {
    let problems = take_problems(net, node);
    let [Notice::StatesDiverged { peer, reason, .. }] = &problems[..] else { panic!("{problems:?}") };
    assert_eq!(*peer, id(expected_peer));
    assert!(reason.contains("generation"), "{reason}");
}

#[test]
fn reused_generation_is_reported_once_by_both_nodes() {
    for strategy in [Strategy::Random, Strategy::Hybrid] {
        let mut net = restart_and_write(strategy, 1);
        net.run(Duration::from_secs(30));
        assert_one_divergence(&mut net, "a", "b");
        assert_one_divergence(&mut net, "b", "a");
        net.run(Duration::from_secs(60));
        assert_eq!(take_problems(&mut net, "a"), []);
    }
}

#[test]
fn reused_generation_is_reported_while_writes_continue() {
    let mut net = restart_and_write(Strategy::Hybrid, 1);
    for _ in 0..20 {
        net.run(Duration::from_secs(3));
        set(&mut net, "a", "heartbeat", None);
    }
    assert_one_divergence(&mut net, "a", "b");
}

#[test]
fn new_generation_converges_without_a_notice() {
    let mut net = restart_and_write(Strategy::Hybrid, 2);
    net.run(Duration::from_secs(60));
    assert_eq!(net.engine("a").state().len(), 2);
    assert!(net.agree());
    assert_eq!(take_problems(&mut net, "a"), []);
    assert_eq!(take_problems(&mut net, "b"), []);
}

#[test]
fn divergence_is_reported_again_after_the_states_were_equal() {
    let mut net = restart_and_write(Strategy::Hybrid, 1);
    net.run(Duration::from_secs(30));
    assert_one_divergence(&mut net, "a", "b");
    net.kill("b");
    net.start(config("b", &["a"], Tuning::default()), 2);
    net.run(Duration::from_secs(5));
    assert!(net.agree());
    set(&mut net, "b", "second", None);
    net.kill("b");
    net.cut(&["a"], &["b"]);
    net.start(config("b", &["a"], Tuning::default()), 2);
    set(&mut net, "b", "third", None);
    net.cuts.clear();
    net.run(Duration::from_secs(30));
    assert_one_divergence(&mut net, "a", "b");
}

/// Each start of `b` reports the hash of an empty state, and then catches up.
#[test]
fn crash_loop_is_not_reported_as_divergence() {
    let mut net = Net::empty();
    net.add(config("a", &[], Tuning::default()), Text::new(id("a"), Generation(1)));
    let written = net.command("a", |engine, now| {
        engine.write(now, |text| text.set("value", now).map(|merged| ((), merged)))
    });
    written.expect("a short text");
    for generation in (1..=100).map(Generation) {
        let mut restarted = config("b", &["a"], Tuning::default());
        restarted.generation = generation;
        net.add(restarted, Text::new(id("b"), generation));
        net.run(Duration::from_millis(300));
        assert_eq!(net.engine("b").state().value(), "value");
        net.kill("b");
    }
    assert_eq!(take_problems(&mut net, "a"), []);
}

const NODES: [&str; 4] = ["a", "b", "c", "d"];

/// Performs a random write or fault. A restarted node gets `generation`.
fn disturb(net: &mut Net, rng: &mut Rng, tuning: Tuning, generation: u64) {
    let node = NODES[rng.below(4) as usize];
    let name = format!("key-{}", rng.below(6));
    match rng.below(10) {
        0 | 1 => set(net, node, &name, None),
        2 | 3 => set(net, node, &name, Some(Duration::from_millis(1 + rng.below(5_000)))),
        4 => {
            net.command(node, |engine, now| engine.delete(&key(&name), now));
        }
        5 => net.cut(&[node], &[NODES[rng.below(4) as usize]]),
        6 => net.break_links(node),
        7 => {
            net.kill(node);
            net.start(config(node, &NODES, tuning), generation);
        }
        _ => net.cuts.clear(),
    }
}

#[test]
fn healthy_stores_never_report_divergence() {
    let limits = Limits { deletes: 1, deletes_us: Duration::from_secs(3), ..Limits::default() };
    for (seed, strategy) in (0..).zip([Strategy::Random, Strategy::Hybrid].repeat(2)) {
        let mut rng = Rng::new(seed);
        let tuning = Tuning { strategy, ..Tuning::default() };
        let mut net = Net::joined_with(&NODES, tuning, limits);
        net.latency = Duration::from_millis(if seed < 2 { 0 } else { 150 });
        for step in 0..200 {
            disturb(&mut net, &mut rng, tuning, 2 + step);
            net.run(Duration::from_millis(rng.below(3_000)));
            for node in NODES {
                let mut problems = take_problems(&mut net, node);
                problems.retain(|notice| matches!(notice, Notice::StatesDiverged { .. }));
                assert_eq!(problems, [], "seed {seed}, step {step}");
            }
        }
    }
}
