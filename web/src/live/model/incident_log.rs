//! The incidents that nodes have recorded, including before the dashboard was opened.
//!
//! The connected node has no record of the time before it started, or of its own outages. The two other
//! members with the longest uptime fill these gaps.

use crate::format::{age, at_least, natural_order, untimed};
pub use crate::live::model::incidents::Incident;
use crate::live::model::incidents::{self, NODE_LOST, is_absence_of, is_instant, is_ongoing};
use crate::live::model::labels::Severity;
use rumormill_api::ExtendedIncident;
use rumormill_core::{NodeId, sort::sort_by};

/// Maximum number of closed incidents that are kept after nodes stop reporting them.
const CLOSED_MAX: usize = 512;

/// Incidents that start within this many microseconds of the first are listed as one episode. A health check
/// can fail before the failure detector has marked the node that caused the failure.
const EPISODE_US: u64 = 15_000_000;

/// The role of a node that is queried for its incidents.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Source {
    /// The node to which the dashboard is connected.
    Connected,
    /// The member with the longest uptime, other than the connected node.
    Oldest,
    /// The other member with the second-longest uptime. It has recorded the outages of `Oldest`.
    SecondOldest,
}

impl Incident {
    /// Returns `true` if the incident is ongoing and needs attention. A member that left gracefully needs none.
    pub fn is_open(&self) -> bool {
        is_ongoing(&self.view) && self.view.state != "left"
    }

    /// Returns the ID of the affected instance, or `None` if the incident concerns a node or the cluster.
    pub fn instance(&self) -> Option<&str> {
        self.view.service.as_deref().filter(|_| self.view.state != "merged")
    }

    /// Returns the severity and the name of the event that began the incident.
    pub fn event(&self) -> (Severity, &'static str) {
        match (self.instance(), self.view.state.as_str()) {
            (_, "merged") => (Severity::Critical, "Clusters merged"),
            (Some(_), "degraded") => (Severity::Warning, "Instance degraded"),
            (Some(_), _) => (Severity::Critical, "Instance down"),
            (None, "left") => (Severity::Info, "Node left"),
            (None, _) if is_instant(&self.view) => (Severity::Warning, "Node restarted"),
            (None, "suspect") => (Severity::Warning, "Node suspected"),
            (None, _) => (Severity::Critical, "Node down"),
        }
    }

    /// Formats the duration. Returns an empty string if the incident has none.
    pub fn duration(&self, now_us: u64) -> String {
        let ms = self.view.until_us.unwrap_or(now_us).saturating_sub(self.view.since_us) / 1_000;
        match self.view.began_earlier {
            _ if is_instant(&self.view) || (is_ongoing(&self.view) && !self.is_open()) => String::new(),
            true => at_least(ms),
            false => age(ms),
        }
    }

    /// Returns the last connection error or check output, or an empty string.
    pub fn reason(&self) -> &str {
        untimed(&self.view.reason)
    }

    /// Describes how the incident ended. Returns an empty string while it is ongoing.
    pub fn outcome(&self) -> &str {
        match self.view.then.as_deref().filter(|_| !is_instant(&self.view)) {
            None => "",
            Some("alive" | "up") => "recovered",
            Some("restarted") => "node restarted",
            Some("left") => "node left or was forgotten",
            Some("withdrawn") => "deregistered",
            Some(NODE_LOST) => "node became unreachable",
            Some("down") => "became down",
            Some("degraded") => "became degraded",
            Some(other) => other,
        }
    }
}

/// The incidents from all sources.
#[derive(Debug, Clone, Default)]
pub struct IncidentLog {
    /// The latest response of each [`Source`].
    responses: [Option<Vec<Incident>>; 3],
    /// The deduplicated incidents, in the order of `sorted`. A closed incident is kept even if the node that
    /// recorded it restarts or is no longer queried.
    pub all: Vec<Incident>,
}

impl IncidentLog {
    /// Stores the incidents that `witness` has recorded.
    pub fn record(&mut self, source: Source, witness: NodeId, incidents: Vec<ExtendedIncident>) {
        let incident = |it: ExtendedIncident| Incident {
            view: it.base,
            witness: witness.clone(),
            affected: it.extension.affected,
        };
        let response = Some(incidents.into_iter().map(incident).collect());
        if self.responses[source as usize] == response {
            return;
        }
        self.responses[source as usize] = response;
        let Some(own) = &self.responses[0] else { return };
        let all = self.responses.iter().flatten().flatten().chain(self.closed().take(CLOSED_MAX));
        self.all = sorted(incidents::distinct(all, own).into_iter().cloned().collect());
    }

    /// Returns the data that remains valid after a switch to another node: the closed incidents.
    pub fn for_another_node(&self) -> Self {
        Self { all: self.closed().cloned().collect(), ..Self::default() }
    }

    /// Returns `true` if the connected node has reported its incidents.
    pub fn is_loaded(&self) -> bool {
        self.responses[0].is_some()
    }

    pub fn open(&self) -> impl Iterator<Item = &Incident> {
        self.all.iter().filter(|incident| incident.is_open())
    }

    /// Returns the ongoing incident of a member that is suspected, down or has left.
    pub fn of_member(&self, id: &NodeId) -> Option<&Incident> {
        self.all.iter().find(|incident| is_absence_of(&incident.view, id))
    }

    fn closed(&self) -> impl Iterator<Item = &Incident> {
        self.all.iter().filter(|incident| !is_ongoing(&incident.view))
    }
}

/// Sorts incidents so that causes precede their effects. The open incidents come first as one episode, followed
/// by the other episodes, newest first. In an episode, nodes precede instances, and each part is oldest first.
fn sorted(mut incidents: Vec<Incident>) -> Vec<Incident> {
    sort_by(&mut incidents, |a, b| a.view.since_us.cmp(&b.view.since_us));
    let mut start_us = None;
    let mut with_episode = |incident: Incident| {
        if incident.is_open() {
            return (u64::MAX, incident);
        }
        start_us.take_if(|start_us| incident.view.since_us > *start_us + EPISODE_US);
        (*start_us.get_or_insert(incident.view.since_us), incident)
    };
    let mut episodes: Vec<(u64, Incident)> = incidents.into_iter().map(&mut with_episode).collect();
    sort_by(&mut episodes, |(a_episode, a), (b_episode, b)| {
        let key = |it: &Incident| (it.instance().is_some(), it.view.since_us);
        b_episode
            .cmp(a_episode)
            .then(key(a).cmp(&key(b)))
            .then_with(|| natural_order(a.view.node.as_str(), b.view.node.as_str()))
    });
    episodes.into_iter().map(|(_, incident)| incident).collect()
}

#[cfg(test)]
#[path = "incident_log_tests.rs"]
mod tests;
