//! Aborts the rollouts of the keys in a backup.

use crate::commands::aborts::is_running;
use crate::support::connect::{explain_client_error, has_problem_type};
use anyhow::bail;
use rumormill_api::rollouts::{AbortedRollouts, RolloutView};
use rumormill_node::client::Client;
use std::collections::BTreeSet;

/// Aborts the running rollouts of the keys. A dry run only lists them.
pub(super) async fn abort(
    client: &Client,
    keys: &BTreeSet<String>,
    is_dry_run: bool,
) -> anyhow::Result<AbortedRollouts> {
    let mut running = find_running(client, keys).await?;
    running.sort_by(|a, b| a.key.cmp(&b.key));
    let mut aborted = AbortedRollouts::default();
    if is_dry_run {
        aborted.rollouts = running;
        return Ok(aborted);
    }
    for RolloutView { key, .. } in running {
        match client.abort_rollout(&key, None).await {
            Ok(rollout) => {
                aborted.unconfirmed |= rollout.abort_confirmed != Some(true);
                aborted.rollouts.push(rollout);
            }
            // The restore reads the key afterwards, so it overwrites a commit.
            Err(error) if has_problem_type(&error, "rollout-ended") => {}
            Err(error) => {
                bail!(
                    "failed to abort the rollout of '{key}': {}; that key was not changed",
                    explain_client_error(error)
                )
            }
        }
    }
    Ok(aborted)
}

async fn find_running(client: &Client, keys: &BTreeSet<String>) -> anyhow::Result<Vec<RolloutView>> {
    let mut list = client.rollouts().await.map_err(explain_client_error)?;
    // The list is bounded, and begins with the running rollouts.
    let may_omit_running = list.omitted > 0 && list.rollouts.iter().all(is_running);
    if !may_omit_running {
        list.rollouts.retain(|rollout| is_running(rollout) && keys.contains(&rollout.key));
        return Ok(list.rollouts);
    }
    let mut running = Vec::new();
    for key in keys {
        match client.rollout(key).await {
            Ok(mut rollout) if is_running(&rollout) => {
                rollout.value = None;
                running.push(rollout);
            }
            Err(error) if !has_problem_type(&error, "no-rollout") => return Err(explain_client_error(error)),
            _ => {}
        }
    }
    Ok(running)
}
