//! Decides whether a node is *ready*, so that it can receive requests, and whether it is also *complete*, so that a rolling update
//! can stop the next one.

use super::state::Agent;
use crate::LOG_TARGET;
use crate::cluster::rebuild::node_that_stops_updates;
use crate::incidents::Fault;
use rumormill_api::{NOT_CHECKED, StallView, SyncView};
use rumormill_core::engine::{Readiness, SyncState};
use rumormill_core::{Duration, Instant, NodeId};
use tracing::{info, warn};

const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(300);

/// How long after its start a node waits for the first results of its checks. It is three times a check's default timeout.
const FIRST_CHECKS_WAIT: Duration = Duration::from_secs(15);

/// How long a node without a source of data delays the boot of its machine. A stalled first sync has the same default limit.
const START_WAIT: Duration = Duration::from_secs(120);

/// The reason that a node is not complete.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotComplete {
    #[error("the node has not received all data of its cluster")]
    LacksData,
    #[error("the node is waiting for the first results of its health checks")]
    Unchecked,
    #[error(
        "the node started empty and has joined a restored cluster, which holds back {0}; that node has no data directory \
         or has dismissed the restore, so see `rumormill held` before you restart another"
    )]
    HeldDataAtRisk(NodeId),
}

impl Agent {
    /// Returns `true` if the node knows of no missing data, so that it may report a key as absent. A later transfer can end that.
    pub fn has_data(&self) -> bool {
        self.engine.sync_status().state == SyncState::Synced && !self.fleet.awaits_first_copy()
    }

    /// Returns `Ok` if the node is ready for requests, or else the reason that it is not.
    pub fn check_ready(&self) -> Result<(), &'static str> {
        if self.is_draining {
            return Err("the node is about to leave");
        }
        if self.fleet.awaits_first_copy() {
            return Err("the leaf has not received its keys from a hub yet");
        }
        // The engine's own timers decide, so that readiness and the gate agree.
        Readiness::default().check(&self.engine, Duration::ZERO)
    }

    /// Returns the reason that the node is not ready, if a service manager that has `waited` this long should stop waiting.
    pub fn stalled_start(&self, waited: Duration) -> Option<&'static str> {
        let is_receiving = if self.fleet.is_leaf() {
            self.fleet.is_connected_leaf()
        } else {
            self.engine.sync_status().state == SyncState::Syncing
        };
        if is_receiving || waited < START_WAIT {
            return None;
        }
        self.check_ready().err()
    }

    pub fn sync_view(&self, now: Instant) -> SyncView {
        let mut view = SyncView::of_engine(&self.engine, now);
        view.held_by = self.guard.held_by().cloned();
        if view.held_by.is_some() {
            // The node has reached the cluster that holds it back.
            view.no_seed_reached = false;
            view.may_lack_data = false;
        }
        if self.fleet.is_leaf() {
            view.misses_peers = !self.fleet.is_connected_leaf();
        }
        if self.fleet.awaits_first_copy() {
            view.state = SyncState::Starting;
            view.ready = false;
            view.awaits_hub = true;
            view.no_seed_reached = view.misses_peers;
        }
        view.state_condition();
        view
    }

    /// Returns `Ok` if a node that is ready is also complete.
    pub fn check_complete(&mut self, now: Instant) -> Result<(), NotComplete> {
        let sync = self.sync_view(now);
        if sync.state != SyncState::Synced || sync.may_lack_data || sync.is_cut_off() {
            return Err(NotComplete::LacksData);
        }
        // The probe also routes traffic, so the remaining conditions never remove a node that has been complete.
        let Some(began_at) = self.startup_began_at else { return Ok(()) };
        if self.started_empty
            && let Some(held) = node_that_stops_updates(self.engine.state(), now)
        {
            return Err(NotComplete::HeldDataAtRisk(held));
        }
        if now < began_at + FIRST_CHECKS_WAIT && self.has_unchecked_instance() {
            return Err(NotComplete::Unchecked);
        }
        self.startup_began_at = None;
        Ok(())
    }

    /// Returns `true` if one of the node's instances is down only because its check has no result yet.
    pub fn has_unchecked_instance(&self) -> bool {
        self.registry.instances().any(|instance| instance.service.reason == NOT_CHECKED)
    }

    /// Ends the startup of a complete node, even if no client probes it.
    pub(crate) fn advance_startup(&mut self, now: Instant) {
        if self.startup_began_at.is_some() {
            let _ = self.check_complete(now);
        }
    }

    /// Logs what the node waits for, once that has taken longer than a usual start.
    pub(super) fn log_wait_for_seed(&mut self, now: Instant) {
        if self.next_wait_log_at > now || !self.engine.awaits_seed() {
            return;
        }
        self.next_wait_log_at = now + WAIT_LOG_INTERVAL;
        let statement = self.sync_view(now).condition().statement();
        warn!(target: LOG_TARGET, node = %self.engine.id(), "the node is {statement}");
    }

    /// Logs the start and the end of a stall of replication, and keeps its incident.
    pub(super) fn report_replication_stall(&mut self, now: Instant) {
        let node = self.engine.id();
        let reason = self
            .engine
            .replication_stall()
            .map(|stall| format!("the writes from {} do not arrive; {}", stall.peer, StallView::ADVICE));
        if reason.is_some() == std::mem::replace(&mut self.is_replication_stalled, reason.is_some()) {
            return;
        }
        match &reason {
            Some(reason) => {
                warn!(target: LOG_TARGET, %node, "replication has stalled: {reason}")
            }
            None => info!(target: LOG_TARGET, %node, "replication is no longer stalled"),
        }
        self.record_fault(Fault::Stall, reason.as_deref(), now);
    }
}
