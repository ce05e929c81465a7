//! What time brings, and when: the engine's deadline with its reason. A driver that
//! sees the same thing due again and again knows that something is wrong, and what.

use super::{Engine, Life};
use crate::state::State;
use crate::time::Instant;

/// What is due at the engine's deadline.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Due {
    /// [`poll`](Engine::poll) has more to say.
    Output,
    /// The next step of this node's departure.
    Departure,
    /// Values of the state end, or deletes are forgotten.
    Expiry,
    /// Somebody waits for a token of the limiter.
    Token,
    /// Somebody owes an answer, or is suspected.
    Answer,
    /// Writes that a repair has brought are announced.
    Announcement,
    /// What neighbours have announced is asked for, or announced to them.
    Graft,
    /// The tree has moved, and its new neighbours are dialled or told.
    Neighbours,
    /// A service has not been published again in time.
    Service,
    /// Members that were here a moment ago are looked for.
    Absent,
    /// A round.
    Round,
    /// A timeout of the first sync.
    Sync,
}

/// How often the same thing may be due in a row. A guess: a million values that end at one moment end in 4,000 steps.
const REPEATS_MAX: u32 = 20_000;

/// Notices for a driver that the same thing is due again and again: the engine takes no step that ends it, and the driver
/// would turn for ever.
#[derive(Debug, Clone, Default)]
pub struct Watchdog {
    last: Option<(Instant, Due)>,
    repeats: u32,
}

impl Watchdog {
    /// The deadline has passed, and this [was due](Engine::due). Says what, once, if it has been the same for too long.
    pub fn on_timeout(&mut self, due: Option<(Instant, Due)>) -> Option<Due> {
        self.repeats = if due == self.last { self.repeats.saturating_add(1) } else { 0 };
        self.last = due;
        due.filter(|_| self.repeats == REPEATS_MAX).map(|(_, what)| what)
    }
}

impl<S: State> Engine<S> {
    /// What is due next, and when; never, if nothing.
    pub fn due(&self) -> Option<(Instant, Due)> {
        if self.must_flush && self.life != Life::Stopped {
            Some((self.now, Due::Output))
        } else {
            self.next_due()
        }
    }

    /// What only time brings.
    pub(super) fn next_due(&self) -> Option<(Instant, Due)> {
        let expiry = (self.state.deadline(), Due::Expiry);
        let due = match &self.life {
            Life::Stopped => return None,
            Life::HandingOver(_) | Life::SayingGoodbye { .. } => {
                [expiry, (self.life.deadline(), Due::Departure)].into_iter().min_by_key(earliest)
            }
            Life::Running => {
                let (broadcast, pace) = (&self.broadcast, self.pace());
                let all = [
                    expiry,
                    (self.pending.deadline(), Due::Token),
                    (self.detection_deadline(), Due::Answer),
                    (self.newcomers_deadline(), Due::Answer),
                    ((!self.unheard.is_empty()).then_some(self.waking_until), Due::Answer),
                    (broadcast.recent.deadline(), Due::Announcement),
                    (broadcast.plumtree.deadline(), Due::Graft),
                    (broadcast.throttle.dial_deadline(pace, self.now), Due::Neighbours),
                    (broadcast.throttle.tell_deadline(pace), Due::Neighbours),
                    (self.membership.metadata.deadline(), Due::Service),
                    (self.membership.look_at(), Due::Absent),
                    (Some(self.next_round), Due::Round),
                    (self.first_sync.deadline(), Due::Sync),
                ];
                all.into_iter().min_by_key(earliest)
            }
        };
        due.and_then(|(at, what)| Some((at?, what)))
    }
}

/// What never comes is last.
fn earliest((at, _): &(Option<Instant>, Due)) -> (bool, Option<Instant>) {
    (at.is_none(), *at)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_due_again_and_again_is_told_once() {
        let mut watchdog = Watchdog::default();
        let at = |micros| Some((Instant::from_micros(micros), Due::Expiry));
        for micros in 0..u64::from(REPEATS_MAX) * 2 {
            assert_eq!(watchdog.on_timeout(at(micros)), None, "it goes on");
        }
        let told = (0..REPEATS_MAX * 2).filter_map(|_| watchdog.on_timeout(at(7)));
        assert_eq!(told.collect::<alloc::vec::Vec<_>>(), [Due::Expiry]);
    }
}
