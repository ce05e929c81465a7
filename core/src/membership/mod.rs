//! Cluster membership: the member list, tags and services, and failure detection.
//!
//! This layer takes the time as an argument and sends no messages.

mod data;
mod absent;
mod inactive;
pub mod instance;
mod instance_limits;
mod check;
pub(crate) mod instance_list;
mod death_reports;
pub(crate) mod detector;
#[doc(hidden)]
pub mod list;
#[doc(hidden)]
pub mod member;
mod load;
pub mod metadata;
mod own_metadata;
mod partners;
mod redial;
mod refused;
mod refutation;
mod suspicion;

pub(crate) use absent::{DIAL_INTERVAL, DIAL_PERIOD};
pub use check::CheckResult;
pub(crate) use data::Membership;
pub(crate) use death_reports::DeathReportVerdict;
pub(crate) use inactive::InactiveAction;
pub use instance::{Instance, TaggedAddress, TtlCheck, Weights};
pub use list::{MemberMap, Members};
pub use member::{Member, OUTBOUND_ONLY_TAG, Status};
pub use metadata::{Health, InvalidMetadata, Metadata, Service, Tags};
pub(crate) use refused::{CONFIRMERS, TRY_EVERY};
pub(crate) use refutation::OwnRecordVerdict;

use crate::config::Tuning;
use crate::id::{Address, Incarnation, NodeId};
use crate::time::{Duration, Instant};
use alloc::vec::Vec;
use data::{AbsentMembers, DeathReports, RefusedDials};
use detector::Detector;
use inactive::InactiveMembers;
use list::{MEMBERS_MAX, News};
use own_metadata::OwnMetadata;
use redial::Redials;

impl Membership {
    /// Creates the state for the node `own`, which already knows the members in `list`.
    pub(crate) fn new(mut own: Member, mut list: Members, now: Instant) -> Self {
        let id = own.id.clone();
        let metadata = OwnMetadata::new(own.role().is_diallable());
        if let Some(before) = list.member(&id).filter(|before| before.precedence() > own.precedence()) {
            // Supersede the record of an earlier generation, which may say that this node is gone.
            own.incarnation = before.incarnation.next();
        }
        list.merge(own);
        let mut membership = Self {
            own_id: id,
            list,
            detector: Detector::default(),
            inactive: InactiveMembers::default(),
            redials: Redials::default(),
            death_reports: DeathReports::default(),
            absent: AbsentMembers::default(),
            refused_dials: RefusedDials::default(),
            metadata,
            name_claim_refuted_with: None,
            last_status_request_target: None,
        };
        for member in membership.list.clone().not_alive() {
            membership.track_status(member, now);
        }
        membership
    }

    /// Shares a record's memory with other engines in this process.
    pub(crate) fn intern_record(&mut self, id: &NodeId, pool: &mut MemberMap) {
        self.list.intern_record(id, pool);
    }

    /// Shares the whole list's memory with other engines in this process.
    pub(crate) fn intern_list(&mut self, pool: &mut MemberMap) {
        self.list.intern_list(pool);
    }

    /// Merges a record. Returns the previous and the resulting record, or `None` if nothing changed.
    pub(crate) fn merge(&mut self, mut record: Member, tuning: &Tuning, now: Instant) -> Option<News> {
        let wrong = self.retract_unconfirmed_death(&mut record);
        let is_back = wrong.is_none();
        let mut news = self.list.merge(record)?;
        news.before = wrong.or(news.before);
        let News { before, after } = &news;
        debug_assert!(
            before.as_ref().is_none_or(|before| before.metadata <= after.metadata),
            "the metadata version never decreases"
        );
        if before.is_none() {
            self.redials.remove(&after.id);
        }
        let was = before.as_ref().map(|before| (before.incarnation, before.status));
        if was != Some((after.incarnation, after.status)) {
            let is_same_run = before.as_ref().is_some_and(|before| before.generation == after.generation);
            let is_later = was.is_some_and(|(was, _)| was < after.incarnation);
            if is_same_run && after.status == Status::Alive && is_later {
                self.detector.on_refuted(&after.id, tuning);
            }
            let was_gone = is_back && before.as_ref().is_some_and(|before| before.status.is_inactive());
            self.update_death_tracking(after, was_gone, now);
            self.clear_refusals_unless_suspect(after);
            self.track_status(after, now);
        } else if after.status == Status::Suspect {
            self.detector.suspicions.set_accuser_count(&after.id, effective_accuser_count(after, &self.list));
        }
        Some(news)
    }

    /// Updates the suspicion timers and the sets of absent and departed members from a record.
    fn track_status(&mut self, member: &Member, now: Instant) {
        if member.id == self.own_id {
            return;
        }
        self.inactive.track_status(&member.id, member.status, now);
        self.update_absent_members(member, now);
        let suspicions = &mut self.detector.suspicions;
        if member.status == Status::Suspect {
            suspicions.begin(&member.id, member.incarnation, now);
            suspicions.set_accuser_count(&member.id, effective_accuser_count(member, &self.list));
        } else {
            suspicions.end(&member.id);
        }
        if !member.status.is_active() {
            self.detector.on_member_inactive(&member.id);
        }
    }

    /// Returns `true` if a received record must be ignored because the member has been purged or is due to
    /// be. See `InactiveMembers::is_obsolete_record`.
    pub(crate) fn is_obsolete_record(
        &mut self,
        received: &Member,
        inactive_for: Duration,
        tuning: &Tuning,
        now: Instant,
    ) -> bool {
        self.inactive.is_obsolete_record(received, inactive_for, &self.list, tuning.forget_us, now)
    }

    /// Returns the actions that are due for inactive members.
    pub(crate) fn actions_due_for_inactive_members(
        &self,
        tuning: &Tuning,
        now: Instant,
    ) -> Vec<InactiveAction> {
        self.inactive.due_actions(&self.list, tuning.forget_us, now)
    }

    /// Returns the member to purge if the list is full and `record` is new.
    ///
    /// This is the member that has been gone longest or, unless `record` is one itself, a browser client.
    pub(crate) fn eviction_candidate(&self, record: &Member) -> Option<NodeId> {
        if self.list.len() < MEMBERS_MAX || self.list.member(&record.id).is_some() {
            return None;
        }
        let oldest = self.inactive.longest_inactive().and_then(|id| self.list.member(id));
        let is_client = |member: &&Member| {
            !member.role().is_replica() && record.role().is_replica() && member.id != self.own_id
        };
        let gone = oldest.filter(|member| member.status.is_inactive());
        gone.or_else(|| self.list.iter().rfind(is_client)).map(|member| member.id.clone())
    }

    /// Removes a member's record. A member that was down is added to the redial list.
    pub(crate) fn purge(&mut self, id: &NodeId) {
        if let Some(member) = self.list.member(id) {
            self.inactive.purge(id, member.incarnation, member.status);
            if !self.own().is_outbound_only() {
                self.redials.add(member);
            }
            self.list.forget(id);
            self.forget_absent(id);
        }
    }

    /// Stops redialling a purged member that has left according to `record`, unless the record is outdated.
    pub(crate) fn cancel_redial(&mut self, record: &Member) {
        let purged = self.redials.get(&record.id).map(|member| member.incarnation);
        if let Some(incarnation) = purged.filter(|purged| *purged <= record.incarnation) {
            self.redials.remove(&record.id);
            self.inactive.purge(&record.id, incarnation, Status::Left);
        }
    }

    /// Returns the incarnation in which the member left or was removed, even if it has been purged since.
    pub(crate) fn leave_incarnation(&self, id: &NodeId) -> Option<Incarnation> {
        let listed = self.list.member(id).map(|member| (member.incarnation, member.status));
        let (incarnation, status) = listed.or_else(|| self.inactive.purged_record(id))?;
        (status == Status::Left).then_some(incarnation)
    }

    /// Returns the last incarnation of a purged member.
    pub(crate) fn purged_incarnation(&self, id: &NodeId) -> Option<Incarnation> {
        self.inactive.purged_record(id).map(|(incarnation, _)| incarnation)
    }

    /// Returns `true` if the node is a member or is remembered as a purged one.
    pub(crate) fn is_listed_or_purged(&self, id: &NodeId) -> bool {
        self.list.member(id).is_some()
            || self.inactive.purged_record(id).is_some()
            || self.redials.get(id).is_some()
    }

    /// Returns the address at which to dial a member, including a purged member on the redial list.
    pub(crate) fn address(&self, id: &NodeId) -> Option<Address> {
        let member = self.list.member(id).or_else(|| self.redials.get(id))?;
        member.address.clone().filter(|_| !member.has_retired())
    }

    /// Handles a handshake from a member that was purged.
    ///
    /// Unless the handshake has a later incarnation than the purged record, this returns a `Down` record. The
    /// member then refutes it, which makes other nodes accept the member again too.
    pub(crate) fn on_purged_member_hello(&mut self, greeting: &Member) -> Option<Member> {
        if self.list.member(&greeting.id).is_some() {
            return None;
        }
        let incarnation = self.inactive.remove_purged_record(&greeting.id)?;
        let is_past = incarnation >= greeting.incarnation;
        is_past.then(|| Member { incarnation, status: Status::Down, ..greeting.clone() })
    }
}

/// Returns the number of accusers that determines the timeout of a suspicion. Only its hubs can reach an
/// outbound-only member, so their agreement is a full confirmation.
fn effective_accuser_count(suspect: &Member, members: &Members) -> usize {
    let mut hubs = suspect.hubs();
    hubs.retain(|hub| members.is_active(hub));
    if !hubs.is_empty() && hubs.iter().all(|hub| suspect.accusers.contains(hub)) {
        return member::ACCUSERS_MAX;
    }
    suspect.accusers.len()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::Generation;
    use crate::rng::Rng;
    use alloc::format;

    /// The initial list, saved or copied from another node, may say that this node has left.
    #[test]
    fn own_record_supersedes_an_earlier_generation() {
        let member = |status| Member::new(NodeId::new("a").expect("valid"), Generation(1), status, None);
        let before = Member { incarnation: Incarnation(9), ..member(Status::Left) };
        let known = [before].into_iter().collect();
        let membership = Membership::new(member(Status::Alive), known, Instant::ZERO);
        assert_eq!(membership.own().status, Status::Alive);
        assert_eq!(membership.list().active_count(), 1);
        assert_eq!(membership.suspects_to_probe(&mut Rng::new(1)), []);
    }

    #[test]
    fn full_list_evicts_a_client_only_for_a_node_with_an_address() {
        let member = |name: &str, address: Option<&str>| {
            let address = address.map(|address| Address::new(address).expect("valid"));
            Member::new(NodeId::new(name).expect("valid"), Generation(1), Status::Alive, address)
        };
        let pages = (1..MEMBERS_MAX).map(|number| member(&format!("tab-{number}"), None));
        let membership = Membership::new(member("a", Some("ws://a/")), pages.collect(), Instant::ZERO);
        assert_eq!(membership.list().len(), MEMBERS_MAX);
        assert_eq!(membership.eviction_candidate(&member("tab-new", None)), None);
        assert_eq!(
            membership.eviction_candidate(&member("tab-1", None)),
            None,
            "the member is already listed"
        );
        let gone = membership.eviction_candidate(&member("b", Some("ws://b/"))).expect("a client is evicted");
        assert!(gone.as_str().starts_with("tab-"));
    }
}
