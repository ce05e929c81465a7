//! The recent changes of one key on all sampled members, and the times at which the stage shows them.
//!
//! The stage runs slightly behind the nodes, so that the samples of all members have arrived. A hop takes longer on the stage
//! than on the network. Each change therefore waits until the stage has shown the changes of its sender.

use crate::live::model::sources::write_route::HOP_MS;
use rumormill_api::sample::{Activity, INTERVAL_MS, KeyChange, SampledEntry, WriteId};
use rumormill_core::NodeId;
use rumormill_core::ordered::Map;
use rumormill_core::sort::sort_by;

/// Maximum number of changes of each member.
const CHANGES_MAX: usize = 32;

/// Maximum time by which the hops before a change can delay it, in milliseconds. Continuous writes would otherwise make the
/// stage fall further and further behind.
const LAG_MAX_MS: u64 = 4_000;

/// One change on one member.
#[derive(Debug, Clone, PartialEq)]
pub struct Change {
    pub member: NodeId,
    /// The time on the member's clock, in microseconds.
    pub at_us: u64,
    /// `None` if the member has made the change, or if only its result is known.
    pub from: Option<NodeId>,
    /// `None` if only the result is known.
    pub write: Option<WriteId>,
    /// The value in the sample that reported the change.
    pub entry: Option<SampledEntry>,
    /// Whether this is the sample's last change, of which `entry` is the result.
    pub is_result: bool,
    /// The time at which the stage shows the change on the member, in milliseconds on the browser's clock.
    pub shown_ms: u64,
    /// The time at which the stage would show the change if hops took no time.
    earliest_ms: u64,
}

#[derive(Debug, Clone, Default)]
pub struct KeyHistory {
    /// The changes of all members, by their real time.
    changes: Vec<Change>,
}

impl KeyHistory {
    /// Adds the changes in a sample. The stage shows the time of that sample at `shown_ms`.
    pub fn record(
        &mut self,
        member: &NodeId,
        entry: Option<&SampledEntry>,
        activity: Option<&Activity>,
        shown_ms: u64,
    ) {
        let previous = self.changes.iter().rfind(|change| change.member == *member);
        let is_first = previous.is_none();
        let is_new_value = previous.is_none_or(|previous| previous.entry.as_ref() != entry);
        let sampled_us = activity.map_or(shown_ms * 1_000, |activity| activity.at_us);
        let recorded = activity.map_or(&[][..], |activity| &activity.changes);
        if recorded.is_empty() && !is_new_value {
            return;
        }
        let result = Change {
            member: member.clone(),
            at_us: sampled_us,
            from: None,
            write: None,
            entry: entry.cloned(),
            is_result: true,
            shown_ms,
            earliest_ms: shown_ms,
        };
        for (index, change) in recorded.iter().enumerate() {
            // One message can change a counter several times.
            let is_same_message = |next: &KeyChange| next.at_us == change.at_us && next.from == change.from;
            if recorded.get(index + 1).is_some_and(is_same_message) {
                continue;
            }
            let age_ms = sampled_us.saturating_sub(change.at_us) / 1_000;
            self.changes.push(Change {
                at_us: change.at_us,
                from: change.from.clone(),
                write: change.write.clone(),
                is_result: index + 1 == recorded.len(),
                earliest_ms: shown_ms.saturating_sub(age_ms),
                ..result.clone()
            });
        }
        if recorded.is_empty() {
            // A value that the member had before its first sample appears immediately.
            self.changes.push(if is_first { Change { at_us: 0, earliest_ms: 0, ..result } } else { result });
        }
        self.discard_oldest(member);
        self.schedule();
    }

    pub fn changes(&self) -> &[Change] {
        &self.changes
    }

    /// Returns the change whose value the stage shows on a member at a time.
    pub fn shown(&self, member: &NodeId, now_ms: u64) -> Option<&Change> {
        let mut results = self.changes.iter().filter(|change| change.member == *member && change.is_result);
        results.rfind(|change| change.shown_ms <= now_ms)
    }

    /// Returns the time at which the stage shows the member's last change before `before_us`, or zero if there is none.
    pub fn shown_before_ms(&self, member: &NodeId, before_us: Option<u64>) -> u64 {
        let earlier =
            self.changes.iter().rfind(|change| change.member == *member && Some(change.at_us) < before_us);
        earlier.map_or(0, |change| change.shown_ms)
    }

    /// Returns `now_ms`, or the time just before the sample that reported the member's next change, if that is earlier.
    pub fn caught_up_to_ms(&self, member: &NodeId, now_ms: u64) -> u64 {
        let next = self.changes.iter().find(|change| change.member == *member && change.shown_ms > now_ms);
        next.map_or(now_ms, |next| now_ms.min(next.earliest_ms.saturating_sub(INTERVAL_MS + 1)))
    }

    /// Returns `true` if the stage has yet to show a change.
    pub fn is_pending(&self, now_ms: u64) -> bool {
        self.changes.iter().any(|change| change.shown_ms > now_ms)
    }

    /// Returns the latest write that a sampled member has made itself, or has received from a writer that is not sampled.
    pub fn latest_write(&self) -> Option<&Change> {
        let is_sampled = |member: &NodeId| self.changes.iter().any(|change| change.member == *member);
        self.changes.iter().rfind(|change| {
            let Some(write) = &change.write else { return false };
            change.from.as_ref().is_none_or(|from| *from == write.writer.node && !is_sampled(from))
        })
    }

    /// Discards the changes of a member that has stopped.
    pub fn forget(&mut self, member: &NodeId) {
        self.changes.retain(|change| change.member != *member);
    }

    fn discard_oldest(&mut self, member: &NodeId) {
        let count = self.changes.iter().filter(|change| change.member == *member).count();
        let mut excess = count.saturating_sub(CHANGES_MAX);
        self.changes.retain(|change| {
            let is_discarded = excess > 0 && change.member == *member;
            excess -= usize::from(is_discarded);
            !is_discarded
        });
    }

    fn schedule(&mut self) {
        sort_by(&mut self.changes, |a, b| a.at_us.cmp(&b.at_us));
        let mut latest_shown_ms: Map<NodeId, u64> = Map::new();
        for change in &mut self.changes {
            let latest = |member: &NodeId| latest_shown_ms.get(member).copied().unwrap_or(0);
            let mut shown_ms = change.earliest_ms;
            // Time zero is the start of the page, before which nothing moves.
            if let Some(sender) = &change.from
                && shown_ms > 0
            {
                shown_ms = shown_ms.max(latest(sender)).min(shown_ms + LAG_MAX_MS) + HOP_MS;
            }
            change.shown_ms = shown_ms.max(latest(&change.member));
            latest_shown_ms.insert(change.member.clone(), change.shown_ms);
        }
    }
}
