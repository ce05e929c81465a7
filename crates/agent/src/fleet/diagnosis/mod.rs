//! Selects the rollouts and key changes that may explain the failures of a service.
//!
//! A wrong suggestion can turn a small failure into an outage, so a change needs two kinds of evidence. Its key must belong to
//! the service, and the service must have become worse after it. An instance that fails with a staged value counts only
//! against its rollout, and one that is down with its node counts against nothing. A failure counts against a bundle only if its
//! machine runs that bundle without a hand edit.

mod failures;
mod machines;

use crate::fleet::deploy::inventory::Inventory;
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::fleet::rollouts::consumed::ConsumedKeys;
use crate::fleet::rollouts::view;
use crate::history::state::HistoryState;
use crate::history::timeline::{self, ChangeSummary};
use failures::Failures;
use machines::{Exposure, describe_edits};
use rumormill_api::IncidentView;
use rumormill_api::history::{Candidate, Diagnosis, VersionState};
use rumormill_core::sort::sort_by;
use rumormill_core::{Engine, Instant, Store, service_name};
use rumormill_rollout::{LatestChange, Status, planned_keys};
use std::cmp::Reverse;

const CANDIDATES_MAX: usize = 3;

/// The relation between a key and a service. The strongest sorts first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Evidence {
    Consumed,
    Named,
}

struct RelatedChange<'a> {
    change: ChangeSummary<'a>,
    evidence: Evidence,
    /// Number of open failures that began after the change.
    failure_count: usize,
    /// Number of nodes on which the service is healthy with this bundle.
    healthy_count: usize,
}

pub(crate) fn diagnose(
    service: &str,
    incidents: &[IncidentView],
    history: Option<&HistoryState>,
    engine: &Engine<Store>,
    leaf_table: &LeafTable,
    now: Instant,
) -> Diagnosis {
    let store = engine.state();
    let mut diagnosis = Diagnosis::default();
    let mut failures = Failures::new(service, incidents);
    let inventory = Inventory::read(engine, leaf_table);
    diagnosis.edits = describe_edits(service, &failures, &inventory);
    for status in planned_keys(store, "").iter().filter_map(|key| Status::read(store, key)) {
        let plan = &status.plan;
        if !service_name::is_same(&plan.service, service) {
            continue;
        }
        let overwritten_at_us =
            history.and_then(|history| timeline::first_write_after(history, &plan.key, plan.id.stamp.0));
        if failures.attribute_to_rollout(&status, overwritten_at_us) {
            diagnosis.rollouts.push(view::rollout_without_value(&status, engine, now));
        }
    }

    let Some(history) = history else { return diagnosis };
    diagnosis.enabled = true;
    let related = related_changes(service, &failures, &inventory, history, store);
    let candidates = related.iter().filter_map(|related| to_candidate(related, service, history, store, now));
    diagnosis.candidates.extend(candidates.take(CANDIDATES_MAX));
    diagnosis
}

/// Returns the changes with evidence, the most likely first.
fn related_changes<'a>(
    service: &str,
    failures: &Failures<'_>,
    inventory: &Inventory<'_>,
    history: &'a HistoryState,
    store: &Store,
) -> Vec<RelatedChange<'a>> {
    let consumed = ConsumedKeys::read(service, store);
    let mut related = Vec::new();
    for change in timeline::latest_changes(history, store) {
        let key = change.key.as_str();
        let evidence = if consumed.contains(key) {
            Evidence::Consumed
        } else if key.split('/').any(|segment| service_name::is_same(segment, service)) {
            Evidence::Named
        } else {
            continue;
        };
        let exposure = Exposure::read(change.key, inventory, store);
        if let Some(failure_count) = failures.count_if_worse_after(&change, |node| exposure.includes(node)) {
            let healthy_count = exposure.count_healthy(service, inventory);
            related.push(RelatedChange { change, evidence, failure_count, healthy_count });
        }
    }
    // New keys come last, because a service can create them by the thousand.
    let rank = |RelatedChange { change, evidence, failure_count, .. }: &RelatedChange<'a>| {
        (*evidence, change.is_creation, Reverse(*failure_count), Reverse(change.arrived_at_us), change.key)
    };
    sort_by(&mut related, |a, b| rank(a).cmp(&rank(b)));
    related
}

/// Returns `None` if the change is no longer what a rollback of its key would undo.
fn to_candidate(
    related: &RelatedChange<'_>,
    service: &str,
    history: &HistoryState,
    store: &Store,
    now: Instant,
) -> Option<Candidate> {
    let key = related.change.key;
    if LatestChange::of(key, store, now) != LatestChange::Write {
        return None;
    }
    let mut versions = timeline::key_versions(history, store, key, related.change.repeat_count + 1);
    let is_in_effect = versions.first()?.state == VersionState::Current;
    let version = versions.pop()?;
    if !is_in_effect || version.at_us != related.change.written_at_us {
        return None;
    }
    let (evidence, relation) = match related.evidence {
        Evidence::Consumed => ("consumed", format!("{service} consumes this key")),
        Evidence::Named => ("named", format!("The key is named after {service}")),
    };
    let count = related.failure_count;
    let instances = if count == 1 { "instance" } else { "instances" };
    let mut candidate = Candidate::default();
    candidate.change = version;
    candidate.evidence = evidence.to_owned();
    candidate.detail = format!("{relation}, and {count} {instances} failed after the change.");
    match related.healthy_count {
        0 => {}
        1 => candidate.detail += " 1 machine is healthy with this bundle.",
        count => candidate.detail += &format!(" {count} machines are healthy with this bundle."),
    }
    Some(candidate)
}
