//! Extracts the gossip messages to animate from trace records. The `graph` module draws them.

use rumormill_core::{Event, NodeId, TraceEvent, TraceRecord};

/// Duration of a message's animation, in milliseconds. Real messages arrive too quickly to see.
pub const TRAVEL_MS: f64 = 450.0;

/// Delay between an event and its animation, in milliseconds. The node reports events ten times per second,
/// and a received message must finish its animation before the messages that it caused start theirs.
const DELAY_MS: f64 = 600.0;

/// Maximum number of messages to animate from one batch of records. More would obscure the graph.
const FLASHES_MAX: usize = 400;

/// A gossip message to animate.
#[derive(Debug, Clone, PartialEq)]
pub struct Flash {
    pub from: NodeId,
    pub to: NodeId,
    /// Whether the message carries writes, as opposed to a request or handshake.
    pub is_payload: bool,
    /// Start of the animation, in milliseconds on the browser's clock.
    pub departs_ms: f64,
}

/// Returns the newest messages in `records`, oldest first. The last record is assumed to be from `now_ms`.
pub fn flashes(records: &[TraceRecord], now_ms: u64) -> Vec<Flash> {
    let newest_us = records.last().map_or(0, |record| record.at.as_micros());
    let flash = |record: &TraceRecord| {
        let node = record.node.clone()?;
        let (from, to, kind, lead_ms) = match &record.event {
            TraceEvent::Node(Event::Sent { to: Some(to), kind, .. }) => (node, to.clone(), *kind, 0.0),
            TraceEvent::Node(Event::Received { from, kind, .. }) => (from.clone(), node, *kind, TRAVEL_MS),
            _ => return None,
        };
        let age_ms = newest_us.saturating_sub(record.at.as_micros()) as f64 / 1_000.0;
        let departs_ms = now_ms as f64 - age_ms + DELAY_MS - lead_ms;
        // Hide the traffic that dashboards cause, because it would make an idle cluster look busy.
        (!kind.is_for_observers()).then_some(Flash { from, to, is_payload: kind.is_payload(), departs_ms })
    };
    let mut flashes: Vec<_> = records.iter().rev().filter_map(flash).take(FLASHES_MAX).collect();
    flashes.reverse();
    flashes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, record};
    use rumormill_core::{Cause, MessageKind};

    #[test]
    fn received_message_arrives_before_its_response_departs() {
        let kind = MessageKind::Delta;
        let number = 1;
        let bytes = 9;
        let records = [
            record(
                0,
                Event::Received { from: id("c"), number, kind: MessageKind::Summary, bytes, news: false },
            ),
            record(0, Event::Round { number }),
            record(0, Event::Sent { to: Some(id("b")), number, kind, bytes, writes: 1, cause: Cause::Tree }),
        ];
        let [received, sent] = &flashes(&records, 1_000)[..] else { panic!("two messages are animated") };
        assert_eq!((&received.from, &received.to, received.is_payload), (&id("c"), &id("a"), false));
        assert_eq!((&sent.from, &sent.to, sent.is_payload), (&id("a"), &id("b"), true));
        assert!(received.departs_ms + TRAVEL_MS <= sent.departs_ms);
    }
}
