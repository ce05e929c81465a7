//! The record of one incident, and its form in the API.

use rumormill_api::IncidentView;
use rumormill_core::{Generation, Health, Instant, NodeId, Status};

#[derive(Debug)]
pub(super) struct Incident {
    pub(super) node: NodeId,
    /// The node's generation when the incident began.
    pub(super) generation: Generation,
    pub(super) subject: Subject,
    pub(super) state: State,
    pub(super) reason: String,
    pub(super) since: Instant,
    /// Whether this node may have missed the start.
    pub(super) began_earlier: bool,
    /// `None` while the incident is open.
    pub(super) end: Option<End>,
    /// For a member, the names of the services that it had when the incident began.
    pub(super) affected: Vec<String>,
    /// For an instance, the name of its service, once that is known.
    pub(super) service_name: Option<String>,
    pub(super) is_maintenance: bool,
    /// The affected services that had no usable instance at some time during the incident.
    pub(super) down_services: Vec<String>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct End {
    pub(super) at: Instant,
    pub(super) next_state: State,
}

/// The part of a node that an incident concerns.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Subject {
    Member,
    /// The service instance with this ID.
    Instance(String),
    /// A merge of two clusters, which the node has detected.
    Merge,
    /// The old data of a held node, which need not be a member.
    Hold,
    Fault(Fault),
}

/// A problem of this node that lasts until its cause has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    /// Commits fail or stall.
    Disk,
    /// The node is a leaf without a hub.
    Uplink,
    /// The node refuses a peer of another cluster.
    Refusal,
    /// Replication makes no progress.
    Stall,
}

/// The state of a subject during an incident, or after it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum State {
    Member(Status),
    Health(Health),
    Fault(Fault),
    Merged,
    Held,
    Released,
    Restarted,
    Maintenance,
    /// The node no longer publishes the instance.
    Withdrawn,
    GoneWithNode,
    /// The member has been removed from the member list.
    Removed,
    Expired,
}

impl Incident {
    pub(super) fn is_open(&self) -> bool {
        self.end.is_none()
    }

    pub(super) fn close(&mut self, next_state: State, now: Instant) {
        self.end = Some(End { at: now, next_state });
    }

    pub(super) fn view(&self) -> IncidentView {
        let state = self.state.as_str().to_owned();
        let mut view = IncidentView::new(self.node.clone(), self.generation, state, self.since.as_micros());
        view.service = self.subject.service().map(str::to_owned);
        view.reason.clone_from(&self.reason);
        view.began_earlier = self.began_earlier;
        view.until_us = self.end.map(|end| end.at.as_micros());
        view.then = self.end.map(|end| end.next_state.as_str().to_owned());
        view.affected.clone_from(&self.affected);
        view.service_name.clone_from(&self.service_name);
        view.maintenance = self.is_maintenance;
        view.down_services.clone_from(&self.down_services);
        view
    }
}

impl Subject {
    /// Returns the field `service` of the API. Clients treat an incident without it as an outage of its node.
    fn service(&self) -> Option<&str> {
        match self {
            Self::Member => None,
            Self::Instance(id) => Some(id),
            Self::Merge => Some("cluster data"),
            Self::Hold => Some("old data"),
            Self::Fault(Fault::Disk) => Some("data directory"),
            Self::Fault(Fault::Uplink) => Some("hub connection"),
            Self::Fault(Fault::Refusal) => Some("other cluster"),
            Self::Fault(Fault::Stall) => Some("missing writes"),
        }
    }
}

impl State {
    fn as_str(self) -> &'static str {
        match self {
            Self::Member(status) => status.as_str(),
            Self::Health(health) => health.as_str(),
            Self::Fault(Fault::Disk) => "disk-fault",
            Self::Fault(Fault::Uplink) => "disconnected",
            Self::Fault(Fault::Refusal) => "refused",
            Self::Fault(Fault::Stall) => "stalled",
            Self::Merged => "merged",
            Self::Held => "held",
            Self::Released => "released",
            Self::Restarted => "restarted",
            Self::Maintenance => "maintenance",
            Self::Withdrawn => "withdrawn",
            Self::GoneWithNode => "gone with its node",
            Self::Removed => "removed",
            Self::Expired => "expired",
        }
    }
}
