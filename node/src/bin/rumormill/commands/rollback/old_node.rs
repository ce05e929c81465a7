//! Refuses the rollbacks that a node of 0.3.0 would get wrong, because its rollbacks ignore its rollouts.

use crate::commands::aborts::{if_found, is_running};
use crate::support::connect::explain_client_error;
use anyhow::{anyhow, bail, ensure};
use rumormill_api::StatusView;
use rumormill_api::exact::EntryView;
use rumormill_api::history::RollbackView;
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_core::rollout::INCIDENT_SPAN;
use rumormill_node::client::{Client, key_path};

/// Fails if the rollback would leave a rollout running, or would go back further than the operator intends.
pub(super) async fn check_key_rollback(
    client: &Client,
    key: &str,
    has_target: bool,
    planned: &RollbackView,
) -> anyhow::Result<()> {
    let Some(rollout) = if_found(client.rollout(key).await)? else { return Ok(()) };
    if is_running(&rollout) && !(has_target && cancels(planned, &rollout)) {
        return Err(running_error(key));
    }
    if !has_target && was_stopped_recently(client, &rollout).await? {
        bail!(
            "nothing was changed: the latest rollout of '{key}' failed or was aborted, so the key still has its stable \
             value; to restore an older one, pass --to with a VERSION from `rumormill history`"
        );
    }
    Ok(())
}

/// Fails if the rollback may leave a rollout under `prefix` running.
pub(super) async fn check_prefix_rollback(
    client: &Client,
    prefix: &str,
    planned: &RollbackView,
) -> anyhow::Result<()> {
    let list = if_found(client.rollouts().await)?.unwrap_or_default();
    for rollout in &list.rollouts {
        if is_running(rollout) && rollout.key.starts_with(prefix) && !cancels(planned, rollout) {
            return Err(running_error(&rollout.key));
        }
    }
    ensure!(
        list.omitted == 0 || !list.rollouts.iter().all(is_running),
        "nothing was changed: this node runs 0.3.0, and cannot list all running rollouts; use an upgraded node"
    );
    Ok(())
}

fn cancels(planned: &RollbackView, rollout: &RolloutView) -> bool {
    planned.changes.iter().any(|change| change.key == rollout.key)
}

/// Returns `true` if the rollout failed or was aborted in the last hour, and its key has not been written since.
async fn was_stopped_recently(client: &Client, rollout: &RolloutView) -> anyhow::Result<bool> {
    if rollout.state != RolloutState::Aborted {
        return Ok(rollout.is_incident);
    }
    let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
    let age_us = status.at_us.saturating_sub(rollout.ended_us.unwrap_or(rollout.started_us));
    let entry: Option<EntryView> = if_found(client.get(&format!("keys/{}", key_path(&rollout.key))).await)?;
    let written_us = entry.and_then(|entry| entry.stamp_us);
    Ok(age_us < INCIDENT_SPAN.as_micros() && written_us.is_some_and(|at_us| at_us < rollout.started_us))
}

fn running_error(key: &str) -> anyhow::Error {
    anyhow!(
        "nothing was changed: a rollout of '{key}' is running, and a rollback on a node of 0.3.0 does not abort it; \
         return to the stable value with `rumormill rollout abort KEY`"
    )
}
