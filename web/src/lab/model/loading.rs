//! Starts simulation runs from presets, custom setups, other dashboard sections and shared URLs. Also opens
//! recordings.

use crate::browser::files::Given;
use crate::handoff::Handoff;
use crate::lab::link::{Opened, Recipe};
use crate::lab::model::action::{Action, ViewKind};
use crate::lab::model::log::Log;
use crate::lab::model::presets::{self, REAL_TIME};
use crate::lab::model::state::{LinkNote, OWN, View};
use crate::lab::model::views::RING_NODES_MAX;
use crate::protocol::recording_summary::RecordingSummary;
use crate::protocol::series::Series;
use crate::protocol::{Command, Operation, ViewData};
use crate::setup::Setup;
use std::rc::Rc;

impl View {
    /// Returns the scripted operations, adjusted for a cluster of `nodes` nodes.
    pub(in crate::lab) fn script_for(&self, nodes: u32) -> Vec<(u64, Operation)> {
        if self.script_is_exact {
            presets::possible_with(&self.script, nodes)
        } else {
            presets::script_for(&self.script, nodes)
        }
    }

    /// Returns the initial settings and the preset name of the current simulation, which a shared URL needs
    /// to reproduce it.
    pub fn recipe(&self) -> Recipe {
        let (setup, preset) = (self.began_as.clone(), self.preset.to_owned());
        Recipe { setup, preset, model_of: self.model_of.clone() }
    }

    /// Starts the simulation encoded in a shared URL, and seeks to the simulated time at which it was shared.
    pub(in crate::lab) fn open_link(&mut self, opened: Opened) -> Vec<Command> {
        let Opened { shared, lost } = opened;
        self.link_note =
            Some(if lost.is_empty() { LinkNote::Opened(shared.acts.len()) } else { LinkNote::Partly(lost) });
        self.preset = shared.recipe.known_preset();
        self.own_name = OWN.to_owned();
        self.changed = presets::find(self.preset).is_some_and(|preset| preset.setup != shared.recipe.setup);
        (self.setup, self.model_of) = (shared.recipe.setup, shared.recipe.model_of);
        (self.script, self.script_is_exact) = (shared.acts, true);
        (self.selected, self.view_kind_is_own) = (None, false);
        let commands = self.start();
        self.linked = Some(self.run);
        if shared.at_us > 0 {
            self.seek(shared.at_us);
            self.seeking_link = true;
        }
        commands
    }

    pub(in crate::lab) fn take_preset(&mut self, name: &str) -> Vec<Command> {
        let Some(preset) = presets::find(name) else { return Vec::new() };
        self.load(preset);
        self.start()
    }

    /// Loads a preset's cluster settings and scripted operations.
    pub(super) fn load(&mut self, preset: &presets::Preset) {
        (self.preset, self.setup, self.script) = (preset.name, preset.setup.clone(), preset.script.clone());
        (self.changed, self.model_of, self.script_is_exact) = (false, None, false);
        (self.selected, self.link_note) = (None, None);
        (self.speed, self.view_kind_is_own) = (preset.speed, false);
    }

    /// Loads a cluster that another dashboard section has passed to the Lab. The run is paused at its start.
    pub(in crate::lab) fn take_over(&mut self, handoff: Handoff) -> Vec<Command> {
        (self.preset, self.setup, self.script) = ("", handoff.setup, handoff.script);
        (self.own_name, self.model_of) = (handoff.name, handoff.model_of);
        (self.changed, self.script_is_exact) = (false, false);
        // Enable slow motion, because messages between nearby machines are too fast to see.
        (self.selected, self.view_kind_is_own, self.slow_motion) = (None, false, true);
        (self.link_note, self.speed) = (None, REAL_TIME);
        self.start()
    }

    /// Applies new values from the settings panel. If the simulation is still paused at its start, it
    /// restarts with them. Otherwise only the gossip and network settings are applied to the running cluster.
    pub(in crate::lab) fn set_up(&mut self, setup: Setup) -> Vec<Command> {
        self.changed |= setup != self.setup;
        self.setup = setup;
        let requested = match self.setup.scenario() {
            Ok(requested) => requested,
            Err(errors) => {
                self.errors = errors;
                return Vec::new();
            }
        };
        self.errors.clear();
        self.history.note(&self.setup);
        if self.is_fresh() && !self.playing {
            return self.start();
        }
        let Some(scenario) = &mut self.scenario else { return self.start() };
        let mut operations = Vec::new();
        if scenario.tuning != requested.tuning {
            scenario.tuning = requested.tuning;
            operations.push(Operation::Tune(requested.tuning));
        }
        if scenario.network != requested.network {
            scenario.network = requested.network;
            operations.push(Operation::Network(requested.network));
        }
        operations.into_iter().flat_map(|operation| self.perform(operation)).collect()
    }

    /// Starts a new, paused simulation with the values in the settings panel.
    pub(in crate::lab) fn start(&mut self) -> Vec<Command> {
        let scenario = match self.setup.scenario() {
            Ok(scenario) => scenario,
            Err(errors) => {
                self.errors = errors;
                return Vec::new();
            }
        };
        self.errors.clear();
        self.began_as = self.setup.clone();
        self.clear_run(scenario.nodes);
        let script = self.script_for(scenario.nodes);
        self.scenario = Some(scenario.clone());
        self.history.begin(&self.setup);
        vec![Command::Start {
            run: self.run,
            scenario: Box::new(scenario),
            script,
            goes_back: true,
            look: self.look(),
        }]
    }

    /// Clears the UI state that belongs to the previous simulation or recording.
    pub(in crate::lab) fn clear_run(&mut self, nodes: u32) {
        self.run += 1;
        self.pause_playback();
        (self.end_us, self.branch, self.zoom) = (0, 0, None);
        self.branches.clear();
        self.selected = self.selected.filter(|node| *node < nodes);
        (self.filter.node, self.refused) = (None, None);
        (self.write, self.message, self.message_line) = (None, None, None);
        (self.shown, self.writes) = (ViewData::Nothing, Vec::new());
        if !self.view_kind_is_own {
            self.view_kind = self.usual_view_kind(nodes);
        }
        (self.now_us, self.page, self.suspect) = (0, 0, None);
        self.log = Log::default();
        self.series = Series::default();
    }

    /// Returns the default visualisation: a grid for large clusters, otherwise the one that the preset
    /// prefers.
    fn usual_view_kind(&self, nodes: u32) -> ViewKind {
        if nodes > RING_NODES_MAX {
            return ViewKind::Grid;
        }
        let preset = presets::find(self.preset).filter(|_| !self.is_replay);
        preset.and_then(|preset| preset.view_kind).unwrap_or_default()
    }

    /// Returns `true` if a simulation or recording is open.
    pub fn has_run(&self) -> bool {
        self.scenario.is_some() || self.replay.is_some()
    }

    /// Sends a recording file to the worker for parsing. A recording that is already open stays on screen
    /// until the new file has been parsed.
    pub(in crate::lab) fn open_file(&mut self, given: Given) -> Vec<Command> {
        (self.not_opened, self.has_chosen_file) = (None, true);
        match given.bytes {
            Ok(bytes) => {
                // The previous file may still be loading. Give each file its own number to match it with the
                // worker's response.
                self.file_sent = self.file_sent.max(self.run) + 1;
                vec![Command::Open { run: self.file_sent, name: given.name, bytes }]
            }
            Err(why) => {
                self.not_opened = Some((given.name, why));
                Vec::new()
            }
        }
    }

    /// Switches to the recording that the worker has opened. It does so even if a newer file is still
    /// loading, because the newer file may turn out to be invalid.
    pub fn take_opened(&mut self, run: u32, facts: RecordingSummary) -> Vec<Command> {
        let (nodes, opens_us) = (facts.names.len() as u32, facts.opens_us);
        // A write spreads too fast to see in real time, whereas an incident lasts for seconds.
        self.speed = if facts.incidents.is_empty() { presets::SLOW } else { REAL_TIME };
        self.replay = Some(Rc::new(facts));
        (self.selected, self.view_kind_is_own) = (None, false);
        self.clear_run(nodes);
        self.run = run;
        if opens_us > 0 {
            self.seek(opens_us);
        }
        self.request_report()
    }

    /// Restarts the simulation or the current tutorial step after a failed worker has been replaced. In the
    /// Replay section, it closes the recording instead.
    pub fn begin_again(&mut self) -> Vec<Command> {
        if let Some(step) = self.story_step() {
            return self.move_story(super::story::Move::To(step));
        }
        if !self.is_replay {
            return self.start();
        }
        // The failed worker held the only copy of the recording, so reset to the empty state. Keep the
        // counter that numbers the opened recordings, so that no number is reused.
        let (run, keys) = (self.file_sent.max(self.run), self.keys);
        *self = Self::for_replay();
        (self.run, self.file_sent, self.keys) = (run, run, keys);
        Vec::new()
    }

    /// Returns `true` if `action` must be ignored because it needs a simulation and this is the Replay
    /// section.
    pub(in crate::lab) fn needs_simulation(&self, action: &Action) -> bool {
        self.is_replay
            && matches!(
                action,
                Action::NewRun
                    | Action::StartOver
                    | Action::Story(_)
                    | Action::NewSeed(_)
                    | Action::Preset(_)
                    | Action::TakeOver(_)
                    | Action::OpenLink(_)
                    | Action::Open(_)
                    | Action::Edit(_)
            )
    }
}
