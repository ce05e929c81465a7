//! The membership facts on which rollouts depend: which participants run, and whether this node is cut off.

use rumormill_core::engine::Engine;
use rumormill_core::id::{Generation, NodeId};
use rumormill_core::membership::{Member, Status};
use rumormill_core::store::Store;

/// A node's connection to the rest of its cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Connectivity {
    /// The node is in contact with another node.
    Connected,
    /// The cluster has no other node.
    Alone,
    /// The cluster has or may have other nodes, but this node is in contact with none.
    CutOff,
}

impl Connectivity {
    /// Determines the connectivity. `had_peers` is the latest result of [`lists_peers`] other than `None`, which the
    /// driver keeps across restarts.
    pub fn of(engine: &Engine<Store>, had_peers: Option<bool>) -> Self {
        if is_connected(engine) {
            return Self::Connected;
        }
        let expects_peers = lists_peers(engine).or(had_peers).unwrap_or_else(|| engine.has_unanswered_seed());
        if expects_peers || engine.is_outbound_only() { Self::CutOff } else { Self::Alone }
    }
}

/// Returns `true` if the node knows another node that has not left, and `false` if all have left. Returns `None` if it
/// knows none, as after a restart.
pub fn lists_peers(engine: &Engine<Store>) -> Option<bool> {
    let mut peers = other_nodes(engine).chain(engine.purged_members()).peekable();
    peers.peek()?;
    Some(peers.any(|member| member.status != Status::Left))
}

/// Returns the generation of `node`, unless it is suspected, is down, has left or is unknown.
pub fn running_generation(engine: &Engine<Store>, node: &NodeId) -> Option<Generation> {
    let member = engine.members().member(node)?;
    // A node that is cut off keeps outdated records of the members that it does not probe itself.
    let is_record_current = node == engine.id() || is_connected(engine);
    if is_record_current && member.status != Status::Suspect && member.status.is_active() {
        Some(member.generation)
    } else {
        None
    }
}

/// The inventory calls this for each machine, so a site looks only at its links, and not at all members.
fn is_connected(engine: &Engine<Store>) -> bool {
    let mut linked = engine.linked_members().filter(|member| is_other_node(member, engine));
    if linked.any(|member| member.status.is_active()) {
        return true;
    }
    // An outbound-only node probes only its hubs, and only they probe it.
    !engine.is_outbound_only()
        && other_nodes(engine).any(|member| member.status.is_active() && !member.is_outbound_only())
}

fn is_other_node(member: &Member, engine: &Engine<Store>) -> bool {
    member.id != *engine.id() && !member.is_browser_client()
}

fn other_nodes(engine: &Engine<Store>) -> impl Iterator<Item = &Member> {
    engine.members().iter().filter(|member| is_other_node(member, engine))
}
