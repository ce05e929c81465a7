//! Prints the progress of a rollout to stderr, and turns its outcome into an exit status.

use super::describe;
use crate::args::TargetNode;
use crate::automation::subscription::{log_outage, log_recovery};
use crate::support::connect::{client, print_json};
use crate::support::output::print;
use anyhow::{Context, bail, ensure};
use rumormill_api::rollouts::{ParticipantState, ParticipantView, RolloutState, RolloutView};
use rumormill_api::shell::operand;
use rumormill_node::client::{Client, ClientError};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};
use tokio::time::sleep;

const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// How long the node may be unavailable. It is enough for a restart.
const OUTAGE_MAX: Duration = Duration::from_secs(60);

pub(super) async fn print_progress_until_end(
    rollout: RolloutView,
    target: &TargetNode,
) -> anyhow::Result<()> {
    let rollout = wait_for_end(rollout, target).await?;
    if target.json {
        print_json(&rollout)?;
    }
    require_commit(&rollout, target)?;
    if target.json { Ok(()) } else { print(&format!("committed {}\n", rollout.key)) }
}

/// Prints the progress of a rollout, and returns its final state.
pub(crate) async fn wait_for_end(
    mut rollout: RolloutView,
    target: &TargetNode,
) -> anyhow::Result<RolloutView> {
    let client = client(target)?.reusing_connections();
    let key = rollout.key.clone();
    let mut printed_states = BTreeMap::new();
    let mut down_nodes = BTreeSet::new();
    loop {
        if !target.json {
            print_progress(&rollout, &mut printed_states);
        }
        if rollout.state != RolloutState::Running {
            return Ok(rollout);
        }
        print_outages(&rollout, &mut down_nodes);
        rollout = refresh(&rollout, &client).await.with_context(|| {
            format!(
                "the outcome is unknown (see `rumormill rollout status {argument}` on any node)",
                argument = operand(&key)
            )
        })?;
    }
}

pub(crate) fn require_commit(rollout: &RolloutView, target: &TargetNode) -> anyhow::Result<()> {
    let key = &rollout.key;
    if let Some(advice) = advice(rollout)
        && !target.json
    {
        eprintln!("note: {advice}");
    }
    ensure!(
        rollout.state == RolloutState::Committed,
        "{key} was not committed: {}",
        describe::format_failure(rollout)
    );
    if rollout.failure.is_some() {
        eprintln!("warning: concurrently with the commit, {}", describe::format_failure(rollout));
    }
    Ok(())
}

fn advice(rollout: &RolloutView) -> Option<&'static str> {
    let failure = rollout.failure.as_ref()?;
    let is_awaited = |participant: &ParticipantView| {
        participant.state == ParticipantState::Waiting && failure.node.as_ref() == Some(&participant.node)
    };
    match failure.cause.as_str() {
        "check" if rollout.warm_up_ms.is_none() => {
            Some("if the service was only restarting, allow for that with --warm-up")
        }
        "consumer" => Some("a consumer that was killed leaves the staged value in use until it starts again"),
        "deadline" if rollout.waves.iter().flatten().any(is_awaited) => Some(
            "a participant waits while it or its service is down, or it has no consumer; check with --dry-run",
        ),
        _ => None,
    }
}

/// Returns a newer view of the same rollout.
async fn refresh(rollout: &RolloutView, client: &Client) -> anyhow::Result<RolloutView> {
    let started = Instant::now();
    loop {
        sleep(POLL_INTERVAL).await;
        let outage = match client.rollout(&rollout.key).await {
            Ok(latest) if latest.id == rollout.id => {
                log_recovery();
                return Ok(latest);
            }
            Ok(latest) if latest.started_us >= rollout.started_us => {
                bail!("the rollout {} has replaced this one", latest.id)
            }
            // A node that has restarted may still receive the plan from a peer.
            Ok(_) => "the node knows only an earlier rollout".to_owned(),
            Err(ClientError::Refused(problem)) if matches!(problem.status, 401 | 403) => {
                bail!(problem.detail)
            }
            Err(error) => error.to_string(),
        };
        ensure!(started.elapsed() < OUTAGE_MAX, outage);
        log_outage(&outage);
    }
}

fn print_progress(rollout: &RolloutView, printed_states: &mut BTreeMap<String, ParticipantState>) {
    for (wave, number) in rollout.waves.iter().zip(1..) {
        for participant in wave {
            let previous = printed_states.insert(participant.node.clone(), participant.state);
            if previous.unwrap_or(ParticipantState::Waiting) != participant.state {
                let state = participant.state.as_str();
                eprintln!("wave {number} of {}: {} {state}", rollout.waves.len(), participant.node);
            }
        }
    }
}

/// Prints the participants that have gone down or have returned since the previous call.
fn print_outages(rollout: &RolloutView, down_nodes: &mut BTreeSet<String>) {
    for ParticipantView { node, is_down, .. } in rollout.waves.iter().flatten() {
        if *is_down && down_nodes.insert(node.clone()) {
            eprintln!(
                "warning: {node} is down or unreachable, so the rollout waits for it and reverts at the deadline; \
                 to revert now, run `rumormill rollout abort {}`",
                operand(&rollout.key)
            );
        }
        if !is_down && down_nodes.remove(node) {
            eprintln!("{node} is reachable again");
        }
    }
}
