//! Measures the propagation of one write: the time at which it reached each member, on the observed node's
//! clock. This module decides which members to poll and stores their responses. It reads no clock and
//! performs no I/O.

use crate::format::span;
use crate::live::model::around::ASKED_MAX;
use rumormill_api::ArrivalView;
use rumormill_core::NodeId;
use rumormill_core::ordered::Map;

/// Time for which members are polled after a write, in milliseconds. A longer delay indicates a fault rather
/// than slow propagation.
const ASKED_FOR_MS: u64 = 60_000;

/// Delay between a write and the first poll of the members, in milliseconds. It is short enough to appear
/// live, and long enough that a fast cluster needs only one poll.
const FIRST_MS: u64 = 250;

/// The result of polling one member for the arrival of a write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Arrival {
    /// The member has not responded to a poll yet.
    Waiting,
    /// The member reported that it has not received the write.
    Lacking,
    At {
        /// Time from the write until its arrival, in microseconds.
        after_us: u64,
        /// Error bound of `after_us`, in microseconds.
        within_us: u64,
        from: NodeId,
    },
    /// The arrival time cannot be determined, for the given reason.
    Unknown(String),
}

/// The propagation of one write to the members.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Measure {
    /// The write's request ID, which distinguishes it from earlier writes.
    pub number: u64,
    /// The key that was written.
    pub key: String,
    /// The node that accepted the write, which was the observed node at the time.
    pub origin: NodeId,
    /// The result for each polled member, excluding `origin`.
    pub members: Map<NodeId, Arrival>,
    /// Reported changes of the key that may be other writes, because their senders are not yet known to have
    /// had this write.
    unproven: Map<NodeId, Arrival>,
    /// Number of active members that are not polled, because they have no address or exceed the limit.
    pub left_out: usize,
    /// A lower bound on the time of the write, in microseconds on the origin's clock.
    not_before_us: u64,
    /// Time of the write in microseconds on the origin's clock, or `None` until the origin has reported it.
    pub wrote_us: Option<u64>,
    begun_ms: u64,
    /// Time at which a failover or a restart of the observed node stopped the polling, in milliseconds on the
    /// browser's clock.
    pub ended_ms: Option<u64>,
}

impl Measure {
    /// Creates the measurement for a write. `not_before_us` is the time on the origin's clock at which the
    /// write was requested.
    pub fn new(number: u64, key: String, origin: NodeId, not_before_us: u64, now_ms: u64) -> Self {
        Self {
            number,
            key,
            origin,
            members: Map::new(),
            unproven: Map::new(),
            left_out: 0,
            not_before_us,
            wrote_us: None,
            begun_ms: now_ms,
            ended_ms: None,
        }
    }

    /// Sets the members to poll, and the number of active members that are not polled.
    #[must_use]
    pub fn among(mut self, members: impl Iterator<Item = NodeId>, left_out: usize) -> Self {
        self.members =
            members.filter(|id| *id != self.origin).map(|member| (member, Arrival::Waiting)).collect();
        self.left_out = left_out;
        self
    }

    /// Returns the members to poll now. The origin is polled before all others, because only it knows the
    /// time of the write.
    pub fn due(&self, now_ms: u64) -> Vec<NodeId> {
        let age_ms = now_ms.saturating_sub(self.begun_ms);
        if self.ended_ms.is_some() || age_ms > ASKED_FOR_MS {
            return Vec::new();
        }
        if self.wrote_us.is_none() {
            return vec![self.origin.clone()];
        }
        if age_ms < FIRST_MS {
            return Vec::new();
        }
        let waits =
            |(id, arrival): (&NodeId, &Arrival)| (!matches!(arrival, Arrival::At { .. })).then(|| id.clone());
        self.members.iter().filter_map(waits).collect()
    }

    /// Returns the time on the origin's clock from which a change of the key can be this write.
    pub fn after_us(&self) -> u64 {
        self.wrote_us.unwrap_or(self.not_before_us)
    }

    /// Records a member's response to a poll, or the error if the poll failed.
    pub fn take(&mut self, member: &NodeId, told: Result<ArrivalView, String>) {
        if *member == self.origin {
            self.wrote_us = self.wrote_us.or(told.ok().and_then(|told| told.at_us));
            return;
        }
        let (Some(known), Some(wrote_us)) = (self.members.get_mut(member), self.wrote_us) else { return };
        *known = match told {
            Ok(ArrivalView { at_us: None, .. }) => Arrival::Lacking,
            Ok(ArrivalView { at_us: Some(_), ahead_us: None, .. }) => {
                Arrival::Unknown("it does not tell its time".to_owned())
            }
            Ok(ArrivalView { from: None, .. }) => Arrival::Unknown("it wrote the key too".to_owned()),
            Ok(ArrivalView { at_us: Some(at_us), ahead_us: Some(ahead_us), within_us, from: Some(from) }) => {
                let after_us =
                    at_us.saturating_add_signed(ahead_us.saturating_neg()).saturating_sub(wrote_us);
                let why = format!("the change that it got from {from} may be another write");
                self.unproven.insert(member.clone(), Arrival::At { after_us, within_us, from });
                Arrival::Unknown(why)
            }
            Err(why) => Arrival::Unknown(why),
        };
        while let Some((id, arrival)) = self.take_proven() {
            self.members.insert(id, arrival);
        }
    }

    fn take_proven(&mut self) -> Option<(NodeId, Arrival)> {
        let is_proven = |arrival: &Arrival| matches!(arrival, Arrival::At { after_us, within_us, from } if self.had_it(from, after_us.saturating_add(*within_us)));
        let id = self.unproven.iter().find(|(_, arrival)| is_proven(arrival))?.0.clone();
        self.unproven.remove(&id).map(|arrival| (id, arrival))
    }

    /// Returns `true` if member `id` had the write within `by_us` microseconds. If the cluster is too large
    /// to poll every member, the unpolled members are assumed to have had it.
    fn had_it(&self, id: &NodeId, by_us: u64) -> bool {
        match self.members.get(id) {
            Some(Arrival::At { after_us, within_us, .. }) => after_us.saturating_sub(*within_us) <= by_us,
            Some(_) => false,
            None => *id == self.origin || self.members.len() + 1 >= ASKED_MAX,
        }
    }

    /// Returns the time since the write was requested, in milliseconds. It stops increasing at the polling
    /// time limit, or when `ended_ms` is set.
    pub fn age_ms(&self, now_ms: u64) -> u64 {
        self.ended_ms.unwrap_or(now_ms).saturating_sub(self.begun_ms).min(ASKED_FOR_MS)
    }

    /// Returns the members that have the write: the origin first, then the others in order of arrival.
    pub fn holders(&self) -> Vec<&NodeId> {
        let had = self.members.iter().filter_map(|(id, arrival)| match arrival {
            Arrival::At { after_us, .. } => Some((*after_us, id)),
            _ => None,
        });
        let mut had: Vec<_> = had.collect();
        rumormill_core::sort::sort(&mut had);
        std::iter::once(&self.origin).chain(had.into_iter().map(|(_, id)| id)).collect()
    }

    /// Returns the number of members that have the write and the number that are polled. Both include
    /// the origin.
    pub fn informed(&self) -> (usize, usize) {
        (self.after().len() + 1, self.members.len() + 1)
    }

    /// Returns `true` if all polled members have the write, or polling has stopped.
    pub fn is_over(&self, now_ms: u64) -> bool {
        self.ended_ms.is_some()
            || self.after().len() == self.members.len()
            || now_ms.saturating_sub(self.begun_ms) > ASKED_FOR_MS
    }

    /// Returns the write's arrival delays in microseconds, in ascending order. The origin is excluded.
    pub fn after(&self) -> Vec<u64> {
        let mut after: Vec<u64> = self
            .members
            .values()
            .filter_map(|arrival| match arrival {
                Arrival::At { after_us, .. } => Some(*after_us),
                _ => None,
            })
            .collect();
        rumormill_core::sort::sort(&mut after);
        after
    }

    /// Returns the propagation curve: pairs of a delay in microseconds and the fraction of polled members
    /// that had the write by then.
    pub fn curve(&self) -> Vec<(u64, f32)> {
        let of = (self.members.len() + 1) as f32;
        let steps = self.after().into_iter().enumerate();
        std::iter::once((0, 1.0 / of))
            .chain(steps.map(|(had, after_us)| (after_us, (had + 2) as f32 / of)))
            .collect()
    }

    /// Returns the largest error bound of the arrival times, in microseconds.
    pub fn within_us(&self) -> u64 {
        let within = |arrival: &Arrival| match arrival {
            Arrival::At { within_us, .. } => *within_us,
            _ => 0,
        };
        self.members.values().map(within).max().unwrap_or(0)
    }
}

/// Formats the delay between a write and its arrival. If the delay does not exceed the clock error bound
/// `within_us`, only an upper limit is given.
pub fn after(after_us: u64, within_us: u64) -> String {
    if after_us > within_us {
        return format!("after {}", span(after_us));
    }
    format!("in under {} ms", after_us.saturating_add(within_us).div_ceil(1_000).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;

    fn measure() -> Measure {
        let measure = Measure::new(1, "k".to_owned(), id("a"), 4_900, 1_000);
        measure.among(["a", "b", "c"].into_iter().map(id), 1)
    }

    fn told(at_us: u64, ahead_us: i64) -> Result<ArrivalView, String> {
        Ok(ArrivalView { at_us: Some(at_us), from: Some(id("a")), ahead_us: Some(ahead_us), within_us: 40 })
    }

    #[test]
    fn origin_is_polled_first_and_other_members_until_they_have_the_write() {
        let mut measure = measure();
        assert_eq!((measure.due(1_000), measure.after_us()), (vec![id("a")], 4_900));
        measure.take(&id("b"), told(5_400, 0));
        assert_eq!(measure.informed(), (1, 3), "an arrival is ignored until the time of the write is known");
        measure.take(&id("a"), told(5_000, 0));
        assert_eq!((measure.due(1_100), measure.after_us()), (vec![], 5_000));
        assert_eq!(measure.due(1_300), [id("b"), id("c")]);
        measure.take(&id("b"), told(5_400, 0));
        measure.take(&id("c"), Err("it did not answer".to_owned()));
        assert_eq!(measure.due(2_000), [id("c")], "a failed poll is retried");
        assert!(!measure.is_over(2_000) && measure.is_over(90_000));
        assert!(measure.due(90_000).is_empty());
    }

    #[test]
    fn arrival_times_use_the_origins_clock_and_never_precede_the_write() {
        let mut measure = measure();
        measure.take(&id("a"), told(5_000, 0));
        measure.take(&id("b"), told(1_005_400, 1_000_000));
        measure.take(&id("c"), told(4_000, -990));
        assert_eq!((measure.after(), measure.within_us()), (vec![0, 400], 40));
        assert_eq!(measure.curve(), [(0, 1.0 / 3.0), (0, 2.0 / 3.0), (400, 1.0)]);
        assert!(measure.is_over(1_100) && measure.due(1_400).is_empty());
    }

    #[test]
    fn change_counts_as_the_write_only_if_its_sender_had_the_write() {
        let from =
            |at_us, from: Option<&str>| told(at_us, 0).map(|told| ArrivalView { from: from.map(id), ..told });
        for (of_b, informed) in
            [(from(5_400, Some("a")), 3), (from(5_400, None), 1), (from(9_000, Some("a")), 2)]
        {
            let mut measure = measure();
            measure.take(&id("a"), told(5_000, 0));
            measure.take(&id("c"), from(5_600, Some("b")));
            assert_eq!(measure.informed(), (1, 3));
            measure.take(&id("b"), of_b);
            assert_eq!(measure.informed(), (informed, 3));
        }
    }

    #[test]
    fn arrival_is_unknown_without_a_clock_offset() {
        let mut measure = measure();
        measure.take(&id("a"), told(5_000, 0));
        let old = ArrivalView { at_us: Some(9), from: None, ahead_us: None, within_us: 0 };
        measure.take(&id("b"), Ok(old));
        assert!(matches!(&measure.members[&id("b")], Arrival::Unknown(why) if why.contains("time")));
        assert_eq!(measure.informed(), (1, 3));
    }
}
