//! `rumormill backup` and `rumormill restore`. The format and the decisions are in [`rumormill_agent::backup`].

mod consul;
mod output;
mod restore;
mod restorer;
mod rollouts;
mod source;

pub(crate) use restore::restore;

use crate::args::BackupArgs;
use crate::os::files::make_stdout_private;
use crate::os::signals::StopSignals;
use crate::support::chunks::{ChunkError, RemoteChunks};
use crate::support::connect::{
    client, count_with_noun, explain_client_error, for_each_entry_page, has_problem_type,
    scope_hiding_part_of_prefix, wait_for_sync,
};
use crate::support::exit::ExitError;
use crate::support::output::print_streaming;
use crate::support::terminal::Progress;
use anyhow::{Context, bail, ensure};
use output::{BackupFile, Exported};
use rumormill_agent::backup::{
    BackupOptions, BackupSource, BackupSummary, MarkWriter, StoredEntry, write_backup,
};
use rumormill_agent::fleet::ChunkHash;
use rumormill_api::StatusView;
use rumormill_api::leaves::LeafRecords;
use rumormill_api::restores::Lineage;
use rumormill_node::client::{Client, query_value};
use std::io::{IsTerminal, stdout};
use std::path::Path;
use std::sync::Arc;
use tracing::warn;

pub(crate) async fn backup(args: &BackupArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?.accepting_partial_data(args.force);
    let summary = match args.output.as_deref() {
        Some(path) if path != Path::new("-") => {
            let written = back_up_to_file(path, &client, args).await;
            written.with_context(|| format!("failed to back up to {}", path.display()))?
        }
        _ => {
            make_stdout_private();
            export(&client, args, print_streaming).await?.summary
        }
    };
    report(&summary, args);
    Ok(())
}

async fn back_up_to_file(path: &Path, client: &Client, args: &BackupArgs) -> anyhow::Result<BackupSummary> {
    // Without a handler, a signal would leave the temporary file behind.
    let mut stops = StopSignals::new()?;
    let mut file = BackupFile::create(path)?;
    let exported = tokio::select! {
        exported = export(client, args, |lines| file.write(lines)) => exported?,
        () = stops.next() => bail!("the command was interrupted"),
    };
    file.require_no_loss(&exported, args.force)?;
    file.finish()?;
    Ok(exported.summary)
}

async fn export(
    client: &Client,
    args: &BackupArgs,
    mut output: impl FnMut(&str) -> anyhow::Result<()>,
) -> anyhow::Result<Exported> {
    // On a terminal, the output itself shows the progress.
    let shows_progress = args.output.is_some() || !stdout().is_terminal();
    let progress = shows_progress.then(|| Progress::start_counter("backing up", None));
    let before = require_all_data(client, args).await?;
    let source = RemoteNode { client, pooled: client.clone().reusing_connections(), progress };
    let prefix = args.prefix.as_str();
    let is_scoped = before.scope.is_some();
    if is_scoped && prefix.is_empty() && !args.include_revocations {
        warn!(
            "a scoped token cannot read token revocations, so the backup omits them; to rebuild a cluster, back up with a token \
             that has no prefixes"
        );
    }
    let includes_revocations = args.include_revocations || (prefix.is_empty() && !is_scoped);
    let options = BackupOptions { prefix, includes_revocations, is_scoped };
    let prefixes: Vec<String> = match scope_hiding_part_of_prefix(&before, prefix) {
        Some(scope) => scope.iter().filter(|allowed| allowed.starts_with(prefix)).cloned().collect(),
        None => vec![prefix.to_owned()],
    };
    let lineage = read_lineage(client).await?;
    let cluster = lineage.as_ref().map(|lineage| lineage.own.clone()).unwrap_or_default();
    let mut marks = MarkWriter::new(cluster, &prefixes);
    let summary = write_backup(&source, options, |lines| output(&marks.pass(lines))).await?;
    if summary.key_count == 0 && !prefix.is_empty() && !args.force {
        return Err(ExitError::not_found(format!(
            "no key starts with '{prefix}', so there is no backup; the argument is a prefix, and --output names the file. \
             If the prefix may have no keys, pass --force"
        )));
    }

    let after: StatusView = client.get("status").await.map_err(explain_client_error)?;
    ensure!(
        after.generation == before.generation,
        "the node restarted during the backup; discard the output and retry"
    );
    if !summary.incomplete_bundles.is_empty() {
        let problem = format!(
            "the backup cannot restore the bundles of {:?}, because it lacks their chunks",
            summary.incomplete_bundles
        );
        ensure!(
            args.force,
            "{problem}; retry once their deployment has ended, use another node, or accept that with --force"
        );
        warn!("{problem}");
    }
    // Only the output of a command that succeeds gets its last line.
    output(&marks.finish())?;
    Ok(Exported { summary, prefixes, lineage })
}

/// Returns `None` for a node of 0.8.0.
async fn read_lineage(client: &Client) -> anyhow::Result<Option<Lineage>> {
    match client.get("lineage").await {
        Ok(lineage) => Ok(Some(lineage)),
        Err(error) if has_problem_type(&error, "no-such-route") => Ok(None),
        Err(error) => Err(explain_client_error(error)),
    }
}

/// Returns the node's status, unless the node may lack data. Warns if the backup will be partial or outdated.
async fn require_all_data(client: &Client, args: &BackupArgs) -> anyhow::Result<StatusView> {
    let status = wait_for_sync(client, "back up", Some(args.force)).await?;
    ensure!(
        args.force || status.sync.as_ref().is_none_or(|sync| !sync.may_lack_data),
        "cannot back up: the node has reached none of its seeds, so it may lack the cluster's data; use another node \
         with --url, or --force to continue anyway"
    );
    if let Some(stall) = status.sync.as_ref().and_then(|sync| sync.stall.as_ref()) {
        ensure!(
            args.force || !stall.cut_off,
            "cannot back up: {stall}; use another node with --url, or --force to continue anyway"
        );
        warn!("the backup is incomplete, because {stall}");
    }
    ensure!(
        status.uplink.is_none(),
        "cannot back up: the node is a leaf, which has only some keys; use a member with --url"
    );
    if let Some(peer) = status.sync.as_ref().and_then(|sync| sync.held_by.as_ref()) {
        warn!(%peer, "the node is held back, so this backup has data from before the restore of the peer's cluster");
    } else if super::held::concerns_node(client).await {
        warn!(
            "a restore separates this node from others, so the backup lacks their data; see `rumormill held`"
        );
    } else if status.sync.as_ref().is_some_and(|sync| sync.awaits_cluster && !sync.refused) {
        warn!("the node started empty and has not met its cluster, so the backup has only its own writes");
    }
    if let Some(scope) = scope_hiding_part_of_prefix(&status, args.prefix.as_str()) {
        warn!(?scope, "the backup contains only the keys in the token's scope");
    }
    Ok(status)
}

fn report(summary: &BackupSummary, args: &BackupArgs) {
    let mut counts = vec![count_with_noun(summary.key_count, "key")];
    match summary.leaf_count {
        0 => {}
        1 => counts.push("1 leaf".to_owned()),
        count => counts.push(format!("{count} leaves")),
    }
    if args.include_revocations || summary.revocation_count > 0 {
        counts.push(count_with_noun(summary.revocation_count, "revocation"));
    }
    eprintln!("backed up {}", counts.join(", "));
}

/// Reads a backup through the HTTP API.
struct RemoteNode<'a> {
    /// Opens a connection for each page, because the output can block for longer than a connection may be idle.
    client: &'a Client,
    pooled: Client,
    progress: Option<Progress>,
}

impl BackupSource for RemoteNode<'_> {
    type Error = anyhow::Error;

    async fn list(
        &self,
        prefix: &str,
        mut take: impl FnMut(Vec<StoredEntry>) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let listing = for_each_entry_page(self.client, prefix, |entries| {
            if let Some(progress) = &self.progress {
                progress.advance(entries.len());
            }
            take(entries)
        });
        listing.await
    }

    async fn chunk(&self, key: &str, hash: ChunkHash) -> anyhow::Result<Option<Arc<[u8]>>> {
        let remote = RemoteChunks { key, client: &self.pooled };
        match remote.fetch(hash).await {
            Ok(chunk) => Ok(Some(chunk.bytes)),
            Err(ChunkError::Missing) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    async fn leaf_records(&self, after: &str) -> anyhow::Result<LeafRecords> {
        let path = format!("leaf-records?after={}", query_value(after));
        self.pooled.get(&path).await.map_err(explain_client_error)
    }
}
