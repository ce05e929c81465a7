//! Machines that stop without resetting their links, as they do when they lose power.
//!
//! A peer notices nothing until it sends a frame. Its link then times out, or is reset if the machine has restarted.

use super::Connections;
use crate::queue::{CloseCause, EventQueue, Scheduled};
use rumormill_core::Instant;

impl Connections {
    /// Makes a machine silent, and closes its link `ends` without notifying the peers.
    pub(crate) fn halt(&mut self, node: u32, ends: &[(u64, u8)], now: Instant, queue: &mut EventQueue) {
        self.halted_nodes.insert(node);
        for &(id, end) in ends {
            let Some(link) = self.links.get_mut(id) else { continue };
            link.is_halted_at[usize::from(end)] = true;
            let has_blocked_write = link.blocked_writes[usize::from(end)] > 0;
            let has_frame_in_flight =
                self.frames_in_flight.values().any(|flight| flight.link == id && flight.to == node);
            if has_blocked_write || has_frame_in_flight {
                self.schedule_break(id, now, queue);
            }
            self.mark_end_closed(id, end);
        }
    }

    /// Ends the silence of a machine. Peers that have unacknowledged frames retransmit them, and receive a reset.
    pub(crate) fn boot(&mut self, node: u32, now: Instant, queue: &mut EventQueue) {
        if !self.halted_nodes.remove(&node) {
            return;
        }
        let mut retransmissions = Vec::new();
        for (id, link) in self.links.iter().filter(|(_, link)| link.is_break_scheduled) {
            for end in 0..2 {
                if link.is_halted_at[end] && link.ends[end].node == node {
                    retransmissions.push((id, end as u8, link.ends[1 - end].node));
                }
            }
        }
        for (id, end, peer) in retransmissions {
            let travel = self.draw_latency(peer, node);
            self.respond_from_halted_end((id, end), now + travel, queue);
        }
    }

    /// Handles a frame that reaches an end of a link at the time `at`, if the machine at that end has halted since the
    /// link was opened.
    pub(super) fn respond_from_halted_end(
        &mut self,
        (id, end): (u64, u8),
        at: Instant,
        queue: &mut EventQueue,
    ) {
        let Some(link) = self.links.get(id) else { return };
        let sender_end = 1 - end;
        if !link.is_halted_at[usize::from(end)] || link.is_blocked_towards[usize::from(sender_end)] {
            return;
        }
        let node = link.ends[usize::from(end)].node;
        let sender = link.ends[usize::from(sender_end)].node;
        if self.halted_nodes.contains(&node) {
            return self.schedule_break(id, at, queue);
        }
        let travel = self.draw_latency(node, sender);
        queue.push(at + travel, Scheduled::Broken { link: id, end: sender_end, why: CloseCause::Reset });
    }
}
