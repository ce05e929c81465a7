//! The state of an agent, and its start.

use super::output::Output;
use crate::agent::recovery::{InputTime, Recovered};
use crate::cluster::misconfiguration::Misconfiguration;
use crate::cluster::outdated::OutdatedMembers;
use crate::cluster::rebuild::{EpochGuard, OldDataCopies};
use crate::fleet::Fleet;
use crate::history::recorder::History;
use crate::incidents::Incidents;
use crate::keys::capacity::StoreCapacity;
use crate::services::ServiceRegistry;
use crate::tokens::{protect_revocations, stored_revocations};
use rumormill_api::access::TokenId;
use rumormill_core::config::BatchSize;
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::{BTreeSet, VecDeque};
use std::sync::Arc;

/// How long after its start a node first logs that it waits for a seed.
const WAIT_LOG_DELAY: Duration = Duration::from_secs(5);

/// The settings of an agent, apart from those of its engine and its history.
#[derive(Debug, Clone, Copy)]
pub struct AgentConfig {
    pub store_bytes_max: u64,
    pub store_memory_max: Option<u64>,
    pub network_checks_max: usize,
    /// Whether the node has seeds or saved contacts, which can confirm the expiry times on its disk.
    pub expects_peers: bool,
    /// Whether the store survives a restart.
    pub has_disk: bool,
    /// The engine's time minus the time on the monotonic clock with which the driver records the runs of checks.
    pub check_clock_behind_us: i64,
}

/// A node without I/O.
///
/// After each call that takes `&mut self`, the driver must call [`poll`](Self::poll) until it returns `None`, and then read
/// the [`deadline`](Self::deadline).
#[derive(Debug)]
pub struct Agent {
    pub(crate) engine: Engine<Store>,
    pub(crate) capacity: StoreCapacity,
    /// `None` if the history is disabled.
    pub(crate) history: Option<Arc<History>>,
    pub(crate) registry: ServiceRegistry,
    pub(crate) fleet: Fleet,
    pub(crate) guard: EpochGuard,
    pub(super) old_data: OldDataCopies,
    /// Whether the node reports itself as not ready because it is about to leave. It still serves requests.
    pub(crate) is_draining: bool,
    /// `None` once the node has been complete.
    pub(super) startup_began_at: Option<Instant>,
    pub(super) started_empty: bool,
    pub(super) next_wait_log_at: Instant,
    pub(super) is_replication_stalled: bool,
    pub(super) has_disk: bool,
    /// The reason that commits fail or stall.
    pub(super) disk_fault: Option<String>,
    /// The misconfigurations that only the driver can notice.
    pub(super) reported_misconfigurations: BTreeSet<Misconfiguration>,
    pub(super) outdated_members: OutdatedMembers,
    pub(crate) input_time: Arc<InputTime>,
    pub(super) incidents: Incidents,
    /// Entries are never removed.
    pub(super) revoked_tokens: BTreeSet<TokenId>,
    /// The revision of the network checks that the driver runs.
    pub(super) running_checks_revision: u64,
    pub(super) registry_timers_ran_at: Instant,
    pub(super) outputs: VecDeque<Output>,
}

impl Agent {
    /// Prepares the recovered store, and starts an agent with the engine that `create_engine` builds around it.
    ///
    /// # Errors
    /// Returns the error of `create_engine`.
    pub fn new<E>(
        recovered: Recovered,
        config: AgentConfig,
        create_engine: impl FnOnce(Store) -> Result<Engine<Store>, E>,
        now: Instant,
    ) -> Result<Self, E> {
        let Recovered { mut store, start_marks, mut registry, history, input_time } = recovered;
        input_time.set(now);
        protect_revocations(&mut store, now);
        if config.expects_peers {
            store.defer_expiry(now);
        }
        let revoked_tokens = stored_revocations(&store).collect();
        let capacity = StoreCapacity::new(config.store_bytes_max, config.store_memory_max, &mut store);
        let mut engine = create_engine(store)?;
        engine.set_batch_size(BatchSize::Growing);
        engine.resume_from_sync_record();

        registry.network_checks_max = config.network_checks_max;
        registry.check_clock_behind_us = config.check_clock_behind_us;
        registry.publish(&mut engine, now);
        Ok(Self {
            guard: EpochGuard::new(config.has_disk, &mut engine),
            old_data: OldDataCopies::default(),
            startup_began_at: Some(now),
            started_empty: engine.state().is_empty(),
            next_wait_log_at: now + WAIT_LOG_DELAY,
            is_replication_stalled: false,
            has_disk: config.has_disk,
            disk_fault: None,
            reported_misconfigurations: BTreeSet::new(),
            outdated_members: OutdatedMembers::default(),
            fleet: Fleet::new(start_marks, engine.state()),
            engine,
            capacity,
            history,
            registry,
            is_draining: false,
            input_time,
            incidents: Incidents::default(),
            revoked_tokens,
            running_checks_revision: 0,
            registry_timers_ran_at: Instant::ZERO,
            outputs: VecDeque::new(),
        })
    }
}
