//! Classifies outgoing frames: those whose loss a client would notice, and those that must get a response.

use crate::engine::Engine;
use crate::id::LinkId;
use crate::state::State;
use crate::transport::links::Link;
use crate::wire::{Cause, Extensions, Message};

/// The properties of an outgoing frame that concern its link.
#[derive(Debug, Clone, Copy)]
pub(super) struct FrameClass {
    is_urgent: bool,
    expects_response: bool,
}

impl FrameClass {
    pub(super) fn of<D, X>(message: &Message<D, X>, cause: Cause, extensions: &Extensions) -> Self {
        let requests_ack = extensions.ack_request.is_some();
        let is_broadcast = match message {
            Message::Rumor { .. } | Message::Graft { .. } => true,
            Message::Members { .. } => cause == Cause::Tree,
            _ => false,
        };
        // A digest does not count, because its response is a batch, which can take long.
        let is_probe = matches!(message, Message::Summary { .. } | Message::ProbeRequest { .. });
        Self {
            is_urgent: is_broadcast || requests_ack || extensions.has_ack(),
            expects_response: is_probe || requests_ack || extensions.requests_receipt,
        }
    }
}

impl<S: State> Engine<S> {
    /// Returns `true` if the link has an unwritten frame that a client waits for, such as a broadcast or an acknowledgement.
    ///
    /// TCP notices the loss of a connection's last segment only after a timeout of at least 200 ms. A driver can call this for each
    /// [`Output::Send`](crate::Output::Send), and follow an urgent frame with a further segment that reveals the loss. The frames
    /// of routine gossip are never urgent, nor are those of nodes without an address, whose links may be metered.
    pub fn has_urgent_frame(&self, link: LinkId) -> bool {
        self.links.get(link).is_some_and(Link::has_urgent_frame)
    }

    /// Records the class of the frame that was queued last.
    pub(super) fn on_frame_queued(&mut self, id: LinkId, class: FrameClass) {
        // A node without an address must replace its links itself, and does so when a probe fails.
        if !self.role().is_diallable() {
            return;
        }
        let Some(link) = self.links.get_mut(id).filter(|link| link.role().is_diallable()) else { return };
        if class.is_urgent {
            link.mark_last_frame_urgent();
        }
        if class.expects_response && link.is_established() {
            link.health.on_request(self.now);
        }
    }
}
