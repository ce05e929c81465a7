//! Makes an agent's history behave like that of 0.2.0, for tests of upgrades.

use crate::agent::Agent;
use crate::history::imitation::{WithoutAges, format_1};
use crate::recovery::Recovered;
use std::sync::Arc;

impl Recovered {
    /// Makes the history send only the notes that 0.2.0 sends.
    pub fn imitate_0_2(&mut self) {
        if let Some(history) = &self.history {
            self.store.set_recorder(Arc::new(WithoutAges(history.clone())));
        }
    }
}

impl Agent {
    /// Returns the history file that 0.2.0 would leave, unless the history is disabled.
    pub fn history_file_of_0_2(&self) -> Option<Vec<u8>> {
        Some(format_1(self.history.as_ref()?, self.engine.state()))
    }
}
