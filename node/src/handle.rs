//! The handle to a running node, with the methods for reading, membership and lifecycle.
//!
//! The handle forwards each call to the driver task. The methods that write to the store are in `write`.

use crate::checks::policy::CheckPolicy;
use crate::history::saver::Rewritten;
use crate::net::address::{InvalidAddress, OutOfReach, check_reach, join_address};
use crate::net::discovery;
use crate::observability::log::LogControl;
use crate::runtime::budget::{Budget, UnsentResponses};
use crate::runtime::convert::{self, Entry, plain};
use crate::runtime::disk::{DiskWatch, FlushError};
use crate::runtime::driver::ExitReason;
use crate::runtime::store_driver::{StoreCaller, StoreDriver, extended_status, status};
use rumormill_api::{EntryView, ExtendedStatus, MemberView, StatusView};
use rumormill_core::engine::{LEAVE_GRACE, SyncState};
use rumormill_core::store::Key;
use rumormill_core::{Address, ConfigError, ForgetError, NodeId, TraceRecord, Tuning};
use serde::de::DeserializeOwned;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

pub use crate::runtime::stopped::Stopped;

/// Maximum number of entries read in one call to the driver, which keeps each call to roughly a millisecond.
pub(crate) const SLICE: usize = 250;

/// Default time limit for a graceful leave. It is half of the 10 s that service managers commonly allow for
/// shutdown.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// How long a join waits for a response. It allows several round trips and a handshake.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// Polling interval while waiting for a join or for readiness.
const JOIN_PAUSE: Duration = Duration::from_millis(20);

/// An error from [`NodeHandle::get_as`].
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The value cannot be deserialised as the requested type.
    #[error("failed to deserialise the value: {0}")]
    Type(#[from] serde_json::Error),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// An error from [`NodeHandle::tune`]. The settings are unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TuneError {
    /// A setting is out of range.
    #[error(transparent)]
    Config(#[from] ConfigError),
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

/// An error from [`NodeHandle::set_log_filter`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// The node was started without a [`LogControl`], so its log filter cannot change.
    #[error("the log filter of this process cannot be changed at run time")]
    Fixed,
    /// The filter is invalid. The message describes the expected syntax.
    #[error("{0}")]
    Filter(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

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

/// A handle to a running node.
///
/// Cloning is cheap, and all clones refer to the same node. Dropping the handles does not stop the node; call
/// [`NodeHandle::shutdown`] for that.
#[derive(Debug, Clone)]
pub struct NodeHandle(pub(crate) Arc<Inner>, Option<Arc<str>>);

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) id: NodeId,
    pub(crate) address: Address,
    pub(crate) local: SocketAddr,
    pub(crate) zone_tag: String,
    pub(crate) requires_seed: bool,
    pub(crate) caller: StoreCaller,
    /// The budget for pages that contain a large set.
    pub(crate) large_pages: Budget,
    pub(crate) unsent_responses: UnsentResponses,
    pub(crate) acceptor: crate::runtime::driver::Acceptor,
    /// The directory of the dashboard's files, or `None` for the embedded dashboard.
    pub(crate) page: Option<std::path::PathBuf>,
    pub(crate) ending: watch::Receiver<Option<ExitReason>>,
    /// `true` once the node has been ready.
    pub(crate) gate: watch::Receiver<bool>,
    pub(crate) served: watch::Receiver<()>,
    pub(crate) disk: Option<DiskWatch>,
    /// `None` if the node has no history file.
    pub(crate) history_rewrites: Option<watch::Receiver<Rewritten>>,
    pub(crate) log: Option<Arc<dyn LogControl>>,
    /// IDs of the service instances that the HTTP API must not change.
    pub(crate) reserved: watch::Sender<Vec<String>>,
    pub(crate) check_policy: CheckPolicy,
    /// Wakes the task that runs the timers and checks of the service instances.
    pub(crate) registry_changed: Notify,
    /// The listen address of the DNS server, once it has started.
    #[cfg(feature = "dns")]
    pub(crate) dns: std::sync::OnceLock<SocketAddr>,
}

impl NodeHandle {
    pub(crate) fn new(inner: Inner) -> Self {
        Self(Arc::new(inner), None)
    }

    /// Returns a handle whose writes the history attributes to the access token called `name`.
    pub(crate) fn with_author(&self, name: Option<&str>) -> Self {
        Self(self.0.clone(), name.map(Arc::from))
    }

    /// Returns the name of the access token to which this handle's writes are attributed.
    pub(crate) fn author(&self) -> Option<Arc<str>> {
        self.1.clone()
    }

    pub(crate) fn zone_tag(&self) -> &str {
        &self.0.zone_tag
    }

    /// Returns the node's name.
    pub fn id(&self) -> &NodeId {
        &self.0.id
    }

    /// Returns the address that the node advertises to its peers. For an outbound-only node, this is the address
    /// that it listens on, which accepts no links.
    pub fn address(&self) -> &Address {
        &self.0.address
    }

    /// Returns the socket address that the node listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.0.local
    }

    /// Returns the base URL of the node's dashboard and HTTP API.
    pub fn url(&self) -> String {
        format!("http://{}", self.0.local)
    }

    /// Returns the node's status.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn status(&self) -> Result<StatusView, Stopped> {
        self.call(|driver| status(driver)).await
    }

    /// Returns [`NodeHandle::status`] together with the fields that were added after version 0.1.1.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn extended_status(&self) -> Result<ExtendedStatus, Stopped> {
        self.call(|driver| extended_status(driver)).await
    }

    /// Returns all known members, including this node, ordered by name.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn members(&self) -> Result<Vec<MemberView>, Stopped> {
        self.call(|driver| convert::members(&driver.engine, driver.now())).await
    }

    /// Returns the value of a key: for example a register's value or a counter's sum. Returns `None` if the
    /// key does not exist or is invalid.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn get(&self, key: &str) -> Result<Option<serde_json::Value>, Stopped> {
        Ok(self.entry(key).await?.map(|entry| entry.value))
    }

    /// Returns the value of a key, deserialised as `T`.
    ///
    /// ```
    /// # use rumormill_node::Node;
    /// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
    /// # let node = Node::builder().listen("127.0.0.1:0").start().await?;
    /// node.set("ports", vec![80, 443]).await?;
    /// assert_eq!(node.get_as::<Vec<u16>>("ports").await?, Some(vec![80, 443]));
    /// # Ok(())
    /// # }
    /// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// Fails if the value cannot be deserialised as `T`, or if the node has stopped.
    pub async fn get_as<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, ReadError> {
        let entry = self.entry_view(key).await?;
        Ok(entry.map(|entry| serde_json::from_str(entry.value.0.get())).transpose()?)
    }

    /// Returns the entry for a key, including its author, timestamp and version.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn entry(&self, key: &str) -> Result<Option<EntryView>, Stopped> {
        Ok(self.entry_view(key).await?.map(plain))
    }

    /// Returns the entry for a key in the form that the HTTP API sends.
    pub(crate) async fn entry_view(&self, key: &str) -> Result<Option<Entry>, Stopped> {
        let Ok(key) = Key::new(key) else { return Ok(None) };
        self.call(move |driver| convert::entry(&driver.engine, &key)).await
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
        let all = match discovery::name(&address) {
            Some(name) => {
                let found = discovery::look_up(name.clone()).await;
                found.map_err(|why| JoinError::NoSuchHost { host: name.host, why })?
            }
            None => vec![address],
        };
        if !self.call(|driver| driver.engine.is_outbound_only()).await? {
            check_reach(&self.0.address, &all)?;
        }
        let asked = all.clone();
        self.call(move |driver| {
            let now = driver.now();
            for address in asked {
                driver.engine.join(address, now);
            }
        })
        .await?;
        let found = async {
            loop {
                let asked = all.clone();
                let found = self.call(move |driver| {
                    asked.iter().find_map(|address| driver.engine.found_at(address)).cloned()
                });
                match found.await {
                    Ok(None) => sleep(JOIN_PAUSE).await,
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
        let forget = self.call(move |driver| {
            let now = driver.now();
            driver.engine.forget(&node, now)
        });
        Ok(forget.await??)
    }

    /// Waits until the node is ready: its first sync is complete, or has made no progress for the
    /// [timeout](crate::NodeBuilder::sync_timeout).
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn ready(&self) -> Result<(), Stopped> {
        // Polling from the start would let a thousand waiting nodes starve the seed that they are waiting for.
        self.gate_opened().await?;
        while self.call(StoreDriver::check_ready).await?.is_err() {
            sleep(JOIN_PAUSE).await;
        }
        Ok(())
    }

    /// Waits until the node is [synced](SyncState::Synced). Unlike [`NodeHandle::ready`], this does not return
    /// while data is missing, so use it between the steps of a rolling update.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn synced(&self) -> Result<(), Stopped> {
        self.gate_opened().await?;
        while self.call(|driver| driver.engine.sync_status().state).await? != SyncState::Synced {
            sleep(JOIN_PAUSE).await;
        }
        Ok(())
    }

    /// Waits until the node is ready, and marks it as synced if it is [incomplete](SyncState::Incomplete).
    /// Returns `true` if it was. Use this only if every node that had the missing data is permanently lost.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn accept_data_loss(&self) -> Result<bool, Stopped> {
        self.gate_opened().await?;
        let accept = self.call(|driver| {
            let now = driver.now();
            driver.engine.accept_data_loss(now)
        });
        accept.await.inspect(|was_incomplete| {
            if *was_incomplete {
                tracing::warn!(node = %self.id(), "an operator accepted the loss of the missing data");
            }
        })
    }

    /// Makes `/readyz` fail from now on, so that load balancers stop sending requests before the node leaves.
    /// The node continues to serve requests.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn drain(&self) -> Result<(), Stopped> {
        self.call(|driver| driver.is_draining = true).await
    }

    /// Leaves the cluster gracefully, within five seconds.
    ///
    /// The node hands off its unreplicated writes to another member and announces that it is leaving. It then
    /// stops gossiping, but still serves reads until [`NodeHandle::shutdown`]. Returns immediately if the
    /// node has already left.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn leave(&self) -> Result<(), Stopped> {
        self.leave_within(LEAVE_MAX).await
    }

    /// Like [`NodeHandle::leave`], but with a custom time limit for handing off a large store.
    /// [`NodeHandle::left_behind`] reports the keys that were not handed off.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn leave_within(&self, limit: Duration) -> Result<(), Stopped> {
        let limit = rumormill_core::Duration::from_micros(limit.as_micros().try_into().unwrap_or(u64::MAX));
        self.call(move |driver| {
            let now = driver.now();
            let grace = LEAVE_GRACE * 5 / 4;
            let handover = limit.as_micros().saturating_sub(grace.as_micros());
            // If the node is already leaving, only wait for it to finish.
            let _ = driver.engine.leave_within(rumormill_core::Duration::from_micros(handover), now);
        })
        .await?;
        match self.left().await {
            ExitReason::ShutDown | ExitReason::Failed => Err(Stopped),
            _ => Ok(()),
        }
    }

    /// Returns the number of keys whose latest write is not known to have been replicated. This applies to a
    /// node that is leaving or has left.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    #[doc(alias = "unreplicated keys")]
    pub async fn left_behind(&self) -> Result<u64, Stopped> {
        self.call(|driver| driver.engine.left_behind()).await
    }

    /// Waits until the node leaves the cluster, loses a name conflict, is shut down or fails, and returns the
    /// reason.
    pub async fn left(&self) -> ExitReason {
        let mut ending = self.0.ending.clone();
        let ended = ending.wait_for(Option::is_some).await;
        // An orderly exit always sets a reason, so a missing one means a failure.
        ended.ok().and_then(|ended| ended.clone()).unwrap_or(ExitReason::Failed)
    }

    /// Returns the settings that can change at run time.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn tuning(&self) -> Result<Tuning, Stopped> {
        self.call(|driver| driver.engine.config().tuning).await
    }

    /// Replaces the settings that can change at run time.
    ///
    /// # Errors
    /// Fails if a setting is out of range or the node has stopped.
    pub async fn tune(&self, tuning: Tuning) -> Result<(), TuneError> {
        Ok(self
            .call(move |driver| {
                let now = driver.now();
                driver.engine.tune(tuning, now)
            })
            .await??)
    }

    /// Returns the current log filter, or `None` if the node was started without a [`LogControl`].
    pub fn log_filter(&self) -> Option<String> {
        self.0.log.as_ref().map(|log| log.filter())
    }

    /// Changes the log filter of the whole process.
    ///
    /// # Errors
    /// Fails if the node was started without a [`LogControl`], if the filter is invalid, or if the node has
    /// stopped.
    pub async fn set_log_filter(&self, filter: &str) -> Result<(), LogError> {
        let log = self.0.log.as_ref().ok_or(LogError::Fixed)?;
        log.set_filter(filter).map_err(LogError::Filter)?;
        self.call(|driver| {
            let always = tracing::enabled!(target: crate::observability::log::TARGET, tracing::Level::DEBUG);
            driver.listener.trace_always(always, &mut driver.engine);
        })
        .await?;
        Ok(())
    }

    /// Returns the node's recent events, oldest first.
    ///
    /// Individual messages are traced only while an observer is connected, for ten seconds after a call to
    /// this method, or while the log level is `debug`.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn trace(&self) -> Result<Vec<TraceRecord>, Stopped> {
        self.call(|driver| {
            let now = driver.now();
            driver.listener.recent(&mut driver.engine, now)
        })
        .await
    }

    /// Stops the node, closes its links and releases its port.
    ///
    /// Call [`NodeHandle::leave`] first for a graceful exit. Otherwise peers mark the node as down and keep
    /// trying to reconnect.
    pub async fn shutdown(&self) {
        if let Some(disk) = &self.0.disk {
            disk.finish().await;
        }
        self.0.caller.stop();
        self.0.caller.ended().await;
        // The sender never sends. It is dropped when the server exits.
        let _ = self.0.served.clone().changed().await;
        if let Some(disk) = &self.0.disk {
            disk.closed().await;
        }
    }

    /// Waits until all of this node's writes so far are on disk. Without this call, a healthy disk receives
    /// them within 100 ms.
    ///
    /// # Errors
    /// Fails if the node has no data directory or the disk write fails. The writes remain in memory and are
    /// still replicated.
    pub async fn flush(&self) -> Result<(), FlushError> {
        self.disk()?.flush().await
    }

    /// Returns the disk state, or an error if the node has no data directory.
    pub(crate) fn disk(&self) -> Result<&DiskWatch, FlushError> {
        self.0.disk.as_ref().ok_or(FlushError::NoDisk)
    }

    /// Resolves when a shutdown has been requested.
    pub(crate) async fn stopping(&self) {
        self.0.caller.stopping().await;
    }

    pub(crate) fn is_gate_open(&self) -> bool {
        *self.0.gate.borrow()
    }

    /// Waits for the gate without a time limit, for calls whose released signature has no error for it.
    pub(crate) async fn gate_opened(&self) -> Result<(), Stopped> {
        let mut gate = self.0.gate.clone();
        tokio::select! {
            biased;
            opened = gate.wait_for(|is_open| *is_open) => opened.map(drop).map_err(|_| Stopped),
            _ = self.left() => Err(Stopped),
        }
    }

    pub(crate) async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        self.0.caller.call(call).await.ok_or(Stopped)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;
    use futures_util::future::{Either, select};
    use rumormill_core::store::{Limits, Value};
    use std::collections::BTreeSet;
    use std::pin::pin;

    async fn start() -> NodeHandle {
        Node::builder().listen("127.0.0.1:0").start().await.expect("the node starts")
    }

    /// Writes `count` values with the same timestamp.
    async fn fill(node: &NodeHandle, count: usize, ttl: Option<rumormill_core::Duration>) {
        let fill = node.call(move |driver| {
            let now = driver.now();
            for number in 0..count {
                let key = Key::new(&format!("k/{number}")).expect("a key");
                let value = Value::json(&number.into()).expect("a value");
                driver.engine.set(&key, value, ttl, now).expect("the write succeeds");
            }
        });
        fill.await.expect("the node is running");
    }

    #[tokio::test]
    async fn listing_many_keys_does_not_block_other_calls() {
        let node = start().await;
        fill(&node, 3 * SLICE, None).await;
        let list = pin!(node.keys(""));
        let status = pin!(node.status());
        let Either::Right((status, list)) = select(list, status).await else {
            panic!("the status call waited for the whole listing");
        };
        let all = 3 * SLICE;
        assert_eq!(status.map(|status| status.store.keys as usize), Ok(all));
        assert_eq!(list.await.map(|entries| entries.len()), Ok(all));
    }

    #[tokio::test]
    async fn mass_expiry_is_interleaved_with_calls() {
        let node = start().await;
        let slice = Limits::default().ended_at_once as usize;
        fill(&node, 20 * slice, Some(rumormill_core::Duration::from_millis(1))).await;
        let mut seen = BTreeSet::new();
        for _ in 0..1_000 {
            seen.insert(node.call(|driver| driver.engine.state().len()).await.expect("the node is running"));
        }
        assert!(seen.len() > 2, "calls are served between expiry batches: {seen:?}");
        assert!(seen.contains(&0), "continuous calls do not starve expiry: {seen:?}");
    }

    #[tokio::test]
    async fn exit_reason_distinguishes_shutdown_from_failure() {
        let stopped = start().await;
        stopped.shutdown().await;
        assert_eq!(stopped.left().await, ExitReason::ShutDown);
        let failed = start().await;
        let outcome = failed.call(|_| panic!("deliberate panic in the driver")).await;
        assert_eq!(outcome, Err::<(), _>(Stopped));
        assert_eq!(failed.left().await, ExitReason::Failed);
        failed.shutdown().await;
    }
}
