//! `rumormill rollback`.

use super::aborts;
use super::history::{looks_like_prefix, to_unix_us};
use crate::args::{RollbackArgs, Time};
use crate::support::connect::{
    Method, client, count_with_noun, explain_client_error, has_problem_type, preview_value, print_json,
};
use crate::support::exit::ExitError;
use crate::support::output::{print, table};
use crate::support::terminal::{Progress, confirm};
use anyhow::{anyhow, ensure};
use rumormill_api::StatusView;
use rumormill_api::history::{KeyRollback, OverwrittenValue, PrefixRollback, RollbackChange, RollbackView};
use rumormill_api::shell::operand;
use rumormill_core::Status;
use rumormill_node::client::{Client, key_path};
use rumormill_node::history::format_time;

pub(crate) async fn rollback(args: RollbackArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let done = match &args.key {
        Some(key) => rollback_key(&client, key.as_str(), &args).await?,
        None => rollback_prefix(&client, &args).await?,
    };
    let keys = count_with_noun(done.changes.len() as u64, "key");
    let skipped = match done.skipped.len() as u64 {
        0 => String::new(),
        skipped => format!("; cannot restore {}", count_with_noun(skipped, "key")),
    };
    if let Some(aborted) = &done.aborted {
        aborts::report(aborted, args.target.json)?;
    }
    match (args.target.json, done.changes.is_empty(), done.applied) {
        (true, ..) => print_json(&done),
        (false, true, _) if aborted_count(&done) > 0 => match &args.key {
            Some(key) => print(&format!("{key} keeps its stable value\n")),
            None => print(&format!("the keys keep their stable values{skipped}\n")),
        },
        (false, true, _) => print(&format!("nothing to roll back{skipped}\n")),
        (false, false, true) => print(&format!("rolled back {keys}{skipped}\n")),
        (false, false, false) => print(&format!("would roll back {keys}{skipped}\n")),
    }?;
    ensure!(
        done.skipped.is_empty() || args.dry_run,
        "the rollback is partial, because the history cannot restore {}; use a backup for them, or a narrower prefix",
        count_with_noun(done.skipped.len() as u64, "key")
    );
    Ok(())
}

fn aborted_count(rollback: &RollbackView) -> u64 {
    rollback.aborted.as_ref().map_or(0, |aborted| aborted.rollouts.len() as u64)
}

async fn rollback_key(client: &Client, key: &str, args: &RollbackArgs) -> anyhow::Result<RollbackView> {
    if args.to_version_or_time.as_deref().is_some_and(|to| to.parse::<Time>().is_ok()) {
        return Err(ExitError::usage(format!(
            "--to: a time needs --prefix; for one key, pass a VERSION from `rumormill history {argument}`",
            argument = operand(&key)
        )));
    }
    let mut request = KeyRollback::default();
    request.version = args.to_version_or_time.clone();
    request.dry_run = args.dry_run;
    let done = send_key_rollback(client, key, &request).await?;
    print_plan(&done, args)?;
    // A failure of this request must not hide that the rollback has succeeded.
    if !done.changes.is_empty()
        && let Ok(status) = client.get::<StatusView>("status").await
    {
        warn_if_isolated(&status, status.at_us);
    }
    Ok(done)
}

async fn send_key_rollback(
    client: &Client,
    key: &str,
    request: &KeyRollback,
) -> anyhow::Result<RollbackView> {
    let path = format!("rollback/keys/{}", key_path(key));
    match client.send(Method::POST, &path, Some(request)).await {
        Err(error) if has_problem_type(&error, "no-such-version") && looks_like_prefix(client, key).await => {
            Err(ExitError::not_found(format!(
                "this node has no versions of '{key}'; to roll back the keys that start with it, use --prefix {key} \
                 --to TIME"
            )))
        }
        result => result.map_err(explain_client_error),
    }
}

/// Shows the changes, and then makes exactly those.
async fn rollback_prefix(client: &Client, args: &RollbackArgs) -> anyhow::Result<RollbackView> {
    let to = args
        .to_version_or_time
        .as_deref()
        .unwrap_or_default()
        .parse()
        .map_err(|why| ExitError::usage(format!("--to: {why}")))?;
    let mut request = PrefixRollback::default();
    request.prefix = args.prefix.clone().unwrap_or_default().to_string();
    request.to_us = to_unix_us(client, to).await?;
    request.force = args.force;
    request.dry_run = true;
    let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
    if request.to_us > status.at_us {
        let now = format_time(status.at_us);
        return Err(ExitError::usage(format!(
            "--to: the time is in the future; the node's clock shows {now}"
        )));
    }
    let planned = send_prefix_rollback(client, &request).await?;
    print_plan(&planned, args)?;
    warn_if_isolated(&status, request.to_us);
    if args.dry_run || (planned.changes.is_empty() && aborted_count(&planned) == 0) {
        return Ok(planned);
    }
    if !args.yes {
        confirm_prefix_rollback(&planned, request.to_us, args.target.json)?;
    }
    // Without a confirmation there is no plan to hold to, and a key that changes constantly must not block it.
    request.plan = (!args.yes).then_some(planned.plan);
    request.dry_run = false;
    send_prefix_rollback(client, &request).await
}

fn confirm_prefix_rollback(planned: &RollbackView, to_us: u64, is_json: bool) -> anyhow::Result<()> {
    let keys = count_with_noun(planned.changes.len() as u64, "key");
    let mut action = format!("roll back {keys} to {}", format_time(to_us));
    if !planned.skipped.is_empty() {
        action += &format!(" (skipping {})", count_with_noun(planned.skipped.len() as u64, "key"));
    }
    if let Some(aborted) = &planned.aborted
        && !aborted.rollouts.is_empty()
    {
        aborts::report(aborted, is_json)?;
        action += &format!(" and abort {}", count_with_noun(aborted.rollouts.len() as u64, "rollout"));
    }
    confirm(&action)
}

fn warn_if_isolated(status: &StatusView, to_us: u64) {
    if let Some(reason) = isolation_warning(status, to_us) {
        eprintln!(
            "warning: {reason}, so the rollback may be based on outdated values; prefer a connected node"
        );
    }
}

/// Returns the reason that the node may be missing writes from before `to_us` without knowing it.
fn isolation_warning(status: &StatusView, to_us: u64) -> Option<String> {
    let members = |status_of| u64::from(status.members.get(&status_of).copied().unwrap_or(0));
    let unreachable = members(Status::Suspect) + members(Status::Down);
    let has_restarted = to_us < status.at_us.saturating_sub(status.uptime_ms * 1_000);
    if unreachable > 0 {
        Some(format!("this node cannot reach {}", count_with_noun(unreachable, "member")))
    } else {
        (has_restarted && members(Status::Alive) <= 1)
            .then(|| "this node has restarted since that time and knows no other node".to_owned())
    }
}

async fn send_prefix_rollback(client: &Client, request: &PrefixRollback) -> anyhow::Result<RollbackView> {
    let progress =
        Progress::start_timer(if request.dry_run { "finding the changes" } else { "rolling back" });
    let result = client.send(Method::POST, "rollback", Some(request)).await;
    drop(progress);
    match result {
        Err(error) if has_problem_type(&error, "history-too-short") => {
            let filter = if request.prefix.is_empty() {
                String::new()
            } else {
                format!(" --prefix {}", request.prefix)
            };
            Err(anyhow!(
                "{}; if `rumormill history{filter}` lists older versions, run \
                 `rumormill rollback KEY` for each key",
                explain_client_error(error)
            ))
        }
        result => result.map_err(explain_client_error),
    }
}

fn print_plan(plan: &RollbackView, args: &RollbackArgs) -> anyhow::Result<()> {
    let change = |change: &RollbackChange| {
        let (action, value) = match &change.value {
            None => ("delete", String::new()),
            Some(value) if change.created => ("restore", preview_value(value, change.binary)),
            Some(value) => ("overwrite", preview_value(value, change.binary)),
        };
        let replaced = change.replaced.as_ref().map(describe_replaced).unwrap_or_default();
        [change.key.clone(), action.to_owned(), value, replaced]
    };
    let skipped = plan.skipped.iter().map(|skipped| {
        [skipped.key.clone(), format!("cannot restore ({})", skipped.reason), String::new(), String::new()]
    });
    let rows: Vec<_> = plan.changes.iter().map(change).chain(skipped).collect();
    if rows.is_empty() || args.target.json {
        Ok(())
    } else {
        print(&table(["KEY", "ACTION", "VALUE", "REPLACES"], &rows))
    }
}

fn describe_replaced(replaced: &OverwrittenValue) -> String {
    let value = preview_value(&replaced.value, replaced.binary);
    if replaced.has_ttl { format!("{value} (has a TTL, so no history keeps it)") } else { value }
}
