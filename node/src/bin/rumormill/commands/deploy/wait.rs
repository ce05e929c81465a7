//! `--wait`: follows the inventory until enough machines have confirmed a bundle.

use super::status::{deployment_path, describe_wait, format_count};
use crate::args::{DeployApplyArgs, Quorum};
use crate::automation::subscription::{log_outage, log_recovery};
use crate::support::bundles::fetch_bundle;
use crate::support::output::replace_control_characters;
use rumormill_agent::fleet::transfer_limit;
use rumormill_api::inventory::{DeploymentView, MachineCause, MachineState, MachineView};
use rumormill_api::shell::operand;
use rumormill_node::client::{Client, ClientError};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// How long the key may have another version. A node can receive the end of a rollout before its commit.
const COMMIT_DELAY_MAX: Duration = Duration::from_secs(15);

/// The default time limit until the node has returned the bundle, which determines the real one.
const PROVISIONAL_LIMIT: Duration = Duration::from_secs(60);

/// Maximum number of machines that an error names. The table above it lists all.
const MACHINES_SHOWN_MAX: usize = 10;

#[derive(Debug, thiserror::Error)]
pub(super) enum WaitError {
    #[error("another value has replaced it")]
    Replaced,
    #[error("{0}")]
    Refused(String),
    #[error("--wait was not reached within {limit:?}: {progress}")]
    Timeout { limit: Duration, progress: String },
    #[error("{rejected} of {} machines rejected it: {}", MachineView::count(.machines), format_progress(.machines))]
    Rejected { rejected: usize, machines: Vec<MachineView> },
    #[error("its failure limit has halted it: {}", format_progress(.machines))]
    Halted { machines: Vec<MachineView> },
}

/// Waits for `quorum`, and keeps the latest inventory of `version` in `latest`.
pub(super) async fn wait_for_quorum(
    quorum: Quorum,
    version: &str,
    chunk_bytes: u64,
    latest: &mut DeploymentView,
    args: &DeployApplyArgs,
    client: &Client,
) -> Result<(), WaitError> {
    let started = Instant::now();
    let mut limit = args.timeout_ms.map(Duration::from_millis);
    let mut printed_errors = BTreeSet::new();
    loop {
        match client.get::<DeploymentView>(&deployment_path(&args.key)).await {
            Ok(view) if view.version.as_deref() == Some(version) => {
                log_recovery();
                let previous = std::mem::replace(latest, view);
                let machines = &latest.machines;
                print_new_errors(version, machines, &mut printed_errors);
                let quorum_result = has_quorum(quorum, machines);
                if latest.halt.is_some() && !matches!(quorum_result, Ok(true)) {
                    return Err(WaitError::Halted { machines: machines.clone() });
                }
                if quorum_result? {
                    return Ok(());
                }
                if format_count(machines) != format_count(&previous.machines) && !args.target.json {
                    eprintln!("waiting: {}", format_count(machines));
                }
                match (previous.is_stalled(), latest.is_stalled(), describe_wait(latest)) {
                    (false, true, Some(stall)) => eprintln!("warning: {stall}"),
                    (true, false, _) => eprintln!("the deployment continues"),
                    _ => {}
                }
                if limit.is_none() {
                    limit = default_limit(&args.key, chunk_bytes, client).await;
                }
            }
            Ok(_) if latest.machines.is_empty() && started.elapsed() < COMMIT_DELAY_MAX => {}
            Ok(_) => return Err(WaitError::Replaced),
            Err(ClientError::Refused(problem)) if matches!(problem.status, 401 | 403 | 404) => {
                return Err(WaitError::Refused(problem.detail));
            }
            Err(error) => log_outage(&error.to_string()),
        }
        let limit = limit.unwrap_or(PROVISIONAL_LIMIT);
        if started.elapsed() >= limit {
            let mut progress = format_progress(&latest.machines);
            if let Some(wait) = describe_wait(latest) {
                progress += &format!("; {wait}");
            }
            return Err(WaitError::Timeout { limit, progress });
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Returns the next steps after a failed wait.
pub(super) fn advise(key: &str, machines: &[MachineView]) -> String {
    let mut advice = format!("see `rumormill deploy status {argument}`", argument = operand(&key));
    if machines.iter().any(|machine| !machine.is_online) {
        advice += &format!(
            ", and remove a retired machine with `rumormill deploy forget {argument} NODE`",
            argument = operand(&key)
        );
    }
    advice
}

/// Returns `true` if the machine has failed in a way that a return to the previous version can cure.
pub(super) fn has_failed_with(version: &str, machine: &MachineView) -> bool {
    use MachineCause::{Check, Command, Health, Invalid, NewConnection, OldFiles, Template, Uplink};
    if machine.state == MachineState::Rejected {
        return true;
    }
    let is_caused_by_files = matches!(
        machine.cause,
        Some(Check | Command | Health | Invalid | NewConnection | OldFiles | Template | Uplink)
    );
    // The last report of an offline machine can be about an earlier version.
    let has_seen_version = machine.is_online || machine.version.as_deref() == Some(version);
    machine.state == MachineState::Failing && is_caused_by_files && has_seen_version
}

/// Prints each kind of error once, for the first machine that has it.
fn print_new_errors(version: &str, machines: &[MachineView], printed: &mut BTreeSet<String>) {
    for machine in machines {
        let has_error = machine.is_online && machine.state == MachineState::Failing;
        if (has_error || has_failed_with(version, machine)) && printed.insert(machine.detail.clone()) {
            let error = format!("{}: {}", machine.node, machine.detail);
            eprintln!("warning: {}; see the log of `sync` there", replace_control_characters(&error));
        }
    }
}

async fn default_limit(key: &str, chunk_bytes: u64, client: &Client) -> Option<Duration> {
    let bundle = fetch_bundle(key, client).await.ok()??;
    let limit = transfer_limit(chunk_bytes) + bundle.trial_limit();
    Some(Duration::from_millis(bundle.start_limit().as_millis() + limit.as_millis()))
}

/// Fails if rejections have made the quorum unreachable.
fn has_quorum(quorum: Quorum, machines: &[MachineView]) -> Result<bool, WaitError> {
    let total = MachineView::count(machines);
    let needed = match quorum {
        Quorum::Count(count) => count,
        // An empty inventory confirms nothing.
        Quorum::Percent(percent) => (total * percent).div_ceil(100).max(1),
    };
    let rejected =
        MachineView::count(machines.iter().filter(|machine| machine.state == MachineState::Rejected));
    if rejected > 0 && total - rejected < needed {
        return Err(WaitError::Rejected { rejected, machines: machines.to_vec() });
    }
    Ok(MachineView::count(machines.iter().filter(|machine| machine.is_confirmed)) >= needed)
}

/// Returns the number of confirmed machines, and the names of the others.
fn format_progress(machines: &[MachineView]) -> String {
    let mut missing = Vec::new();
    for machine in machines.iter().filter(|machine| !machine.is_confirmed) {
        let state = match machine.state {
            _ if !machine.is_online => "offline",
            MachineState::Current => "unhealthy",
            state => state.as_str(),
        };
        missing.push(format!("{} ({state})", machine.node));
    }
    if missing.is_empty() {
        return format_count(machines);
    }
    missing.truncate(MACHINES_SHOWN_MAX);
    let omitted = MachineView::count(machines.iter().filter(|machine| !machine.is_confirmed)) - missing.len();
    if omitted > 0 {
        missing.push(format!("and {omitted} more"));
    }
    format!("{}, missing {}", format_count(machines), missing.join(", "))
}
