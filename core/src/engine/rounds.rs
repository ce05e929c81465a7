//! The periodic round, as a list of steps. Its main step is random gossip, which is in `random_gossip.rs`.
//!
//! The steps share one random number generator, so their order is part of every recorded trace.

use super::Engine;
use crate::engine::event::Event;
use crate::state::State;
use crate::time::Instant;

/// Ratio of the shortest round of an overloaded node to its scheduling delay. An exchange ends in that time.
const DELAYS_PER_ROUND: u64 = 4;

#[derive(Debug, Clone)]
pub(super) struct RoundTimer {
    next_at: Instant,
}

impl RoundTimer {
    pub(super) fn new(first_at: Instant) -> Self {
        Self { next_at: first_at }
    }

    /// Returns when the next round starts.
    pub(super) fn deadline(&self) -> Instant {
        self.next_at
    }

    /// Makes the next round start no later than `at`.
    pub(super) fn expire_by(&mut self, at: Instant) {
        self.next_at = self.next_at.min(at);
    }
}

impl<S: State> Engine<S> {
    pub(super) fn on_round(&mut self, now: Instant) {
        self.begin_round(now);
        self.maintain_replication(now);
        if self.is_outbound_only() {
            self.sync_with_next_hub(now);
        } else {
            self.sync_random_partners(self.config.tuning.fanout);
            self.look_for_missing_members(now);
        }
        self.maintain_links(now);
        self.maintain_members(now);
        self.retry_unlinked_outboxes();
        if self.config.preview {
            self.send_unknown_message();
        }
    }

    /// Reports this round, and schedules the next one.
    fn begin_round(&mut self, now: Instant) {
        let tuning = self.config.tuning;
        self.stats.rounds += 1;
        self.emit(Event::Round { number: self.stats.rounds });
        self.membership.detector.load.decay_peak_delay();
        let interval = tuning.interval_us.max(self.overload_delay() * DELAYS_PER_ROUND);
        self.round_timer.next_at = now + self.rng.jitter(interval, tuning.jitter_percent);
    }

    /// Handles the repairs, broadcasts and receipts that are overdue.
    fn maintain_replication(&mut self, now: Instant) {
        self.repairs.end_if_timed_out(now);
        self.broadcast.on_round(&self.config.id, self.membership.list(), self.stats.rounds, now);
        self.report_rumor_loss(now);
        self.request_late_receipts(now);
        self.stall_detector.review(&self.state, self.config.tuning.interval_us, now);
    }

    /// Contacts suspects, and the members and seeds that may be on the other side of a partition.
    fn look_for_missing_members(&mut self, now: Instant) {
        self.probe_suspects();
        self.probe_next_lost_member();
        self.membership.schedule_absent_check(now);
        self.dial_seeds(now);
        self.redial_purged_member(now);
    }

    /// Replaces dead links, dials the neighbours that broadcasts need, and closes idle links.
    fn maintain_links(&mut self, now: Instant) {
        self.check_unresponsive_links(now);
        self.update_undiallable_members(now);
        let pace = self.throttle_inputs();
        if self.broadcast.throttle.is_member_list_stable(pace, now)
            || now >= self.broadcast.throttle.earliest_dial_time(pace, self.now)
        {
            self.dial_neighbours_and_record_children(now);
        }
        self.broadcast.throttle.track_cluster_growth(pace);
        self.close_unused_links(now);
    }

    /// Purges and suspects members, and requests their missing instance lists again.
    fn maintain_members(&mut self, now: Instant) {
        self.purge_inactive_members(now);
        self.suspect_clients_without_relay();
        self.retry_instance_lists();
    }

    /// Retries the outboxes of the peers that have no link.
    fn retry_unlinked_outboxes(&mut self) {
        self.outboxes.schedule_flushes_and_prune(|id| self.links.is_linked_or_dialling(id));
        self.broadcast.throttle.retain_joining_peers(|id| self.links.is_linked_or_dialling(id));
    }
}
