use crate::support::{apply, at, engines, ms, readings_agree, run_for, set, start, within};
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::{Cause, LimiterConfig, MessageKind, Strategy, TraceRecord, Tuning};
use rumormill_sim::checkers::agreement::read_the_same;
use rumormill_sim::checkers::limit::Limit;
use rumormill_sim::{Act, Scenario, Sim};

/// Checks a trace against a rate limit and returns the highest message count of any node: per window for a
/// window limiter, and in total otherwise.
fn most_within(limiter: LimiterConfig, trace: &[TraceRecord]) -> u64 {
    let mut limit = Limit::new(limiter);
    for record in trace {
        limit.count(record).expect("no node exceeds the limit");
    }
    limit.most()
}

fn limited(limiter: LimiterConfig, strategy: Strategy, nodes: u32) -> Sim {
    let tuning = Tuning { limiter, strategy, fanout: 2, ..Tuning::default() };
    let mut sim = start(Scenario::new(nodes).with_tuning(tuning));
    sim.keep_trace(u32::MAX);
    sim
}

/// Makes a fifth of the nodes write every 20 ms. This needs far more messages than the rate limit allows.
fn write_a_lot(sim: &mut Sim) {
    for turn in 0..100 {
        for node in (0..sim.nodes()).filter(|node| (node + turn) % 5 == 0) {
            set(sim, node, &format!("key-{}", turn % 7), turn);
            apply(sim, Act::Increment { node, key: "writes".into(), by: 1 });
        }
        run_for(sim, 20);
    }
}

#[test]
#[ignore = "second tier"]
fn bucket_limit_is_enforced_and_deferred_writes_arrive() {
    for strategy in [Strategy::Random, Strategy::Tree, Strategy::Hybrid, Strategy::Plumtree] {
        let limiter = LimiterConfig::Bucket { capacity: 12, refill_per_s: 6, reserve: 3 };
        let mut sim = limited(limiter, strategy, 20);
        run_for(&mut sim, 1_000);
        write_a_lot(&mut sim);
        // The `tree` strategy has no anti-entropy repair, so some nodes never see writes that were superseded
        // in transit. Their store hashes then differ, so compare only the readable values for that strategy.
        within(&mut sim, 60_000, "in agreement", |sim| {
            read_the_same(sim) && (sim.is_converged() || !strategy.repairs())
        });
        assert!(readings_agree(&sim).contains(&("writes".into(), "400".into())));
        let most = most_within(limiter, &sim.take_trace());
        assert!(most > 12, "{strategy}: no node reached the limit: {most}");
        assert!(sim.totals().throttled > 20, "{strategy}: {:?}", sim.totals());
    }
}

#[test]
fn window_limit_is_enforced_and_deferred_writes_arrive() {
    let limiter = LimiterConfig::Window { tokens: 10, period_us: ms(2_000), reserve: 4 };
    let mut sim = limited(limiter, Strategy::Hybrid, 10);
    run_for(&mut sim, 1_000);
    write_a_lot(&mut sim);
    within(&mut sim, 60_000, "converged", Sim::is_converged);
    readings_agree(&sim);
    assert_eq!(most_within(limiter, &sim.take_trace()), 10, "the windows were used up");
    assert!(sim.totals().throttled > 0);
}

/// A flood of writes exhausts the rate-limiter tokens that are available for forwarding rumors. Anti-entropy
/// repair must still proceed, using the tokens reserved for it.
#[test]
fn eager_sends_do_not_starve_repair() {
    let limiter = LimiterConfig::Bucket { capacity: 10, refill_per_s: 4, reserve: 6 };
    let mut sim = limited(limiter, Strategy::Hybrid, 16);
    run_for(&mut sim, 1_000);
    write_a_lot(&mut sim);
    within(&mut sim, 60_000, "converged", Sim::is_converged);
    most_within(limiter, &sim.take_trace());
}

#[test]
fn zero_limit_sends_nothing_and_marks_no_member_down() {
    for limiter in [
        LimiterConfig::Bucket { capacity: 0, refill_per_s: 10, reserve: 0 },
        LimiterConfig::Window { tokens: 0, period_us: ms(1_000), reserve: 0 },
    ] {
        let mut sim = limited(limiter, Strategy::Hybrid, 10);
        run_for(&mut sim, 500);
        set(&mut sim, 3, "color", "red");
        sim.run_until(at(20_000), u32::MAX);
        assert_eq!(most_within(limiter, &sim.take_trace()), 0);
        assert_eq!((sim.informed(), sim.totals().payload_messages), (1, 0));
        assert!(engines(&sim).all(|engine| engine.members().active_count() == 10));

        let free = Tuning { limiter: LimiterConfig::Unlimited, ..Tuning::default() };
        apply(&mut sim, Act::Tune(free));
        within(&mut sim, 2_000, "informed after the limit was lifted", |sim| sim.informed() == 10);
    }
}

/// Tests the rate-limit checker `Limit` itself, because the other tests in this file rely on it.
#[test]
fn checker_detects_one_message_over_the_limit() {
    let sent = |millis, cause| TraceRecord {
        at: at(millis),
        node: Some(Scenario::default().node_id(0)),
        event: TraceEvent::Node(Event::Sent {
            to: None,
            number: 1,
            kind: MessageKind::Summary,
            bytes: 30,
            writes: 0,
            cause,
        }),
    };
    let bucket = LimiterConfig::Bucket { capacity: 2, refill_per_s: 1, reserve: 0 };
    let window = LimiterConfig::Window { tokens: 2, period_us: ms(1_000), reserve: 0 };
    for (limiter, times, allowed) in [
        (bucket, [0, 0, 1_000], true),
        (bucket, [0, 0, 999], false),
        (window, [0, 999, 1_000], true),
        (window, [0, 998, 999], false),
        (LimiterConfig::Unlimited, [0, 0, 0], true),
    ] {
        let mut limit = Limit::new(limiter);
        let found = times.map(|millis| limit.count(&sent(millis, Cause::Round)));
        assert_eq!(found.iter().all(Result::is_ok), allowed, "{limiter:?} {times:?}: {found:?}");
    }
}
