//! `rumormill deploy rollback`: previews a rollback, and then makes exactly that one.

use crate::args::DeployRollbackArgs;
use crate::commands::aborts;
use crate::support::connect::{client, explain_client_error, print_json};
use crate::support::output::{print, replace_control_characters};
use crate::support::terminal::confirm;
use anyhow::anyhow;
use hyper::Method;
use rumormill_api::deployments::{BundleDiff, DiffRequest, FileDiff};
use rumormill_api::revisions::{BundleRollback, BundleRollbackView, MachinePath, RevisionState};
use rumormill_api::shell::operand;
use rumormill_node::client::{Client, ClientError, key_path};
use serde::Serialize;

/// The output of `--json`.
#[derive(Serialize)]
struct Outcome {
    #[serde(flatten)]
    rollback: BundleRollbackView,
    /// The paths that differ. Null if that is unknown.
    files: Option<Vec<String>>,
}

pub(super) async fn run(args: &DeployRollbackArgs) -> anyhow::Result<()> {
    let DeployRollbackArgs { key, target, .. } = args;
    let client = client(target)?;
    let mut request = BundleRollback::default();
    request.to = args.to.clone();
    request.dry_run = true;
    let mut rollback = send(key, &request, &client).await?;
    let files = changed_files(key, &mut rollback, &client).await;
    let preview = format_preview(key, &rollback, files.as_deref().unwrap_or_default());
    let files = files.map(|files| files.into_iter().map(|file| file.path).collect());
    if args.dry_run {
        return if target.json { print_json(&Outcome { rollback, files }) } else { print(&preview) };
    }
    if !(target.json && args.yes) {
        eprintln!("{preview}");
    }
    if !args.yes
        && let Some(action) = describe_action(key, &rollback)
    {
        confirm(&action)?;
    }
    request.plan = Some(rollback.plan);
    request.dry_run = false;
    let rollback = send(key, &request, &client).await?;
    aborts::report(&rollback.aborted, target.json)?;
    if target.json {
        return print_json(&Outcome { rollback, files });
    }
    match restored_revision(&rollback) {
        Some(revision) => print(&format!(
            "rolled back {key} to revision {revision}; `rumormill deploy status {argument}` shows the machines\n",
            argument = operand(&key)
        )),
        None if rollback.aborted.rollouts.is_empty() => print("nothing to roll back\n"),
        None => Ok(()),
    }
}

async fn send(key: &str, request: &BundleRollback, client: &Client) -> anyhow::Result<BundleRollbackView> {
    let path = format!("rollback/bundles/{}", key_path(key));
    client.send(Method::POST, &path, Some(request)).await.map_err(|error| match &error {
        ClientError::Refused(problem) if problem.status < 500 => explain_client_error(error),
        _ if request.dry_run => explain_client_error(error),
        // A repetition would go one more step back.
        _ => anyhow!(
            "{error}; check `rumormill deploy history {argument}` before you repeat the rollback",
            argument = operand(&key)
        ),
    })
}

/// Takes the archive from a dry run, and compares it with the key. A failure only warns, because it must not prevent a rollback.
async fn changed_files(
    key: &str,
    rollback: &mut BundleRollbackView,
    client: &Client,
) -> Option<Vec<FileDiff>> {
    let Some(archive) = rollback.archive.take() else { return Some(Vec::new()) };
    let mut request = DiffRequest::default();
    request.archive = archive;
    if rollback.from.is_none() {
        request.base = Some(String::new());
    }
    match client.send::<BundleDiff>(Method::POST, &format!("diffs/{}", key_path(key)), Some(&request)).await {
        Ok(diff) => Some(diff.files),
        Err(error) => {
            eprintln!("warning: failed to list the files that differ: {error}");
            None
        }
    }
}

fn restored_revision(rollback: &BundleRollbackView) -> Option<&str> {
    rollback.to.as_ref()?.revision.as_deref()
}

/// Returns `None` if the rollback changes nothing.
fn describe_action(key: &str, rollback: &BundleRollbackView) -> Option<String> {
    match restored_revision(rollback) {
        Some(revision) => Some(format!("roll back {key} to revision {revision}")),
        None if rollback.aborted.rollouts.is_empty() => None,
        None => Some(format!("abort the running deployment of {key}")),
    }
}

fn format_preview(key: &str, rollback: &BundleRollbackView, files: &[FileDiff]) -> String {
    let from =
        rollback.from.as_ref().map_or("no bundle".to_owned(), |revision| format!("revision {revision}"));
    let mut text = match restored_revision(rollback) {
        Some(revision) => format!("{key}, from {from} to revision {revision}\n"),
        None => format!("{key} keeps {from}\n"),
    };
    for file in files {
        text += &format!("  {:8} {}\n", file.change, file.path);
    }
    if !rollback.aborted.rollouts.is_empty() {
        text += "the running deployment is aborted, and its canaries restore their files\n";
    }
    if let Some(to) = &rollback.to {
        if to.state == RevisionState::Withdrawn {
            text += "an earlier rollback, or the lack of any pass, has withdrawn these files\n";
        }
        text += "there are no canaries, and machines that have passed this version switch immediately\n";
    }
    if rollback.is_unfinished {
        text +=
            "this version had not reached all machines, and the others try it under its limit on failures\n";
    }
    text += &format_machines("these hand edits are replaced", &rollback.modified);
    text += &format_machines(
        "these machines have rejected this version, and keep their files",
        &rollback.rejected,
    );
    replace_control_characters(&text)
}

/// Returns a list under a heading, or nothing if there is no machine.
fn format_machines(heading: &str, machines: &[MachinePath]) -> String {
    if machines.is_empty() {
        return String::new();
    }
    let mut text = format!("{heading}:\n");
    for MachinePath { node, path, .. } in machines {
        text += &format!("  {node}  {}\n", path.replace(char::is_control, "\u{fffd}"));
    }
    text
}
