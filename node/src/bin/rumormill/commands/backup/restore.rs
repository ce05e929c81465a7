//! The steps of `rumormill restore`: read the file, write its keys, delete the surplus ones, and report.

use super::file::{BackupLine, parse_backup};
use super::restorer::{RestoreOutcome, Restorer};
use super::{consul, rollouts};
use crate::args::RestoreArgs;
use crate::commands::aborts;
use crate::commands::delete;
use crate::support::connect::{
    CONCURRENCY, client, count_with_noun, explain_client_error, print_json, wait_for_sync,
};
use crate::support::exit::ExitError;
use crate::support::input;
use crate::support::output::print;
use crate::support::terminal::Progress;
use anyhow::bail;
use futures_util::{StreamExt, stream};
use rumormill_api::rollouts::AbortedRollouts;
use rumormill_node::client::{Client, ClientError};
use rumormill_node::trust::REVOKED_PREFIX;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;
use tracing::warn;

/// The content of a backup or of a Consul export.
struct Source {
    lines: Vec<BackupLine>,
    skipped_keys: Vec<String>,
}

#[derive(Default)]
struct Report {
    written: Vec<String>,
    replaced: Vec<String>,
    deleted: Vec<String>,
    kept: usize,
    expired: usize,
    refused: usize,
    skipped: usize,
    aborted: AbortedRollouts,
}

/// Restores the missing keys of a backup, or all keys with `--overwrite`. Writes nothing if the file is invalid.
pub(crate) async fn restore(args: &RestoreArgs) -> anyhow::Result<()> {
    let source = read_source(args)?;
    if source.lines.is_empty() && source.skipped_keys.is_empty() {
        eprintln!("warning: the file contains no keys; check that the backup has succeeded");
    }
    let client = client(&args.target)?;
    let progress = Progress::start_counter("restoring", Some(source.lines.len()));
    wait_for_sync(&client, "restore", args.allow_incomplete_store).await?;
    // Prompts and reports would otherwise share a line with the progress.
    drop(progress);
    let surplus = confirm_surplus_keys(&client, &source, args).await?;
    let mut aborted = AbortedRollouts::default();
    if args.overwrite {
        let keys = source.lines.iter().map(|line| line.key.clone()).collect();
        aborted = rollouts::abort(&client, &keys, args.dry_run).await?;
        aborts::report(&aborted, args.target.json)?;
    }
    let report = write_keys(&client, source.lines, args).await?;
    let mut report = Report { aborted, skipped: source.skipped_keys.len(), ..report };
    if report.refused == 0 && !surplus.is_empty() {
        let aborted = rollouts::abort(&client, &surplus.iter().cloned().collect(), args.dry_run).await?;
        aborts::report(&aborted, args.target.json)?;
        report.aborted.unconfirmed |= aborted.unconfirmed;
        report.aborted.rollouts.extend(aborted.rollouts);
        if !args.dry_run {
            delete::delete_keys(&client, &surplus).await?;
        }
        report.deleted = surplus;
    }
    if args.target.json {
        report.print_json(args)?;
    } else {
        report.print_text(args)?;
    }
    if report.refused > 0 {
        let consequence = if args.prune.is_some() { ", so no key was deleted" } else { "" };
        bail!(
            "{} could not be written{consequence}; see the warnings above",
            count_with_noun(report.refused as u64, "key")
        );
    }
    Ok(())
}

fn read_source(args: &RestoreArgs) -> anyhow::Result<Source> {
    let path = args.file.as_deref().unwrap_or(Path::new("-"));
    let invalid =
        |why| ExitError::usage(format!("{}: {why}; nothing was written", input::display_name(path)));
    let text = input::read_large_text_file(path).map_err(invalid)?;
    if !consul::is_export(&text) {
        return Ok(Source { lines: parse_backup(&text).map_err(invalid)?, skipped_keys: Vec::new() });
    }
    let export = consul::read_export(&text, args.skip_unsupported).map_err(invalid)?;
    let skipped_keys = export.unsupported_keys.into_iter().map(|unsupported| unsupported.key).collect();
    Ok(Source { lines: export.lines, skipped_keys })
}

/// Returns the keys that `--prune` deletes, once the user has agreed.
async fn confirm_surplus_keys(
    client: &Client,
    source: &Source,
    args: &RestoreArgs,
) -> anyhow::Result<Vec<String>> {
    let Some(prefix) = &args.prune else { return Ok(Vec::new()) };
    let prefix = prefix.as_str();
    if !source.lines.iter().any(|line| line.key.starts_with(prefix) && line.revoked_token().is_none()) {
        return Err(ExitError::usage(format!(
            "the file has no key with the prefix '{prefix}', so --prune would delete all such keys; check the file, or use `rumormill del --prefix`"
        )));
    }
    let in_file: BTreeSet<&String> =
        source.lines.iter().map(|line| &line.key).chain(&source.skipped_keys).collect();
    let mut keys = delete::list_keys(client, prefix, false).await?;
    keys.retain(|key| !in_file.contains(key));
    if !args.yes && !args.dry_run {
        delete::confirm_deletion(&keys, prefix)?;
    }
    Ok(keys)
}

async fn write_keys(client: &Client, lines: Vec<BackupLine>, args: &RestoreArgs) -> anyhow::Result<Report> {
    let all = lines.len();
    let progress = Progress::start_counter("restoring", Some(all));
    let restorer = &Restorer::new(client, args, all).await?;
    let restore_all = |lines: Vec<BackupLine>| {
        let done = stream::iter(lines).map(|line| async move { (restorer.restore(&line).await, line.key) });
        done.buffer_unordered(CONCURRENCY)
    };
    // Revocations come first, so that a client without the admin role fails before it has restored any data.
    let (revocations, data) = lines.into_iter().partition(|line| line.revoked_token().is_some());
    let mut done = std::pin::pin!(restore_all(revocations).chain(restore_all(data)));
    let mut report = Report::default();
    while let Some((restored, key)) = done.next().await {
        progress.advance(1);
        match restored {
            Ok(RestoreOutcome::Written) => report.written.push(key),
            Ok(RestoreOutcome::Replaced) => report.replaced.push(key),
            Ok(RestoreOutcome::Kept) => report.kept += 1,
            Ok(RestoreOutcome::Expired) => report.expired += 1,
            Err(error) => {
                // Authorisation, readiness and connection errors would affect every remaining key.
                let ends = match error.downcast_ref() {
                    Some(ClientError::Refused(problem)) => [401, 403, 503].contains(&problem.status),
                    Some(_) => true,
                    None => false,
                };
                let is_forbidden =
                    error.downcast_ref().and_then(ClientError::status).is_some_and(|status| status == 403);
                let error = error.downcast::<ClientError>().map_or_else(|other| other, explain_client_error);
                if ends {
                    let changed = report.written.len() + report.replaced.len();
                    let what = if key.starts_with(REVOKED_PREFIX) {
                        "a revocation".to_owned()
                    } else {
                        format!("'{key}'")
                    };
                    let how = if is_forbidden { "with another token" } else { "again" };
                    bail!(
                        "failed to restore {what}: {error}; {changed} of {all} keys were written; run the command {how} to resume"
                    );
                }
                report.refused += 1;
                warn!(target: "rumormill::backup", "'{key}': {error}");
            }
        }
    }
    report.written.sort_unstable();
    report.replaced.sort_unstable();
    Ok(report)
}

impl Report {
    fn print_json(&self, args: &RestoreArgs) -> anyhow::Result<()> {
        let mut counts = json!({ "written": self.written.len(), "kept": self.kept, "ended": self.expired, "refused": self.refused });
        if args.overwrite {
            counts["replaced"] = self.replaced.len().into();
        }
        if args.skip_unsupported {
            counts["skipped"] = self.skipped.into();
        }
        if args.prune.is_some() {
            counts["deleted"] = self.deleted.len().into();
        }
        if args.dry_run {
            counts["keys"] =
                json!({ "written": self.written, "replaced": self.replaced, "deleted": self.deleted });
        }
        if !self.aborted.rollouts.is_empty() {
            counts["aborted"] = json!(self.aborted);
        }
        print_json(&counts)
    }

    fn print_text(&self, args: &RestoreArgs) -> anyhow::Result<()> {
        if args.dry_run {
            // Scripts read the summary from stdout.
            for (verb, keys) in
                [("write", &self.written), ("replace", &self.replaced), ("delete", &self.deleted)]
            {
                keys.iter().for_each(|key| eprintln!("would {verb} {key}"));
            }
        }
        let verb = if args.dry_run { "would be written" } else { "written" };
        let mut parts = vec![format!("{} {verb}", count_with_noun(self.written.len() as u64, "key"))];
        if args.overwrite {
            parts.push(format!("{} replaced; {} unchanged", self.replaced.len(), self.kept));
        } else {
            parts.push(format!("{} kept", count_with_noun(self.kept as u64, "existing key")));
        }
        parts.push(format!("{} expired", self.expired));
        if args.skip_unsupported {
            parts.push(format!("{} skipped", self.skipped));
        }
        if args.prune.is_some() {
            parts.push(format!("{} deleted", self.deleted.len()));
        }
        print(&format!("{}\n", parts.join("; ")))
    }
}
