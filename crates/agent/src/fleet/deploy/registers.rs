//! The reserved registers that store the reports of consumers, one for each directory or file.
//!
//! They have no TTL, so a machine stays in the inventory after its node has been removed from the member list.

use crate::keys::fleet::bundle::REVISION_BYTES_MAX;
use crate::keys::reserved::{Family, Register, apply_write};
use crate::keys::write::{ChangeError, parse_client_key};
use rumormill_api::inventory::MachineHealth;
use rumormill_api::reports::MachineReport;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, Generation, Instant, NodeId, Service, Store, hash, record, service_name};
use rumormill_rollout::{ValueVersion, Write, running_generation};
use serde::{Deserialize, Serialize};
use std::convert::Infallible;

/// Maximum number of keys in one report.
pub const KEYS_MAX: usize = 32;

pub const PATH_BYTES_MAX: usize = 256;

/// Maximum total length of the absent keys in one report.
const ABSENT_KEYS_BYTES_MAX: usize = 2 << 10;

#[derive(Debug, Clone)]
pub(crate) struct StoredReport {
    pub(crate) register: Key,
    pub(crate) node: NodeId,
    pub(crate) written_us: u64,
    pub(crate) report: MachineReport,
    /// `None` for the report of a member.
    pub(crate) leaf: Option<LeafFacts>,
}

/// The facts about a leaf that the member list has about a member.
#[derive(Debug, Clone, Serialize)]
pub(crate) struct LeafFacts {
    pub(crate) hub: Option<RunningHub>,
    /// `None` if the leaf has no instance of the report's service.
    pub(crate) health: Option<MachineHealth>,
}

/// One process of a hub. Its leaves count as offline when it ends, without a write for each of them.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct RunningHub {
    pub(crate) node: NodeId,
    generation: Generation,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum InvalidReport {
    #[error("{0}")]
    Service(String),
    #[error(transparent)]
    Key(#[from] ChangeError),
    #[error(
        "a report can have {KEYS_MAX} keys, a path of {PATH_BYTES_MAX} bytes, and versions of {REVISION_BYTES_MAX} bytes"
    )]
    TooLarge,
}

impl RunningHub {
    pub(crate) fn own(engine: &Engine<Store>) -> Self {
        let own = engine.members().member(engine.id());
        let generation = own.map_or(engine.config().generation, |member| member.generation);
        Self { node: engine.id().clone(), generation }
    }

    pub(crate) fn is_running(&self, engine: &Engine<Store>) -> bool {
        running_generation(engine, &self.node) == Some(self.generation)
    }
}

pub(crate) fn validate_report(report: &MachineReport) -> Result<(), InvalidReport> {
    Service::new(&report.service).check().map_err(|error| InvalidReport::Service(error.to_string()))?;
    for installed in &report.keys {
        parse_client_key(&installed.key)?;
    }
    let labels = report.keys.iter().flat_map(|installed| [&installed.version, &installed.revision]);
    let labels = labels.chain([&report.failed_version, &report.rejected_version]).flatten();
    let mut labels = labels.chain(report.place.iter().chain(&report.spare_place).map(|place| &place.version));
    let has_long_label = labels.any(|label| label.len() > REVISION_BYTES_MAX);
    if report.keys.len() > KEYS_MAX || report.path.len() > PATH_BYTES_MAX || has_long_label {
        return Err(InvalidReport::TooLarge);
    }
    Ok(())
}

/// Limits the absent keys of a leaf's report. If they are too many, the hub cannot rule out that one is a set or a counter.
pub(crate) fn limit_absent_keys(report: &mut MachineReport) {
    let bytes: usize = report.absent_keys.iter().map(String::len).sum();
    if report.absent_keys.len() > KEYS_MAX || bytes > ABSENT_KEYS_BYTES_MAX {
        report.absent_keys.clear();
        report.has_partial_data = true;
    }
}

/// Returns a register for a new report. `number` distinguishes the reports that have the same service and path.
pub(super) fn register_of(report: &MachineReport, node: &NodeId, number: u64) -> Key {
    let service = hash::part(&service_name::normalize(&report.service), &[]);
    let consumer = hash::part(&report.path, &[service]).wrapping_add(number);
    Family::MachineReport.key(format!("{node}:{consumer:x}"))
}

/// Returns the reports of one node, or of all nodes.
pub(crate) fn read_reports(node: Option<&NodeId>, store: &Store) -> Vec<StoredReport> {
    let start = node.map(|node| format!("{node}:")).unwrap_or_default();
    let mut reports = Vec::new();
    for Register { key: register, value, written_us, .. } in Family::MachineReport.scan(&start, store) {
        if let Value::Bytes(bytes) = value
            && let Some(suffix) = Family::MachineReport.suffix_of(register.as_str())
            && let Some((name, _)) = suffix.split_once(':')
            && let Ok(node) = NodeId::new(name)
            && let Ok(report) = record::decode(bytes)
        {
            reports.push(StoredReport { register, node, written_us, report, leaf: None });
        }
    }
    reports
}

/// Stores a report if it has changed. A report without keys is deleted.
pub(crate) fn write_report(report: &MachineReport, register: Key, engine: &mut Engine<Store>, now: Instant) {
    let stored = engine.state().register(&register);
    let value = Value::bytes(&record::encode(report)).expect("the fields of a report are bounded");
    if report.keys.is_empty() {
        if stored.is_some() {
            let Ok(_) = engine.write(now, |store| Ok::<_, Infallible>(store.delete(&register, now)));
        }
    } else if stored != Some(&value) {
        apply_write(Write { key: register, value, ttl: None, stamp: None }, engine, now);
    }
}

/// Removes `node` from the inventory of one key, or of all keys. Returns `true` if it was listed.
pub(crate) fn remove_machine(
    node: &NodeId,
    key: Option<&str>,
    engine: &mut Engine<Store>,
    now: Instant,
) -> bool {
    let mut was_listed = false;
    for StoredReport { register, mut report, .. } in read_reports(Some(node), engine.state()) {
        let count = report.keys.len();
        report.keys.retain(|installed| key.is_some_and(|key| installed.key != key));
        if report.keys.len() < count {
            was_listed = true;
            write_report(&report, register, engine, now);
        }
    }
    was_listed
}

/// Returns a string that changes whenever the value of `key` does.
pub(crate) fn value_stamp(key: &Key, store: &Store) -> String {
    match ValueVersion::current(store, key) {
        Some(version) => format!("{:x}-{:x}", version.stamp.0, version.fingerprint),
        None => "absent".to_owned(),
    }
}
