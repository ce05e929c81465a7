//! Creates a node's agent, and spawns its driver and the tasks that serve it.

use super::error::StartError;
use super::network::Location;
use super::settings::{NodeBuilder, RATE_LIMIT_USERS_MAX, STORE_BYTES_MAX};
use super::storage::{DataFiles, Storage};
use crate::checks::policy::CheckPolicy;
use crate::handle::{DemoKnowledge, NodeHandle, NodeShared};
use crate::observability::log::misconfigured;
use crate::os::cgroup;
use crate::runtime::budget::{self, MemoryBudget, UnsentResponses};
use crate::runtime::commit_task::CommitTask;
use crate::runtime::events::EventHub;
use crate::runtime::logic::NodeLogic;
use crate::runtime::uplink::UplinkTask;
use crate::runtime::{check_runner, mark_writer};
use crate::trust::leaf::FleetKeys;
use rumormill_agent::cluster::misconfiguration::{check_address, check_listener};
use rumormill_agent::fleet::RolloutStartMarks;
use rumormill_agent::keys::capacity::default_memory_max;
use rumormill_agent::keys::write::{member_generation, to_engine_duration};
use rumormill_agent::services::network_checks_max;
use rumormill_agent::{Agent, AgentConfig};
use rumormill_core::engine::OUTBOUND_PEERS_MAX;
use rumormill_core::{Address, Engine, EngineConfig, Instant, Store, TraceEvent};
use rumormill_replica::clock::Clock;
use rumormill_replica::driver::{Driver, Environment};
use rumormill_replica::log;
use rumormill_replica::net::address::is_tunnel;
use rumormill_replica::os::rlimit;
use rumormill_replica::start::location::warn_if_unprotected;
use rumormill_replica::start::{DEFAULT_CLUSTER, DEFAULT_ZONE_TAG};
use rumormill_replica::trust::KeyProofs;
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// An agent that is not running yet, with its files.
pub(super) struct PreparedAgent {
    pub(super) agent: Agent,
    start_marks: RolloutStartMarks,
    files: Option<DataFiles>,
}

impl NodeBuilder {
    pub(super) fn prepare_agent(
        &self,
        storage: Storage,
        seeds: Vec<Address>,
        expects_peers: bool,
        location: &Location,
        clock: Clock,
    ) -> Result<PreparedAgent, StartError> {
        let Storage { recovered, rejoin_addresses, files } = storage;
        let generation = member_generation(recovered.store.writer(), clock.start_unix_ms());
        let traces_always = log::shows_messages();
        let id = recovered.store.writer().node.clone();
        let mut config = EngineConfig::new(self.cluster_name(), id.clone());
        config.address = Some(location.advertised_address.clone());
        config.generation = generation;
        config.dials_only_seeds = seeds.iter().any(is_tunnel);
        config.join = seeds;
        config.tuning = self.tuning;
        config.seed_policy = self.seed_policy();
        config.has_lost_writes = files.as_ref().is_some_and(|files| files.savers.loss.is_set());
        config.sync_timeout = self.sync_timeout.map_or(config.sync_timeout, to_engine_duration);
        config.zone_tag = self.zone_tag_name().to_owned();
        config.crash_detection = self.crash_detection;
        config.ack_limit = self.ack_limit;
        config.outbound_peers_max = self.outbound_peers_max.unwrap_or(OUTBOUND_PEERS_MAX);
        config.heartbeat = to_engine_duration(self.heartbeat);
        config.tracing = traces_always;
        config.preview = cfg!(feature = "preview");
        let agent_config = AgentConfig {
            store_bytes_max: self.store_bytes_max.unwrap_or(STORE_BYTES_MAX),
            store_memory_max: self
                .store_memory_max
                .or_else(|| cgroup::memory_limit().map(default_memory_max)),
            network_checks_max: network_checks_max(rlimit::open_file_limit()),
            expects_peers,
            has_disk: files.is_some(),
            check_clock_behind_us: clock.ahead_of_boot_us(),
        };
        let start_marks = recovered.start_marks.clone();
        let now = clock.now();
        let create_engine = |store| self.create_engine(config, store, rejoin_addresses, now);
        let mut agent = Agent::new(recovered, agent_config, create_engine, now)?;
        if self.founds_cluster {
            agent.found_cluster();
        }
        if let Some(leaf) = &self.leaf {
            agent.become_leaf(leaf.hubs.len(), RandomState::new().hash_one(leaf.name()), now);
            agent.set_leaf_heartbeat(to_engine_duration(self.heartbeat));
        } else if self.fleet_keys.is_some() {
            agent.become_hub();
        }

        if let Some(faults) = &self.faults {
            faults.register(location.advertised_address.as_str(), &id);
        }
        if self.accepts_peers() {
            warn_of_wrong_address(&mut agent, location);
        }
        warn_if_unprotected(&id, location.protection);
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
        let dials_only_seeds = config.dials_only_seeds;
        let mut engine = create_engine(config, store, seed, now)?;
        engine.set_tags(self.tags.clone(), now)?;
        if !dials_only_seeds {
            engine.rejoin(contacts, now);
        }
        Ok(engine)
    }

    /// Spawns the driver and the tasks that serve it.
    pub(super) fn spawn_driver(
        &self,
        prepared: PreparedAgent,
        location: &Location,
        proofs: Option<Arc<KeyProofs>>,
        environment: Environment,
    ) -> NodeHandle {
        let Environment { clock, scheduling, .. } = environment;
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
        let (uplink_outputs, uplink_receiver) = mpsc::unbounded_channel();
        let logic = NodeLogic {
            leaf_queues: Default::default(),
            uplink_outputs,
            mirrored_scope: watch::Sender::new(agent.mirrored_scope().cloned()),
            omitted_keys: watch::Sender::new(agent.omitted_keys().cloned().unwrap_or_default()),
            agent,
            events,
            gate: Default::default(),
            acks: Default::default(),
            proofs: proofs.clone(),
            protection: location.protection,
            disk: disk.clone(),
            check_jobs,
            mark_updates,
            staged_changes: Default::default(),
        };
        let (mut driver, caller, acceptor) = Driver::new(logic, environment, self.faults.clone());
        driver.proofs = proofs;
        driver.connector = self.connector.clone();

        let handle = NodeHandle::new(NodeShared {
            id,
            advertised_address: location.advertised_address.clone(),
            local_addr: location.local_addr,
            zone_tag: self.zone_tag_name().to_owned(),
            demo: self.demo_controls.as_ref().map(|demo| DemoKnowledge {
                urls: demo.urls.clone(),
                status: demo.status.subscribe(),
                audience: demo.audience.clone(),
            }),
            is_durable: disk.is_some() && self.is_durable.unwrap_or(true),
            started_at: tokio::time::Instant::now(),
            fleet_keys: self.fleet_keys.clone().map(|keys| FleetKeys::new(keys, self.cluster_name())),
            mirrored_scope: self.leaf.is_some().then(|| driver.logic.mirrored_scope.subscribe()),
            omitted_keys: driver.logic.omitted_keys.subscribe(),
            caller: caller.clone(),
            large_page_budget: MemoryBudget::new(budget_bytes),
            unsent_responses: UnsentResponses::new(budget_bytes),
            acceptor,
            dashboard_dir: self.dashboard_dir.clone(),
            has_data: driver.logic.gate.subscribe(),
            shutdown_guards: Default::default(),
            disk,
            log: self.log.clone(),
            reserved_instance_ids: Default::default(),
            check_policy: CheckPolicy(self.allowed_check_networks.clone()),
            rate_limits: Default::default(),
            rate_limit_users_max: self.rate_limit_users_max.unwrap_or(RATE_LIMIT_USERS_MAX),
            update_locks: Default::default(),
            #[cfg(feature = "dns")]
            dns_addr: Default::default(),
        });
        tokio::spawn(driver.run());
        if let Some(file) = self.leaf.clone() {
            let task = UplinkTask { file, connector: self.connector.clone(), caller: caller.clone() };
            tokio::spawn(task.run(uplink_receiver));
        }
        if let Some(task) = commit_task {
            tokio::spawn(task.run(caller.clone(), scheduling));
        }
        tokio::spawn(mark_writer::save_start_marks(
            start_marks,
            mark_receiver,
            directory,
            caller.clone(),
            scheduling,
        ));
        tokio::spawn(check_runner::run_checks(job_receiver, handle.0.check_policy.clone(), caller));
        handle
    }

    pub(super) fn cluster_name(&self) -> &str {
        self.cluster.as_deref().unwrap_or(DEFAULT_CLUSTER)
    }

    fn zone_tag_name(&self) -> &str {
        self.zone_tag.as_deref().unwrap_or(DEFAULT_ZONE_TAG)
    }
}

fn warn_of_wrong_address(agent: &mut Agent, location: &Location) {
    let id = agent.engine().id().clone();
    if let Some(misconfiguration) = agent.engine().members().member(&id).and_then(check_address) {
        misconfigured(&id, &misconfiguration);
    }
    if let Some(misconfiguration) = check_listener(location.local_addr, &location.advertised_address) {
        misconfigured(&id, &misconfiguration);
        agent.report_misconfiguration(misconfiguration);
    }
}
