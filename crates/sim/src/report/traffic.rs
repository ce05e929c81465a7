//! Measures the messages that the nodes send, including those that are lost. Sizes exclude the headers of the transport.

use crate::sim::Sim;
use rumormill_core::engine::TrafficCounters;
use rumormill_core::{Duration, Instant};
use serde::Serialize;
use std::collections::BTreeMap;

/// The traffic of a run.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct TrafficReport {
    /// Number of messages sent.
    pub messages: u64,
    /// Their total size.
    pub bytes: u64,
    /// The bytes that a node sent in a second in which it was running, on average.
    pub bytes_per_s_and_node: f64,
    /// The traffic of each pair of zones that exchanged a message, in ascending order.
    pub zones: Vec<ZoneTraffic>,
}

/// The traffic between two zones in both directions, or inside one zone.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct ZoneTraffic {
    /// The zone with the lower number.
    pub a: u32,
    /// The other zone, which equals `a` for the traffic inside a zone.
    pub b: u32,
    /// Number of messages sent.
    pub messages: u64,
    /// Their total size.
    pub bytes: u64,
    /// The bytes divided by the duration of the run.
    pub bytes_per_s: f64,
}

#[derive(Debug)]
pub(super) struct TrafficMeter {
    by_zones: BTreeMap<(u32, u32), TrafficCounters>,
    running_count: u32,
    /// The sum of the times for which the nodes had run at `counted_until`.
    running_time: Duration,
    counted_until: Instant,
}

impl TrafficMeter {
    pub(super) fn new(nodes: u32) -> Self {
        Self {
            by_zones: BTreeMap::new(),
            running_count: nodes,
            running_time: Duration::ZERO,
            counted_until: Instant::ZERO,
        }
    }

    pub(super) fn on_sent(&mut self, from: u32, to: u32, bytes: u64, sim: &Sim) {
        let Some(from) = sim.zone_of(from) else { return };
        let Some(to) = sim.zone_of(to) else { return };
        let counters = self.by_zones.entry((from.min(to), from.max(to))).or_default();
        counters.messages += 1;
        counters.bytes += bytes;
    }

    pub(super) fn on_running_count_changed(&mut self, sim: &Sim) {
        let elapsed = sim.now().since(self.counted_until);
        self.running_time = self.running_time + elapsed * u64::from(self.running_count);
        self.counted_until = sim.now();
        self.running_count = sim.up();
    }

    pub(super) fn finish(mut self, sim: &Sim) -> TrafficReport {
        self.on_running_count_changed(sim);
        let duration = sim.now().since(Instant::ZERO);
        let zones = self.by_zones.into_iter().map(|((a, b), TrafficCounters { messages, bytes })| {
            ZoneTraffic { a, b, messages, bytes, bytes_per_s: per_second(bytes, duration) }
        });
        let totals = sim.totals();
        TrafficReport {
            messages: totals.messages,
            bytes: totals.bytes,
            bytes_per_s_and_node: per_second(totals.bytes, self.running_time),
            zones: zones.collect(),
        }
    }
}

fn per_second(bytes: u64, time: Duration) -> f64 {
    bytes as f64 * 1e6 / time.as_micros().max(1) as f64
}
