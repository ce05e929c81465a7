//! A held node's knowledge of the newer side.

use super::message::Offer;
use super::registers::{CONTACT_TIMEOUT, HOLD_TTL};
use rumormill_core::{Engine, Generation, Instant, NodeId, Store};

/// The latest refusal of this node's data.
#[derive(Debug)]
pub(super) struct Hold {
    pub(super) peer: NodeId,
    peer_generation: Generation,
    pub(super) epoch_id: u32,
    at: Instant,
    /// The latest contact with a side that had a hub.
    hub_reached_at: Option<Instant>,
}

/// Whether the newer side could serve a held hub's leaves.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NewerHub {
    /// The node is not held, or that side has had no hub.
    Absent,
    Reached,
    /// That side is out of reach now, but leaves may have received its data.
    Lost,
}

impl Hold {
    pub(super) fn new(offer: &Offer, epoch_id: u32, previous: Option<Self>, now: Instant) -> Self {
        let hub_reached_at = match offer.has_hub {
            Some(true) | None => Some(now),
            Some(false) => previous.and_then(|previous| previous.hub_reached_at),
        };
        Self {
            peer: offer.node.clone(),
            peer_generation: offer.generation,
            epoch_id,
            at: now,
            hub_reached_at,
        }
    }

    /// Returns `true` if the peer has not been reached for long, or has restarted and joined this node's cluster.
    pub(super) fn has_ended(&self, engine: &Engine<Store>, now: Instant) -> bool {
        let peer = engine.members().member(&self.peer).filter(|peer| peer.id != *engine.id());
        now >= self.at + HOLD_TTL || peer.is_some_and(|peer| peer.generation > self.peer_generation)
    }

    pub(super) fn newer_hub(&self, now: Instant) -> NewerHub {
        match self.hub_reached_at {
            None => NewerHub::Absent,
            Some(at) if now < at + CONTACT_TIMEOUT => NewerHub::Reached,
            Some(_) => NewerHub::Lost,
        }
    }
}
