//! One machine with its disk, and the process that runs on it. This file imitates the builder.

use super::disk::Disk;
use crate::machine::Machine;
use crate::product::support::{address, node_id, shifted};
use rumormill_agent::fleet::{LeafIdentity, MarkUpdate, RolloutStartMarks};
use rumormill_agent::history::{FileRewrite, HistorySettings, RewriteResult};
use rumormill_agent::services::network_checks::{CheckTracker, Outcome};
use rumormill_agent::services::network_checks_max;
use rumormill_agent::tasks::commit::{BatchSelector, CommitProgress};
use rumormill_agent::{Agent, AgentConfig, Recovered, Savers};
use rumormill_core::config::SeedPolicy;
use rumormill_core::engine::seed_names::SeedName;
use rumormill_core::engine::{AckId, SyncState};
use rumormill_core::store::{Limits, Saved};
use rumormill_core::{
    Address, Duration, Engine, EngineConfig, Generation, Instant, LinkId, NodeId, Store, Writer,
};
use rumormill_rollout::RolloutId;
use std::collections::{BTreeMap, BTreeSet};

/// The settings that all machines share.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Options {
    pub(crate) seed: u64,
    pub(crate) history: HistorySettings,
    pub(crate) limits: Limits,
    /// The time that a consumer needs to load a value.
    pub(crate) command_duration: Duration,
    /// Whether the truth records the arrival of each write on each node. That is too slow for thousands of writes.
    pub(crate) tracks_writes: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self {
            seed: 0,
            history: HistorySettings { bytes_max: 16 << 20, retention: Duration::from_secs(1_000_000) },
            limits: Limits::default(),
            command_duration: Duration::from_millis(50),
            tracks_writes: true,
        }
    }
}

/// The way in which a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Stop {
    Shutdown,
    Kill,
    /// The history has appended a batch, but the store has not committed it.
    KillDuringCommit,
    /// The files keep only this percentage of the bytes that were appended since they were last synced.
    PowerFailure {
        kept_percent: u8,
    },
    /// The data directory is lost.
    Wipe,
}

/// The settings of a node that is not tied to one machine.
#[derive(Debug, Clone)]
pub(crate) struct Settings {
    pub(crate) name: NodeId,
    /// The advertised address, unless it is the machine's.
    pub(crate) advertised: Option<Address>,
    pub(crate) seeds: Vec<Address>,
    /// A further seed, which the node resolves.
    pub(crate) seed_name: Option<Address>,
    pub(crate) requires_seed: bool,
    /// The namespace in which the node's names resolve.
    pub(crate) namespace: usize,
}

#[derive(Default)]
pub(crate) struct Host {
    /// Without them, the node is named after the machine.
    pub(crate) settings: Option<Settings>,
    pub(crate) disk: Disk,
    pub(crate) service: Machine,
    pub(crate) process: Option<Process>,
    pub(crate) is_outbound_only: bool,
    /// The identity in the machine's leaf file.
    pub(crate) leaf: Option<LeafIdentity>,
    pub(crate) is_diskless: bool,
    /// Whether the node has the settings of the Kubernetes manifest: no disk, a new address at each start, and a name as its seed.
    pub(crate) is_pod: bool,
    pub(crate) has_had_disk_fault: bool,
    pub(crate) wall_offset_us: i64,
    pub(crate) start_count: u64,
    /// Number of stops that may have lost writes.
    pub(crate) crash_count: u64,
    pub(crate) wipe_count: u64,
}

pub(crate) struct Process {
    pub(crate) agent: Agent,
    /// The engine's time minus true time.
    pub(super) offset_us: i64,
    pub(super) has_disk: bool,
    pub(super) savers: Savers,
    pub(super) start_marks: RolloutStartMarks,
    pub(super) tasks: DriverTasks,
}

/// The state that the tasks of a native node would have.
#[derive(Default)]
pub(super) struct DriverTasks {
    /// The number and the end of each link in the simulated network.
    pub(super) links: BTreeMap<LinkId, (u64, u8)>,
    /// The time of the queued timer.
    pub(super) timer_at: Option<Instant>,
    /// The engine's times at which requests stop waiting.
    pub(super) wakeups: BTreeSet<Instant>,
    pub(super) finished_acks: Vec<(AckId, u32)>,
    pub(super) next_commit_at: Instant,
    pub(super) selector: BatchSelector,
    pub(super) batch_count: u64,
    pub(super) progress: CommitProgress,
    /// The start of a commit that has not returned.
    pub(super) commit_started_at: Option<Instant>,
    /// The records of a commit that is in progress or has failed.
    pub(super) uncommitted_records: Vec<Saved>,
    /// When the history last grew for these records.
    pub(super) history_appended_at: Option<Instant>,
    pub(super) discovery: Option<Discovery>,
    /// The rewrite that the last commit has started. It finishes with the next one.
    pub(super) pending_rewrite: Option<FileRewrite>,
    pub(super) last_rewrite: RewriteResult,
    pub(super) mark_updates: Vec<MarkUpdate>,
    pub(super) staged: Vec<RolloutId>,
    /// The only network check is that of the service.
    pub(super) check: Option<RunningCheck>,
    /// The declared check of the service that `sync` configures.
    pub(super) site_check: Option<CheckTracker>,
}

/// The state of a pod's task that resolves the name.
pub(super) struct Discovery {
    pub(super) name: SeedName,
    pub(super) interval_count: u64,
    pub(super) next_at: Instant,
}

pub(super) struct RunningCheck {
    pub(super) job_number: u64,
    pub(super) tracker: CheckTracker,
    /// The outcome and the start of the run in progress.
    pub(super) run: Option<(Outcome, Instant)>,
}

impl Host {
    /// Returns the address of the running process, or else that of the next one.
    pub(super) fn address(&self, node: usize) -> Address {
        if !self.is_pod {
            return address(node);
        }
        let start_number = self.start_count + u64::from(self.process.is_none());
        Address::new(&format!("ws://n{node}-{start_number}/gossip")).expect("a valid address")
    }

    pub(super) fn start(&mut self, node: usize, seeds: Vec<Address>, options: &Options, now: Instant) {
        let settings = self.settings.as_ref();
        let name = settings.map_or_else(|| node_id(node), |settings| settings.name.clone());
        let advertised = settings.and_then(|settings| settings.advertised.clone());
        let own_address = advertised.unwrap_or_else(|| self.address(node));
        let requires_seed = settings.map_or(self.is_pod, |settings| settings.requires_seed);
        self.start_count += 1;
        let wall = shifted(now, self.wall_offset_us);
        let generation = Generation(wall.as_micros() / 1_000);
        let writer =
            Writer { node: name.clone(), generation: Generation(generation.0 << 15 | self.start_count) };
        let store = Store::load(&self.disk.records, writer, options.limits).expect("the store loads");
        let (recovered, savers) =
            Recovered::open(store, self.disk.files.clone(), options.history, wall).expect("the files open");
        let start_marks = recovered.start_marks.clone();

        // The seeds of a node with settings may lead to that node itself.
        let has_other_seed = settings.is_none() && seeds.iter().any(|seed| *seed != own_address);
        self.disk.has_only_waited =
            has_other_seed && (self.disk.has_only_waited || self.disk.records.is_empty());

        let contacts = self.disk.contacts.clone();
        let has_disk = !self.is_diskless && !self.is_pod;
        let agent_config = AgentConfig {
            store_bytes_max: u64::MAX,
            store_memory_max: None,
            network_checks_max: network_checks_max(None),
            expects_peers: !seeds.is_empty() || contacts.iter().any(|contact| *contact != own_address),
            has_disk,
            check_clock_behind_us: self.wall_offset_us,
        };
        let mut engine_config = EngineConfig::new("test", name);
        engine_config.address = Some(own_address);
        engine_config.generation = generation;
        engine_config.join = seeds;
        engine_config.seed_policy = if requires_seed { SeedPolicy::Required } else { SeedPolicy::OtherSeeds };
        // The network needs the kind of each frame.
        engine_config.tracing = true;
        let new_engine = if self.is_outbound_only { Engine::outbound_only } else { Engine::new };
        let create_engine = |store| new_engine(engine_config, store, options.seed ^ now.as_micros(), wall);
        let mut agent =
            Agent::new(recovered, agent_config, create_engine, wall).expect("a valid configuration");
        agent.engine_mut(wall).rejoin(contacts, wall);

        let offset_us = self.wall_offset_us;
        self.process =
            Some(Process { agent, offset_us, has_disk, savers, start_marks, tasks: DriverTasks::default() });
        self.disk.history_saved_until = now;
    }

    /// Ends the process, and returns its links.
    pub(super) fn stop(&mut self, stop: Stop, now: Instant) -> Vec<(u64, u8)> {
        let mut process = self.process.take().expect("the node is running");
        self.crash_count += u64::from(stop != Stop::Shutdown);
        match stop {
            Stop::Shutdown => process.shut_down(&mut self.disk, now),
            Stop::Kill | Stop::Wipe => {}
            Stop::KillDuringCommit => process.begin_commit(&mut self.disk, false, now),
            Stop::PowerFailure { kept_percent } => {
                self.disk.files.cut_power(kept_percent);
                self.disk.history_saved_until = Instant::ZERO;
            }
        }
        if stop == Stop::Wipe || !process.has_disk {
            self.disk = Disk::default();
            self.wipe_count += 1;
        }
        process.tasks.links.into_values().collect()
    }
}

impl Process {
    pub(crate) fn engine_time(&self, now: Instant) -> Instant {
        shifted(now, self.offset_us)
    }

    pub(crate) fn is_synced(&self) -> bool {
        self.agent.engine().sync_status().state == SyncState::Synced
    }

    /// Returns the time of the next timeout, commit or end of a wait.
    pub(super) fn deadline(&self) -> Instant {
        let engine_times = self.agent.deadline().into_iter().chain(self.tasks.wakeups.first().copied());
        engine_times.map(|at| shifted(at, -self.offset_us)).fold(self.tasks.next_commit_at, Instant::min)
    }
}
