//! Isolated writes on a lossless network, with random cluster sizes, link limits, zones and paused nodes.
//! These are the conditions under which the broadcast checker applies.

use super::picker::Picker;
use crate::checkers::Bounds;
use crate::latency::Latency;
use crate::scenario::{Act, Network, Scenario, Timed};
use rumormill_core::{Duration, Tuning};

/// When nodes are paused, in seconds. The zones have been established by then.
const PAUSED_AT: u64 = 3;

/// When the writes are made, in seconds. The paused nodes are usually suspected by then.
const WRITTEN_AT: [u64; 5] = [16, 18, 20, 22, 24];

/// When the paused nodes resume, in seconds.
const RESUMED_AT: u64 = 26;

pub(super) fn generate_broadcast_scenario(seed: u64, picker: &mut Picker) -> Scenario {
    let (least, most) = picker.pick_weighted(&[(65, (4, 16)), (30, (17, 40)), (5, (41, 80))]);
    let nodes = picker.between_u32(least, most);
    let tuning = Tuning {
        links_max: picker.pick(&[4, 6, 8, 12, 16, 32, 64]),
        // A paused node stays suspected until it resumes.
        suspicion_mult: RESUMED_AT as u8,
        suspicion_max_mult: 1,
        ..Tuning::default()
    };
    let latency = |picker: &mut Picker| Latency::Fixed(Duration::from_millis(picker.between(1, 20)));
    let network = Network { latency: latency(picker), ..Network::default() };
    let mut acts = Vec::new();
    let mut act = |at_s, act| acts.push(Timed { at_us: Duration::from_secs(at_s), act });
    let zones = picker.pick(&[1, 1, 2, 3, nodes / 2, nodes]);
    if zones > 1 {
        let sizes = (1..zones).map(|zone| zone * nodes / zones - (zone - 1) * nodes / zones).collect();
        act(1, Act::Zones { sizes, latency: latency(picker) });
    }
    let count = picker.between_u32(0, (nodes / 4).min(3));
    let paused = picker.distinct_numbers(nodes, count);
    paused.iter().for_each(|node| act(PAUSED_AT, Act::Pause { node: *node }));
    let writers: Vec<u32> = (0..nodes).filter(|node| !paused.contains(node)).collect();
    for at_s in WRITTEN_AT {
        act(at_s, Act::Set { node: picker.pick(&writers), key: format!("k{at_s}"), value: at_s.into() });
    }
    paused.iter().for_each(|node| act(RESUMED_AT, Act::Resume { node: *node }));
    let quiet_from = Duration::from_secs(RESUMED_AT);
    let bounds = Bounds::of(&tuning, &network, nodes, quiet_from);
    let until_us = quiet_from + bounds.map_or(Duration::ZERO, |bounds| bounds.equal) + Duration::from_secs(1);
    Scenario {
        name: format!("swarm-{seed}"),
        seed,
        nodes,
        tuning,
        network,
        acts,
        until_us,
        ..Scenario::default()
    }
}
