//! Applies member records and their consequences for links, outboxes and the broadcast topology. The merge rules are in
//! [`membership`](crate::membership).

use crate::engine::Engine;
use crate::engine::event::Event;
use crate::id::{Incarnation, NodeId};
use crate::membership::list::News;
use crate::membership::{InactiveAction, Member, Status};
use crate::ordered::Map;
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::wire::MemberUpdate;

/// How long a removed member stays in the list as `Left`, so that the removal reaches all nodes. Gossip
/// normally takes seconds.
const FORGET_AFTER: Duration = Duration::from_secs(30);

/// The reason why [`Engine::forget`] failed. Nothing was changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ForgetError {
    /// The member is neither in the member list nor among the [purged members](Engine::purged_members).
    #[error("there is no such member")]
    Unknown,
    /// The member has this status, and is neither down nor has it left.
    #[error("cannot forget the member because it is {0}; make it leave, or wait until it is marked as down")]
    NotDown(Status),
}

impl<S: State> Engine<S> {
    /// Returns how long a member has been down or gone, or zero if it is active.
    #[doc(hidden)]
    pub fn inactive_for(&self, id: &NodeId, now: Instant) -> Duration {
        self.membership.inactive_for(id, now)
    }

    /// Removes a member that is down or has left from all nodes.
    ///
    /// The member is marked as left and is purged 30 seconds later, after which no node redials it. This also
    /// works for one of the [purged members](Self::purged_members). If the member is in fact alive, it
    /// rejoins when it next connects.
    pub fn forget(&mut self, id: &NodeId, now: Instant) -> Result<(), ForgetError> {
        self.advance_time(now);
        let listed = self.membership.list().member(id);
        let member = listed.or_else(|| self.membership.redials.get(id)).ok_or(ForgetError::Unknown)?;
        // A record that is already `Left` or purged needs a greater incarnation. Otherwise other nodes would
        // ignore it and its new age.
        let incarnation = match member.status {
            Status::Down if listed.is_some() => member.incarnation,
            Status::Down | Status::Left => Incarnation(member.incarnation.0 + 1),
            status => return Err(ForgetError::NotDown(status)),
        };
        let record = Member { status: Status::Left, incarnation, ..member.clone() };
        let remembered = self.config.tuning.forget_us.as_micros();
        let inactive_for = Duration::from_micros(remembered.saturating_sub(FORGET_AFTER.as_micros()));
        self.membership.is_obsolete_record(&record, inactive_for, &self.config.tuning, now);
        self.merge_and_broadcast_member(record, None);
        Ok(())
    }

    /// Returns `true` if a member has left and is about to be purged, as it is after [`forget`](Self::forget).
    pub(in crate::engine) fn is_forgotten(&self, member: &Member) -> bool {
        let remembered = self.config.tuning.forget_us;
        member.status == Status::Left
            && remembered > FORGET_AFTER
            && self.inactive_for(&member.id, self.now) + FORGET_AFTER >= remembered
    }

    /// Merges a member record and broadcasts it if it is new. Returns `true` if it was.
    pub(in crate::engine) fn merge_and_broadcast_member(
        &mut self,
        record: Member,
        from: Option<&NodeId>,
    ) -> bool {
        let id = record.id.clone();
        if !self.merge_member(record) {
            return false;
        }
        self.broadcast_members(&[id], &Map::new(), None, from);
        true
    }

    /// Merges a member record without broadcasting it. Returns `true` if it should be forwarded.
    pub(in crate::engine) fn merge_member(&mut self, record: Member) -> bool {
        if let Some(gone) = self.membership.eviction_candidate(&record) {
            self.purge_member(&gone);
        }
        let is_observed_crash = record.status == Status::Down && self.membership.refuses_dials(&record.id);
        let Some(news) = self.membership.merge(record, &self.config.tuning, self.now) else { return false };
        let News { before, after } = news;
        let before = before.as_deref();
        let id = &after.id;
        self.broadcast.on_member_changed(&self.config.id, self.membership.list(), (before, &after), self.now);
        self.check_contacts_against(&after);
        if let Some(address) = after.address.as_ref().filter(|_| after.has_retired()) {
            self.seeds.remove_unless_configured(address);
        }
        self.start_outbound_only_checks(&after);
        let incarnation = after.incarnation;
        let status = after.status;
        let was = before.map(|before| before.status);
        if was != Some(status) || before.is_some_and(|before| before.incarnation != incarnation) {
            self.emit(Event::Member { id: id.clone(), incarnation, status, was });
            if *id != self.config.id {
                self.on_member_status_changed(id, status);
            }
        }
        if is_observed_crash && status == Status::Down {
            self.report_crash_without_broadcast(id);
        }
        self.emit_instance_changes(before, &after);
        // A record that only adds a confirmation of a suspicion is not forwarded. Only the suspecting members
        // need it, and they are notified directly.
        before.is_none_or(|before| {
            before.precedence() != after.precedence() || before.metadata != after.metadata
        })
    }

    fn on_member_status_changed(&mut self, id: &NodeId, status: Status) {
        if status == Status::Suspect {
            self.notify_and_probe_suspect(id);
        }
        if status == Status::Down {
            self.close_links_to_down_member(id);
        }
        if !status.is_active() {
            self.status_reports.forget(id);
            self.outboxes.clear(id);
            self.on_handoff_target_lost(id, self.now);
        }
    }

    /// Returns a member's record in the form in which it is sent.
    pub(in crate::engine) fn to_member_update(&self, member: &Member) -> MemberUpdate {
        let inactive_for = self.membership.inactive_for(&member.id, self.now);
        MemberUpdate {
            member: member.clone(),
            gone_s: (inactive_for.as_micros() / 1_000_000).min(u64::from(u32::MAX)) as u32,
        }
    }

    /// Completes overdue departures, and purges members that have been gone for `forget_us`.
    pub(in crate::engine) fn purge_inactive_members(&mut self, now: Instant) {
        for due in self.membership.actions_due_for_inactive_members(&self.config.tuning, now) {
            match due {
                InactiveAction::Left(record) => drop(self.merge_and_broadcast_member(record, None)),
                InactiveAction::Purge(id) if self.awaits_report_from_hub(&id) => {}
                InactiveAction::Purge(id) => {
                    // If the member is alive, it rejoins with a new handshake.
                    self.close_links_to_down_member(&id);
                    self.purge_member(&id);
                }
            }
        }
    }

    fn purge_member(&mut self, id: &NodeId) {
        self.membership.purge(id);
        self.instance_lists.forget(id);
        self.status_reports.forget(id);
        self.outboxes.remove(id);
        self.links.forget(id);
        self.divergence.forget(id);
        self.stats.forgotten += 1;
    }
}
