//! `rumormill restore`: reads the file, runs the restore, and reports.

use super::file::parse_backup;
use super::restorer::{Report, Restorer};
use super::{bundles, consul, leaves};
use crate::args::RestoreArgs;
use crate::commands::delete;
use crate::support::connect::{client, count_with_noun, print_json, wait_for_sync};
use crate::support::exit::ExitError;
use crate::support::input;
use crate::support::output::print;
use crate::support::terminal::Progress;
use anyhow::bail;
use rumormill_agent::backup::BackupLine;
use rumormill_api::leaves::LeafRecord;
use rumormill_node::archive::Chunks;
use rumormill_node::client::Client;
use serde_json::json;
use std::collections::BTreeSet;
use std::path::Path;

/// The content of a backup or of a Consul export.
struct Source {
    /// The lines other than chunks and leaves.
    lines: Vec<BackupLine>,
    leaves: Vec<LeafRecord>,
    chunks: Chunks,
    skipped_keys: Vec<String>,
}

/// Restores the missing keys of a backup, or all keys with `--overwrite`. Writes nothing if the file is invalid.
pub(crate) async fn restore(args: &RestoreArgs) -> anyhow::Result<()> {
    let source = read_source(args)?;
    if source.lines.is_empty() && source.leaves.is_empty() && source.skipped_keys.is_empty() {
        eprintln!("warning: the file contains no keys; check that the backup has succeeded");
    }
    let client = client(&args.target)?;
    let progress = Progress::start_counter("restoring", Some(source.lines.len()));
    let status = wait_for_sync(&client, "restore", args.allow_incomplete_store).await?;
    // Prompts and reports would otherwise share a line with the progress.
    drop(progress);
    if status.extension.sync.is_some_and(|sync| sync.may_lack_data) {
        eprintln!(
            "warning: the node has reached none of its seeds, so this restore begins a new cluster; if they still have their data, \
             they will be held back; see `rumormill held`"
        );
    }
    let surplus = confirm_surplus_keys(&client, &source, args).await?;
    // A client that cannot restore the leaves then fails before it has written anything.
    leaves::restore(&source.leaves, true, &client).await?;
    let mut report = Restorer::new(&client, source.chunks, args).run(source.lines, surplus).await?;
    report.skipped = source.skipped_keys.len();
    // A leaf deletes the keys that its hub lacks, so it is admitted only once the data is complete.
    let has_grants = source.leaves.iter().any(|record| record.grant.is_some());
    let mut records = source.leaves;
    records.retain(|record| report.refused == 0 || record.grant.is_none());
    report.admitted_leaves = leaves::restore(&records, args.dry_run, &client).await?;
    if args.target.json {
        report.print_json(args)?;
    } else {
        report.print_text(args)?;
    }
    if report.refused > 0 {
        let consequence = if args.prune.is_some() { ", so no key was deleted" } else { "" };
        let leaves = if has_grants { ", and no leaf was admitted" } else { "" };
        bail!(
            "{} could not be written{consequence}{leaves}; see the warnings above",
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
        let mut lines = parse_backup(&text).map_err(invalid)?;
        let mut chunks = Chunks::default();
        for line in lines.extract_if(.., |line| line.chunk_hash().is_some()) {
            let damaged =
                || invalid(format!("'{}' is damaged, because it does not match its hash", line.key));
            chunks.insert(bundles::verify(&line).ok_or_else(damaged)?);
        }
        let leaves = lines.iter().filter_map(BackupLine::leaf_record).collect();
        lines.retain(|line| line.leaf_record().is_none());
        return Ok(Source { lines, leaves, chunks, skipped_keys: Vec::new() });
    }
    let export = consul::read_export(&text, args.skip_unsupported).map_err(invalid)?;
    let skipped_keys = export.unsupported_keys.into_iter().map(|unsupported| unsupported.key).collect();
    Ok(Source { lines: export.lines, leaves: Vec::new(), chunks: Chunks::default(), skipped_keys })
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
        if !self.admitted_leaves.is_empty() {
            counts["admitted_leaves"] = json!(self.admitted_leaves);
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
        if !self.admitted_leaves.is_empty() {
            let verb = if args.dry_run { "would admit" } else { "admitted" };
            eprintln!(
                "{verb} these leaves: {}\nwarning: they follow the restored data, even if they have newer values or bundles; if one was removed after the \
                 backup, run `rumormill leaf remove` again",
                self.admitted_leaves.join(" ")
            );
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
