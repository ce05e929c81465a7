//! The incidents that nodes have recorded, including before the dashboard was opened.
//!
//! The connected node has no record of the time before it started, or of its own outages. The two other
//! members with the longest uptime fill these gaps. Members that were unreachable supply the other side of a partition.

use crate::live::model::sources::incidents::{self, is_absence_of, is_ongoing};
use rumormill_api::IncidentView;
use rumormill_api::causes::Record;
use rumormill_api::incidents::KEPT_MAX;
use rumormill_core::{NodeId, sort::sort_by};

/// Maximum number of closed incidents that are kept after nodes stop reporting them.
const CLOSED_MAX: usize = 512;

/// Number of recent outages for which a member that has returned is queried.
const RETURNED_MAX: usize = 4;

/// The role of a node that is queried for its incidents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The node to which the dashboard is connected.
    Connected,
    /// The member with the longest uptime, other than the connected node.
    Oldest,
    /// The other member with the second-longest uptime. It has recorded the outages of `Oldest`.
    SecondOldest,
    /// A member that the connected node could not reach for a time. Only its reconnections are used.
    Returned,
}

/// The incidents from all sources.
#[derive(Debug, Clone, Default)]
pub struct IncidentLog {
    /// The latest response of each [`Source`] except `Returned`.
    responses: [Option<Vec<Record>>; 3],
    /// The deduplicated incidents, newest first. A closed incident is kept even if the node that
    /// recorded it restarts or is no longer queried.
    pub all: Vec<Record>,
    /// The reconnections that any source has recorded, newest first.
    pub reconnections: Vec<Record>,
}

impl IncidentLog {
    /// Stores the incidents that `witness` has recorded.
    pub fn record(&mut self, source: Source, witness: NodeId, incidents: Vec<IncidentView>) {
        let records: Vec<_> =
            incidents.into_iter().map(|incident| Record::new(incident, witness.clone())).collect();
        for record in records.iter().filter(|record| record.is_reconnection()) {
            if !self.reconnections.contains(record) {
                self.reconnections.push(record.clone());
            }
        }
        sort_newest_first(&mut self.reconnections);
        self.reconnections.truncate(CLOSED_MAX);
        if source == Source::Returned {
            return;
        }
        let response = Some(records);
        if self.responses[source as usize] == response {
            return;
        }
        self.responses[source as usize] = response;
        let Some(own) = &self.responses[0] else { return };
        let all = self.responses.iter().flatten().flatten().chain(self.closed().take(CLOSED_MAX));
        self.all = incidents::distinct(all, own).into_iter().cloned().collect();
        sort_newest_first(&mut self.all);
    }

    /// Returns the data that remains valid after a switch to another node: the closed incidents.
    pub fn for_another_node(&self) -> Self {
        Self {
            all: self.closed().cloned().collect(),
            reconnections: self.reconnections.clone(),
            ..Self::default()
        }
    }

    /// Returns `true` if the connected node has reported its incidents.
    pub fn is_loaded(&self) -> bool {
        self.responses[0].is_some()
    }

    /// Returns the time before which the connected node may have evicted records, or `None` if it has not reported any.
    pub fn evicted_until_us(&self) -> Option<u64> {
        let own = self.responses[0].as_ref()?;
        if own.len() < KEPT_MAX {
            return Some(0);
        }
        let closed = own.iter().find(|record| !is_ongoing(&record.view));
        closed.or(own.first()).map(|record| record.view.since_us)
    }

    /// Returns, for each of the latest outages that the connected node recorded, the first of `members` that it lost.
    pub fn reconnected_members(&self, members: &[&NodeId]) -> Vec<NodeId> {
        let mut returned = Vec::new();
        let mut previous_end_us = None;
        for Record { view, .. } in
            self.responses[0].iter().flatten().filter(|record| record.is_lost_contact())
        {
            if Some(view.since_us) > previous_end_us && members.contains(&&view.node) {
                returned.push(view.node.clone());
                previous_end_us = view.until_us;
            }
        }
        returned.split_off(returned.len().saturating_sub(RETURNED_MAX))
    }

    /// Returns the ongoing incident of a member that is suspected, down or has left.
    pub fn of_member(&self, id: &NodeId) -> Option<&Record> {
        self.all.iter().find(|incident| is_absence_of(&incident.view, id))
    }

    fn closed(&self) -> impl Iterator<Item = &Record> {
        self.all.iter().filter(|incident| !is_ongoing(&incident.view))
    }
}

fn sort_newest_first(records: &mut [Record]) {
    sort_by(records, |a, b| b.view.since_us.cmp(&a.view.since_us));
}

#[cfg(test)]
#[path = "incident_log_tests.rs"]
mod tests;
