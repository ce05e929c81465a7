use crate::support::{ms, start, status_at};
use rumormill_core::{Duration, Instant, Status};
use rumormill_sim::checkers::check_and_trace;
use rumormill_sim::report::{FailureKind, Report};
use rumormill_sim::{Act, Latency, Scenario, Sim};

fn scenario(until_ms: u64, acts: impl IntoIterator<Item = (u64, Act)>) -> Scenario {
    let mut scenario = Scenario::new(8).with_until(ms(until_ms));
    for (at_ms, act) in acts {
        scenario.schedule(ms(at_ms), act);
    }
    scenario
}

fn measure(scenario: &Scenario) -> Report {
    check_and_trace(scenario, &mut |_| ()).expect("the scenario is valid").report
}

fn write(node: u32) -> Act {
    Act::Set { node, key: "color".into(), value: node.into() }
}

fn zones() -> Act {
    Act::Zones { sizes: vec![5], latency: Latency::Fixed(ms(40)) }
}

/// Returns how long after `from_ms` a plain run first meets the condition.
fn time_until(scenario: &Scenario, from_ms: u64, holds: impl Fn(&Sim) -> bool) -> Duration {
    let mut sim = start(scenario.clone());
    let from = Instant::ZERO + ms(from_ms);
    sim.run_until(from, u32::MAX);
    while !holds(&sim) {
        assert!(sim.now() < Instant::ZERO + scenario.until_us, "the condition never holds");
        sim.step();
    }
    sim.now().since(from)
}

#[test]
fn write_takes_until_the_last_running_node_has_it() {
    let scenario = scenario(9_000, [(0, Act::Crash { node: 7 }), (5_000, write(2))]);
    let expected = time_until(&scenario, 5_000, |sim| sim.informed() == 7);
    let write = &measure(&scenario).writes[0];
    assert_eq!(write.everywhere_after_us, Some(expected));
    assert_eq!((write.reached, write.running), (7, 7));
}

#[test]
fn write_that_misses_a_zone_is_unfinished() {
    let report =
        measure(&scenario(30_000, [(0, zones()), (1_000, Act::CutZone { zone: 1 }), (2_000, write(0))]));
    let write = &report.writes[0];
    assert_eq!(write.everywhere_after_us, None);
    assert_eq!((write.reached, write.running), (5, 8));
}

#[test]
fn write_that_no_running_node_has_is_unfinished() {
    let crashes = (0..8).map(|node| (0, Act::Crash { node }));
    let restart = (1_000, Act::Restart { node: 0, data: false, moved: false });
    let report = measure(&scenario(2_000, [(0, write(0))].into_iter().chain(crashes).chain([restart])));
    let write = &report.writes[0];
    assert_eq!(write.everywhere_after_us, None);
    assert_eq!((write.reached, write.running), (0, 1));
}

#[test]
fn failure_is_detected_when_the_last_survivor_marks_its_nodes_as_down() {
    for (act, kind, first_failed) in [
        (Act::Crash { node: 7 }, FailureKind::Crash, 7),
        (Act::Halt { node: 7 }, FailureKind::Halt, 7),
        (Act::PowerCut { node: 7 }, FailureKind::PowerCut, 7),
        (Act::Pause { node: 7 }, FailureKind::Pause, 7),
        (Act::Partition { groups: vec![vec![0, 1, 2, 3, 4, 5]] }, FailureKind::Partition, 6),
        (Act::CutZone { zone: 1 }, FailureKind::CutZone, 5),
    ] {
        let scenario = scenario(40_000, [(0, zones()), (3_000, act)]);
        let statuses = |sim: &Sim| -> Vec<_> {
            let pairs = (0..first_failed).flat_map(|at| (first_failed..8).map(move |of| (at, of)));
            pairs.map(|(at, of)| status_at(sim, at, of).expect("all members are known")).collect()
        };
        let suspected = time_until(&scenario, 3_000, |sim| statuses(sim).iter().any(|s| *s != Status::Alive));
        let down = time_until(&scenario, 3_000, |sim| statuses(sim).iter().all(|s| *s == Status::Down));
        let report = measure(&scenario);
        let [failure] = &report.failures[..] else { panic!("{report:?}") };
        assert_eq!(failure.kind, kind);
        assert_eq!(failure.nodes, Vec::from_iter(first_failed..8), "{kind:?}");
        assert_eq!(failure.suspected_after_us, Some(suspected), "{kind:?}");
        assert_eq!(failure.down_after_us, Some(down), "{kind:?}");
        assert_eq!((failure.detected_by, failure.survivors), (first_failed, first_failed), "{kind:?}");
        assert_eq!(report.false_deaths.verdicts, 0, "{kind:?}");
    }
}

#[test]
fn failure_that_ends_or_outlasts_the_run_is_undetected() {
    let acts =
        [(1_000, Act::Pause { node: 1 }), (1_200, Act::Resume { node: 1 }), (9_900, Act::Halt { node: 2 })];
    let report = measure(&scenario(10_000, acts));
    let [pause, halt] = &report.failures[..] else { panic!("{report:?}") };
    assert_eq!((pause.down_after_us, pause.ended_after_us), (None, Some(ms(200))));
    assert_eq!((halt.suspected_after_us, halt.down_after_us, halt.ended_after_us), (None, None, None));
    assert_eq!((halt.detected_by, halt.survivors), (0, 7));
}

#[test]
fn failure_without_survivors_is_undetected() {
    let report = measure(&scenario(5_000, (0..8).map(|node| (1_000, Act::Halt { node }))));
    assert_eq!(report.failures.len(), 8);
    assert!(report.failures.iter().all(|failure| failure.down_after_us.is_none()), "{report:?}");
}

#[test]
fn slow_node_that_is_marked_as_down_is_a_false_death() {
    let report = measure(&scenario(40_000, [(1_000, Act::Slow { node: 3, delay_us: ms(60_000) })]));
    assert_eq!(report.failures, []);
    assert!(report.false_deaths.nodes.contains(&3), "{report:?}");
}

#[test]
fn traffic_of_the_zones_adds_up_to_the_total() {
    let traffic = measure(&scenario(10_000, [(0, zones()), (5_000, Act::Halt { node: 7 })])).traffic;
    let pairs: Vec<_> = traffic.zones.iter().map(|pair| (pair.a, pair.b)).collect();
    assert_eq!(pairs, [(0, 0), (0, 1), (1, 1)]);
    assert_eq!(traffic.zones.iter().map(|pair| pair.bytes).sum::<u64>(), traffic.bytes);
    assert_eq!(traffic.zones.iter().map(|pair| pair.messages).sum::<u64>(), traffic.messages);
    assert_eq!(traffic.bytes_per_s_and_node, traffic.bytes as f64 / 75.0);
}

/// An unoptimised `rumormill` would take minutes for this run, so the test compares the figures and not their layout.
#[cfg(not(target_family = "wasm"))]
#[test]
#[ignore = "second tier"]
fn example_of_the_manual_gives_the_documented_figures() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/scenarios.md");
    let page = std::fs::read_to_string(path).expect("the page exists");
    let (_, rest) = page.split_once("```yaml").expect("the page has an example");
    let (yaml, rest) = rest.split_once("```").expect("the example has an end");
    let value: serde_json::Value = serde_saphyr::from_str(yaml).expect("the example is YAML");
    let scenario: Scenario = serde_json::from_value(value).expect("the example is a scenario");
    let run = check_and_trace(&scenario, &mut |_| ()).expect("the scenario is valid");
    assert_eq!(run.checked.violation, None);

    let Report { writes, failures, false_deaths, traffic, .. } = run.report;
    assert_eq!(false_deaths.verdicts, 0);
    let millis = |time: Option<Duration>| time.expect("the run reaches it").as_micros() as f64 / 1e3;
    let mut figures = vec![
        format!("before {:.0} ms", millis(writes[0].everywhere_after_us)),
        format!("on {} of {} nodes", writes[1].reached, writes[1].running),
        format!("last arrival after {:.0} ms", millis(Some(writes[1].last_arrival_after_us))),
        format!("200 to 299 {:.0} ms", millis(failures[0].suspected_after_us)),
        format!("ms {:.1} s", millis(failures[0].down_after_us) / 1e3),
        format!("{} messages, {} bytes", traffic.messages, traffic.bytes),
        format!("{:.0} bytes per second", traffic.bytes_per_s_and_node),
        format!("trace hash {:016x}", run.sim.trace_hash()),
    ];
    for pair in traffic.zones {
        figures.push(format!("{} {} {} {:.0}", pair.b, pair.messages, pair.bytes, pair.bytes_per_s));
    }
    let documented = rest.split_whitespace().collect::<Vec<_>>().join(" ");
    let is_documented = figures.iter().all(|figure| documented.contains(figure));
    assert!(is_documented, "run the example again, and update the page; expected {figures:#?}");
}
