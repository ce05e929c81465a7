//! The Lab's UI state and its reducer, which turns actions into state changes and worker commands. It uses no
//! DOM, clock or canvas.

use super::action::{Action, Form};
use super::presets;
use super::setup_history::History;
use crate::protocol::operation::{changes_settings, is_write};
use crate::protocol::{Command, Frame, Operation, SimCommand, TimedOperation};
use crate::setup::{Errors, Field, Setup};
use crate::viewer::model::apply_frame::FrameSink;
use crate::viewer::model::pace::REAL_TIME;
use crate::viewer::model::state::Viewer;

/// The simulated time at which automatic playback starts when the Lab opens. It is just before the default
/// preset's write at 0.5 s.
const SHOW_FROM_US: u64 = 400_000;

/// The simulated time that a preset shows before its first write.
const LEAD_US: u64 = 20_000;

/// The simulated time that a preset shows before a partition. It is longer, because such a preset plays in real time.
const PARTITION_LEAD_US: u64 = 1_000_000;

/// The name used in place of a preset name if the simulation does not come from a preset.
pub(crate) const OWN: &str = "Custom setup";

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

/// The Lab's state: a viewer, and the controls of the simulation that it shows.
#[derive(Clone, Debug, Default)]
pub struct Simulation {
    pub viewer: Viewer,
    pub settings: Settings,
    pub origin: Origin,
    /// The value that `run` had for the simulation that was opened from a shared URL, if any.
    pub linked_run: Option<u32>,
    /// The notice that reports the result of opening a shared URL.
    pub link_note: Option<LinkNote>,
    pub form: Form,
    /// See [`Self::script`].
    pub(super) script: Vec<TimedOperation>,
    /// The command that starts a large cluster, until the user has confirmed it.
    pub(super) held_start: Option<Command>,
}

/// The state of the settings panel.
#[derive(Clone, Debug, Default)]
pub struct Settings {
    /// The values shown in the settings panel.
    pub setup: Setup,
    pub errors: Errors,
    pub changed: bool,
    /// The settings with which the current simulation started.
    pub initial: Setup,
    /// The earlier values of the settings panel, which are restored when seeking backwards.
    pub(super) history: History,
}

/// The preset, link or dashboard section from which the simulation was loaded.
#[derive(Clone, Debug, Default)]
pub struct Origin {
    /// The name of the preset (a predefined simulation) from which the current settings were loaded.
    pub preset: &'static str,
    /// The name shown in the preset selector if the simulation does not come from a preset.
    pub own_name: String,
    /// A description of the real cluster that this simulation models, if any.
    pub model_description: Option<String>,
    /// The measure and the value of the experiment's run from which this simulation began, if any.
    pub result: Option<String>,
    pub script: Vec<TimedOperation>,
    /// Whether the operations in `script` must be replayed unchanged, as for a simulation from a shared URL,
    /// instead of being adapted to the cluster size.
    pub script_is_exact: bool,
}

impl Simulation {
    /// Returns the initial state, paused at the start of the default preset, and the worker commands that
    /// start its simulation.
    pub fn new() -> (Self, Vec<Command>) {
        let mut sim = Self::default();
        sim.load(presets::initial());
        let commands = sim.start();
        (sim, commands)
    }

    pub fn dispatch(&mut self, action: impl Into<Action>) -> Vec<Command> {
        let action = action.into();
        self.viewer.dismiss_error();
        match action {
            Action::Do(_) | Action::Fault(..) | Action::Try(_) | Action::CutHalves | Action::ZoneCount(_)
                if self.viewer.is_held =>
            {
                self.viewer.rejection = Some("Start the run first.".to_owned());
            }
            Action::View(action) => return self.viewer.dispatch(action),
            Action::Preset(name) => return self.take_preset(&name),
            Action::OpenLink(Ok(opened)) => return self.open_link(*opened),
            Action::OpenLink(Err(why)) => self.link_note = Some(LinkNote::Refused(why)),
            Action::Restore(saved) => return self.restore(*saved),
            Action::TakeOver(handoff) => return self.take_over(*handoff),
            Action::Edit(edit) => return self.set_up(self.settings.setup.clone().edited(edit)),
            Action::NewRun if !self.settings.errors.is_empty() => {}
            Action::NewRun | Action::StartOver => return self.start(),
            Action::ConfirmStart => return self.confirm_start(),
            Action::NewSeed(seed) => {
                self.settings.setup = self.settings.setup.clone().with(Field::Seed, seed.to_string());
                return self.start();
            }
            Action::Open(seed) => return self.open(seed),
            Action::Fork => {
                self.viewer.playback.pause();
                return vec![SimCommand::Fork.into()];
            }
            Action::Branch(branch) => {
                self.viewer.playback.pause();
                // After switching to another history, the worker may need more than one command to reach the
                // current time in it. Set `target_us`, so that the UI keeps sending commands until the worker
                // gets there.
                let end_us =
                    self.viewer.latest.branches.get(branch as usize).map_or(0, |branch| branch.end_us);
                self.viewer.playback.target_us = Some(self.viewer.latest.now_us.min(end_us));
                return vec![SimCommand::Switch { branch }.into()];
            }
            Action::Do(operation) => return self.perform(operation),
            Action::Fault(fault, node) => return self.inject_fault(fault, node),
            Action::Try(quick_action) => return self.quick_action(quick_action),
            Action::CutHalves => return self.cut_halves(),
            Action::CutZone => return self.cut_zone(),
            Action::ZoneCount(count) => return self.set_zone_count(count),
            Action::ZoneLatency(text) => self.form.zone_latency = Some(text),
            Action::ApplyZoneLatency => return self.apply_zone_latency(),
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
            Action::Other(other) => self.form.other_node = other,
            Action::OtherNamed => {
                return self
                    .form
                    .pending_link_fault
                    .map(|fault| self.inject_fault(fault, None))
                    .unwrap_or_default();
            }
            // The `Lab` component handles this action, because it has the list of in-flight messages.
            Action::DropNext => {}
            Action::Key(key) => self.form.key = key,
            Action::Value(value) => self.form.value = value,
            Action::Counter(counter) => self.form.counter = counter,
            Action::DismissLink => self.link_note = None,
        }
        Vec::new()
    }

    /// Applies a worker's frame like [`Viewer::apply_frame`], and keeps the settings panel consistent with it.
    pub fn apply_frame(&mut self, frame: &mut Frame) -> bool {
        if frame.run != self.viewer.run {
            return false;
        }
        // Overwrite the settings panel only after a seek, a scripted change, or while replaying the past. At other
        // times, the panel may contain an edit that the worker has not applied yet.
        let was_in_past = self.viewer.latest.now_us < self.viewer.latest.end_us;
        let has_jumped =
            frame.branch_update.is_some() || frame.restored_us.is_some() || self.viewer.playback.seeking_link;
        let has_scripted_settings = frame.script.is_none()
            && frame.applied_operations.iter().any(|timed| changes_settings(&timed.operation));
        if let Some(script) = frame.script.take() {
            self.script = script;
        }
        let needs_render = self.viewer.apply_frame(frame);
        if was_in_past || has_jumped || has_scripted_settings {
            self.sync_settings();
        }
        needs_render
    }

    /// Returns all operations of the current branch in time order: those of the preset and those of the user, including future
    /// ones. Replaying them from `settings.initial` repeats the run.
    pub fn script(&self) -> Vec<TimedOperation> {
        self.script.clone()
    }

    /// Repeats the current run, with the user's operations, under another seed, and opens it at the selected write.
    fn open(&mut self, seed: u64) -> Vec<Command> {
        self.settings.setup = self.settings.initial.clone().with(Field::Seed, seed.to_string());
        self.settings.changed = true;
        let write_us = self.viewer.selected_write_us();
        let commands = self.start_with(Some(self.script()));
        if let Some(write_us) = write_us {
            self.viewer.seek(write_us);
        }
        commands
    }

    /// Returns `true` if the node count, the random seed or the interest in the settings panel differs from that of the running
    /// simulation.
    pub fn wants_new_run(&self) -> bool {
        let (Ok(requested), Some(running)) = (self.settings.setup.scenario(), self.viewer.scenario()) else {
            return false;
        };
        let has_other_interest =
            self.settings.setup.can_lose_interest() && requested.interest != running.interest;
        requested.nodes != running.nodes || requested.seed != running.seed || has_other_interest
    }

    /// Returns `true` if the current simulation was opened from a shared URL.
    pub fn is_linked(&self) -> bool {
        self.linked_run == Some(self.viewer.run)
    }

    /// Plays the default preset automatically, from just before its scripted write until that write has
    /// reached all nodes.
    pub fn begin_autoplay(&mut self) {
        self.viewer.play_from(SHOW_FROM_US);
        self.viewer.playback.is_autoplay = true;
    }

    /// Plays a new run. A preset passes the time before its first write or partition at full speed.
    pub fn play_from_first_write(&mut self) {
        let is_preset = !self.origin.preset.is_empty() && !self.origin.script_is_exact;
        let shown_from_us = |timed: &TimedOperation| match &timed.operation {
            Operation::Cut(_) => Some(timed.at_us.saturating_sub(PARTITION_LEAD_US)),
            operation if is_write(operation) => Some(timed.at_us.saturating_sub(LEAD_US)),
            _ => None,
        };
        let first_us = self.origin.script.iter().filter_map(shown_from_us).min();
        self.viewer.play_from(if is_preset { first_us.unwrap_or(0) } else { 0 });
    }

    /// Plays a simulation that was opened from a shared URL from its start, instead of jumping to the time in that URL.
    pub fn play_link(&mut self) {
        self.viewer.playback.playing = true;
        self.viewer.playback.slow_motion = true;
        self.viewer.playback.speed = REAL_TIME;
        self.viewer.playback.seek_us = None;
        self.viewer.playback.seek_event = None;
    }
}

impl FrameSink for Simulation {
    fn viewer(&self) -> &Viewer {
        &self.viewer
    }

    fn on_frame(&mut self, frame: &mut Frame) -> bool {
        self.apply_frame(frame)
    }
}

#[cfg(test)]
#[path = "state_tests.rs"]
pub(super) mod tests;
