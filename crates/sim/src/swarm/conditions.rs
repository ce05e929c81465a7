//! Adds overload, NAT routers, slow uplinks, outbound-only nodes and links that die silently to a generated scenario.

use super::picker::Picker;
use crate::scenario::{Condition, ExtendedScenario};
use rumormill_core::Duration;

/// Number of nodes, starting at index 0, that always stay public.
const HUBS: u32 = 2;

pub(super) fn add_random_conditions(scenario: &mut ExtendedScenario, picker: &mut Picker) {
    let last_act = last_act_time(scenario);
    if picker.chance(12) {
        add_cpu_overload(scenario, picker, last_act);
    }
    if scenario.base.nodes <= HUBS {
        return;
    }
    if picker.chance(20) {
        add_outbound_only_nodes(scenario, picker, last_act);
        if picker.chance(50) {
            add_slow_uplink(scenario, picker, last_act);
        }
    } else if picker.chance(10) {
        add_temporary_nat(scenario, picker, last_act);
    }
}

/// Adds firewalls that forget links, and a path that permanently drops large packets.
pub(super) fn add_black_holes(scenario: &mut ExtendedScenario, picker: &mut Picker) {
    let last_act = last_act_time(scenario);
    let last_node = scenario.base.nodes - 1;
    if picker.chance(20) {
        for _ in 0..picker.between(1, 4) {
            let node = picker.between_u32(0, last_node);
            let peer = if picker.chance(50) { Some(picker.between_u32(0, last_node)) } else { None };
            scenario.schedule(random_time(picker, last_act), Condition::ForgetLinks { node, peer });
        }
    }
    if picker.chance(10) {
        let node = picker.between_u32(0, last_node);
        let bytes = picker.pick(&[576, 1_280]);
        scenario.schedule(random_time(picker, last_act), Condition::Mtu { node, bytes });
    }
}

/// Returns the time until which conditions may change, so that the quiet period keeps its length.
fn last_act_time(scenario: &ExtendedScenario) -> Duration {
    scenario.base.acts.iter().map(|timed| timed.at_us).max().unwrap_or_default()
}

/// Adds a period in which the gossip rounds alone need between a tenth of the processor and three times its capacity.
fn add_cpu_overload(scenario: &mut ExtendedScenario, picker: &mut Picker, last_act: Duration) {
    // An idle round costs a timer, a request and a response at both ends, and three wake-ups.
    let saturating = scenario.base.tuning.interval_us / (8 * u64::from(scenario.base.nodes));
    let message_us = saturating * picker.between(10, 300) / 100;
    let handshake_us = message_us * picker.between(1, 20);
    let end = random_time(picker, last_act);
    scenario.schedule(random_time(picker, end), Condition::SharedCpu { message_us, handshake_us });
    scenario.schedule(end, Condition::SharedCpu { message_us: Duration::ZERO, handshake_us: Duration::ZERO });
}

fn add_outbound_only_nodes(scenario: &mut ExtendedScenario, picker: &mut Picker, last_act: Duration) {
    let routers_fail = picker.chance(40);
    // The nodes with the lowest indices are the seeds of all others.
    let first = picker.between_u32(HUBS, scenario.base.nodes - 1);
    for node in first..scenario.base.nodes {
        let since = if picker.chance(80) { Duration::ZERO } else { random_time(picker, last_act) };
        scenario.schedule(since, Condition::OutboundOnly { node });
        if routers_fail {
            scenario.schedule(since, Condition::Nat { nodes: vec![node] });
            for _ in 0..picker.between(0, 2) {
                scenario
                    .schedule(random_time(picker, last_act).max(since), Condition::ForgetMappings { node });
            }
        }
    }
}

/// Temporarily limits the last node to between 64 kbit/s and 2 Mbit/s in each direction.
fn add_slow_uplink(scenario: &mut ExtendedScenario, picker: &mut Picker, last_act: Duration) {
    let node = scenario.base.nodes - 1;
    let down_bytes_per_s = 8_000 << picker.between(0, 5);
    let up_bytes_per_s = 8_000 << picker.between(0, 5);
    scenario.schedule(
        random_time(picker, last_act),
        Condition::Uplink { node, down_bytes_per_s, up_bytes_per_s },
    );
    scenario.schedule(last_act, Condition::Uplink { node, down_bytes_per_s: 0, up_bytes_per_s: 0 });
}

/// Temporarily puts nodes that advertise an address behind routers.
fn add_temporary_nat(scenario: &mut ExtendedScenario, picker: &mut Picker, last_act: Duration) {
    let first = picker.between_u32(HUBS, scenario.base.nodes - 1);
    let nodes: Vec<u32> = (first..scenario.base.nodes).collect();
    let since = if picker.chance(50) { Duration::ZERO } else { random_time(picker, last_act) };
    for site in nodes.chunks(picker.between(1, 3) as usize) {
        scenario.schedule(since, Condition::Nat { nodes: site.to_vec() });
    }
    for node in nodes {
        scenario.schedule(last_act, Condition::Public { node });
    }
}

fn random_time(picker: &mut Picker, latest: Duration) -> Duration {
    Duration::from_micros(picker.between(0, latest.as_micros()))
}
