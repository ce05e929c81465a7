//! Rumor mongering, for the simulator: a node that pushes loses interest after k contacts that deliver nothing new (Demers et
//! al., "Epidemic Algorithms for Replicated Database Maintenance", 1987, §1.4, with feedback and a counter).
//!
//! A contact is the ordinary exchange of `random_gossip.rs`. Every other summary omits the state's hash, so it only probes. A
//! rumor can therefore die out before all nodes have it, which is why native nodes do not offer this mode.

use super::Engine;
use crate::config::{Mode, Strategy};
use crate::id::NodeId;
use crate::state::State;
use crate::time::Instant;
use alloc::vec::Vec;

/// A node's interest in spreading its writes.
#[derive(Debug, Clone, Default)]
pub(super) struct Interest {
    /// Demers's k. With 0, the node never loses interest.
    misses_max: u32,
    /// Number of further contacts that may deliver nothing new.
    misses_left: u32,
    /// Number of writes that the state had seen when the interest was last renewed.
    write_count: u64,
    open_contacts: Vec<Contact>,
}

/// A contact whose partner has not responded yet.
#[derive(Debug, Clone)]
struct Contact {
    peer: NodeId,
    times_out_at: Instant,
    is_sent: bool,
}

impl<S: State> Engine<S> {
    /// Makes the node lose interest after `k` contacts that deliver nothing new, while it uses random gossip by push. Any new
    /// write renews the interest. Only the simulator calls this, and it is not part of the stable interface.
    #[doc(hidden)]
    pub fn set_interest(&mut self, k: u32) {
        let write_count = self.state.version().writes;
        self.interest = Interest { misses_max: k, write_count, ..Interest::default() };
    }

    /// Returns `true` if the node has writes, and has stopped spreading them.
    #[doc(hidden)]
    pub fn has_lost_interest(&self) -> bool {
        self.is_mongering() && !self.is_interested() && self.interest.write_count > 0
    }

    /// Returns `true` if the node is spreading a rumor in which it can lose interest.
    #[doc(hidden)]
    pub fn is_interested(&self) -> bool {
        self.is_mongering() && (self.interest.misses_left > 0 || self.has_new_rumor())
    }

    /// Returns `true` if the node can lose interest under its current settings.
    #[doc(hidden)]
    pub fn is_mongering(&self) -> bool {
        let tuning = &self.config.tuning;
        self.interest.misses_max > 0 && tuning.strategy == Strategy::Random && tuning.mode == Mode::Push
    }

    /// Turns this round's exchanges with `partners` into contacts, as far as the interest lasts.
    pub(super) fn open_contacts(&mut self, partners: &[NodeId]) {
        if !self.is_mongering() {
            return;
        }
        if self.has_new_rumor() {
            self.interest.write_count = self.state.version().writes;
            self.interest.misses_left = self.interest.misses_max;
            self.interest.open_contacts.clear();
        }
        let interest = &mut self.interest;
        let timed_out = interest.open_contacts.extract_if(.., |contact| contact.times_out_at <= self.now);
        interest.misses_left -= timed_out.count() as u32;
        // Each open contact may still turn out to be a miss.
        let allowed = interest.misses_left as usize - interest.open_contacts.len();
        let times_out_at = self.now + self.config.tuning.probe_us;
        for peer in partners.iter().take(allowed) {
            interest.open_contacts.push(Contact { peer: peer.clone(), times_out_at, is_sent: false });
        }
    }

    /// Returns `true` if the summary that is about to be sent to `peer` starts a contact, and records that.
    pub(super) fn send_contact(&mut self, peer: &NodeId) -> bool {
        let mut contacts = self.interest.open_contacts.iter_mut();
        let Some(contact) = contacts.find(|contact| contact.peer == *peer && !contact.is_sent) else {
            return false;
        };
        contact.is_sent = true;
        true
    }

    /// Ends the contact with a peer whose response has just been handled.
    pub(super) fn close_contact(&mut self, peer: &NodeId) {
        let contacts = &mut self.interest.open_contacts;
        let Some(at) = contacts.iter().position(|contact| contact.peer == *peer && contact.is_sent) else {
            return;
        };
        contacts.remove(at);
        let delta = self.outboxes.get(peer).and_then(|outbox| outbox.delta.as_ref());
        if !delta.is_some_and(|delta| delta.push) {
            self.interest.misses_left -= 1;
        }
    }

    fn has_new_rumor(&self) -> bool {
        self.state.version().writes != self.interest.write_count
    }
}
