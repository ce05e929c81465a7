//! The leaf's connections: the one to its hub, and those that test whether a new one would work.

use super::chunks::ChunkQueue;
use super::connection::{LocalData, Transfers};
use super::heartbeat::Heartbeat;
use super::mirror::Mirror;
use super::redial::Redial;
use super::reports::Reports;
use crate::LOG_TARGET;
use crate::fleet::deploy::registers::read_reports;
use crate::fleet::leaf_hub::protocol::{
    HubMessage, KeyAdvice, LeafMessage, LeafReport, REPORTS_BYTES_MAX, REPORTS_MAX, RESPONSE_TIMEOUT,
    stored_size,
};
use crate::keys::fleet::leaves::{Grant, InvalidGrant};
use crate::keys::reserved::Family;
use bytes::Bytes;
use rumormill_api::inventory::MachineHealth;
use rumormill_api::leaves::UplinkView;
use rumormill_api::reports::{MachineReport, TrialEvidence, TrialProgress};
use rumormill_core::record::{self, Record};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Event, Instant, NodeId, Store};
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use tracing::{info, warn};

/// How long a session must last to count as working. Each one causes writes, so immediate closures need a backoff.
const WORKING_TIME: Duration = Duration::from_secs(1);

/// Minimum time between the starts of two tests.
const TEST_INTERVAL: Duration = Duration::from_secs(1);

pub type ConnectionId = u64;

#[derive(Debug)]
pub enum UplinkInput {
    /// The hub has proved that it has the fleet key, and has admitted the leaf.
    Up,
    Received(Bytes),
    /// The dial has failed, or the connection has ended, for this reason.
    Down(String),
}

#[derive(Debug)]
pub enum UplinkOutput {
    /// Dial the hub at this position of the list, with a time limit.
    Dial {
        connection: ConnectionId,
        hub: usize,
    },
    Send {
        connection: ConnectionId,
        frame: Bytes,
    },
    Close {
        connection: ConnectionId,
    },
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum RefusedReport {
    #[error(
        "this leaf may not report for the service '{0}'; run `rumormill leaf set` with all of its services, including that one"
    )]
    Service(String),
    #[error(
        "a leaf can have {REPORTS_MAX} reports, with {REPORTS_BYTES_MAX} bytes in total; remove unused ones with `rumormill deploy forget` on the leaf"
    )]
    TooMany,
}

/// The reason that a frame from the hub ends the connection.
#[derive(Debug, thiserror::Error)]
enum FrameError {
    #[error("the hub has sent an invalid message ({cause})")]
    Undecodable { cause: String },
    #[error("{reason}")]
    Refused { reason: String },
    #[error("the hub has sent an invalid grant ({0})")]
    InvalidGrant(InvalidGrant),
    #[error("the hub has not sent the grant")]
    MissingGrant,
}

#[derive(Debug)]
pub(crate) struct Uplink {
    mirror: Mirror,
    chunks: ChunkQueue,
    reports: Reports,
    redial: Redial,
    pub(crate) heartbeat: Heartbeat,
    link: Link,
    last_connection: ConnectionId,
    last_error: Option<String>,
    /// The latest error of each hub since the leaf was last connected.
    logged_errors: BTreeMap<usize, String>,
    test: Option<Test>,
    test_started_at: Option<Instant>,
    /// The start of the latest test that reached a hub.
    dial_passed_since: Option<Instant>,
    /// The start of the latest test that reached none.
    dial_failed_since: Option<Instant>,
    pub(crate) outputs: VecDeque<UplinkOutput>,
}

#[derive(Debug)]
enum Link {
    Idle { dial_at: Instant },
    Dialling(ConnectionId),
    Up(Box<Connection>),
}

#[derive(Debug)]
struct Connection {
    id: ConnectionId,
    opened_at: Instant,
    /// The time of the latest message from the hub, or of the request that has ended a pause.
    progress_at: Instant,
    /// `None` until the hub has sent the grant.
    session: Option<(NodeId, Transfers)>,
}

#[derive(Debug)]
struct Test {
    connection: ConnectionId,
    failure_count: usize,
}

impl Connection {
    fn awaits_response(&self, reports: &Reports) -> bool {
        reports.awaits_ack || self.session.as_ref().is_none_or(|(_, transfers)| transfers.awaits_response())
    }
}

impl Uplink {
    pub(crate) fn new(hub_count: usize, seed: u64, engine: &Engine<Store>, now: Instant) -> Self {
        let mirror = Mirror::load(engine.state());
        let mut chunks = ChunkQueue::default();
        mirror.keys_after(None).for_each(|key| chunks.review(key.clone()));
        let mut reports = Reports::default();
        reports.refresh(engine);
        Self {
            mirror,
            chunks,
            reports,
            redial: Redial::new(hub_count, seed),
            heartbeat: Heartbeat::new(Duration::ZERO),
            link: Link::Idle { dial_at: now },
            last_connection: 0,
            last_error: None,
            logged_errors: BTreeMap::new(),
            test: None,
            test_started_at: None,
            dial_passed_since: None,
            dial_failed_since: None,
            outputs: VecDeque::new(),
        }
    }

    /// Returns the grant whose keys the leaf has, or `None` before the first complete copy.
    pub(crate) fn grant(&self) -> Option<&Grant> {
        self.mirror.grant.as_ref()
    }

    pub(crate) fn omitted_keys(&self) -> &Arc<BTreeSet<Key>> {
        &self.mirror.omitted
    }

    pub(crate) fn is_connected(&self) -> bool {
        self.session().is_some()
    }

    /// Returns the reason that the leaf has no hub, unless a quick redial can still succeed.
    pub(crate) fn fault(&self, now: Instant) -> Option<&str> {
        if self.redial.has_just_lost_hub(now) { None } else { self.last_error.as_deref() }
    }

    /// Returns `true` if a hub has received the present reports.
    pub(crate) fn is_acknowledged(&self) -> bool {
        self.reports.is_acknowledged()
    }

    pub(crate) fn advice(&self, key: &Key) -> Option<&KeyAdvice> {
        self.reports.advice.iter().find(|advice| advice.key == *key)
    }

    /// Returns the results of the tests. The leaf is caught up when it has the hub's data, including its halts.
    pub(crate) fn trial_evidence(&self) -> TrialEvidence {
        let has_data = self.session().is_some_and(|(_, transfers)| transfers.is_caught_up());
        let mut evidence = TrialEvidence::default();
        evidence.dial_passed_since_us = self.dial_passed_since.map(Instant::as_micros);
        evidence.dial_failed_since_us = self.dial_failed_since.map(Instant::as_micros);
        evidence.caught_up_us = self.reports.advised_at.filter(|_| has_data).map(Instant::as_micros);
        evidence
    }

    pub(crate) fn view(&self) -> UplinkView {
        let mut view = UplinkView::default();
        view.grant = self.grant().map(Grant::to_view);
        view.error.clone_from(&self.last_error);
        if let Some((hub, transfers)) = self.session() {
            view.hub = Some(hub.clone());
            view.keys_ahead = transfers.ahead.len() as u64;
        }
        view
    }

    /// Fails unless the hub would accept `report` in the register `slot`, together with the other reports.
    pub(crate) fn check_report(
        &self,
        report: &MachineReport,
        slot: &Key,
        engine: &Engine<Store>,
    ) -> Result<(), RefusedReport> {
        if !self.grant().is_some_and(|grant| grant.has_service(&report.service)) {
            return Err(RefusedReport::Service(report.service.clone()));
        }
        let others = read_reports(Some(engine.id()), engine.state())
            .into_iter()
            .filter(|stored| stored.register != *slot);
        let all = others
            .map(|stored| stored.report)
            .chain([report.clone()])
            .filter(|report| !report.keys.is_empty());
        let all: Vec<_> =
            all.map(|report| Record(LeafReport::new(report, Some(MachineHealth::Up)))).collect();
        // The node can add a rejected version to a report without another check.
        let fits = all.len() <= REPORTS_MAX && stored_size(&all) <= REPORTS_BYTES_MAX * 3 / 4;
        if fits { Ok(()) } else { Err(RefusedReport::TooMany) }
    }

    /// Starts the tests that a trial needs, unless they are running or have just started.
    pub(crate) fn start_tests(&mut self, progress: &TrialProgress, now: Instant) {
        self.reports.needs_advice |= progress.needs_catch_up;
        let is_due = self.test.is_none() && self.test_started_at.is_none_or(|at| now >= at + TEST_INTERVAL);
        if progress.needs_dial && is_due {
            self.test_started_at = Some(now);
            self.dial_for_test(0);
        }
    }

    pub(crate) fn on_event(&mut self, event: &Event, engine: &mut Engine<Store>, now: Instant) {
        match event {
            Event::Changed { key, .. } if Family::MachineReport.contains(key) => self.reports.refresh(engine),
            Event::Changed { key, .. }
                if self.grant().is_some_and(|grant| grant.scope.contains(key.as_str()))
                    && engine.state().register(key).is_none() =>
            {
                // The value may have been a bundle with a TTL.
                self.chunks.review(key.clone());
                self.mirror.on_delete(engine, now);
            }
            Event::Service { .. } | Event::Round { .. } => self.reports.refresh(engine),
            _ => {}
        }
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        let connection = match &self.link {
            Link::Idle { dial_at } => return Some(*dial_at),
            Link::Dialling(_) => return None,
            Link::Up(connection) => connection,
        };
        let timeout_at =
            connection.awaits_response(&self.reports).then_some(connection.progress_at + RESPONSE_TIMEOUT);
        let Some((_, transfers)) = &connection.session else { return timeout_at };
        let report_at = self.reports.deadline(self.heartbeat.interval);
        [timeout_at, report_at, transfers.deadline(&self.chunks)].into_iter().flatten().min()
    }

    pub(crate) fn handle(
        &mut self,
        id: ConnectionId,
        input: UplinkInput,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        if let Some(test) = self.test.take_if(|test| test.connection == id) {
            return self.end_test(&test, matches!(input, UplinkInput::Up));
        }
        let current = match &self.link {
            Link::Idle { .. } => return,
            Link::Dialling(current) => *current,
            Link::Up(connection) => connection.id,
        };
        match input {
            _ if id != current => {}
            UplinkInput::Up => {
                self.link =
                    Link::Up(Box::new(Connection { id, opened_at: now, progress_at: now, session: None }));
                self.heartbeat.on_connected(now);
                self.send(id, &LeafMessage::Hello);
            }
            UplinkInput::Received(frame) => {
                self.heartbeat.on_received(now);
                if let Err(error) = self.on_frame(&frame, engine, now) {
                    self.redial.on_refused();
                    self.disconnect(error.to_string(), now);
                }
            }
            UplinkInput::Down(reason) => self.on_connection_lost(reason, now),
        }
    }

    /// Does the work that is due.
    pub(crate) fn advance(&mut self, engine: &mut Engine<Store>, now: Instant) {
        let connection = match &mut self.link {
            Link::Idle { dial_at } if *dial_at <= now => {
                self.link = Link::Dialling(self.dial(self.redial.hub()));
                return;
            }
            Link::Idle { .. } | Link::Dialling(_) => return,
            Link::Up(connection) => connection,
        };
        if !connection.awaits_response(&self.reports) {
            connection.progress_at = now;
        } else if now >= connection.progress_at + RESPONSE_TIMEOUT {
            return self
                .on_connection_lost(format!("the hub did not respond within {RESPONSE_TIMEOUT}"), now);
        }
        let id = connection.id;
        let Some((_, transfers)) = &mut connection.session else { return };
        let status = self.reports.next_message(self.heartbeat.interval, now);
        let request = transfers
            .next_message(LocalData { mirror: &mut self.mirror, chunks: &mut self.chunks, engine }, now);
        let watch = transfers.begin_watch().then_some(LeafMessage::Watch);
        for message in [status, request, watch].into_iter().flatten() {
            self.send(id, &message);
        }
    }

    fn on_frame(&mut self, frame: &[u8], engine: &mut Engine<Store>, now: Instant) -> Result<(), FrameError> {
        let Link::Up(connection) = &mut self.link else { return Ok(()) };
        connection.progress_at = now;
        let message = record::decode(frame).map_err(|cause| FrameError::Undecodable { cause })?;
        let local = LocalData { mirror: &mut self.mirror, chunks: &mut self.chunks, engine };
        match (message, &mut connection.session) {
            (HubMessage::Refused { reason }, _) => return Err(FrameError::Refused { reason }),
            (HubMessage::Grant { hub, grant, stamp_us }, session) => {
                let grant = Grant::new(grant.0).map_err(FrameError::InvalidGrant)?;
                let previous = session.take().map(|(_, transfers)| transfers);
                if previous.is_none() {
                    info!(target: LOG_TARGET, %hub, "connected to a hub");
                }
                *session = Some((hub, Transfers::new(grant.written_at(stamp_us), previous, local, now)));
                self.reports.needs_advice = true;
                self.last_error = None;
                self.logged_errors.clear();
            }
            (_, None) => return Err(FrameError::MissingGrant),
            (HubMessage::Ack { redial_spread_s, advice, settled_s }, Some((_, transfers))) => {
                transfers.review_grant(Duration::from_secs(settled_s.into()), local, now);
                self.redial.set_spread(redial_spread_s);
                self.reports.on_ack(advice.into_iter().map(|advice| advice.0).collect());
            }
            (HubMessage::Changed { keys }, Some((_, transfers))) => transfers.on_changed(keys),
            (HubMessage::Entries { entries, through, settled_s }, Some((_, transfers))) => {
                let entries = entries.into_iter().map(|entry| entry.0).collect();
                let changed =
                    transfers.on_entries(entries, through, Duration::from_secs(settled_s.into()), local, now);
                self.reports.needs_advice |= changed.iter().any(|key| self.reports.has_key(key.as_str()));
            }
            (HubMessage::Chunks { chunks }, Some((_, transfers))) => transfers.on_chunks(chunks, local, now),
            (HubMessage::NewAdvice, Some(_)) => self.reports.needs_advice = true,
        }
        Ok(())
    }

    /// Handles a failed dial, or the end of a connection without a refusal.
    fn on_connection_lost(&mut self, reason: String, now: Instant) {
        if let Link::Up(connection) = &self.link
            && connection.session.is_some()
            && now >= connection.opened_at + WORKING_TIME
        {
            self.redial.on_lost(now);
            if self.heartbeat.on_lost(now) {
                warn!(
                    target: LOG_TARGET, heartbeat_ms = self.heartbeat.interval.as_millis(),
                    "a proxy or router closes idle connections; shortening the heartbeat for a day. Set heartbeat_ms to keep this interval"
                );
            }
        }
        self.disconnect(reason, now);
    }

    fn disconnect(&mut self, reason: String, now: Instant) {
        let lasted = match &self.link {
            Link::Up(connection) => {
                self.outputs.push_back(UplinkOutput::Close { connection: connection.id });
                now.since(connection.opened_at)
            }
            _ => Duration::ZERO,
        };
        if self.logged_errors.insert(self.redial.hub(), reason.clone()).as_ref() != Some(&reason) {
            warn!(target: LOG_TARGET, "no connection to a hub: {reason}; serving the local copy, and retrying");
        }
        self.last_error = Some(reason);
        self.reports.on_disconnect();
        self.link = Link::Idle { dial_at: self.redial.on_failure(lasted, now) };
    }

    fn end_test(&mut self, test: &Test, has_passed: bool) {
        if has_passed {
            self.dial_passed_since = self.test_started_at;
            self.outputs.push_back(UplinkOutput::Close { connection: test.connection });
        } else if test.failure_count + 1 < self.redial.hub_count() {
            self.dial_for_test(test.failure_count + 1);
        } else {
            self.dial_failed_since = self.test_started_at;
        }
    }

    fn dial_for_test(&mut self, failure_count: usize) {
        let connection = self.dial((self.redial.hub() + failure_count) % self.redial.hub_count());
        self.test = Some(Test { connection, failure_count });
    }

    fn dial(&mut self, hub: usize) -> ConnectionId {
        self.last_connection += 1;
        self.outputs.push_back(UplinkOutput::Dial { connection: self.last_connection, hub });
        self.last_connection
    }

    fn send(&mut self, connection: ConnectionId, message: &LeafMessage) {
        self.outputs.push_back(UplinkOutput::Send { connection, frame: record::encode(message).into() });
    }

    fn session(&self) -> Option<&(NodeId, Transfers)> {
        let Link::Up(connection) = &self.link else { return None };
        connection.session.as_ref()
    }
}
