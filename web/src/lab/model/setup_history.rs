//! The setups that were used during a run, so that a seek can restore the settings panel.

use crate::lab::wire::setup::Setup;
use rumormill_core::Tuning;
use rumormill_sim::Network;

/// Maximum number of setups remembered per run. Each keystroke in the settings panel can add one.
const SETUPS_MAX: usize = 256;

/// The setups used during a run.
#[derive(Clone, Debug, Default)]
pub(in crate::lab) struct History {
    pub(super) begun: Option<(Tuning, Network)>,
    setups: Vec<Setup>,
}

impl History {
    /// Records the initial setup of a new run.
    pub(in crate::lab) fn begin(&mut self, setup: &Setup) {
        self.setups.clear();
        self.begun = meant(setup);
        self.note(setup);
    }

    /// Records a change of setup.
    pub(in crate::lab) fn note(&mut self, setup: &Setup) {
        if self.setups.len() == SETUPS_MAX {
            self.setups.remove(0);
        }
        if !self.setups.contains(setup) {
            self.setups.push(setup.clone());
        }
    }

    /// Returns the most recent settings panel values that produce `tuning` and `network`.
    pub(super) fn of(&self, tuning: Tuning, network: Network) -> Option<&Setup> {
        self.setups.iter().rev().find(|setup| meant(setup) == Some((tuning, network)))
    }
}

fn meant(setup: &Setup) -> Option<(Tuning, Network)> {
    setup.scenario().ok().map(|scenario| (scenario.tuning, scenario.network))
}
