//! Write acknowledgements: who counts, how many messages they cost, and how the rate limiter applies.

use crate::net::{Net, client, id};
use rumormill_core::config::AckLimit;
use rumormill_core::engine::{ACKS_TIMEOUT, AckId};
use rumormill_core::rng::Rng;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Instant, LimiterConfig, Store, Strategy, Tuning, Value};

fn key(name: &str) -> Key {
    Key::new(name).expect("a valid key")
}

fn set(engine: &mut Engine<Store>, name: &str, now: Instant) {
    engine.set(&key(name), Value::text("v").expect("valid"), None, now).expect("the write succeeds");
}

/// Writes a key on node `a` and requests `count` acknowledgements.
fn write(net: &mut Net, name: &str, count: u32) -> AckId {
    net.command("a", |engine, now| {
        set(engine, name, now);
        engine.request_acks(count, now)
    })
}

/// Returns the results of the waits that have ended on node `a`.
fn results(net: &mut Net) -> Vec<u32> {
    net.take_acks("a").into_iter().map(|(_, acks)| acks).collect()
}

/// Runs until the only wait on node `a` ends, and returns its result and its duration.
fn result(net: &mut Net) -> (u32, Duration) {
    let start = net.now;
    loop {
        if let [acks] = results(net)[..] {
            return (acks, net.now.since(start));
        }
        assert!(net.now.since(start) < ACKS_TIMEOUT, "the wait outlasts its timeout");
        net.run(Duration::from_millis(5));
    }
}

/// Returns the number of nodes other than `a` that have the key.
fn copies(net: &Net, name: &str) -> u32 {
    let others = net.engines.values().filter(|engine| *engine.id() != id("a"));
    others.filter(|engine| engine.state().register(&key(name)).is_some()).count() as u32
}

fn sent(net: &Net) -> u64 {
    net.engines.values().map(|engine| engine.stats().sent_total().messages).sum()
}

/// Starts node `a` and `others` more nodes, named `n00`, `n01` and so on.
fn cluster(others: usize, tuning: Tuning) -> (Net, Vec<String>) {
    let names: Vec<String> = (0..others).map(|number| format!("n{number:02}")).collect();
    let all: Vec<&str> = std::iter::once("a").chain(names.iter().map(String::as_str)).collect();
    (Net::joined(&all, tuning), names)
}

#[test]
fn concurrent_writes_share_one_request_and_one_acknowledgement() {
    let (mut net, _) = cluster(2, Tuning::default());
    let before = sent(&net);
    let dials = net.dials.len();
    net.command("a", |engine, now| {
        for number in 0..50 {
            set(engine, &format!("k{number}"), now);
            engine.request_acks(1, now);
        }
    });
    assert_eq!(results(&mut net), [1; 50]);
    assert_eq!(sent(&net) - before, 3, "two rumors and one acknowledgement");
    assert_eq!(net.dials.len(), dials);
}

#[test]
fn every_strategy_collects_the_maximum_number_of_acknowledgements() {
    for strategy in [Strategy::Hybrid, Strategy::Tree, Strategy::Plumtree, Strategy::Random] {
        let (mut net, _) = cluster(30, Tuning { strategy, ..Tuning::default() });
        net.run_until("the member lists converge", Net::agree);
        write(&mut net, "k", 16);
        let (acks, took) = result(&mut net);
        assert_eq!(acks, 16, "{strategy}");
        assert!(copies(&net, "k") >= 16, "{strategy}: {took}");
        assert!(took <= Duration::from_millis(100), "{strategy}: {took}");
    }
}

#[test]
fn wait_ends_early_if_there_are_too_few_members() {
    for others in [0, 2] {
        let (mut net, _) = cluster(others, Tuning::default());
        write(&mut net, "k", 5);
        assert_eq!(results(&mut net), [others as u32]);
    }
}

#[test]
#[ignore = "second tier"]
fn wait_finds_the_only_responsive_member() {
    for survivor in 0..24 {
        let (mut net, mut names) = cluster(24, Tuning::default());
        let survivor = names.remove(survivor);
        net.cut(&["a", &survivor], &names.iter().map(String::as_str).collect::<Vec<_>>());
        write(&mut net, "k", 1);
        assert_eq!((result(&mut net).0, copies(&net, "k")), (1, 1), "{survivor}");
    }
}

#[test]
fn unresponsive_peer_delays_only_the_first_write() {
    let (mut net, _) = cluster(2, Tuning::default());
    net.cut(&["a"], &["n00"]);
    write(&mut net, "first", 1);
    assert_eq!(result(&mut net), (1, Duration::from_millis(25)));
    write(&mut net, "second", 1);
    assert_eq!(results(&mut net), [1]);
    write(&mut net, "third", 2);
    assert_eq!(result(&mut net), (1, ACKS_TIMEOUT));
}

#[test]
fn peer_that_missed_an_earlier_write_fetches_it_before_acknowledging() {
    let (mut net, _) = cluster(1, Tuning { interval_us: Duration::from_secs(60), ..Tuning::default() });
    net.cut(&["a"], &["n00"]);
    net.command("a", |engine, now| set(engine, "lost", now));
    net.cuts.clear();
    write(&mut net, "k", 1);
    assert_eq!(result(&mut net), (1, Duration::from_millis(50)));
    assert_eq!(copies(&net, "lost"), 1);
}

#[test]
fn browser_client_does_not_count() {
    let (mut net, _) = cluster(0, Tuning::default());
    net.start(client("tab-1", &["a"]), 1);
    net.run_until("the browser client has joined", Net::agree);
    write(&mut net, "k", 1);
    assert_eq!((results(&mut net), copies(&net, "k")), (vec![0], 1));
}

#[test]
fn restarted_peer_must_acknowledge_again() {
    let (mut net, _) = cluster(2, Tuning::default());
    net.cut(&["a", "n00"], &["n01"]);
    write(&mut net, "k", 2);
    net.kill("n00");
    net.cuts.clear();
    assert_eq!((result(&mut net).0, copies(&net, "k")), (1, 1));
}

#[test]
fn write_after_a_snapshot_restore_is_not_confused_with_an_earlier_write() {
    let (mut net, _) = cluster(1, Tuning::default());
    let (snapshot, links) = net.copy("a");
    write(&mut net, "before", 1);
    net.restore_snapshot("a", snapshot);
    // This write reuses the sequence number of the other one.
    write(&mut net, "after", 1);
    for link in links {
        net.hand("a", rumormill_core::Input::LinkDown { link, reason: "broken".into() });
    }
    assert_eq!((result(&mut net).0, copies(&net, "after")), (1, 1));
}

#[test]
fn ack_limit_decides_whether_acknowledged_writes_need_tokens() {
    let configured = LimiterConfig::Bucket { capacity: 100, refill_per_s: 10, reserve: 0 };
    for (limiter, limit, is_limited) in [
        (LimiterConfig::default(), AckLimit::Auto, false),
        (LimiterConfig::default(), AckLimit::Limited, true),
        (configured, AckLimit::Auto, true),
        (configured, AckLimit::Exempt, false),
    ] {
        let mut net = Net::empty().start_all(&["a", "n00", "n01"], |config| {
            config.tuning.limiter = limiter;
            config.ack_limit = limit;
        });
        let stats = |net: &Net| net.engine("a").stats().sent_total().messages;
        let before = stats(&net);
        let tokens = net.engine("a").tokens(net.now).expect("a limit");
        // No time passes, so the bucket is not refilled.
        (0..500).for_each(|number| _ = write(&mut net, &format!("k{number}"), 1));
        let done = results(&mut net).len();
        if is_limited {
            assert!(stats(&net) - before <= u64::from(tokens), "{limit}: {done}");
            assert!(done < 500, "{limit}: {done}");
            net.run(Duration::from_secs(1));
            assert_eq!(results(&mut net), vec![1; 500 - done], "{limit}: the writes are only delayed");
        } else {
            assert_eq!(done, 500, "{limit}");
        }
    }
}

#[test]
fn unanswered_request_ends_the_exemption_from_the_limiter() {
    let (mut net, _) = cluster(1, Tuning::default());
    net.cut(&["a"], &["n00"]);
    let before = sent(&net);
    let tokens = net.engine("a").tokens(net.now).expect("a limit");
    (0..1_000).for_each(|number| _ = write(&mut net, &format!("k{number}"), 1));
    assert!(sent(&net) - before <= u64::from(tokens) + 1);
}

#[test]
#[ignore = "second tier"]
fn acknowledgements_never_exceed_the_copies_under_random_faults() {
    let mut acknowledged = 0;
    for seed in 0..40 {
        let mut rng = Rng::new(seed);
        let (mut net, names) = cluster(4, Tuning::default());
        let mut waits = Vec::new();
        for step in 0..60 {
            let other = names[rng.below(4) as usize].as_str();
            match rng.below(8) {
                0 => net.cut(&["a"], &[other]),
                1 => net.cuts.clear(),
                2 => net.break_links(other),
                3 => net.break_links("a"),
                _ => waits.push((write(&mut net, &format!("k{step}"), 1 + rng.below(4) as u32), step)),
            }
            for _ in 0..if step < 59 { rng.below(20) } else { 201 } {
                for (id, acks) in net.take_acks("a") {
                    let (_, step) = waits.remove(waits.iter().position(|wait| wait.0 == id).expect("a wait"));
                    assert!(acks <= copies(&net, &format!("k{step}")), "seed {seed}, step {step}");
                    acknowledged += acks;
                }
                net.run(Duration::from_millis(10));
            }
        }
        assert_eq!(waits, [], "seed {seed}: every wait ends");
    }
    assert!(acknowledged > 1_000, "{acknowledged}");
}

/// A deployment's trial fails after 30 s without an acknowledgement, and only anti-entropy can supply a lost write.
#[test]
#[ignore = "second tier"]
fn hub_of_many_distant_sites_soon_acknowledges_their_lost_writes() {
    assert_eq!(count_sites_without_ack(Duration::ZERO), 0);
    // After a minute, digests cover the idle writers only by hashes.
    assert_eq!(count_sites_without_ack(Duration::from_secs(75)), 0);
}

/// Makes each of 100 sites lose a write, and returns the number that still have no acknowledgement after five attempts.
fn count_sites_without_ack(idle_time: Duration) -> usize {
    let mut net = Net::joined(&["hub"], Tuning::default());
    let sites: Vec<String> = (0..100).map(|number| format!("site{number:03}")).collect();
    for name in &sites {
        net.start_site(name, "hub");
        net.command(name, |engine, now| set(engine, name, now));
    }
    net.run_until("the sites converge", Net::agree);
    net.run(idle_time);
    net.latency = Duration::from_millis(125);
    net.run(Duration::from_secs(3));
    for name in &sites {
        net.cut(&[name], &["hub"]);
        net.command(name, |engine, now| set(engine, &format!("{name}/lost"), now));
    }
    net.cuts.clear();

    let mut waiting = sites;
    for _ in 0..5 {
        for name in &waiting {
            net.command(name, |engine, now| engine.request_acks(1, now));
        }
        net.run(ACKS_TIMEOUT);
        waiting.retain(|name| !matches!(net.take_acks(name)[..], [(_, 1)]));
    }
    waiting.len()
}
