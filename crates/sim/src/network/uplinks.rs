//! Slow uplinks. All links of a node share one queue in each direction, which never drops a frame.

use rumormill_core::ordered::Map;
use rumormill_core::{Duration, Instant};
use std::ops::Range;

/// The size of the IP, TCP, TLS and WebSocket headers of a frame.
const HEADER_BYTES: u64 = 80;

#[derive(Debug, Clone, Default)]
pub(crate) struct Uplinks {
    towards_node: Map<u32, Queue>,
    from_node: Map<u32, Queue>,
}

#[derive(Debug, Clone, Default)]
struct Queue {
    bytes_per_s: u64,
    busy_until: Instant,
}

impl Uplinks {
    /// Sets the rates of a node. Zero removes a limit.
    pub(crate) fn set_rates(&mut self, node: u32, down_bytes_per_s: u32, up_bytes_per_s: u32) {
        for (queues, rate) in
            [(&mut self.towards_node, down_bytes_per_s), (&mut self.from_node, up_bytes_per_s)]
        {
            if rate == 0 {
                queues.remove(&node);
            } else {
                queues.or_default(node).bytes_per_s = rate.into();
            }
        }
    }

    pub(crate) fn is_limited(&self, node: u32) -> bool {
        self.towards_node.contains_key(&node) || self.from_node.contains_key(&node)
    }

    /// Queues a frame at `now`, and returns when its first and its last byte have passed both uplinks.
    pub(super) fn transmit(&mut self, from: u32, to: u32, bytes: u64, now: Instant) -> Range<Instant> {
        let mut passage = now..now;
        for queue in [self.from_node.get_mut(&from), self.towards_node.get_mut(&to)].into_iter().flatten() {
            let duration = Duration::from_micros((bytes + HEADER_BYTES) * 1_000_000 / queue.bytes_per_s);
            passage.start = passage.start.max(queue.busy_until);
            queue.busy_until = passage.start + duration;
            passage.end = passage.end.max(queue.busy_until);
        }
        passage
    }
}
