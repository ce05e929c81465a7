//! Keeps the settings panel consistent with the current time and branch, because settings can change during a
//! run.

use crate::lab::model::state::View;
use crate::lab::wire::protocol::Operation;
use crate::lab::wire::setup::Field;
use rumormill_core::Tuning;
use rumormill_sim::Network;

impl View {
    /// Returns the gossip and network settings in effect at `at_us` in the run's current history.
    pub(in crate::lab) fn set_at(&self, at_us: u64) -> Option<(Tuning, Network)> {
        let mut set = self.history.begun?;
        for (_, operation) in self.series.operations().iter().take_while(|(done_us, _)| *done_us <= at_us) {
            match operation {
                Operation::Tune(tuning) => set.0 = *tuning,
                Operation::Network(network) => set.1 = *network,
                _ => {}
            }
        }
        Some(set)
    }

    /// Updates the settings panel after a seek, so that it shows the settings in effect at the current time.
    pub(in crate::lab) fn follow(&mut self) {
        if self.replay.is_some() {
            return;
        }
        let (Some((tuning, network)), Some(scenario)) = (self.set_at(self.now_us), &mut self.scenario) else {
            return;
        };
        if (scenario.tuning, scenario.network) == (tuning, network) {
            return;
        }
        (scenario.tuning, scenario.network) = (tuning, network);
        // Prefer the form values that the user entered. Settings from a script or a shared URL were never
        // entered, so derive form values for them.
        let stood = self.history.of(tuning, network).cloned();
        if let Some(setup) = stood.or_else(|| self.setup.tuned(tuning, network)) {
            // Keep the node count and seed. They cannot change during a run, so any edits to them are meant
            // for the next run.
            let kept = [Field::Nodes, Field::Seed].map(|field| (field, self.setup.text(field).to_owned()));
            self.setup = kept.into_iter().fold(setup, |setup, (field, text)| setup.with(field, text));
            self.errors.clear();
        }
    }
}
