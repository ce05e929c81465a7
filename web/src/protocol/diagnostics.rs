//! Types and queries for the node inspector: a node's timers, and its status in other nodes' member lists.

use rumormill_core::{Engine, Instant, NodeId, Status, Store};
use rumormill_sim::{NodeView, Sim};
use serde::{Deserialize, Serialize};

/// Maximum number of pending probes, and separately of suspicions, that the node inspector lists.
pub const LINES_MAX: usize = 12;

/// Maximum number of node names listed in each `StatusGroup`.
pub const NAMES_MAX: usize = 8;

/// Why a node lacks a write.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    pub reason: Reason,
    /// A sentence that tells the user why the node lacks the write.
    pub because: String,
    /// A sentence that describes how the write will arrive.
    pub next: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Reason {
    Down,
    Paused,
    /// No running node has the write.
    NoHolder,
    /// The write is in flight to the node.
    InFlightToNode,
    /// A network partition separates the node from all nodes that have the write.
    Cut,
    /// A node has queued the write for this node, but is rate limited.
    Throttled,
    Lost,
    /// The peer that should forward the missing write has no connection to this node yet.
    NoLink,
    /// The peer that should forward the missing write to this node has not received that write either.
    Upstream,
    /// The node handles each message late, because a processing delay was injected into it.
    Slow,
    /// No message with the missing write is in flight to the node, and no more specific cause was found.
    NoMessage,
}

/// A node's gossip round, probe and suspicion timers. Times are measured on that node's clock, which may be
/// skewed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Timers {
    /// Microseconds until the node's next gossip round.
    pub round_us: u64,
    /// The probe timeout multiplier, which rises if the node considers itself slow. The normal value is 1.
    pub timeout_factor: u32,
    /// Pending probes, oldest first; at most [`LINES_MAX`].
    pub probes: Vec<ProbeLine>,
    /// The number of pending probes that did not fit in `probes`.
    pub probes_omitted: u32,
    /// The members that this node suspects of having failed, earliest timeout first; at most [`LINES_MAX`].
    pub suspicions: Vec<SuspicionLine>,
    /// The number of suspicions that did not fit in `suspicions`.
    pub suspicions_omitted: u32,
}

/// A member with a pending probe.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeLine {
    pub id: NodeId,
    /// Time since the probe was sent.
    pub since_us: u64,
    /// Time until the probe times out.
    pub left_us: u64,
    /// The number of peers that were requested to probe this member indirectly.
    pub helpers: u32,
}

/// A member that the inspected node suspects of having failed.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SuspicionLine {
    pub id: NodeId,
    /// Microseconds that the member has left to refute the suspicion.
    pub left_us: u64,
    /// The number of other nodes that have confirmed the suspicion.
    pub confirmations: u32,
}

/// A group of nodes whose member lists all show the same status for one member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatusGroup {
    /// The status that these nodes report for the member; `None` if they do not know the member.
    pub status: Option<Status>,
    /// The number of nodes in the group.
    pub count: u32,
    /// The names of up to [`NAMES_MAX`] of the nodes in this group.
    pub names: Vec<NodeId>,
}

/// Returns a node's timers.
pub(crate) fn timers(engine: &Engine<Store>, now: Instant) -> Timers {
    let mut probes: Vec<ProbeLine> = engine
        .pending_probes()
        .map(|probes| ProbeLine {
            id: probes.id.clone(),
            since_us: now.since(probes.since).as_micros(),
            left_us: probes.suspected_at.since(now).as_micros(),
            helpers: u32::from(probes.helpers),
        })
        .collect();
    rumormill_core::sort::sort_by(&mut probes, |a, b| b.since_us.cmp(&a.since_us));
    let mut suspicions: Vec<SuspicionLine> = engine
        .suspicions()
        .map(|suspicion| SuspicionLine {
            id: suspicion.id.clone(),
            left_us: suspicion.ends_at.since(now).as_micros(),
            confirmations: suspicion.confirmations,
        })
        .collect();
    rumormill_core::sort::sort_by(&mut suspicions, |a, b| a.left_us.cmp(&b.left_us));
    Timers {
        round_us: engine.next_round().since(now).as_micros(),
        timeout_factor: u32::from(engine.local_health()) + 1,
        probes_omitted: cut(&mut probes),
        probes,
        suspicions_omitted: cut(&mut suspicions),
        suspicions,
    }
}

/// Groups the other running nodes by the membership status that they report for the node in `view`.
pub(crate) fn peer_views(sim: &Sim, view: &NodeView<'_>) -> Vec<StatusGroup> {
    let believers = sim.iter().filter(|other| other.index != view.index);
    group_by_status(believers.filter_map(|other| Some((other.id, other.engine?.members().status(view.id)))))
}

/// Groups nodes by the status that they report for one member, largest group first.
pub(crate) fn group_by_status<'a>(
    member_statuses: impl Iterator<Item = (&'a NodeId, Option<Status>)>,
) -> Vec<StatusGroup> {
    let mut peer_views: Vec<StatusGroup> = Vec::new();
    for (who, status) in member_statuses {
        let at = peer_views.iter().position(|peer_view| peer_view.status == status).unwrap_or_else(|| {
            peer_views.push(StatusGroup { status, count: 0, names: Vec::new() });
            peer_views.len() - 1
        });
        peer_views[at].count += 1;
        if peer_views[at].names.len() < NAMES_MAX {
            peer_views[at].names.push(who.clone());
        }
    }
    rumormill_core::sort::sort_by(&mut peer_views, |a, b| b.count.cmp(&a.count));
    peer_views
}

/// Truncates `lines` to `LINES_MAX` items and returns the number removed.
fn cut<T>(lines: &mut Vec<T>) -> u32 {
    let unseen = lines.len().saturating_sub(LINES_MAX) as u32;
    lines.truncate(LINES_MAX);
    unseen
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn opinions_are_counted_with_limited_names() {
        let names: Vec<NodeId> = (0..20).map(|n| NodeId::new(&format!("n{n:02}")).expect("valid")).collect();
        let status = |at: usize| match at {
            3 => None,
            4 | 5 => Some(Status::Suspect),
            _ => Some(Status::Alive),
        };
        let peer_views = group_by_status(names.iter().enumerate().map(|(at, name)| (name, status(at))));
        let counts: Vec<_> = peer_views.iter().map(|is| (is.status, is.count, is.names.len())).collect();
        let expected = [(Some(Status::Alive), 17, NAMES_MAX), (Some(Status::Suspect), 2, 2), (None, 1, 1)];
        assert_eq!(counts, expected);
    }
}
