//! `rumormill restore`: reads the file, runs the restore, and reports.

use super::restorer::Restorer;
use super::source::Source;
use crate::args::RestoreArgs;
use crate::commands::delete;
use crate::support::connect::{
    Method, client, count_with_noun, explain_client_error, has_live_peer, print_json, wait_for_sync,
};
use crate::support::exit::ExitError;
use crate::support::input;
use crate::support::output::print;
use crate::support::terminal::Progress;
use anyhow::bail;
use rumormill_agent::backup::{BackupKey, RestoreOptions, RestoreReport};
use rumormill_api::access::claimed_role;
use rumormill_api::rollouts::AbortedRollouts;
use rumormill_api::{Role, StatusView, SyncView};
use rumormill_node::SyncState;
use rumormill_node::client::Client;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

/// Restores the missing keys of a backup, or all keys with `--overwrite`. Writes nothing if the file is malformed.
pub(crate) async fn restore(args: &RestoreArgs) -> anyhow::Result<()> {
    let source = read_source(args)?;
    let backup = &source.backup;
    for key in backup.keys.iter().filter(|key| key.has_several_kinds()) {
        eprintln!(
            "warning: '{}' has several kinds, and `get` returns only the {}; to keep one, delete the key and write it again",
            key.name(),
            key.first_line().kind
        );
    }
    let client = client(&args.target)?.accepting_partial_data(args.allow_incomplete_store);
    let progress = Progress::start_counter("restoring", Some(backup.key_count()));
    let status = wait_for_sync(&client, "restore", Some(args.allow_incomplete_store)).await?;
    // Prompts and reports would otherwise share a line with the progress.
    drop(progress);
    // Only --force gets here with such a node. A dry run changes nothing.
    if status.sync.as_ref().is_some_and(|sync| sync.state != SyncState::Synced) && !args.dry_run {
        let accepted = client.send::<SyncView>(Method::POST, "sync/accept-loss", None::<&()>).await;
        accepted.map_err(explain_client_error)?;
    }
    let is_import = args.import || source.is_consul_export;
    let is_scoped = status.scope.is_some();
    if is_scoped && !is_import {
        eprintln!(
            "note: a scoped token restores as --import does, and holds back no node; rebuild a cluster with another token"
        );
    }
    if args.dry_run
        && let Some(role) =
            args.target.token.as_deref().and_then(claimed_role).filter(|role| *role < Role::Write)
    {
        eprintln!(
            "warning: the restore itself would fail, because a token with the role {role} cannot write"
        );
    }
    let options = RestoreOptions {
        overwrites: args.overwrite,
        is_dry_run: args.dry_run,
        is_import: is_import || is_scoped,
    };
    warn_of_later_join(&status, options);
    let surplus = confirm_surplus_keys(&client, &source, args).await?;
    let restorer = Restorer::new(&client, backup, options, status.scope.as_deref(), args.target.json);
    let (report, aborted) = restorer.run(surplus).await?;

    warn_of_differing_keys(&report);
    if args.target.json {
        print_json_report(&report, &aborted, source.skipped_keys.len(), args)?;
    } else {
        print_text_report(&report, source.skipped_keys.len(), args)?;
    }
    if !report.refused.is_empty() {
        let consequence = if args.prune.is_some() { ", so no key was deleted" } else { "" };
        let has_grants = backup.leaves.iter().any(|record| record.grant.is_some());
        let leaves = if has_grants { ", and no leaf was admitted" } else { "" };
        bail!(
            "{} could not be written{consequence}{leaves}; see the warnings above",
            count_with_noun(report.refused.len() as u64, "key")
        );
    }
    Ok(())
}

fn read_source(args: &RestoreArgs) -> anyhow::Result<Source> {
    let path = args.file.as_deref().unwrap_or(Path::new("-"));
    let refuse = |why| ExitError::usage(format!("{}: {why}; nothing was written", input::display_name(path)));
    let source = Source::read(path, args.skip_unsupported).map_err(refuse)?;
    let backup = &source.backup;
    if backup.key_count() == 0 && backup.leaves.is_empty() && source.skipped_keys.is_empty() {
        return Err(refuse("it contains no keys; check the command that has produced it".to_owned()));
    }
    // An import takes selected lines, but a prune would delete the keys of the others.
    if !args.import || args.prune.is_some() {
        backup.marks.check().map_err(|missing| {
            refuse(format!(
                "{missing}; use a complete copy, or pass --import without --prune to write only these lines. If you have removed lines on \
                 purpose, also remove the field \"backup\" from the first and the last line"
            ))
        })?;
    }
    Ok(source)
}

/// Explains what happens to the data of a cluster that this node joins only after the restore.
fn warn_of_later_join(status: &StatusView, options: RestoreOptions) {
    let Some(sync) = &status.sync else { return };
    let has_not_met_cluster = sync.may_lack_data || sync.awaits_cluster;
    if !options.is_import {
        if has_not_met_cluster {
            eprintln!(
                "warning: the node has reached none of its seeds, so this restore begins a new cluster; if they still have \
                 their data, they will be held back; see `rumormill held`"
            );
        }
        return;
    }
    if has_live_peer(status) && !has_not_met_cluster {
        return;
    }
    let effect = "the imported values will replace the cluster's, the imported counters will be added to its counters, and keys \
                  that it has deleted will return";
    if sync.has_other_seed || has_not_met_cluster {
        eprintln!(
            "warning: the node is connected to none of its seeds; when it reaches one, {effect}; import only on a node that has joined"
        );
    } else {
        eprintln!("note: the node has no peer; if it joins a cluster later, {effect}");
    }
}

fn warn_of_differing_keys(report: &RestoreReport) {
    if report.differing.is_empty() {
        return;
    }
    eprintln!("warning: these keys differ from the file, and are kept; --overwrite replaces them:");
    for key in &report.differing {
        eprintln!("  {key}");
    }
}

/// Returns the keys that `--prune` deletes, once the user has agreed.
async fn confirm_surplus_keys(
    client: &Client,
    source: &Source,
    args: &RestoreArgs,
) -> anyhow::Result<Vec<String>> {
    let Some(prefix) = &args.prune else { return Ok(Vec::new()) };
    let prefix = prefix.as_str();
    if !source.backup.keys.iter().any(|key| key.name().starts_with(prefix)) {
        return Err(ExitError::usage(format!(
            "the file has no key with the prefix '{prefix}', so --prune would delete all such keys; check the file, or use `rumormill del --prefix`"
        )));
    }
    let mut in_file: BTreeSet<&str> = source.backup.keys.iter().map(BackupKey::name).collect();
    in_file.extend(source.skipped_keys.iter().map(String::as_str));
    let mut keys = delete::list_keys(client, prefix, false).await?;
    keys.retain(|key| !in_file.contains(key.as_str()));
    if !args.yes && !args.dry_run {
        delete::confirm_deletion(&keys, prefix)?;
    }
    Ok(keys)
}

fn print_json_report(
    report: &RestoreReport,
    aborted: &AbortedRollouts,
    skipped_count: usize,
    args: &RestoreArgs,
) -> anyhow::Result<()> {
    let mut counts = json!({
        "written": report.written.len(),
        "kept": report.kept_count(),
        "ended": report.expired_count,
        "refused": report.refused.len(),
    });
    if args.overwrite {
        counts["replaced"] = report.replaced.len().into();
    }
    if args.skip_unsupported {
        counts["skipped"] = skipped_count.into();
    }
    if args.prune.is_some() {
        counts["deleted"] = report.deleted.len().into();
    }
    if args.dry_run {
        counts["keys"] =
            json!({ "written": report.written, "replaced": report.replaced, "deleted": report.deleted });
    }
    if !aborted.rollouts.is_empty() {
        counts["aborted"] = json!(aborted);
    }
    if !report.admitted_leaves.is_empty() {
        counts["admitted_leaves"] = json!(report.admitted_leaves);
    }
    print_json(&counts)
}

fn print_text_report(report: &RestoreReport, skipped_count: usize, args: &RestoreArgs) -> anyhow::Result<()> {
    if args.dry_run {
        // Scripts read the summary from stdout.
        for (verb, keys) in
            [("write", &report.written), ("replace", &report.replaced), ("delete", &report.deleted)]
        {
            keys.iter().for_each(|key| eprintln!("would {verb} {key}"));
        }
    }
    if !report.admitted_leaves.is_empty() {
        let verb = if args.dry_run { "would admit" } else { "admitted" };
        eprintln!(
            "{verb} these leaves: {}\nwarning: they follow the restored data, even if they have newer values or bundles; if one was removed after the \
                 backup, run `rumormill leaf remove` again",
            report.admitted_leaves.join(" ")
        );
    }
    let verb = if args.dry_run { "would be written" } else { "written" };
    let mut parts = vec![format!("{} {verb}", count_with_noun(report.written.len() as u64, "key"))];
    if args.overwrite {
        parts.push(format!("{} replaced; {} unchanged", report.replaced.len(), report.kept_count()));
    } else {
        parts.push(format!("{} kept", count_with_noun(report.kept_count() as u64, "existing key")));
    }
    parts.push(format!("{} expired", report.expired_count));
    if args.skip_unsupported {
        parts.push(format!("{} skipped", skipped_count));
    }
    if args.prune.is_some() {
        parts.push(format!("{} deleted", report.deleted.len()));
    }
    print(&format!("{}\n", parts.join("; ")))
}
