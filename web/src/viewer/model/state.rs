//! The viewer's state, and the values derived from it. It uses no DOM, clock or canvas.

use super::action::Side;
use super::latest::Latest;
use super::log::Log;
use super::playback::Playback;
use super::status::ClusterStatus;
use super::time_scale::scale_us;
use super::zoom::TimeRange;
use crate::draw::broadcast_tree::BroadcastTree;
use crate::draw::views::ViewKind;
use crate::protocol::event_text::{Filter, Line};
use crate::protocol::recording_summary::{RecordingSummary, format_time};
use crate::protocol::series::Series;
use crate::protocol::{
    Detail, MessageLine, MessageRef, NodeState, Operation, Sent, TimedOperation, ViewData,
};
use rumormill_sim::Scenario;

/// Above this node count, a grid is more readable than a ring.
pub const RING_NODES_MAX: u32 = 200;

/// Rows per table page, which keeps large tables responsive.
pub const ROWS_PER_PAGE: u32 = 100;

/// The time window lengths that the user can choose for the sequence diagram, with their labels.
pub const WINDOWS: [(u64, &str); 4] =
    [(250_000, "0.25 s"), (1_000_000, "1 s"), (4_000_000, "4 s"), (16_000_000, "16 s")];

/// Everything that the viewer displays, except the animation in the cluster diagram.
#[derive(Clone, Debug)]
pub struct Viewer {
    pub source: Option<Source>,
    /// The number that identifies the current simulation or recording. It increases each time one is started
    /// or opened.
    pub run: u32,
    pub playback: Playback,
    pub selection: Selection,
    pub display: Display,
    pub latest: Latest,
    /// The error message that explains why the user's last action was rejected.
    pub rejection: Option<String>,
    /// Whether the source waits for the user's confirmation. Until then, the worker receives no request.
    pub is_held: bool,
}

/// A description of the cluster that the worker plays.
#[derive(Clone, Debug)]
pub enum Source {
    /// A simulated cluster, with the gossip and network settings at the playback position.
    Simulation(Box<Scenario>),
    Recording(Box<RecordingSummary>),
}

/// The node, write and message that the user inspects.
#[derive(Clone, Debug, Default)]
pub struct Selection {
    pub node: Option<u32>,
    /// The number of the write whose propagation is highlighted; `None` for the latest write.
    pub write: Option<u64>,
    /// The inspected message.
    pub message: Option<MessageRef>,
    /// The last known details of the inspected message.
    pub message_line: Option<Box<MessageLine>>,
}

/// The chosen visualisation, panel and options.
#[derive(Clone, Debug, Default)]
pub struct Display {
    pub view_kind: ViewKind,
    /// Whether the user chose the visualisation in `view_kind`, as opposed to it being the default.
    pub view_kind_is_own: bool,
    /// The duration shown by the sequence diagram, in microseconds.
    pub window_us: u64,
    /// The number of nodes per row of the cluster diagram. The up and down arrow keys move the selection by
    /// this many nodes.
    pub stride: u32,
    /// The content of the side panel.
    pub side: Side,
    /// Whether the time bar shows the buttons for stepping through events and rounds.
    pub shows_step_buttons: bool,
    /// Whether the time bar shows only the period in which the selected write spreads.
    pub fits_write: bool,
    /// Whether nodes are drawn with their status in the selected node's member list, instead of their actual
    /// state.
    pub member_statuses: bool,
    pub filter: Filter,
    /// The index of the visible page of the node table.
    pub page: u32,
    pub help: bool,
    /// Whether the performance meter is visible.
    pub meter: bool,
}

impl Default for Viewer {
    fn default() -> Self {
        Self {
            source: None,
            run: 0,
            playback: Playback::default(),
            selection: Selection::default(),
            display: Display { window_us: WINDOWS[1].0, stride: 1, ..Display::default() },
            latest: Latest { partition_sides: 1, ..Latest::default() },
            rejection: None,
            is_held: false,
        }
    }
}

impl Viewer {
    /// Returns the number of nodes on which a service is failing.
    pub fn failing_count(&self) -> usize {
        self.latest.service.as_ref().map_or(0, |service| service.broken.len())
    }

    /// Switches to another source, paused at its start. `view_kind` is used unless the cluster is too large for it,
    /// or the user has chosen a visualisation.
    pub fn open(&mut self, run: u32, source: Source, view_kind: ViewKind) {
        self.source = Some(source);
        self.run = run;
        self.rejection = None;
        self.is_held = false;
        self.playback.pause();
        self.playback.zoom = None;

        let nodes = self.nodes();
        let node = self.selection.node.filter(|node| *node < nodes);
        self.selection = Selection { node, ..Selection::default() };
        self.display.filter.node = None;
        self.display.page = 0;
        if !self.display.view_kind_is_own {
            self.display.view_kind = if nodes > RING_NODES_MAX { ViewKind::Grid } else { view_kind };
        }

        // The other figures stay until the first report, so that the panels do not flicker.
        self.latest.now_us = 0;
        self.latest.event = None;
        self.latest.end_us = 0;
        self.latest.branch = 0;
        self.latest.branches.clear();
        self.latest.writes.clear();
        self.latest.view_data = ViewData::Nothing;
        self.latest.suspect = None;
        self.latest.log = Log::default();
        self.latest.series = Series::default();
    }

    /// Makes the source that has just been opened wait for a confirmation, and removes the figures of the previous one.
    pub fn hold(&mut self) {
        self.is_held = true;
        self.latest = Self::default().latest;
    }

    /// Returns `true` if a simulation or recording is open.
    pub fn has_run(&self) -> bool {
        self.source.is_some()
    }

    /// Returns the simulated cluster, if the source is a simulation.
    pub fn scenario(&self) -> Option<&Scenario> {
        match &self.source {
            Some(Source::Simulation(scenario)) => Some(scenario),
            _ => None,
        }
    }

    /// Returns the recording's summary, if the source is a recording.
    pub fn recording(&self) -> Option<&RecordingSummary> {
        match &self.source {
            Some(Source::Recording(summary)) => Some(summary),
            _ => None,
        }
    }

    pub fn is_recording(&self) -> bool {
        self.recording().is_some()
    }

    pub fn nodes(&self) -> u32 {
        match &self.source {
            Some(Source::Simulation(scenario)) => scenario.nodes,
            Some(Source::Recording(summary)) => summary.names.len() as u32,
            None => 0,
        }
    }

    pub fn name(&self, node: u32) -> Option<rumormill_core::NodeId> {
        match self.source.as_ref()? {
            Source::Simulation(scenario) if node < scenario.nodes => Some(scenario.node_id(node)),
            Source::Simulation(_) => None,
            Source::Recording(summary) => summary.names.get(node as usize).cloned(),
        }
    }

    /// Returns the length of a gossip round.
    pub fn interval_us(&self) -> u64 {
        match &self.source {
            Some(Source::Simulation(scenario)) => scenario.tuning.interval_us.as_micros(),
            Some(Source::Recording(summary)) => summary.round_us,
            None => 0,
        }
    }

    /// Returns a node's name, or an empty string if it does not exist.
    pub fn display_name(&self, node: u32) -> String {
        self.name(node).map_or_else(String::new, |name| name.to_string())
    }

    /// Returns up to `count` event log entries that match the user's event filter, newest first.
    pub fn shown_lines(&self, count: usize) -> Vec<Line> {
        self.latest.log.newest(&self.display.filter, self.latest.now_us, count)
    }

    /// Returns the operations applied up to the current time.
    pub(crate) fn applied_operations(&self) -> impl Iterator<Item = &Operation> {
        self.latest
            .series
            .operations()
            .iter()
            .filter(|timed| timed.at_us <= self.latest.now_us)
            .map(|TimedOperation { operation, .. }| operation)
    }

    pub fn pages(&self) -> u32 {
        self.nodes().div_ceil(ROWS_PER_PAGE)
    }

    pub fn cluster_status(&self) -> ClusterStatus {
        match () {
            () if !self.has_run() => ClusterStatus::Nothing,
            () if self.is_held => ClusterStatus::Held,
            () if self.latest.run == self.run => ClusterStatus::of(&self.latest.spread),
            // The worker has not reported on this simulation yet, or failed to start it.
            () if self.rejection.is_none() => ClusterStatus::Starting,
            () => ClusterStatus::Nothing,
        }
    }

    /// Returns the cluster's traffic from the time of the latest write until that write reached all nodes, or
    /// until now if it is still spreading.
    pub fn write_cost(&self) -> Option<Sent> {
        self.latest.spread.sent.or_else(|| self.recorded_write_cost())
    }

    /// Reads the cost from the samples of a recording.
    fn recorded_write_cost(&self) -> Option<Sent> {
        let since_us = self.latest.spread.since_us?;
        let complete_us = self.latest.spread.complete_us;
        let (before, after) = self.latest.series.around(since_us, complete_us.unwrap_or(since_us))?;
        let now = self.latest.totals;
        // If the write has reached all nodes, a chart sample exists for that time. Otherwise use the current
        // totals, because the last sample may be older.
        let (messages, payload, bytes) = match complete_us {
            Some(_) => (after.messages, after.payload, after.bytes),
            None => (now.messages, now.payload, now.bytes),
        };
        Some(Sent {
            is_complete: complete_us.is_some(),
            messages: messages.saturating_sub(before.messages),
            payload: payload.saturating_sub(before.payload),
            bytes: bytes.saturating_sub(before.bytes),
        })
    }

    /// Returns the broadcast tree of the current gossip strategy, or `None` if that strategy uses no tree.
    pub fn tree(&self) -> Option<BroadcastTree> {
        BroadcastTree::of(&self.scenario()?.tuning, self.zone_count() > 1)
    }

    /// Returns the time at the right end of the time bar when it is not zoomed.
    pub fn scale_us(&self) -> u64 {
        scale_us(self.is_recording(), self.latest.end_us.max(self.latest.now_us))
    }

    /// Returns the time range that the time bar shows.
    pub fn range(&self) -> TimeRange {
        let whole = TimeRange { start_us: 0, span_us: self.scale_us() };
        self.playback.zoom.or_else(|| self.fitted_range()).unwrap_or(whole)
    }

    /// Returns the Unix time of time 0, if a recording with clock times is open.
    pub fn epoch_us(&self) -> Option<u64> {
        self.recording()?.first_us
    }

    /// Formats a time of the simulation or recording.
    pub fn time(&self, at_us: u64) -> String {
        format_time(self.epoch_us(), at_us)
    }

    /// Returns `true` if the simulation is at time zero and no operation has been applied.
    pub fn is_fresh(&self) -> bool {
        self.latest.now_us == 0 && self.latest.series.operations().is_empty()
    }

    /// Returns the selected node's state. Until the worker has sent that node's details, it uses the state
    /// with which the node is drawn.
    pub fn state_of_selected(&self) -> Option<NodeState> {
        let is_selected = |detail: &&Detail| Some(detail.node) == self.selection.node;
        let reported = self.latest.detail.as_deref().filter(is_selected).map(|detail| detail.state);
        reported.or_else(|| self.latest.marks.get(self.selection.node? as usize).map(|mark| mark.state))
    }
}
