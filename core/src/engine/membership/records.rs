//! Handles received member records, as in SWIM: a record that is new is merged and forwarded, and a suspicion of this node is refuted.
//!
//! Unlike SWIM, the node first verifies a report that a member is down, because its sender may have been partitioned.

use crate::base::record::Record;
use crate::engine::event::Event;
use crate::engine::{Engine, Lifecycle};
use crate::id::{Address, Incarnation, NodeId};
use crate::membership::list::News;
use crate::membership::member::AHEAD_MAX;
use crate::membership::{DeathReportVerdict, InactiveAction, Member, OwnRecordVerdict, Status};
use crate::ordered::Map;
use crate::sort::sort;
use crate::state::State;
use crate::sync::lists::{self, MemberListSyncStep};
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::{Cause, CloseCode, CloseReason, JOINS, MemberUpdate};
use crate::wire::{Compare, Extensions};
use alloc::vec::Vec;

impl<S: State> Engine<S> {
    pub(in crate::engine) fn on_member_records(
        &mut self,
        from: &NodeId,
        records: &[Record<MemberUpdate>],
        extensions: &Extensions,
    ) -> bool {
        // A record that the sender only just accepted may still be too far ahead of this node's clock. It is
        // skipped for now.
        let now = self.now;
        let update = records
            .iter()
            .map(|Record(update)| update)
            .filter(|update| update.member.clock_lead_ms(now) <= AHEAD_MAX);
        let mut denied = false;
        let mut fresh: Vec<NodeId> = Vec::new();
        if let Some(down) = &extensions.down_records {
            let updates: Vec<&MemberUpdate> = update.collect();
            self.on_down_records(from, &updates, &down.unconfirmed_deaths);
        } else {
            for update in update {
                if update.member.id == self.config.id {
                    denied |= self.on_own_record(update.member.clone());
                    self.refute_suspicion(&update.member, from);
                } else {
                    fresh.extend(self.on_member_update(update, from));
                }
            }
        }
        let patchable = self.on_instance_sync(from, records, extensions, &mut fresh);
        // Forward only after merging all records, because each of them can change this node's position on the
        // ring.
        self.broadcast_members(&fresh, &patchable, extensions.forwarding_range_end.as_ref(), Some(from));
        denied || !fresh.is_empty()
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

    /// Performs the next step of a member list comparison.
    pub(in crate::engine) fn on_member_list_comparison(&mut self, from: &NodeId, compare: Compare) {
        let members = self.membership.list();
        let (missing, list) = match compare {
            Compare::Parts(hashes) => {
                (Vec::new(), MemberListSyncStep::for_differing_buckets(members, &hashes))
            }
            Compare::Members { of, parts, hashes } => {
                let (missing, wanted) = lists::diff_member_records(members, usize::from(of), &parts, hashes);
                let request = if wanted.is_empty() { None } else { Some(MemberListSyncStep::Wanted(wanted)) };
                (missing, request)
            }
            Compare::Wanted(mut hashes) => {
                sort(&mut hashes);
                let wanted = members
                    .records_in_buckets(1, &[0])
                    .filter(|(hash, _)| hashes.binary_search(hash).is_ok());
                (wanted.map(|(_, member)| member.id.clone()).collect(), None)
            }
        };
        let outbox = self.outbox(from);
        outbox.member_list_step = list.or(outbox.member_list_step.take());
        for id in missing {
            outbox.member_records.entry(id).or_insert(Cause::Answer);
        }
    }
}
