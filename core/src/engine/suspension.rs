//! Detects that the process was suspended, and discards the data that waited for it in the meantime.
//!
//! TTLs are sent as remaining time, so such data would outlive its expiry. The node requests it again instead.

use super::Engine;
use crate::id::NodeId;
use crate::ordered::Set;
use crate::state::State;
use crate::sync::Hashes;
use crate::time::{Duration, Instant};
use crate::wire::Cause;

/// Minimum delay of a gossip round from which the engine concludes that the process or its machine was
/// suspended. It is two rounds at the default interval.
///
/// A shorter pause cannot be distinguished from a busy machine, and can delay the expiry of a value by its
/// own length.
const SLEPT_MIN: Duration = Duration::from_secs(2);

/// Time after a process suspension during which received frames may be old. Such frames are already in the
/// kernel's buffers, so the driver reads them quickly.
const WAKING: Duration = Duration::from_millis(200);

#[derive(Debug, Clone)]
pub(super) struct Suspension {
    /// When the engine last handled a timeout or detected a suspension.
    last_timeout_handled_at: Instant,
    /// Until when received frames may have been queued during a suspension.
    frames_may_be_stale_until: Instant,
    /// The peers whose data was discarded, and must be requested again.
    peers_with_discarded_data: Set<NodeId>,
}

impl Suspension {
    pub(super) fn new(now: Instant) -> Self {
        Self {
            last_timeout_handled_at: now,
            frames_may_be_stale_until: now,
            peers_with_discarded_data: Set::default(),
        }
    }

    /// Records a timeout, and returns the time of the previous one.
    pub(super) fn on_timeout(&mut self, now: Instant) -> Instant {
        core::mem::replace(&mut self.last_timeout_handled_at, now)
    }

    /// Returns `true` if a frame that arrives now may have been queued during a suspension.
    pub(super) fn may_have_delayed_frames(&self, now: Instant) -> bool {
        now < self.frames_may_be_stale_until
    }

    pub(super) fn on_data_discarded(&mut self, from: &NodeId) {
        self.peers_with_discarded_data.insert(from.clone());
    }

    /// Returns when the discarded data must be requested again.
    pub(super) fn deadline(&self) -> Option<Instant> {
        if self.peers_with_discarded_data.is_empty() { None } else { Some(self.frames_may_be_stale_until) }
    }
}

impl<S: State> Engine<S> {
    /// Checks whether the next round is so late that the process must have been suspended.
    pub(super) fn detect_suspension(&mut self, now: Instant) {
        let late = now.since(self.round_timer.deadline().max(self.suspension.last_timeout_handled_at));
        if self.lifecycle.is_running() && late >= SLEPT_MIN {
            self.suspension.last_timeout_handled_at = now;
            self.suspension.frames_may_be_stale_until = now + WAKING;
            // The suspension must not count towards the peers' response times.
            self.record_timer_delay(late, now);
        }
    }

    /// Requests the data that was discarded after the process was suspended. The request waits until
    /// discarding has ended, because the response would otherwise be discarded too.
    pub(super) fn request_data_discarded_on_resume(&mut self, now: Instant) {
        if now >= self.suspension.frames_may_be_stale_until {
            for peer in core::mem::take(&mut self.suspension.peers_with_discarded_data) {
                self.outbox(&peer).queue_summary(Hashes::All, Cause::Missed);
            }
        }
    }
}
