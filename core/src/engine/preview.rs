//! Imitates a future protocol version, to test rolling upgrades. See [`EngineConfig::preview`](crate::EngineConfig::preview).

use super::Engine;
use crate::state::State;
use crate::wire::{self, Cause, Codec, MessageKind};

impl<S: State> Engine<S> {
    /// Sends a message of an unknown type to one random peer.
    pub(super) fn send_unknown_message(&mut self) {
        let peers = self.links.peers();
        let Some(peer) = peers.iter().nth(self.rng.below(peers.len() as u64) as usize) else { return };
        if let Some(link) = self.links.preferred(peer)
            && self.links.get(link).is_some_and(|link| link.codec == Codec::Postcard)
        {
            let description = (0, MessageKind::Survey, 0, Cause::Survey);
            self.send_frame(link, Some(peer), description, wire::encode_unknown_message());
        }
    }
}
