//! The Lab's UI state and its reducer, which turns actions into state changes and worker commands. It uses no
//! DOM, clock or canvas.

use crate::draw::broadcast_tree::BroadcastTree;
use crate::lab::model::action::{Action, Form, Side, ViewKind};
use crate::lab::model::log::Log;
use crate::lab::model::pace::{SPEED_MAX, SPEED_MIN};
use crate::lab::model::presets;
use crate::lab::model::setup_history::History;
use crate::lab::model::status::ClusterStatus;
use crate::lab::model::story_state::Story;
use crate::lab::model::time_scale::scale_us;
use crate::lab::model::zoom::TimeRange;
use crate::protocol::event_text::{Filter, Line};
use crate::protocol::paths::PathSymbols;
use crate::protocol::recording_summary::{RecordingSummary, format_time};
use crate::protocol::series::Series;
use crate::protocol::{
    Branch, Command, Detail, Mark, MessageLine, MessageRef, Operation, Row, Sent, Spread, Totals, ViewData,
    WriteLine,
};
use crate::setup::{Errors, Field, Setup};
use crate::worker::batch::Plan;
use rumormill_sim::Scenario;
use std::rc::Rc;

/// The simulated time at which automatic playback starts when the Lab opens. It is just before the default
/// preset's write at 0.5 s.
const SHOW_FROM_US: u64 = 400_000;

/// Rows per table page, which keeps large tables responsive.
pub const ROWS_PER_PAGE: u32 = 100;

/// The time window lengths that the user can choose for the sequence diagram, with their labels.
pub const WINDOWS: [(u64, &str); 4] =
    [(250_000, "0.25 s"), (1_000_000, "1 s"), (4_000_000, "4 s"), (16_000_000, "16 s")];

/// The name used in place of a preset name if the simulation does not come from a preset.
pub(in crate::lab) const OWN: &str = "Custom setup";

/// The result of opening a URL that encodes a shared simulation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LinkNote {
    /// The simulation in the shared URL was restored completely. The value is its number of operations.
    Opened(usize),
    /// The simulation in the shared URL was restored only in part. The string describes what is missing.
    Partly(String),
    /// The simulation in the shared URL could not be opened. The string gives the reason.
    Refused(String),
}

/// The Lab's UI state: everything that it displays, except the animation in the cluster diagram.
#[derive(Clone, Debug, Default)]
pub struct View {
    /// The values shown in the settings panel.
    pub setup: Setup,
    pub errors: Errors,
    /// The name of the preset (a predefined simulation) from which the current settings were loaded.
    pub preset: &'static str,
    pub changed: bool,
    pub(in crate::lab) script: Vec<(u64, Operation)>,
    /// Whether the operations in `script` must be replayed unchanged, as for a simulation from a shared URL,
    /// instead of being adapted to the cluster size.
    pub(in crate::lab) script_is_exact: bool,
    /// The settings with which the current simulation started.
    pub(in crate::lab) began_as: Setup,
    /// The value that `run` had for the simulation that was opened from a shared URL, if any.
    pub linked: Option<u32>,
    /// Whether a simulation opened from a shared URL is still seeking to the time stored in that URL.
    /// Meanwhile, the replayed operations can change settings, so the settings panel must be updated to
    /// match.
    pub(in crate::lab) seeking_link: bool,
    /// The notice that reports the result of opening a shared URL.
    pub link_note: Option<LinkNote>,
    /// A description of the real cluster that this simulation models, if any.
    pub model_of: Option<String>,
    /// Whether this state belongs to the Replay section, which plays recordings instead of simulating.
    pub(in crate::lab) is_replay: bool,
    /// The ID assigned to the last recording file that was sent to the worker. It matches the worker's
    /// response to that file.
    pub(in crate::lab) file_sent: u32,
    /// The open recording.
    pub replay: Option<Rc<RecordingSummary>>,
    /// The name and error of a file that failed to open.
    pub not_opened: Option<(String, String)>,
    /// Whether the user has chosen a recording. Until it is open or has failed to open, it is loading.
    pub has_chosen_file: bool,
    /// The name shown in the preset selector if the simulation does not come from a preset.
    pub own_name: String,
    /// The simulator's description of the current cluster, updated whenever its gossip or network settings
    /// change.
    pub scenario: Option<Scenario>,
    /// The earlier values of the settings panel, which are restored when seeking backwards.
    pub(in crate::lab) history: History,
    /// The number that identifies the current simulation or recording. It increases each time one is started
    /// or opened.
    pub run: u32,
    /// The ID of the simulation that the worker's last report described. It differs from `run` until the
    /// worker has started a newly requested simulation.
    pub(in crate::lab) reported_run: u32,
    pub playing: bool,
    /// Whether the default preset is playing automatically, as it does when a user who has already seen the
    /// tutorial opens the Lab.
    pub is_autoplay: bool,
    /// The user's progress in the step-by-step tutorial, while it is open.
    pub(in crate::lab) story: Option<Story>,
    /// The simulated time at which playback pauses automatically, in microseconds.
    pub(in crate::lab) stops_us: Option<u64>,
    /// The simulated time that the worker has yet to reach to complete a seek, or a step of one gossip round.
    pub goal_us: Option<u64>,
    /// The simulated time that the user wants to seek to, until that request has been sent to the worker.
    pub seek_us: Option<u64>,
    /// The furthest simulated time that playback has reached in the history that is being played, in
    /// microseconds.
    pub end_us: u64,
    /// The part of the recording that the timeline shows, if the user has zoomed.
    pub(in crate::lab) zoom: Option<TimeRange>,
    pub branches: Vec<Branch>,
    /// The index in `branches` of the alternative history that is being played.
    pub branch: u32,
    /// The playback speed, as a base-10 exponent; 0 is real time.
    pub speed: f64,
    /// Whether playback slows down while messages that can carry writes are in flight.
    pub slow_motion: bool,
    pub selected: Option<u32>,
    /// The state of each node in the worker's last report.
    pub(in crate::lab) marks: Vec<Mark>,
    pub view_kind: ViewKind,
    /// Whether the user chose the visualisation in `view_kind`, as opposed to it being the default.
    pub view_kind_is_own: bool,
    /// The duration shown by the sequence diagram, in microseconds.
    pub window_us: u64,
    /// The number of nodes per row of the cluster diagram. The up and down arrow keys move the selection by
    /// this many nodes.
    pub stride: u32,
    /// The number of the write whose propagation is highlighted; `None` for the latest write.
    pub write: Option<u64>,
    /// The recent writes whose propagation is tracked, newest first.
    pub writes: Vec<WriteLine>,
    /// The additional data that the selected visualisation needs, such as a matrix.
    pub shown: ViewData,
    /// The inspected message.
    pub message: Option<MessageRef>,
    /// The last known details of the inspected message.
    pub message_line: Option<Box<MessageLine>>,
    /// The content of the side panel.
    pub side: Side,
    /// Whether the time bar shows the buttons for stepping through events and rounds.
    pub steps: bool,
    /// Whether nodes are drawn with their status in the selected node's member list, instead of their actual
    /// state.
    pub beliefs: bool,
    pub form: Form,
    pub filter: Filter,
    /// The index of the visible page of the node table.
    pub page: u32,
    /// The simulated time of the worker's last report, in microseconds.
    pub now_us: u64,
    /// How far the latest write has spread through the cluster.
    pub spread: Spread,
    /// The number of groups into which network partitions have split the cluster.
    pub parts: u32,
    /// The kinds of network fault that the cluster diagram currently shows, so that its legend can explain
    /// them.
    pub signs: PathSymbols,
    /// Whether the open recording lacks the data to tell if some node has received the highlighted write.
    pub has_unknown: bool,
    /// The number of messages in flight.
    pub in_transit: u32,
    /// The cluster's traffic and event counters since the run started.
    pub totals: Totals,
    /// The details of the node shown in the inspector.
    pub detail: Option<Box<Detail>>,
    /// The rows on the visible page of the node table.
    pub rows: Vec<Row>,
    /// The node that the most peers suspect of having failed, and the number of those peers.
    pub suspect: Option<(rumormill_core::NodeId, u32)>,
    pub log: Log,
    /// The samples and operations that the time bar's chart shows.
    pub series: Series,
    /// The error message that explains why the user's last action was rejected.
    pub refused: Option<String>,
    pub help: bool,
    /// Whether the performance meter is visible.
    pub meter: bool,
    /// Whether single-key shortcuts are enabled.
    pub keys: bool,
}

impl View {
    /// Returns the initial state, paused at the start of the default preset, and the worker commands that
    /// start its simulation.
    pub fn new() -> (Self, Vec<Command>) {
        let preset = &presets::all()[0];
        let mut view = Self {
            began_as: preset.setup.clone(),
            own_name: OWN.to_owned(),
            setup: preset.setup.clone(),
            preset: preset.name,
            script: preset.script.clone(),
            speed: preset.speed,
            view_kind: preset.view_kind.unwrap_or_default(),
            window_us: WINDOWS[1].0,
            stride: 1,
            parts: 1,
            keys: true,
            ..Self::default()
        };
        let commands = view.start();
        (view, commands)
    }

    /// Returns the initial state of the Replay section, in which no recording is open.
    pub fn for_replay() -> Self {
        let (mut view, _) = Self::new();
        (view.scenario, view.preset, view.run, view.is_replay) = (None, "", 0, true);
        view
    }

    pub fn dispatch(&mut self, action: Action) -> Vec<Command> {
        if self.needs_simulation(&action) {
            return Vec::new();
        }
        if self.reported_run == self.run {
            // Any new user action dismisses the error message of the previous one.
            self.refused = None;
        }
        self.leave_story_for(&action);
        match action {
            Action::Story(wish) => return self.move_story(wish),
            Action::Preset(name) => return self.take_preset(&name),
            Action::OpenFile(given) => return self.open_file(*given),
            Action::DismissFile => (self.not_opened, self.has_chosen_file) = (None, false),
            Action::OpenLink(Ok(opened)) => return self.open_link(*opened),
            Action::OpenLink(Err(why)) => self.link_note = Some(LinkNote::Refused(why)),
            Action::TakeOver(handoff) => return self.take_over(*handoff),
            Action::Edit(edit) => return self.set_up(self.setup.clone().edited(edit)),
            Action::NewRun | Action::StartOver => return self.start(),
            Action::NewSeed(seed) => {
                self.setup = self.setup.clone().with(Field::Seed, seed.to_string());
                return self.start();
            }
            Action::Open(seed) => return self.open(seed),
            Action::PlayPause if !self.has_run() => {}
            Action::PlayPause => {
                let playing = !self.playing;
                self.pause_playback();
                self.playing = playing;
            }
            Action::Pause => self.pause_playback(),
            Action::StepEvent => {
                self.pause_playback();
                return vec![Command::Step { look: self.look() }];
            }
            Action::BackEvent => {
                self.pause_playback();
                return vec![Command::StepBack { look: self.look() }];
            }
            Action::StepRound => {
                self.pause_playback();
                self.goal_us = Some(self.now_us + self.interval_us());
            }
            Action::BackRound => self.seek(self.now_us.saturating_sub(self.interval_us())),
            Action::Seek(to_us) => self.seek(to_us),
            Action::ToEnd => self.seek(self.end_us),
            Action::Zoom(zoom) if self.replay.is_some() => {
                self.zoom = Some(self.range().zoomed(zoom, self.now_us, self.scale_us()));
            }
            Action::Fork if self.scenario.is_some() => {
                self.pause_playback();
                return vec![Command::Fork { look: self.look() }];
            }
            Action::Zoom(_) | Action::Fork => {}
            Action::Branch(branch) => {
                self.pause_playback();
                // After switching to another history, the worker may need more than one command to reach the
                // current time in it. Set `goal_us`, so that the UI keeps sending commands until the worker
                // gets there.
                let end_us = self.branches.get(branch as usize).map_or(0, |branch| branch.end_us);
                self.goal_us = Some(self.now_us.min(end_us));
                return vec![Command::Switch { branch, look: self.look() }];
            }
            Action::SlowMotion(slow_motion) => self.slow_motion = slow_motion,
            Action::Speed(speed) => self.speed = speed.clamp(SPEED_MIN, SPEED_MAX),
            Action::Select(node) => return self.select(node),
            Action::SelectBy(steps) => return self.select_by(steps),
            Action::SelectByRows(rows) => return self.select_by(rows * i64::from(self.stride)),
            Action::Do(operation) => return self.perform(operation),
            Action::Fault(fault, node) => return self.inject_fault(fault, node),
            Action::Try(trial) => return self.quick_action(trial),
            Action::CutHalves => return self.cut_halves(),
            Action::Write => return self.write(),
            Action::Increment => {
                let key = self.form.counter.clone();
                return self.at_selected(|node| Operation::Increment { node, key: key.clone(), by: 1 });
            }
            Action::DeleteKey => {
                let key = self.form.key.clone();
                return self.at_selected(|node| Operation::Delete { node, key: key.clone() });
            }
            Action::PromptOther(what) => return self.prompt_other(what),
            Action::Other(other) => self.form.other = other,
            Action::OtherNamed => {
                return self.form.between.map(|fault| self.inject_fault(fault, None)).unwrap_or_default();
            }
            // The `Lab` component handles this action, because it has the list of in-flight messages.
            Action::DropNext => {}
            Action::Key(key) => self.form.key = key,
            Action::Value(value) => self.form.value = value,
            Action::Counter(counter) => self.form.counter = counter,
            Action::ViewKind(view_kind) => {
                (self.view_kind, self.view_kind_is_own) = (view_kind, true);
                return self.request_report();
            }
            Action::ViewQuery(view_query) => return self.go_to(view_query),
            Action::Window(window_us) => {
                self.window_us = window_us;
                return self.request_report();
            }
            Action::ByWrite(write) => {
                self.write = write;
                return self.request_report();
            }
            Action::MessageOf(id, number) => {
                let from = (0..self.nodes()).find(|&node| self.name(node).as_ref() == Some(&id));
                return self.dispatch(Action::Message(from.map(|from| MessageRef::Number(from, number))));
            }
            Action::Message(message) => {
                (self.message, self.message_line) = (message, None);
                if message.is_some() {
                    self.side = Side::Chosen;
                } else if self.selected.is_none() {
                    self.side = Side::Home;
                }
                return self.request_report();
            }
            Action::Side(side) => self.side = side,
            Action::Back => return self.back(),
            Action::Steps => self.steps = !self.steps,
            Action::Beliefs(beliefs) => self.beliefs = beliefs,
            Action::Filter(edit) => self.filter.edit(edit),
            Action::OnlySelected(only) => {
                self.filter.node = self.selected.filter(|_| only).and_then(|node| self.name(node));
            }
            Action::Page(page) => {
                self.page = page.min(self.pages().saturating_sub(1));
                return self.request_report();
            }
            Action::Dismiss => self.refused = None,
            Action::DismissLink => self.link_note = None,
            Action::Help(open) => self.help = open,
            Action::Meter => self.meter = !self.meter,
            Action::Keys(on) => self.keys = on,
        }
        Vec::new()
    }

    /// Returns up to `count` event log entries that match the user's event filter, newest first.
    pub fn shown_lines(&self, count: usize) -> Vec<Line> {
        self.log.newest(&self.filter, self.now_us, count)
    }

    pub fn nodes(&self) -> u32 {
        if let Some(replay) = &self.replay {
            return replay.names.len() as u32;
        }
        self.scenario.as_ref().map_or(0, |scenario| scenario.nodes)
    }

    /// Returns the operations applied up to the current time.
    pub(in crate::lab) fn done(&self) -> impl Iterator<Item = &Operation> {
        self.series
            .operations()
            .iter()
            .filter(|(at_us, _)| *at_us <= self.now_us)
            .map(|(_, operation)| operation)
    }

    pub fn pages(&self) -> u32 {
        self.nodes().div_ceil(ROWS_PER_PAGE)
    }

    pub fn name(&self, node: u32) -> Option<rumormill_core::NodeId> {
        if let Some(replay) = &self.replay {
            return replay.names.get(node as usize).cloned();
        }
        self.scenario.as_ref().filter(|scenario| node < scenario.nodes).map(|scenario| scenario.node_id(node))
    }

    /// Returns a node's name, or an empty string if it does not exist.
    pub fn display_name(&self, node: u32) -> String {
        self.name(node).map_or_else(String::new, |name| name.to_string())
    }

    /// Returns the parameters for repeating the current simulation with many random seeds.
    pub fn plan(&self) -> Option<Plan> {
        let scenario = self.scenario.as_ref()?;
        Some(Plan::new(scenario, &self.script_for(scenario.nodes)))
    }

    fn open(&mut self, seed: u64) -> Vec<Command> {
        self.setup = self.setup.clone().with(Field::Seed, seed.to_string());
        self.changed = true;
        self.start()
    }

    pub fn cluster_status(&self) -> ClusterStatus {
        match () {
            () if !self.has_run() => ClusterStatus::Nothing,
            () if self.reported_run == self.run => ClusterStatus::of(&self.spread),
            // The worker has not reported on this simulation yet, or failed to start it.
            () if self.refused.is_none() => ClusterStatus::Starting,
            () => ClusterStatus::Nothing,
        }
    }

    /// Returns the cluster's traffic from the time of the latest write until that write reached all nodes, or
    /// until now if it is still spreading.
    pub fn of_change(&self) -> Option<Sent> {
        let since_us = self.spread.since_us?;
        let complete_us = self.spread.complete_us;
        let (before, after) = self.series.around(since_us, complete_us.unwrap_or(since_us))?;
        let now = self.totals;
        // If the write has reached all nodes, a chart sample exists for that time. Otherwise use the current
        // totals, because the last sample may be older.
        let (messages, payload, bytes) = match complete_us {
            Some(_) => (after.messages, after.payload, after.bytes),
            None => (now.messages, now.payload, now.bytes),
        };
        Some(Sent {
            is_whole: complete_us.is_some(),
            messages: messages.saturating_sub(before.messages),
            payload: payload.saturating_sub(before.payload),
            bytes: bytes.saturating_sub(before.bytes),
        })
    }

    /// Returns the broadcast tree of the current gossip strategy, or `None` if that strategy uses no tree.
    pub fn tree(&self) -> Option<BroadcastTree> {
        BroadcastTree::of(&self.scenario.as_ref()?.tuning, self.zone_count() > 1)
    }

    /// Returns the time at the right end of the time bar when it is not zoomed.
    pub fn scale_us(&self) -> u64 {
        scale_us(self.replay.is_some(), self.end_us.max(self.now_us))
    }

    /// Returns the time range that the time bar shows.
    pub fn range(&self) -> TimeRange {
        self.zoom.unwrap_or(TimeRange { start_us: 0, span_us: self.scale_us() })
    }

    /// Returns the Unix time of time 0, if a recording with clock times is open.
    pub fn epoch_us(&self) -> Option<u64> {
        self.replay.as_ref()?.first_us
    }

    /// Formats a time of the simulation or recording.
    pub fn time(&self, at_us: u64) -> String {
        format_time(self.epoch_us(), at_us)
    }

    /// Returns `true` if the simulation is at time zero and no operation has been applied.
    pub fn is_fresh(&self) -> bool {
        self.now_us == 0 && self.series.operations().is_empty()
    }

    /// Returns `true` if the node count or random seed in the settings panel differs from that of the running
    /// simulation.
    pub fn wants_new_run(&self) -> bool {
        let requested = self.setup.scenario().ok();
        let requested = requested.map(|requested| (requested.nodes, requested.seed));
        requested
            .is_some_and(|requested| Some(requested) != self.scenario.as_ref().map(|s| (s.nodes, s.seed)))
    }

    pub(in crate::lab) fn pause_playback(&mut self) {
        (self.playing, self.goal_us, self.seek_us, self.seeking_link) = (false, None, None, false);
        (self.is_autoplay, self.stops_us) = (false, None);
    }

    /// Plays the default preset automatically, from just before its scripted write until that write has
    /// reached all nodes.
    pub fn begin_autoplay(&mut self) {
        self.play_from(SHOW_FROM_US);
        self.is_autoplay = true;
    }

    /// Starts playing a new simulation, skipping ahead to the simulated time `from_us`.
    pub fn play_from(&mut self, from_us: u64) {
        (self.playing, self.goal_us) = (self.has_run(), (from_us > 0).then_some(from_us));
    }

    /// Plays a simulation that was opened from a shared URL from its start to the time stored in that URL,
    /// instead of jumping there.
    pub fn play_link(&mut self) {
        (self.playing, self.slow_motion, self.speed) = (true, true, presets::REAL_TIME);
        self.stops_us = self.seek_us.take();
    }

    pub(in crate::lab) fn seek(&mut self, to_us: u64) {
        self.pause_playback();
        self.seek_us = self.has_run().then_some(to_us);
    }

    pub(in crate::lab) fn interval_us(&self) -> u64 {
        if let Some(replay) = &self.replay {
            return replay.round_us;
        }
        self.scenario.as_ref().map_or(0, |scenario| scenario.tuning.interval_us.as_micros())
    }

    /// Returns the command for the pending seek, if any. The target is also stored in `goal_us`, because the
    /// worker may need further commands to reach it.
    pub fn take_seek(&mut self) -> Option<Command> {
        let to_us = self.seek_us.take()?;
        self.goal_us = Some(to_us);
        Some(Command::Seek { to_us, look: self.look() })
    }

    pub(in crate::lab) fn request_report(&self) -> Vec<Command> {
        vec![Command::ReportOptions(self.look())]
    }
}

#[cfg(test)]
#[path = "state_tests.rs"]
pub(super) mod tests;
