use crate::support::{all_alive, apply, ms, run_for, start, status_at, within};
use rumormill_core::event::{Event, TraceEvent};
use rumormill_core::{Duration, Status};
use rumormill_sim::{Act, ActError, Latency, Scenario, Sim};

/// Returns two nodes with an idle link between them, on simulated disks.
fn linked_pair() -> Sim {
    let mut scenario = Scenario::new(2);
    scenario.network.latency = Latency::Fixed(ms(10));
    scenario.schedule(ms(1_000_000), Act::PowerCut { node: 0 });
    let mut sim = start(scenario);
    run_for(&mut sim, 3_000);
    while sim.in_flight().count() > 0 {
        sim.step();
    }
    sim.take_trace();
    sim
}

/// Runs for a time, and returns when and why the links of node 0 ended.
fn link_failures(sim: &mut Sim, millis: u64) -> Vec<(Duration, String)> {
    let start = sim.now();
    run_for(sim, millis);
    let mut failures = Vec::new();
    for record in sim.take_trace() {
        if let TraceEvent::Node(Event::LinkDown { reason, .. }) = record.event
            && record.node.as_ref() == Some(sim.node(0).id)
        {
            failures.push((record.at.since(start), reason.into_owned()));
        }
    }
    failures
}

#[test]
fn machine_without_power_neither_resets_nor_refuses() {
    for act in [Act::Halt { node: 1 }, Act::PowerCut { node: 1 }] {
        let mut sim = linked_pair();
        apply(&mut sim, act);
        assert_eq!(sim.up(), 1);
        let failures = link_failures(&mut sim, 20_000);
        assert!(failures[0].0 >= ms(1_000), "{failures:?}");
        assert!(failures.iter().any(|(_, reason)| reason == "connection timed out"), "{failures:?}");
        assert!(!failures.iter().any(|(_, reason)| reason.contains("reset")), "{failures:?}");
        assert!(!failures.iter().any(|(_, reason)| reason.contains("refused")), "{failures:?}");
        assert_eq!(status_at(&sim, 0, 1), Some(Status::Down));
    }
}

#[test]
fn restarted_machine_resets_an_old_link_when_a_frame_arrives() {
    let mut sim = linked_pair();
    apply(&mut sim, Act::Halt { node: 1 });
    apply(&mut sim, Act::Restart { node: 1, data: true, moved: false });
    apply(&mut sim, Act::Set { node: 0, key: "color".into(), value: "red".into() });
    assert_eq!(link_failures(&mut sim, 25), [(ms(20), "connection reset by peer".into())]);
    within(&mut sim, 5_000, "informed", |sim| sim.informed() == 2);
}

#[test]
fn restarted_machine_resets_a_link_that_has_lost_frames() {
    let mut sim = linked_pair();
    apply(&mut sim, Act::Halt { node: 1 });
    apply(&mut sim, Act::Set { node: 0, key: "color".into(), value: "red".into() });
    assert_eq!(link_failures(&mut sim, 100), []);
    apply(&mut sim, Act::Restart { node: 1, data: true, moved: false });
    assert_eq!(link_failures(&mut sim, 25), [(ms(20), "connection reset by peer".into())]);
}

#[test]
fn halted_node_keeps_its_data_and_rejoins() {
    let mut sim = start(Scenario::new(5));
    apply(&mut sim, Act::Set { node: 4, key: "color".into(), value: "red".into() });
    apply(&mut sim, Act::Halt { node: 4 });
    assert_eq!(sim.apply(Act::Halt { node: 4 }), Err(ActError::NotUp(4)));
    within(&mut sim, 30_000, "marked as down", |sim| status_at(sim, 0, 4) == Some(Status::Down));
    apply(&mut sim, Act::Restart { node: 4, data: true, moved: false });
    within(&mut sim, 10_000, "rejoined", |sim| all_alive(sim) && sim.informed() == 5);
}
