//! Draws overload, NAT routers, slow uplinks, outbound-only nodes and links that die silently for a generated scenario.

use super::picker::Picker;
use crate::scenario::{Act, Scenario, Timed};
use rumormill_core::Duration;

/// Number of nodes, starting at index 0, that always stay public.
const HUBS: u32 = 2;

/// The actions that have been drawn for a scenario.
struct Draft<'a> {
    scenario: &'a Scenario,
    acts: Vec<Timed>,
}

impl Draft<'_> {
    fn schedule(&mut self, at_us: Duration, act: Act) {
        self.acts.push(Timed { at_us, act });
    }
}

/// Returns actions for overload, NAT routers, slow uplinks and outbound-only nodes.
pub(super) fn random_limits(scenario: &Scenario, picker: &mut Picker) -> Vec<Timed> {
    let mut draft = Draft { scenario, acts: Vec::new() };
    let last_act = last_act_time(scenario);
    if picker.chance(12) {
        add_cpu_overload(&mut draft, picker, last_act);
    }
    if scenario.nodes <= HUBS {
        return draft.acts;
    }
    if picker.chance(20) {
        add_outbound_only_nodes(&mut draft, picker, last_act);
        if picker.chance(50) {
            add_slow_uplink(&mut draft, picker, last_act);
        }
    } else if picker.chance(10) {
        add_temporary_nat(&mut draft, picker, last_act);
    }
    draft.acts
}

/// Returns actions for firewalls that forget links, and for a path that permanently drops large packets.
pub(super) fn random_black_holes(scenario: &Scenario, picker: &mut Picker) -> Vec<Timed> {
    let mut acts = Vec::new();
    let last_act = last_act_time(scenario);
    let last_node = scenario.nodes - 1;
    if picker.chance(20) {
        for _ in 0..picker.between(1, 4) {
            let node = picker.between_u32(0, last_node);
            let peer = if picker.chance(50) { Some(picker.between_u32(0, last_node)) } else { None };
            acts.push(Timed { at_us: random_time(picker, last_act), act: Act::ForgetLinks { node, peer } });
        }
    }
    if picker.chance(10) {
        let node = picker.between_u32(0, last_node);
        let bytes = picker.pick(&[576, 1_280]);
        acts.push(Timed { at_us: random_time(picker, last_act), act: Act::Mtu { node, bytes } });
    }
    acts
}

/// Returns the time until which the infrastructure may change, so that the quiet period keeps its length.
fn last_act_time(scenario: &Scenario) -> Duration {
    scenario.acts.iter().map(|timed| timed.at_us).max().unwrap_or_default()
}

/// Adds a period in which the gossip rounds alone need between a tenth of the processor and three times its capacity.
fn add_cpu_overload(draft: &mut Draft<'_>, picker: &mut Picker, last_act: Duration) {
    // An idle round costs a timer, a request and a response at both ends, and three wake-ups.
    let saturating = draft.scenario.tuning.interval_us / (8 * u64::from(draft.scenario.nodes));
    let message_us = saturating * picker.between(10, 300) / 100;
    let handshake_us = message_us * picker.between(1, 20);
    let end = random_time(picker, last_act);
    draft.schedule(random_time(picker, end), Act::SharedCpu { message_us, handshake_us });
    draft.schedule(end, Act::SharedCpu { message_us: Duration::ZERO, handshake_us: Duration::ZERO });
}

fn add_outbound_only_nodes(draft: &mut Draft<'_>, picker: &mut Picker, last_act: Duration) {
    let routers_fail = picker.chance(40);
    // The nodes with the lowest indices are the seeds of all others.
    let first = picker.between_u32(HUBS, draft.scenario.nodes - 1);
    for node in first..draft.scenario.nodes {
        let since = if picker.chance(80) { Duration::ZERO } else { random_time(picker, last_act) };
        draft.schedule(since, Act::OutboundOnly { node });
        if routers_fail {
            draft.schedule(since, Act::Nat { nodes: vec![node] });
            for _ in 0..picker.between(0, 2) {
                draft.schedule(random_time(picker, last_act).max(since), Act::ForgetMappings { node });
            }
        }
    }
}

/// Temporarily limits the last node to between 64 kbit/s and 2 Mbit/s in each direction.
fn add_slow_uplink(draft: &mut Draft<'_>, picker: &mut Picker, last_act: Duration) {
    let node = draft.scenario.nodes - 1;
    let down_bytes_per_s = 8_000 << picker.between(0, 5);
    let up_bytes_per_s = 8_000 << picker.between(0, 5);
    draft.schedule(random_time(picker, last_act), Act::Uplink { node, down_bytes_per_s, up_bytes_per_s });
    draft.schedule(last_act, Act::Uplink { node, down_bytes_per_s: 0, up_bytes_per_s: 0 });
}

/// Temporarily puts nodes that advertise an address behind routers.
fn add_temporary_nat(draft: &mut Draft<'_>, picker: &mut Picker, last_act: Duration) {
    let first = picker.between_u32(HUBS, draft.scenario.nodes - 1);
    let nodes: Vec<u32> = (first..draft.scenario.nodes).collect();
    let since = if picker.chance(50) { Duration::ZERO } else { random_time(picker, last_act) };
    for site in nodes.chunks(picker.between(1, 3) as usize) {
        draft.schedule(since, Act::Nat { nodes: site.to_vec() });
    }
    for node in nodes {
        draft.schedule(last_act, Act::Public { node });
    }
}

fn random_time(picker: &mut Picker, latest: Duration) -> Duration {
    Duration::from_micros(picker.between(0, latest.as_micros()))
}
