//! `--wait`: follows the inventory until enough machines have confirmed a bundle.

use super::status::{deployment_path, format_count};
use crate::args::{DeployApplyArgs, Quorum};
use crate::automation::subscription::{log_outage, log_recovery};
use anyhow::{bail, ensure};
use rumormill_agent::deploy::Bundle;
use rumormill_api::exact::EntryView;
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_node::client::{Client, ClientError, key_path};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long the key may have another version. A node can receive the end of a rollout before its commit.
const COMMIT_DELAY_MAX: Duration = Duration::from_secs(15);

/// The default time limit until the node has returned the bundle, which determines the real one.
const PROVISIONAL_LIMIT: Duration = Duration::from_secs(60);

/// Waits for `quorum`, and keeps the latest inventory of `version` in `machines`.
pub(super) async fn wait_for_quorum(
    quorum: Quorum,
    version: &str,
    machines: &mut Vec<MachineView>,
    args: &DeployApplyArgs,
    client: &Client,
) -> anyhow::Result<()> {
    let started = Instant::now();
    let mut limit = args.timeout_ms.map(Duration::from_millis);
    loop {
        match client.get::<DeploymentView>(&deployment_path(&args.key)).await {
            Ok(view) if view.version.as_deref() == Some(version) => {
                log_recovery();
                let has_progress = format_count(&view.machines) != format_count(machines);
                *machines = view.machines;
                if has_quorum(quorum, machines)? {
                    return Ok(());
                }
                if has_progress && !args.target.json {
                    eprintln!("waiting: {}", format_count(machines));
                }
                if limit.is_none() {
                    limit = default_limit(&args.key, client).await;
                }
            }
            Ok(_) if machines.is_empty() && started.elapsed() < COMMIT_DELAY_MAX => {}
            Ok(_) => bail!("another value has replaced it"),
            Err(ClientError::Refused(problem)) if matches!(problem.status, 401 | 403 | 404) => {
                bail!(problem.detail)
            }
            Err(error) => log_outage(&error.to_string()),
        }
        let limit = limit.unwrap_or(PROVISIONAL_LIMIT);
        ensure!(
            started.elapsed() < limit,
            "--wait was not reached within {limit:?}: {}",
            format_count(machines)
        );
        sleep(POLL_INTERVAL).await;
    }
}

async fn default_limit(key: &str, client: &Client) -> Option<Duration> {
    let entry: EntryView = client.get(&format!("keys/{}", key_path(key))).await.ok()?;
    let bundle = Bundle::parse(entry.value.0.get())?;
    Some(Duration::from_millis(bundle.fields.spread_ms + bundle.trial_limit().as_millis()))
}

/// Fails if rejections have made the quorum unreachable.
fn has_quorum(quorum: Quorum, machines: &[MachineView]) -> anyhow::Result<bool> {
    let needed = match quorum {
        Quorum::Count(count) => count,
        // An empty inventory confirms nothing.
        Quorum::Percent(percent) => (machines.len() * percent).div_ceil(100).max(1),
    };
    let rejected = machines.iter().filter(|machine| machine.state == MachineState::Rejected).count();
    ensure!(
        rejected == 0 || machines.len() - rejected >= needed,
        "{rejected} of {} machines rejected it",
        machines.len()
    );
    Ok(machines.iter().filter(|machine| machine.is_confirmed).count() >= needed)
}
