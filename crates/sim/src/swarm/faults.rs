//! Generates the faults of a scenario and the actions that end them.

use super::ScenarioDraft;
use super::picker::Picker;
use super::setup;
use crate::latency::Latency;
use crate::scenario::{Act, Scenario, TURN_MIN, Timed};
use rumormill_core::Duration;

#[derive(Debug, Clone, Copy)]
enum Fault {
    Crash,
    Restarts,
    Leave,
    Rolling,
    Pause,
    Slow,
    Clock,
    Drift,
    Partition,
    CutLink,
    CutOneWay,
    DelayLink,
    Flap,
    Churn,
    Network,
    Tune,
}

/// The kinds of fault, each with its relative probability. The first four only stop and restart nodes, and
/// are the only ones used if `ScenarioDraft::has_only_restart_faults` is set.
const FAULTS: [(u64, Fault); 16] = [
    (26, Fault::Crash),
    (2, Fault::Restarts),
    (6, Fault::Leave),
    (5, Fault::Rolling),
    (8, Fault::Pause),
    (5, Fault::Slow),
    (5, Fault::Clock),
    (2, Fault::Drift),
    (18, Fault::Partition),
    (7, Fault::CutLink),
    (7, Fault::CutOneWay),
    (3, Fault::DelayLink),
    (3, Fault::Flap),
    (3, Fault::Churn),
    (5, Fault::Network),
    (2, Fault::Tune),
];

pub(super) fn add_random_faults(draft: &mut ScenarioDraft, picker: &mut Picker) {
    for _ in 0..picker.pick_weighted(&[(10, 0), (40, 2), (35, 5), (15, 10)]) {
        let at = random_time(draft, picker);
        let faults = if draft.has_only_restart_faults { &FAULTS[..4] } else { &FAULTS[..] };
        match picker.pick_weighted(faults) {
            fault @ (Fault::Partition
            | Fault::CutLink
            | Fault::CutOneWay
            | Fault::DelayLink
            | Fault::Flap) => {
                add_path_fault(draft, picker, fault, at);
            }
            fault => add_node_fault(draft, picker, fault, at),
        }
    }
}

/// With a small probability, adds an action that divides the cluster into two or three zones with a separate
/// latency between them.
pub(super) fn maybe_add_zones(draft: &mut ScenarioDraft, picker: &mut Picker) {
    if draft.has_only_restart_faults || !picker.chance(15) {
        return;
    }
    let first = picker.between_u32(1, draft.node_count - 1);
    let second = if picker.chance(30) { picker.between_u32(0, draft.node_count - first) } else { 0 };
    let sizes = [first, second].into_iter().filter(|size| *size > 0).collect();
    let longest = (failure_detection_time_us(draft) / 8).min(100_000);
    let latency = Latency::Fixed(Duration::from_micros(picker.between(1, longest)));
    let at = if picker.chance(70) { Duration::ZERO } else { random_time(draft, picker) };
    draft.add_act(at, Act::Zones { sizes, latency });
}

/// Adds a fault that affects individual nodes or the whole cluster.
fn add_node_fault(draft: &mut ScenarioDraft, picker: &mut Picker, fault: Fault, at: Duration) {
    let node = picker.between_u32(0, draft.node_count - 1);
    let ends = at + random_fault_duration(draft, picker);
    let most = failure_detection_time_us(draft) * 2;
    match fault {
        Fault::Crash | Fault::Leave => {
            draft.add_act(
                at,
                if matches!(fault, Fault::Crash) { Act::Crash { node } } else { Act::Leave { node } },
            );
            if picker.chance(20) {
                let early = Duration::from_micros(picker.between(0, at.as_micros()));
                draft.add_act(early, Act::Backup { node });
                draft.add_act(ends, Act::Restore { node });
            }
            if picker.chance(80) {
                let restart = random_restart(draft, picker, node);
                draft.add_act(ends, restart);
            }
        }
        Fault::Restarts => {
            let pause = Duration::from_micros((ends.as_micros() - at.as_micros()) / 200);
            for n in 0..100 {
                let at = at + pause * (2 * n);
                draft.add_act(at, Act::Crash { node });
                draft.add_act(at + pause, Act::Restart { node, data: picker.chance(80), moved: false });
            }
        }
        // A rolling restart of nodes without disks. Each node leaves at the earliest time at which the
        // previous one can be ready.
        Fault::Rolling => {
            let handoff = Duration::from_millis(1_000);
            let ready = Duration::from_millis(2_500);
            let left = draft.faults_until.as_micros().saturating_sub(at.as_micros());
            let most = (left / ready.as_micros()).min(u64::from(draft.node_count)) as u32;
            for (nth, node) in (0..most).enumerate() {
                let at = at + ready * nth as u64;
                draft.add_act(at, Act::Leave { node });
                // `Restart` is rejected while the leaving node is still handing off its data, so schedule two
                // attempts.
                for tries in 1..=2 {
                    draft.add_act(at + handoff * tries, Act::Restart { node, data: false, moved: false });
                }
            }
        }
        Fault::Pause => {
            draft.add_act(at, Act::Pause { node });
            draft.add_act(ends, Act::Resume { node });
        }
        Fault::Slow => {
            let delay_us = Duration::from_micros(picker.between(1, most));
            draft.add_act(at, Act::Slow { node, delay_us });
            draft.add_act(ends, Act::Slow { node, delay_us: Duration::ZERO });
        }
        Fault::Clock => {
            let far = picker.pick(&[100_000, 5_000_000, 600_000_000, 100_000_000_000]);
            let ahead = picker.between(1, far) as i64;
            let skew_us = if picker.chance(50) { ahead } else { -ahead };
            let at = if picker.chance(30) { Duration::ZERO } else { at };
            draft.add_act(at, Act::Clock { node, skew_us });
        }
        Fault::Drift => {
            let ppm = picker.pick(&[-50_000, -200, 200, 50_000]);
            draft.add_act(at, Act::Drift { node, ppm });
        }
        Fault::Churn => {
            let nodes = picker.between_u32(1, draft.node_count);
            let nodes = picker.distinct_numbers(draft.node_count, nodes);
            let up_us = random_flap_phase_length(draft, picker);
            let down_us = random_flap_phase_length(draft, picker);
            draft.add_act(at, Act::Churn { nodes, up_us, down_us, data: picker.chance(50), until_us: ends });
        }
        Fault::Network => {
            let network = setup::random_degraded_network(picker, draft.network);
            draft.add_act(at, Act::Network(network));
            draft.add_act(ends, Act::Network(draft.network));
        }
        _ => {
            let tuning = setup::random_tuning(picker, draft.node_count, draft.network);
            draft.add_act(at, Act::Tune(tuning));
        }
    }
}

/// Adds a fault that affects the paths between nodes.
fn add_path_fault(draft: &mut ScenarioDraft, picker: &mut Picker, fault: Fault, at: Duration) {
    let (a, b) = picker.distinct_pair(draft.node_count);
    let ends = at + random_fault_duration(draft, picker);
    match fault {
        Fault::CutLink => draft.add_act(at, Act::CutLink { a, b }),
        Fault::CutOneWay => draft.add_act(at, Act::CutOneWay { from: a, to: b }),
        Fault::DelayLink => {
            let latency = Some(Latency::Fixed(Duration::from_millis(picker.between(1, 1_000))));
            draft.add_act(at, Act::DelayLink { a, b, latency });
            return draft.add_act(ends, Act::DelayLink { a, b, latency: None });
        }
        Fault::Flap => {
            let up_us = random_flap_phase_length(draft, picker);
            let down_us = random_flap_phase_length(draft, picker);
            return draft.add_act(at, Act::Flap { a, b, up_us, down_us, until_us: ends });
        }
        _ => {
            let groups = random_partition_groups(draft.node_count, picker);
            draft.add_act(at, Act::Partition { groups });
        }
    }
    draft.add_act(ends, Act::Heal);
}

/// Ends all active faults at `at`. Some stopped nodes are not restarted.
pub(super) fn end_active_faults(draft: &mut ScenarioDraft, picker: &mut Picker, at: Duration) {
    for timed in &mut draft.acts {
        timed.at_us = timed.at_us.min(at);
        if let Act::Flap { until_us, .. } | Act::Churn { until_us, .. } = &mut timed.act {
            *until_us = at.min(*until_us);
        }
    }
    draft.acts.sort_by_key(|timed| timed.at_us);
    draft.add_act(at, Act::Heal);
    if !draft.has_only_restart_faults {
        draft.add_act(at, Act::Network(draft.network));
    }
    for (a, b) in delayed_links(draft) {
        draft.add_act(at, Act::DelayLink { a, b, latency: None });
    }
    for node in 0..draft.node_count {
        let named = |act: &Act| match act {
            Act::Slow { node: other, .. } => *other == node,
            _ => false,
        };
        if draft.acts.iter().any(|timed| named(&timed.act)) {
            draft.add_act(at, Act::Slow { node, delay_us: Duration::ZERO });
        }
        if draft.acts.iter().any(|timed| timed.act == Act::Pause { node }) {
            draft.add_act(at, Act::Resume { node });
        }
        // Always restart node 0, so that at least one node runs at the end. Restarting a node that is already
        // running has no effect.
        if node == 0 || picker.chance(70) {
            let restart = random_restart(draft, picker, node);
            draft.add_act(at, restart);
        }
    }
}

/// Turns some crashes into halts.
pub(super) fn add_halts(scenario: &mut Scenario, picker: &mut Picker) {
    for Timed { act, .. } in &mut scenario.acts {
        if let Act::Crash { node } = *act
            && picker.chance(40)
        {
            *act = Act::Halt { node };
        }
    }
}

/// Turns most crashes into power cuts, and adds one power failure of all nodes.
pub(super) fn add_power_cuts(scenario: &mut Scenario, picker: &mut Picker) {
    for Timed { act, .. } in &mut scenario.acts {
        match act {
            Act::Crash { node } if picker.chance(70) => *act = Act::PowerCut { node: *node },
            // Prefer restarts with data, because only those test durability.
            Act::Restart { data, .. } => *data |= picker.chance(70),
            _ => {}
        }
    }
    let last = scenario.acts.iter().map(|timed| timed.at_us).max().unwrap_or_default().as_micros();
    let at = picker.between(0, last);
    let spread = picker.pick(&[0, 0, 200_000]);
    let mut act = |at: u64, act: Act| {
        scenario.acts.push(Timed { at_us: Duration::from_micros(at.min(last)), act });
    };
    for node in 0..scenario.nodes {
        act(at + picker.between(0, spread), Act::PowerCut { node });
    }
    let back = at + spread + picker.between(1, 5_000_000);
    for node in 0..scenario.nodes {
        act(back + picker.between(0, spread * 10), Act::Restart { node, data: true, moved: false });
    }
    scenario.acts.sort_by_key(|timed| timed.at_us);
}

fn delayed_links(draft: &ScenarioDraft) -> Vec<(u32, u32)> {
    let delayed = draft.acts.iter().filter_map(|timed| match &timed.act {
        Act::DelayLink { a, b, latency: Some(_) } => Some((*a, *b)),
        _ => None,
    });
    delayed.collect()
}

fn random_restart(draft: &ScenarioDraft, picker: &mut Picker, node: u32) -> Act {
    // Never move node 0. It is the seed node, so nodes that have not joined yet must find it at its original
    // address.
    Act::Restart {
        node,
        data: picker.chance(50),
        moved: picker.chance(10) && !draft.has_only_restart_faults && node > 0,
    }
}

/// Returns the approximate time to detect an unresponsive node, in microseconds.
fn failure_detection_time_us(draft: &ScenarioDraft) -> u64 {
    draft.tuning.probe_us.as_micros() * (2 + u64::from(draft.tuning.suspicion_mult))
}

/// Chooses the mean duration of an up or down phase for flapping or churn.
fn random_flap_phase_length(draft: &ScenarioDraft, picker: &mut Picker) -> Duration {
    let detection_time_us = failure_detection_time_us(draft);
    TURN_MIN.max(Duration::from_micros(picker.between(detection_time_us / 10, detection_time_us * 2)))
}

fn random_time(draft: &ScenarioDraft, picker: &mut Picker) -> Duration {
    Duration::from_micros(picker.between(0, draft.faults_until.as_micros()))
}

/// Chooses the duration of a fault. It ranges from too short for nodes to detect, up to the whole part of the
/// scenario in which faults occur.
fn random_fault_duration(draft: &ScenarioDraft, picker: &mut Picker) -> Duration {
    let longest = picker.pick(&[100_000, 2_000_000, draft.faults_until.as_micros()]);
    Duration::from_micros(picker.between(1, longest))
}

/// Chooses a partition into two or three groups. The unlisted nodes form the last group.
fn random_partition_groups(nodes: u32, picker: &mut Picker) -> Vec<Vec<u32>> {
    let mut shuffled = picker.distinct_numbers(nodes, nodes);
    let first = picker.between_u32(1, nodes - 1);
    let second = if picker.chance(25) { picker.between_u32(0, nodes - first) } else { 0 };
    let rest = shuffled.split_off(first as usize);
    let mut groups = vec![shuffled];
    if second > 0 {
        groups.push(rest.into_iter().take(second as usize).collect());
    }
    groups
}
