//! The handle to a running node: reading, watching, joining, leaving. Cheap to
//! clone. It asks the driver; it holds no state of its own. Writing has a room
//! of its own (`write`).

use crate::address::{InvalidAddress, OutOfReach, check_reach, join_address};
use crate::convert::{self, Entry, plain};
use crate::discovery;
use crate::disk::{DiskWatch, FlushError};
use crate::driver::ExitReason;
use crate::log::LogControl;
use crate::store_driver::{StoreCaller, StoreDriver, extended_status, status};
use rumormill_api::{EntryView, ExtendedStatus, MemberView, StatusView};
use rumormill_core::engine::{LEAVE_GRACE, SyncState};
use rumormill_core::store::Key;
use rumormill_core::{Address, ConfigError, ForgetError, NodeId, TraceRecord, Tuning};
use serde::de::DeserializeOwned;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

pub use crate::stopped::Stopped;

/// Most entries that are read at one go. A guess: a millisecond.
pub(crate) const SLICE: usize = 250;

/// How long a node may take to leave. A guess: half of what systems give a service to stop.
const LEAVE_MAX: Duration = Duration::from_secs(5);

/// How long a join waits for somebody to answer. A guess: several round trips and a handshake.
const JOIN_TIMEOUT: Duration = Duration::from_secs(5);

/// How often it looks.
const JOIN_PAUSE: Duration = Duration::from_millis(20);

/// Why a value was not read.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// It is none of the type that was asked for.
    #[error("the value is of another type: {0}")]
    Type(#[from] serde_json::Error),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Why the tuning was not changed. Nothing changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum TuneError {
    /// A number is outside its limits.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Why a member was not forgotten. Nothing changed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ForgetNodeError {
    /// There is no such member, or it is not down.
    #[error(transparent)]
    Refused(#[from] ForgetError),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Why the log was not changed. Nothing changed.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum LogError {
    /// This process has a log that does not change.
    #[error("what this process logs is fixed at its start")]
    Fixed,
    /// The text is no filter; says what would be one.
    #[error("{0}")]
    Filter(String),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// Why no join was tried.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum JoinError {
    /// The text is no address.
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    /// The address names a host that is not known.
    #[error("'{host}' cannot be looked up: {why}; check the name, or give the node's number")]
    NoSuchHost {
        /// The host.
        host: String,
        /// What the system said.
        why: String,
    },
    /// The address is this node's own.
    #[error("that is this very node; name another one")]
    Myself,
    /// The other node is on another machine, and could not reach this one.
    #[error("{0}: start this one with an address that it can reach (--listen and --advertise)")]
    OutOfReach(#[from] OutOfReach),
    /// The node has stopped.
    #[error(transparent)]
    Stopped(#[from] Stopped),
}

/// A running node. Clones are handles to the same one; dropping them does not
/// stop it.
#[derive(Debug, Clone)]
pub struct NodeHandle(pub(crate) Arc<Inner>);

#[derive(Debug)]
pub(crate) struct Inner {
    pub(crate) id: NodeId,
    pub(crate) address: Address,
    pub(crate) local: SocketAddr,
    pub(crate) zone_tag: String,
    pub(crate) caller: StoreCaller,
    pub(crate) acceptor: crate::driver::Acceptor,
    /// The folder of its page, if that is not built in.
    pub(crate) page: Option<std::path::PathBuf>,
    pub(crate) ending: watch::Receiver<Option<ExitReason>>,
    /// `true` once the node has been ready.
    pub(crate) gate: watch::Receiver<bool>,
    pub(crate) served: watch::Receiver<()>,
    pub(crate) disk: Option<DiskWatch>,
    pub(crate) log: Option<Arc<dyn LogControl>>,
    /// The services that no request may change.
    pub(crate) reserved: watch::Sender<Vec<String>>,
    /// Where its name server listens.
    #[cfg(feature = "dns")]
    pub(crate) dns: std::sync::OnceLock<SocketAddr>,
}

impl NodeHandle {
    pub(crate) fn new(inner: Inner) -> Self {
        Self(Arc::new(inner))
    }

    pub(crate) fn zone_tag(&self) -> &str {
        &self.0.zone_tag
    }

    /// The node's name.
    pub fn id(&self) -> &NodeId {
        &self.0.id
    }

    /// Where other nodes dial it.
    pub fn address(&self) -> &Address {
        &self.0.address
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.0.local
    }

    /// The URL of its dashboard and API.
    pub fn url(&self) -> String {
        format!("http://{}", self.0.local)
    }

    /// The node, as it sees itself.
    ///
    /// # Errors
    /// When it has stopped.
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

    /// All members that the node knows, itself included, by name.
    ///
    /// # Errors
    /// When it has stopped.
    pub async fn members(&self) -> Result<Vec<MemberView>, Stopped> {
        self.call(|driver| convert::members(&driver.engine, driver.now())).await
    }

    /// The entries whose key starts with `prefix`, by key.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn keys(&self, prefix: &str) -> Result<Vec<EntryView>, Stopped> {
        Ok(self.page(prefix, None, usize::MAX).await?.0.into_iter().map(plain).collect())
    }

    /// Entries as [`NodeHandle::keys`], beginning after a key, and where to go on if there are more than `limit`. They are
    /// read a slice at a time, and gossip goes on in between: what changes meanwhile may be read as before or after.
    pub(crate) async fn page(
        &self,
        prefix: &str,
        mut after: Option<String>,
        limit: usize,
    ) -> Result<(Vec<Entry>, Option<String>), Stopped> {
        let mut all = Vec::new();
        loop {
            let (prefix, most) = (prefix.to_owned(), SLICE.min(limit - all.len()));
            let slice =
                self.call(move |driver| convert::page(&driver.engine, &prefix, after.as_deref(), most));
            let (entries, next) = slice.await?;
            all.extend(entries);
            if next.is_none() || all.len() >= limit {
                return Ok((all, next));
            }
            after = next;
        }
    }

    /// The value under a key: a register's, or a counter's sum. None if there
    /// is none; text that can be no key never has one.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn get(&self, key: &str) -> Result<Option<serde_json::Value>, Stopped> {
        Ok(self.entry(key).await?.map(|entry| entry.value))
    }

    /// The value under a key, as a type of the program's own.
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
    /// When the value is no `T`, or the node has stopped.
    pub async fn get_as<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, ReadError> {
        let entry = self.entry_told(key).await?;
        Ok(entry.map(|entry| serde_json::from_str(entry.value.0.get())).transpose()?)
    }

    /// What stands under a key, with who wrote it and when.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn entry(&self, key: &str) -> Result<Option<EntryView>, Stopped> {
        Ok(self.entry_told(key).await?.map(plain))
    }

    /// The same, as it is told over HTTP.
    pub(crate) async fn entry_told(&self, key: &str) -> Result<Option<Entry>, Stopped> {
        let Ok(key) = Key::new(key) else { return Ok(None) };
        self.call(move |driver| convert::entry(&driver.engine, &key)).await
    }

    /// Asks another node to let this one in, and returns who answered. None if nobody has for 5 s: then it goes on asking
    /// until somebody does.
    ///
    /// # Errors
    /// When the text is no address or names no known host, or the node has stopped.
    pub async fn join(&self, url: &str) -> Result<Option<NodeId>, JoinError> {
        let address = join_address(url)?;
        let all = match discovery::name(&address) {
            Some(name) => {
                let found = discovery::look_up(name.clone()).await;
                found.map_err(|why| JoinError::NoSuchHost { host: name.host, why })?
            }
            None => vec![address],
        };
        check_reach(&self.0.address, &all)?;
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

    /// Lets all nodes forget a member that is down and will not come back.
    ///
    /// # Errors
    /// When there is no such member, or it is not down, or this node has stopped.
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
    /// When the node has stopped.
    pub async fn ready(&self) -> Result<(), Stopped> {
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

    /// Says that nobody should send new work here, because the node will leave: `/readyz` answers so from now on. It still
    /// does what it is asked.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn drain(&self) -> Result<(), Stopped> {
        self.call(|driver| driver.is_draining = true).await
    }

    /// Hands over to another member what only this node has, says goodbye to the cluster, and comes back when it is said,
    /// within five seconds. The node then gossips no more, but still answers questions until [`NodeHandle::shutdown`]. A
    /// node that has left already returns at once.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn leave(&self) -> Result<(), Stopped> {
        self.leave_within(LEAVE_MAX).await
    }

    /// The same, with as much time as it takes to hand over a large store. [`NodeHandle::left_behind`] says what was not
    /// taken.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn leave_within(&self, limit: Duration) -> Result<(), Stopped> {
        let limit = rumormill_core::Duration::from_micros(limit.as_micros().try_into().unwrap_or(u64::MAX));
        self.call(move |driver| {
            let (now, goodbye) = (driver.now(), LEAVE_GRACE * 5 / 4);
            let handover = limit.as_micros().saturating_sub(goodbye.as_micros());
            // Leaving already: then there is only the wait.
            let _ = driver.engine.leave_within(rumormill_core::Duration::from_micros(handover), now);
        })
        .await?;
        match self.left().await {
            ExitReason::ShutDown | ExitReason::Failed => Err(Stopped),
            _ => Ok(()),
        }
    }

    /// How many of its keys nobody else is known to have, of a node that leaves or has left.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn left_behind(&self) -> Result<u64, Stopped> {
        self.call(|driver| driver.engine.left_behind()).await
    }

    /// Comes back when the node has left its cluster, had to give up its name
    /// to another, has been shut down, or has failed, and says which.
    pub async fn left(&self) -> ExitReason {
        let mut ending = self.0.ending.clone();
        let ended = ending.wait_for(Option::is_some).await;
        // Whoever ends in order says how.
        ended.ok().and_then(|ended| ended.clone()).unwrap_or(ExitReason::Failed)
    }

    /// What may change while the node runs, as it is now.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn tuning(&self) -> Result<Tuning, Stopped> {
        self.call(|driver| driver.engine.config().tuning).await
    }

    /// Changes what may change while the node runs.
    ///
    /// # Errors
    /// When a number is outside its limits, or the node has stopped.
    pub async fn tune(&self, tuning: Tuning) -> Result<(), TuneError> {
        Ok(self
            .call(move |driver| {
                let now = driver.now();
                driver.engine.tune(tuning, now)
            })
            .await??)
    }

    /// What is logged now; none if nobody was named who decides that.
    pub fn log_filter(&self) -> Option<String> {
        self.0.log.as_ref().map(|log| log.filter())
    }

    /// Changes what is logged, in the whole process.
    ///
    /// # Errors
    /// When nobody was named who decides that, or the text is no filter.
    pub async fn set_log_filter(&self, filter: &str) -> Result<(), LogError> {
        let log = self.0.log.as_ref().ok_or(LogError::Fixed)?;
        log.set_filter(filter).map_err(LogError::Filter)?;
        self.call(|driver| {
            let always = tracing::enabled!(target: crate::log::TARGET, tracing::Level::DEBUG);
            driver.listener.trace_always(always, &mut driver.engine);
        })
        .await?;
        Ok(())
    }

    /// What happened lately, oldest first. Messages are part of it while
    /// somebody observes, for ten seconds after this was asked, or while the
    /// log level is `debug`.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn trace(&self) -> Result<Vec<TraceRecord>, Stopped> {
        self.call(|driver| {
            let now = driver.now();
            driver.listener.recent(&mut driver.engine, now)
        })
        .await
    }

    /// Stops the node: links are closed, the port is free again afterwards.
    /// Without [`NodeHandle::leave`] before it, the others will hold it to be
    /// down and keep looking for it.
    pub async fn shutdown(&self) {
        if let Some(disk) = &self.0.disk {
            disk.finish().await;
        }
        self.0.caller.stop();
        self.0.caller.ended().await;
        // The sender only ever goes away.
        let _ = self.0.served.clone().changed().await;
        if let Some(disk) = &self.0.disk {
            disk.closed().await;
        }
    }

    /// Comes back when all that this node has written by now is on its disk. That
    /// is so within a tenth of a second anyway, while the disk takes it.
    ///
    /// # Errors
    /// When it has no disk, or the disk refuses. What was written stands and spreads all the same.
    pub async fn flush(&self) -> Result<(), FlushError> {
        self.disk()?.flush().await
    }

    /// Its disk, if it has one.
    pub(crate) fn disk(&self) -> Result<&DiskWatch, FlushError> {
        self.0.disk.as_ref().ok_or(FlushError::NoDisk)
    }

    /// Comes back when the node was told to stop.
    pub(crate) async fn stopping(&self) {
        self.0.caller.stopping().await;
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
        Node::builder().listen("127.0.0.1:0").start().await.expect("it starts")
    }

    /// Writes so many values at one moment.
    async fn fill(node: &NodeHandle, count: usize, ttl: Option<rumormill_core::Duration>) {
        let fill = node.call(move |driver| {
            let now = driver.now();
            for number in 0..count {
                let key = Key::new(&format!("k/{number}")).expect("a key");
                let value = Value::json(&number.into()).expect("a value");
                driver.engine.set(&key, value, ttl, now).expect("free");
            }
        });
        fill.await.expect("it runs");
    }

    #[tokio::test]
    async fn a_long_list_keeps_nobody_waiting() {
        let node = start().await;
        fill(&node, 3 * SLICE, None).await;
        let (list, status) = (pin!(node.keys("")), pin!(node.status()));
        let Either::Right((status, list)) = select(list, status).await else {
            panic!("what was asked for after the list waited for all of it");
        };
        let all = 3 * SLICE;
        assert_eq!(status.map(|status| status.store.keys as usize), Ok(all));
        assert_eq!(list.await.map(|entries| entries.len()), Ok(all));
    }

    #[tokio::test]
    async fn values_that_end_together_keep_nobody_waiting() {
        let node = start().await;
        let slice = Limits::default().ended_at_once as usize;
        fill(&node, 20 * slice, Some(rumormill_core::Duration::from_millis(1))).await;
        let mut seen = BTreeSet::new();
        for _ in 0..1_000 {
            seen.insert(node.call(|driver| driver.engine.state().len()).await.expect("it runs"));
        }
        assert!(seen.len() > 2, "it answers in between: {seen:?}");
        assert!(seen.contains(&0), "nor does whoever asks without a pause keep them from ending: {seen:?}");
    }

    #[tokio::test]
    async fn a_node_says_whether_it_was_stopped_or_failed() {
        let stopped = start().await;
        stopped.shutdown().await;
        assert_eq!(stopped.left().await, ExitReason::ShutDown);
        let failed = start().await;
        let outcome = failed.call(|_| panic!("a defect, to see what becomes of the node")).await;
        assert_eq!(outcome, Err::<(), _>(Stopped));
        assert_eq!(failed.left().await, ExitReason::Failed);
        failed.shutdown().await;
    }
}
