//! Configures and starts a node. Starting validates the settings, binds the port, loads the data directory,
//! and spawns the driver, the HTTP server and the background tasks.

#[cfg(feature = "consul")]
use crate::consul::ConsulServer;
use crate::handle::{Inner, NodeHandle};
use crate::history::saver::Saver;
use crate::history::{self, load::Loaded};
use crate::http::frontend::{Frontend, bind};
use crate::http::{self, Access, Authenticator, HostName, InvalidOrigin, KeySource, Origin, Page};
use crate::net::address::{
    GOSSIP_PATH, InvalidAddress, OutOfReach, check_reach, is_link_local, join_address,
};
use crate::net::discovery::{self, Lookup};
use crate::net::faults::Faults;
use crate::observability::events::Events;
use crate::os::cgroup;
use crate::runtime::capacity::Capacity;
use crate::runtime::clock::{Clock, first_writer};
use crate::runtime::disk::{CommitTask, Pace};
use crate::runtime::driver::Driver;
use crate::trust::{Certificate, CertificateError, CertificateFiles, Keys, Proofs, recall_revoked};
use axum::Extension;
use prometheus::Registry;
use rumormill_api::Protection;
use rumormill_core::config::{AckLimit, CrashDetection};
use rumormill_core::id::InvalidName;
use rumormill_core::store::Limits;
use rumormill_core::{
    Address, ConfigError, Engine, EngineConfig, Generation, InvalidMetadata, NodeId, Store, Tags, TraceEvent,
    Tuning, Writer,
};
use rumormill_disk::{Disk, Folder, OpenError, Opened};
use std::hash::{BuildHasher, RandomState};
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tracing::{error, warn};
use xxhash_rust::xxh3::xxh3_64;

pub use crate::observability::log::LogControl;

/// The default cluster name.
pub const DEFAULT_CLUSTER: &str = "rumormill";

/// The default name of the tag that holds a node's zone.
pub const DEFAULT_ZONE_TAG: &str = "zone";

/// The default listen address, which is reachable only from this machine.
pub const DEFAULT_LISTEN: &str = "127.0.0.1:7700";

/// The default limit on the total size of keys and values: 1 GiB.
pub const STORE_BYTES_MAX: u64 = 1 << 30;

/// The default limit on the size of the history: 16 MiB.
pub const HISTORY_BYTES_MAX: u64 = 16 << 20;

/// The default time for which the history keeps a replaced version: 7 days.
pub const HISTORY_RETENTION: std::time::Duration = std::time::Duration::from_secs(7 * 24 * 3_600);

/// By default, the history uses at most the cgroup's memory limit divided by this number.
const HISTORY_MEMORY_DIVISOR: u64 = 16;

/// The entry point for starting a node. See [`Node::builder`].
#[derive(Debug)]
pub struct Node;

impl Node {
    /// Returns a builder with default settings: the node joins no cluster, listens on [`DEFAULT_LISTEN`], and
    /// is named after the host and the port.
    pub fn builder() -> NodeBuilder {
        NodeBuilder::default()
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
    name: Option<String>,
    cluster: Option<String>,
    listen: Option<String>,
    advertise: Option<String>,
    join: Vec<String>,
    tags: Tags,
    zone_tag: Option<String>,
    crash_detection: CrashDetection,
    ack_limit: AckLimit,
    origins: Vec<String>,
    hosts: Vec<String>,
    page: Option<PathBuf>,
    data_dir: Option<PathBuf>,
    pub(crate) pace: Pace,
    /// Replaces the system's name resolution in tests.
    pub(crate) look_up: Option<Lookup>,
    store_bytes_max: Option<u64>,
    store_memory_max: Option<u64>,
    history_bytes_max: Option<u64>,
    history_retention: Option<std::time::Duration>,
    sync_timeout: Option<std::time::Duration>,
    tuning: Tuning,
    seed: Option<u64>,
    keys: Option<Keys>,
    commands_key: Option<PathBuf>,
    certificate: Option<CertificateFiles>,
    insecure: bool,
    faults: Option<Faults>,
    log: Option<Arc<dyn LogControl>>,
}

/// The reason that a node failed to start. No task is running and no port is bound afterwards.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// Binding failed, for example because the port is in use or the address is not local.
    #[error("cannot listen on {listen}: {source}")]
    Listen {
        /// The configured listen address.
        listen: String,
        /// The error from the operating system.
        source: io::Error,
    },
    /// The node name is invalid.
    #[error("the node's name '{name}' {source}")]
    Name {
        /// The rejected name.
        name: String,
        /// The rule that the name violates.
        source: InvalidName,
    },
    /// The advertised address or a join address is invalid.
    #[error(transparent)]
    Address(#[from] InvalidAddress),
    /// An allowed origin or host name is invalid.
    #[error(transparent)]
    Origin(#[from] InvalidOrigin),
    /// The dashboard directory contains no `index.html`.
    #[error("the dashboard directory {0} contains no index.html")]
    Page(PathBuf),
    /// The node listens on a wildcard or link-local address, and no advertised address is configured.
    #[error("a node that listens on {0} needs an advertised address that its peers can dial")]
    Advertise(SocketAddr),
    /// The node would be reachable from other machines, but has no cluster key.
    #[error(
        "a node without a cluster key must be reachable only from its own machine, but {0} exposes it to others"
    )]
    NoKey(String),
    /// The configured certificate cannot be used.
    #[error(transparent)]
    Certificate(#[from] CertificateError),
    /// The data directory cannot be opened.
    #[error("{folder}: {source}")]
    Disk {
        /// The data directory.
        folder: PathBuf,
        /// The cause.
        source: OpenError,
    },
    /// A join address is on another machine, from which this node's address is not reachable.
    #[error(transparent)]
    OutOfReach(#[from] OutOfReach),
    /// A tag is invalid, or there are too many tags.
    #[error(transparent)]
    Tags(#[from] InvalidMetadata),
    /// A tuning value is out of range, or the cluster name is invalid.
    #[error(transparent)]
    Config(#[from] ConfigError),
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

    /// Sets the cluster name. Nodes of other clusters are rejected. Defaults to [`DEFAULT_CLUSTER`].
    #[must_use]
    pub fn cluster(mut self, cluster: impl Into<String>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// Sets the address and port for gossip, the HTTP API and the dashboard. Port 0 selects a free port.
    ///
    /// An address that other machines can reach requires [cluster keys](Self::keys). Defaults to
    /// [`DEFAULT_LISTEN`].
    #[must_use]
    pub fn listen(mut self, listen: impl Into<String>) -> Self {
        self.listen = Some(listen.into());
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
    /// nodes should use the same name. Defaults to [`DEFAULT_ZONE_TAG`].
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

    /// Sets whether [acknowledged writes](NodeHandle::wait_for_acks) are subject to the rate limiter. Defaults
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

    /// Allows browser requests from an origin such as `https://gossip.example`. Can be called several times.
    ///
    /// The node's own dashboard and those of nodes on loopback addresses are always allowed.
    #[must_use]
    pub fn origin(mut self, origin: impl Into<String>) -> Self {
        self.origins.push(origin.into());
        self
    }

    /// Allows a name in the `Host` header. Can be called several times.
    ///
    /// IP addresses, `localhost` and the names in the node's own addresses are always allowed. Requests for
    /// other hosts are rejected to prevent DNS rebinding attacks.
    #[must_use]
    pub fn host(mut self, name: impl Into<String>) -> Self {
        self.hosts.push(name.into());
        self
    }

    /// Serves the dashboard from a directory, whose files are read on each request.
    ///
    /// By default the node serves the built-in dashboard (cargo feature `dashboard` or `page`), or else a
    /// page that explains how to get it.
    #[must_use]
    #[doc(alias = "dashboard")]
    pub fn page(mut self, folder: impl Into<PathBuf>) -> Self {
        self.page = Some(folder.into());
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

    /// Limits the size of the [history], both in memory and in the data directory. 0 disables the
    /// history and removes its file.
    ///
    /// Defaults to [`HISTORY_BYTES_MAX`], or to a sixteenth of the cgroup's memory limit if that is less.
    #[must_use]
    pub fn history_bytes_max(mut self, bytes: u64) -> Self {
        self.history_bytes_max = Some(bytes);
        self
    }

    /// Sets how long the [history] keeps a version after it was replaced. Defaults to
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

    /// Sets the seed of the node's random choices. By default every start uses a different seed.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Sets the cluster keys. The node then uses TLS between nodes, and rejects peers that have none of the
    /// keys.
    ///
    /// A key is valid only together with the cluster name. See [`trust::file`](crate::trust::file) for
    /// loading keys.
    #[must_use]
    pub fn keys(mut self, keys: impl Into<Keys>) -> Self {
        self.keys = Some(keys.into());
        self
    }

    /// Sets the key file that command-line clients on this machine use. Unset by default.
    ///
    /// A client that has a key sends requests only to a node that proves knowledge of it. A loopback-only
    /// node without [cluster keys](Self::keys) reads this file to give that proof.
    #[must_use]
    #[doc(alias = "client key file")]
    pub fn commands_key(mut self, file: impl Into<PathBuf>) -> Self {
        self.commands_key = Some(file.into());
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

    /// Allows other machines to reach a node that has no cluster key. Anyone who can connect can then read
    /// and write.
    #[must_use]
    pub fn insecure(mut self) -> Self {
        self.insecure = true;
        self
    }

    /// Routes the node's connections through a fault injector, so that tests can partition the network.
    #[must_use]
    #[cfg_attr(not(semver_checks), doc(hidden))]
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

    /// Binds the port and starts the node on the current tokio runtime. The node runs until
    /// [`NodeHandle::shutdown`] is called or the runtime shuts down.
    ///
    /// # Errors
    /// Fails if a setting is invalid, the address cannot be bound, or the data directory cannot be opened.
    pub async fn start(self) -> Result<NodeHandle, StartError> {
        Ok(self.launch(None).await?.0)
    }

    /// Like [`NodeBuilder::start`], but also serves the [Consul-compatible API](crate::consul) until the node stops.
    ///
    /// # Errors
    /// Fails like [`NodeBuilder::start`]. If other machines can reach the address of `server`, the node needs
    /// [cluster keys](Self::keys).
    #[cfg(feature = "consul")]
    pub async fn start_with_consul(self, server: ConsulServer) -> Result<NodeHandle, StartError> {
        let cluster = self.cluster.clone().unwrap_or_else(|| DEFAULT_CLUSTER.to_owned());
        let (node, frontend) = self.launch(Some(server.local_addr())).await?;
        server.spawn(node.clone(), cluster, frontend);
        Ok(node)
    }

    /// Starts the node. `adapter` is the address of an additional listener that gives access to the node.
    async fn launch(self, adapter: Option<SocketAddr>) -> Result<(NodeHandle, Frontend), StartError> {
        let listen = self.listen.as_deref().unwrap_or(DEFAULT_LISTEN);
        let join = self.join.iter().map(|url| join_address(url)).collect::<Result<Vec<_>, _>>()?;
        let advertise = self.advertise.as_deref().map(join_address).transpose()?;
        let origins = self.origins.iter().map(|origin| origin.parse()).collect::<Result<Vec<Origin>, _>>()?;
        let hosts = self.hosts.iter().map(|name| name.parse()).collect::<Result<Vec<HostName>, _>>()?;
        let page = match self.page.clone() {
            Some(folder) => Page::folder(&folder).ok_or(StartError::Page(folder))?,
            None => Page::default(),
        };
        let name = self.name.as_deref().map(checked_name).transpose()?;
        self.tuning.check()?;
        if self.certificate.is_some() && self.keys.is_none() {
            return Err(CertificateError::Keyless.into());
        }
        let certificate = self.certificate.map(Certificate::read).transpose()?;

        let listener = bind(listen)
            .await
            .and_then(|listener| Ok((listener.local_addr()?, listener)))
            .map_err(|source| StartError::Listen { listen: listen.to_owned(), source });
        let (local, listener) = listener?;
        let address = match advertise {
            Some(address) => address,
            None if local.ip().is_unspecified() || is_link_local(local.ip()) => {
                return Err(StartError::Advertise(local));
            }
            None => {
                Address::new(&format!("ws://{local}{GOSSIP_PATH}")).expect("a socket address is a valid host")
            }
        };
        let mut listeners = [local].into_iter().chain(adapter);
        let exposure = listeners.find_map(|local| others_reach(local, &self.origins, &self.hosts));
        let protection = match (&self.keys, exposure) {
            (Some(_), _) => Protection::Key,
            (None, None) => Protection::Loopback,
            (None, Some(_)) if self.insecure => Protection::None,
            (None, Some(why)) => return Err(StartError::NoKey(why)),
        };

        let own = join.iter().cloned().chain([address.clone()]).chain(join_address(listen));
        let access = Access::new(origins, hosts, own);
        let clock = Clock::start();
        let generation = Generation(clock.start_ms());
        let look_up = self.look_up.unwrap_or(discovery::look_up);
        let (join, names) = discovery::begin(join, look_up).await;
        check_reach(&address, &join)?;
        let traces_always =
            tracing::enabled!(target: crate::observability::log::TARGET, tracing::Level::DEBUG);
        let cluster = self.cluster.as_deref().unwrap_or(DEFAULT_CLUSTER);
        let proofs = self.keys.map(|keys| Arc::new(Proofs::new(&keys, cluster)));
        let certificate = certificate.zip(proofs.clone()).map(|((certificate, tls), proofs)| {
            proofs.exchange_tls(tls);
            (certificate, proofs)
        });
        let is_named = name.is_some();
        let node = name.map_or_else(|| checked_name(&default_name(local.port())), Ok)?;
        let writer = Writer { node, generation: first_writer(&clock) };
        let (store, contacts, disk) = match self.data_dir.clone() {
            Some(folder) => open_disk(folder, cluster, writer, is_named).await?,
            None => (Store::new(writer.node, writer.generation), Vec::new(), None),
        };
        let history_bytes_max = self.history_bytes_max.unwrap_or_else(default_history_bytes_max);
        let history_settings = history::state::Settings {
            bytes_max: usize::try_from(history_bytes_max).unwrap_or(usize::MAX),
            retention: crate::write::micros(self.history_retention.unwrap_or(HISTORY_RETENTION)),
        };
        let Loaded { mut store, history, saver } =
            history::load::start(store, self.data_dir, history_settings, clock).await;
        let id = store.writer().node.clone();
        let config = EngineConfig {
            address: Some(address.clone()),
            generation,
            join,
            tuning: self.tuning,
            tracing: traces_always,
            preview: cfg!(feature = "preview"),
            ..EngineConfig::new(cluster, id.clone())
        };
        if !(config.join.is_empty() && names.is_empty() && contacts.iter().all(|known| *known == address)) {
            store.doubt_ends(clock.now());
        }
        // The seed must be unpredictable: an attacker who could predict the node's choices could starve a
        // peer.
        let seed = self.seed.unwrap_or_else(|| RandomState::new().hash_one(generation.0));
        if let Some(proofs) = &proofs {
            recall_revoked(&store, proofs);
        }
        let bytes_max = self.store_bytes_max.unwrap_or(STORE_BYTES_MAX);
        let capacity = Capacity::new(bytes_max, self.store_memory_max, &mut store);
        let mut engine = Engine::new(config, store, seed, clock.now())?;
        engine.set_tags(self.tags, clock.now())?;
        let zone_tag = self.zone_tag.unwrap_or_else(|| DEFAULT_ZONE_TAG.into());
        engine.set_zone_tag(&zone_tag);
        engine.set_crash_detection(self.crash_detection);
        engine.set_ack_limit(self.ack_limit);
        engine.rejoin(contacts, clock.now());
        if let Some(timeout) = self.sync_timeout {
            engine.set_sync_timeout(crate::write::micros(timeout));
        }
        let mut events = Events::new(&engine, traces_always, clock.now());
        events.proofs = proofs.clone();
        let gate = events.gate.subscribe();
        events.note(TraceEvent::Started { generation }, clock.now());
        if let Some(faults) = &self.faults {
            faults.register(address.as_str(), &id);
        }

        let (mut driver, caller, acceptor) = Driver::new(engine, clock, events, self.faults);
        (driver.proofs, driver.protection) = (proofs.clone(), protection);
        driver.capacity = capacity;
        driver.history = history;
        driver.after_outputs = |driver| {
            driver.capacity.log_changes(driver.engine.id(), driver.engine.state());
            if let Some(history) = &driver.history
                && history.maintain(&mut driver.engine)
            {
                driver.perform();
            }
        };
        if protection == Protection::None {
            warn!(node = %id, "INSECURE: running without a cluster key, so anyone who can connect can read and write; create one with `rumormill keygen`");
        }
        let disk = disk.map(|disk| CommitTask::new(id.clone(), disk, self.pace));
        driver.listener.disk = disk.as_ref().map(|(_, watch)| watch.clone());
        let (ending, watch) = (driver.ending.subscribe(), driver.listener.disk.clone());
        let queries = driver.acks.queries();
        tokio::spawn(driver.run());
        let history_rewrites = saver.as_ref().map(Saver::subscribe);
        if let Some((keeper, _)) = disk {
            tokio::spawn(keeper.run(caller.clone(), saver));
        }
        let (serving, served) = tokio::sync::watch::channel(());
        if !names.is_empty() {
            tokio::spawn(discovery::follow(names, look_up, caller.clone()));
        }
        let log = self.log;
        let handle = NodeHandle::new(Inner {
            id,
            address,
            local,
            zone_tag,
            caller,
            acceptor: acceptor.clone(),
            page: self.page,
            ending,
            gate,
            served,
            disk: watch,
            history_rewrites,
            log,
            reserved: Default::default(),
            #[cfg(feature = "dns")]
            dns: Default::default(),
        });
        tokio::spawn(crate::acks::query_released_peers(handle.clone(), queries));
        let stopping = |node: NodeHandle| async move { node.stopping().await };
        if let Some((certificate, proofs)) = certificate {
            tokio::spawn(certificate.follow(handle.id().clone(), proofs, stopping(handle.clone())));
        }
        let authenticator = Authenticator::new(Some(handle.id().clone()), proofs.clone(), protection);
        let for_commands = self.commands_key.filter(|_| protection == Protection::Loopback);
        let for_commands = for_commands.map(|file| KeySource::Commands(file, cluster.to_owned()));
        let lock = proofs.map(KeySource::Cluster).or(for_commands);
        let frontend = Frontend {
            access: access.clone(),
            authenticator: authenticator.clone(),
            keys: lock.clone(),
            metrics: Registry::new(),
            _serving: serving.clone(),
        };
        let router = http::router(handle.clone(), acceptor, access, authenticator, page)
            .layer(Extension(frontend.metrics.clone()));
        let stopped = stopping(handle.clone());
        tokio::spawn(async move {
            http::serve(listener, router, lock, stopped).await;
            drop(serving);
        });
        Ok((handle, frontend))
    }
}

/// Opens the data directory, and returns the store, the rejoin addresses and the disk. A node without a
/// configured name takes the stored name, because the host name or the port may have changed.
async fn open_disk(
    folder: PathBuf,
    cluster: &str,
    writer: Writer,
    is_named: bool,
) -> Result<(Store, Vec<Address>, Option<Disk<Folder>>), StartError> {
    let (path, cluster) = (folder.clone(), cluster.to_owned());
    let open = move || {
        let open_as = |writer| Disk::open(Folder::take(&path)?, &cluster, writer, Limits::default());
        match open_as(writer.clone()) {
            Err(OpenError::Foreign { cluster: theirs, node }) if !is_named && theirs == cluster => {
                let node = NodeId::new(&node).map_err(|error| OpenError::Refused(error.to_string()))?;
                open_as(Writer { node, ..writer })
            }
            opened => opened,
        }
    };
    let opened = tokio::task::spawn_blocking(open).await.expect("the storage code does not panic");
    let Opened { disk, store, contacts, set_aside } =
        opened.map_err(|source| StartError::Disk { folder: folder.clone(), source })?;
    if let Some(damaged) = set_aside {
        error!(folder = %folder.display(), "the state file is damaged; starting with an empty store: {damaged}");
    }
    Ok((store, contacts, Some(disk)))
}

fn default_history_bytes_max() -> u64 {
    cgroup::memory_limit()
        .map_or(HISTORY_BYTES_MAX, |limit| HISTORY_BYTES_MAX.min(limit / HISTORY_MEMORY_DIVISOR))
}

/// Describes the setting that makes the node reachable from other machines, if there is one.
fn others_reach(local: SocketAddr, origins: &[String], hosts: &[String]) -> Option<String> {
    let is_open = !local.ip().to_canonical().is_loopback();
    let listening = is_open.then(|| format!("listening on {local}"));
    let listed = |what, list: &[String]| list.first().map(|first| format!("the {what} '{first}'"));
    listening.or_else(|| listed("origin", origins)).or_else(|| listed("host", hosts))
}

fn checked_name(name: &str) -> Result<NodeId, StartError> {
    NodeId::new(name).map_err(|source| StartError::Name { name: name.to_owned(), source })
}

/// Returns a node name made of the host name and the port.
fn default_name(port: u16) -> String {
    name_of(&gethostname::gethostname().to_string_lossy(), port)
}

/// Shortens a long host name to its end, which usually distinguishes machines, and a hash of the whole name.
fn name_of(host: &str, port: u16) -> String {
    const KEPT: usize = 38;
    let host: String =
        host.trim().chars().filter(|c| c.is_ascii_alphanumeric() || "-_.".contains(*c)).collect();
    match host.len() {
        0 => format!("node-{port}"),
        1..=48 => format!("{host}-{port}"),
        len => format!("{:08x}{}-{port}", xxh3_64(host.as_bytes()) as u32, &host[len - KEPT..]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_host_names_give_distinct_node_names() {
        assert_eq!(name_of("alpha\n", 7700), "alpha-7700");
        assert_eq!(name_of("", 1), "node-1");
        let long = |cluster: &str, node: usize| {
            name_of(&format!("prod-eu-{cluster}-1-analytics-platform-gossip-rumormill-{node}"), 65_535)
        };
        let names = [long("central", 0), long("central", 1), long("west", 0)];
        assert!(names[1].ends_with("platform-gossip-rumormill-1-65535"), "{}", names[1]);
        assert!(names[0] != names[1] && names[0] != names[2]);
        names.iter().for_each(|name| drop(checked_name(name).expect("a valid name")));
    }
}
