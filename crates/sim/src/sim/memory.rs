//! History that a simulation retains for inspection: frames that have arrived or were lost ("landed" frames),
//! and the propagation of the latest write. Retaining it does not affect the simulation.

use super::{InFlight, Sim, Totals};
use crate::network::FrameInFlight;
use crate::watch::Cost;
use bytes::Bytes;
use rumormill_core::Instant;

/// A frame that has arrived or was lost. Its contents are retained while they fit in [`LANDED_BYTES_MAX`].
#[derive(Debug, Clone)]
pub(super) struct RetainedFrame {
    pub(super) metadata: InFlight,
    pub(super) payload: Option<Bytes>,
}

/// Maximum total size of the frame contents that are retained for inspection, in bytes. This is far more than
/// 2,000 rumor messages of typical size need.
const LANDED_BYTES_MAX: u64 = 4_000_000;

/// A snapshot of the cluster's progress, taken each time one more node receives the latest write.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Step {
    /// Simulated time at which the node received the latest write.
    pub at: Instant,
    /// Number of running nodes that had the latest write after this delivery.
    pub informed: u32,
    /// Number of nodes that were running when the write was delivered.
    pub up: u32,
    /// Traffic counters of the simulation after this delivery. They include the messages with which the
    /// receiving node immediately forwarded the write.
    pub totals: Totals,
}

impl Sim {
    /// Sets the number of frames that are retained after they have arrived or were lost. The default is 0.
    pub fn keep_landed(&mut self, frames: u32) {
        self.retained_frames_max = frames;
        while self.retained_frames.len() > frames as usize {
            self.drop_oldest_retained_frame();
        }
    }

    /// Returns the frames that were retained after they arrived or were lost, in order of their arrival
    /// times.
    pub fn landed(&self) -> impl DoubleEndedIterator<Item = &InFlight> + ExactSizeIterator {
        self.retained_frames.iter().map(|landed| &landed.metadata)
    }

    /// Returns the total size of the retained frame contents, in bytes. Clones of the simulation share this
    /// memory.
    pub fn landed_bytes(&self) -> u64 {
        self.retained_frame_bytes
    }

    /// Sets how many deliveries of the latest write are retained as [`Step`]s, and clears the existing ones.
    /// The default is 0. The oldest step is dropped when the limit is reached.
    pub fn keep_steps(&mut self, steps: u32) {
        self.propagation_steps_max = steps;
        self.propagation_steps.clear();
    }

    /// Removes and returns the retained `Step`s, oldest first. Each describes one delivery of the latest
    /// write.
    pub fn take_steps(&mut self) -> Vec<Step> {
        std::mem::take(&mut self.propagation_steps)
    }

    /// Retains a frame that has arrived or was lost.
    pub(super) fn retain_frame_for_inspection(&mut self, id: u64, flight: &FrameInFlight) {
        if self.retained_frames_max == 0 {
            return;
        }
        while self.retained_frames.len() >= self.retained_frames_max as usize {
            self.drop_oldest_retained_frame();
        }
        let frame = flight.metadata.kind.is_payload().then(|| flight.frame.clone());
        self.retained_frame_bytes += frame.as_ref().map_or(0, |frame| frame.len() as u64);
        self.retained_frames
            .push_back(RetainedFrame { metadata: InFlight::from_frame(id, flight), payload: frame });
        while self.retained_frame_bytes > LANDED_BYTES_MAX {
            let oldest = self.retained_frames.iter_mut().find_map(|landed| landed.payload.take());
            let Some(frame) = oldest else { break };
            self.retained_frame_bytes -= frame.len() as u64;
        }
    }

    pub(super) fn drop_oldest_retained_frame(&mut self) {
        let frame = self.retained_frames.pop_front().and_then(|landed| landed.payload);
        self.retained_frame_bytes -= frame.map_or(0, |frame| frame.len() as u64);
    }

    /// Returns the cluster's traffic from the latest write until its [completion](crate::Watch::completion), or else until now.
    pub fn cost_of_latest(&self) -> Option<Cost> {
        let watch = self.latest()?;
        Some(watch.completion().map_or_else(|| watch.cost(self.cost_so_far()), |completion| completion.cost))
    }

    pub(super) fn cost_so_far(&self) -> Cost {
        let Totals { messages, payload_messages, bytes, .. } = self.totals;
        Cost { messages, payload_messages, bytes }
    }

    /// Records the tracked writes that all running nodes have for the first time.
    pub(super) fn record_completions(&mut self) {
        let sent = self.cost_so_far();
        for watch in &mut self.tracked_writes {
            watch.complete_if_everywhere(self.running_count, sent, self.now);
        }
    }

    /// Records that another node has received the latest write.
    pub(super) fn record_propagation_step(&mut self) {
        if self.propagation_steps_max == 0 {
            return;
        }
        if self.propagation_steps.len() >= self.propagation_steps_max as usize {
            self.propagation_steps.remove(0);
        }
        let informed = self.informed();
        let up = self.up();
        self.propagation_steps.push(Step { at: self.now, informed, up, totals: self.totals });
    }
}
