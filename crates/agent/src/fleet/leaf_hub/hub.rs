//! The sessions of the leaves that are connected to this node.

use super::adviser::Adviser;
use super::protocol::{
    HubMessage, KeyAdvice, LEAF_MESSAGE_BYTES_MAX, LeafMessage, LeafReport, REPORTS_BYTES_MAX, REPORTS_MAX,
    REQUEST_ITEMS_MAX, RESPONSE_TIMEOUT, stored_size,
};
use super::registers::LeafState;
use super::responses::{self, Differences};
use super::subscriptions::Subscriptions;
use super::throttle::{Throttle, WRITE_COST, read_cost};
use crate::LOG_TARGET;
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::fleet::deploy::registers::{RunningHub, limit_absent_keys, validate_report};
use crate::history::recorder::History;
use crate::history::retention::HistoryLimits;
use crate::keys::fleet::leaves::{Grant, LeafIdentity, RecordKind, parse_record_key};
use crate::keys::write::is_active_member;
use bytes::Bytes;
use rumormill_core::engine::SyncState;
use rumormill_core::record::{self, Record};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Instant, NodeId, Store};
use std::collections::{BTreeMap, VecDeque};
use tracing::{debug, warn};

/// A change notifies this many leaves per interval, so that their requests do not delay gossip.
const NOTIFIED_MAX: usize = 25;
const NOTIFY_INTERVAL: Duration = Duration::from_millis(10);

/// The rate at which the leaves of a failed hub should dial another, per second. A handshake takes 2 to 3 ms.
const REDIALS_PER_S: usize = 250;

/// A leaf that moves to another hub can cause two: its old record, and one that was delayed.
const DISPLACEMENTS_OF_A_COPY: u32 = 3;

pub type SessionId = u64;

#[derive(Debug)]
pub enum HubOutput {
    Send {
        session: SessionId,
        frame: Bytes,
    },
    /// Close the connection, after the frames that precede this output.
    Close {
        session: SessionId,
    },
}

/// The reason that a hub does not serve a leaf.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum LeafRefusal {
    #[error("the node is not a hub; start it with --fleet-key-file")]
    NotAHub,
    #[error("the hub is not synced with its cluster, or is leaving it")]
    NotSynced,
    #[error(
        "the hub is held back by a restored cluster that has its own hub; run `rumormill held` on the hub"
    )]
    Superseded,
    #[error(
        "the cluster has no such leaf; restore its backup, or create a new file with `rumormill leaf add`"
    )]
    Unknown,
    #[error(
        "the leaf has been removed; to use this machine again, create a new file with `rumormill leaf add`"
    )]
    Removed,
    #[error("the leaf has connected too often")]
    TooFast,
    #[error("the hub has reached its limit of leaves; raise its limit on open files")]
    Full,
    #[error("the leaf has connected again; if this repeats, two machines have the same leaf file")]
    Replaced,
    #[error("the leaf has sent an invalid message")]
    InvalidMessage,
}

/// The parts of the agent with which a hub responds.
pub(crate) struct HubContext<'a> {
    pub(crate) engine: &'a mut Engine<Store>,
    pub(crate) leaf_table: &'a mut LeafTable,
    pub(crate) history: Option<&'a History>,
}

#[derive(Debug, Default)]
pub(crate) struct LeafHub {
    sessions: BTreeMap<SessionId, Session>,
    sessions_by_name: BTreeMap<NodeId, SessionId>,
    last_session: SessionId,
    subscriptions: Subscriptions,
    notify_at: Instant,
    throttle: Throttle,
    /// Since when no member that may have a write which this node lacks has been out of reach.
    settled_since: Option<Instant>,
    adviser: Adviser,
    pub(crate) outputs: VecDeque<HubOutput>,
}

#[derive(Debug)]
struct Session {
    identity: LeafIdentity,
    grant: Grant,
    /// The number of the latest change of which the leaf knows.
    sequence: u64,
    /// `None` until the leaf has sent them.
    reports: Option<Vec<Record<LeafReport>>>,
    opened_at: Instant,
    /// How often another connection of the leaf has displaced this one or its predecessors, on this hub or from another.
    displaced_count: u32,
}

impl Session {
    fn detect_copied_file(&mut self, engine: &Engine<Store>) {
        let hub = self.identity.state(engine.state()).and_then(|(state, _)| state.hub);
        let Some(other) = hub.filter(|hub| hub.node != *engine.id() && hub.is_running(engine)) else {
            return;
        };
        self.count_displacement(&other.node);
    }

    /// Counts a connection of the same leaf to `other_hub`, which can be this node.
    fn count_displacement(&mut self, other_hub: &NodeId) {
        self.displaced_count += 1;
        if self.displaced_count == DISPLACEMENTS_OF_A_COPY {
            warn!(
                target: LOG_TARGET, leaf = %self.identity.name, %other_hub,
                "two machines use the file of one leaf; remove the leaf, and give each machine a file of its own"
            );
        }
    }
}

impl LeafHub {
    pub(crate) fn leaf_count(&self) -> usize {
        self.sessions.len()
    }

    pub(crate) fn deadline(&self) -> Option<Instant> {
        let notify_at = (!self.subscriptions.due.is_empty()).then_some(self.notify_at);
        notify_at.into_iter().chain(self.adviser.deadline()).min()
    }

    /// Decides about a new connection of an authenticated leaf.
    pub(crate) fn admit(
        &mut self,
        identity: &LeafIdentity,
        engine: &Engine<Store>,
        now: Instant,
    ) -> Result<(), LeafRefusal> {
        current_grant(identity, engine.state())?;
        require_synced(engine)?;
        if self.throttle.is_exhausted(&identity.name, now) {
            return Err(LeafRefusal::TooFast);
        }
        self.throttle.charge(&identity.name, WRITE_COST, now);
        Ok(())
    }

    /// Handles the first message of an admitted connection.
    pub(crate) fn open(
        &mut self,
        identity: LeafIdentity,
        frame: &[u8],
        engine: &Engine<Store>,
        now: Instant,
    ) -> Result<SessionId, LeafRefusal> {
        if decode(frame)? != LeafMessage::Hello {
            return Err(LeafRefusal::InvalidMessage);
        }
        let grant = current_grant(&identity, engine.state())?;
        require_synced(engine)?;
        let mut displaced_count = 0;
        // A single machine abandons a connection that the hub still has only after its response timeout.
        if let Some(previous) = self.sessions_by_name.get(&identity.name).copied()
            && let Some(mut replaced) = self.refuse(previous, LeafRefusal::Replaced)
            && now < replaced.opened_at + RESPONSE_TIMEOUT
        {
            replaced.count_displacement(engine.id());
            displaced_count = replaced.displaced_count;
        }
        self.last_session += 1;
        let id = self.last_session;
        debug!(target: LOG_TARGET, leaf = %identity.name, "a leaf has connected");
        self.subscriptions.subscribe(&grant.scope);
        self.send(id, &grant_message(&grant, engine));
        self.sessions_by_name.insert(identity.name.clone(), id);
        self.sessions.insert(
            id,
            Session {
                identity,
                grant,
                sequence: self.subscriptions.sequence,
                reports: None,
                opened_at: now,
                displaced_count,
            },
        );
        Ok(id)
    }

    /// Handles a later message. Returns the time for which the driver must not read the next one.
    pub(crate) fn handle_frame(
        &mut self,
        id: SessionId,
        frame: &[u8],
        context: HubContext<'_>,
        now: Instant,
    ) -> Duration {
        let Some(session) = self.sessions.get(&id) else { return Duration::ZERO };
        let name = session.identity.name.clone();
        let HubContext { engine, leaf_table, history } = context;
        let context = HubContext { engine: &mut *engine, leaf_table, history };
        let cost = decode(frame).and_then(|message| self.respond(id, message, context, now)).unwrap_or_else(|refusal| {
            if refusal == LeafRefusal::InvalidMessage {
                warn!(target: LOG_TARGET, leaf = %name, "closed the connection of a leaf that has sent an invalid message");
            }
            self.close(id, Some(refusal), engine, now);
            WRITE_COST
        });
        self.throttle.charge(&name, cost, now)
    }

    /// Ends a session, and marks its leaf as offline unless another hub has taken it.
    pub(crate) fn close(
        &mut self,
        id: SessionId,
        refusal: Option<LeafRefusal>,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        let session = match refusal {
            Some(refusal) => self.refuse(id, refusal),
            None => self.remove(id),
        };
        let Some(Session { identity, .. }) = session else { return };
        debug!(target: LOG_TARGET, leaf = %identity.name, "a leaf has disconnected");
        if identity.is_removed(engine.state()) {
            return identity.delete_state(engine, now);
        }
        if let Some((state, _)) = identity.state(engine.state())
            && state.hub == Some(RunningHub::own(engine))
            && is_active_member(engine)
        {
            identity.write_offline_state(state, engine, now);
        }
    }

    /// Ends all sessions, and lists their leaves as offline.
    pub(crate) fn disconnect_all(&mut self, refusal: LeafRefusal, engine: &mut Engine<Store>, now: Instant) {
        while let Some(id) = self.sessions.keys().next().copied() {
            self.close(id, Some(refusal), engine, now);
        }
        self.settled_since = None;
    }

    /// Ends all sessions without a write, because the store has been replaced.
    pub(crate) fn close_all(&mut self) {
        while let Some(id) = self.sessions.keys().next().copied() {
            self.refuse(id, LeafRefusal::NotSynced);
        }
        self.settled_since = None;
        self.adviser = Adviser::default();
    }

    pub(crate) fn on_key_changed(&mut self, key: &Key, engine: &mut Engine<Store>, now: Instant) {
        let Some((identity, kind)) = parse_record_key(key) else {
            self.adviser.on_key_changed(key);
            return self.subscriptions.on_key_changed(key);
        };
        if let Some(id) = self.sessions_by_name.get(&identity.name).copied() {
            self.review_grant(id, engine, now);
        }
        // A node that copies the store would confirm every removal that has ever been made.
        if kind == RecordKind::Removal && require_synced(engine).is_ok() {
            LeafIdentity::confirm_removals(&identity.name, engine, now);
            self.throttle.forget(&identity.name);
        }
    }

    pub(crate) fn set_settled(&mut self, is_settled: bool, now: Instant) {
        self.settled_since = is_settled.then(|| self.settled_since.unwrap_or(now));
    }

    /// Notifies the next few leaves whose keys have changed.
    pub(crate) fn notify(&mut self, now: Instant) {
        if self.subscriptions.due.is_empty() || now < self.notify_at {
            return;
        }
        self.notify_at = now + NOTIFY_INTERVAL;
        for id in self.subscriptions.next_due(NOTIFIED_MAX) {
            let session = self.sessions.get_mut(&id).expect("only a session can wait");
            let keys = self.subscriptions.take_changes(id, &session.grant.scope, session.sequence);
            session.sequence = self.subscriptions.sequence;
            self.send(id, &HubMessage::Changed { keys });
        }
    }

    /// Notifies the next few leaves that need no longer wait for a place.
    pub(crate) fn wake_waiting_leaves(
        &mut self,
        engine: &Engine<Store>,
        leaf_table: &LeafTable,
        now: Instant,
    ) {
        for leaf in self.adviser.review(engine, leaf_table, now) {
            let Some(id) = self.sessions_by_name.get(&leaf).copied() else { continue };
            // A leaf that has just connected receives its advice with the response to its first status.
            if self.sessions[&id].reports.is_some() {
                self.send(id, &HubMessage::NewAdvice);
            }
        }
    }

    /// Responds to a message, and returns its cost.
    fn respond(
        &mut self,
        id: SessionId,
        message: LeafMessage,
        context: HubContext<'_>,
        now: Instant,
    ) -> Result<Duration, LeafRefusal> {
        if !is_active_member(context.engine) {
            return Err(LeafRefusal::NotSynced);
        }
        let session = self.sessions.get_mut(&id).expect("the caller has found the session");
        let scope = &session.grant.scope;
        let store = context.engine.state();
        let response = match message {
            LeafMessage::Status { reports } => {
                if let Some(reports) = reports {
                    session.reports = Some(validate_reports(reports)?);
                }
                let ack = self.store_status(id, context, now)?;
                self.send(id, &ack);
                return Ok(WRITE_COST);
            }
            LeafMessage::Watch => {
                self.subscriptions.wait(id, scope, session.sequence);
                return Ok(read_cost(0));
            }
            LeafMessage::Compare { cached, range } if cached.len() <= REQUEST_ITEMS_MAX => {
                let Differences { entries, through } =
                    responses::compare(cached, range.as_ref(), scope, store, now);
                HubMessage::Entries { entries, through, settled_s: self.settled_s(now) }
            }
            LeafMessage::Chunks { key, hashes } if hashes.len() <= REQUEST_ITEMS_MAX => {
                HubMessage::Chunks { chunks: responses::chunks(&key, &hashes, scope, store) }
            }
            LeafMessage::Hello | LeafMessage::Compare { .. } | LeafMessage::Chunks { .. } => {
                return Err(LeafRefusal::InvalidMessage);
            }
        };
        Ok(read_cost(self.send(id, &response)))
    }

    /// Writes the leaf's state if the store has another one, as after a write of the leaf's previous hub.
    fn store_status(
        &mut self,
        id: SessionId,
        context: HubContext<'_>,
        now: Instant,
    ) -> Result<HubMessage, LeafRefusal> {
        let HubContext { engine, leaf_table, history } = context;
        let session = self.sessions.get_mut(&id).expect("the caller has found the session");
        session.detect_copied_file(engine);
        let Session { identity, grant, reports, .. } = session;
        let mut reports = reports.clone().ok_or(LeafRefusal::InvalidMessage)?;
        // The leaf may not have received a narrower grant yet, so these reports are no error.
        reports.retain(|Record(LeafReport { report: Record(report), .. })| {
            grant.has_service(&report.service)
                && report.keys.iter().all(|installed| grant.scope.contains(&installed.key))
        });
        for Record(LeafReport { report: Record(report), .. }) in &mut reports {
            let absent_keys = std::mem::take(&mut report.absent_keys);
            report.has_partial_data |= responses::has_other_kind(&absent_keys, &grant.scope, engine.state());
        }
        let name = identity.name.clone();
        let state =
            LeafState { id: identity.id, hub: Some(RunningHub::own(engine)), reports, amended_us: None };
        identity.write_state(&state, engine, now);

        let limits = HistoryLimits::new(history, engine.state());
        let mut advice = Vec::new();
        for (key, reports) in reports_by_first_key(&state) {
            let spread = self.adviser.advise(&name, &reports, &key, engine, leaf_table, now);
            let purged_until_us = limits.purged_until_us(&key);
            if spread.is_some() || purged_until_us > 0 {
                advice.push(Record(KeyAdvice { key, purged_until_us, spread }));
            }
        }
        Ok(HubMessage::Ack {
            redial_spread_s: (self.sessions.len() / REDIALS_PER_S) as u32,
            advice,
            settled_s: self.settled_s(now),
        })
    }

    fn settled_s(&self, now: Instant) -> u32 {
        let seconds = self.settled_since.map_or(0, |since| now.since(since).as_millis() / 1_000);
        seconds.try_into().unwrap_or(u32::MAX)
    }

    fn review_grant(&mut self, id: SessionId, engine: &mut Engine<Store>, now: Instant) {
        let session = self.sessions.get_mut(&id).expect("the name has a session");
        let grant = match current_grant(&session.identity, engine.state()) {
            Ok(grant) if grant == session.grant => return,
            Ok(grant) => grant,
            Err(refusal) => return self.close(id, Some(refusal), engine, now),
        };
        self.subscriptions.unsubscribe(id, &session.grant.scope);
        self.subscriptions.subscribe(&grant.scope);
        let message = grant_message(&grant, engine);
        session.grant = grant;
        session.sequence = self.subscriptions.sequence;
        self.send(id, &message);
    }

    fn refuse(&mut self, id: SessionId, refusal: LeafRefusal) -> Option<Session> {
        let session = self.remove(id)?;
        self.send(id, &HubMessage::Refused { reason: refusal.to_string() });
        self.outputs.push_back(HubOutput::Close { session: id });
        Some(session)
    }

    fn remove(&mut self, id: SessionId) -> Option<Session> {
        let session = self.sessions.remove(&id)?;
        self.sessions_by_name.remove(&session.identity.name);
        self.subscriptions.unsubscribe(id, &session.grant.scope);
        Some(session)
    }

    /// Returns the size of the frame.
    fn send(&mut self, session: SessionId, message: &HubMessage) -> usize {
        let frame = Bytes::from(record::encode(message));
        let size = frame.len();
        self.outputs.push_back(HubOutput::Send { session, frame });
        size
    }
}

fn reports_by_first_key(state: &LeafState) -> BTreeMap<Key, Vec<&LeafReport>> {
    let mut by_key: BTreeMap<Key, Vec<_>> = BTreeMap::new();
    for Record(sent) in &state.reports {
        if let Some(installed) = sent.report.0.keys.first()
            && let Ok(key) = Key::new(&installed.key)
        {
            by_key.entry(key).or_default().push(sent);
        }
    }
    by_key
}

fn grant_message(grant: &Grant, engine: &Engine<Store>) -> HubMessage {
    HubMessage::Grant { hub: engine.id().clone(), grant: Record(grant.to_view()), stamp_us: grant.stamp_us }
}

fn current_grant(identity: &LeafIdentity, store: &Store) -> Result<Grant, LeafRefusal> {
    match identity.admitted_grant(store) {
        Some(grant) => Ok(grant),
        None if identity.is_removed(store) => Err(LeafRefusal::Removed),
        None => Err(LeafRefusal::Unknown),
    }
}

/// A partial store may lack a removal, and would tell a new leaf that its keys do not exist.
fn require_synced(engine: &Engine<Store>) -> Result<(), LeafRefusal> {
    let is_synced = engine.sync_status().state == SyncState::Synced && is_active_member(engine);
    if is_synced { Ok(()) } else { Err(LeafRefusal::NotSynced) }
}

fn decode(frame: &[u8]) -> Result<LeafMessage, LeafRefusal> {
    if frame.len() > LEAF_MESSAGE_BYTES_MAX {
        return Err(LeafRefusal::InvalidMessage);
    }
    record::decode(frame).map_err(|_| LeafRefusal::InvalidMessage)
}

fn validate_reports(mut reports: Vec<Record<LeafReport>>) -> Result<Vec<Record<LeafReport>>, LeafRefusal> {
    if reports.len() > REPORTS_MAX || stored_size(&reports) > REPORTS_BYTES_MAX {
        return Err(LeafRefusal::InvalidMessage);
    }
    for Record(LeafReport { report: Record(report), .. }) in &mut reports {
        validate_report(report).map_err(|_| LeafRefusal::InvalidMessage)?;
        // The acknowledgement is the hub's response, so the flag would only cause two more writes.
        report.needs_ack = false;
        limit_absent_keys(report);
    }
    Ok(reports)
}
