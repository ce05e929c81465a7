//! Values that depend on the selected visualisation: the data to request from the worker, the nodes in the
//! sequence diagram, and captions.

use crate::draw::views::ViewKind;
use crate::format::group;
use crate::protocol::{MATRIX_NODES_MAX, ReportOptions, ViewData, ViewRequest};
use crate::ui::Choice;
use crate::viewer::model::state::ROWS_PER_PAGE;
use crate::viewer::model::state::Viewer;
use rumormill_core::{Strategy, sort::sort};

/// The sequence diagram shows all nodes of a cluster up to this size. For a larger cluster, it shows at most
/// `LANES_OF_SOME` nodes.
pub const LANES_MAX: u32 = 30;
pub const LANES_OF_SOME: usize = 20;

impl Viewer {
    /// Returns the options that request a full report from the worker, including the data for panels and
    /// tables.
    pub fn report_options(&self) -> ReportOptions {
        let first_row = self.display.page * ROWS_PER_PAGE;
        let rows = match self.display.view_kind {
            ViewKind::Table => first_row..first_row + ROWS_PER_PAGE,
            _ => 0..0,
        };
        ReportOptions {
            text: true,
            node: self.selection.node,
            rows,
            write: self.selection.write,
            view: self.view_request(),
            message: self.selection.message,
        }
    }

    /// Returns the options for a worker report that contains only the data needed for animation.
    pub fn frame_options(&self) -> ReportOptions {
        let view = if self.display.view_kind == ViewKind::Sequence {
            self.view_request()
        } else {
            ViewRequest::Nothing
        };
        ReportOptions { write: self.selection.write, view, ..ReportOptions::default() }
    }

    fn view_request(&self) -> ViewRequest {
        match self.view_kind_shown() {
            ViewKind::Propagation => ViewRequest::Propagation,
            ViewKind::Tree if self.tree().is_none() => ViewRequest::Links,
            ViewKind::Matrix => ViewRequest::Beliefs(self.matrix_first()),
            ViewKind::Writes => ViewRequest::Writes(self.matrix_first()),
            ViewKind::Sequence => ViewRequest::Lanes(self.lanes(), self.display.window_us),
            _ => ViewRequest::Nothing,
        }
    }

    /// Returns `true` if the current gossip strategy uses a broadcast tree.
    pub fn has_tree(&self) -> bool {
        self.tree().is_some() || self.strategy() == Some(Strategy::Plumtree)
    }

    /// Returns the visualisation to draw. If the user selected the broadcast tree but the gossip strategy has
    /// none, the view of a write's actual route replaces it.
    pub fn view_kind_shown(&self) -> ViewKind {
        if self.display.view_kind == ViewKind::Tree && !self.has_tree() {
            ViewKind::Propagation
        } else {
            self.display.view_kind
        }
    }

    /// Returns `true` for a recording of real nodes. Such a recording contains only the statuses that the
    /// nodes reported, not their actual states.
    pub fn is_of_real_nodes(&self) -> bool {
        self.recording().is_some_and(|recorded| recorded.is_live)
    }

    pub fn strategy(&self) -> Option<Strategy> {
        self.scenario().map(|scenario| scenario.tuning.strategy)
    }

    /// Returns the node in the first row of the matrix view. A large cluster is split into blocks, and the
    /// block that contains the selected node is shown.
    pub fn matrix_first(&self) -> u32 {
        self.selection.node.unwrap_or(0) / MATRIX_NODES_MAX * MATRIX_NODES_MAX
    }

    /// Returns the nodes shown in the sequence diagram. A small cluster is shown in full. A large one is
    /// limited to the selected node and its peers, or to the first nodes if none is selected.
    pub fn lanes(&self) -> Vec<u32> {
        let nodes = self.nodes();
        if nodes <= LANES_MAX {
            return (0..nodes).collect();
        }
        let Some(selected) = self.selection.node else { return (0..LANES_OF_SOME as u32).collect() };
        let inside = self.latest.detail.as_ref().and_then(|detail| detail.internals.as_ref());
        let mut lanes = inside.map(|inside| inside.linked.clone()).unwrap_or_default();
        lanes.truncate(LANES_OF_SOME - 1);
        lanes.push(selected);
        sort(&mut lanes);
        lanes.dedup();
        lanes
    }

    /// Returns the caption that explains the current visualisation, if it needs one.
    pub fn caption(&self, ring_rows: u32) -> Option<String> {
        let shows_beliefs = self.display.member_statuses
            && !self.display.view_kind.is_matrix()
            && self.display.view_kind != ViewKind::Table;
        if shows_beliefs && let Some(name) = self.selection.node.and_then(|node| self.name(node)) {
            return Some(format!("Membership as seen by {name}"));
        }
        let nodes = self.nodes();
        let has_messages = self.recording().is_none_or(|replay| replay.messages > 0);
        match self.view_kind_shown() {
            ViewKind::Ring | ViewKind::Grid | ViewKind::Sequence if !has_messages => {
                Some("No message was recorded at both ends".to_owned())
            }
            ViewKind::Ring if ring_rows > 1 => Some(format!("Staggered in {ring_rows} rows")),
            ViewKind::Grid if self.display.view_kind_is_own => None,
            ViewKind::Grid => Some(format!("{} nodes: shown as a grid", group(u64::from(nodes)))),
            ViewKind::Tree if self.tree().is_some() => {
                Some("Planned route of a write from the top node".to_owned())
            }
            ViewKind::Tree => Some("Eager push links, starting at the writer".to_owned()),
            ViewKind::Propagation if self.latest.spread.since_us.is_none() => {
                Some(no_write(self.is_recording()).to_owned())
            }
            ViewKind::Propagation if self.latest.has_unknown => {
                Some("Path of the write; all other nodes are in the bottom row".to_owned())
            }
            ViewKind::Propagation => {
                Some("Path of the write; nodes without it are in the bottom row".to_owned())
            }
            ViewKind::Zones if self.is_recording() => Some("Recordings do not contain zones".to_owned()),
            ViewKind::Zones => Some("Drag a node out of its zone to add latency".to_owned()),
            ViewKind::Matrix => Some(self.matrix_caption("Rows: observers. Columns: members")),
            ViewKind::Writes => Some(self.matrix_caption("Rows: nodes. Columns: writes, newest first")),
            ViewKind::Sequence if nodes > LANES_MAX => {
                Some(match self.selection.node.and_then(|node| self.name(node)) {
                    Some(name) => format!("{name} and up to {} of its peers", LANES_OF_SOME - 1),
                    None => format!("First {LANES_OF_SOME} nodes. Select one to see its peers"),
                })
            }
            ViewKind::Sequence => Some("Time runs left to right; each slanted line is a message".to_owned()),
            _ => None,
        }
    }

    fn matrix_caption(&self, of: &str) -> String {
        let of = match self.recording() {
            Some(replay) if (replay.own as usize) < replay.names.len() => {
                format!("{of}. Empty rows were not recorded")
            }
            _ => of.to_owned(),
        };
        let first = self.matrix_first();
        let nodes = self.nodes();
        if nodes <= MATRIX_NODES_MAX {
            return of;
        }
        let last = self.display_name((first + MATRIX_NODES_MAX).min(nodes) - 1);
        format!("{of}. {} to {last} of {}", self.display_name(first), group(u64::from(nodes)))
    }

    /// Returns the value and label of each option in the drop-down list that chooses which write to
    /// highlight. The first option always selects whichever write is the latest.
    pub fn write_choices(&self) -> Vec<Choice> {
        let mut choices = vec![Choice::new("", "latest write")];
        choices.extend(self.latest.writes.iter().map(|write| {
            let least =
                if self.is_recording() && write.informed < self.latest.spread.up { "at least " } else { "" };
            let words = format!(
                "“{}” from {}, {}{}: {least}{} of {}",
                write.key,
                self.display_name(write.node),
                if write.is_recorded { "" } else { "first seen " },
                self.time(write.at_us),
                write.informed,
                self.latest.spread.up
            );
            Choice::new(write.number.to_string(), words)
        }));
        choices
    }

    /// Returns the node that made the write whose propagation is highlighted.
    pub fn writer(&self) -> u32 {
        let chosen = self
            .selection
            .write
            .and_then(|number| self.latest.writes.iter().find(|write| write.number == number));
        chosen.map_or(self.latest.spread.origin, |write| write.node)
    }

    /// Returns the time of the write whose propagation is highlighted.
    pub fn written_us(&self) -> Option<u64> {
        let chosen = self
            .selection
            .write
            .and_then(|number| self.latest.writes.iter().find(|write| write.number == number));
        chosen.map_or(self.latest.spread.since_us, |write| Some(write.at_us))
    }

    /// Returns each node's parent in the propagation or broadcast tree, if the current view requested that
    /// data. The writer is its own parent.
    pub fn parents(&self) -> Option<Vec<Option<u32>>> {
        match &self.latest.view_data {
            ViewData::Propagation(parents) => Some(parents.clone()),
            ViewData::Links(links) => {
                Some(crate::draw::layout_rows::parents_over(links, self.latest.spread.origin, self.nodes()))
            }
            _ => None,
        }
    }
}

/// Returns the text shown if no write is known. The wording differs for a recording, because it may omit
/// writes that did occur.
pub(crate) fn no_write(recorded: bool) -> &'static str {
    if recorded { "No writes recorded yet" } else { "No writes yet" }
}
