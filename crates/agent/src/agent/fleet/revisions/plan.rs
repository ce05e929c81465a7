//! Plans the rollback of a bundle, for `deploy rollback` and for a plain `rollback` without a version.

use super::error::RevisionError;
use super::lineage::{Lineage, NoTarget, Revision, Shortfall, looks_like_bundle};
use crate::agent::Agent;
use crate::fleet::{Bundle, rejected_version, require_chunks};
use crate::history::plan::{RollbackPlan, require_register};
use crate::history::{HistoryError, format_id};
use rumormill_api::inventory::MachineState;
use rumormill_api::revisions::{BundleRollbackView, MachinePath};
use rumormill_core::engine::SyncState;
use rumormill_core::store::Key;
use rumormill_core::{Instant, Store};
use rumormill_rollout::{Connectivity, LatestChange};

/// The write of a rollback, and its description without the rollouts and the hash.
#[derive(Debug, Default)]
pub(crate) struct BundlePlan {
    pub(crate) writes: RollbackPlan,
    pub(crate) view: BundleRollbackView,
}

/// Returns `true` if the value of `key` is a bundle in any format.
pub(crate) fn contains_bundle(key: &Key, store: &Store) -> bool {
    store.register(key).is_some_and(looks_like_bundle)
}

/// Plans `deploy rollback`. `to` is a revision or a version.
pub(crate) fn plan_deploy_rollback(
    key: &Key,
    to: Option<&str>,
    agent: &Agent,
    now: Instant,
) -> Result<BundlePlan, RevisionError> {
    let store = agent.engine.state();
    require_register(key, store)?;
    let mut plan = BundlePlan::default();
    let current = Bundle::read(key, store);
    plan.view.from = current.as_ref().map(|current| current.fields.revision.clone());
    // Rollouts of other values have nothing to do with the key's bundles.
    let latest = if current.is_some() { LatestChange::of(key, store, now) } else { LatestChange::Write };
    if to.is_none() && latest == LatestChange::RunningRollout {
        return Ok(plan);
    }
    let lineage = agent.lineage(key, now)?;
    if !lineage.has_bundle() {
        return Err(RevisionError::NoBundle { key: key.to_string() });
    }
    let target = match to {
        Some(name) => find_revision(name, key, &lineage)?,
        None => {
            let previous = previous_revision(key, &lineage, latest, agent);
            let older_version = previous.as_ref().ok().map(|previous| previous.bundle.version.clone());
            let key = key.to_string();
            match latest {
                LatestChange::StoppedRollout => {
                    return Err(RevisionError::RolloutStopped { key, older_version });
                }
                LatestChange::Repair => return Err(RevisionError::Repaired { key, older_version }),
                _ => previous?,
            }
        }
    };
    let is_current = current.is_some_and(|current| current.version == target.bundle.version);
    // A rollback to the current version only removes a TTL.
    let value = if is_current { store.register(key) } else { target.entry.write.value.as_ref() };
    plan.writes.add_restore_step(store, key, value, Some(target.entry.write.id));
    require_bundle_chunks(&plan.writes, store)?;
    if !plan.writes.steps.is_empty() {
        plan.view.to = Some(lineage.view(target.entry, key, store));
        plan.view.archive = Some(target.bundle.fields.archive.clone());
        plan.view.modified = modified_machines(key, target.bundle, agent);
        plan.view.is_unfinished = lineage.shortfall(&target.bundle.version).is_some();
        plan.view.rejected = rejecting_machines(key, target.bundle, agent);
    }
    Ok(plan)
}

/// Plans a plain rollback of a key that contains a bundle. It has the same target as `deploy rollback`.
pub(crate) fn plan_plain_rollback(
    key: &Key,
    agent: &Agent,
    now: Instant,
) -> Result<RollbackPlan, HistoryError> {
    let store = agent.engine.state();
    let mut plan = RollbackPlan::default();
    let latest = LatestChange::of(key, store, now);
    if latest == LatestChange::RunningRollout {
        return Ok(plan);
    }
    require_register(key, store)?;
    let lineage = agent.lineage(key, now)?;
    let previous = previous_revision(key, &lineage, latest, agent);
    let older_version = previous.as_ref().ok().map(|previous| format_id(previous.entry.write.id));
    let write = match latest {
        LatestChange::StoppedRollout => {
            return Err(HistoryError::RolloutStopped { key: key.to_string(), older_version });
        }
        LatestChange::Repair => return Err(HistoryError::Repaired { key: key.to_string(), older_version }),
        _ => &previous?.entry.write,
    };
    plan.add_restore_step(store, key, write.value.as_ref(), Some(write.id));
    Ok(plan)
}

/// Fails if the node lacks chunks of a bundle that a rollback writes.
pub(crate) fn require_bundle_chunks(plan: &RollbackPlan, store: &Store) -> Result<(), HistoryError> {
    for step in &plan.steps {
        if let Some(value) = &step.value {
            require_chunks(&step.key, value, store)?;
        }
    }
    Ok(())
}

fn previous_revision<'a>(
    key: &Key,
    lineage: &'a Lineage,
    latest: LatestChange,
    agent: &Agent,
) -> Result<Revision<'a>, HistoryError> {
    let unknown = |reason| HistoryError::RevisionUnknown { key: key.to_string(), reason };
    if agent.engine.sync_status().state != SyncState::Synced {
        return Err(unknown("it is missing data"));
    }
    // Other nodes may have rolled back meanwhile, and this later write would override them.
    if agent.fleet.rollouts.connectivity(&agent.engine) == Connectivity::CutOff {
        return Err(unknown("it is cut off from its cluster"));
    }
    if latest == LatestChange::MissingCommit {
        return Err(unknown("it has not received the latest deployment"));
    }
    let current = Bundle::read(key, agent.engine.state());
    let previous = lineage.previous(current.as_ref()).map_err(|cause| match cause {
        NoTarget::Exhausted => HistoryError::NoEarlierRevision { key: key.to_string() },
        NoTarget::Unknown => unknown("earlier writes were missed, purged or evicted, or have expired"),
    })?;
    // Some machines run such a bundle and others its predecessor. A rollback to it would stop again, and leave the others as they are.
    let inventory = agent.inventory();
    let bundle = previous.bundle;
    // The reports show a stall only until the next bundle arrives. They can show a halt that began after its deployment.
    let is_stopped = match current {
        Some(_) => inventory.halt(key, bundle).is_some(),
        None => inventory.is_stopped(key, bundle),
    };
    if is_stopped || lineage.shortfall(&bundle.version) == Some(Shortfall::Stopped) {
        return Err(HistoryError::TargetStopped {
            key: key.to_string(),
            revision: bundle.fields.revision.clone(),
        });
    }
    Ok(previous)
}

fn find_revision<'a>(name: &str, key: &Key, lineage: &'a Lineage) -> Result<Revision<'a>, RevisionError> {
    let found = lineage.find(name);
    let key = key.to_string();
    let revision = name.to_owned();
    let Some(newest) = found.first() else { return Err(RevisionError::NoSuchRevision { key, revision }) };
    if found.iter().any(|other| other.bundle.fields.digest != newest.bundle.fields.digest) {
        let versions = found.iter().map(|other| other.bundle.version.clone()).collect();
        return Err(RevisionError::Ambiguous { key, revision, versions });
    }
    Ok(*newest)
}

fn modified_machines(key: &Key, target: &Bundle, agent: &Agent) -> Vec<MachinePath> {
    let mut paths = Vec::new();
    for machine in agent.inventory().deployment(key).machines {
        // A machine that still has the target does not switch, and keeps its edit.
        if machine.state == MachineState::Modified && machine.version.as_ref() != Some(&target.version) {
            paths.push(machine_path(machine.node, machine.path));
        }
    }
    paths
}

/// Reads the reports themselves, because the inventory shows the rejections of the key's present value only.
fn rejecting_machines(key: &Key, target: &Bundle, agent: &Agent) -> Vec<MachinePath> {
    let mut paths = Vec::new();
    for (stored, _) in agent.inventory().reports_of(key) {
        if rejected_version(&stored.report) == Some(&target.version) {
            paths.push(machine_path(stored.node.to_string(), stored.report.path.clone()));
        }
    }
    paths
}

fn machine_path(node: String, path: String) -> MachinePath {
    let mut machine = MachinePath::default();
    machine.node = node;
    machine.path = path;
    machine
}
