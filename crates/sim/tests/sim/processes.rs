use crate::support::{
    all_alive, apply, at, counter_is, engine, increment, ms, run_for, set, start, status_at, within,
};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Status, Tuning};
use rumormill_sim::{Act, ActError, Latency, Network, Scenario, Sim, Timed};

#[test]
fn slow_node_handles_inputs_late_and_in_order() {
    let latency = Latency::Fixed(ms(10));
    let network = Network { latency, ..Network::default() };
    let mut sim = start(Scenario::new(4).with_network(network));
    run_for(&mut sim, 3_000);
    apply(&mut sim, Act::Slow { node: 3, delay_us: ms(200) });
    (0..40).for_each(|_| {
        increment(&mut sim, 0);
        run_for(&mut sim, 20);
    });
    let lag = sim.latest().map(|watch| watch.at).expect("there was a write");
    within(&mut sim, 2_000, "informed", |sim| sim.informed() == 4);
    let delivery = sim.latest().and_then(|watch| watch.delivery(3)).expect("the node has the write");
    assert!(delivery.at.since(lag) >= ms(210), "{:?}", delivery.at.since(lag));
    assert!(counter_is(&sim, 40));
    run_for(&mut sim, 20_000);
    assert!(all_alive(&sim), "a slow node must stay alive");
    apply(&mut sim, Act::Slow { node: 3, delay_us: Duration::ZERO });
    run_for(&mut sim, 1_000);
    increment(&mut sim, 0);
    let took = within(&mut sim, 1_000, "informed", |sim| sim.informed() == 4);
    assert!(took <= ms(50), "{took}");
}

#[test]
fn paused_node_resumes_with_its_data_and_catches_up() {
    for seed in 1..=5 {
        let mut sim = start(Scenario::new(8).with_seed(seed));
        run_for(&mut sim, 1_000);
        increment(&mut sim, 5);
        apply(&mut sim, Act::Pause { node: 5 });
        assert!(sim.node(5).paused);
        assert!(sim.node(5).up);
        assert_eq!(
            sim.apply(Act::Increment { node: 5, key: "n".into(), by: 1 }),
            Err(ActError::Paused(5)),
            "a paused node must reject writes"
        );
        let before = engine(&sim, 5).stats().clone();
        (0..20).for_each(|_| {
            increment(&mut sim, 1);
            run_for(&mut sim, 1_000);
        });
        assert_eq!(
            engine(&sim, 5).stats().rounds,
            before.rounds,
            "seed {seed}: a paused process must not run rounds"
        );
        assert_eq!(engine(&sim, 5).stats().received_total(), before.received_total());
        assert_ne!(status_at(&sim, 1, 5), Some(Status::Alive), "seed {seed}: the pause must be detected");
        apply(&mut sim, Act::Resume { node: 5 });
        assert_eq!(sim.apply(Act::Resume { node: 5 }), Err(ActError::NotPaused(5)));
        within(&mut sim, 10_000, "counted", |sim| counter_is(sim, 21));
        within(&mut sim, 20_000, "alive", all_alive);
    }
}

#[test]
fn crash_of_a_paused_node_drops_its_queued_frames() {
    let mut sim = start(Scenario::new(4));
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Pause { node: 2 });
    (0..10).for_each(|_| increment(&mut sim, 0));
    run_for(&mut sim, 500);
    let lost = sim.totals().lost;
    apply(&mut sim, Act::Crash { node: 2 });
    assert!(sim.totals().lost > lost, "unread frames must be counted as lost");
    apply(&mut sim, Act::Restart { node: 2, data: true, moved: false });
    assert!(!sim.node(2).paused);
    within(&mut sim, 10_000, "counted", |sim| counter_is(sim, 10));
    within(&mut sim, 10_000, "quiet", |sim| !sim.has_pending_data());
}

/// A process that stops reading applies backpressure to its senders, so the data queued for it is limited by
/// its buffers.
#[test]
fn paused_node_applies_backpressure() {
    let tuning = Tuning { probe_us: Duration::from_secs(3_600), ..Tuning::default() };
    let mut sim = start(Scenario::new(2).with_tuning(tuning));
    run_for(&mut sim, 1_000);
    apply(&mut sim, Act::Pause { node: 1 });
    let value = "x".repeat(2_000);
    for turn in 0..2_000 {
        set(&mut sim, 0, &format!("k{}", turn % 200), value.as_str());
        run_for(&mut sim, 5);
    }
    let sent = engine(&sim, 0).stats().sent_total().bytes;
    // Backpressure limits the bytes sent to the paused node: its receive buffer takes 128 KiB, and at most 64
    // further frames of up to three 2 kB writes each can be in flight.
    assert!(sent < 600_000, "{sent} bytes of four million were handed to the link");
    apply(&mut sim, Act::Resume { node: 1 });
    within(&mut sim, 5_000, "converged", Sim::is_converged);
}

#[test]
#[ignore = "second tier"]
fn churn_with_persistent_data_loses_no_writes() {
    for seed in 1..=3 {
        let churn = Act::Churn {
            nodes: Vec::new(),
            up_us: Duration::from_secs(6),
            down_us: Duration::from_secs(2),
            data: true,
            until_us: Duration::from_secs(60),
        };
        let acts = vec![Timed { at_us: Duration::from_secs(1), act: churn }];
        let mut sim = start(Scenario::new(10).with_seed(seed).with_acts(acts));
        let mut sum = 0;
        let mut least = 10;
        while sim.now() < at(60_000) {
            for node in 0..10 {
                let up = sim.node(node).up;
                let outcome = sim.apply(Act::Increment { node, key: "n".into(), by: 1 });
                assert_eq!(outcome.is_ok(), up);
                sum += i64::from(up);
            }
            least = least.min(sim.up());
            run_for(&mut sim, 1_000);
        }
        assert!(least <= 8, "seed {seed}: at least {least} were up all the time");
        assert_eq!(sim.up(), 10, "seed {seed}: all are back at the end");
        within(&mut sim, 20_000, "counted", |sim| counter_is(sim, sum));
        within(&mut sim, 30_000, "alive", all_alive);
        within(&mut sim, 10_000, "converged", Sim::is_converged);
    }
}

/// A TTL keeps running while a process is paused, even for a write that is waiting in the process's
/// socket buffer.
#[test]
fn value_that_expired_during_a_pause_is_not_readable_after_resume() {
    let mut sim = start(Scenario::new(3));
    run_for(&mut sim, 3_000);
    apply(&mut sim, Act::Pause { node: 1 });
    apply(&mut sim, Act::SetFor { node: 0, key: "lock".into(), value: "a".into(), ttl_us: ms(3_000) });
    set(&mut sim, 0, "k", 1);
    run_for(&mut sim, 6_000);
    apply(&mut sim, Act::Resume { node: 1 });
    let key = |name: &str| Key::new(name).expect("a valid key");
    for _ in 0..60 {
        run_for(&mut sim, 50);
        assert_eq!(engine(&sim, 1).state().register(&key("lock")), None, "{:?}", sim.now());
    }
    assert!(engine(&sim, 1).state().register(&key("k")).is_some(), "repair must deliver the other key");
}
