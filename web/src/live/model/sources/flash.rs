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

/// Maximum number of routine messages to animate from one sample. An idle member sends fewer, but a member that has just
/// opened its links greets every peer.
const ROUTINE_FLASHES_MAX: usize = 2;

/// Maximum number of messages to animate from one sample during a flood.
const FLOOD_FLASHES_MAX: usize = 12;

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

/// Returns `true` if a member sends more writes than a sample can contain. A change of membership causes only a short burst.
pub fn is_flood(activity: &Activity) -> bool {
    let write_count = activity.messages.iter().filter(|message| message.kind.is_payload()).count();
    activity.is_truncated && write_count * 2 > activity.messages.len()
}

/// Returns the messages to animate from a sample of `member`, which has arrived at `now_ms`. `interval_ms` is the time until
/// the next sample.
pub fn sampled_flashes(member: &NodeId, activity: &Activity, interval_ms: u64, now_ms: u64) -> Vec<Flash> {
    let flash = |message: &SentMessage, delay_ms: f64| Flash {
        from: member.clone(),
        to: message.to.clone(),
        is_payload: message.kind.is_payload(),
        departs_ms: now_ms as f64 + delay_ms,
        recorded_us: message.at_us,
    };
    let newest = activity.messages.iter().rev();
    if is_flood(activity) {
        // The newest messages are almost simultaneous, and represent the whole interval.
        let spacing_ms = interval_ms as f64 / FLOOD_FLASHES_MAX as f64;
        let spread = newest.take(FLOOD_FLASHES_MAX).enumerate();
        return spread.map(|(index, message)| flash(message, spacing_ms * index as f64)).collect();
    }
    let delayed = |message: &SentMessage| {
        let age_ms = activity.at_us.saturating_sub(message.at_us) as f64 / 1_000.0;
        let request_ms = if is_response(message.kind) { TRAVEL_MS } else { 0.0 };
        flash(message, interval_ms as f64 + LATENCY_MS - age_ms + request_ms)
    };
    let routine = newest.filter(|message| !message.kind.is_payload() && message.kind != MessageKind::Hello);
    routine.take(ROUTINE_FLASHES_MAX).map(delayed).collect()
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
