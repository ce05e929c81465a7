//! Starts a node: validates the settings, binds the port, loads the data directory, and spawns the driver, the
//! HTTP server and the background tasks.

use super::error::StartError;
use super::name::default_name;
use super::settings::{
    DEFAULT_CLUSTER, DEFAULT_LISTEN, DEFAULT_ZONE_TAG, HISTORY_BYTES_MAX, HISTORY_RETENTION, NodeBuilder,
    STORE_BYTES_MAX,
};
use crate::checks::policy::CheckPolicy;
#[cfg(feature = "consul")]
use crate::consul::ConsulServer;
use crate::handle::{Inner, NodeHandle};
use crate::history::saver::Saver;
use crate::history::{self, load::Loaded};
use crate::http::frontend::{Frontend, bind};
use crate::http::{self, Access, Authenticator, HostName, KeySource, Origin, Page};
use crate::net::address::{GOSSIP_PATH, check_reach, is_link_local, join_address};
use crate::net::discovery;
use crate::observability::events::Events;
use crate::os::{cgroup, rlimit};
use crate::rollouts::mark_writer;
use crate::runtime::budget::{self, Budget, UnsentResponses};
use crate::runtime::capacity::Capacity;
use crate::runtime::clock::{Clock, first_writer};
use crate::runtime::disk::CommitTask;
use crate::runtime::driver::Driver;
use crate::services::saved::SavedInstances;
use crate::services::{self, limits};
use crate::trust::{Certificate, CertificateError, Proofs, recall_revoked};
use prometheus::Registry;
use rumormill_api::Protection;
use rumormill_core::engine::OUTBOUND_PEERS_MAX;
use rumormill_core::store::Limits;
use rumormill_core::{Address, Engine, EngineConfig, Generation, NodeId, Store, TraceEvent, Writer};
use rumormill_disk::{Disk, Folder, OpenError, Opened};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use tracing::{error, warn};

const LOG_TARGET: &str = "rumormill_node::builder";

/// By default, the history uses at most the cgroup's memory limit divided by this number.
const HISTORY_MEMORY_DIVISOR: u64 = 16;

impl NodeBuilder {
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
            Some(_) if self.outbound_only => return Err(StartError::OutboundOnlyAdvertises),
            Some(address) => address,
            None if !self.outbound_only && (local.ip().is_unspecified() || is_link_local(local.ip())) => {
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
        if !self.outbound_only {
            check_reach(&address, &join)?;
        }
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
        let (saved, registry) = disk.as_ref().map(|disk| open_instances(disk, &clock)).transpose()?.unzip();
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
        } else if self.outbound_only {
            return Err(StartError::NoHub);
        }
        // The seed must be unpredictable: an attacker who could predict the node's choices could starve a
        // peer.
        let seed = self.seed.unwrap_or_else(|| RandomState::new().hash_one(generation.0));
        if let Some(proofs) = &proofs {
            recall_revoked(&store, proofs);
        }
        let bytes_max = self.store_bytes_max.unwrap_or(STORE_BYTES_MAX);
        let capacity = Capacity::new(bytes_max, self.store_memory_max, &mut store);
        let create_engine = if self.outbound_only { Engine::outbound_only } else { Engine::new };
        let mut engine = create_engine(config, store, seed, clock.now())?;
        engine.set_outbound_peers_max(self.outbound_peers_max.unwrap_or(OUTBOUND_PEERS_MAX));
        engine.set_tags(self.tags, clock.now())?;
        let zone_tag = self.zone_tag.unwrap_or_else(|| DEFAULT_ZONE_TAG.into());
        engine.set_zone_tag(&zone_tag);
        engine.set_crash_detection(self.crash_detection);
        engine.set_ack_limit(self.ack_limit);
        engine.set_require_seed(self.require_seed);
        engine.rejoin(contacts, clock.now());
        if let Some(timeout) = self.sync_timeout {
            engine.set_sync_timeout(crate::write::micros(timeout));
        }
        let budget_bytes = budget::size(capacity.memory_max);
        let mut events = Events::new(&engine, traces_always, budget_bytes, clock.now());
        events.proofs = proofs.clone();
        let gate = events.gate.subscribe();
        events.note(TraceEvent::Started { generation }, clock.now());
        if let Some(faults) = &self.faults {
            faults.register(address.as_str(), &id);
        }

        let (mut driver, caller, acceptor) = Driver::new(engine, clock, events, self.faults);
        driver.proofs = proofs.clone();
        driver.protection = protection;
        driver.capacity = capacity;
        driver.history = history;
        driver.registry = registry.unwrap_or_default();
        driver.registry.network_checks_max = limits::network_checks_max(rlimit::limit());
        driver.registry.publish(&mut driver.engine, clock.now());
        driver.after_outputs = |driver| {
            driver.capacity.log_changes(driver.engine.id(), driver.engine.state());
            if let Some(history) = &driver.history
                && history.maintain(&mut driver.engine)
            {
                driver.perform();
            }
            if driver.rollouts.needs_decision() {
                let now = driver.now();
                driver.rollouts.decide(&mut driver.engine, &driver.registry, driver.history.as_deref(), now);
                driver.perform();
            }
        };
        if protection == Protection::None {
            warn!(target: LOG_TARGET, node = %id, "INSECURE: running without a cluster key, so anyone who can connect can read and write; create one with `rumormill keygen`");
        }
        mark_writer::spawn(&mut driver, caller.clone(), disk.as_ref().map(|disk| disk.directory()));
        let disk = disk.zip(saved).map(|(disk, saved)| CommitTask::new(id.clone(), disk, saved, self.pace));
        driver.listener.disk = disk.as_ref().map(|(_, watch)| watch.clone());
        let ending = driver.ending.subscribe();
        let watch = driver.listener.disk.clone();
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
            requires_seed: self.require_seed,
            caller,
            large_pages: Budget::new(budget_bytes),
            unsent_responses: UnsentResponses::new(budget_bytes),
            acceptor: acceptor.clone(),
            page: self.page,
            ending,
            gate,
            served,
            disk: watch,
            history_rewrites,
            log,
            reserved: Default::default(),
            check_policy: CheckPolicy(self.check_networks),
            registry_changed: Default::default(),
            #[cfg(feature = "dns")]
            dns: Default::default(),
        });
        tokio::spawn(crate::acks::query_released_peers(handle.clone(), queries));
        tokio::spawn(services::runner::run(handle.clone()));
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
        let router =
            http::router(handle.clone(), acceptor, access, authenticator, page, frontend.metrics.clone());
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
    let path = folder.clone();
    let cluster = cluster.to_owned();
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
        error!(target: LOG_TARGET, folder = %folder.display(), "the state file is damaged; starting with an empty store: {damaged}");
    }
    Ok((store, contacts, Some(disk)))
}

fn open_instances(
    disk: &Disk<Folder>,
    clock: &Clock,
) -> Result<(SavedInstances, services::registry::Registry), StartError> {
    SavedInstances::open(disk.directory(), clock.now())
        .map_err(|error| StartError::Disk { folder: disk.directory().to_owned(), source: error.into() })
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
