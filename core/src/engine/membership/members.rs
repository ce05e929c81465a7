//! Applies member records and their consequences for links, outboxes and the broadcast topology, including
//! records about this node. The merge rules are in [`membership`](crate::membership).

use crate::engine::event::Event;
use crate::engine::{Engine, Lifecycle};
use crate::id::{Address, Incarnation, NodeId};
use crate::membership::list::News;
use crate::membership::{DeathReportVerdict, InactiveAction, Member, OwnRecordVerdict, Status};
use crate::ordered::Map;
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::{Cause, CloseCode, CloseReason, JOINS, MemberUpdate};

/// How long a removed member stays in the list as `Left`, so that the removal reaches all nodes. Gossip
/// normally takes seconds.
const FORGET_AFTER: Duration = Duration::from_secs(30);

/// The reason why [`Engine::forget`] failed. Nothing was changed.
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
    ///
    /// This method is internal, and is not covered by the compatibility promise.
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
        self.saved_contacts.retain(|address| Some(address) != after.address.as_ref());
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
            self.status_reports.remove(id);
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

    /// Handles a record about a third member. Returns the member's name if the record should be forwarded.
    ///
    /// List comparison ignores members that are gone. If this node has a newer `Left` record than the
    /// sender's `Down` or `Left` record, it therefore replies with a correction. It does not reply to an
    /// equal record, which would cause an endless exchange.
    pub(in crate::engine) fn on_member_update(
        &mut self,
        update: &MemberUpdate,
        from: &NodeId,
    ) -> Option<NodeId> {
        if self.on_purged_member_record(update, from) {
            return None;
        }
        let member = &update.member;
        let id = member.id.clone();
        let is_inactive = member.status.is_inactive();
        if is_inactive {
            match self.membership.assess_death_report(member, from, self.now) {
                DeathReportVerdict::Believe => {}
                DeathReportVerdict::Check => return self.verify_death(member, from).then_some(id),
                DeathReportVerdict::Ignore => return None,
            }
        }
        let knows_better = |ours: &Member| {
            is_inactive && ours.status == Status::Left && ours.precedence() > member.precedence()
        };
        let ours = self.membership.list().member(&id);
        let corrects = ours.is_some_and(knows_better);
        let inactive_for = Duration::from_secs(u64::from(update.gone_s));
        // Most records of active members are already known.
        if !is_inactive && ours == Some(member) {
            return None;
        }
        self.challenge_outdated_report(member, from);
        if self.membership.is_obsolete_record(member, inactive_for, &self.config.tuning, self.now) {
            return None;
        }
        let should_forward = self.merge_member(member.clone());
        if member.status == Status::Alive && self.membership.list().status(&id) == Some(Status::Down) {
            self.on_disputed_death(&id, from);
        }
        if corrects {
            self.outbox(from).member_records.entry(id.clone()).or_insert(Cause::Correction);
        }
        should_forward.then_some(id)
    }

    /// Handles a report that a member is alive although this node has marked it as down.
    ///
    /// Only the member can resolve this, by refuting the record, so this node sends it the record or dials
    /// it. Nothing is done while the list is changing, because the refutation is then probably in transit.
    fn on_disputed_death(&mut self, id: &NodeId, from: &NodeId) {
        if self.lifecycle != Lifecycle::Running
            || !self.broadcast.throttle.is_member_list_stable(self.throttle_inputs(), self.now)
        {
            return;
        }
        if self.links.preferred(id).is_some() {
            self.outbox(id).member_records.insert(id.clone(), Cause::Correction);
            return;
        }
        self.verify_death_through_peer(id, from);
        if !self.links.is_linked_or_dialling(id) && !self.is_outbound_only() {
            self.dial(DialTarget::Peer(id.clone()), self.now);
        }
    }

    /// Verifies a report that a member is down by probing it. A client node that is connected elsewhere
    /// cannot be probed, so it is suspected instead, which it can refute.
    fn verify_death(&mut self, update: &Member, from: &NodeId) -> bool {
        // The report at least proves that the member was alive in this incarnation.
        let known = Member { status: Status::Alive, ..update.clone() };
        if update.is_client() && self.links.preferred(&update.id).is_none() {
            let accusers = alloc::vec![from.clone()];
            return self.merge_member(Member { status: Status::Suspect, accusers, ..known });
        }
        let should_forward = self.merge_member(known);
        self.probe_reported_down_member(update.clone());
        should_forward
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
        self.status_reports.remove(id);
        self.outboxes.remove(id);
        self.links.forget(id);
        self.divergence.forget(id);
        self.stats.forgotten += 1;
    }

    /// Handles a received record about this node. Returns `true` if it was refuted.
    pub(in crate::engine) fn on_own_record(&mut self, record: Member) -> bool {
        let own = self.membership.own();
        if !self.is_admitted_to_cluster && record.address != own.address {
            self.name_conflict_address.clone_from(&record.address);
        }
        if self.lifecycle != Lifecycle::Running || !record.adds_to(own) {
            return false;
        }
        if record.metadata.version >= own.metadata.version && record.metadata != own.metadata {
            // Peers may have a list that this node never published, so a patch would not correct it.
            self.instance_lists.invalidate(own);
            self.membership.metadata.advance_version_past(record.metadata.version);
            self.broadcast_metadata();
        }
        match self.membership.assess_record_about_self(&record, &self.config.tuning, self.now) {
            OwnRecordVerdict::Known => false,
            OwnRecordVerdict::Lost => {
                self.give_up_name(record.incarnation, record.address);
                false
            }
            OwnRecordVerdict::Refuted { by, was_wronged } => {
                self.stats.refutations += u64::from(was_wronged);
                if record.status == Status::Down {
                    self.membership.mark_all_deaths_unconfirmed();
                }
                self.merge_and_broadcast_member(self.membership.own_record_with_incarnation(by), None)
            }
        }
    }

    /// Replies to a suspicion of this node with its refutation. Strategies without eager broadcast need this,
    /// because the refutation could otherwise reach the peer after its timer has expired.
    pub(in crate::engine) fn refute_suspicion(&mut self, record: &Member, from: &NodeId) {
        let is_refuted =
            record.status == Status::Suspect && self.membership.own().incarnation > record.incarnation;
        if is_refuted && self.lifecycle == Lifecycle::Running && !self.config.tuning.strategy.is_eager() {
            self.outbox(from).member_records.insert(record.id.clone(), Cause::Correction);
        }
    }

    /// Handles a handshake with this node's own name, from this node itself or from another live node.
    /// Returns the reason for closing the link.
    pub(in crate::engine) fn on_own_name_hello(&mut self, greeting: Member, features: u64) -> CloseReason {
        let own = self.membership.own().clone();
        if greeting.generation == own.generation && greeting.address == own.address {
            if own.status == Status::Joining && self.seeds.are_all_self() {
                self.merge_and_broadcast_member(Member { status: Status::Alive, ..own }, None);
            }
            return CloseReason::new(CloseCode::Myself, "a node dialled itself");
        }
        if self.lifecycle != Lifecycle::Running {
            return CloseReason::new(
                CloseCode::GoingAway,
                "this node is leaving; its name will be free soon",
            );
        }
        let Member { incarnation, generation, address, .. } = greeting;
        // An admitted member keeps its name against a joining node. Otherwise the earlier generation wins.
        let gives_up = match (self.is_admitted_to_cluster, features & JOINS != 0) {
            (true, true) => false,
            (false, false) => true,
            _ => (generation, &address) < (own.generation, &own.address),
        };
        if gives_up {
            self.give_up_name(incarnation, address);
        } else {
            self.emit(Event::NameTaken { incarnation, address, kept: true });
        }
        let reason = alloc::format!("the name '{}' is taken; start this node with another --name", own.id);
        CloseReason::new(CloseCode::NameTaken, reason)
    }

    pub(in crate::engine) fn give_up_name(&mut self, incarnation: Incarnation, address: Option<Address>) {
        self.emit(Event::NameTaken { incarnation, address, kept: false });
        // A peer would take `NameTaken` to refer to its own name.
        self.stop(CloseCode::GoingAway, "the node is stopping, because another node has its name");
    }
}
