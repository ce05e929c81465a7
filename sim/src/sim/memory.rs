//! History that a run retains for inspection: landed frames with their contents, and the progress of the
//! latest write. It does not affect the run.

use super::{InFlight, Sim, Totals};
use crate::network::Flight;
use bytes::Bytes;
use rumormill_core::Instant;

/// A frame that has arrived or was lost. Its contents are retained while they fit in [`LANDED_BYTES_MAX`].
#[derive(Debug, Clone)]
pub(super) struct Landed {
    pub(super) flight: InFlight,
    pub(super) frame: Option<Bytes>,
}

/// Maximum total size of retained frame contents. It is many times the size of 2,000 typical rumors.
const LANDED_BYTES_MAX: u64 = 4_000_000;

/// A point in time at which another node received the latest write.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// Simulated time of the delivery.
    pub at: Instant,
    /// Number of running nodes that had the write at that time.
    pub informed: u32,
    /// Number of running nodes at that time.
    pub up: u32,
    /// Counters of the run, including the messages that the node forwarded immediately.
    pub totals: Totals,
}

impl Sim {
    /// Sets the number of frames that are retained after they have arrived or were lost. The default is 0.
    pub fn keep_landed(&mut self, frames: u32) {
        self.landed_max = frames;
        while self.landed.len() > frames as usize {
            self.forget_landed();
        }
    }

    /// Returns the retained frames, in order of their arrival times.
    pub fn landed(&self) -> impl DoubleEndedIterator<Item = &InFlight> + ExactSizeIterator {
        self.landed.iter().map(|landed| &landed.flight)
    }

    /// Returns the total size of the retained frame contents, in bytes. Clones of the simulation share this
    /// memory.
    pub fn landed_bytes(&self) -> u64 {
        self.landed_bytes
    }

    /// Sets the number of retained [`Step`]s and clears the existing ones. The default is 0. The oldest step
    /// is dropped when the limit is reached.
    pub fn keep_steps(&mut self, steps: u32) {
        self.steps_max = steps;
        self.steps.clear();
    }

    /// Removes and returns the retained steps, oldest first.
    pub fn take_steps(&mut self) -> Vec<Step> {
        std::mem::take(&mut self.steps)
    }

    /// Retains a frame that has arrived or was lost.
    pub(super) fn remember(&mut self, id: u64, flight: &Flight) {
        if self.landed_max == 0 {
            return;
        }
        while self.landed.len() >= self.landed_max as usize {
            self.forget_landed();
        }
        let frame = flight.tag.kind.is_payload().then(|| flight.frame.clone());
        self.landed_bytes += frame.as_ref().map_or(0, |frame| frame.len() as u64);
        self.landed.push_back(Landed { flight: InFlight::of(id, flight), frame });
        while self.landed_bytes > LANDED_BYTES_MAX {
            let oldest = self.landed.iter_mut().find_map(|landed| landed.frame.take());
            let Some(frame) = oldest else { break };
            self.landed_bytes -= frame.len() as u64;
        }
    }

    pub(super) fn forget_landed(&mut self) {
        let frame = self.landed.pop_front().and_then(|landed| landed.frame);
        self.landed_bytes -= frame.map_or(0, |frame| frame.len() as u64);
    }

    /// Records that another node has received the latest write.
    pub(super) fn note_step(&mut self) {
        if self.steps_max == 0 {
            return;
        }
        if self.steps.len() >= self.steps_max as usize {
            self.steps.remove(0);
        }
        let (informed, up) = (self.informed(), self.up());
        self.steps.push(Step { at: self.now, informed, up, totals: self.totals });
    }
}
