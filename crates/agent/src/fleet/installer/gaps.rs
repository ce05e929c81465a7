//! The data that a template may lack. `sync` and `render --staged` report it in the same way.

use crate::fleet::deploy::KEYS_MAX;
use rumormill_api::reports::MachineReport;

#[derive(Debug, Clone, Default)]
pub struct DataGaps {
    /// The keys that a template names and the node does not have. On a leaf, they can be sets or counters.
    pub absent_keys: Vec<String>,
}

impl DataGaps {
    pub fn add_to(&self, report: &mut MachineReport) {
        // One key beyond the limit shows the node that the list is incomplete.
        report.absent_keys = self.absent_keys.iter().take(KEYS_MAX + 1).cloned().collect();
    }
}
