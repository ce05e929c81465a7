//! Stops the spread of a bundle that too many machines have rejected.
//!
//! No node decides or records a halt. Each derives it from the reports in its own store, so a halt needs no leader, and holds
//! on both sides of a partition that have seen the rejections.

use super::inventory::Inventory;
use super::leaf_table::LeafTable;
use super::marks::Marks;
use super::registers::StoredReport;
use super::roles::{Pool, held_place, is_installed, rejected_version};
use crate::fleet::spread::{StartOrder, position_ppm};
use crate::keys::fleet::bundle::Bundle;
use rumormill_api::inventory::{HaltView, MachineState};
use rumormill_api::reports::{Evidence, MachineReport};
use rumormill_core::sort::sort;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, NodeId, Store};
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

impl Inventory<'_> {
    /// Returns the halt of a bundle of `key`, or `None` if machines may start their trials.
    pub(crate) fn halt(&self, key: &Key, bundle: &Bundle) -> Option<Halt> {
        let limit = bundle.options.max_failures?.get();
        if self.is_limit_removed(key, bundle) {
            return None;
        }
        let mut rejected_at_us = Vec::new();
        let mut nodes = BTreeSet::new();
        let mut rejections = 0;
        for (stored, _, similar) in self.counted_reports_of(key) {
            if counts_towards_halt(&stored.report, &bundle.version) {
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

    /// Returns `true` if `deploy resume` has lifted a halt of the bundle.
    pub(super) fn is_limit_removed(&self, key: &Key, bundle: &Bundle) -> bool {
        let marks = Marks { key, version: &bundle.version };
        bundle.options.max_failures.is_some() && marks.is_lifted(self.engine.state())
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

/// Adds the halt and the machine's position in the spread to the evidence for the report in `register`.
pub(crate) fn add_spread_evidence(
    evidence: &mut Evidence,
    register: &Key,
    key: &Key,
    engine: &Engine<Store>,
    leaf_table: &LeafTable,
) {
    let Some(bundle) = limited_bundle(key, engine.state()) else { return };
    let inventory = Inventory::read(engine, leaf_table);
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
    let has_passed = report.state == MachineState::Current && is_installed(report, version);
    if has_passed { None } else { Some(version.clone()) }
}

/// Returns `true` if the machine has failed with this version. If it took its place while it was unhealthy, only a later failure
/// of its healthy service is evidence against the version.
fn counts_towards_halt(report: &MachineReport, version: &str) -> bool {
    let has_failed = rejected_version(report).is_some_and(|rejected| rejected == version);
    let was_unhealthy = held_place(report, version).is_some_and(|place| place.pool == Pool::Spare);
    has_failed && (!was_unhealthy || report.has_broken_service)
}
