//! Updates the UI state from each `Frame`, the worker's description of the cluster at one time. User actions
//! are handled in the `state` module.

use crate::draw::nodes::WriteState;
use crate::lab::model::state::View;
use crate::protocol::paths::PathSymbols;
use crate::protocol::series::Series;
use crate::protocol::{Frame, MessageLine, MessageRef};

impl View {
    /// Replaces the node index in a simulator error with the node's name.
    fn with_name(&self, why: String) -> String {
        let parts = why.strip_prefix("node ").and_then(|rest| rest.split_once(' '));
        match parts.and_then(|(number, rest)| Some((self.name(number.parse().ok()?)?, rest))) {
            Some((name, rest)) => format!("{name} {rest}"),
            None => why,
        }
    }

    /// Updates the UI state from the worker's `frame`. Returns `true` if any displayed text changed.
    pub fn take(&mut self, frame: &mut Frame) -> bool {
        if frame.run != self.run {
            return false;
        }
        let was_in_past = self.now_us < self.end_us;
        self.reported_run = frame.run;
        self.marks.clone_from(&frame.marks);
        self.has_unknown = frame.marks.iter().any(|mark| mark.write == WriteState::Unknown);
        if self.now_us != frame.now_us {
            self.zoom = self.zoom.map(|range| range.following(frame.now_us, self.scale_us()));
        }
        self.now_us = frame.now_us;
        self.spread = frame.spread;
        self.parts = frame.groups.iter().max().map_or(1, |last| u32::from(*last) + 1);
        self.signs = PathSymbols::of(&frame.paths);
        self.in_transit = frame.flights.len() as u32 + frame.flights_unseen;
        self.end_us = frame.end_us;
        let mut needs_render = !frame.done.is_empty() || frame.turned_us.is_some();
        let news_of_course = frame.course.is_some();
        if let Some(course) = frame.course.take() {
            (self.branches, self.branch) = (course.branches, course.current);
            self.log.look_at(self.branch, &self.branches);
            self.series = Series::default();
            self.series.extend(&course.samples, &course.done);
            needs_render = true;
        }
        if let Some(turned_us) = frame.turned_us {
            self.log.turn(turned_us);
        }
        self.series.extend(&frame.samples, &frame.done);
        // Overwrite the settings panel with the simulation's settings only after a seek or while replaying
        // the past. At other times, the panel may contain an edit that the worker has not applied yet.
        if was_in_past || news_of_course || frame.turned_us.is_some() || self.seeking_link {
            self.follow();
        }
        if let Some(goal_us) = self.goal_us {
            self.goal_us = (frame.now_us < goal_us).then_some(goal_us);
            self.seeking_link &= self.goal_us.is_some();
        }
        if self.is_autoplay && self.spread.complete_us.is_some()
            || self.stops_us.is_some_and(|us| us <= self.now_us)
        {
            self.pause_playback();
            needs_render = true;
        }
        if frame.refused.is_some() {
            self.refused = frame.refused.take().map(|why| self.with_name(why));
            needs_render = true;
        }
        if let Some(text) = frame.text.take() {
            self.totals = text.totals;
            self.detail = text.node;
            self.rows = text.rows;
            self.suspect = text.suspect;
            self.writes = text.writes;
            self.shown = text.shown;
            let is_unknown = |number| self.writes.iter().all(|write| write.number != number);
            // The worker tracks only recent writes, so deselect the highlighted write once it is no longer
            // reported. Skip this while a shared URL is being restored, because the simulation may not have
            // reached the write that the URL selects.
            if !self.seeking_link && self.write.is_some_and(is_unknown) {
                self.write = None;
            }
            // The worker may have discarded the contents of the message that the user is inspecting. In that
            // case, keep showing the contents from an earlier report.
            if let Some(line) = text.message.filter(|line| self.is_inspected(line)) {
                self.message = Some(MessageRef::Id(line.flight.id));
                let known = self.message_line.take().filter(|known| known.flight.id == line.flight.id);
                let known = known.map(|known| known.carried).unwrap_or_default();
                let carried = if line.carried.is_empty() { known } else { line.carried.clone() };
                self.message_line = Some(Box::new(MessageLine { carried, ..*line }));
            }
            self.log.take(text.lines, self.now_us);
            needs_render = true;
        }
        needs_render
    }

    /// Returns `true` if the open recording does not show whether `node` has the highlighted write.
    pub fn is_unrecorded(&self, node: u32) -> bool {
        self.marks.get(node as usize).is_some_and(|mark| mark.write == WriteState::Unknown)
    }

    fn is_inspected(&self, line: &MessageLine) -> bool {
        self.message.is_some_and(|requested| match requested {
            MessageRef::Id(id) => id == line.flight.id,
            MessageRef::Number(from, number) => (u32::from(line.flight.from), line.number) == (from, number),
        })
    }
}
