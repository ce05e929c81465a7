//! Extracts the gossip messages to animate from trace records and samples. The stage, the shop and the graphs draw them.

use rumormill_api::sample::{Activity, SentMessage};
use rumormill_core::{Event, MessageKind, NodeId, TraceEvent, TraceRecord};

/// Duration of a message's animation, in milliseconds. Real messages arrive too quickly to see.
pub const TRAVEL_MS: f64 = 450.0;

/// Delay between an event and its animation, in milliseconds. The node reports events ten times per second,
/// and a received message must finish its animation before the messages that it caused start theirs.
const DELAY_MS: f64 = 600.0;

/// The time by which a sample may be late without skipping the start of an animation, in milliseconds.
pub const LATENCY_MS: f64 = 150.0;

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
    /// The time of the message's trace record, in microseconds.
    pub recorded_us: u64,
}

/// Returns the messages in a sample of `member`, which has arrived at `now_ms`. `interval_ms` is the time until the next sample.
pub fn sampled_flashes(member: &NodeId, activity: &Activity, interval_ms: u64, now_ms: u64) -> Vec<Flash> {
    // A member of version 0.1.0 does not report its time.
    let sampled_us = activity.at_us.max(activity.cursor.trace_us);
    let mut flashes = Vec::new();
    for (index, SentMessage { at_us, to, kind }) in activity.messages.iter().enumerate() {
        let age_ms = sampled_us.saturating_sub(*at_us) as f64 / 1_000.0;
        let mut delay_ms = interval_ms as f64 + LATENCY_MS - age_ms;
        if activity.is_truncated {
            // The newest messages of a flood are almost simultaneous, and represent the whole interval.
            delay_ms = interval_ms as f64 * index as f64 / activity.messages.len() as f64;
        } else if is_response(*kind) {
            delay_ms += TRAVEL_MS;
        }
        flashes.push(Flash {
            from: member.clone(),
            to: to.clone(),
            is_payload: kind.is_payload(),
            departs_ms: now_ms as f64 + delay_ms,
            recorded_us: *at_us,
        });
    }
    flashes
}

fn is_response(kind: MessageKind) -> bool {
    matches!(
        kind,
        MessageKind::InSync | MessageKind::Deferred | MessageKind::Digest | MessageKind::ProbeReply
    )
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
        if kind.is_for_observers() {
            return None;
        }
        Some(Flash {
            from,
            to,
            is_payload: kind.is_payload(),
            departs_ms,
            recorded_us: record.at.as_micros(),
        })
    };
    let mut flashes: Vec<_> = records.iter().rev().filter_map(flash).take(FLASHES_MAX).collect();
    flashes.reverse();
    flashes
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{id, record};
    use rumormill_core::Cause;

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
