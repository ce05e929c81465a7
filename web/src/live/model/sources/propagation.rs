//! The path and the timing of one write, as the members report them.
//!
//! A write is identified by its writer and sequence number, and each member records when it applied which
//! writes. Nothing is inferred: a member without a record is shown as such.

use crate::format::span;
use crate::live::model::sources::events::WriteId;
use crate::live::model::sources::flash::{Flash, TRAVEL_MS};
use rumormill_api::sample::WRITER_RANDOM_BITS;
use rumormill_api::{ArrivalRequest, ArrivalView, MemberView};
use rumormill_core::ordered::Map;
use rumormill_core::{Generation, NodeId};

/// Time for which a member without a record of the write is polled, in milliseconds.
const POLLED_FOR_MS: u64 = 60_000;

/// When and from where a member received the write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arrival {
    /// The time on the connected node's clock, in microseconds.
    pub at_us: u64,
    /// Maximum error of the clock comparison, in microseconds.
    pub error_us: u64,
    /// The peer that sent the write. `None` on the writer, and if the write was loaded from disk.
    pub from: Option<NodeId>,
    /// The time on the member's own clock, in microseconds.
    pub recorded_us: u64,
}

#[derive(Debug, Clone, PartialEq)]
pub struct Propagation {
    pub key: String,
    /// The writer and the sequence number.
    pub write: WriteId,
    /// Time at which the dashboard began to track the write, in milliseconds on the browser's clock.
    pub since_ms: u64,
    /// Each member's response: its arrival, `None` if it has no record of the write, or an error.
    pub responses: Map<NodeId, Result<Option<Arrival>, String>>,
    /// Each member's generation, which is its start time in milliseconds.
    generations: Map<NodeId, Generation>,
    /// The time at which the animation reaches each member. `None` if the write is too old to animate.
    animated: Option<Map<NodeId, f64>>,
}

impl Propagation {
    /// Starts to track a write. Its hops are animated if it `is_recent`.
    pub fn new(key: String, write: WriteId, is_recent: bool, now_ms: u64) -> Self {
        let animated = is_recent.then(|| Map::from_iter([(write.writer.node.clone(), now_ms as f64)]));
        Self { key, write, since_ms: now_ms, responses: Map::new(), generations: Map::new(), animated }
    }

    /// Records when the members have started. Call this whenever they may have changed.
    pub fn note_generations(&mut self, members: &[&MemberView]) {
        for member in members {
            // The record of a member's earlier run stays valid.
            if self.arrival(&member.id).is_none() || !self.generations.contains_key(&member.id) {
                self.generations.insert(member.id.clone(), member.generation);
            }
        }
    }

    /// Returns `true` if `member` should be queried.
    pub fn is_due(&self, member: &NodeId, now_ms: u64) -> bool {
        self.arrival(member).is_none() && now_ms.saturating_sub(self.since_ms) < POLLED_FOR_MS
    }

    pub fn request(&self, id: u64, member: NodeId) -> ArrivalRequest {
        ArrivalRequest::new(id, member, self.write.writer.clone(), self.write.sequence)
    }

    pub fn record(&mut self, member: NodeId, response: Result<ArrivalView, String>) {
        let arrival = response.map(|ArrivalView { at_us, from, ahead_us, within_us }| {
            // An offset within the measurement error could place the arrival before the write.
            let ahead_us =
                ahead_us.filter(|ahead_us| ahead_us.unsigned_abs() > within_us).unwrap_or_default();
            let recorded_us = at_us?;
            Some(Arrival {
                at_us: recorded_us.saturating_add_signed(ahead_us.saturating_neg()),
                error_us: within_us,
                from,
                recorded_us,
            })
        });
        self.responses.insert(member, arrival);
    }

    pub fn arrival(&self, member: &NodeId) -> Option<&Arrival> {
        self.responses.get(member)?.as_ref().ok()?.as_ref()
    }

    /// Returns `true` if the member has started after the write, and has received it with all other data. That arrival says
    /// nothing about the speed of gossip.
    pub fn has_joined_later(&self, member: &NodeId) -> bool {
        let (Some(arrival), Some(generation)) = (self.arrival(member), self.generations.get(member)) else {
            return false;
        };
        if *member == self.write.writer.node {
            let number = self.write.writer.generation.0;
            return number != generation.0 && number >> WRITER_RANDOM_BITS != generation.0;
        }
        let Some(uptime_us) = arrival.recorded_us.checked_sub(generation.0.saturating_mul(1_000)) else {
            return false;
        };
        // If the writer has restarted or is down, the earliest arrival is the best estimate of the write's time.
        let arrivals = self.responses.values().flatten().flatten();
        let written_us = arrivals.map(|arrival| arrival.at_us).min().unwrap_or(0);
        arrival.at_us.saturating_sub(uptime_us) > written_us
    }

    /// Returns the time from the write to its arrival on `member`, and the maximum error, in microseconds.
    pub fn delay_us(&self, member: &NodeId) -> Option<(u64, u64)> {
        let writer = &self.write.writer.node;
        if self.has_joined_later(writer) || self.has_joined_later(member) {
            return None;
        }
        let written = self.arrival(writer)?;
        let arrived = self.arrival(member)?;
        Some((arrived.at_us.saturating_sub(written.at_us), written.error_us + arrived.error_us))
    }

    /// Describes how the write reached a member.
    pub fn describe(&self, member: &NodeId) -> String {
        let from = match self.responses.get(member) {
            _ if *member == self.write.writer.node => return "written here".to_owned(),
            _ if self.has_joined_later(member) => return "joined later".to_owned(),
            Some(Ok(Some(arrival))) => &arrival.from,
            Some(Ok(None)) => return "no record".to_owned(),
            Some(Err(why)) => return format!("unknown: {why}"),
            None => return "–".to_owned(),
        };
        let Some(from) = from else { return "loaded from disk".to_owned() };
        match self.delay_us(member) {
            Some((delay_us, error_us)) if delay_us <= error_us => {
                format!("from {from} within {}", span(delay_us + error_us))
            }
            Some((delay_us, error_us)) => {
                format!("from {from} after {}", span_with_error(delay_us, error_us))
            }
            None => format!("from {from}"),
        }
    }

    /// Returns the hops that have become known since the last call, each timed to follow the hop to its sender.
    pub fn take_hops(&mut self, now_ms: u64) -> Vec<Flash> {
        let Some(animated) = &mut self.animated else { return Vec::new() };
        let mut hops = Vec::new();
        let is_waiting =
            |animated: &Map<NodeId, f64>, (to, response): (&NodeId, &Result<Option<Arrival>, String>)| {
                if animated.contains_key(to) {
                    return None;
                }
                let arrival = response.as_ref().ok()?.as_ref()?;
                let from = arrival.from.clone()?;
                let departs_ms = animated.get(&from)?.max(now_ms as f64);
                Some(Flash {
                    from,
                    to: to.clone(),
                    is_payload: true,
                    departs_ms,
                    recorded_us: arrival.recorded_us,
                })
            };
        while let Some(hop) = self.responses.iter().find_map(|response| is_waiting(animated, response)) {
            animated.insert(hop.to.clone(), hop.departs_ms + TRAVEL_MS);
            hops.push(hop);
        }
        hops
    }
}

/// Returns `true` if an error is at least a twentieth of its duration.
pub fn is_notable_error(duration_us: u64, error_us: u64) -> bool {
    error_us > 0 && error_us >= duration_us / 20
}

/// Formats a duration, with its error if that is notable. Both are in microseconds.
pub fn span_with_error(us: u64, error_us: u64) -> String {
    if is_notable_error(us, error_us) { format!("{} ± {}", span(us), span(error_us)) } else { span(us) }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::{changed, id, member, writer};
    use rumormill_core::{Status, Writer};

    fn arrived(at_us: u64, from: Option<&str>, ahead_us: i64) -> Result<ArrivalView, String> {
        Ok(ArrivalView { at_us: Some(at_us), from: from.map(id), ahead_us: Some(ahead_us), within_us: 10 })
    }

    #[test]
    fn delay_corrects_only_a_measurable_clock_offset() {
        let mut propagation =
            Propagation::new("k".into(), WriteId { writer: writer("a"), sequence: 1 }, false, 0);
        propagation.record(id("b"), arrived(6_500, Some("a"), 5_000));
        propagation.record(id("c"), arrived(1_200, Some("a"), 9));
        assert_eq!(propagation.delay_us(&id("b")), None, "the writer has not responded");
        propagation.record(id("a"), arrived(1_000, None, 0));
        assert_eq!(
            ["b", "c"].map(|name| propagation.delay_us(&id(name))),
            [Some((500, 20)), Some((200, 20))]
        );
    }

    #[test]
    fn first_sync_after_a_join_or_a_restart_has_no_delay() {
        let measure = |writer_started_ms: u64| {
            let writer = Writer { node: id("a"), generation: Generation(1 << WRITER_RANDOM_BITS | 9) };
            let mut propagation = Propagation::new("k".into(), WriteId { writer, sequence: 1 }, false, 0);
            let members = [("a", writer_started_ms), ("b", 2), ("c", 50_000)].map(|(name, ms)| {
                changed(member(name, Status::Alive), |view| view.generation = Generation(ms))
            });
            propagation.note_generations(&members.each_ref());
            propagation.record(id("a"), arrived(9_000.max(writer_started_ms * 1_000), None, 0));
            propagation.record(id("b"), arrived(9_500, Some("a"), 0));
            propagation.record(id("c"), arrived(50_020_000, Some("b"), 0));
            ["b", "c"].map(|name| propagation.describe(&id(name)))
        };
        assert_eq!(measure(1), ["from a after 500 µs", "joined later"]);
        assert_eq!(measure(60_000), ["from a", "joined later"]);
    }

    #[test]
    fn member_without_the_write_is_polled_for_a_limited_time() {
        let mut propagation =
            Propagation::new("k".into(), WriteId { writer: writer("a"), sequence: 1 }, false, 0);
        propagation.record(id("a"), arrived(1, None, 0));
        propagation
            .record(id("b"), Ok(ArrivalView { at_us: None, from: None, ahead_us: None, within_us: 0 }));
        let due = [("a", 1), ("b", 1), ("b", POLLED_FOR_MS)]
            .map(|(name, now_ms)| propagation.is_due(&id(name), now_ms));
        assert_eq!(due, [false, true, false]);
    }

    #[test]
    fn hops_are_animated_once_and_in_path_order() {
        let mut propagation =
            Propagation::new("k".into(), WriteId { writer: writer("a"), sequence: 1 }, true, 0);
        propagation.record(id("b"), arrived(3, Some("c"), 0));
        assert_eq!(propagation.take_hops(0), [], "the hop to the sender is not known yet");
        propagation.record(id("c"), arrived(2, Some("a"), 0));
        propagation.record(id("d"), arrived(2, Some("a"), 0));
        let hops: Vec<_> =
            propagation.take_hops(100).into_iter().map(|hop| (hop.to, hop.departs_ms)).collect();
        assert_eq!(hops, [(id("c"), 100.0), (id("b"), 100.0 + TRAVEL_MS), (id("d"), 100.0)]);
        assert_eq!(propagation.take_hops(200), []);
    }
}
