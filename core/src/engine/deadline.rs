//! The engine's next deadline and its cause. The cause lets a driver diagnose a timer that keeps firing
//! without progress.

use super::Engine;
use super::connections::outbound_only::Uplinks;
use crate::state::State;
use crate::time::Instant;

/// The kind of timer that expires at the engine's deadline.
#[doc(alias = "timer kind")]
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    /// [`poll`](Engine::poll) may have more output.
    Output,
    /// The next step of a graceful leave.
    Departure,
    /// Values expire, or tombstones are garbage-collected.
    Expiry,
    /// A rate limiter token becomes available for a pending message.
    Token,
    /// A probe, a suspicion or another wait for a peer reaches its next step.
    Answer,
    /// Writes that arrived through anti-entropy are announced.
    Announcement,
    /// Plumtree announces writes, or requests announced writes that are missing.
    Graft,
    /// Neighbours are dialled or updated after a membership change.
    Neighbours,
    /// A service's TTL expires.
    Service,
    /// Recently absent members are dialled.
    Absent,
    /// A gossip round starts.
    Round,
    /// A timeout of the first sync.
    Sync,
    /// A wait for acknowledgements reaches its next step, or requested writes are late.
    Ack,
}

/// Number of consecutive identical timeouts after which the watchdog reports a bug. It is well above any
/// legitimate case: a million values that expire together need 4,000 timeouts.
const REPEATS_MAX: u32 = 20_000;

/// Detects that the same timer keeps firing without progress, which would make the driver spin forever.
#[derive(Debug, Clone, Default)]
pub struct Watchdog {
    last_timer: Option<Timer>,
    same_timer_count: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Timer {
    deadline: Instant,
    kind: Due,
}

impl Watchdog {
    /// Records a timeout, given the result of [`Engine::due`]. Returns the timer once if it has repeated too
    /// often.
    pub fn on_timeout(&mut self, due: Option<(Instant, Due)>) -> Option<Due> {
        let timer = due.map(|(deadline, kind)| Timer { deadline, kind });
        self.same_timer_count =
            if timer == self.last_timer { self.same_timer_count.saturating_add(1) } else { 0 };
        self.last_timer = timer;
        if self.same_timer_count != REPEATS_MAX {
            return None;
        }
        Some(timer?.kind)
    }
}

impl<S: State> Engine<S> {
    /// Returns the next deadline and its cause, or `None` if the engine has stopped.
    #[doc(hidden)]
    pub fn due(&self) -> Option<(Instant, Due)> {
        if self.must_flush_outboxes && !self.lifecycle.is_stopped() {
            Some((self.now, Due::Output))
        } else {
            self.next_timer()
        }
    }

    /// Returns the next timer, ignoring pending output.
    pub(super) fn next_timer(&self) -> Option<(Instant, Due)> {
        let expiry = (self.state.deadline(), Due::Expiry);
        let acks = (self.acks.wait_deadline(), Due::Ack);
        if self.lifecycle.is_stopped() {
            return None;
        }
        if !self.lifecycle.is_running() {
            return earliest_timer(&[expiry, (self.lifecycle.deadline(), Due::Departure), acks]);
        }
        let broadcast = &self.broadcast;
        let pace = self.throttle_inputs();
        let all = [
            expiry,
            (self.outboxes.next_token_at(), Due::Token),
            (self.detection_deadline(), Due::Answer),
            (self.uplinks.as_ref().map(Uplinks::deadline), Due::Answer),
            (self.hub.deadline(), Due::Answer),
            (self.admission.deadline(), Due::Answer),
            (self.suspension.deadline(), Due::Answer),
            (broadcast.recent_writes.announcement_deadline(), Due::Announcement),
            (broadcast.graft_deadline(), Due::Graft),
            (broadcast.throttle.dial_deadline(pace, self.now), Due::Neighbours),
            (broadcast.throttle.record_batch_deadline(pace), Due::Neighbours),
            (self.membership.metadata.deadline(), Due::Service),
            (self.membership.absent_dial_deadline(), Due::Absent),
            (Some(self.round_timer.deadline()), Due::Round),
            (self.first_sync.deadline(), Due::Sync),
            acks,
            (self.acks.request_deadline(), Due::Ack),
        ];
        earliest_timer(&all)
    }
}

/// Returns the earliest of the timers that are set. The first one wins a tie.
fn earliest_timer(timers: &[(Option<Instant>, Due)]) -> Option<(Instant, Due)> {
    timers.iter().filter_map(|(at, kind)| Some(((*at)?, *kind))).min_by_key(|(at, _)| *at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchdog_reports_a_repeating_timer_once() {
        let mut watchdog = Watchdog::default();
        let at = |micros| Some((Instant::from_micros(micros), Due::Expiry));
        for micros in 0..u64::from(REPEATS_MAX) * 2 {
            assert_eq!(watchdog.on_timeout(at(micros)), None, "the deadline advances");
        }
        let reported = (0..REPEATS_MAX * 2).filter_map(|_| watchdog.on_timeout(at(7)));
        assert_eq!(reported.collect::<alloc::vec::Vec<_>>(), [Due::Expiry]);
    }
}
