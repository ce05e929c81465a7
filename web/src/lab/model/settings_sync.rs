//! Keeps the settings panel consistent with the playback position. Settings can change during a simulation,
//! so they depend on the time and on which alternative history is being played.

use crate::lab::model::setup_history::RuntimeSettings;
use crate::lab::model::state::Simulation;
use crate::protocol::Operation;
use crate::setup::{Field, Setup};
use crate::viewer::model::state::Source;

impl Simulation {
    /// Returns the gossip and network settings that are in effect after the first `operations` of the run.
    pub(super) fn settings_after<'a>(
        &self,
        operations: impl Iterator<Item = &'a Operation>,
    ) -> Option<RuntimeSettings> {
        let mut settings = self.settings.history.initial_settings?;
        for operation in operations {
            match operation {
                Operation::Tune(tuning) => settings.tuning = *tuning,
                Operation::Network(network) => settings.network = *network,
                _ => {}
            }
        }
        Some(settings)
    }

    /// Updates the errors of the settings panel. Returns its values, with those of the running cluster in place of invalid ones.
    pub(super) fn validate_setup(&mut self) -> Setup {
        self.settings.errors = self.settings.setup.scenario().err().unwrap_or_default();
        let initial = &self.settings.initial;
        let running = self
            .viewer
            .scenario()
            .and_then(|scenario| initial.with_settings(scenario.tuning, scenario.network));
        let running = running.as_ref().unwrap_or(initial);
        let mut valid = self.settings.setup.clone();
        for field in self.settings.errors.keys() {
            valid = valid.with(*field, running.text(*field));
        }
        valid
    }

    /// Updates the settings panel after a seek, so that it shows the settings in effect at the current time.
    pub(crate) fn sync_settings(&mut self) {
        let Some(RuntimeSettings { tuning, network }) = self.settings_after(self.viewer.applied_operations())
        else {
            return;
        };
        let Some(Source::Simulation(scenario)) = &mut self.viewer.source else { return };
        if (scenario.tuning, scenario.network) == (tuning, network) {
            return;
        }
        scenario.tuning = tuning;
        scenario.network = network;
        // If the user entered these settings earlier, restore the text exactly as it was typed. Settings from
        // a script or a shared URL were never typed, so generate the field values for them.
        let typed = self.settings.history.find(tuning, network).cloned();
        if let Some(setup) = typed.or_else(|| self.settings.initial.with_settings(tuning, network)) {
            // Keep the node count and random seed that are in the settings panel. They cannot change during a
            // simulation, so any edits to them are meant for the next one.
            let kept =
                [Field::Nodes, Field::Seed].map(|field| (field, self.settings.setup.text(field).to_owned()));
            self.settings.setup =
                kept.into_iter().fold(setup, |setup, (field, text)| setup.with(field, text));
            self.settings.errors = self.settings.setup.scenario().err().unwrap_or_default();
        }
    }
}
