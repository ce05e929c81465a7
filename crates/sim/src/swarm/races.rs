//! Adds faults immediately after a write of the rollout protocol, while its rumor is in flight.
//!
//! Faults at random times rarely hit these milliseconds. The generator finds them by running the scenario.

use super::picker::Picker;
use crate::machine::{MachineEvent, MachineRecord};
use crate::scenario::{Act, RolloutStep, Scenario, Timed};
use crate::sim::Sim;
use rumormill_core::{Duration, Instant};

/// Disturbs one write before `until`, and lets operators race with it on `key`.
pub(super) fn add_faults_racing_rollout_write(
    scenario: &mut Scenario,
    key: &str,
    until: Duration,
    picker: &mut Picker,
) {
    let mut sim = dry_run(scenario, until);
    let Some(write) = choose_rollout_write(&sim.take_machine_records(), picker) else { return };
    let writer = write.node;
    let at = write.at.since(Instant::ZERO) + Duration::from_micros(picker.pick(&[1, 5_000, 30_000, 100_000]));
    let end = at + Duration::from_millis(picker.pick(&[10, 1_500, 6_000]));
    let acts = &mut scenario.acts;
    if picker.chance(40) {
        // Each peer misses this write, but can receive the writer's next one.
        let at_us = write.at.since(Instant::ZERO) + Duration::from_micros(1);
        for peer in 0..sim.nodes() {
            let frames = sim
                .landed()
                .filter(|frame| frame.from == writer && frame.to == peer && frame.sent_at == write.at);
            if let Some(frame) = frames.map(|frame| frame.id).min() {
                acts.push(Timed { at_us, act: Act::Drop { frame } });
            }
        }
    }
    if picker.chance(60) {
        acts.push(Timed { at_us: at, act: Act::Partition { groups: vec![vec![writer]] } });
        acts.push(Timed { at_us: end, act: Act::Heal });
    }
    if picker.chance(50) {
        let act =
            if picker.chance(50) { Act::PowerCut { node: writer } } else { Act::Crash { node: writer } };
        acts.push(Timed { at_us: at, act });
        acts.push(Timed {
            at_us: end,
            act: Act::Restart { node: writer, data: picker.chance(70), moved: false },
        });
    }
    let node = picker.between_u32(0, scenario.nodes - 1);
    let key = key.into();
    match picker.between(1, 7) {
        1..=2 => acts.push(Timed { at_us: at, act: Act::Set { node, key, value: "override".into() } }),
        3 => acts.push(Timed { at_us: at, act: Act::Delete { node, key } }),
        // The abort comes first, because the faults of its instant could make the node refuse it.
        4 => acts.insert(0, Timed { at_us: at, act: Act::Rollout(RolloutStep::Abort { node, key }) }),
        _ => {}
    }
    scenario.acts.sort_by_key(|timed| timed.at_us);
}

fn dry_run(scenario: &Scenario, until: Duration) -> Sim {
    let mut sim = Sim::new(scenario.clone()).expect("generated scenarios are valid");
    sim.set_hashing(false);
    sim.keep_trace(0);
    sim.keep_landed(u32::MAX);
    sim.take_machine_records();
    sim.run_until(Instant::ZERO + until, u32::MAX);
    sim
}

/// Returns a write of the protocol, preferably a commit.
fn choose_rollout_write(records: &[MachineRecord], picker: &mut Picker) -> Option<MachineRecord> {
    let mut candidates = Vec::new();
    for record in records {
        match record.event {
            MachineEvent::Committed { .. } => candidates.push((40, record)),
            MachineEvent::ProtocolWrote => candidates.push((1, record)),
            _ => {}
        }
    }
    if candidates.is_empty() {
        return None;
    }
    Some(picker.pick_weighted(&candidates).clone())
}
