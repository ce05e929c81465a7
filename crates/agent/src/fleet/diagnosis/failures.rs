//! Relates the failures of one service to the times of rollouts and changes.

use crate::history::timeline::ChangeSummary;
use rumormill_api::{IncidentView, NOT_CHECKED};
use rumormill_core::{NodeId, service_name};
use rumormill_rollout::{Cause, Stage, Status};

/// Maximum time from a change to a failure that it explains.
const EFFECT_DELAY_US_MAX: u64 = 15 * 60_000_000;

/// Maximum time from the end of a rollout to a failure that it explains: three default check intervals.
const DETECTION_DELAY_US_MAX: u64 = 30_000_000;

/// Time within which a write reaches a connected node. The report of a failure can overtake it by as much.
const GOSSIP_DELAY_US_MAX: u64 = 5_000_000;

/// The open and resolved failures of a service's instances on running nodes.
pub(super) struct Failures<'a>(Vec<Failure<'a>>);

struct Failure<'a> {
    incident: &'a IncidentView,
    /// When the instance's node last returned from a crash, a leave or a partition. Zero if it never was absent.
    node_returned_at_us: u64,
}

impl<'a> Failures<'a> {
    pub(super) fn new(service: &str, incidents: &'a [IncidentView]) -> Self {
        let mut failures = Vec::new();
        for incident in incidents {
            // A failure that has ended within one round has only the ID of its instance.
            let Some(name) = incident.service_name.as_ref().or(incident.service.as_ref()) else { continue };
            if !service_name::is_same(name, service) || incident.maintenance || incident.reason == NOT_CHECKED
            {
                continue;
            }
            let absences =
                incidents.iter().filter(|other| other.node == incident.node && other.service.is_none());
            let node_returned_at_us = absences.filter_map(|absence| absence.until_us).max().unwrap_or(0);
            failures.push(Failure { incident, node_returned_at_us });
        }
        Self(failures)
    }

    /// Removes the failures that an uncommitted rollout explains. Returns `true` if one of them is open.
    /// `overwritten_at_us` is the time of the first recorded write after its start.
    pub(super) fn attribute_to_rollout(&mut self, status: &Status, overwritten_at_us: Option<u64>) -> bool {
        if status.stage() == Stage::Committed {
            return false;
        }
        let mut ends_at_us = u64::MAX;
        if let Some(failure) = &status.failure {
            ends_at_us = failure.at.as_micros().saturating_add(DETECTION_DELAY_US_MAX);
        }
        // A later write is the better explanation of a failure that follows it.
        if let Some(current) = status.current.filter(|current| current.stamp > status.plan.base.stamp) {
            ends_at_us = ends_at_us.min(current.stamp.0);
        }
        ends_at_us = ends_at_us.min(overwritten_at_us.unwrap_or(u64::MAX));
        let period = status.plan.id.stamp.0..=ends_at_us;
        let failed_node = match &status.failure {
            Some(failure) if failure.cause != Cause::Deadline => failure.node.as_ref(),
            _ => None,
        };
        let mut explains_open_failure = false;
        self.0.retain(|Failure { incident, .. }| {
            let was_staged =
                status.reports.contains_key(&incident.node) || failed_node == Some(&incident.node);
            let is_explained = was_staged && period.contains(&incident.since_us);
            explains_open_failure |= is_explained && incident.until_us.is_none();
            !is_explained
        });
        explains_open_failure
    }

    /// Returns `true` if the service fails on a node.
    pub(super) fn is_open_on(&self, node: &NodeId) -> bool {
        self.0.iter().any(|Failure { incident, .. }| incident.node == *node && incident.until_us.is_none())
    }

    /// Returns the number of open failures that began soon after a change, if the service is now worse than it was then.
    /// A fix therefore has no count, although instances may fail after it. Only the nodes that `is_exposed` selects count.
    pub(super) fn count_if_worse_after(
        &self,
        change: &ChangeSummary<'_>,
        is_exposed: impl Fn(&NodeId) -> bool,
    ) -> Option<usize> {
        let has_arrived_promptly = change.arrived_at_us.abs_diff(change.written_at_us) <= GOSSIP_DELAY_US_MAX;
        let changed_at_us = if has_arrived_promptly {
            change.written_at_us.min(change.arrived_at_us)
        } else {
            change.arrived_at_us
        };
        let mut open_then = 0;
        let mut open_now = 0;
        let mut begun_after = 0;
        for Failure { incident, node_returned_at_us } in &self.0 {
            if !is_exposed(&incident.node) {
                continue;
            }
            let is_open = incident.until_us.is_none();
            open_now += usize::from(is_open);
            let Some(delay_us) = incident.since_us.checked_sub(changed_at_us) else {
                open_then += usize::from(incident.until_us.is_none_or(|until_us| until_us > changed_at_us));
                continue;
            };
            // An instance that appears unhealthy is new only if both nodes were connected throughout.
            let was_observed = has_arrived_promptly && *node_returned_at_us < changed_at_us;
            let has_known_start = !incident.began_earlier || was_observed;
            begun_after += usize::from(is_open && has_known_start && delay_us <= EFFECT_DELAY_US_MAX);
        }
        let is_worse = open_now > open_then && begun_after >= open_then.max(1);
        is_worse.then_some(begun_after)
    }
}
