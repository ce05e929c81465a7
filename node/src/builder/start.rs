//! Starts a node: validates the settings, binds the port, loads the data directory, and spawns the driver, the
//! HTTP server and the background tasks.

use super::error::StartError;
use super::name::default_name;
use super::network::BoundEndpoint;
use super::settings::{DEFAULT_CLUSTER, DEFAULT_ZONE_TAG, NodeBuilder, STORE_BYTES_MAX};
use super::storage::{DataFiles, LOG_TARGET, Storage};
use crate::checks::policy::CheckPolicy;
#[cfg(feature = "consul")]
use crate::consul::ConsulServer;
use crate::handle::{NodeHandle, NodeShared};
use crate::history::saver::HistorySaver;
use crate::http::frontend::HttpFrontend;
use crate::http::{self, Authenticator, KeySource};
use crate::net::address::check_reachable_from_seeds;
use crate::net::discovery;
use crate::observability::events::EventHub;
use crate::os::rlimit;
use crate::rollouts::mark_writer;
use crate::runtime::budget::{self, MemoryBudget, UnsentResponses};
use crate::runtime::capacity::StoreCapacity;
use crate::runtime::clock::{Clock, initial_writer_number};
use crate::runtime::disk::CommitTask;
use crate::runtime::driver::{Acceptor, Driver};
use crate::runtime::store_driver::{StoreCaller, StoreDriver};
use crate::services::{self, limits};
use crate::trust::{Certificate, CertificateError, KeyProofs, apply_stored_revocations, protect_revocations};
use prometheus::Registry;
use rumormill_api::Protection;
use rumormill_core::engine::OUTBOUND_PEERS_MAX;
use rumormill_core::{Address, Engine, EngineConfig, Generation, NodeId, Store, TraceEvent, Writer};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::watch;
use tracing::warn;

/// A driver that has not been spawned yet, with its channels and its files.
struct PreparedDriver {
    driver: StoreDriver,
    caller: StoreCaller,
    acceptor: Acceptor,
    files: Option<DataFiles>,
}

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
        let cluster = self.cluster_name().to_owned();
        let (node, frontend) = self.launch(Some(server.local_addr())).await?;
        server.spawn(node.clone(), cluster, frontend);
        Ok(node)
    }

    /// Starts the node. `adapter` is the address of an additional listener that gives access to the node.
    async fn launch(self, adapter: Option<SocketAddr>) -> Result<(NodeHandle, HttpFrontend), StartError> {
        let network = self.parse_network_settings()?;
        let name = self.name.as_deref().map(checked_name).transpose()?;
        self.tuning.check()?;
        if self.certificate.is_some() && self.cluster_keys.is_none() {
            return Err(CertificateError::Keyless.into());
        }
        let certificate = self.certificate.clone().map(Certificate::read).transpose()?;

        let endpoint = self.bind_endpoint(network, adapter).await?;
        let clock = Clock::start();
        let look_up = self.resolver_override.unwrap_or(discovery::resolve_with_system);
        let (seeds, seed_names) = discovery::resolve_seeds(endpoint.seeds.clone(), look_up).await;
        if !self.outbound_only {
            check_reachable_from_seeds(&endpoint.advertised_address, &seeds)?;
        }

        let node = match name {
            Some(name) => name,
            None => checked_name(&default_name(endpoint.local_addr.port()))?,
        };
        let writer = Writer { node, generation: initial_writer_number(&clock) };
        let mut storage = self.open_storage(self.cluster_name(), writer, clock).await?;
        protect_revocations(&mut storage.store, clock.now());
        let has_seeds = !seeds.is_empty() || !seed_names.is_empty();
        let has_contacts =
            storage.rejoin_addresses.iter().any(|contact| *contact != endpoint.advertised_address);
        if has_seeds || has_contacts {
            storage.store.doubt_ends(clock.now());
        } else if self.outbound_only {
            return Err(StartError::NoHub);
        }

        let proofs =
            self.cluster_keys.as_ref().map(|keys| Arc::new(KeyProofs::new(keys, self.cluster_name())));
        let (certificate, tls) = certificate.unzip();
        if let Some(proofs) = &proofs {
            if let Some(tls) = tls {
                proofs.replace_tls(tls);
            }
            apply_stored_revocations(&storage.store, proofs);
        }

        let prepared = self.prepare_driver(storage, seeds, &endpoint, proofs.clone(), clock)?;
        let (serving, server_exit) = watch::channel(());
        let handle = self.spawn_driver(prepared, &endpoint, server_exit);
        if !seed_names.is_empty() {
            tokio::spawn(discovery::refresh_seeds_periodically(seed_names, look_up, handle.0.caller.clone()));
        }
        if let Some(certificate) = certificate
            && let Some(proofs) = proofs.clone()
        {
            tokio::spawn(certificate.watch_files_and_expiry(
                handle.id().clone(),
                proofs,
                shutdown_requested(handle.clone()),
            ));
        }
        let frontend = self.spawn_server(endpoint, &handle, proofs, serving);
        Ok((handle, frontend))
    }

    fn prepare_driver(
        &self,
        storage: Storage,
        seeds: Vec<Address>,
        endpoint: &BoundEndpoint,
        proofs: Option<Arc<KeyProofs>>,
        clock: Clock,
    ) -> Result<PreparedDriver, StartError> {
        let Storage { mut store, rejoin_addresses, registry, history, files } = storage;
        let generation = Generation(clock.start_unix_ms());
        let traces_always =
            tracing::enabled!(target: crate::observability::log::TARGET, tracing::Level::DEBUG);
        let id = store.writer().node.clone();
        let config = EngineConfig {
            address: Some(endpoint.advertised_address.clone()),
            generation,
            join: seeds,
            tuning: self.tuning,
            tracing: traces_always,
            preview: cfg!(feature = "preview"),
            ..EngineConfig::new(self.cluster_name(), id.clone())
        };
        let bytes_max = self.store_bytes_max.unwrap_or(STORE_BYTES_MAX);
        let capacity = StoreCapacity::new(bytes_max, self.store_memory_max, &mut store);
        let engine = self.create_engine(config, store, rejoin_addresses, clock)?;

        let budget_bytes = budget::bytes_per_budget(capacity.memory_max);
        let mut events = EventHub::new(&engine, traces_always, budget_bytes, clock.now());
        events.proofs = proofs.clone();
        events.record_trace_event(TraceEvent::Started { generation }, clock.now());
        if let Some(faults) = &self.faults {
            faults.register(endpoint.advertised_address.as_str(), &id);
        }

        let (mut driver, caller, acceptor) = Driver::new(engine, clock, events, self.faults.clone());
        driver.proofs = proofs;
        driver.protection = endpoint.protection;
        driver.capacity = capacity;
        driver.history = history;
        driver.registry = registry;
        driver.registry.network_checks_max = limits::network_checks_max(rlimit::open_file_limit());
        driver.registry.publish(&mut driver.engine, clock.now());
        driver.after_outputs_hook = maintain_after_engine_outputs;
        if endpoint.protection == Protection::None {
            warn!(target: LOG_TARGET, node = %id, "INSECURE: running without a cluster key, so anyone who can connect can read and write; create one with `rumormill keygen`");
        }
        Ok(PreparedDriver { driver, caller, acceptor, files })
    }

    fn create_engine(
        &self,
        config: EngineConfig,
        store: Store,
        contacts: Vec<Address>,
        clock: Clock,
    ) -> Result<Engine<Store>, StartError> {
        // The seed must be unpredictable: an attacker who could predict the node's choices could starve a
        // peer.
        let seed = self.random_seed.unwrap_or_else(|| RandomState::new().hash_one(config.generation.0));
        let create_engine = if self.outbound_only { Engine::outbound_only } else { Engine::new };
        let mut engine = create_engine(config, store, seed, clock.now())?;
        engine.set_outbound_peers_max(self.outbound_peers_max.unwrap_or(OUTBOUND_PEERS_MAX));
        engine.set_tags(self.tags.clone(), clock.now())?;
        engine.set_zone_tag(self.zone_tag_name());
        engine.set_crash_detection(self.crash_detection);
        engine.set_ack_limit(self.ack_limit);
        engine.set_require_seed(self.is_seed_required());
        engine.rejoin(contacts, clock.now());
        if let Some(timeout) = self.sync_timeout {
            engine.set_sync_timeout(crate::write::to_engine_duration(timeout));
        }
        Ok(engine)
    }

    /// Spawns the driver and the tasks that serve it. The channel of `server_exit` closes when the HTTP servers exit.
    fn spawn_driver(
        &self,
        prepared: PreparedDriver,
        endpoint: &BoundEndpoint,
        server_exit: watch::Receiver<()>,
    ) -> NodeHandle {
        let PreparedDriver { mut driver, caller, acceptor, files } = prepared;
        let id = driver.engine.id().clone();
        mark_writer::load_and_persist_start_marks(
            &mut driver,
            caller.clone(),
            files.as_ref().map(|files| files.disk.directory()),
        );
        let mut commit_loop = None;
        let mut history_rewrites = None;
        if let Some(DataFiles { disk, instances, history_saver }) = files {
            let (task, disk_watch) = CommitTask::new(id.clone(), disk, instances, self.commit_schedule);
            driver.event_listener.disk = Some(disk_watch);
            history_rewrites = history_saver.as_ref().map(HistorySaver::subscribe);
            commit_loop = Some(task.run(caller.clone(), history_saver));
        }
        let budget_bytes = budget::bytes_per_budget(driver.capacity.memory_max);
        let handle = NodeHandle::new(NodeShared {
            id,
            advertised_address: endpoint.advertised_address.clone(),
            local_addr: endpoint.local_addr,
            zone_tag: self.zone_tag_name().to_owned(),
            requires_seed: self.is_seed_required(),
            caller,
            large_page_budget: MemoryBudget::new(budget_bytes),
            unsent_responses: UnsentResponses::new(budget_bytes),
            acceptor,
            dashboard_dir: self.dashboard_dir.clone(),
            exit_reason: driver.exit_reason.subscribe(),
            has_been_ready: driver.event_listener.gate.subscribe(),
            server_exit,
            disk: driver.event_listener.disk.clone(),
            history_rewrites,
            log: self.log.clone(),
            reserved_instance_ids: Default::default(),
            check_policy: CheckPolicy(self.allowed_check_networks.clone()),
            registry_changed: Default::default(),
            #[cfg(feature = "dns")]
            dns_addr: Default::default(),
        });
        let queries = driver.acks.subscribe_to_queries();
        tokio::spawn(driver.run());
        if let Some(commit_loop) = commit_loop {
            tokio::spawn(commit_loop);
        }
        tokio::spawn(crate::acks::serve_ack_queries_for_old_peers(handle.clone(), queries));
        tokio::spawn(services::runner::run_checks_and_timers(handle.clone()));
        handle
    }

    /// Spawns the HTTP server, which drops `serving` when it exits.
    fn spawn_server(
        &self,
        endpoint: BoundEndpoint,
        handle: &NodeHandle,
        proofs: Option<Arc<KeyProofs>>,
        serving: watch::Sender<()>,
    ) -> HttpFrontend {
        let BoundEndpoint { listener, protection, access, dashboard, .. } = endpoint;
        let authenticator = Authenticator::new(Some(handle.id().clone()), proofs.clone(), protection);
        let key_source = match (proofs, &self.local_client_key_file) {
            (Some(proofs), _) => Some(KeySource::Cluster(proofs)),
            (None, Some(file)) if protection == Protection::Loopback => {
                Some(KeySource::Commands(file.clone(), self.cluster_name().to_owned()))
            }
            (None, _) => None,
        };
        let frontend = HttpFrontend {
            access: access.clone(),
            authenticator: authenticator.clone(),
            keys: key_source.clone(),
            metrics: Registry::new(),
            _shutdown_guard: serving.clone(),
        };
        let acceptor = handle.0.acceptor.clone();
        let router = http::router(
            handle.clone(),
            acceptor,
            access,
            authenticator,
            dashboard,
            frontend.metrics.clone(),
        );
        let stopped = shutdown_requested(handle.clone());
        tokio::spawn(async move {
            http::serve(listener, router, key_source, stopped).await;
            drop(serving);
        });
        frontend
    }

    fn cluster_name(&self) -> &str {
        self.cluster.as_deref().unwrap_or(DEFAULT_CLUSTER)
    }

    fn zone_tag_name(&self) -> &str {
        self.zone_tag.as_deref().unwrap_or(DEFAULT_ZONE_TAG)
    }
}

/// Updates the capacity log, the history and the rollouts after the driver has handled the engine's outputs.
fn maintain_after_engine_outputs(driver: &mut StoreDriver) {
    driver.capacity.log_level_changes(driver.engine.id(), driver.engine.state());
    if let Some(history) = &driver.history
        && history.maintain(&mut driver.engine)
    {
        driver.handle_outputs();
    }
    if driver.rollouts.needs_decision() {
        let now = driver.now();
        driver.rollouts.decide(
            &mut driver.engine,
            &driver.registry,
            driver.history.as_deref(),
            driver.proofs.as_deref(),
            now,
        );
        driver.handle_outputs();
    }
}

async fn shutdown_requested(node: NodeHandle) {
    node.shutdown_requested().await;
}

fn checked_name(name: &str) -> Result<NodeId, StartError> {
    NodeId::new(name).map_err(|source| StartError::Name { name: name.to_owned(), source })
}
