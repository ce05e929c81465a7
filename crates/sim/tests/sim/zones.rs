use crate::support::{apply, ms, run_for, start, status_at, within};
use rumormill_core::{MessageKind, Status};
use rumormill_sim::{Act, Latency, Scenario, ScenarioError, check};

/// Returns three zones of two nodes each.
fn three_zones() -> Scenario {
    let mut scenario = Scenario::new(6);
    scenario.network.latency = Latency::Fixed(ms(1));
    scenario.schedule(ms(0), Act::Zones { sizes: vec![2, 2], latency: Latency::Fixed(ms(40)) });
    scenario
}

#[test]
fn zone_latency_applies_to_its_pair_of_zones() {
    let mut sim = start(three_zones());
    apply(&mut sim, Act::ZoneLatency { a: 2, b: 0, latency: Latency::Fixed(ms(90)) });
    apply(&mut sim, Act::ZoneLatency { a: 1, b: 1, latency: Latency::Fixed(ms(5)) });
    sim.keep_landed(10_000);
    run_for(&mut sim, 30_000);
    let expected_ms = [[1, 40, 90], [40, 5, 40], [90, 40, 1]];
    let mut seen = [[false; 3]; 3];
    for frame in sim.landed().filter(|frame| frame.kind == MessageKind::Summary) {
        let from = frame.from as usize / 2;
        let to = frame.to as usize / 2;
        assert_eq!(frame.arrives_at.since(frame.sent_at), ms(expected_ms[from][to]), "{frame:?}");
        seen[from][to] = true;
    }
    assert_eq!(seen, [[true; 3]; 3]);
}

#[test]
fn cut_zones_add_up_until_the_network_heals() {
    let mut sim = start(three_zones());
    apply(&mut sim, Act::CutZone { zone: 2 });
    assert!(sim.is_cut(3, 4));
    assert!(!sim.is_cut(4, 5));
    assert!(!sim.is_cut(0, 3));
    within(&mut sim, 60_000, "marked as down", |sim| status_at(sim, 0, 5) == Some(Status::Down));
    apply(&mut sim, Act::CutZone { zone: 0 });
    assert!(sim.is_cut(3, 4));
    assert!(sim.is_cut(0, 3));
    apply(&mut sim, Act::Heal);
    assert!(!sim.has_cuts());
}

#[test]
fn cluster_converges_after_a_zone_was_cut_off() {
    let mut scenario = three_zones().with_until(ms(60_000));
    scenario.schedule(ms(0), Act::ZoneLatency { a: 0, b: 1, latency: Latency::Fixed(ms(90)) });
    scenario.schedule(ms(2_000), Act::CutZone { zone: 1 });
    scenario.schedule(ms(3_000), Act::Set { node: 2, key: "color".into(), value: "red".into() });
    scenario.schedule(ms(20_000), Act::Heal);
    let checked = check(&scenario).expect("the scenario is valid");
    assert_eq!(checked.violation, None);
    assert!(checked.settled);
}

#[test]
fn missing_zone_is_rejected() {
    let latency = Latency::Fixed(ms(1));
    for act in [Act::CutZone { zone: 3 }, Act::ZoneLatency { a: 0, b: 3, latency }] {
        let mut scenario = three_zones();
        let expected = ScenarioError::NoSuchZone { zone: 3, last: 2 };
        assert_eq!(start(scenario.clone()).apply(act.clone()), Err(expected.into()));
        scenario.schedule(ms(1), act);
        let error = scenario.check().expect_err("the zone is missing").to_string();
        assert_eq!(error, "act 1: zone 3 has no nodes: zones are numbered 0 to 2");
    }
    let mut too_early = Scenario::new(6);
    too_early.schedule(ms(2), Act::Zones { sizes: vec![3], latency });
    too_early.schedule(ms(1), Act::CutZone { zone: 0 });
    assert_eq!(too_early.check(), Err(ScenarioError::Act { index: 1, why: ScenarioError::NoZones.into() }));
}
