//! The settings of a node, and their defaults.

use crate::checks::policy::CheckNetwork;
use crate::http::DemoControls;
use crate::leaf_uplink::LeafFile;
use crate::observability::log::LogControl;
use crate::runtime::commit_task::CommitSchedule;
use rumormill_core::config::{AckLimit, CrashDetection, SeedPolicy};
use rumormill_core::{Tags, Tuning};
use rumormill_replica::net::connector::Connector;
use rumormill_replica::net::faults::Faults;
use rumormill_replica::start::discovery::Lookup;
use rumormill_replica::trust::{CertificateFiles, Keys};
use std::path::PathBuf;
use std::sync::Arc;

/// The default limit on the total size of keys and values: 1 GiB.
pub const STORE_BYTES_MAX: u64 = 1 << 30;

/// Default number of users that each rate limit counts in one window.
pub const RATE_LIMIT_USERS_MAX: u32 = 100_000;

/// The default limit on the size of the history: 16 MiB.
pub const HISTORY_BYTES_MAX: u64 = 16 << 20;

/// The default time for which the history keeps a replaced version: 7 days.
pub const HISTORY_RETENTION: std::time::Duration = std::time::Duration::from_secs(7 * 24 * 3_600);

/// The entry point for starting a node. See [`Node::builder`].
#[derive(Debug)]
pub struct Node;

impl Node {
    /// Returns a builder with default settings: the node joins no cluster, listens on [`DEFAULT_LISTEN`](super::DEFAULT_LISTEN), and
    /// is named after the host and the port.
    pub fn builder() -> NodeBuilder {
        NodeBuilder::default()
    }

    /// Returns a builder with a free port and the current test's cluster.
    #[cfg(test)]
    pub(crate) fn test_builder() -> NodeBuilder {
        Self::builder().cluster(rumormill_testkit::cluster::cluster_name()).listen("127.0.0.1:0")
    }
}

/// The settings of a node that has not started yet.
///
/// # Examples
///
/// ```
/// use rumormill_node::Node;
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let first = Node::builder().name("a").listen("127.0.0.1:0").start().await?;
/// first.set("colour", "blue").await?;
///
/// let second = Node::builder().name("b").listen("127.0.0.1:0").tag("zone", "east").join(first.url()).start().await?;
/// second.ready().await?;
/// assert_eq!(second.get("colour").await?, Some("blue".into()));
/// # Ok(())
/// # }
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone, Default)]
pub struct NodeBuilder {
    pub(super) name: Option<String>,
    pub(super) cluster: Option<String>,
    pub(super) listen: Option<String>,
    pub(super) advertise: Option<String>,
    pub(super) join: Vec<String>,
    pub(super) require_seed: Option<bool>,
    pub(super) require_all_seeds: bool,
    pub(super) is_durable: Option<bool>,
    pub(super) outbound_only: bool,
    pub(super) outbound_peers_max: Option<u32>,
    pub(super) heartbeat: std::time::Duration,
    pub(super) has_tunnel: bool,
    pub(super) connector: Connector,
    pub(super) tags: Tags,
    pub(super) zone_tag: Option<String>,
    pub(super) crash_detection: CrashDetection,
    pub(super) ack_limit: AckLimit,
    pub(super) allowed_origins: Vec<String>,
    pub(super) allowed_hosts: Vec<String>,
    pub(super) allowed_check_networks: Vec<CheckNetwork>,
    pub(super) dashboard_dir: Option<PathBuf>,
    pub(super) data_dir: Option<PathBuf>,
    pub(super) adopts_data: bool,
    pub(super) ignores_stored_name: bool,
    pub(crate) commit_schedule: CommitSchedule,
    /// Replaces the system's name resolution in tests.
    pub(crate) resolver_override: Option<Lookup>,
    pub(super) store_bytes_max: Option<u64>,
    pub(super) store_memory_max: Option<u64>,
    pub(super) rate_limit_users_max: Option<u32>,
    pub(super) history_bytes_max: Option<u64>,
    pub(super) history_retention: Option<std::time::Duration>,
    pub(super) sync_timeout: Option<std::time::Duration>,
    pub(super) tuning: Tuning,
    pub(super) random_seed: Option<u64>,
    pub(super) cluster_keys: Option<Keys>,
    pub(super) fleet_keys: Option<Keys>,
    pub(super) leaf: Option<LeafFile>,
    pub(super) local_client_key_file: Option<PathBuf>,
    pub(super) certificate: Option<CertificateFiles>,
    pub(super) insecure: bool,
    pub(super) demo_controls: Option<DemoControls>,
    pub(super) founds_cluster: bool,
    pub(super) faults: Option<Faults>,
    pub(super) log: Option<Arc<dyn LogControl>>,
}

impl NodeBuilder {
    /// Sets the node's name, which must be unique in its cluster and should stay the same across restarts.
    ///
    /// Defaults to the name stored in the [data directory](Self::data_dir), or else to the host name and the
    /// port.
    #[must_use]
    pub fn name(mut self, name: impl Into<String>) -> Self {
        self.name = Some(name.into());
        self
    }

    /// Sets the cluster name. Nodes of other clusters are rejected. Defaults to [`DEFAULT_CLUSTER`](super::DEFAULT_CLUSTER).
    #[must_use]
    pub fn cluster(mut self, cluster: impl Into<String>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// Sets the address and port for gossip, the HTTP API and the dashboard. Port 0 selects a free port.
    ///
    /// An address that other machines can reach requires [cluster keys](Self::keys). Defaults to
    /// [`DEFAULT_LISTEN`](super::DEFAULT_LISTEN).
    #[must_use]
    pub fn listen(mut self, listen: impl Into<String>) -> Self {
        self.listen = Some(listen.into());
        self
    }

    /// Lets clients register HTTP and TCP health checks that connect to these addresses. Can be called repeatedly.
    ///
    /// By default such checks are rejected. Link-local, multicast and unspecified addresses are always refused.
    #[must_use]
    pub fn check_network(mut self, network: CheckNetwork) -> Self {
        self.allowed_check_networks.push(network);
        self
    }

    /// Adds a tag that is visible to all members, such as `zone` with the value `eu-1`.
    #[must_use]
    pub fn tag(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.tags.insert(name.into(), value.into());
        self
    }

    /// Sets the name of the [tag](Self::tag) that holds a node's zone, such as its region or data centre.
    ///
    /// A write is sent once to each other zone and then spreads within it. An empty name disables zones. All
    /// nodes should use the same name. Defaults to [`DEFAULT_ZONE_TAG`](super::DEFAULT_ZONE_TAG).
    #[must_use]
    pub fn zone_tag(mut self, name: impl Into<String>) -> Self {
        self.zone_tag = Some(name.into());
        self
    }

    /// Sets whether refused connections let the node mark a member as down before the suspicion timeout.
    ///
    /// All nodes should use the same setting. Defaults to [`CrashDetection::Auto`].
    #[must_use]
    pub fn crash_detection(mut self, detection: CrashDetection) -> Self {
        self.crash_detection = detection;
        self
    }

    /// Sets whether [acknowledged writes](crate::NodeHandle::wait_for_acks) are subject to the rate limiter. Defaults
    /// to [`AckLimit::Auto`].
    pub fn ack_limit(mut self, limit: AckLimit) -> Self {
        self.ack_limit = limit;
        self
    }

    /// Sets the URL that other nodes dial. This is needed behind a proxy and when listening on a wildcard
    /// address.
    #[must_use]
    pub fn advertise(mut self, url: impl Into<String>) -> Self {
        self.advertise = Some(url.into());
        self
    }

    /// Adds a seed node to join through. Can be called several times.
    ///
    /// The node retries until it finds a member, so the seed may start later. A host name is resolved
    /// repeatedly, and all of its addresses are tried.
    #[must_use]
    pub fn join(mut self, url: impl Into<String>) -> Self {
        self.join.push(url.into());
        self
    }

    /// Sets whether a node that has never synchronised waits for its cluster before it reports a key as absent.
    ///
    /// By default, a node that has a [seed](Self::join) besides itself stays unready until it has found a synced peer, or until
    /// every address of every seed has responded. With `true`, which is the default of an [outbound-only](Self::outbound_only) node, a
    /// node without such a seed also waits for a peer. With `false`, a node that finds no peer within 10 s assumes that it is the first
    /// of its cluster. [`accept_data_loss`](crate::NodeHandle::accept_data_loss) ends the wait of a running node.
    #[must_use]
    pub fn require_seed(mut self, is_required: bool) -> Self {
        self.require_seed = Some(is_required);
        self
    }

    /// With `true`, has the effect of [`require_seed(true)`](Self::require_seed).
    #[must_use]
    pub fn require_all_seeds(mut self, is_required: bool) -> Self {
        self.require_all_seeds = is_required;
        self
    }

    pub(super) fn seed_policy(&self) -> SeedPolicy {
        match self.require_seed {
            // A leaf's engine has no peers.
            _ if self.leaf.is_some() => SeedPolicy::Optional,
            _ if self.require_all_seeds => SeedPolicy::Required,
            Some(true) => SeedPolicy::Required,
            Some(false) => SeedPolicy::Optional,
            None if self.outbound_only => SeedPolicy::Required,
            None => SeedPolicy::OtherSeeds,
        }
    }

    /// Sets whether a write waits until it is in the [data directory](Self::data_dir). The default is `true`. With `false`, it reaches
    /// a healthy disk within about 100 ms, and a failing disk rejects nothing.
    #[must_use]
    pub fn durable(mut self, is_durable: bool) -> Self {
        self.is_durable = Some(is_durable);
        self
    }

    /// Sets whether the node is outbound-only, so that it needs no open port and can run behind NAT.
    ///
    /// Such a node advertises no address, and keeps links to two members that it can dial, its *hubs*. It has the whole
    /// store, but is never an owner or an acknowledger. Its service instances need explicit addresses.
    ///
    /// Its seeds can be the `https://` URLs of reverse proxies, if the hubs have a [tunnel](Self::tunnel). It then dials only its seeds.
    #[must_use]
    pub fn outbound_only(mut self, is_outbound_only: bool) -> Self {
        self.outbound_only = is_outbound_only;
        self
    }

    /// Sets the number of [outbound-only](Self::outbound_only) nodes for which this node can be a hub. Defaults to 512.
    #[must_use]
    pub fn outbound_peers_max(mut self, peers: u32) -> Self {
        self.outbound_peers_max = Some(peers);
        self
    }

    /// Makes an idle [outbound-only](Self::outbound_only) node probe each hub only once per `interval`, of at most an hour.
    ///
    /// That saves traffic on a metered link, and delays the detection of a silent failure by up to the same time.
    ///
    /// On a [leaf](Self::leaf), it replaces the default of 50 s, and can be at most 60 s.
    #[must_use]
    pub fn heartbeat(mut self, interval: std::time::Duration) -> Self {
        self.heartbeat = interval;
        self
    }

    /// Sets whether the node accepts connections inside a WebSocket at `/tunnel`, so that outbound-only nodes can reach it through
    /// a proxy that terminates TLS. The tunnel is off by default, and needs [cluster keys](Self::keys).
    #[must_use]
    pub fn tunnel(mut self, is_enabled: bool) -> Self {
        self.has_tunnel = is_enabled;
        self
    }

    /// Makes the node a hub for leaves.
    #[doc(hidden)]
    #[must_use]
    pub fn fleet_keys(mut self, keys: Keys) -> Self {
        self.fleet_keys = Some(keys);
        self
    }

    /// Makes the node a leaf.
    #[doc(hidden)]
    #[must_use]
    pub fn leaf(mut self, file: LeafFile) -> Self {
        self.leaf = Some(file);
        self
    }

    /// Sets the proxy and the CA certificates with which an [outbound-only](Self::outbound_only) node reaches its hubs.
    #[must_use]
    pub fn connector(mut self, connector: Connector) -> Self {
        self.connector = connector;
        self
    }

    /// Allows browser requests from an origin such as `https://gossip.example`. Can be called several times.
    ///
    /// The node's own dashboard and those of nodes on loopback addresses are always allowed.
    #[must_use]
    pub fn origin(mut self, origin: impl Into<String>) -> Self {
        self.allowed_origins.push(origin.into());
        self
    }

    /// Allows a name in the `Host` header. Can be called several times.
    ///
    /// IP addresses, `localhost` and the names in the node's own addresses are always allowed. Requests for
    /// other hosts are rejected to prevent DNS rebinding attacks.
    #[must_use]
    pub fn host(mut self, name: impl Into<String>) -> Self {
        self.allowed_hosts.push(name.into());
        self
    }

    /// Serves the dashboard from a directory, whose files are read on each request.
    ///
    /// By default the node serves the built-in dashboard (cargo feature `dashboard` or `page`), or else a
    /// page that explains how to get it.
    #[must_use]
    pub fn dashboard_dir(mut self, directory: impl Into<PathBuf>) -> Self {
        self.dashboard_dir = Some(directory.into());
        self
    }

    /// Sets the data directory, which is created if necessary. After a restart, the node loads its data from
    /// there and rejoins its cluster automatically.
    ///
    /// By default the node stores nothing on disk and fetches all data from its peers.
    #[must_use]
    pub fn data_dir(mut self, folder: impl Into<PathBuf>) -> Self {
        self.data_dir = Some(folder.into());
        self
    }

    /// Sets whether the node takes over a [data directory](Self::data_dir) that belongs to another node or cluster.
    ///
    /// The directory then belongs to this node. Its saved peer addresses are removed, so the node joins only its
    /// [seeds](Self::join). Use this to open a copy, or to rename a node.
    #[must_use]
    pub fn adopt_data(mut self, adopts: bool) -> Self {
        self.adopts_data = adopts;
        self
    }

    /// Sets whether the node's [name](Self::name), or else that of its host, replaces another one in its data directory.
    #[doc(hidden)]
    #[must_use]
    pub fn ignore_stored_name(mut self, ignores: bool) -> Self {
        self.ignores_stored_name = ignores;
        self
    }

    /// Limits the total size of keys and values, in bytes. Defaults to [`STORE_BYTES_MAX`].
    ///
    /// At the limit, the node rejects local writes that would grow the store. It still accepts deletes,
    /// revocations, increments of existing counters, overwrites that are not larger, and all writes
    /// replicated from other nodes.
    #[must_use]
    pub fn store_bytes_max(mut self, bytes: u64) -> Self {
        self.store_bytes_max = Some(bytes);
        self
    }

    /// Limits the store's estimated memory use, in bytes. The limit is enforced like
    /// [`store_bytes_max`](Self::store_bytes_max), and 0 disables it.
    ///
    /// The estimate includes about 250 bytes of overhead per key or set element. The process needs additional memory
    /// for connections, responses and queued changes, so allow it twice this limit plus 32 MiB.
    ///
    /// If the process has a cgroup memory limit, the default is half of what remains of that limit after 32 MiB, and at
    /// least an eighth of it. Otherwise there is no limit. Set the limit explicitly if the node shares its cgroup with
    /// other nodes or with an application that needs much memory.
    #[must_use]
    pub fn store_memory_max(mut self, bytes: u64) -> Self {
        self.store_memory_max = Some(bytes);
        self
    }

    /// Sets the number of users that each [rate limit](crate::RateLimit) counts in one window, which bounds its memory. The
    /// default is [`RATE_LIMIT_USERS_MAX`]. Use the same number on all nodes.
    #[must_use]
    pub fn rate_limit_users_max(mut self, users: u32) -> Self {
        self.rate_limit_users_max = Some(users);
        self
    }

    /// Limits the size of the [history](crate::history), both in memory and in the data directory. 0 disables the
    /// history and removes its file.
    ///
    /// Defaults to [`HISTORY_BYTES_MAX`], or to a sixteenth of the cgroup's memory limit if that is less.
    #[must_use]
    pub fn history_bytes_max(mut self, bytes: u64) -> Self {
        self.history_bytes_max = Some(bytes);
        self
    }

    /// Sets how long the [history](crate::history) keeps a version after it was replaced. Defaults to
    /// [`HISTORY_RETENTION`].
    #[must_use]
    pub fn history_retention(mut self, retention: std::time::Duration) -> Self {
        self.history_retention = Some(retention);
        self
    }

    /// Sets how long the first sync may make no progress before the node becomes ready but
    /// [incomplete](crate::SyncState::Incomplete). The default is 120 s.
    #[must_use]
    pub fn sync_timeout(mut self, timeout: std::time::Duration) -> Self {
        self.sync_timeout = Some(timeout);
        self
    }

    /// Sets the gossip strategy, intervals and rate limits. Defaults to [`Tuning::default`].
    #[must_use]
    pub fn tuning(mut self, tuning: Tuning) -> Self {
        self.tuning = tuning;
        self
    }

    /// Sets the seed of the node's random choices. By default every start uses a different seed. To add a seed node, use
    /// [`join`](Self::join).
    #[must_use]
    pub fn random_seed(mut self, seed: u64) -> Self {
        self.random_seed = Some(seed);
        self
    }

    /// Sets the cluster keys. The node then uses TLS between nodes, and rejects peers that have none of the
    /// keys.
    ///
    /// A key is valid only together with the cluster name. See [`trust::file`](crate::trust::file) for
    /// loading keys.
    ///
    /// By default the node uses a random key that only the nodes of this process share, so no other process can join it or use
    /// its HTTP API. Such a node fails if other machines could reach it, or if a seed rejects that key.
    #[must_use]
    pub fn keys(mut self, keys: impl Into<Keys>) -> Self {
        self.cluster_keys = Some(keys.into());
        self
    }

    /// Sets the key file that command-line clients on this machine use. Unset by default.
    ///
    /// A client that has a key sends requests only to a node that proves knowledge of it. A loopback-only
    /// [insecure](Self::insecure) node reads this file to give that proof.
    #[must_use]
    pub fn client_key_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.local_client_key_file = Some(file.into());
        self
    }

    /// Sets the certificate that the node presents to browsers and other nodes. Requires [cluster
    /// keys](Self::keys).
    ///
    /// By default the node generates a self-signed certificate, which causes a warning in browsers.
    #[must_use]
    pub fn certificate(mut self, files: CertificateFiles) -> Self {
        self.certificate = Some(files);
        self
    }

    /// Runs the node without a cluster key, unless it has [`keys`](Self::keys). Anyone who can connect can then read and write,
    /// and a request that carries a token is rejected.
    #[must_use]
    pub fn insecure(mut self) -> Self {
        self.insecure = true;
        self
    }

    /// Adds the routes that control a demo.
    #[must_use]
    #[doc(hidden)]
    pub fn demo_controls(mut self, controls: DemoControls) -> Self {
        let kind = controls.kind;
        self.demo_controls = Some(controls);
        self.tag(rumormill_api::demo::TAG, kind.as_str())
    }

    /// Makes the node refuse other clusters even while it is empty. A demo uses the default port, which the peers of a stopped
    /// node may still dial.
    #[must_use]
    #[doc(hidden)]
    pub fn found_cluster(mut self, founds_cluster: bool) -> Self {
        self.founds_cluster = founds_cluster;
        self
    }

    /// Routes the node's connections through a fault injector, so that tests can partition the network.
    #[must_use]
    #[doc(hidden)]
    pub fn faults(mut self, faults: Faults) -> Self {
        self.faults = Some(faults);
        self
    }

    /// Sets the handle through which the log filter can be changed at run time. By default the filter is
    /// fixed.
    #[must_use]
    pub fn log(mut self, log: Arc<dyn LogControl>) -> Self {
        self.log = Some(log);
        self
    }
}
