//! The work that an agent gives its driver.

use crate::fleet::{HubOutput, MarkUpdate, UplinkOutput};
use crate::services::CheckJob;
use rumormill_api::access::TokenId;
use rumormill_core::TraceEvent;
use rumormill_rollout::RolloutId;
use std::collections::BTreeMap;

#[derive(Debug)]
pub enum Output {
    /// Dial, send, close, or handle an event or a notice.
    Engine(rumormill_core::Output),
    /// Add a client's write to the trace.
    Trace(TraceEvent),
    /// Reject this token from now on, and close its connections.
    Revoked(TokenId),
    /// Run exactly these checks, by job number, and pass their changed results to
    /// [`handle_check_reports`](crate::Agent::handle_check_reports).
    RunChecks(BTreeMap<u64, CheckJob>),
    /// Save this update, and pass the resulting marks to [`set_start_marks`](crate::Agent::set_start_marks).
    SaveMark(MarkUpdate),
    /// The values of these rollouts are now staged. Complete the waiting requests of consumers.
    StagedChanged(Vec<RolloutId>),
    /// Send to a leaf, or close its connection.
    Hub(HubOutput),
    /// Dial a hub, send to it, or close the connection.
    Uplink(UplinkOutput),
}
