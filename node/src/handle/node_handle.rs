//! The state that all clones of a handle share, and the calls to the driver task.

use super::key_locks::KeyLocks;
use crate::checks::policy::CheckPolicy;
use crate::observability::log::LogControl;
use crate::runtime::budget::{MemoryBudget, UnsentResponses};
use crate::runtime::disk::{CommitHandle, FlushError};
use crate::runtime::logic::{CallAgent, OmittedKeys, StoreCaller, StoreDriver};
use crate::runtime::rate_limits::RateLimits;
use crate::trust::leaf::FleetKeys;
use rumormill_agent::Agent;
use rumormill_api::access::Scope;
use rumormill_api::demo::gossip::DemoStatus;
use rumormill_api::room::Audience;
use rumormill_api::stopped::Stopped;
use rumormill_core::{Address, Instant, NodeId};
use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// Polling interval while waiting for a join or for readiness.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A handle to a running node.
///
/// Most programs need only these ten methods:
///
/// | Method | Purpose |
/// |---|---|
/// | [`set_as`](Self::set_as) | Writes a value |
/// | [`get_as`](Self::get_as) | Reads it |
/// | [`watch_value_or`](Self::watch_value_or) | Keeps a value up to date, with a default |
/// | [`shared`](Self::shared) | Updates a value whose concurrent versions are merged |
/// | [`register_service`](Self::register_service) | Publishes this instance |
/// | [`watch_shards`](Self::watch_shards) | Divides work among the instances |
/// | [`rate_limit`](Self::rate_limit) | Limits requests across the cluster |
/// | [`check_cluster_key`](Self::check_cluster_key) | Detects a wrong cluster key at startup |
/// | [`leave`](Self::leave) | Hands off unreplicated writes, and leaves the cluster |
/// | [`shutdown`](Self::shutdown) | Stops the node |
///
/// Cloning is cheap, and all clones refer to the same node. Dropping the handles does not stop the node; call
/// [`NodeHandle::shutdown`] for that.
///
/// # A starting node
///
/// A node that lacks data does not report a key as absent. It returns a key that it has immediately. A read of a missing key, and a
/// listing, wait without a time limit until the node is [synced](Self::synced), which can need its [seeds](crate::NodeBuilder::require_seed).
/// Conditional writes and deletes wait until 15 s after the start, but at least 5 s, and then fail.
///
/// # Durability
///
/// On a node with a [data directory](crate::NodeBuilder::data_dir), a write returns once it is on disk. While the disk is failing,
/// writes fail with [`DiskFailing`](crate::ChangeError::DiskFailing). Deletes, revocations, aborts and rollbacks still take effect, and
/// return [`NotSaved`](crate::ChangeError::NotSaved).
#[derive(Debug, Clone)]
pub struct NodeHandle(pub(crate) Arc<NodeShared>, pub(super) ClientContext);

/// The properties of the client for which a handle makes requests.
#[derive(Debug, Clone, Default)]
pub(super) struct ClientContext {
    /// The name of the access token to which writes are attributed.
    pub(super) token_name: Option<Arc<str>>,
    /// Whether requests skip the gate.
    pub(super) accepts_partial_data: bool,
}

/// The information that the program of a demo passes to its nodes.
#[derive(Debug)]
pub(crate) struct DemoKnowledge {
    /// The URLs of all nodes in this process. The member list lacks those of outbound-only nodes.
    pub(crate) urls: BTreeMap<NodeId, String>,
    pub(crate) status: watch::Receiver<DemoStatus>,
    pub(crate) audience: watch::Sender<Option<Audience>>,
}

#[derive(Debug)]
pub(crate) struct NodeShared {
    pub(crate) id: NodeId,
    pub(crate) advertised_address: Address,
    pub(crate) local_addr: SocketAddr,
    pub(crate) zone_tag: String,
    /// `None` unless the node belongs to a demo that runs in one process.
    pub(crate) demo: Option<DemoKnowledge>,
    /// Whether the node has a data directory, and its writes wait for it by default.
    pub(crate) is_durable: bool,
    pub(crate) started_at: tokio::time::Instant,
    /// `None` unless the node is a hub.
    pub(crate) fleet_keys: Option<FleetKeys>,
    /// The keys that the node has copied. `None` unless it is a leaf.
    pub(crate) mirrored_scope: Option<watch::Receiver<Option<Scope>>>,
    pub(crate) omitted_keys: watch::Receiver<OmittedKeys>,
    pub(crate) caller: StoreCaller,
    /// The budget for pages that contain a large set.
    pub(crate) large_page_budget: MemoryBudget,
    pub(crate) unsent_responses: UnsentResponses,
    pub(crate) acceptor: rumormill_replica::driver::Acceptor,
    /// The directory of the dashboard's files, or `None` for the embedded dashboard.
    pub(crate) dashboard_dir: Option<std::path::PathBuf>,
    /// The state of the gate.
    pub(crate) has_data: watch::Receiver<bool>,
    /// Each [`ShutdownGuard`](super::ShutdownGuard) contains a receiver.
    pub(crate) shutdown_guards: watch::Sender<()>,
    pub(crate) disk: Option<CommitHandle>,
    pub(crate) log: Option<Arc<dyn LogControl>>,
    /// IDs of the service instances that the HTTP API must not change.
    pub(crate) reserved_instance_ids: watch::Sender<Vec<String>>,
    pub(crate) check_policy: CheckPolicy,
    pub(crate) rate_limits: RateLimits,
    pub(crate) rate_limit_users_max: u32,
    /// Orders the updates of each merged value on this node.
    pub(crate) update_locks: KeyLocks,
    /// The listen address of the DNS server, once it has started.
    #[cfg(feature = "dns")]
    pub(crate) dns_addr: std::sync::OnceLock<SocketAddr>,
}

impl NodeHandle {
    pub(crate) fn new(inner: NodeShared) -> Self {
        Self(Arc::new(inner), ClientContext::default())
    }

    /// Returns a handle whose writes the history attributes to the access token called `name`.
    pub(crate) fn with_author(&self, name: Option<&str>) -> Self {
        Self(self.0.clone(), ClientContext { token_name: name.map(Arc::from), ..self.1 })
    }

    pub(crate) fn accepting_partial_data(mut self, is_accepted: bool) -> Self {
        self.1.accepts_partial_data = is_accepted;
        self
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
        &self.0.advertised_address
    }

    /// Returns the socket address that the node listens on.
    pub fn local_addr(&self) -> SocketAddr {
        self.0.local_addr
    }

    /// Returns the base URL of the node's dashboard and HTTP API.
    pub fn url(&self) -> String {
        format!("http://{}", self.0.local_addr)
    }

    /// Returns the disk state, or an error if the node has no data directory.
    pub(crate) fn disk(&self) -> Result<&CommitHandle, FlushError> {
        self.0.disk.as_ref().ok_or(FlushError::NoDisk)
    }

    /// Runs `call` with the agent and the current time.
    pub(crate) fn call_agent<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Agent, Instant) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, Stopped>> + Send {
        self.0.caller.call_agent(call)
    }

    pub(crate) async fn call_driver<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        self.0.caller.call(call).await.ok_or(Stopped)
    }
}
