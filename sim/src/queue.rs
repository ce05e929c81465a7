//! The event queue. Events are totally ordered by time, rank and insertion sequence, so that simultaneous
//! events always run in the same order.

use rumormill_core::Instant;
use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// A scheduled event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scheduled {
    /// A node's deadline passes. Ignored if a newer timer has superseded it.
    Timer { node: u32, generation: u64 },
    /// A connection request reaches the target host.
    Dialed { link: u64 },
    /// The acceptance reaches the dialling end.
    Accepted { link: u64 },
    /// The dialling end learns that the connection attempt failed.
    Refused { link: u64, timed_out: bool },
    /// An end learns that its link is closed or broken.
    Broken { link: u64, end: u8, why: CloseReason },
    /// A frame arrives, or would have arrived had it not been lost.
    Frame { flight: u64 },
    /// A frame sent from this end has been written to the network.
    Written { link: u64, end: u8 },
    /// A slow or resumed node handles the inputs that are due.
    Inbox { node: u32 },
    /// A flapping link or a churning node changes state.
    Turn { plan: u32 },
    /// An action of the scenario is due.
    Act { index: u32 },
}

/// The reason that is reported to an end when its link terminates.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CloseReason {
    /// The other end closed the link.
    Closed,
    /// The other end's host crashed.
    Reset,
    /// Frames were lost on a cut path.
    Cut,
}

/// Actions run after all other events of the same instant. A scenario can therefore reproduce an action that
/// was applied interactively between two steps.
const RANK_EVENT: u8 = 0;
const RANK_ACT: u8 = 1;

type Entry = Reverse<(Instant, u8, u64, Scheduled)>;

#[derive(Debug, Clone, Default)]
pub(crate) struct Queue {
    heap: BinaryHeap<Entry>,
    sequence: u64,
}

impl Queue {
    pub(crate) fn push(&mut self, at: Instant, what: Scheduled) {
        let rank = if matches!(what, Scheduled::Act { .. }) { RANK_ACT } else { RANK_EVENT };
        self.sequence += 1;
        self.heap.push(Reverse((at, rank, self.sequence, what)));
    }

    pub(crate) fn peek(&self) -> Option<(Instant, Scheduled)> {
        self.heap.peek().map(|Reverse((at, _, _, what))| (*at, *what))
    }

    pub(crate) fn pop(&mut self) -> Option<(Instant, Scheduled)> {
        self.heap.pop().map(|Reverse((at, _, _, what))| (at, what))
    }

    /// Returns the time of the next event, or `None` if the queue is empty or the next event is an action.
    pub(crate) fn next_but_acts(&self) -> Option<Instant> {
        let Reverse((at, rank, _, _)) = self.heap.peek()?;
        (*rank == RANK_EVENT).then_some(*at)
    }
}
