//! `rumormill del`. A prefix is deleted key by key, which needs no route of its own and works with all releases.

use crate::args::TargetNode;
use crate::support::connect::{
    CONCURRENCY, Method, client, count_with_noun, explain_client_error, for_each_entry_page, print_json,
    scope_hiding_part_of_prefix, wait_for_sync,
};
use crate::support::output::print;
use crate::support::terminal::{Progress, confirm};
use anyhow::bail;
use futures_util::{StreamExt, stream};
use hyper::StatusCode;
use rumormill_agent::keys::reserved::is_reserved;
use rumormill_api::DeleteView;
use rumormill_node::client::{Client, ClientError, key_path};
use serde::Deserialize;
use serde_json::json;
use tracing::warn;

/// Maximum number of keys that are listed before the confirmation prompt.
const SHOWN_MAX: usize = 10;

async fn send_delete(client: &Client, key: &str) -> Result<DeleteView, ClientError> {
    client.send(Method::DELETE, &format!("keys/{}", key_path(key)), None::<&()>).await
}

pub(super) async fn delete_key(key: &str, target: &TargetNode) -> anyhow::Result<()> {
    let gone = send_delete(&client(target)?, key).await.map_err(explain_client_error)?;
    let prefix = key.trim_end_matches('*');
    if !gone.deleted && !prefix.is_empty() && (prefix != key || key.ends_with('/')) {
        eprintln!(
            "warning: `del` takes one exact key; to delete all keys that start with '{prefix}', use --prefix"
        );
    }
    if target.json {
        print_json(&gone)
    } else if gone.deleted {
        print(&format!("{} was deleted\n", gone.key))
    } else {
        print(&format!("{} does not exist\n", gone.key))
    }
}

pub(super) async fn delete_prefix(
    prefix: &str,
    yes: bool,
    force: bool,
    target: &TargetNode,
) -> anyhow::Result<()> {
    let client = client(target)?.accepting_partial_data(force);
    let keys = list_keys(&client, prefix, force).await?;
    if !yes {
        confirm_deletion(&keys, prefix)?;
    }
    let deleted = delete_keys(&client, &keys).await?;
    if target.json {
        return print_json(&json!({ "prefix": prefix, "deleted": deleted }));
    }
    print(&format!("{} deleted\n", count_with_noun(deleted as u64, "key")))
}

pub(super) fn confirm_deletion(keys: &[String], prefix: &str) -> anyhow::Result<()> {
    if !keys.is_empty() {
        keys.iter().take(SHOWN_MAX).for_each(|key| eprintln!("  {key}"));
        if keys.len() > SHOWN_MAX {
            eprintln!("  and {} more", keys.len() - SHOWN_MAX);
        }
        confirm(&format!("delete {} with the prefix '{prefix}'", count_with_noun(keys.len() as u64, "key")))?;
    }
    Ok(())
}

/// Deletes the keys, and returns how many of them existed.
pub(super) async fn delete_keys(client: &Client, keys: &[String]) -> anyhow::Result<usize> {
    let client = client.clone().reusing_connections();
    let progress = Progress::start_counter("deleting", Some(keys.len()));
    let mut results = stream::iter(keys).map(|key| send_delete(&client, key)).buffer_unordered(CONCURRENCY);
    let mut deleted = 0;
    let mut unsaved = None;
    while let Some(result) = results.next().await {
        match result {
            Ok(gone) => deleted += usize::from(gone.deleted),
            // The remaining deletes may be what frees the disk.
            Err(ClientError::Refused(problem)) if problem.status == StatusCode::INSUFFICIENT_STORAGE => {
                deleted += 1;
                unsaved = Some(problem.detail);
            }
            // The other requests in progress may still take effect.
            Err(error) => bail!(
                "{}; stopped after deleting {deleted} of {}; run the command again to resume",
                explain_client_error(error),
                count_with_noun(keys.len() as u64, "key")
            ),
        }
        progress.advance(1);
    }
    if let Some(detail) = unsaved {
        bail!("{} deleted, but not saved: {detail}", count_with_noun(deleted as u64, "key"));
    }
    Ok(deleted)
}

/// Returns the keys with the prefix, except the reserved ones.
pub(super) async fn list_keys(client: &Client, prefix: &str, force: bool) -> anyhow::Result<Vec<String>> {
    #[derive(Deserialize)]
    struct ListedKey {
        key: String,
    }
    if let Some(scope) =
        scope_hiding_part_of_prefix(&wait_for_sync(client, "delete a prefix", Some(force)).await?, prefix)
    {
        warn!(?scope, "keys outside the token's scope will not be deleted");
    }
    let progress = Progress::start_counter("listing", None);
    let mut keys = Vec::new();
    for_each_entry_page(client, prefix, |entries: Vec<ListedKey>| {
        progress.advance(entries.len());
        keys.extend(entries.into_iter().map(|entry| entry.key).filter(|key| !is_reserved(key)));
        Ok(())
    })
    .await?;
    // Concurrent writes can give a key several entries.
    keys.dedup();
    Ok(keys)
}
