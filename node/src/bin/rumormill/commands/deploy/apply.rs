//! `rumormill deploy apply`: previews a deployment, starts it, and follows first the canaries and then the fleet.

use super::deployed::{self, Deployed};
use super::directory::{Chunked, Packed};
use super::status::{deployment_path, format_count, format_machines};
use super::wait::WaitError;
use super::{directory, wait};
use crate::args::{DeployApplyArgs, FailureLimit, PackingArgs};
use crate::commands::rollout::{describe, follow};
use crate::support::advice::with_flags;
use crate::support::chunks::RemoteChunks;
use crate::support::connect::{client, count_with_noun, explain_deploy_error, print_json};
use crate::support::exit::ExitError;
use crate::support::output::print;
use crate::support::terminal::{Progress, confirm};
use anyhow::{Context, anyhow};
use hyper::Method;
use rumormill_api::chunks::PlannedUpload;
use rumormill_api::deployments::{DeployAction, DeployRequest, DeployStart, FileDiff};
use rumormill_api::inventory::{DeploymentView, MachineView};
use rumormill_api::next_step::NextStep;
use rumormill_api::shell::operand;
use rumormill_node::archive::Files;
use rumormill_node::client::{Client, ClientError};
use serde::Serialize;
use std::collections::BTreeMap;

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

impl Outcome {
    /// Takes the machines from the latest inventory, and prints the warnings that the preview did not have.
    fn add_inventory(&mut self, view: DeploymentView) {
        for warning in view.warnings {
            if !self.start.warnings.contains(&warning) {
                eprintln!("warning: {warning}");
                self.start.warnings.push(warning);
            }
        }
        self.machines = view.machines;
    }
}

pub(super) async fn run(args: &DeployApplyArgs) -> anyhow::Result<()> {
    let DeployApplyArgs { key, target, .. } = args;
    let packed = directory::pack(&args.directory, &args.packing)?;
    let mut request = dry_run_request(&packed, args);
    let client = client(target)?;
    let start = send(key, &request, &client).await?;
    let deployed = deployed::fetch(key, &packed, &client).await?;
    let has_predecessor = matches!(deployed, Deployed::Bundle(_));
    let files = changed_files(deployed, &packed, &args.packing)?;
    for warning in &start.warnings {
        eprintln!("warning: {}", with_flags(warning));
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
    let has_changes = outcome.start.action != DeployAction::Unchanged;
    if has_changes && !args.yes {
        confirm(&format!("deploy revision {} to {key}", outcome.start.revision))?;
    }
    let transfer_bytes = outcome.start.transfer_bytes;
    if let Some(chunked) = packed.chunked.as_ref().filter(|_| transfer_bytes > Some(0)) {
        upload(key, chunked, &client).await?;
    }
    // For unchanged files, the request only removes unused chunks.
    if has_changes || transfer_bytes.is_some() {
        request.plan = Some(outcome.start.plan);
        request.dry_run = false;
        request.upload = None;
        outcome.start = send(key, &request, &client).await?;
        outcome.start.transfer_bytes = transfer_bytes;
    }
    let client = client.reusing_connections();
    let result = follow_deployment(&mut outcome, has_predecessor, packed.chunk_bytes(), args, &client).await;
    print_machine_warnings(&outcome.machines);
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

/// Prints each warning of the inventory once.
fn print_machine_warnings(machines: &[MachineView]) {
    let mut affected: BTreeMap<&String, Vec<&MachineView>> = BTreeMap::new();
    for machine in machines {
        for warning in &machine.warnings {
            affected.entry(warning).or_default().push(machine);
        }
    }
    for (warning, machines) in affected {
        let first = &machines[0].node;
        match MachineView::count(machines) - 1 {
            0 => eprintln!("warning: {first}: {warning}"),
            others => {
                eprintln!("warning: {first} and {}: {warning}", count_with_noun(others as u64, "other"))
            }
        }
    }
}

async fn follow_deployment(
    outcome: &mut Outcome,
    has_predecessor: bool,
    chunk_bytes: u64,
    args: &DeployApplyArgs,
    client: &Client,
) -> anyhow::Result<()> {
    let DeployApplyArgs { key, target, .. } = args;
    let DeployStart { action, version, revision, rollout, transfer_bytes, .. } = &mut outcome.start;
    if !matches!(action, DeployAction::Unchanged | DeployAction::Write) {
        outcome.committed = None;
        let rollout = rollout.as_mut().context("the node's action is unknown; upgrade this command")?;
        if !target.json {
            eprintln!(
                "Ctrl-C leaves the canaries running, and `rumormill deploy abort {argument}` stops them",
                argument = operand(&key)
            );
            if let Some(bytes @ 1..) = transfer_bytes {
                eprintln!(
                    "each canary starts once it has received {bytes} bytes, and reports its old revision until then"
                );
            }
        }
        *rollout = follow::wait_for_end(rollout.clone(), target).await?;
        outcome.committed = Some(false);
        follow::require_commit(rollout, target)?;
    }
    outcome.committed = Some(true);
    if *action != DeployAction::Unchanged && !target.json {
        print(&format!("committed revision {revision} of {key}\n"))?;
    }
    let version = version.clone();
    let is_unchanged = *action == DeployAction::Unchanged;
    let Some(quorum) = args.wait else {
        match client.get::<DeploymentView>(&deployment_path(key)).await {
            Ok(view) if view.version == Some(version) => outcome.add_inventory(view),
            _ => eprintln!(
                "warning: the inventory is unknown; see `rumormill deploy status {argument}`",
                argument = operand(&key)
            ),
        }
        return Ok(());
    };
    let mut view = DeploymentView::default();
    let result = wait::wait_for_quorum(quorum, &version, chunk_bytes, &mut view, args, client).await;
    let next_steps = NextStep::of_deployment(&view);
    outcome.add_inventory(view);
    let Err(error) = result else { return Ok(()) };
    let advice = wait::advise(key, &outcome.machines);
    if is_unchanged {
        let message =
            format!("the key already had these files, but {error}; {advice}; --retry deploys them again");
        return Err(ExitError::with_code(EXIT_UNCHANGED_AND_UNCONFIRMED, message));
    }
    let mut message = format!("the bundle was committed, but {error}; {advice}");
    // After a replacement, a rollback would undo the other value.
    let can_roll_back = has_predecessor && !matches!(error, WaitError::Replaced);
    if can_roll_back && outcome.machines.iter().any(|machine| wait::has_failed_with(&version, machine)) {
        message += &format!(
            "; to undo the deployment, run `rumormill deploy rollback {argument}`",
            argument = operand(&key)
        );
    }
    if matches!(error, WaitError::Halted { .. }) {
        message += &format!("; {}", NextStep::join(&next_steps));
    }
    Err(ExitError::with_code(EXIT_UNCONFIRMED, message))
}

fn dry_run_request(packed: &Packed, args: &DeployApplyArgs) -> DeployRequest {
    let mut request = DeployRequest::default();
    request.archive = packed.archive.clone();
    if let Some(chunked) = &packed.chunked {
        let upload = request.upload.insert(PlannedUpload::default());
        upload.digest = chunked.digest.clone();
        upload.sizes =
            chunked.chunks.sizes().into_iter().map(|(hash, size)| (hash.to_string(), size)).collect();
        request.ignore_capacity = args.ignore_capacity;
    } else {
        request.private = packed.contents.private_paths();
        request.literal = packed.contents.literal_paths();
    }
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
    match args.max_failures {
        FailureLimit::Count(count) => request.max_failures = Some(count),
        FailureLimit::Unlimited => request.no_failure_limit = true,
    }
    request.dry_run = true;
    request
}

async fn send(key: &str, request: &DeployRequest, client: &Client) -> anyhow::Result<DeployStart> {
    let _progress = Progress::start_timer("checking the canaries");
    client.send(Method::POST, &deployment_path(key), Some(request)).await.map_err(|error| match &error {
        ClientError::Refused(problem) if problem.kind == "/problems/rollout-obstacles" => anyhow!(
            "{error}. If no canary can be made ready, --no-canaries commits immediately, and each machine still \
             tests the bundle"
        ),
        ClientError::Refused(problem) if problem.status != 504 => explain_deploy_error(error),
        _ if request.dry_run => explain_deploy_error(error),
        _ => anyhow!("{error}; the deployment may have started, so check `rumormill deploy status {argument}`", argument = operand(&key)),
    })
}

async fn upload(key: &str, chunked: &Chunked, client: &Client) -> anyhow::Result<()> {
    let client = &client.clone().reusing_connections();
    let uploaded = RemoteChunks { key, client }.upload(chunked.manifest, &chunked.chunks, true).await;
    uploaded.map_err(|error| {
        anyhow!("failed to upload the files: {error}; nothing was deployed, and repeating the command continues the upload")
    })
}

/// Compares the files, without their lines.
fn changed_files(deployed: Deployed, packed: &Packed, args: &PackingArgs) -> anyhow::Result<Vec<FileDiff>> {
    let base = match deployed {
        Deployed::Bundle(files) => files,
        // The dry run has accepted the replacement of another value.
        Deployed::Absent | Deployed::Other => Files::default(),
        Deployed::Incomplete => {
            eprintln!(
                "warning: the node lacks chunks of the deployed bundle, so all files are listed as added"
            );
            Files::default()
        }
    };
    let comparison = packed.files().compare_with(&base, 0)?;
    directory::require_no_lost_privacy(&comparison.exposed_paths, args)?;
    Ok(comparison.diff.files)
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
    if let Some(bytes) = start.transfer_bytes.filter(|bytes| *bytes > 0) {
        text += &format!("every member receives {bytes} of the bundle's {} bytes\n", packed.chunk_bytes());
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
