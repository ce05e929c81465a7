//! Finds and reports the rollouts that `rollback`, `restore` and `revoke` abort.

use crate::support::connect::explain_client_error;
use crate::support::output::print;
use hyper::StatusCode;
use rumormill_api::rollouts::{AbortedRollouts, RolloutState, RolloutView};
use rumormill_node::client::ClientError;

/// Prints a line for each rollout unless the output is JSON, and warns if the abort is unconfirmed.
pub(super) fn report(aborted: &AbortedRollouts, is_json: bool) -> anyhow::Result<()> {
    if !is_json {
        for rollout in &aborted.rollouts {
            let verb = if is_running(rollout) { "would abort" } else { "aborted" };
            print(&format!("{verb} the rollout of {} to {}\n", rollout.key, rollout.service))?;
        }
    }
    if aborted.unconfirmed {
        eprintln!(
            "warning: no other node has confirmed the abort, so a rollout may continue and commit; \
             run `rumormill rollout abort KEY` on another node"
        );
    }
    Ok(())
}

pub(super) fn is_running(rollout: &RolloutView) -> bool {
    rollout.state == RolloutState::Running
}

/// Converts status 404 to `None`. A node before 0.3.0 responds with it to every request for rollouts.
pub(super) fn if_found<T>(response: Result<T, ClientError>) -> anyhow::Result<Option<T>> {
    match response {
        Ok(found) => Ok(Some(found)),
        Err(error) if error.status() == Some(StatusCode::NOT_FOUND) => Ok(None),
        Err(error) => Err(explain_client_error(error)),
    }
}
