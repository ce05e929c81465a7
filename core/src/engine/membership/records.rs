//! Handles received member records, as in SWIM: a record that is new is merged and forwarded, and a suspicion of this node is refuted.
//!
//! Unlike SWIM, the node first verifies a report that a member is down, because its sender may have been partitioned.

use crate::base::record::Record;
use crate::base::role::PeerRole;
use crate::engine::Engine;
use crate::hash::StateHash;
use crate::id::NodeId;
use crate::membership::list::{MEMBERS_MAX, is_valid_bucket_count};
use crate::membership::member::AHEAD_MAX;
use crate::membership::{DeathReportVerdict, Member, OwnRecordVerdict, Status};
use crate::sort::sort;
use crate::state::State;
use crate::sync::lists::{self, MemberListSyncStep, RECORDS_MAX};
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::{Cause, CloseReason, Compare, Extensions, MemberUpdate, SyncFlag};
use alloc::vec::Vec;

impl<S: State> Engine<S> {
    /// Handles a `Members` message. Returns `true` if it contained anything new.
    pub(in crate::engine) fn on_members(
        &mut self,
        from: &NodeId,
        mut records: Vec<Record<MemberUpdate>>,
        compare: Option<Compare>,
        extensions: &Extensions,
        now: Instant,
    ) -> Result<bool, CloseReason> {
        if !self.role_of(from).may_report_on_members() {
            records.retain(|Record(update)| {
                update.member.id == *from && update.member.role() == PeerRole::BrowserClient
            });
        }
        let is_impossible =
            |Record(update): &Record<MemberUpdate>| update.member.clock_lead_ms(now) > 2 * AHEAD_MAX;
        if !compare.as_ref().is_none_or(is_valid_comparison)
            || records.len() > RECORDS_MAX
            || records.iter().any(is_impossible)
        {
            return Err(CloseReason::exceeds_limits());
        }
        let is_new = self.on_member_records(from, &records, extensions);
        if let Some(compare) = compare {
            self.on_member_list_comparison(from, compare);
        }
        Ok(is_new)
    }

    /// Merges and forwards member records. Returns `true` if any of them was new.
    fn on_member_records(
        &mut self,
        from: &NodeId,
        records: &[Record<MemberUpdate>],
        extensions: &Extensions,
    ) -> bool {
        // A record that the sender only just accepted may still be too far ahead of this node's clock. It is
        // skipped for now.
        let now = self.now;
        let updates = records
            .iter()
            .map(|Record(update)| update)
            .filter(|update| update.member.clock_lead_ms(now) <= AHEAD_MAX);
        let mut has_refuted = false;
        let mut fresh: Vec<NodeId> = Vec::new();
        if let Some(down) = &extensions.down_records {
            let updates: Vec<&MemberUpdate> = updates.collect();
            self.on_down_records(from, &updates, &down.unconfirmed_deaths);
        } else {
            for update in updates {
                if update.member.id == self.config.id {
                    has_refuted |= self.on_own_record(update.member.clone());
                    self.refute_suspicion(&update.member, from);
                } else if self.on_member_update(update, from) {
                    fresh.push(update.member.id.clone());
                }
            }
        }
        let patchable = self.on_instance_sync(from, records, extensions, &mut fresh);
        // Forward only after merging all records, because each of them can change this node's position on the
        // ring.
        self.broadcast_members(&fresh, &patchable, extensions.forwarding_range_end.as_ref(), Some(from));
        has_refuted || !fresh.is_empty()
    }

    /// Handles a record about a third member. Returns `true` if the record should be forwarded.
    fn on_member_update(&mut self, update: &MemberUpdate, from: &NodeId) -> bool {
        if self.on_purged_member_record(update, from) {
            return false;
        }
        if !update.member.status.is_inactive() {
            return self.on_running_member_record(update, from);
        }
        match self.membership.assess_death_report(&update.member, from, self.now) {
            DeathReportVerdict::Believe => self.accept_death_report(update, from),
            DeathReportVerdict::Check => self.verify_death(&update.member, from),
            DeathReportVerdict::Ignore => false,
        }
    }

    /// Merges the record of a member that is neither down nor has left. Returns `true` if it should be forwarded.
    fn on_running_member_record(&mut self, update: &MemberUpdate, from: &NodeId) -> bool {
        let member = &update.member;
        // Most of these records are already known.
        if self.membership.list().member(&member.id) == Some(member) {
            return false;
        }
        self.challenge_outdated_report(member, from);
        if self.is_obsolete_update(update) {
            return false;
        }
        let should_forward = self.merge_member(member.clone());
        if member.status == Status::Alive && self.membership.list().status(&member.id) == Some(Status::Down) {
            self.on_disputed_death(&member.id, from);
        }
        should_forward
    }

    /// Merges a `Down` or `Left` record. Returns `true` if it should be forwarded.
    ///
    /// List comparison ignores such members. If this node has a newer `Left` record, it therefore replies with a
    /// correction. It does not reply to an equal record, which would cause an endless exchange.
    fn accept_death_report(&mut self, update: &MemberUpdate, from: &NodeId) -> bool {
        if self.is_obsolete_update(update) {
            return false;
        }
        let member = &update.member;
        let ours = self.membership.list().member(&member.id);
        let has_newer_leave =
            ours.is_some_and(|ours| ours.status == Status::Left && ours.precedence() > member.precedence());
        let should_forward = self.merge_member(member.clone());
        if has_newer_leave {
            self.outbox(from).member_records.entry(member.id.clone()).or_insert(Cause::Correction);
        }
        should_forward
    }

    /// Returns `true` if the record must be ignored, because its member has been purged or is due to be.
    pub(super) fn is_obsolete_update(&mut self, update: &MemberUpdate) -> bool {
        let inactive_for = Duration::from_secs(u64::from(update.gone_s));
        self.membership.is_obsolete_record(&update.member, inactive_for, &self.config.tuning, self.now)
    }

    /// Handles a report that a member is alive although this node has marked it as down.
    ///
    /// Only the member can resolve this, by refuting the record, so this node sends it the record or dials
    /// it. Nothing is done while the list is changing, because the refutation is then probably in transit.
    fn on_disputed_death(&mut self, id: &NodeId, from: &NodeId) {
        if !self.lifecycle.is_running()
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
    fn on_own_record(&mut self, record: Member) -> bool {
        let own = self.membership.own();
        self.admission.on_own_record(&record, own);
        if !self.lifecycle.is_running() || !record.adds_to(own) {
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
    fn refute_suspicion(&mut self, record: &Member, from: &NodeId) {
        let is_refuted =
            record.status == Status::Suspect && self.membership.own().incarnation > record.incarnation;
        if is_refuted && self.lifecycle.is_running() && !self.config.tuning.strategy.is_eager() {
            self.outbox(from).member_records.insert(record.id.clone(), Cause::Correction);
        }
    }

    /// Handles the hash of the member list in a peer's summary, and starts a comparison if it differs.
    pub(in crate::engine) fn on_member_list_hash(
        &mut self,
        from: &NodeId,
        hash: StateHash,
        extensions: &Extensions,
        now: Instant,
    ) {
        if hash == self.membership.list().hash() {
            if extensions.first_sync_flag == SyncFlag::SYNCED
                && self.role_of(from).replicates_instance_lists()
            {
                self.instance_lists.drop_targets_of_unknown_members(self.membership.list());
            }
            self.on_down_members_hash(from, extensions.down_members_hash);
        } else if !self.leaves_member_lists_to_hubs()
            && self.broadcast.throttle.should_send_member_list(from, self.throttle_inputs(), now)
        {
            self.outbox(from).member_list_step = Some(MemberListSyncStep::Parts);
        }
    }

    /// Performs the next step of a member list comparison.
    fn on_member_list_comparison(&mut self, from: &NodeId, compare: Compare) {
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

fn is_valid_comparison(compare: &Compare) -> bool {
    match compare {
        Compare::Parts(hashes) => is_valid_bucket_count(hashes.len()),
        Compare::Members { of, parts, hashes } => {
            is_valid_bucket_count(usize::from(*of)) && parts.is_sorted() && hashes.len() <= MEMBERS_MAX
        }
        Compare::Wanted(hashes) => hashes.len() <= MEMBERS_MAX,
    }
}
