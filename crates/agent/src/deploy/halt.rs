//! Stops the spread of a bundle that too many machines have rejected.
//!
//! No node decides or records a halt. Each derives it from the reports in its own store, so a halt needs no leader, and holds
//! on both sides of a partition that have seen the rejections.

use super::fleet::Fleet;
use super::inventory::Inventory;
use super::registers::StoredReport;
use crate::bundle::Bundle;
use crate::reserved::{Family, apply_write};
use crate::spread::{StartOrder, position_ppm};
use rumormill_api::inventory::{HaltView, MachineState};
use rumormill_api::reports::{Evidence, MachineReport};
use rumormill_core::rollout::Write;
use rumormill_core::sort::sort;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, Instant, NodeId, Store, hash};
use serde_json::json;
use std::collections::BTreeSet;

/// The halt of a key's present bundle.
pub(crate) struct Halt {
    rejections: u32,
    limit: u32,
    /// The nodes of the machines that have rejected the bundle.
    pub(crate) nodes: BTreeSet<NodeId>,
    /// When the report that reached the limit last changed, in microseconds since the Unix epoch.
    pub(crate) reported_us: u64,
}

/// The reason that [`lift_halt`] has changed nothing.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum LiftHaltError {
    #[error("the key has no bundle")]
    NoBundle,
    #[error("revision {revision} is not halted or stalled")]
    NotHalted { revision: String },
}

impl Inventory<'_> {
    /// Returns the halt of a bundle of `key`, or `None` if machines may start their trials.
    pub(crate) fn halt(&self, key: &Key, bundle: &Bundle) -> Option<Halt> {
        let limit = bundle.options.max_failures?.get();
        if is_lifted(key, &bundle.version, self.engine.state()) {
            return None;
        }
        let mut rejected_at_us = Vec::new();
        let mut nodes = BTreeSet::new();
        let mut rejections = 0;
        for (stored, _, similar) in self.counted_reports_of(key) {
            if rejected_version(&stored.report) == Some(&bundle.version) {
                rejections += 1 + similar;
                rejected_at_us.push(stored.written_us);
                nodes.insert(stored.node.clone());
            }
        }
        sort(&mut rejected_at_us);
        rejected_at_us.truncate(limit as usize);
        let reported_us = *rejected_at_us.last()?;
        (rejections >= limit).then_some(Halt { rejections, limit, nodes, reported_us })
    }

    /// Returns the rank of a report among the members' reports of `key`, in millionths of their number. Each version has another order.
    fn spread_position_ppm(&self, register: &Key, key: &Key, version: &str) -> Option<u32> {
        let order = StartOrder::of_version(version);
        let mut machines: Vec<&StoredReport> = self.reports_of(key).map(|(stored, _)| stored).collect();
        machines.retain(|stored| stored.leaf.is_none());
        machines.sort_by_cached_key(|stored| order.sort_key(stored.register.as_str()));
        let rank = machines.iter().position(|stored| stored.register == *register)?;
        Some(position_ppm(rank, machines.len()))
    }
}

impl Halt {
    pub(super) fn view(&self) -> HaltView {
        let mut view = HaltView::default();
        view.rejections = self.rejections;
        view.limit = self.limit;
        view
    }

    /// Returns a phrase that gives the cause of the halt.
    pub(crate) fn describe(&self, revision: &str) -> String {
        let subject = if self.rejections == 1 { "machine has" } else { "machines have" };
        format!("{} {subject} rejected revision {revision}", self.rejections)
    }
}

/// Permanently ends the halt of a key's present bundle, or frees the places that have stalled it. It succeeds without a write if
/// the halt has been lifted before.
///
/// # Errors
/// Fails if the key has no bundle, or if the bundle is neither halted nor stalled.
pub(crate) fn lift_halt(
    key: &Key,
    engine: &mut Engine<Store>,
    fleet: &Fleet,
    now: Instant,
) -> Result<(), LiftHaltError> {
    let bundle = Bundle::read(key, engine.state()).ok_or(LiftHaltError::NoBundle)?;
    let revision = bundle.fields.revision.clone();
    if is_lifted(key, &bundle.version, engine.state()) {
        return Ok(());
    }
    let inventory = Inventory::read(engine, fleet);
    let (register, text) = if inventory.halt(key, &bundle).is_some() {
        let mark = json!({ "key": key.as_str(), "version": bundle.version });
        (lifted_register(key, &bundle.version), mark.to_string())
    } else if let Some(places) = inventory.places(key, &bundle)
        && places.is_stalled()
    {
        (freed_register(key, &bundle.version), places.blocked.to_string())
    } else {
        return Err(LiftHaltError::NotHalted { revision });
    };
    apply_write(
        Write { key: register, value: Value::Json(text.into()), ttl: None, stamp: None },
        engine,
        now,
    );
    Ok(())
}

/// Adds the halt and the machine's position in the spread to the evidence for the report in `register`.
pub(crate) fn add_spread_evidence(
    evidence: &mut Evidence,
    register: &Key,
    key: &Key,
    engine: &Engine<Store>,
    fleet: &Fleet,
) {
    let Some(bundle) = limited_bundle(key, engine.state()) else { return };
    let inventory = Inventory::read(engine, fleet);
    evidence.is_halted = inventory.halt(key, &bundle).is_some();
    evidence.spread_position_ppm = inventory.spread_position_ppm(register, key, &bundle.version);
}

/// Returns the key's bundle if it has `max_failures`.
pub(crate) fn limited_bundle(key: &Key, store: &Store) -> Option<Bundle> {
    let Value::Json(json) = store.register(key)? else { return None };
    // Each consumer reports once per second, so only a bundle with a limit is parsed and hashed.
    if !json.contains("max_failures") {
        return None;
    }
    Bundle::parse(json).filter(|bundle| bundle.options.max_failures.is_some())
}

/// Returns the `rejected_version` of a report that replaces `previous`.
///
/// A consumer reports a rejection only while it has nothing else to report. The rejection must also count while the consumer
/// is stopped, restarts, or is a canary for the next bundle. It ends once the machine has passed that version.
pub(crate) fn remember_rejection(report: &MachineReport, previous: Option<&MachineReport>) -> Option<String> {
    if let Some(version) = rejected_version(report) {
        return Some(version.clone());
    }
    let version = rejected_version(previous?)?;
    let is_installed = report.keys.iter().any(|installed| installed.version.as_ref() == Some(version));
    if report.state == MachineState::Current && is_installed { None } else { Some(version.clone()) }
}

/// Returns the version that a machine has rejected last. A node of 0.4.0 does not set `rejected_version`.
pub(crate) fn rejected_version(report: &MachineReport) -> Option<&String> {
    if report.state == MachineState::Rejected {
        report.failed_version.as_ref()
    } else {
        report.rejected_version.as_ref()
    }
}

/// Returns the number of places that `deploy resume` has freed.
pub(super) fn freed_places(key: &Key, version: &str, store: &Store) -> usize {
    let Some(Value::Json(count)) = store.register(&freed_register(key, version)) else { return 0 };
    count.parse::<u32>().unwrap_or(0) as usize
}

fn freed_register(key: &Key, version: &str) -> Key {
    lifted_register(key, &format!("{version}:places"))
}

pub(super) fn is_lifted(key: &Key, version: &str, store: &Store) -> bool {
    store.register(&lifted_register(key, version)).is_some()
}

fn lifted_register(key: &Key, version: &str) -> Key {
    let key_hash = hash::part(key.as_str(), &[]);
    Family::LiftedHalt.key(format!("{key_hash:x}:{version}"))
}
