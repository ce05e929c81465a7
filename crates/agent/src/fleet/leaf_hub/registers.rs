//! The reserved registers that describe leaves and hubs. None of them contains a secret.

use super::protocol::LeafReport;
use crate::fleet::deploy::grants::ConnectedLeaf;
use crate::fleet::deploy::leaf_table::Fleet;
use crate::fleet::deploy::registers::{LeafFacts, RunningHub, StoredReport};
use crate::keys::reserved::{Family, apply_write};
use crate::keys::scope::{InvalidScope, Scope};
use rumormill_api::leaves::LeafGrant;
use rumormill_core::record::Record;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Engine, Hlc, Instant, NodeId, Service, Store, record, service_name};
use rumormill_rollout::Write;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fmt;

const SERVICES_MAX: usize = 8;

/// It exceeds the time for which a removal waits.
const CONFIRMATION_TTL: Duration = Duration::from_secs(60);

/// One enrolment of a leaf. Its text is `NAME:ID`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct LeafIdentity {
    pub name: NodeId,
    pub id: u64,
}

/// A validated grant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Grant {
    pub(crate) scope: Scope,
    services: Vec<String>,
    /// The timestamp of its write, or 0 before that.
    pub(crate) stamp_us: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidGrant {
    #[error("a leaf needs 1 to 16 prefixes, none of them empty and 1,024 bytes in total")]
    Prefixes,
    #[error(transparent)]
    Prefix(InvalidScope),
    #[error("a leaf can have at most {SERVICES_MAX} services")]
    TooManyServices,
    #[error("{0}")]
    Service(String),
}

/// The content of a leaf's `state` register.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct LeafState {
    pub(crate) id: u64,
    /// The leaf is online while this process runs.
    pub(crate) hub: Option<RunningHub>,
    pub(crate) reports: Vec<Record<LeafReport>>,
    /// When a node has amended the state without a message from the leaf.
    pub(crate) amended_us: Option<u64>,
}

/// The kind of a register of [`Family::LeafRecord`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordKind {
    Grant,
    Removal,
}

impl fmt::Display for LeafIdentity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{:016x}", self.name, self.id)
    }
}

impl LeafIdentity {
    /// Accepts only the result of [`Display`](fmt::Display).
    pub fn parse(text: &str) -> Option<Self> {
        let (name, id) = text.split_once(':')?;
        let identity = Self { name: NodeId::new(name).ok()?, id: u64::from_str_radix(id, 16).ok()? };
        (identity.to_string() == text).then_some(identity)
    }

    /// Returns the enrolment that hubs admit under `name`. Of concurrent ones, the greatest ID wins.
    pub(crate) fn admitted(name: &NodeId, store: &Store) -> Option<(Self, Grant)> {
        Self::all_named(name, store).into_iter().rev().find_map(|identity| {
            let grant = identity.grant(store)?;
            Some((identity, grant))
        })
    }

    /// Returns `None` unless hubs admit this enrolment.
    pub(crate) fn admitted_grant(&self, store: &Store) -> Option<Grant> {
        let (admitted, grant) = Self::admitted(&self.name, store)?;
        (admitted == *self).then_some(grant)
    }

    /// Returns all enrolments of `name`, including the removed ones, in the order of their IDs.
    pub(crate) fn all_named(name: &NodeId, store: &Store) -> Vec<Self> {
        let records = Family::LeafRecord.scan(&format!("{name}:"), store);
        let mut all: Vec<Self> =
            records.filter_map(|record| Some(parse_record_key(&record.key)?.0)).collect();
        all.dedup();
        all
    }

    /// Returns `None` if the leaf is unknown or has been removed.
    fn grant(&self, store: &Store) -> Option<Grant> {
        let (view, stamp_us) = read(&self.key(RecordKind::Grant), store)?;
        if self.is_removed(store) {
            return None;
        }
        Some(Grant::new(view).ok()?.written_at(stamp_us))
    }

    pub(crate) fn is_removed(&self, store: &Store) -> bool {
        store.register(&self.key(RecordKind::Removal)).is_some()
    }

    pub(crate) fn write_grant(&self, grant: &Grant, engine: &mut Engine<Store>, now: Instant) {
        write(&self.key(RecordKind::Grant), &grant.to_view(), None, engine, now);
    }

    /// Writes the mark with a new value, so that hubs confirm a repeated removal too.
    pub(crate) fn remove(&self, engine: &mut Engine<Store>, now: Instant) {
        let now_us = engine.state().unix(now).as_micros();
        write(&self.key(RecordKind::Removal), &now_us, None, engine, now);
        engine.delete(&self.key(RecordKind::Grant), now);
        self.delete_state(engine, now);
    }

    /// Returns the state, and the time of its latest change. The register may belong to another enrolment.
    pub(crate) fn state(&self, store: &Store) -> Option<(LeafState, u64)> {
        let (state, stamp_us): (LeafState, u64) = read(&self.state_key(), store)?;
        let changed_us = state.amended_us.unwrap_or(stamp_us);
        (state.id == self.id).then_some((state, changed_us))
    }

    /// Writes the state if it has changed.
    pub(crate) fn write_state(&self, state: &LeafState, engine: &mut Engine<Store>, now: Instant) {
        if self.state(engine.state()).is_none_or(|(stored, _)| stored != *state) {
            write(&self.state_key(), state, None, engine, now);
        }
    }

    /// Writes a stored state without its hub. The write hardly advances the timestamp, so that it loses against the reports
    /// that another hub has received in the meantime.
    pub(crate) fn write_offline_state(&self, state: LeafState, engine: &mut Engine<Store>, now: Instant) {
        let key = self.state_key();
        let stamp = read::<LeafState>(&key, engine.state()).map(|(_, stamp_us)| Hlc(stamp_us + 1));
        let amended_us = Some(engine.state().unix(now).as_micros());
        let value = encode(&LeafState { hub: None, amended_us, ..state });
        apply_write(Write { key, value, ttl: None, stamp }, engine, now);
    }

    /// Removes the leaf from the inventory of a key, until it reports again. Returns `true` if it was listed.
    pub(crate) fn forget_key(&self, key: &str, engine: &mut Engine<Store>, now: Instant) -> bool {
        let Some((stored, _)) = self.state(engine.state()) else { return false };
        let mut state = stored.clone();
        state.reports.retain_mut(|Record(LeafReport { report: Record(report), .. })| {
            report.keys.retain(|installed| installed.key != key);
            !report.keys.is_empty()
        });
        let was_listed = state != stored;
        // The stored hub may be out of date. If it is not, it restores the state with the leaf's next message.
        if was_listed {
            self.write_offline_state(state, engine, now);
        }
        was_listed
    }

    pub(crate) fn delete_state(&self, engine: &mut Engine<Store>, now: Instant) {
        if self.state(engine.state()).is_some() {
            engine.delete(&self.state_key(), now);
        }
    }

    /// Confirms the removals of `name`, unless they have missed one of its enrolments.
    pub(crate) fn confirm_removals(name: &NodeId, engine: &mut Engine<Store>, now: Instant) {
        if Self::admitted(name, engine.state()).is_some() {
            return;
        }
        for identity in Self::all_named(name, engine.state()) {
            if !identity.is_removal_confirmed_by(engine.id(), engine.state())
                && let Some((mark, _)) = read::<u64>(&identity.key(RecordKind::Removal), engine.state())
            {
                write(&identity.confirmation_key(engine.id()), &mark, Some(CONFIRMATION_TTL), engine, now);
            }
        }
    }

    pub(crate) fn is_removal_confirmed_by(&self, hub: &NodeId, store: &Store) -> bool {
        let confirmed = store.register(&self.confirmation_key(hub));
        confirmed.is_some() && confirmed == store.register(&self.key(RecordKind::Removal))
    }

    fn key(&self, kind: RecordKind) -> Key {
        let suffix = if kind == RecordKind::Grant { "grant" } else { "removed" };
        Family::LeafRecord.key(format!("{self}:{suffix}"))
    }

    fn state_key(&self) -> Key {
        Family::LeafState.key(&self.name)
    }

    fn confirmation_key(&self, hub: &NodeId) -> Key {
        Family::RemovalConfirmation.key(format!("{self}:{hub}"))
    }
}

impl Grant {
    pub(crate) fn new(view: LeafGrant) -> Result<Self, InvalidGrant> {
        let scope = Scope::new(view.prefixes).map_err(|error| match error {
            InvalidScope::Empty | InvalidScope::TooLarge => InvalidGrant::Prefixes,
            error => InvalidGrant::Prefix(error),
        })?;
        if view.services.len() > SERVICES_MAX {
            return Err(InvalidGrant::TooManyServices);
        }
        for service in &view.services {
            Service::new(service).check().map_err(|error| InvalidGrant::Service(error.to_string()))?;
        }
        Ok(Self { scope, services: view.services, stamp_us: 0 })
    }

    pub(crate) fn written_at(self, stamp_us: u64) -> Self {
        Self { stamp_us, ..self }
    }

    pub(crate) fn to_view(&self) -> LeafGrant {
        let mut view = LeafGrant::default();
        view.prefixes = self.scope.prefixes().to_vec();
        view.services.clone_from(&self.services);
        view
    }

    /// Returns this grant for only those of its keys that are in `scope`, or `None` if there are none.
    pub(crate) fn within(&self, scope: &Scope) -> Option<Self> {
        let prefixes = self.scope.prefixes().iter().flat_map(|prefix| scope.intersect_prefix(prefix));
        Some(Self { scope: Scope::new(prefixes.collect()).ok()?, ..self.clone() })
    }

    pub(crate) fn has_service(&self, service: &str) -> bool {
        self.services.iter().any(|granted| service_name::is_same(granted, service))
    }
}

pub(crate) fn parse_record_key(key: &Key) -> Option<(LeafIdentity, RecordKind)> {
    let (identity, suffix) = Family::LeafRecord.suffix_of(key.as_str())?.rsplit_once(':')?;
    let kind = match suffix {
        "grant" => RecordKind::Grant,
        "removed" => RecordKind::Removal,
        _ => return None,
    };
    Some((LeafIdentity::parse(identity)?, kind))
}

/// Updates the index after a change of any key.
pub(crate) fn update_fleet(changed: &Key, fleet: &mut Fleet, store: &Store) {
    let name = match Family::LeafState.suffix_of(changed.as_str()) {
        Some(name) => NodeId::new(name).ok(),
        None => parse_record_key(changed).map(|(identity, _)| identity.name),
    };
    let Some(name) = name else { return fleet.handle_changed_value(changed, store) };
    let (reports, connected) = read_leaf(&name, store).unwrap_or_default();
    fleet.set_reports(&name, reports, store);
    fleet.grants.set(&name, connected);
}

pub(crate) fn read_fleet(store: &Store) -> Fleet {
    let mut fleet = Fleet::default();
    for state in Family::LeafState.scan("", store) {
        update_fleet(&state.key, &mut fleet, store);
    }
    fleet
}

/// Returns the reports of an admitted leaf, and its entry in the index of grants if it has a hub.
fn read_leaf(name: &NodeId, store: &Store) -> Option<(Vec<StoredReport>, Option<ConnectedLeaf>)> {
    let (identity, grant) = LeafIdentity::admitted(name, store)?;
    let (state, written_us) = identity.state(store)?;
    let register = identity.state_key();
    let to_stored = |Record(sent): Record<LeafReport>| StoredReport {
        register: register.clone(),
        node: name.clone(),
        written_us,
        leaf: Some(LeafFacts { hub: state.hub.clone(), health: sent.health() }),
        report: sent.report.0,
    };
    let reports: Vec<StoredReport> = state.reports.iter().cloned().map(to_stored).collect();
    let installed = reports.iter().flat_map(|stored| &stored.report.keys);
    let reported_keys = installed.map(|installed| installed.key.clone()).collect();
    let connected = state.hub.map(|hub| ConnectedLeaf { grant: grant.to_view(), hub, reported_keys });
    Some((reports, connected))
}

/// Records whether this node is a hub.
pub(crate) fn announce_hub(is_hub: bool, engine: &mut Engine<Store>, now: Instant) {
    let key = Family::Hub.key(engine.id());
    match (is_hub, engine.state().register(&key).is_some()) {
        (true, false) => write(&key, &(), None, engine, now),
        (false, true) => drop(engine.delete(&key, now)),
        _ => {}
    }
}

/// Returns all hubs, including those that the member list lacks after a restart or a leave.
pub(crate) fn known_hubs(store: &Store) -> impl Iterator<Item = NodeId> {
    Family::Hub.scan("", store).filter_map(|hub| NodeId::new(Family::Hub.suffix_of(hub.key.as_str())?).ok())
}

/// Returns `true` if the node was a hub.
pub(crate) fn forget_hub(node: &NodeId, engine: &mut Engine<Store>, now: Instant) -> bool {
    let key = Family::Hub.key(node);
    let was_hub = engine.state().register(&key).is_some();
    if was_hub {
        engine.delete(&key, now);
    }
    was_hub
}

/// Repeats the removals of a discarded store that the engine's store lacks.
pub(crate) fn carry_over_removals(discarded: &Store, engine: &mut Engine<Store>, now: Instant) {
    let records = Family::LeafRecord.scan("", discarded);
    for (identity, kind) in records.filter_map(|record| parse_record_key(&record.key)) {
        if kind == RecordKind::Removal && !identity.is_removed(engine.state()) {
            identity.remove(engine, now);
        }
    }
}

pub(crate) fn write(
    key: &Key,
    content: &impl Serialize,
    ttl: Option<Duration>,
    engine: &mut Engine<Store>,
    now: Instant,
) {
    apply_write(Write { key: key.clone(), value: encode(content), ttl, stamp: None }, engine, now);
}

/// Returns the content of a register, and its timestamp.
fn read<T: DeserializeOwned>(key: &Key, store: &Store) -> Option<(T, u64)> {
    let Reading::Register { value: Value::Bytes(bytes), stamp, .. } = store.get(key).next()? else {
        return None;
    };
    Some((record::decode(bytes).ok()?, stamp.0))
}

fn encode(content: &impl Serialize) -> Value {
    Value::bytes(&record::encode(content)).expect("the fields are bounded")
}
