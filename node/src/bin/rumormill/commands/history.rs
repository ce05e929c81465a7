//! `rumormill history` and `rumormill rollback`.

use super::connect::{Method, client, explain, print_json};
use crate::args::{HistoryArgs, RollbackArgs, Time};
use crate::support::exit::Exit;
use crate::support::output::{print, table};
use crate::support::terminal::confirm;
use anyhow::{anyhow, ensure};
use rumormill_api::StatusView;
use rumormill_api::exact::Json;
use rumormill_api::history::{
    ChangeList, KeyHistory, KeyRollback, PrefixRollback, PurgeView, RollbackChange, RollbackView,
    VersionState, VersionView,
};
use rumormill_node::client::{Client, ClientError, key_path, query_value};
use rumormill_node::history::HistoryError;
use time::OffsetDateTime;

/// Maximum number of characters of a value in a table.
const PREVIEW_MAX: usize = 60;

pub(crate) async fn history(args: HistoryArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let Some(key) = &args.name else { return changes(&client, &args).await };
    let path = format!("history/keys/{}", key_path(key.as_str()));
    if args.purge {
        if !args.yes {
            confirm(&format!("permanently remove the earlier versions of '{key}' from all nodes"))?;
        }
        let purge: PurgeView = client.send(Method::DELETE, &path, None::<&()>).await.map_err(failed)?;
        if args.target.json {
            return print_json(&purge);
        }
        return print(&format!(
            "purged {} of '{key}'; the other nodes follow\n",
            count(purge.purged, "version")
        ));
    }
    let history: KeyHistory = client.get(&format!("{path}?limit={}", args.limit)).await.map_err(failed)?;
    ensure!(history.enabled, HistoryError::Disabled);
    if history.versions.is_empty() {
        return Err(Exit::missing(format!(
            "this node has no versions of '{key}'; only registers without a TTL have a history"
        )));
    }
    if args.target.json { print_json(&history) } else { print_versions(&history.versions) }
}

async fn changes(client: &Client, args: &HistoryArgs) -> anyhow::Result<()> {
    let prefix = query_value(args.prefix.as_deref().unwrap_or_default());
    let mut path = format!("history/changes?prefix={prefix}&limit={}", args.limit);
    if let Some(before) = args.before {
        path += &format!("&before_us={}", resolve(client, before).await?);
    }
    let list: ChangeList = client.get(&path).await.map_err(failed)?;
    ensure!(list.enabled, HistoryError::Disabled);
    if args.target.json { print_json(&list) } else { print_versions(&list.changes) }
}

pub(crate) async fn rollback(args: RollbackArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let done = match &args.name {
        Some(key) => {
            let mut request = KeyRollback::default();
            (request.version, request.dry_run) = (args.to.clone(), args.dry_run);
            let path = format!("rollback/keys/{}", key_path(key.as_str()));
            let done = client.send(Method::POST, &path, Some(&request)).await.map_err(failed)?;
            print_plan(&done, &args)?;
            done
        }
        None => rollback_prefix(&client, &args).await?,
    };
    let keys = count(done.changes.len() as u64, "key");
    match (args.target.json, done.changes.is_empty(), done.applied) {
        (true, ..) => print_json(&done),
        (false, true, _) => print("nothing to roll back\n"),
        (false, false, true) => print(&format!("rolled back {keys}\n")),
        (false, false, false) => print(&format!("would roll back {keys}\n")),
    }
}

/// Shows the changes, and then makes exactly those.
async fn rollback_prefix(client: &Client, args: &RollbackArgs) -> anyhow::Result<RollbackView> {
    let to =
        args.to.as_deref().unwrap_or_default().parse().map_err(|why| Exit::usage(format!("--to: {why}")))?;
    let mut request = PrefixRollback::default();
    request.prefix = args.prefix.clone().unwrap_or_default();
    (request.to_us, request.dry_run) = (resolve(client, to).await?, true);
    let planned: RollbackView =
        client.send(Method::POST, "rollback", Some(&request)).await.map_err(failed)?;
    print_plan(&planned, args)?;
    if args.dry_run || planned.changes.is_empty() {
        return Ok(planned);
    }
    if !args.yes {
        confirm(&format!(
            "roll back {} to {}",
            count(planned.changes.len() as u64, "key"),
            timestamp(request.to_us)
        ))?;
    }
    // Without a confirmation there is no plan to hold to, and a key that changes constantly must not block it.
    (request.dry_run, request.plan) = (false, (!args.yes).then_some(planned.plan));
    client.send(Method::POST, "rollback", Some(&request)).await.map_err(failed)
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
        ClientError::Refused(problem)
            if problem.status == 404 && problem.kind != "/problems/no-such-version" =>
        {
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

/// Returns the start of a value's JSON text.
fn preview(value: &Json, is_binary: bool) -> String {
    let text = value.0.get();
    if is_binary {
        let len = serde_json::from_str::<Vec<u8>>(text).map_or(0, |bytes| bytes.len());
        return format!("(binary, {})", count(len as u64, "byte"));
    }
    // JSON text can contain control characters above U+007E, which terminals interpret.
    let start: String =
        text.chars().take(PREVIEW_MAX).map(|c| if c.is_control() { '\u{fffd}' } else { c }).collect();
    if text.chars().nth(PREVIEW_MAX).is_some() { start + "…" } else { start }
}

/// Formats a time in RFC 3339 with a fixed width, so that timestamps sort as text.
fn timestamp(at_us: u64) -> String {
    let Ok(at) = OffsetDateTime::from_unix_timestamp_nanos(i128::from(at_us) * 1_000) else {
        return at_us.to_string();
    };
    format!("{}T{:02}:{:02}:{:02}.{:06}Z", at.date(), at.hour(), at.minute(), at.second(), at.microsecond())
}

fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
