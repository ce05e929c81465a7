//! `rumormill deploy apply`: previews a deployment, starts it, and follows first the canaries and then the fleet.

use super::directory::{Packed, format_paths, is_within};
use super::status::{deployment_path, format_count, format_machines};
use super::wait::WaitError;
use super::{diff, directory, wait};
use crate::args::DeployApplyArgs;
use crate::commands::rollout::{describe, follow};
use crate::support::connect::{client, explain_deploy_error, print_json};
use crate::support::exit::ExitError;
use crate::support::output::print;
use crate::support::terminal::{Progress, confirm};
use anyhow::{Context, anyhow, ensure};
use hyper::Method;
use rumormill_api::deployments::{DeployAction, DeployRequest, DeployStart, FileDiff};
use rumormill_api::inventory::{DeploymentView, MachineView};
use rumormill_api::shell::operand;
use rumormill_node::archive::Contents;
use rumormill_node::client::{Client, ClientError};
use serde::Serialize;

const EXIT_UNCONFIRMED: u8 = 5;

/// Differs from [`EXIT_UNCONFIRMED`], because a rollback would undo an earlier deployment.
const EXIT_UNCHANGED_AND_UNCONFIRMED: u8 = 6;

/// The output of `--json`.
#[derive(Serialize)]
struct Outcome {
    #[serde(flatten)]
    start: DeployStart,
    /// Whether the key contains the files. Null if that is unknown.
    committed: Option<bool>,
    files: Vec<String>,
    machines: Vec<MachineView>,
}

pub(super) async fn run(args: &DeployApplyArgs) -> anyhow::Result<()> {
    let DeployApplyArgs { key, target, .. } = args;
    let packed = directory::pack(&args.directory, &args.packing)?;
    let mut request = dry_run_request(&packed, args);
    let client = client(target)?;
    let start = send(key, &request, &client).await?;
    let files = changed_files(key, &packed, &client).await?;
    if !args.packing.allow_incomplete {
        require_no_accidental_removal(&files, &packed)?;
    }
    let deployed = wait::fetch_bundle(key, &client).await;
    if let Some(Ok(deployed)) = deployed.as_ref().map(Contents::of_bundle) {
        packed.warn_of_lost_privacy(&deployed);
    }
    for warning in &start.warnings {
        eprintln!("warning: {warning}");
    }
    let preview = format_preview(&start, &files, &packed, args);
    let files = files.into_iter().map(|file| file.path).collect();
    let mut outcome = Outcome { start, committed: Some(false), files, machines: Vec::new() };
    if args.dry_run {
        return if target.json { print_json(&outcome) } else { print(&preview) };
    }
    if !(target.json && args.yes) {
        eprintln!("{preview}");
    }
    if outcome.start.action != DeployAction::Unchanged {
        if !args.yes {
            confirm(&format!("deploy revision {} to {key}", outcome.start.revision))?;
        }
        request.plan = Some(outcome.start.plan);
        request.dry_run = false;
        outcome.start = send(key, &request, &client).await?;
    }
    let result =
        follow_deployment(&mut outcome, deployed.is_some(), args, &client.reusing_connections()).await;
    if target.json {
        print_json(&outcome)?;
    } else if outcome.committed == Some(true) {
        let unconfirmed = format_machines(outcome.machines.iter().filter(|machine| !machine.is_confirmed));
        let outlook = if args.wait.is_none() && !unconfirmed.is_empty() {
            " so far; --wait waits for more"
        } else {
            ""
        };
        print(&format!("{}{outlook}\n{unconfirmed}", format_count(&outcome.machines)))?;
    }
    result
}

async fn follow_deployment(
    outcome: &mut Outcome,
    has_predecessor: bool,
    args: &DeployApplyArgs,
    client: &Client,
) -> anyhow::Result<()> {
    let DeployApplyArgs { key, target, .. } = args;
    let DeployStart { action, version, revision, rollout, .. } = &mut outcome.start;
    if !matches!(action, DeployAction::Unchanged | DeployAction::Write) {
        outcome.committed = None;
        let rollout = rollout.as_mut().context("the node's action is unknown; upgrade this command")?;
        if !target.json {
            eprintln!(
                "Ctrl-C leaves the canaries running, and `rumormill rollout abort {argument}` stops them",
                argument = operand(&key)
            );
        }
        *rollout = follow::wait_for_end(rollout.clone(), target).await?;
        outcome.committed = Some(false);
        follow::require_commit(rollout, target)?;
    }
    outcome.committed = Some(true);
    if *action != DeployAction::Unchanged && !target.json {
        print(&format!("committed revision {revision} of {key}\n"))?;
    }
    let Some(quorum) = args.wait else {
        match client.get::<DeploymentView>(&deployment_path(key)).await {
            Ok(view) if view.version.as_ref() == Some(version) => outcome.machines = view.machines,
            _ => eprintln!(
                "warning: the inventory is unknown; see `rumormill deploy status {argument}`",
                argument = operand(&key)
            ),
        }
        return Ok(());
    };
    let Err(error) = wait::wait_for_quorum(quorum, version, &mut outcome.machines, args, client).await else {
        return Ok(());
    };
    let advice = wait::advise(key, &outcome.machines);
    if *action == DeployAction::Unchanged {
        let message =
            format!("the key already had these files, but {error}; {advice}; --retry deploys them again");
        return Err(ExitError::with_code(EXIT_UNCHANGED_AND_UNCONFIRMED, message));
    }
    let mut message = format!("the bundle was committed, but {error}; {advice}");
    // After a replacement, a rollback would undo the other value.
    let can_roll_back = has_predecessor && !matches!(error, WaitError::Replaced);
    if can_roll_back && outcome.machines.iter().any(|machine| wait::has_failed_with(version, machine)) {
        message += &format!(
            "; to undo the deployment, run `rumormill deploy rollback {argument}`",
            argument = operand(&key)
        );
    }
    if matches!(error, WaitError::Halted { .. }) {
        message += &format!(
            "; to let the other machines try it, run `rumormill deploy resume {argument}`",
            argument = operand(&key)
        );
    }
    Err(ExitError::with_code(EXIT_UNCONFIRMED, message))
}

fn dry_run_request(packed: &Packed, args: &DeployApplyArgs) -> DeployRequest {
    let mut request = DeployRequest::default();
    request.archive = packed.archive.clone();
    request.private = packed.contents.private_paths();
    request.literal = packed.contents.literal_paths();
    request.service = args.service.clone();
    request.revision = args.revision.clone().or_else(|| packed.revision.clone());
    request.canaries = args.canaries.clone();
    request.canary_tag = args.canary_tag.clone();
    request.without = args.without.clone();
    request.soak_ms = args.soak_ms;
    request.warm_up_ms = args.warm_up_ms;
    request.spread_ms = args.spread_ms;
    request.unchecked = args.unchecked;
    request.create = args.create;
    request.force = args.force;
    request.retry = args.retry;
    request.repair = args.repair;
    request.no_canaries = args.no_canaries;
    request.try_keys = args.try_keys;
    request.max_failures = args.max_failures;
    request.dry_run = true;
    request
}

fn has_new_fields(request: &DeployRequest) -> bool {
    let has_marks = !request.private.is_empty() || !request.literal.is_empty();
    has_marks || request.repair || request.no_canaries || request.try_keys || request.max_failures.is_some()
}

async fn send(key: &str, request: &DeployRequest, client: &Client) -> anyhow::Result<DeployStart> {
    let _progress = Progress::start_timer("checking the canaries");
    client.send(Method::POST, &deployment_path(key), Some(request)).await.map_err(|error| match &error {
        ClientError::Refused(problem) if problem.kind == "/problems/rollout-obstacles" => anyhow!(
            "{error}. If no canary can be made ready, --no-canaries commits immediately, and each machine still \
             tests the bundle"
        ),
        ClientError::Refused(problem) if problem.status != 504 => diff::explain_error(error, has_new_fields(request)),
        _ if request.dry_run => explain_deploy_error(error),
        _ => anyhow!("{error}; the deployment may have started, so check `rumormill deploy status {argument}`", argument = operand(&key)),
    })
}

async fn changed_files(key: &str, packed: &Packed, client: &Client) -> anyhow::Result<Vec<FileDiff>> {
    let mut request = diff::request_for(packed);
    let mut result = diff::fetch(key, &request, client).await;
    // The dry run has accepted the replacement of this value.
    if matches!(&result, Err(ClientError::Refused(problem)) if problem.kind == "/problems/not-a-bundle") {
        request.base = Some(String::new());
        result = diff::fetch(key, &request, client).await;
    }
    Ok(result.map_err(explain_deploy_error)?.files)
}

/// Fails if a deployed file would be removed only because the checkout lacks it.
fn require_no_accidental_removal(files: &[FileDiff], packed: &Packed) -> anyhow::Result<()> {
    let removed = files.iter().filter(|file| file.change == "removed").map(|file| &file.path);
    let lost: Vec<_> =
        removed.filter(|path| packed.missing.iter().any(|missing| is_within(path, missing))).collect();
    ensure!(
        lost.is_empty(),
        "the checkout is incomplete, so the deployment would delete {} from every machine; complete it with `git \
         submodule update --init --recursive` or `git sparse-checkout disable`, or pass --allow-incomplete to delete them",
        format_paths(lost)
    );
    Ok(())
}

fn format_preview(
    start: &DeployStart,
    files: &[FileDiff],
    packed: &Packed,
    args: &DeployApplyArgs,
) -> String {
    let mut text = format!("{}, revision {}\n", args.key, start.revision);
    for file in files {
        let label = packed.contents.entries().get(&file.path).and_then(|entry| entry.marks().label());
        let marks = label.map(|label| format!(" ({label})")).unwrap_or_default();
        text += &format!("  {:8} {}{marks}\n", file.change, file.path);
    }
    match &start.rollout {
        Some(rollout) => text += &describe::format_plan(rollout),
        None if start.action == DeployAction::Unchanged => {
            text += "the files are unchanged; --retry deploys them again\n"
        }
        None if args.force => text += "every machine installs the bundle immediately, without a trial\n",
        None if args.no_canaries || args.retry => {
            text += "there are no canaries; each machine tests the bundle itself\n"
        }
        None => text += "the first deployment has no canaries\n",
    }
    text
}
