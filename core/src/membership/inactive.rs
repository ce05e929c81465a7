//! Tracks how long members have been inactive, and which ones have been purged.
//!
//! A member that is down or has left stays in the list for `forget_us` after any node first noticed. (The
//! elapsed time is sent with the record.) It is then purged. The incarnations of the last few thousand purged
//! members are kept, and records up to that incarnation are rejected, so a node with an outdated list cannot
//! reintroduce them.

use super::list::Members;
use super::member::{Member, Status};
use crate::base::role::PeerRole;
use crate::id::{Incarnation, NodeId};
use crate::ordered::Map;
use crate::time::{Duration, Instant};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// Time after which a leaving member, or a browser client that is down, is marked as left. Much longer
/// than a handoff normally takes.
const LEAVING_MAX: Duration = Duration::from_secs(10);

/// Maximum number of purged members whose incarnation is kept.
const PURGED_MAX: usize = 4_096;

/// Members that are leaving, have left, are down or have been purged.
#[derive(Debug, Clone, Default)]
pub(crate) struct InactiveMembers {
    inactive_since: Map<NodeId, Instant>,
    purged: Map<NodeId, (Incarnation, Status)>,
    /// The purged members, oldest first.
    purge_order: VecDeque<NodeId>,
}

impl InactiveMembers {
    /// Records the member's current status.
    pub(super) fn track_status(&mut self, id: &NodeId, status: Status, now: Instant) {
        if status.is_active() {
            self.inactive_since.remove(id);
        } else if !self.inactive_since.contains_key(id) {
            self.inactive_since.insert(id.clone(), now);
        }
    }

    /// Returns how long the member has been inactive, or zero if it is active.
    pub(crate) fn inactive_for(&self, id: &NodeId, now: Instant) -> Duration {
        self.inactive_since.get(id).map_or(Duration::ZERO, |since| now.since(*since))
    }

    /// Returns `true` if a received record must be ignored, because the member has been purged or is unknown
    /// and has been gone for at least `forget`.
    ///
    /// Otherwise adopts the sender's `inactive_for`, if that is longer than the local value.
    pub(super) fn is_obsolete_record(
        &mut self,
        received: &Member,
        inactive_for: Duration,
        members: &Members,
        forget: Duration,
        now: Instant,
    ) -> bool {
        let known = members.member(&received.id);
        let is_purged = |(incarnation, _): &(Incarnation, Status)| received.incarnation <= *incarnation;
        if known.is_none() && self.purged.get(&received.id).is_some_and(is_purged) {
            return true;
        }
        if !received.status.is_inactive() {
            return false;
        }
        if known.is_none() && inactive_for >= forget {
            return true;
        }
        // An outdated record can still carry newer metadata, but its age does not apply to the current
        // incarnation.
        if known.is_none_or(|ours| received.precedence() > ours.precedence()) {
            let since = now - inactive_for;
            let at = self.inactive_since.or_insert_with(received.id.clone(), || since);
            *at = since.min(*at);
        }
        false
    }

    /// Returns the actions that are due, sorted by member name.
    pub(super) fn due_actions(
        &self,
        members: &Members,
        forget: Duration,
        now: Instant,
    ) -> Vec<InactiveAction> {
        let due = self.inactive_since.iter().map(|(id, since)| (id, now.since(*since)));
        let due = due.filter(|(_, inactive_for)| *inactive_for >= LEAVING_MAX.min(forget));
        let steps = due.filter_map(|(id, inactive_for)| {
            let record = members.member(id)?;
            match record.status {
                Status::Down | Status::Left if inactive_for >= forget => {
                    Some(InactiveAction::Purge(id.clone()))
                }
                Status::Leaving => Some(InactiveAction::Left(with_left_status(record))),
                // A browser client cannot be dialled, so there is no reason to keep it as down.
                Status::Down if record.role() == PeerRole::BrowserClient => {
                    Some(InactiveAction::Left(with_left_status(record)))
                }
                _ => None,
            }
        });
        steps.collect()
    }

    /// Returns the member that has been inactive longest.
    pub(super) fn longest_inactive(&self) -> Option<&NodeId> {
        let oldest = self.inactive_since.iter().min_by_key(|(id, since)| (**since, (*id).clone()));
        oldest.map(|(id, _)| id)
    }

    /// Records that the member was purged with this incarnation and status.
    pub(super) fn purge(&mut self, id: &NodeId, incarnation: Incarnation, status: Status) {
        self.inactive_since.remove(id);
        if self.purged.insert(id.clone(), (incarnation, status)).is_none() {
            self.purge_order.push_back(id.clone());
        }
        if self.purge_order.len() > PURGED_MAX
            && let Some(oldest) = self.purge_order.pop_front()
        {
            self.purged.remove(&oldest);
        }
    }

    /// Forgets that a member was purged, because it has connected again. Returns its purged incarnation.
    pub(super) fn remove_purged_record(&mut self, id: &NodeId) -> Option<Incarnation> {
        self.purge_order.retain(|purged| purged != id);
        self.purged.remove(id).map(|(incarnation, _)| incarnation)
    }

    /// Returns the last incarnation and status of a purged member.
    pub(super) fn purged_record(&self, id: &NodeId) -> Option<(Incarnation, Status)> {
        self.purged.get(id).copied()
    }
}

fn with_left_status(record: &Member) -> Member {
    Member { status: Status::Left, ..record.clone() }
}

/// An action for an inactive member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum InactiveAction {
    /// Merge this record, which marks the member as left.
    Left(Member),
    /// Purge the member.
    Purge(NodeId),
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::{Address, Generation};
    use alloc::vec;

    fn member(name: &str, status: Status) -> Member {
        let address = Some(Address::new("ws://somewhere/gossip").expect("valid"));
        Member::new(NodeId::new(name).expect("valid"), Generation(1), status, address)
    }

    #[test]
    fn purged_member_is_not_reintroduced_by_a_stale_record() {
        let mut dead = InactiveMembers::default();
        let forget = Duration::from_secs(60);
        let at = |s| Instant::ZERO + Duration::from_secs(s);
        let down = member("a", Status::Down);
        let leaving = member("b", Status::Leaving);
        let mut members: Members = [down.clone(), leaving.clone()].into_iter().collect();
        dead.track_status(&down.id, down.status, at(0));
        dead.track_status(&leaving.id, leaving.status, at(5));
        assert_eq!(dead.due_actions(&members, forget, at(14)), []);
        let left = InactiveAction::Left(Member { status: Status::Left, ..leaving });
        assert_eq!(dead.due_actions(&members, forget, at(15)), [left]);
        assert!(dead.due_actions(&members, forget, at(60)).contains(&InactiveAction::Purge(down.id.clone())));
        members.forget(&down.id);
        dead.purge(&down.id, down.incarnation, down.status);
        let alive = Member { status: Status::Alive, ..down.clone() };
        assert!(
            dead.is_obsolete_record(&alive, Duration::ZERO, &members, forget, at(61)),
            "the record is stale"
        );
        let later = Member { incarnation: Incarnation(down.incarnation.0 + 1), ..alive };
        assert!(!dead.is_obsolete_record(&later, Duration::ZERO, &members, forget, at(61)));
        assert_eq!(dead.remove_purged_record(&down.id), Some(down.incarnation));
    }

    #[test]
    fn down_browser_client_is_soon_marked_left() {
        let mut dead = InactiveMembers::default();
        let forget = Duration::from_secs(60);
        let page = Member { address: None, ..member("tab", Status::Down) };
        let members: Members = [page.clone()].into_iter().collect();
        dead.track_status(&page.id, page.status, Instant::ZERO);
        let due = |s| dead.due_actions(&members, forget, Instant::ZERO + Duration::from_secs(s));
        assert_eq!((due(9), due(10)), (vec![], vec![InactiveAction::Left(with_left_status(&page))]));
        assert_eq!(due(60), [InactiveAction::Purge(page.id.clone())]);
    }
}
