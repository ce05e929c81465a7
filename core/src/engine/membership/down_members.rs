//! Anti-entropy for the records of members that are down.
//!
//! The comparison of member lists ignores these records, so it does not reliably deliver them to a node that
//! started after the failure. A summary therefore carries a separate hash of them. If only that hash differs, the
//! receiver responds with its `Down` records.
//!
//! These records only fill gaps: they never mark an active member as down, and they are not broadcast. That makes it
//! safe to include the records that the sender doubts because it was partitioned. The receiver doubts them too.

use crate::base::record::Record;
use crate::engine::Engine;
use crate::engine::send::OutgoingMessage;
use crate::id::NodeId;
use crate::membership::{Member, Status};
use crate::sort::sort_by;
use crate::state::State;
use crate::sync::Hashes;
use crate::sync::lists::FRAME_BYTES;
use crate::transport::limiter::Purpose;
use crate::wire::{self, Cause, DownRecords, MemberUpdate, Message};
use alloc::vec::Vec;

/// Number of rounds before a node responds to the same hash again. A difference can last for hours if nodes purge
/// members at different times.
const REPEAT_ROUNDS: u64 = 8;

#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct DownRecordsExchange {
    last_response: Option<DownRecordsResponse>,
}

/// A node's latest response to a differing hash.
#[derive(Debug, Clone, Copy)]
struct DownRecordsResponse {
    sent_in_round: u64,
    /// The peer's hash.
    peer_down_members_hash: u32,
}

impl<S: State> Engine<S> {
    /// Handles the hash of the `Down` records of a peer that lists the same active members as this node.
    pub(in crate::engine) fn on_down_members_hash(&mut self, from: &NodeId, hash: u32) {
        let ours = self.membership.list().down_members_hash();
        // No round selects an outbound-only peer, so it sees this node's hash only in a response.
        let needs_summary = hash != 0 && self.links.is_outbound_only(from);
        if ours == hash || (ours == 0 && !needs_summary) || !self.exchanges_down_records(from) {
            return;
        }
        let round = self.stats.rounds;
        if let Some(last) = self.down_records.last_response {
            let pause = if last.peer_down_members_hash == hash { REPEAT_ROUNDS } else { 1 };
            if round < last.sent_in_round + pause {
                return;
            }
        }
        if needs_summary {
            self.outbox(from).queue_summary(Hashes::MembersOnly, Cause::Answer);
        }
        let records = self.down_records_for_frame();
        if records.is_empty() || self.send_down_records(from, records) {
            self.down_records.last_response =
                Some(DownRecordsResponse { sent_in_round: round, peer_down_members_hash: hash });
        }
    }

    /// Merges the records with which a peer has responded to this node's hash.
    pub(in crate::engine) fn on_down_records(
        &mut self,
        from: &NodeId,
        updates: &[&MemberUpdate],
        doubted: &[NodeId],
    ) {
        if !self.exchanges_down_records(from) {
            return;
        }
        let mut corrections = Vec::new();
        for update in updates {
            match self.superseding_leave_record(&update.member) {
                Some(departure) => corrections.push(Record(departure)),
                None => self.merge_down_record(update, doubted.contains(&update.member.id)),
            }
        }
        if !corrections.is_empty() {
            self.send_down_records(from, corrections);
        }
    }

    pub(in crate::engine) fn exchanges_down_records(&self, peer: &NodeId) -> bool {
        self.lifecycle.is_running()
            && self.role().may_report_on_members()
            && self.role_of(peer).may_report_on_members()
            && self.links.preferred(peer).is_some()
    }

    /// Returns as many `Down` records as fit in a frame. They start at a random member, so that repeated responses
    /// deliver all of them.
    fn down_records_for_frame(&mut self) -> Vec<Record<MemberUpdate>> {
        let members = self.membership.list();
        let start = self.rng.below(members.len() as u64) as usize;
        let rotated = members.iter().skip(start).chain(members.iter().take(start));
        let mut records = Vec::new();
        let mut bytes = 0;
        for member in rotated.filter(|member| member.is_down_full_node()) {
            records.push(Record(self.to_member_update(member)));
            bytes += wire::update_bytes_max(member);
            if bytes >= FRAME_BYTES {
                break;
            }
        }
        sort_by(&mut records, |Record(a), Record(b)| a.member.id.cmp(&b.member.id));
        records
    }

    /// Sends records to a peer. Returns `false` if the link is busy or the rate limiter denies it. A later
    /// summary then repeats the exchange.
    fn send_down_records(&mut self, peer: &NodeId, records: Vec<Record<MemberUpdate>>) -> bool {
        let Some(link) = self.links.preferred(peer) else { return false };
        let is_busy = self.links.get(link).is_none_or(|link| link.is_busy());
        if is_busy || !self.outboxes.take_limiter_token(Purpose::Repair, self.now) {
            return false;
        }
        let ids = records.iter().map(|Record(update)| &update.member.id);
        let doubted = ids.filter(|id| self.membership.is_death_unconfirmed(id)).cloned().collect();
        let instances = self.attach_instance_sync(peer, None, &records);
        let mut next = OutgoingMessage::new(Message::Members { records, compare: None }, Cause::Answer);
        next.extensions.instances = instances;
        next.extensions.down_records = Some(DownRecords { unconfirmed_deaths: doubted });
        self.send_message(link, peer, next);
        true
    }

    /// Returns a record that supersedes a peer's `Down` record, if the member has left or was removed.
    fn superseding_leave_record(&self, record: &Member) -> Option<MemberUpdate> {
        let incarnation = self.membership.leave_incarnation(&record.id)?;
        if record.status != Status::Down || incarnation < record.incarnation {
            return None;
        }
        if let Some(listed) = self.membership.list().member(&record.id) {
            return Some(self.to_member_update(listed));
        }
        // This node has purged the member, and this age makes the peer purge it too.
        let forget_s = self.config.tuning.forget_us.as_micros().div_ceil(1_000_000);
        let member = Member { incarnation, status: Status::Left, ..record.clone() };
        Some(MemberUpdate { member, gone_s: u32::try_from(forget_s).unwrap_or(u32::MAX) })
    }

    fn merge_down_record(&mut self, update: &MemberUpdate, is_death_unconfirmed: bool) {
        let record = &update.member;
        let ours = self.membership.list().member(&record.id);
        if !record.status.is_inactive() || ours.is_some_and(|ours| !ours.status.is_inactive()) {
            return;
        }
        let is_newer = ours.is_none_or(|ours| record.precedence() > ours.precedence());
        if self.is_obsolete_update(update) {
            return;
        }
        self.merge_member(record.clone());
        if is_newer && is_death_unconfirmed {
            self.membership.mark_death_unconfirmed(&record.id);
        }
    }
}
