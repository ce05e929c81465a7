//! Finds and reports the rollouts that `rollback`, `restore` and `revoke` abort.

use crate::support::output::print;
use rumormill_api::rollouts::{AbortedRollouts, RolloutState, RolloutView};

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
