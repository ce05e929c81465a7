//! Dials members that have recently left or become unresponsive, in case they have restarted.
//!
//! A restarted node may not know any peer: the first node of a cluster has no seed. For ten minutes, three
//! other members therefore dial each absent member, independently of the gossip interval. They do not dial one that has retired.

use super::data::Membership;
use super::member::{Member, Status};
use crate::id::NodeId;
use crate::sort::sort_by;
use crate::time::{Duration, Instant};
use alloc::vec::Vec;

/// How long an absent member is dialled. Long enough for an upgrade that includes rebooting a large machine.
pub(crate) const DIAL_PERIOD: Duration = Duration::from_secs(600);

/// Interval between dials of an absent member. A restarted node is dialled several times while it waits for
/// its first peer.
pub(crate) const DIAL_INTERVAL: Duration = Duration::from_millis(250);

/// Number of members that dial each absent member. One of them keeps dialling even if the other two are
/// restarted next.
const DIALLERS: u32 = 3;

/// Number of members that are dialled at every interval, because they have disappeared last.
const LATEST_MAX: usize = 8;

/// Maximum number of concurrent dials to the other absent members, which take turns. Each dial occupies a link, for several
/// seconds if the address no longer responds.
const EARLIER_DIALS_MAX: usize = 16;

impl Membership {
    /// Updates the set of absent members from a changed record.
    pub(super) fn update_absent_members(&mut self, member: &Member, now: Instant) {
        if matches!(member.status, Status::Joining | Status::Alive)
            || member.is_client()
            || member.has_retired()
        {
            self.absent.absent_since.remove(&member.id);
            return;
        }
        if !self.absent.absent_since.contains_key(&member.id) {
            self.absent.absent_since.insert(member.id.clone(), now - self.inactive_for(&member.id, now));
        }
        if self.is_responsible_for_dialling(&member.id) {
            // Wait a little longer at first, because a leaving member still accepts connections for a moment.
            self.absent.next_dial_at.get_or_insert(now + DIAL_INTERVAL * 2);
        }
    }

    /// Returns `true` if this node is one of the successors of `id` on the ring, which are responsible for
    /// dialling it.
    fn is_responsible_for_dialling(&self, id: &NodeId) -> bool {
        let count = self.list.tree_count();
        let own = self.list.tree_position(&self.own_id);
        let (before, is_there) = self.list.search_ring(id);
        own.is_some_and(|own| (own + count - before - u32::from(is_there)) % count < DIALLERS)
    }

    /// Returns when this node next dials absent members, or `None` if it is responsible for none.
    pub(crate) fn absent_dial_deadline(&self) -> Option<Instant> {
        self.absent.next_dial_at
    }

    /// Returns the absent members to dial now, and schedules the next attempt.
    pub(crate) fn take_absent_members_to_dial(
        &mut self,
        has_link: &dyn Fn(&NodeId) -> bool,
        now: Instant,
    ) -> Vec<NodeId> {
        self.absent.absent_since.retain(|_, since| now.since(*since) < DIAL_PERIOD);
        let mut wanted: Vec<NodeId> = self
            .absent
            .absent_since
            .keys()
            .filter(|id| self.is_responsible_for_dialling(id))
            .cloned()
            .collect();
        self.absent.next_dial_at = (!wanted.is_empty()).then_some(now + DIAL_INTERVAL);
        if wanted.len() <= LATEST_MAX + EARLIER_DIALS_MAX {
            return wanted;
        }
        let since = |id: &NodeId| self.absent.absent_since.get(id);
        sort_by(&mut wanted, |a, b| since(b).cmp(&since(a)));
        let mut earlier = wanted.split_off(LATEST_MAX);
        let free_dials = EARLIER_DIALS_MAX.saturating_sub(earlier.iter().filter(|id| has_link(id)).count());
        let first = self.absent.next_turn % earlier.len();
        earlier.rotate_left(first);
        self.absent.next_turn = first + free_dials;
        wanted.extend(earlier.into_iter().take(free_dials));
        wanted
    }

    /// Schedules a check of which absent members this node is responsible for, since the ring may have
    /// changed.
    pub(crate) fn schedule_absent_check(&mut self, now: Instant) {
        if self.absent.next_dial_at.is_none() && !self.absent.absent_since.is_empty() {
            self.absent.next_dial_at = Some(now);
        }
    }

    /// Returns `true` if the member has recently left or become unresponsive.
    pub(crate) fn is_absent(&self, id: &NodeId) -> bool {
        self.absent.absent_since.contains_key(id)
    }

    /// Stops tracking a purged member.
    pub(super) fn forget_absent(&mut self, id: &NodeId) {
        self.absent.absent_since.remove(id);
    }
}
