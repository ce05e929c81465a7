//! Connects an agent to the tasks that perform its work.

use super::acks::AckReceivers;
use super::disk::CommitHandle;
use super::events::EventHub;
use super::gate::ReadinessGate;
use crate::observability::log::misconfigured;
use bytes::Bytes;
use rumormill_agent::cluster::misconfiguration::check_new_peer;
use rumormill_agent::fleet::{HubOutput, MarkUpdate, SessionId, UplinkOutput};
use rumormill_agent::services::CheckJob;
use rumormill_agent::{Agent, Output};
use rumormill_api::Protection;
use rumormill_api::access::Scope;
use rumormill_api::stopped::Stopped;
use rumormill_core::engine::{Notice, SyncState};
use rumormill_core::store::Key;
use rumormill_core::{Engine, Event, Input, Instant, LinkId, Store};
use rumormill_replica::driver::{Driver, DriverHandle, Logic};
use rumormill_replica::trust::KeyProofs;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// The sets, counters and multi-value registers in the grant of a leaf.
pub(crate) type OmittedKeys = Arc<BTreeSet<Key>>;

pub(crate) type StoreDriver = Driver<NodeLogic>;
pub(crate) type StoreCaller = DriverHandle<NodeLogic>;

pub(crate) struct NodeLogic {
    pub(crate) agent: Agent,
    pub(crate) events: EventHub,
    pub(crate) gate: ReadinessGate,
    pub(crate) acks: AckReceivers,
    /// Receives revocations. `None` if the cluster has no key.
    pub(crate) proofs: Option<Arc<KeyProofs>>,
    /// The protection level that `status` reports.
    pub(crate) protection: Protection,
    /// `None` if the node has no data directory.
    pub(crate) disk: Option<CommitHandle>,
    pub(crate) check_jobs: watch::Sender<BTreeMap<u64, CheckJob>>,
    /// The marks to save. Each service has at most one pending.
    pub(crate) mark_updates: mpsc::UnboundedSender<MarkUpdate>,
    /// Wakes the requests of consumers.
    pub(crate) staged_changes: watch::Sender<()>,
    /// The messages for each connected leaf. Dropping a sender closes its connection.
    pub(crate) leaf_queues: BTreeMap<SessionId, mpsc::Sender<Bytes>>,
    pub(crate) uplink_outputs: mpsc::UnboundedSender<UplinkOutput>,
    pub(crate) mirrored_scope: watch::Sender<Option<Scope>>,
    pub(crate) omitted_keys: watch::Sender<OmittedKeys>,
}

impl NodeLogic {
    fn perform_hub_output(&mut self, output: HubOutput) {
        let (session, is_sent) = match output {
            HubOutput::Send { session, frame } => {
                (session, self.leaf_queues.get(&session).is_some_and(|queue| queue.try_send(frame).is_ok()))
            }
            HubOutput::Close { session } => (session, false),
        };
        if !is_sent {
            self.leaf_queues.remove(&session);
        }
    }

    fn on_notice(&mut self, notice: &Notice) {
        // A crash before the next commit would make the node wait for its seeds again.
        if let (Notice::Sync(SyncState::Synced), Some(disk)) = (notice, &self.disk)
            && self.engine().has_other_seed()
        {
            disk.request_commit();
        }
        self.events.on_notice(notice);
    }
}

impl Logic for NodeLogic {
    type State = Store;

    fn engine(&self) -> &Engine<Store> {
        self.agent.engine()
    }

    fn engine_mut(&mut self, now: Instant) -> &mut Engine<Store> {
        self.agent.engine_mut(now)
    }

    fn handle(&mut self, input: Input, now: Instant) {
        let is_timeout = matches!(input, Input::Timeout);
        self.agent.handle(input, now);
        if is_timeout && self.events.deadline().is_some_and(|at| at <= now) {
            self.events.tick(self.agent.engine_mut(now), now);
        }
    }

    fn poll(&mut self, now: Instant) -> Option<rumormill_core::Output> {
        while let Some(output) = self.agent.poll(now) {
            match output {
                Output::Engine(rumormill_core::Output::Notice(Notice::Acks { id, acks, .. })) => {
                    self.acks.deliver(id, acks);
                }
                Output::Engine(output) => {
                    if let rumormill_core::Output::Notice(notice) = &output {
                        self.on_notice(notice);
                    }
                    return Some(output);
                }
                Output::Trace(event) => {
                    self.events.record_trace_event(event, self.agent.engine().state().unix(now))
                }
                Output::Revoked(token) => {
                    if let Some(proofs) = &self.proofs {
                        proofs.revoke(token);
                    }
                }
                Output::RunChecks(jobs) => {
                    self.check_jobs.send_replace(jobs);
                }
                Output::SaveMark(update) => {
                    // The send fails only while the node stops.
                    let _ = self.mark_updates.send(update);
                }
                Output::StagedChanged(_) => self.staged_changes.send_replace(()),
                Output::Hub(output) => self.perform_hub_output(output),
                Output::Uplink(output) => {
                    // The send fails only while the node stops.
                    let _ = self.uplink_outputs.send(output);
                }
            }
        }
        if self.mirrored_scope.borrow().as_ref() != self.agent.mirrored_scope() {
            self.mirrored_scope.send_replace(self.agent.mirrored_scope().cloned());
        }
        if let Some(omitted) = self.agent.omitted_keys()
            && !Arc::ptr_eq(omitted, &self.omitted_keys.borrow())
        {
            self.omitted_keys.send_replace(omitted.clone());
        }
        self.gate.update(&self.agent);
        self.events.on_drained(self.agent.engine());
        None
    }

    fn deadline(&self) -> Option<Instant> {
        self.agent.deadline().into_iter().chain(self.events.deadline()).min()
    }

    fn on_event(&mut self, event: Event, now: Instant) {
        if let Some(disk) = &self.disk
            && matches!(event, Event::Changed { .. })
        {
            disk.report_pending_changes(self.engine().state().unsaved());
        }
        if let Event::LinkUp { peer, .. } = &event
            && let Some(misconfiguration) = check_new_peer(self.engine(), peer)
        {
            misconfigured(self.engine().id(), &misconfiguration);
        }
        self.events.on_event(event, self.agent.engine(), now);
    }

    fn on_peer_version(&mut self, link: LinkId, version: &str, now: Instant) {
        self.agent.handle_peer_version(link, version, now);
    }

    fn record_latency(&mut self, span: std::time::Duration) {
        self.events.timings.message_handling.observe(span.as_secs_f64());
    }

    fn on_clock_step(&mut self, unix: Instant, now: Instant) {
        self.agent.engine_mut(now).set_unix(unix, now);
    }
}

pub(crate) trait CallAgent {
    /// Runs `call` with the agent and the current time.
    fn call_agent<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Agent, Instant) -> T + Send + 'static,
    ) -> impl Future<Output = Result<T, Stopped>> + Send;
}

impl CallAgent for StoreCaller {
    async fn call_agent<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Agent, Instant) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        self.call(|driver| call(&mut driver.logic.agent, driver.clock.now())).await.ok_or(Stopped)
    }
}
