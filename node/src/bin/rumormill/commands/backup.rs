//! `rumormill backup` and `rumormill restore`. A backup is JSON Lines with one key per line. It contains no
//! members, tombstones or writer identities, so it can be restored into any cluster, and more than once.

mod bundles;
mod consul;
mod file;
mod leaves;
mod restore;
mod restorer;
mod rollouts;

pub(crate) use restore::restore;

use crate::args::BackupArgs;
use crate::support::chunks::ChunkError;
use crate::support::connect::{
    client, explain_client_error, for_each_entry_page, scope_hiding_part_of_prefix, wait_for_sync,
};
use crate::support::output::print_streaming;
use crate::support::terminal::Progress;
use anyhow::ensure;
use rumormill_agent::backup::{BackupLine, StoredEntry};
use rumormill_api::StatusView;
use rumormill_node::trust::REVOKED_PREFIX;
use rumormill_node::write::OWN_PREFIX;
use std::io::{IsTerminal, stdout};
use tracing::warn;

pub(crate) async fn backup(args: &BackupArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    // On a terminal, the output itself shows the progress.
    let progress = (!stdout().is_terminal()).then(|| Progress::start_counter("backing up", None));
    let before = wait_for_sync(&client, "back up", args.allow_incomplete_store).await?;
    ensure!(
        args.allow_incomplete_store || before.extension.sync.as_ref().is_none_or(|sync| !sync.may_lack_data),
        "cannot back up: the node has reached none of its seeds, so it may lack the cluster's data; use another node \
         with --url, or --force to continue anyway"
    );
    ensure!(
        before.extension.uplink.is_none(),
        "cannot back up: the node is a leaf, which has only some keys; use a member with --url"
    );
    if let Some(peer) = before.extension.sync.as_ref().and_then(|sync| sync.held_by.as_ref()) {
        warn!(target: "rumormill::backup", %peer, "the node is held back, so this backup has data from before the restore of the peer's cluster");
    }
    if let Some(scope) = scope_hiding_part_of_prefix(&before, args.prefix.as_str()) {
        warn!(target: "rumormill::backup", ?scope, "the backup contains only the keys in the token's scope");
    }
    let mut large_bundles = Vec::new();
    let mut export = |keys: Vec<StoredEntry>| {
        if let Some(progress) = &progress {
            progress.advance(keys.len());
        }
        let mut lines = String::new();
        for entry in keys {
            let line = BackupLine::from(entry);
            lines += &(serde_json::to_string(&line)? + "\n");
            large_bundles.extend(line.manifest().map(|manifest| (line.key, manifest)));
        }
        print_streaming(&lines)
    };
    let mut revocations = Vec::new();
    // A scoped token cannot read revocations.
    if args.include_revocations || before.extension.scope.is_none() {
        for_each_entry_page(&client, REVOKED_PREFIX, |keys: Vec<StoredEntry>| {
            revocations.extend(keys);
            Ok(())
        })
        .await?;
    }
    if args.include_revocations {
        export(revocations)?;
    } else if !revocations.is_empty() {
        warn!(
            target: "rumormill::backup",
            revocations = revocations.len(),
            "the backup omits token revocations, so a cluster restored from it would accept the revoked tokens; \
             use --revocations to include them"
        );
    }
    for_each_entry_page(&client, args.prefix.as_str(), |mut keys: Vec<StoredEntry>| {
        keys.retain(|entry| !entry.key.starts_with(OWN_PREFIX));
        export(keys)
    })
    .await?;
    let mut incomplete = Vec::new();
    let pooled = client.clone().reusing_connections();
    for (key, manifest) in large_bundles {
        match bundles::export(&key, manifest, &pooled).await {
            Err(error)
                if matches!(error.downcast_ref(), Some(ChunkError::Missing | ChunkError::Unsupported)) =>
            {
                warn!(target: "rumormill::backup", key, "{error}");
                incomplete.push(key);
            }
            result => result?,
        }
    }
    // Restored leaves would delete the keys that a partial backup lacks.
    if args.prefix.as_str().is_empty() && before.extension.scope.is_none() {
        leaves::export(&pooled).await?;
    }
    let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
    ensure!(
        status.generation == before.base.generation,
        "the node restarted during the backup; discard the output and retry"
    );
    ensure!(
        incomplete.is_empty() || args.allow_incomplete_store,
        "the backup cannot restore the bundles of {incomplete:?}, because it lacks their chunks; retry once they have \
         arrived, use another node, or accept that with --force"
    );
    Ok(())
}
