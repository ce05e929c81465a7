use super::*;
use crate::protocol::TimedOperation;
use rumormill_sim::Scenario;
use rumormill_sim::nightly::is_nightly;

fn write(node: u32, value: &str) -> Operation {
    Operation::Write { node, key: "color".into(), value: value.into() }
}

/// Returns a timeline with trace hashing enabled, so that runs can be compared by hash.
fn timeline(nodes: u32, script: Vec<TimedOperation>) -> Timeline {
    let scenario = Scenario::new(nodes).with_seed(9);
    let mut timeline = Timeline::new(1, scenario, script).expect("a valid scenario");
    timeline.run.sim.set_hashing(true);
    timeline.snapshots.clear();
    timeline.take_snapshot();
    timeline
}

fn play(timeline: &mut Timeline, to_us: u64) {
    while !timeline.advance(to_us, 5_000, || false) {}
}

fn seek(timeline: &mut Timeline, to_us: u64) {
    assert!(timeline.seek(to_us, || false));
    assert_eq!(timeline.run.now_us(), to_us);
}

/// Returns values by which two simulation states can be compared: the trace hash, position, in-flight message
/// count and partition groups.
fn fingerprint(timeline: &Timeline) -> (u64, Moment, u64, Vec<u8>) {
    let sim = &timeline.run.sim;
    (sim.trace_hash(), timeline.run.moment(), sim.in_flight().count() as u64, timeline.run.groups.clone())
}

#[test]
fn seek_reproduces_played_state() {
    let script = vec![
        TimedOperation::new(500_000, write(0, "red")),
        TimedOperation::new(2_000_000, Operation::Cut((20..40).collect())),
        TimedOperation::new(3_000_000, Operation::Crash(7)),
        TimedOperation::new(6_000_000, Operation::Heal),
        TimedOperation::new(7_000_000, Operation::RestartWithData(7)),
    ];
    let mut timeline = timeline(40, script);
    let stops: Vec<u64> = (1..=40).map(|n| n * 1_000_000).collect();
    let mut played = Vec::new();
    for &stop in &stops {
        play(&mut timeline, stop);
        if stop == 9_000_000 {
            timeline.apply(Operation::Pause(3));
        }
        played.push(fingerprint(&timeline));
    }
    assert!(timeline.snapshot_usage().0 > 3, "{:?}", timeline.snapshot_usage());
    for at in [0, 39, 12, 13, 5, 1, 6, 2, 30, 8, 7] {
        seek(&mut timeline, stops[at]);
        // Seeking also applies the user's operations that are logged at exactly the target time.
        assert_eq!(fingerprint(&timeline), played[at], "after {} s", at + 1);
    }
    assert_eq!(timeline.branches().len(), 1, "seeking does not fork");
}

#[test]
fn step_back_undoes_one_event() {
    let mut timeline = timeline(
        8,
        vec![TimedOperation::new(300_000, write(1, "x")), TimedOperation::new(300_000, Operation::Crash(2))],
    );
    let mut met = Vec::new();
    while timeline.run.now_us() < 600_000 {
        met.push(fingerprint(&timeline));
        timeline.step();
    }
    assert!(met.len() > 20);
    assert!(met.windows(2).all(|pair| pair[1].1.events == pair[0].1.events + 1), "one at a time");
    for expected in met.iter().rev() {
        timeline.step_back();
        let found = fingerprint(&timeline);
        assert_eq!((found.0, found.1.events), (expected.0, expected.1.events));
    }
    timeline.step_back();
    assert_eq!(timeline.run.moment(), Moment::default(), "stepping back stops at the start");
}

#[test]
fn operation_in_past_forks_and_keeps_old_branch() {
    let script =
        vec![TimedOperation::new(500_000, write(0, "red")), TimedOperation::new(4_000_000, write(5, "blue"))];
    let mut timeline = timeline(12, script.clone());
    play(&mut timeline, 5_000_000);
    timeline.apply(Operation::Crash(3));
    play(&mut timeline, 8_000_000);
    let first = fingerprint(&timeline);
    assert_eq!(timeline.branches().len(), 1, "an operation at the end does not fork");

    seek(&mut timeline, 2_000_000);
    timeline.apply(Operation::Crash(11));
    assert_eq!((timeline.current(), timeline.branches().len()), (1, 2));
    let fork = timeline.branches().swap_remove(1);
    assert_eq!((fork.name.as_str(), fork.parent, fork.from_us), ("crash n11", Some(0), 2_000_000));
    play(&mut timeline, 8_000_000);
    let second = fingerprint(&timeline);
    assert_ne!(first.0, second.0);
    // The forked history keeps the scripted operations, but not those that the user applied after the time of
    // the fork.
    let log: Vec<u64> = timeline.log().iter().map(|timed| timed.at_us).collect();
    assert_eq!(log, [500_000, 2_000_000, 4_000_000]);

    assert!(timeline.switch(0, || false));
    assert_eq!(fingerprint(&timeline), first, "the old branch is unchanged");
    assert!(timeline.switch(1, || false));
    assert_eq!(fingerprint(&timeline), second);
    // Fork a third history from the second one, then seek back to the time of that fork.
    seek(&mut timeline, 3_000_000);
    let before = fingerprint(&timeline);
    timeline.fork();
    assert_eq!(timeline.branches()[2].parent, Some(1));
    timeline.apply(Operation::Restart(11));
    play(&mut timeline, 3_500_000);
    seek(&mut timeline, 1_000_000);
    seek(&mut timeline, 2_999_999);
    assert_eq!(timeline.run.groups, before.3);
    seek(&mut timeline, 3_500_000);
    // Applying a history's logged operations to a new simulation must reproduce that history.
    let mut replayed = self::timeline(12, timeline.log());
    play(&mut replayed, 3_500_000);
    assert_eq!(fingerprint(&replayed), fingerprint(&timeline));
}

#[test]
fn records_are_resent_from_seek_point() {
    let mut timeline = timeline(30, vec![TimedOperation::new(500_000, write(0, "red"))]);
    play(&mut timeline, 30_000_000);
    let whole: Vec<_> = timeline.take_records();
    let samples = timeline.series().samples().to_vec();
    timeline.pending = PendingUpdates::default();
    seek(&mut timeline, 12_345_000);
    let restored_us = timeline.pending.restored_us.expect("the run was rewound");
    let again = timeline.take_records();
    let expected: Vec<_> = whole
        .iter()
        .filter(|record| (restored_us + 1..=12_345_000).contains(&record.at.as_micros()))
        .cloned()
        .collect();
    assert_eq!(again, expected);
    assert!(timeline.pending.samples.is_empty(), "samples are not resent");
    play(&mut timeline, 30_000_000);
    assert_eq!(timeline.series().samples(), samples);
}

#[test]
fn snapshots_are_bounded_and_dense_near_position() {
    let divisor = if is_nightly() { 1 } else { 4 };
    let nodes = 400 / divisor;
    let budget = u64::from(nodes) * 1_000_000;
    let mut timeline = timeline(nodes, vec![]).with_budget(budget);
    for second in 1..=300 {
        play(&mut timeline, second * 1_000_000);
    }
    let (snapshots, bytes) = timeline.snapshot_usage();
    assert!(timeline.snapshots_taken as usize > snapshots, "the budget was never reached");
    assert!(bytes <= budget, "{snapshots} snapshots of {bytes} bytes");
    assert!(snapshots >= 20, "{snapshots} snapshots of {bytes} bytes");
    let events: Vec<u64> = timeline.snapshots.iter().map(|copy| copy.moment.events).collect();
    let end = timeline.run.moment().events;
    assert_eq!(events[0], 0, "the start is kept");
    assert!(end - events[snapshots - 1] <= 2 * spacing_events(nodes), "{events:?} of {end}");
    let gap = events.windows(2).map(|pair| pair[1] - pair[0]).max();
    assert!(gap <= Some(end / 4), "{events:?} of {end}");
}

#[test]
fn snapshot_budget_follows_device_memory() {
    assert_eq!(snapshot_budget(None), KEPT_BYTES);
    assert_eq!(snapshot_budget(Some(2_400_000_000)), 200_000_000, "a small device has a smaller budget");
    assert_eq!(snapshot_budget(Some(64_000_000_000)), KEPT_BYTES_MAX);
}

#[test]
fn large_cluster_keeps_only_its_start_and_still_seeks_back() {
    let mut timeline = timeline(1_001, vec![]);
    play(&mut timeline, 400_000);
    assert!(timeline.run.moment().events > spacing_events(1_001));
    assert_eq!(timeline.snapshots_taken, 1);
    assert!(timeline.seek(1_000, || false));
    assert_eq!(timeline.run.now_us(), 1_000);
}

#[test]
fn discarded_snapshot_is_not_retaken_repeatedly() {
    let mut timeline = timeline(300, vec![]).with_budget(1);
    // Advance in many small steps, because each step is an opportunity to take a snapshot.
    for tick in 1..=2_000 {
        play(&mut timeline, tick * 10_000);
    }
    let events = timeline.run.moment().events;
    assert_eq!(timeline.snapshot_usage().0, KEPT_MIN);
    assert!(events > 10 * SPACING_EVENTS, "{events} events, {} snapshots", timeline.snapshots_taken);
    assert!(timeline.snapshots_taken > 5, "{events} events, {} snapshots", timeline.snapshots_taken);
    assert!(
        timeline.snapshots_taken <= events / spacing_events(300) + 1,
        "{} snapshots in {events} events",
        timeline.snapshots_taken
    );
}

#[test]
fn zero_budget_takes_no_snapshots() {
    let scenario = Scenario::new(100).with_seed(9);
    let mut timeline = Timeline::new(1, scenario, vec![]).expect("a valid scenario").with_budget(0);
    play(&mut timeline, 10_000_000);
    timeline.step_back();
    assert_eq!((timeline.snapshots_taken, timeline.run.now_us()), (0, 10_000_000));
    assert!(timeline.run.moment().events > 2 * SPACING_EVENTS);
}

#[test]
fn branches_are_limited_and_rejection_has_no_effect() {
    let mut timeline = timeline(3, vec![]);
    play(&mut timeline, 1_000_000);
    seek(&mut timeline, 500_000);
    timeline.apply(Operation::Crash(9));
    assert!(timeline.pending.rejection.take().is_some_and(|why| why.contains("node 9")));
    assert_eq!(timeline.branches().len(), 1);
    for _ in 0..BRANCHES_MAX + 3 {
        timeline.fork();
    }
    assert_eq!(timeline.branches().len(), BRANCHES_MAX);
    assert!(timeline.pending.rejection.is_some());
}
