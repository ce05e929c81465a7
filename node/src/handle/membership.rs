//! Joins a cluster, and lists and removes its members.

use super::node_handle::{NodeHandle, POLL_INTERVAL};
use crate::net::address::{InvalidAddress, OutOfReach, check_reachable_from_seeds, join_address};
use crate::net::discovery;
use crate::runtime::convert;
use crate::runtime::stopped::Stopped;
use rumormill_api::MemberView;
use rumormill_core::{ForgetError, NodeId};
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
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// An error from [`NodeHandle::forget`]. The member list is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ForgetNodeError {
    /// The member is unknown or is not down.
    #[error(transparent)]
    Refused(#[from] ForgetError),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

impl NodeHandle {
    /// Returns all known members, including this node, ordered by name.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn members(&self) -> Result<Vec<MemberView>, Stopped> {
        self.call_driver(|driver| convert::members(&driver.engine, driver.now())).await
    }

    /// Joins the cluster of the node at `url`, and returns the name of the node that responded.
    ///
    /// Returns `None` if there is no response within 5 s. The node then keeps retrying in the background.
    ///
    /// # Errors
    /// Fails if the address is invalid, cannot be resolved or is this node's own, if the seed could not reach
    /// this node, or if this node has stopped.
    pub async fn join(&self, url: &str) -> Result<Option<NodeId>, JoinError> {
        let address = join_address(url)?;
        let seeds = match discovery::seed_host(&address) {
            Some(name) => {
                let found = discovery::resolve_with_system(name.clone()).await;
                found.map_err(|why| JoinError::NoSuchHost { host: name.host, why })?
            }
            None => vec![address],
        };
        if !self.call_driver(|driver| driver.engine.is_outbound_only()).await? {
            check_reachable_from_seeds(&self.0.advertised_address, &seeds)?;
        }
        let addresses = seeds.clone();
        self.call_driver(move |driver| {
            let now = driver.now();
            for address in addresses {
                driver.engine.join(address, now);
            }
        })
        .await?;
        let found = async {
            loop {
                let addresses = seeds.clone();
                let found = self.call_driver(move |driver| {
                    addresses.iter().find_map(|address| driver.engine.found_at(address)).cloned()
                });
                match found.await {
                    Ok(None) => sleep(POLL_INTERVAL).await,
                    Ok(Some(found)) if found == *self.id() => return Err(JoinError::Myself),
                    found => return Ok(found?),
                }
            }
        };
        timeout(JOIN_TIMEOUT, found).await.unwrap_or(Ok(None))
    }

    /// Removes a member that is permanently down from the member lists of all nodes.
    ///
    /// # Errors
    /// Fails if the member is unknown or is not down, or if this node has stopped.
    #[doc(alias = "remove member")]
    pub async fn forget(&self, node: &NodeId) -> Result<(), ForgetNodeError> {
        let node = node.clone();
        let forget = self.call_driver(move |driver| {
            let now = driver.now();
            driver.engine.forget(&node, now)
        });
        Ok(forget.await??)
    }
}
