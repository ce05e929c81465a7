//! The data of a node's membership. The rules that change it are in the modules that import this one.

use super::detector::Detector;
use super::inactive::InactiveMembers;
use super::list::Members;
use super::member::Member;
use super::own_metadata::OwnMetadata;
use super::redial::Redials;
use crate::id::{Incarnation, NodeId};
use crate::ordered::{Map, Set};
use crate::time::{Duration, Instant};

/// A node's membership state. The list includes the node itself.
#[derive(Debug, Clone)]
pub(crate) struct Membership {
    pub(super) own_id: NodeId,
    pub(super) list: Members,
    pub(crate) detector: Detector,
    pub(super) inactive: InactiveMembers,
    pub(crate) redials: Redials,
    pub(super) death_reports: DeathReports,
    pub(super) absent: AbsentMembers,
    pub(super) refused_dials: RefusedDials,
    pub(crate) metadata: OwnMetadata,
    /// The incarnation with which this node refuted another node's claim to its name.
    pub(super) name_claim_refuted_with: Option<Incarnation>,
    pub(super) last_status_request_target: Option<NodeId>,
}

impl Membership {
    /// Returns the member list.
    pub(crate) fn list(&self) -> &Members {
        &self.list
    }

    /// Returns this node's record.
    pub(crate) fn own(&self) -> &Member {
        self.list.member(&self.own_id).expect("a node is always in its own list")
    }

    /// Returns how long the member has been inactive, or zero if it is active.
    pub(crate) fn inactive_for(&self, id: &NodeId, now: Instant) -> Duration {
        self.inactive.inactive_for(id, now)
    }
}

/// When each absent member was first missed, and when this node next dials them.
#[derive(Debug, Clone, Default)]
pub(super) struct AbsentMembers {
    pub(super) absent_since: Map<NodeId, Instant>,
    /// The position of the next member among those that take turns.
    pub(super) next_turn: usize,
    pub(super) next_dial_at: Option<Instant>,
}

/// State for verifying reports that members are down.
#[derive(Debug, Clone, Default)]
pub(super) struct DeathReports {
    /// When each reported member was probed, and the reported record until the probe is resolved.
    pub(super) verification_probes: Map<NodeId, (Instant, Option<Member>)>,
    /// When each member that was down or had left became active again.
    pub(super) revived_at: Map<NodeId, Instant>,
    /// Members that this node marked as down while it was partitioned, and that may be alive.
    pub(super) marked_down_while_partitioned: Set<NodeId>,
}

/// For each member that refuses connections, the time of the first refusal and the time of the next dial.
#[derive(Debug, Clone, Default)]
pub(super) struct RefusedDials(pub(super) Map<NodeId, (Instant, Instant)>);
