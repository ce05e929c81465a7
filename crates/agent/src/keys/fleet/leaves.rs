//! The reserved registers that enrol leaves and name hubs. None of them contains a secret.

use crate::keys::reserved::{Family, apply_write};
use rumormill_api::access::{InvalidScope, Scope};
use rumormill_api::leaves::{LeafGrant, LeafRecord, LeafRecords};
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Engine, Instant, NodeId, Service, Store, record, service_name};
use rumormill_rollout::Write;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt;

const SERVICES_MAX: usize = 8;

/// Maximum number of records in one request of a restore.
pub(crate) const LEAF_RECORDS_MAX: usize = 250;

/// Maximum number of registers that a page visits.
const PAGE_KEYS_MAX: usize = 250;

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

/// The kind of a register of [`Family::LeafRecord`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum RecordKind {
    Grant,
    Removal,
}

/// The existing registers among those that a page has visited.
pub(crate) struct Page {
    pub(crate) records: Vec<(LeafIdentity, RecordKind)>,
    pub(crate) next: Option<String>,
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

    pub(crate) fn key(&self, kind: RecordKind) -> Key {
        let suffix = if kind == RecordKind::Grant { "grant" } else { "removed" };
        Family::LeafRecord.key(format!("{self}:{suffix}"))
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

pub(crate) fn list_records(after: &str, store: &Store) -> LeafRecords {
    let Page { records, next } = read_page(after, store);
    let mut list = LeafRecords::default();
    list.next = next;
    for (identity, kind) in records {
        let mut record = LeafRecord::default();
        record.leaf = identity.to_string();
        if kind == RecordKind::Grant {
            let Some(grant) = identity.admitted_grant(store) else { continue };
            record.grant = Some(grant.to_view());
        }
        list.records.push(record);
    }
    list
}

pub(crate) fn read_page(after: &str, store: &Store) -> Page {
    let start = format!("{}{after}", Family::LeafRecord.prefix());
    let entries = store.scan_from(&start).take_while(|(key, _)| Family::LeafRecord.contains(key));
    let visited: Vec<_> = entries.filter(|(key, _)| key.as_str() != start).take(PAGE_KEYS_MAX).collect();
    let last = visited.last().filter(|_| visited.len() == PAGE_KEYS_MAX);
    let next = last.map(|(key, _)| key.as_str()[Family::LeafRecord.prefix().len()..].to_owned());
    let present = visited.iter().filter(|(_, reading)| reading.is_some());
    Page { records: present.filter_map(|(key, _)| parse_record_key(key)).collect(), next }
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
pub(crate) fn read<T: DeserializeOwned>(key: &Key, store: &Store) -> Option<(T, u64)> {
    let Reading::Register { value: Value::Bytes(bytes), stamp, .. } = store.get(key).next()? else {
        return None;
    };
    Some((record::decode(bytes).ok()?, stamp.0))
}

pub(crate) fn encode(content: &impl Serialize) -> Value {
    Value::bytes(&record::encode(content)).expect("the fields are bounded")
}
