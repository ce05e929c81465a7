//! Starts a node: validates the settings, binds the port, loads the data directory, and spawns the driver, the
//! HTTP server and the background tasks.

use super::error::StartError;
use super::name::default_name;
use super::network::BoundEndpoint;
use super::settings::{DEFAULT_CLUSTER, DEFAULT_ZONE_TAG, NodeBuilder, STORE_BYTES_MAX};
use super::storage::{DataFiles, LOG_TARGET, Storage};
use crate::checks::policy::CheckPolicy;
use crate::clock::{Clock, initial_writer_number};
#[cfg(feature = "consul")]
use crate::consul::ConsulServer;
use crate::handle::{NodeHandle, NodeShared, acks};
use crate::http::frontend::HttpFrontend;
use crate::http::{self, Authenticator, KeySource};
use crate::net::address::{check_reachable_from_seeds, is_tunnel};
use crate::os::{cgroup, rlimit};
use crate::runtime::budget::{self, MemoryBudget, UnsentResponses};
use crate::runtime::commit_task::CommitTask;
use crate::runtime::driver::Driver;
use crate::runtime::events::EventHub;
use crate::runtime::machine::NodeMachine;
use crate::runtime::{check_runner, discovery, mark_writer};
use crate::trust::{Certificate, CertificateError, KeyProofs};
use prometheus::Registry;
use rumormill_agent::capacity::default_memory_max;
use rumormill_agent::rollouts::RolloutStartMarks;
use rumormill_agent::seeds::report_unresolved;
use rumormill_agent::services::network_checks_max;
use rumormill_agent::write::to_engine_duration;
use rumormill_agent::{Agent, AgentConfig};
use rumormill_api::Protection;
use rumormill_core::engine::OUTBOUND_PEERS_MAX;
use rumormill_core::{Address, Engine, EngineConfig, Generation, Instant, NodeId, Store, TraceEvent, Writer};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};
use tracing::warn;

/// An agent that is not running yet, with its files.
struct PreparedAgent {
    agent: Agent,
    start_marks: RolloutStartMarks,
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
        // These seeds keep their names, because the node may have no DNS and leave the lookup to a proxy.
        let is_proxied = |seed: &Address| is_tunnel(seed) || self.connector.proxy.is_some();
        let (proxied_seeds, direct_seeds): (Vec<_>, Vec<_>) =
            endpoint.seeds.iter().cloned().partition(is_proxied);
        let (mut seeds, seed_names) = discovery::resolve_seeds(direct_seeds, look_up).await;
        seeds.extend(proxied_seeds);
        if !self.outbound_only {
            check_reachable_from_seeds(&endpoint.advertised_address, &seeds)?;
        }

        let node = match name {
            Some(name) => name,
            None => checked_name(&default_name(endpoint.local_addr.port()))?,
        };
        let writer = Writer { node, generation: initial_writer_number(&clock) };
        let storage = self.open_storage(self.cluster_name(), writer, clock).await?;
        let has_seeds = !seeds.is_empty() || !seed_names.is_empty();
        let has_contacts =
            storage.rejoin_addresses.iter().any(|contact| *contact != endpoint.advertised_address);
        let expects_peers = has_seeds || has_contacts;
        if self.outbound_only && !expects_peers {
            return Err(StartError::NoHub);
        }
        let mut prepared = self.prepare_agent(storage, seeds, expects_peers, &endpoint, clock)?;
        report_unresolved(seed_names.iter().map(|seed| &seed.name), &mut prepared.agent, clock.now());

        let proofs =
            self.cluster_keys.as_ref().map(|keys| Arc::new(KeyProofs::new(keys, self.cluster_name())));
        let (certificate, tls) = certificate.unzip();
        if let Some(proofs) = &proofs {
            if let Some(tls) = tls {
                proofs.replace_tls(tls);
            }
            for token in prepared.agent.revoked_tokens() {
                proofs.revoke(token.clone());
            }
        }

        let (serving, server_exit) = watch::channel(());
        let handle = self.spawn_driver(prepared, &endpoint, proofs.clone(), server_exit, clock);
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

    fn prepare_agent(
        &self,
        storage: Storage,
        seeds: Vec<Address>,
        expects_peers: bool,
        endpoint: &BoundEndpoint,
        clock: Clock,
    ) -> Result<PreparedAgent, StartError> {
        let Storage { recovered, rejoin_addresses, files } = storage;
        let generation = Generation(clock.start_unix_ms());
        let traces_always =
            tracing::enabled!(target: crate::observability::log::TARGET, tracing::Level::DEBUG);
        let id = recovered.store.writer().node.clone();
        let config = EngineConfig {
            address: Some(endpoint.advertised_address.clone()),
            generation,
            join: seeds,
            tuning: self.tuning,
            tracing: traces_always,
            preview: cfg!(feature = "preview"),
            ..EngineConfig::new(self.cluster_name(), id.clone())
        };
        let agent_config = AgentConfig {
            store_bytes_max: self.store_bytes_max.unwrap_or(STORE_BYTES_MAX),
            store_memory_max: self
                .store_memory_max
                .or_else(|| cgroup::memory_limit().map(default_memory_max)),
            network_checks_max: network_checks_max(rlimit::open_file_limit()),
            expects_peers,
            check_clock_behind_us: clock.ahead_of_boot_us(),
        };
        let start_marks = recovered.start_marks.clone();
        let now = clock.now();
        let create_engine = |store| self.create_engine(config, store, rejoin_addresses, now);
        let agent = Agent::new(recovered, agent_config, create_engine, now)?;

        if let Some(faults) = &self.faults {
            faults.register(endpoint.advertised_address.as_str(), &id);
        }
        if endpoint.protection == Protection::None {
            warn!(target: LOG_TARGET, node = %id, "INSECURE: running without a cluster key, so anyone who can connect can read and write; create one with `rumormill keygen`");
        }
        Ok(PreparedAgent { agent, start_marks, files })
    }

    fn create_engine(
        &self,
        config: EngineConfig,
        store: Store,
        contacts: Vec<Address>,
        now: Instant,
    ) -> Result<Engine<Store>, StartError> {
        // The seed must be unpredictable: an attacker who could predict the node's choices could starve a
        // peer.
        let seed = self.random_seed.unwrap_or_else(|| RandomState::new().hash_one(config.generation.0));
        let create_engine = if self.outbound_only { Engine::outbound_only } else { Engine::new };
        let dials_only_seeds = config.join.iter().any(is_tunnel);
        let mut engine = create_engine(config, store, seed, now)?;
        engine.set_outbound_peers_max(self.outbound_peers_max.unwrap_or(OUTBOUND_PEERS_MAX));
        engine.set_tags(self.tags.clone(), now)?;
        engine.set_zone_tag(self.zone_tag_name());
        engine.set_crash_detection(self.crash_detection);
        engine.set_ack_limit(self.ack_limit);
        engine.set_require_seed(self.is_seed_required());
        engine.set_require_all_seeds(self.require_all_seeds);
        engine.set_heartbeat(to_engine_duration(self.heartbeat));
        engine.set_dials_only_seeds(dials_only_seeds);
        if !dials_only_seeds {
            engine.rejoin(contacts, now);
        }
        if let Some(timeout) = self.sync_timeout {
            engine.set_sync_timeout(to_engine_duration(timeout));
        }
        Ok(engine)
    }

    /// Spawns the driver and the tasks that serve it. The channel of `server_exit` closes when the HTTP servers exit.
    fn spawn_driver(
        &self,
        prepared: PreparedAgent,
        endpoint: &BoundEndpoint,
        proofs: Option<Arc<KeyProofs>>,
        server_exit: watch::Receiver<()>,
        clock: Clock,
    ) -> NodeHandle {
        let PreparedAgent { mut agent, start_marks, files } = prepared;
        let now = clock.now();
        let EngineConfig { id, generation, tracing, .. } = agent.engine().config().clone();
        let budget_bytes = budget::bytes_per_budget(agent.capacity().memory_max);
        let mut events = EventHub::new(agent.engine_mut(now), tracing, budget_bytes, now);
        events.record_trace_event(TraceEvent::Started { generation }, now);

        let directory = files.as_ref().map(|files| files.directory.clone());
        let (commit_task, disk) = files
            .map(|files| CommitTask::new(id.clone(), files.disk, files.savers, self.commit_schedule))
            .unzip();
        let (check_jobs, job_receiver) = watch::channel(Default::default());
        let (mark_updates, mark_receiver) = mpsc::unbounded_channel();
        let machine = NodeMachine {
            agent,
            events,
            gate: Default::default(),
            acks: Default::default(),
            proofs: proofs.clone(),
            protection: endpoint.protection,
            disk: disk.clone(),
            check_jobs,
            mark_updates,
            staged_changes: Default::default(),
        };
        let (mut driver, caller, acceptor) = Driver::new(machine, clock, self.faults.clone());
        driver.proofs = proofs;
        driver.connector = self.connector.clone();

        let handle = NodeHandle::new(NodeShared {
            id,
            advertised_address: endpoint.advertised_address.clone(),
            local_addr: endpoint.local_addr,
            zone_tag: self.zone_tag_name().to_owned(),
            requires_seed: self.is_seed_required(),
            caller: caller.clone(),
            large_page_budget: MemoryBudget::new(budget_bytes),
            unsent_responses: UnsentResponses::new(budget_bytes),
            acceptor,
            dashboard_dir: self.dashboard_dir.clone(),
            exit_reason: driver.exit_reason.subscribe(),
            has_been_ready: driver.machine.gate.subscribe(),
            server_exit,
            disk,
            log: self.log.clone(),
            reserved_instance_ids: Default::default(),
            check_policy: CheckPolicy(self.allowed_check_networks.clone()),
            #[cfg(feature = "dns")]
            dns_addr: Default::default(),
        });
        let queries = driver.machine.acks.subscribe_to_queries();
        tokio::spawn(driver.run());
        if let Some(task) = commit_task {
            tokio::spawn(task.run(caller.clone()));
        }
        tokio::spawn(mark_writer::save_start_marks(start_marks, mark_receiver, directory, caller.clone()));
        tokio::spawn(check_runner::run_checks(job_receiver, handle.0.check_policy.clone(), caller));
        tokio::spawn(acks::serve_ack_queries_for_old_peers(handle.clone(), queries));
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
        let router = http::router(
            handle.clone(),
            self.has_tunnel,
            access,
            authenticator,
            dashboard,
            frontend.metrics.clone(),
            self.demo_controls.clone(),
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

async fn shutdown_requested(node: NodeHandle) {
    node.shutdown_requested().await;
}

fn checked_name(name: &str) -> Result<NodeId, StartError> {
    NodeId::new(name).map_err(|source| StartError::Name { name: name.to_owned(), source })
}
