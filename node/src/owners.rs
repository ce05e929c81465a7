//! Assigns keys to nodes by rendezvous hashing (Thaler and Ravishankar, 1998).
//!
//! When a node joins or leaves, only the keys that it owns move. Ownership is advisory and is not a lock:
//! nodes with different member lists compute different owners.

use crate::cluster::Updates;
use crate::handle::NodeHandle;
use rumormill_api::stopped::Stopped;
use rumormill_api::{MemberView, views};
use rumormill_core::{NodeId, Status};
use std::cmp::Reverse;
use xxhash_rust::xxh3::xxh3_64;

impl NodeHandle {
    /// Returns up to `count` healthy owners of a key, in order of preference. The key need not exist in the
    /// store. Waits until the node is [synced](Self::synced), because its member list may be partial before that.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn owners(&self, key: &str, count: usize) -> Result<Vec<NodeId>, Stopped> {
        self.wait_for_data().await?;
        Ok(owners(key, count, &self.members().await?))
    }

    /// Returns a stream of the results of [`owners`](Self::owners): the current list, followed by every
    /// change.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch_owners(&self, key: &str, count: usize) -> Result<Updates<Vec<NodeId>>, Stopped> {
        let key = key.to_owned();
        self.membership_updates(move |driver| {
            owners(&key, count, &views::members(driver.engine(), driver.now()))
        })
        .await
    }
}

/// Selects up to `count` owners of a key from `members`, in order of preference.
///
/// A suspected member keeps its keys, because most suspicions are refuted. A member without an address, such
/// as a browser client, is never an owner.
pub fn owners(key: &str, count: usize, members: &[MemberView]) -> Vec<NodeId> {
    let is_healthy = |member: &&MemberView| {
        matches!(member.status, Status::Alive | Status::Suspect) && member.address.is_some()
    };
    let mut nodes: Vec<&NodeId> = members.iter().filter(is_healthy).map(|member| &member.id).collect();
    // Nodes of all versions must agree, so this weight function must never change.
    nodes.sort_by_cached_key(|node| (Reverse(xxh3_64(format!("{node}\0{key}").as_bytes())), *node));
    nodes.into_iter().take(count).cloned().collect()
}
