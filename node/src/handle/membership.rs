//! Joins a cluster, and lists and removes its members.

use super::node_handle::{NodeHandle, POLL_INTERVAL};
use crate::client::{Client, ClientError};
use rumormill_agent::ForgetNodeError;
use rumormill_agent::cluster::identity::Refusal;
use rumormill_agent::observe::{QueryError, member_address};
use rumormill_agent::request::Forget;
use rumormill_api::stopped::Stopped;
use rumormill_api::{MemberView, Role, views};
use rumormill_core::{Address, NodeId};
use rumormill_replica::net::address::{InvalidAddress, OutOfReach, check_reachable_from_seeds, join_address};
use rumormill_replica::start::discovery;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How long a join waits for a response. It allows several round trips and a handshake.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// An error from [`NodeHandle::join`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// The address is invalid.
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    /// The host name could not be resolved.
    #[error("failed to resolve '{host}': {why}; check the name or use an IP address")]
    NoSuchHost {
        /// The host name.
        host: String,
        /// The resolver's error message.
        why: String,
    },
    /// The address belongs to this node.
    #[error("the address belongs to this node; specify another node")]
    Myself,
    /// The seed is on another machine and could not reach this node's advertised address.
    #[error("{0}: start this node with a reachable address (--listen and --advertise)")]
    OutOfReach(#[from] OutOfReach),
    /// The node is a leaf.
    #[error(
        "this node is a leaf, which cannot join a cluster; restart it as a member, with an empty data directory"
    )]
    Leaf,
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
    /// The other node belongs to another cluster, and both clusters have data. See [`NodeHandle::merge_with`].
    #[error(
        "{peer} belongs to another cluster, and both clusters have data; check the address, or restart the misplaced node without \
         its data, or merge the clusters with `rumormill join URL --merge`"
    )]
    OtherCluster {
        /// The name of the other node.
        peer: NodeId,
    },
}

/// The reason that a request to another member's HTTP API failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MemberRequestError {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    NoAddress(QueryError),
    #[error(transparent)]
    Client(#[from] ClientError),
}

impl NodeHandle {
    /// Returns all known members, including this node, ordered by name.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn members(&self) -> Result<Vec<MemberView>, Stopped> {
        self.call_driver(|driver| views::members(driver.engine(), driver.now())).await
    }

    /// Joins the cluster of the node at `url`, and returns the name of the node that responded.
    ///
    /// Returns `None` if there is no response within 5 s. The node then keeps retrying in the background.
    ///
    /// # Errors
    /// Fails if the address is invalid, cannot be resolved or is this node's own, if the seed could not reach
    /// this node, if it belongs to another cluster and both clusters have data, or if this node has stopped.
    pub async fn join(&self, url: &str) -> Result<Option<NodeId>, JoinError> {
        self.join_or_merge(url, false).await
    }

    /// Like [`join`](Self::join), but also merges two clusters that both have data. If a register exists in both, the later
    /// value wins. A merge applies to all nodes of both clusters, and cannot be undone.
    ///
    /// If the call returns `None`, the permission to merge has ended, so repeat it.
    ///
    /// # Errors
    /// Fails as `join` does, except that it accepts another cluster.
    pub async fn merge_with(&self, url: &str) -> Result<Option<NodeId>, JoinError> {
        self.join_or_merge(url, true).await
    }

    async fn join_or_merge(&self, url: &str, is_merge: bool) -> Result<Option<NodeId>, JoinError> {
        if self.is_leaf() {
            return Err(JoinError::Leaf);
        }
        let address = join_address(url)?;
        let seeds = match discovery::seed_host(&address) {
            Some(name) => {
                let found = discovery::resolve_with_system(name.clone()).await;
                found.map_err(|error| JoinError::NoSuchHost { host: name.host, why: error.to_string() })?
            }
            None => vec![address],
        };
        if !self.call_driver(|driver| driver.engine().is_outbound_only()).await? {
            check_reachable_from_seeds(&self.0.advertised_address, &seeds)?;
        }
        let addresses = seeds.clone();
        let start = self.call_agent(move |agent, now| {
            let mut new_seeds = addresses.clone();
            new_seeds.retain(|address| !agent.engine().is_seed(address));
            agent.join(addresses, is_merge, now);
            new_seeds
        });
        let new_seeds = start.await?;
        let found = async {
            loop {
                self.check_join_refusal(seeds.clone(), new_seeds.clone()).await?;
                let addresses = seeds.clone();
                let found = self.call_driver(move |driver| {
                    addresses.iter().find_map(|address| driver.engine().found_at(address)).cloned()
                });
                match found.await {
                    Ok(None) => sleep(POLL_INTERVAL).await,
                    Ok(Some(found)) if found == *self.id() => return Err(JoinError::Myself),
                    found => return Ok(found?),
                }
            }
        };
        let result = timeout(JOIN_TIMEOUT, found).await.unwrap_or(Ok(None));
        // No cluster may use the permission after the operator has learned the outcome.
        self.call_agent(|agent, _| agent.end_join()).await?;
        result
    }

    /// Fails if the join of `seeds` has led to another cluster. The node then stops dialling those that were `new_seeds`.
    async fn check_join_refusal(
        &self,
        seeds: Vec<Address>,
        new_seeds: Vec<Address>,
    ) -> Result<(), JoinError> {
        let check = self.call_agent(move |agent, now| {
            let Some(Refusal { peer, .. }) = agent.join_refusal(&seeds).cloned() else { return Ok(()) };
            for seed in &new_seeds {
                agent.engine_mut(now).forget_seed(seed);
            }
            Err(JoinError::OtherCluster { peer })
        });
        check.await?
    }

    /// Returns a client for the HTTP API of the member `at`, limited to `role`. The API has the same address as
    /// the gossip socket.
    pub(crate) async fn member_client(&self, at: &NodeId, role: Role) -> Result<Client, MemberRequestError> {
        let id = at.clone();
        let known =
            self.call_driver(move |driver| (member_address(driver.engine(), &id), driver.proofs.clone()));
        let (address, proofs) = known.await?;
        let client = match self.url_in_same_process(at) {
            Some(url) => Client::new(url)?,
            None => Client::of_member(address.map_err(MemberRequestError::NoAddress)?.as_str())?,
        };
        Ok(client.meant_for(at).with_proofs(proofs, role))
    }

    /// Returns the URL of a member that runs in this process. Only a demo knows any.
    pub(crate) fn url_in_same_process(&self, member: &NodeId) -> Option<&String> {
        self.0.demo.as_ref()?.urls.get(member)
    }

    /// Removes a member that is permanently down from the member lists of all nodes.
    ///
    /// # Errors
    /// Fails if the member is unknown or is not down, or if this node has stopped.
    #[doc(alias = "remove member")]
    pub async fn forget(&self, node: &NodeId) -> Result<(), ForgetNodeError> {
        self.request(Forget { node: node.clone() }).await
    }
}
