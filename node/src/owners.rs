//! Which nodes a key belongs to, by rendezvous hashing (Thaler and Ravishankar 1998). When a node comes or goes, only its
//! own keys move. This is a preference and no lock: nodes that see different members name different owners.

use crate::cluster::Updates;
use crate::convert;
use crate::handle::{NodeHandle, Stopped};
use rumormill_api::MemberView;
use rumormill_core::{NodeId, Status};
use std::cmp::Reverse;
use xxhash_rust::xxh3::xxh3_64;

impl NodeHandle {
    /// Up to `count` healthy nodes for a key, first choice first. The key need not be in the store. Until it is
    /// [ready](Self::ready), a node may know nobody but itself.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn owners(&self, key: &str, count: usize) -> Result<Vec<NodeId>, Stopped> {
        Ok(owners(key, count, &self.members().await?))
    }

    /// The same, now and whenever the list changes.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn watch_owners(&self, key: &str, count: usize) -> Result<Updates<Vec<NodeId>>, Stopped> {
        let key = key.to_owned();
        self.updates(move |driver| owners(&key, count, &convert::members(&driver.engine, driver.now()))).await
    }
}

/// Up to `count` of these members for a key, first choice first. A suspect keeps its keys, because most suspicions are
/// refuted. A member without an address, such as a browser tab, gets none.
pub fn owners(key: &str, count: usize, members: &[MemberView]) -> Vec<NodeId> {
    let is_healthy =
        |it: &&MemberView| matches!(it.status, Status::Alive | Status::Suspect) && it.address.is_some();
    let mut nodes: Vec<&NodeId> = members.iter().filter(is_healthy).map(|member| &member.id).collect();
    // Nodes of all versions must agree, so this weight never changes.
    nodes.sort_by_cached_key(|node| (Reverse(xxh3_64(format!("{node}\0{key}").as_bytes())), *node));
    nodes.into_iter().take(count).cloned().collect()
}
