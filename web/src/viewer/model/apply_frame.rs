//! Updates the UI state from each `Frame`, the worker's description of the cluster at one time. User actions
//! are handled in the `dispatch` module.

use crate::draw::nodes::WriteState;
use crate::protocol::paths::PathSymbols;
use crate::protocol::series::Series;
use crate::protocol::{Frame, MessageLine, MessageRef};
use crate::viewer::model::state::Viewer;

/// A state that frames update: a viewer, or a source that derives more from them than its viewer does.
pub trait FrameSink {
    fn viewer(&self) -> &Viewer;

    /// Applies a frame. Returns `true` if any displayed text changed.
    fn on_frame(&mut self, frame: &mut Frame) -> bool;
}

impl FrameSink for Viewer {
    fn viewer(&self) -> &Viewer {
        self
    }

    fn on_frame(&mut self, frame: &mut Frame) -> bool {
        self.apply_frame(frame)
    }
}

impl Viewer {
    /// Replaces the node index in a simulator error with the node's name.
    fn with_name(&self, why: String) -> String {
        let parts = why.strip_prefix("node ").and_then(|rest| rest.split_once(' '));
        match parts.and_then(|(number, rest)| Some((self.name(number.parse().ok()?)?, rest))) {
            Some((name, rest)) => format!("{name} {rest}"),
            None => why,
        }
    }

    /// Updates the UI state from the worker's `frame`. Returns `true` if any displayed text changed.
    pub fn apply_frame(&mut self, frame: &mut Frame) -> bool {
        if frame.run != self.run {
            return false;
        }
        self.latest.run = frame.run;
        self.latest.marks.clone_from(&frame.marks);
        self.latest.has_unknown = frame.marks.iter().any(|mark| mark.write == WriteState::Unknown);
        if self.latest.now_us != frame.now_us {
            self.playback.zoom =
                self.playback.zoom.map(|range| range.following(frame.now_us, self.scale_us()));
        }
        self.latest.now_us = frame.now_us;
        self.latest.event = frame.event;
        self.latest.spread = frame.spread;
        self.latest.partition_sides = frame.groups.iter().max().map_or(1, |last| u32::from(*last) + 1);
        self.latest.fault_symbols = PathSymbols::of(&frame.paths);
        self.latest.end_us = frame.end_us;
        let mut needs_render = !frame.applied_operations.is_empty() || frame.restored_us.is_some();
        needs_render |= self.latest.service != frame.service;
        self.latest.service.clone_from(&frame.service);
        if let Some(branch_update) = frame.branch_update.take() {
            self.latest.branches = branch_update.branches;
            self.latest.branch = branch_update.current;
            self.latest.log.switch_branch(self.latest.branch, &self.latest.branches);
            self.latest.series = Series::default();
            self.latest.series.extend(&branch_update.samples, &branch_update.applied_operations);
            needs_render = true;
        }
        if let Some(restored_us) = frame.restored_us {
            self.latest.log.on_seek(restored_us);
        }
        self.latest.series.extend(&frame.samples, &frame.applied_operations);
        if let Some(target_us) = self.playback.target_us {
            self.playback.target_us = (frame.now_us < target_us).then_some(target_us);
            self.playback.seeking_link &= self.playback.target_us.is_some();
        }
        if self.playback.is_autoplay && self.latest.spread.complete_us.is_some() {
            self.playback.pause();
            needs_render = true;
        }
        if frame.rejection.is_some() {
            self.rejection = frame.rejection.take().map(|why| self.with_name(why));
            needs_render = true;
        }
        if let Some(text) = frame.text.take() {
            self.latest.totals = text.totals;
            self.latest.detail = text.node;
            self.latest.rows = text.rows;
            self.latest.suspect = text.suspect;
            self.latest.writes = text.writes;
            self.latest.view_data = text.view_data;
            let is_unknown = |number| self.latest.writes.iter().all(|write| write.number != number);
            // The worker tracks only recent writes, so deselect the highlighted write once it is no longer
            // reported. Skip this while a shared URL is being restored, because the simulation may not have
            // reached the write that the URL selects.
            if !self.playback.seeking_link && self.selection.write.is_some_and(is_unknown) {
                self.selection.write = None;
            }
            // The worker may have discarded the contents of the message that the user is inspecting. In that
            // case, keep showing the contents from an earlier report.
            if let Some(line) = text.message.filter(|line| self.is_inspected(line)) {
                self.selection.message = Some(MessageRef::Id(line.flight.id));
                let known =
                    self.selection.message_line.take().filter(|known| known.flight.id == line.flight.id);
                let known = known.map(|known| known.carried_writes).unwrap_or_default();
                let carried =
                    if line.carried_writes.is_empty() { known } else { line.carried_writes.clone() };
                self.selection.message_line =
                    Some(Box::new(MessageLine { carried_writes: carried, ..*line }));
            }
            self.latest.log.take(text.lines, self.latest.now_us);
            needs_render = true;
        }
        needs_render
    }

    /// Returns `true` if the open recording does not show whether `node` has the highlighted write.
    pub fn is_unrecorded(&self, node: u32) -> bool {
        self.latest.marks.get(node as usize).is_some_and(|mark| mark.write == WriteState::Unknown)
    }

    fn is_inspected(&self, line: &MessageLine) -> bool {
        self.selection.message.is_some_and(|requested| match requested {
            MessageRef::Id(id) => id == line.flight.id,
            MessageRef::Number(from, number) => (u32::from(line.flight.from), line.number) == (from, number),
        })
    }
}
