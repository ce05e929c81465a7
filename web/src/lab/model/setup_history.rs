//! Remembers the values that the settings panel had during a simulation, so that a seek can restore them.

use crate::setup::Setup;
use rumormill_core::Tuning;
use rumormill_sim::Network;

/// Maximum number of settings panel states remembered per simulation. Each keystroke in the panel can add
/// one.
const SETUPS_MAX: usize = 256;

/// The successive values of the settings panel during one simulation.
#[derive(Clone, Debug, Default)]
pub(crate) struct History {
    pub(super) initial_settings: Option<RuntimeSettings>,
    setups: Vec<Setup>,
}

/// The settings that can change during a run.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct RuntimeSettings {
    pub tuning: Tuning,
    pub network: Network,
}

impl History {
    /// Records the settings panel's values at the start of a new simulation.
    pub(crate) fn start_run(&mut self, setup: &Setup) {
        self.setups.clear();
        self.initial_settings = runtime_settings(setup);
        self.record(setup);
    }

    /// Records the settings panel's values after the user has changed them.
    pub(crate) fn record(&mut self, setup: &Setup) {
        if self.setups.len() == SETUPS_MAX {
            self.setups.remove(0);
        }
        if !self.setups.contains(setup) {
            self.setups.push(setup.clone());
        }
    }

    /// Returns the most recent settings panel values that produce `tuning` and `network`.
    pub(super) fn find(&self, tuning: Tuning, network: Network) -> Option<&Setup> {
        self.setups
            .iter()
            .rev()
            .find(|setup| runtime_settings(setup) == Some(RuntimeSettings { tuning, network }))
    }
}

fn runtime_settings(setup: &Setup) -> Option<RuntimeSettings> {
    setup
        .scenario()
        .ok()
        .map(|scenario| RuntimeSettings { tuning: scenario.tuning, network: scenario.network })
}
