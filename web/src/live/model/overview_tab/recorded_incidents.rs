//! Selects the incidents that a recording of Live carries, so that Replay lists what Live did.

use crate::live::model::labels::Severity;
use crate::live::model::overview_tab::summary::groups;
use crate::live::model::state::View;
use crate::live::model::values::shown_key;
use crate::protocol::recording_summary::Incident;
use rumormill_api::causes::{Cause, Group};
use rumormill_api::rollouts::RolloutState;
use rumormill_core::sort::sort_by;

/// Instances that fail within this many microseconds of the first belong to the start of an incident.
const ONSET_US: u64 = 30_000_000;

/// Returns the incidents that ended after `start_us`, oldest first, or `None` if the node has not reported its incidents.
pub fn since(view: &View, start_us: u64) -> Option<Vec<Incident>> {
    if !view.queries.incidents.is_loaded() {
        return None;
    }
    let lasts = |until_us: Option<u64>| until_us.is_none_or(|until_us| until_us >= start_us);
    let mut incidents = Vec::new();
    let mut add = |since_us: Option<u64>, is_critical: bool, mut text: String| {
        match since_us {
            None => text += " (start not recorded)",
            Some(since_us) if since_us < start_us => text += " (began before the recording)",
            Some(_) => {}
        }
        incidents.push(Incident { at_us: since_us.unwrap_or(start_us).max(start_us), is_critical, text });
    };
    for group in groups(view).iter().filter(|group| lasts(group.until_us) && group.cause != Cause::Rumor) {
        add(position_us(group), group.peak == Severity::Critical, describe(group));
    }
    for incident in view.queries.inventory.incidents.iter().filter(|incident| lasts(incident.until_us)) {
        add(incident.since_us, incident.is_critical, incident.title.clone());
    }
    for rollout in view.queries.rollouts.all() {
        if rollout.state == RolloutState::Failed && rollout.ended_us >= Some(start_us) {
            add(rollout.ended_us, false, format!("Rollout of {} failed", shown_key(&rollout.key)));
        }
    }
    sort_by(&mut incidents, |a, b| a.at_us.cmp(&b.at_us));
    Some(incidents)
}

/// Returns the time at which Replay shows an incident. For a service, the picture must include all instances that failed together.
fn position_us(group: &Group) -> Option<u64> {
    let since_us = group.since_us?;
    if !matches!(group.cause, Cause::Service(_) | Cause::Host(_)) {
        return Some(since_us);
    }
    let starts = group.symptoms.iter().filter_map(|symptom| symptom.since_us);
    let first_recovery_us = group.symptoms.iter().filter_map(|symptom| symptom.until_us).min();
    let limit_us = first_recovery_us.unwrap_or(u64::MAX).min(since_us + ONSET_US);
    starts.filter(|start_us| *start_us <= limit_us).max()
}

fn describe(group: &Group) -> String {
    if group.reason.is_empty() || matches!(group.cause, Cause::Partition(_)) {
        return group.title.clone();
    }
    format!("{}: {}", group.title, group.reason)
}
