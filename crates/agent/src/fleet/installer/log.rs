//! Logs each change of the reported state, and the mistakes that would leave a new machine waiting.

use super::node_view::Logged;
use super::state::Installer;
use crate::SYNC_LOG_TARGET;
use crate::fleet::deploy::inventory::describe_cause;
use rumormill_api::inventory::MachineCause;
use rumormill_api::reports::MachineReport;
use tracing::{info, warn};

impl Installer {
    pub(super) fn log_changes(&mut self, report: &MachineReport) {
        let Some(target) = &self.node.target else { return };
        let present = Logged {
            state: report.state,
            cause: report.cause,
            lacks_key: *target == Err(MachineCause::Deleted),
            lacks_service: self.node.evidence.lacks_service,
        };
        let previous = std::mem::replace(&mut self.node.logged, present);
        if present.lacks_key && !previous.lacks_key {
            warn!(target: SYNC_LOG_TARGET, key = self.config.key, "the key does not exist; check its name, or run `rumormill deploy apply --create`");
        }
        if present.lacks_service && !previous.lacks_service {
            warn!(target: SYNC_LOG_TARGET, service = self.config.service, "the node has no instance of the service; check its name, or register it with a health check");
        }
        if present.state != previous.state || present.cause != previous.cause {
            let cause = present.cause.map(describe_cause);
            info!(target: SYNC_LOG_TARGET, state = present.state.as_str(), cause, "the state has changed");
        }
    }
}
