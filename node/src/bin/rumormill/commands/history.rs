//! `rumormill history` and `rumormill rollback`.

use super::connect::{Method, client, count, explain, preview, print_json};
use crate::args::{HistoryArgs, RollbackArgs, Time};
use crate::support::exit::Exit;
use crate::support::output::{print, table};
use crate::support::terminal::{Progress, confirm};
use anyhow::{anyhow, ensure};
use rumormill_api::StatusView;
use rumormill_api::history::{
    ChangeList, KeyHistory, KeyRollback, PrefixRollback, PurgeView, RollbackChange, RollbackView,
    VersionState, VersionView,
};
use rumormill_core::Status;
use rumormill_node::client::{Client, ClientError, key_path, query_value};
use rumormill_node::history::HistoryError;
use time::OffsetDateTime;

pub(crate) async fn history(args: HistoryArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let Some(key) = &args.name else { return changes(&client, &args).await };
    let path = format!("history/keys/{}", key_path(key.as_str()));
    if args.purge {
        if !args.yes {
            confirm(&format!("permanently remove the earlier versions of '{key}' from all nodes"))?;
        }
        let purge: PurgeView = client.send(Method::DELETE, &path, None::<&()>).await.map_err(failed)?;
        if purge.has_value {
            eprintln!(
                "note: a purge keeps the current value of '{key}'; if it is the secret, delete or replace it"
            );
        } else if purge.purged == 0 {
            eprintln!("note: this node has neither a value nor versions of '{key}'; check the key's name");
        }
        if args.target.json {
            return print_json(&purge);
        }
        return print(&format!(
            "purged {} of '{key}'; the other nodes purge theirs when they receive this request\n",
            count(purge.purged, "version")
        ));
    }
    let history: KeyHistory = client.get(&format!("{path}?limit={}", args.limit)).await.map_err(failed)?;
    ensure!(history.enabled, HistoryError::Disabled);
    if history.versions.is_empty() {
        let hint = if history.purged {
            "its history was purged".to_owned()
        } else if is_prefix(&client, key.as_str()).await {
            format!("to list the keys that start with it, use --prefix {key}")
        } else {
            "counters, sets, multi-value registers and values with a TTL have no history".to_owned()
        };
        return Err(Exit::missing(format!("this node has no versions of '{key}'; {hint}")));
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

async fn changes(client: &Client, args: &HistoryArgs) -> anyhow::Result<()> {
    let prefix = query_value(args.prefix.as_deref().unwrap_or_default());
    let mut path = format!("history/changes?prefix={prefix}&limit={}", args.limit);
    if let Some(before) = args.before {
        path += &format!("&before_us={}", resolve(client, before).await?);
    }
    let list: ChangeList = client.get(&path).await.map_err(failed)?;
    ensure!(list.enabled, HistoryError::Disabled);
    if args.target.json {
        return print_json(&list);
    }
    print_versions(&list.changes)?;
    if let Some(before_us) = list.next_before_us {
        eprintln!("note: older changes exist; list them with --before {}", timestamp(before_us));
    }
    Ok(())
}

/// Returns the latest change under `prefix`, and the time since which the history is complete.
async fn latest_change(client: &Client, prefix: &str) -> Result<ChangeList, ClientError> {
    client.get(&format!("history/changes?prefix={}&limit=1", query_value(prefix))).await
}

/// Returns `true` if `key` was probably meant as a prefix. It only selects a hint, so errors are ignored.
async fn is_prefix(client: &Client, key: &str) -> bool {
    let path = format!("history/keys/{}?limit=1", key_path(key));
    client.get::<KeyHistory>(&path).await.is_ok_and(|history| history.versions.is_empty())
        && (key.ends_with('/') || latest_change(client, key).await.is_ok_and(|list| !list.changes.is_empty()))
}

pub(crate) async fn rollback(args: RollbackArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let done = match &args.name {
        Some(key) => rollback_key(&client, key.as_str(), &args).await?,
        None => rollback_prefix(&client, &args).await?,
    };
    let keys = count(done.changes.len() as u64, "key");
    let skipped = match done.skipped.len() as u64 {
        0 => String::new(),
        skipped => format!("; cannot restore {}", count(skipped, "key")),
    };
    match (args.target.json, done.changes.is_empty(), done.applied) {
        (true, ..) => print_json(&done),
        (false, true, _) => print(&format!("nothing to roll back{skipped}\n")),
        (false, false, true) => print(&format!("rolled back {keys}{skipped}\n")),
        (false, false, false) => print(&format!("would roll back {keys}{skipped}\n")),
    }
}

async fn rollback_key(client: &Client, key: &str, args: &RollbackArgs) -> anyhow::Result<RollbackView> {
    if args.to.as_deref().is_some_and(|to| to.parse::<Time>().is_ok()) {
        return Err(Exit::usage(format!(
            "--to: a time needs --prefix; for one key, pass a VERSION from `rumormill history {key}`"
        )));
    }
    let mut request = KeyRollback::default();
    (request.version, request.dry_run) = (args.to.clone(), args.dry_run);
    let path = format!("rollback/keys/{}", key_path(key));
    let done = match client.send(Method::POST, &path, Some(&request)).await {
        Ok(done) => done,
        Err(error) if has_type(&error, "no-such-version") && is_prefix(client, key).await => {
            return Err(Exit::missing(format!(
                "this node has no versions of '{key}'; to roll back the keys that start with it, use --prefix {key} \
                 --to TIME"
            )));
        }
        Err(error) => return Err(failed(error)),
    };
    print_plan(&done, args)?;
    Ok(done)
}

/// Shows the changes, and then makes exactly those.
async fn rollback_prefix(client: &Client, args: &RollbackArgs) -> anyhow::Result<RollbackView> {
    let to =
        args.to.as_deref().unwrap_or_default().parse().map_err(|why| Exit::usage(format!("--to: {why}")))?;
    let mut request = PrefixRollback::default();
    request.prefix = args.prefix.clone().unwrap_or_default();
    (request.to_us, request.dry_run) = (resolve(client, to).await?, true);
    let status: StatusView = client.get("status").await.map_err(explain)?;
    if request.to_us > status.at_us {
        let now = timestamp(status.at_us);
        return Err(Exit::usage(format!("--to: the time is in the future; the node's clock shows {now}")));
    }
    let planned = send_prefix_rollback(client, &request).await?;
    print_plan(&planned, args)?;
    if let Some(reason) = isolation(&status, request.to_us) {
        eprintln!(
            "warning: {reason}, so the rollback may be based on outdated values; prefer a connected node"
        );
    }
    if args.dry_run || planned.changes.is_empty() {
        return Ok(planned);
    }
    if !args.yes {
        let skipped = match planned.skipped.len() as u64 {
            0 => String::new(),
            skipped => format!(" and skip {} that cannot be restored", count(skipped, "key")),
        };
        confirm(&format!(
            "roll back {} to {}{skipped}",
            count(planned.changes.len() as u64, "key"),
            timestamp(request.to_us)
        ))?;
    }
    // Without a confirmation there is no plan to hold to, and a key that changes constantly must not block it.
    (request.dry_run, request.plan) = (false, (!args.yes).then_some(planned.plan));
    send_prefix_rollback(client, &request).await
}

/// Returns the reason that the node may be missing writes from before `to_us` without knowing it.
fn isolation(status: &StatusView, to_us: u64) -> Option<String> {
    let members = |status_of| u64::from(status.members.get(&status_of).copied().unwrap_or(0));
    let unreachable = members(Status::Suspect) + members(Status::Down);
    let has_restarted = to_us < status.at_us.saturating_sub(status.uptime_ms * 1_000);
    if unreachable > 0 {
        Some(format!("this node cannot reach {}", count(unreachable, "member")))
    } else {
        (has_restarted && members(Status::Alive) <= 1)
            .then(|| "this node has restarted since that time and knows no other node".to_owned())
    }
}

async fn send_prefix_rollback(client: &Client, request: &PrefixRollback) -> anyhow::Result<RollbackView> {
    let progress = Progress::waiting(if request.dry_run { "finding the changes" } else { "rolling back" });
    let result = client.send(Method::POST, "rollback", Some(request)).await;
    drop(progress);
    match result {
        Err(error) if has_type(&error, "history-too-short") => {
            let prefix = &request.prefix;
            let since = timestamp(latest_change(client, prefix).await.map_err(failed)?.since_us);
            Err(anyhow!(
                "this node's history is incomplete at that time, usually because of the node's first start, a crash \
                 or eviction; the earliest usable time is --to {since}; to go further back, try another node, or \
                 find the keys with `rumormill history --prefix {prefix}` and run `rumormill rollback KEY` for each"
            ))
        }
        result => result.map_err(failed),
    }
}

fn has_type(error: &ClientError, name: &str) -> bool {
    matches!(error, ClientError::Refused(problem) if problem.kind.strip_prefix("/problems/") == Some(name))
}

/// Converts a time to microseconds since the Unix epoch.
async fn resolve(client: &Client, time: Time) -> anyhow::Result<u64> {
    Ok(match time {
        Time::At(at_us) => at_us,
        Time::Ago(age_us) => {
            client.get::<StatusView>("status").await.map_err(explain)?.at_us.saturating_sub(age_us)
        }
    })
}

fn failed(error: ClientError) -> anyhow::Error {
    match &error {
        ClientError::Refused(problem) if problem.status == 404 && !has_type(&error, "no-such-version") => {
            anyhow!("this node has no history, because it runs a release before 0.2.0; use another node")
        }
        _ => explain(error),
    }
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
            timestamp(version.at_us),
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
                .map_or_else(|| "(deleted)".to_owned(), |value| preview(value, version.binary)),
        ]
    };
    let rows: Vec<_> = versions.iter().map(row).collect();
    print(&table(["TIME", "KEY", "VERSION", "NODE", "TOKEN", "STATE", "VALUE"], &rows))
}

fn print_plan(plan: &RollbackView, args: &RollbackArgs) -> anyhow::Result<()> {
    let change = |change: &RollbackChange| match &change.value {
        None => [change.key.clone(), "delete".to_owned(), String::new()],
        Some(value) => {
            let action = if change.created { "restore" } else { "overwrite" };
            [change.key.clone(), action.to_owned(), preview(value, change.binary)]
        }
    };
    let skipped = plan
        .skipped
        .iter()
        .map(|it| [it.key.clone(), format!("cannot restore ({})", it.reason), String::new()]);
    let rows: Vec<_> = plan.changes.iter().map(change).chain(skipped).collect();
    if rows.is_empty() || args.target.json {
        Ok(())
    } else {
        print(&table(["KEY", "ACTION", "VALUE"], &rows))
    }
}

/// Formats a time in RFC 3339 with a fixed width, so that timestamps sort as text.
fn timestamp(at_us: u64) -> String {
    let Ok(at) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(at_us) * 1_000) else {
        return at_us.to_string();
    };
    format!("{}T{:02}:{:02}:{:02}.{:06}Z", at.date(), at.hour(), at.minute(), at.second(), at.microsecond())
}
