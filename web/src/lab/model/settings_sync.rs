//! Keeps the settings panel consistent with the playback position. Settings can change during a simulation,
//! so they depend on the time and on which alternative history is being played.

use crate::lab::model::setup_history::RuntimeSettings;
use crate::lab::model::state::Simulation;
use crate::protocol::{Operation, TimedOperation};
use crate::setup::Field;
use crate::viewer::model::state::Source;

impl Simulation {
    /// Returns the gossip and network settings that are in effect at simulated time `at_us`, in the history
    /// that is being played.
    pub(crate) fn settings_at(&self, at_us: u64) -> Option<RuntimeSettings> {
        let mut settings = self.settings.history.initial_settings?;
        for TimedOperation { operation, .. } in
            self.viewer.latest.series.operations().iter().take_while(|timed| timed.at_us <= at_us)
        {
            match operation {
                Operation::Tune(tuning) => settings.tuning = *tuning,
                Operation::Network(network) => settings.network = *network,
                _ => {}
            }
        }
        Some(settings)
    }

    /// Updates the settings panel after a seek, so that it shows the settings in effect at the current time.
    pub(crate) fn sync_settings(&mut self) {
        let Some(RuntimeSettings { tuning, network }) = self.settings_at(self.viewer.latest.now_us) else {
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
        if let Some(setup) = typed.or_else(|| self.settings.setup.with_settings(tuning, network)) {
            // Keep the node count and random seed that are in the settings panel. They cannot change during a
            // simulation, so any edits to them are meant for the next one.
            let kept =
                [Field::Nodes, Field::Seed].map(|field| (field, self.settings.setup.text(field).to_owned()));
            self.settings.setup =
                kept.into_iter().fold(setup, |setup, (field, text)| setup.with(field, text));
            self.settings.errors.clear();
        }
    }
}
