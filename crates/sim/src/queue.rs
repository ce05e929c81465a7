//! The simulator's event queue. Events are ordered by time. At the same time, scenario actions come after all
//! other events, and remaining ties are broken by insertion order, so the order is always deterministic.

use rumormill_core::Instant;
use rumormill_core::sort::sort;
use std::collections::{BTreeMap, VecDeque};

/// A scheduled event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scheduled {
    /// The timer of a node's engine fires. The event is ignored if the timer has been set again since.
    Timer { node: u32, generation: u64 },
    /// A connection request reaches the target host.
    Dialed { link: u64 },
    /// The node that dialled a link learns that its connection request was accepted.
    Accepted { link: u64 },
    /// The node that dialled a link learns that its connection request was refused or timed out.
    Refused { link: u64, timed_out: bool },
    /// The node at one end of a link learns that the link is closed or broken.
    Broken { link: u64, end: u8, why: CloseCause },
    /// A frame arrives, or would have arrived had it not been lost.
    Frame { flight: u64 },
    /// A further part of a frame arrives over a slow uplink.
    Progress { flight: u64 },
    /// The node at one end of a link finishes writing a frame to the network.
    Written { link: u64, end: u8 },
    /// A slow or resumed node handles those of its queued inputs that are due.
    Inbox { node: u32 },
    /// A flapping link is cut or restored, or a node under churn crashes or restarts.
    Toggle { schedule: u32 },
    /// An action of the scenario is due.
    Act { index: u32 },
    /// The shared processor is free for the next node.
    Cpu,
    /// A timer of a modelled machine fires.
    Machine { node: u32, timer: Timer },
    /// The product swarm advances the `sync` process of a machine.
    #[cfg(test)]
    Site { node: u32 },
    /// The product swarm advances the connection of a leaf.
    #[cfg(test)]
    Uplink { number: u64 },
}

/// A timer of a machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Timer {
    /// The node reacts to a change of its store, or to a gossip round.
    Decision,
    /// The state machine's deadline passes.
    Deadline,
    CheckStart,
    CheckEnd,
    MarksSaved,
    Poll {
        consumer: u32,
    },
    CommandEnd {
        consumer: u32,
    },
    /// A time limit or a backoff of the consumer's state machine ends.
    ConsumerDeadline {
        consumer: u32,
    },
    Symptom {
        consumer: u32,
    },
    /// A node or machine that a value has killed starts again.
    Restart,
}

/// The reason why a link terminated, as reported to the node at one of its ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum CloseCause {
    /// The other end closed the link.
    Closed,
    /// The other end's host crashed.
    Reset,
    /// Frames were lost on a cut path.
    Cut,
}

/// Sort rank of ordinary events. It is lower than `RANK_ACT`, so actions run after all other events of the
/// same instant. `Sim::apply` uses the same order, so a recorded scenario reproduces interactive actions
/// exactly.
const RANK_EVENT: u8 = 0;
const RANK_ACT: u8 = 1;

/// Length of the periods into which the queue divides the future, in microseconds.
const PERIOD_US: u64 = 1_024;

/// An event and its position in the queue. The fields are in the order in which they are compared.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Entry {
    at: Instant,
    rank: u8,
    insertion_number: u64,
    what: Scheduled,
}

/// Only the earliest period is kept in order, because one heap of all events of a large cluster exceeds the processor's cache.
#[derive(Debug, Clone, Default)]
pub(crate) struct EventQueue {
    /// The events of `current_period`, in order. It is empty only if there are no events at all.
    current: VecDeque<Entry>,
    current_period: u64,
    /// The events of each later period, in no particular order.
    later: BTreeMap<u64, Vec<Entry>>,
    last_insertion_number: u64,
}

impl EventQueue {
    pub(crate) fn push(&mut self, at: Instant, what: Scheduled) {
        let rank = match what {
            Scheduled::Act { .. } => RANK_ACT,
            _ => RANK_EVENT,
        };
        self.last_insertion_number += 1;
        let entry = Entry { at, rank, insertion_number: self.last_insertion_number, what };
        let period = at.as_micros() / PERIOD_US;
        if self.current.is_empty() {
            self.current_period = period;
        } else if period < self.current_period {
            // The current period can be far ahead, as when the first event is a late action.
            self.later.insert(self.current_period, std::mem::take(&mut self.current).into());
            self.current_period = period;
        }
        if period == self.current_period {
            let index = self.current.partition_point(|other| *other < entry);
            self.current.insert(index, entry);
        } else {
            self.later.entry(period).or_default().push(entry);
        }
    }

    pub(crate) fn peek(&self) -> Option<(Instant, Scheduled)> {
        self.current.front().map(|entry| (entry.at, entry.what))
    }

    pub(crate) fn pop(&mut self) -> Option<(Instant, Scheduled)> {
        let entry = self.current.pop_front()?;
        if self.current.is_empty()
            && let Some((period, mut entries)) = self.later.pop_first()
        {
            self.current_period = period;
            sort(&mut entries);
            self.current = entries.into();
        }
        Some((entry.at, entry.what))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::rng::Rng;
    use std::collections::BTreeSet;

    #[test]
    fn events_leave_by_time_then_rank_then_insertion() {
        let mut rng = Rng::new(1);
        let mut queue = EventQueue::default();
        let mut expected = BTreeSet::new();
        for number in 0..20_000 {
            if rng.below(2) == 0 {
                let first = expected.pop_first().map(|(at, _, _, what)| (at, what));
                assert_eq!(queue.pop(), first);
                continue;
            }
            let at = Instant::from_micros(rng.below(40) * PERIOD_US / 4);
            let is_act = rng.below(4) == 0;
            let what =
                if is_act { Scheduled::Act { index: number } } else { Scheduled::Inbox { node: number } };
            queue.push(at, what);
            expected.insert((at, is_act, number, what));
        }
    }
}
