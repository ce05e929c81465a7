//! The connections to members, and the estimates of their clocks, that the frequent queries of one observer reuse.

use crate::client::Client;
use rumormill_agent::observe::ClockOffsetEstimate;
use rumormill_core::NodeId;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::time::Instant;

/// Maximum number of members. The dashboard polls 24, and the selected one.
const MEMBERS_MAX: usize = 32;

/// Time after which the connections to a member are replaced, and its clock is read again. It is shorter than the time after
/// which a node closes an idle connection, and limits how long a connection outlives a change of the cluster key.
const LIFETIME: Duration = Duration::from_secs(20);

/// The assumed difference between the rates of two clocks, in microseconds per second. NTP assumes the same.
const DRIFT_US_PER_S: u64 = 15;

/// Clones share the entries.
#[derive(Debug, Clone, Default)]
pub(in crate::http) struct MemberCache(Arc<Mutex<BTreeMap<NodeId, CachedMember>>>);

#[derive(Debug, Clone)]
pub(super) struct CachedMember {
    pub(super) client: Client,
    clock: Option<ClockOffsetEstimate>,
    created_at: Instant,
}

impl CachedMember {
    /// Returns the estimate of the member's clock. Its error grows with its age.
    pub(super) fn clock(&self) -> Option<ClockOffsetEstimate> {
        let mut clock = self.clock?;
        clock.error_bound_us += self.created_at.elapsed().as_secs() * DRIFT_US_PER_S;
        Some(clock)
    }
}

impl MemberCache {
    pub(super) fn get(&self, member: &NodeId) -> Option<CachedMember> {
        let mut members = self.lock();
        members.retain(|_, cached| cached.created_at.elapsed() < LIFETIME);
        members.get(member).cloned()
    }

    /// Returns a new entry, and keeps it unless the cache is full.
    pub(super) fn insert(&self, member: &NodeId, client: Client) -> CachedMember {
        let cached = CachedMember { client, clock: None, created_at: Instant::now() };
        let mut members = self.lock();
        if members.len() < MEMBERS_MAX {
            members.insert(member.clone(), cached.clone());
        }
        cached
    }

    pub(super) fn record_clock(&self, member: &NodeId, clock: ClockOffsetEstimate) {
        if let Some(cached) = self.lock().get_mut(member) {
            cached.clock = Some(clock);
        }
    }

    /// Forgets a member after a failed request. It may have restarted with another address or version.
    pub(super) fn remove(&self, member: &NodeId) {
        self.lock().remove(member);
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, CachedMember>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
