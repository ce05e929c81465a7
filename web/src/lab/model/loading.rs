//! Starts simulation runs from presets, custom setups, other dashboard sections and shared URLs.

use crate::handoff::Handoff;
use crate::lab::link::{Opened, Recipe};
use crate::lab::model::presets;
use crate::lab::model::state::{LinkNote, OWN, Simulation};
use crate::protocol::{Command, Operation, SimCommand, TimedOperation};
use crate::setup::Setup;
use crate::viewer::model::pace::REAL_TIME;
use crate::viewer::model::state::Source;
use rumormill_core::sort::sort_by;

impl Simulation {
    /// Returns the scripted operations, adjusted for a cluster of `nodes` nodes.
    pub(crate) fn script_for(&self, nodes: u32) -> Vec<TimedOperation> {
        if self.origin.script_is_exact {
            presets::possible_with(&self.origin.script, nodes)
        } else {
            presets::script_for(&self.origin.script, nodes)
        }
    }

    /// Returns the initial settings and the preset name of the current simulation, which a shared URL needs
    /// to reproduce it.
    pub fn recipe(&self) -> Recipe {
        let setup = self.settings.initial.clone();
        let preset = self.origin.preset.to_owned();
        Recipe { setup, preset, model_description: self.origin.model_description.clone() }
    }

    /// Starts the simulation encoded in a shared URL, and seeks to the simulated time at which it was shared.
    pub(crate) fn open_link(&mut self, opened: Opened) -> Vec<Command> {
        let Opened { shared, damage_note } = opened;
        self.link_note = Some(if damage_note.is_empty() {
            LinkNote::Opened(shared.acts.len())
        } else {
            LinkNote::Partly(damage_note)
        });
        self.origin.preset = presets::find(&shared.recipe.preset).map_or("", |preset| preset.name);
        self.origin.own_name = OWN.to_owned();
        self.settings.changed =
            presets::find(self.origin.preset).is_some_and(|preset| preset.setup != shared.recipe.setup);
        self.settings.setup = shared.recipe.setup;
        self.origin.model_description = shared.recipe.model_description;
        self.origin.result = None;
        self.origin.script = shared.acts;
        self.origin.script_is_exact = true;
        self.viewer.selection.node = None;
        self.viewer.display.view_kind_is_own = false;
        let commands = self.start();
        self.linked_run = Some(self.viewer.run);
        self.seek_saved_position(shared.at_us, shared.event);
        commands
    }

    /// Moves a run that has just started to the position at which it was shared or left.
    pub(super) fn seek_saved_position(&mut self, at_us: u64, event: Option<u64>) {
        if at_us > 0 {
            self.viewer.seek(at_us);
            self.viewer.playback.seeking_link = true;
        }
        self.viewer.playback.seek_event = event;
    }

    pub(crate) fn take_preset(&mut self, name: &str) -> Vec<Command> {
        let Some(preset) = presets::find(name) else { return Vec::new() };
        self.load(preset);
        self.start()
    }

    /// Loads a preset's cluster settings and scripted operations.
    pub(super) fn load(&mut self, preset: &presets::Preset) {
        self.origin.preset = preset.name;
        self.settings.setup = preset.setup.clone();
        self.origin.script = preset.script.clone();
        self.settings.changed = false;
        self.origin.model_description = None;
        self.origin.result = None;
        self.origin.script_is_exact = false;
        self.viewer.selection.node = None;
        self.link_note = None;
        self.viewer.playback.speed = preset.speed;
        self.viewer.display.view_kind_is_own = false;
    }

    /// Loads a cluster that another dashboard section has passed to the Lab. The run is paused at its start.
    pub(crate) fn take_over(&mut self, handoff: Handoff) -> Vec<Command> {
        self.origin.preset = "";
        self.settings.setup = handoff.setup;
        self.origin.script = handoff.script;
        self.origin.own_name = handoff.name;
        self.origin.model_description = handoff.model_description;
        self.origin.result = handoff.result;
        self.settings.changed = false;
        self.origin.script_is_exact = false;
        // Enable slow motion, because messages between nearby machines are too fast to see.
        self.viewer.selection.node = None;
        self.viewer.display.view_kind_is_own = false;
        self.viewer.playback.slow_motion = true;
        self.link_note = None;
        self.viewer.playback.speed = REAL_TIME;
        self.start()
    }

    /// Applies the valid values from the settings panel. If the simulation is still waiting at its start, it
    /// restarts with them. Otherwise only the gossip and network settings are applied to the running cluster.
    pub(crate) fn set_up(&mut self, setup: Setup) -> Vec<Command> {
        self.settings.changed |= setup != self.settings.setup;
        self.settings.setup = setup;
        let valid = self.validate_setup();
        let Ok(requested) = valid.scenario() else { return Vec::new() };
        if !self.settings.errors.is_empty() && self.viewer.scenario() == Some(&requested) {
            return Vec::new();
        }
        self.settings.history.record(&valid);
        if self.viewer.is_held || (self.viewer.is_fresh() && !self.viewer.playback.playing) {
            return self.start();
        }
        let Some(Source::Simulation(scenario)) = &mut self.viewer.source else { return self.start() };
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

    /// Starts a new, paused simulation with the valid values in the settings panel.
    pub(crate) fn start(&mut self) -> Vec<Command> {
        self.start_with(None)
    }

    /// Like [`Self::start`], but plays `script`, if there is one, instead of the operations of the preset or link.
    pub(super) fn start_with(&mut self, script: Option<Vec<TimedOperation>>) -> Vec<Command> {
        let valid = self.validate_setup();
        let Ok(scenario) = valid.scenario() else { return Vec::new() };
        self.settings.initial = valid;
        let view_kind =
            presets::find(self.origin.preset).and_then(|preset| preset.view_kind).unwrap_or_default();
        let source = Source::Simulation(Box::new(scenario.clone()));
        self.viewer.open(self.viewer.run + 1, source, view_kind);
        self.script = script.unwrap_or_else(|| self.script_for(scenario.nodes));
        sort_by(&mut self.script, |a, b| a.at_us.cmp(&b.at_us));
        self.settings.history.start_run(&self.settings.initial);
        let start = SimCommand::Start {
            run: self.viewer.run,
            scenario: Box::new(scenario),
            script: self.script(),
            is_seekable: true,
        };
        self.start_or_hold(start.into())
    }
}
