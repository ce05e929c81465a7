//! `rumormill history`, which lists and purges versions.

use crate::args::{HistoryArgs, Time, parse_prefix_to_purge};
use crate::support::connect::{
    Method, client, count_with_noun, explain_client_error, preview_value, print_json,
};
use crate::support::exit::ExitError;
use crate::support::output::{print, table};
use crate::support::terminal::confirm;
use anyhow::ensure;
use rumormill_api::StatusView;
use rumormill_api::history::{ChangeList, KeyHistory, PrefixPurgeView, PurgeView, VersionState, VersionView};
use rumormill_node::client::{Client, key_path, query_value};
use rumormill_node::history::{HistoryError, format_time};
use rumormill_node::prefix::Prefix;

const NO_ROLLBACK: &str = "note: a later rollback cannot return to a value that the purge has kept; to allow that, write it \
                           again, or repeat its deployment with --retry";

pub(crate) async fn history(args: HistoryArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    match (&args.key, args.purge) {
        (Some(key), false) => print_key_history(&client, key.as_str(), &args).await,
        (Some(key), true) => purge_key(&client, key.as_str(), &args).await,
        (None, false) => print_recent_changes(&client, &args).await,
        (None, true) => purge_prefix(&client, &args).await,
    }
}

async fn print_key_history(client: &Client, key: &str, args: &HistoryArgs) -> anyhow::Result<()> {
    let path = format!("history/keys/{}", key_path(key));
    let history: KeyHistory =
        client.get(&format!("{path}?limit={}", args.limit)).await.map_err(explain_client_error)?;
    ensure!(history.enabled, HistoryError::Disabled);
    if history.versions.is_empty() {
        let hint = if history.purged {
            "its history was purged".to_owned()
        } else if looks_like_prefix(client, key).await {
            format!("to list the keys that start with it, use --prefix {key}")
        } else {
            "counters, sets, multi-value registers and values with a TTL have no history".to_owned()
        };
        return Err(ExitError::not_found(format!("this node has no versions of '{key}'; {hint}")));
    }
    if args.target.json {
        return print_json(&history);
    }
    print_versions(&history.versions)?;
    if history.versions.len() == args.limit as usize {
        eprintln!("note: older versions may exist; list them with a higher --limit");
    }
    if history.versions.iter().all(|version| version.state != VersionState::Current) {
        eprintln!("note: a value with a TTL has replaced these versions, and such values have no history");
    }
    Ok(())
}

async fn print_recent_changes(client: &Client, args: &HistoryArgs) -> anyhow::Result<()> {
    let prefix = args.prefix.as_deref().unwrap_or_default();
    if let Err(error) = Prefix::new(prefix) {
        eprintln!("warning: {error}");
    }
    let mut path = format!("history/changes?prefix={}&limit={}", query_value(prefix), args.limit);
    if let Some(before) = args.before {
        path += &format!("&before_us={}", to_unix_us(client, before).await?);
    }
    let list: ChangeList = client.get(&path).await.map_err(explain_client_error)?;
    ensure!(list.enabled, HistoryError::Disabled);
    if args.target.json {
        return print_json(&list);
    }
    print_versions(&list.changes)?;
    if let Some(before_us) = list.next_before_us {
        eprintln!("note: older changes exist; list them with --before {}", format_time(before_us));
    }
    Ok(())
}

async fn purge_key(client: &Client, key: &str, args: &HistoryArgs) -> anyhow::Result<()> {
    if key.ends_with('/') && looks_like_prefix(client, key).await && has_changes(client, key).await {
        return Err(ExitError::usage(format!(
            "this node has no versions of '{key}'; to purge the keys that start with it, use --prefix {key}"
        )));
    }
    if !args.yes {
        confirm(&format!("permanently remove the earlier versions of '{key}' from all nodes"))?;
    }
    let path = format!("history/keys/{}", key_path(key));
    let purge: PurgeView =
        client.send(Method::DELETE, &path, None::<&()>).await.map_err(explain_client_error)?;
    if purge.has_staged_value == Some(true) {
        warn_of_staged_value(key);
    }
    let chunk_count = purge.chunks.unwrap_or(0);
    report_deleted_chunks(chunk_count);
    if purge.has_value {
        eprintln!(
            "note: a purge keeps the current value of '{key}'; if it is the secret, delete or replace it"
        );
        eprintln!("{NO_ROLLBACK}");
    } else if purge.purged == 0 && chunk_count == 0 {
        eprintln!("note: this node has neither a value nor versions of '{key}'; check the key's name");
    }
    if args.target.json {
        return print_json(&purge);
    }
    let versions = count_with_noun(purge.purged, "version");
    print(&format!(
        "purged {versions} of '{key}'; the other nodes purge theirs when they receive this request\n"
    ))
}

async fn purge_prefix(client: &Client, args: &HistoryArgs) -> anyhow::Result<()> {
    let prefix = args.prefix.as_deref().expect("clap requires a key or a prefix");
    let prefix = parse_prefix_to_purge(prefix).map_err(|why| ExitError::usage(format!("--prefix: {why}")))?;
    if !args.yes {
        confirm(&format!(
            "permanently remove the earlier versions of the keys under '{prefix}' from all nodes"
        ))?;
    }
    let path = format!("history/changes?prefix={}", query_value(prefix.as_str()));
    let purge: PrefixPurgeView =
        client.send(Method::DELETE, &path, None::<&()>).await.map_err(explain_client_error)?;
    purge.staged_keys.iter().flatten().for_each(|key| warn_of_staged_value(key));
    let chunk_count = purge.chunks.unwrap_or(0);
    report_deleted_chunks(chunk_count);
    if purge.values > 0 {
        let values = count_with_noun(purge.values, "current value");
        eprintln!("note: the purge keeps {values} under '{prefix}'; delete or replace any that is a secret");
        eprintln!("{NO_ROLLBACK}");
    } else if purge.purged == 0 && chunk_count == 0 {
        eprintln!("note: this node has neither values nor versions under '{prefix}'; check the prefix");
    }
    if args.target.json {
        return print_json(&purge);
    }
    let versions = count_with_noun(purge.purged, "version");
    print(&format!(
        "purged {versions} under '{prefix}'; the other nodes purge theirs when they receive this request\n"
    ))
}

fn report_deleted_chunks(count: u64) {
    if count > 0 {
        eprintln!("removed {} of earlier bundles", count_with_noun(count, "chunk"));
    }
}

fn warn_of_staged_value(key: &str) {
    eprintln!(
        "warning: a running rollout keeps the staged value of '{key}', and may commit it; if it is the secret, remove it \
         with `rumormill rollout abort KEY`"
    );
}

/// Returns `true` if the node lists a change under `prefix`. It only selects a hint, so errors are ignored.
async fn has_changes(client: &Client, prefix: &str) -> bool {
    let path = format!("history/changes?prefix={}&limit=1", query_value(prefix));
    client.get::<ChangeList>(&path).await.is_ok_and(|list| !list.changes.is_empty())
}

/// Returns `true` if `key` was probably meant as a prefix. It only selects a hint, so errors are ignored.
pub(super) async fn looks_like_prefix(client: &Client, key: &str) -> bool {
    let path = format!("history/keys/{}?limit=1", key_path(key));
    client.get::<KeyHistory>(&path).await.is_ok_and(|history| history.versions.is_empty())
        && (key.ends_with('/') || has_changes(client, key).await)
}

/// Converts a time to microseconds since the Unix epoch.
pub(super) async fn to_unix_us(client: &Client, time: Time) -> anyhow::Result<u64> {
    Ok(match time {
        Time::At(at_us) => at_us,
        Time::Ago(age_us) => client
            .get::<StatusView>("status")
            .await
            .map_err(explain_client_error)?
            .at_us
            .saturating_sub(age_us),
    })
}

/// Prints a table in which the newest version comes last.
fn print_versions(versions: &[VersionView]) -> anyhow::Result<()> {
    let row = |version: &VersionView| {
        let state = match version.state {
            VersionState::Current => "current",
            VersionState::Lost => "lost a conflict",
            _ => "replaced",
        };
        [
            // A prefix rollback to this time includes the version.
            format_time(version.local_us.unwrap_or(version.at_us)),
            version.key.clone(),
            version.id.clone(),
            version.node.as_ref().map_or_else(|| "(unknown)".to_owned(), ToString::to_string),
            version
                .token
                .as_deref()
                .map_or("(unknown)", |name| if name.is_empty() { "-" } else { name })
                .to_owned(),
            format!("{state}{}", if version.gap_before { ", after a gap" } else { "" }),
            version
                .value
                .as_ref()
                .map_or_else(|| "(deleted)".to_owned(), |value| preview_value(value, version.binary)),
        ]
    };
    let rows: Vec<_> = versions.iter().map(row).collect();
    print(&table(["TIME", "KEY", "VERSION", "NODE", "TOKEN", "STATE", "VALUE"], &rows))
}
