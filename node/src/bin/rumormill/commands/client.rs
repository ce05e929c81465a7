//! The commands that send requests to a running node. They print a table or, with `--json`, the node's JSON
//! response.

mod incidents;
mod set;
mod status;

use super::{backup, delete, forget, held, keyring, owners, revoke, service};
use crate::args::{ClientCommand, TargetNode, WatchArgs};
use crate::automation::{exec, render, subscription};
use crate::os::files::stdout_closed;
use crate::support::connect::{
    Method, client, explain_client_error, plain_text, preview_value, print_json, warn_of_missing_port,
};
use crate::support::output::{format_age, print, print_bytes, print_streaming, table};
use anyhow::{Context, anyhow};
use futures_util::{StreamExt, stream};
use rumormill_api::exact::{EntryView, Json, KeyList, WatchEvent};
use rumormill_api::{
    CounterBody, CounterView, JoinBody, JoiningView, MemberList, MemberView, StatusView, SyncView,
};
use rumormill_core::Kind;
use rumormill_core::membership::OUTBOUND_ONLY_TAG;
use rumormill_node::client::{Client, ClientError, key_path, query_value};
use rumormill_node::prefix::Prefix;
use serde_json::{Value, json};
use status::format_seconds;
use tracing::warn;

/// Number of members that `report` queries concurrently, so that a few unreachable ones do not delay the
/// others.
const REPORT_CONCURRENCY: usize = 16;

pub(crate) async fn run(command: ClientCommand) -> anyhow::Result<()> {
    if let ClientCommand::Keys { prefix, .. } | ClientCommand::Watch(WatchArgs { prefix, .. }) = &command
        && let Err(error) = Prefix::new(prefix)
    {
        warn!("{error}");
    }
    match command {
        ClientCommand::Status(target) => status::print_status(&target).await,
        ClientCommand::Members(target) => print_members(&target).await,
        ClientCommand::Keys { prefix, target } => print_keys(&prefix, &target).await,
        ClientCommand::Get { key, no_newline, raw, target } => {
            print_value(&key, no_newline, raw, &target).await
        }
        ClientCommand::Set(args) => set::run(&args).await,
        ClientCommand::Del { key: Some(key), target, .. } => delete::delete_key(&key, &target).await,
        ClientCommand::Del { key: None, prefix, yes, force, target } => {
            let prefix = prefix.expect("clap requires a key or a prefix");
            delete::delete_prefix(prefix.as_str(), yes, force, &target).await
        }
        ClientCommand::Incr { counter, by, target } => increment(&counter, by, &target).await,
        ClientCommand::Watch(args) if !args.exec.is_empty() => exec::run(&args).await,
        ClientCommand::Watch(args) => tokio::select! {
            ended = watch(&args.prefix, &args.target) => ended,
            () = stdout_closed() => Ok(()),
        },
        ClientCommand::Render(args) => render::run(&args).await,
        ClientCommand::Service(command) => service::run(command).await,
        ClientCommand::Owners(args) => owners::run(&args).await,
        ClientCommand::Revoke { revoked, target } => revoke::run(revoked, &target).await,
        ClientCommand::Backup(args) => backup::backup(&args).await,
        ClientCommand::AcceptLoss(target) => accept_data_loss(&target).await,
        ClientCommand::Restore(args) => backup::restore(&args).await,
        ClientCommand::Keyring(target) => keyring::print_cluster_key_usage(&target).await,
        ClientCommand::Held(args) => held::run(&args).await,
        ClientCommand::Forget(args) => forget::run(&args).await,
        ClientCommand::Report(target) => print_cluster_diagnostics(&target).await,
        ClientCommand::Leave { force, target } => leave(force, &target).await,
        ClientCommand::Join { other, merge, target } => join(other, merge, &target).await,
    }
}

async fn accept_data_loss(target: &TargetNode) -> anyhow::Result<()> {
    let sync: SyncView = client(target)?
        .send(Method::POST, "sync/accept-loss", None::<&()>)
        .await
        .map_err(explain_client_error)?;
    if target.json { print_json(&sync) } else { print(&format!("the node is {}\n", sync.state)) }
}

fn describe_address(member: &MemberView) -> String {
    let hubs = member.hubs();
    match &member.address {
        Some(address) => address.clone(),
        None if !member.is_outbound_only() => "browser".to_owned(),
        None if hubs.is_empty() || !member.status.is_active() => "outbound-only".to_owned(),
        None => format!("outbound-only via {}", hubs.join(", ")),
    }
}

async fn print_members(target: &TargetNode) -> anyhow::Result<()> {
    let list: MemberList = client(target)?.get("members").await.map_err(explain_client_error)?;
    if target.json {
        return print_json(&list);
    }
    let rows: Vec<_> = list
        .members
        .iter()
        .map(|member| {
            let note = match (member.is_self, member.linked, member.unanswered_ms) {
                (true, ..) => Some("queried node".to_owned()),
                (_, _, Some(ms)) => Some(format!("response pending for {}", format_seconds(ms))),
                (_, true, None) => Some("linked".to_owned()),
                _ => None,
            };
            let is_listed = |name: &str| name != OUTBOUND_ONLY_TAG || !member.is_outbound_only();
            let tags = member
                .tags
                .iter()
                .filter(|(name, _)| is_listed(name))
                .map(|(name, value)| format!("{name}={value}"));
            let note = note.into_iter().chain(tags).collect::<Vec<_>>().join(", ");
            let address = describe_address(member);
            // The generation of a native node is its start time.
            [member.id.to_string(), member.status.to_string(), address, format_age(member.generation.0), note]
        })
        .collect();
    print(&table(["NODE", "STATUS", "ADDRESS", "STARTED", "NOTE"], &rows))
}

async fn print_keys(prefix: &str, target: &TargetNode) -> anyhow::Result<()> {
    let path = format!("keys?prefix={}", query_value(prefix));
    if target.json {
        return print_response(&path, target).await;
    }
    let list: KeyList = client(target)?.get(&path).await.map_err(explain_client_error)?;
    let row = |entry: EntryView| {
        let author = entry.author.as_ref().map_or_else(String::new, ToString::to_string);
        [entry.key, entry.kind.to_string(), preview_value(&entry.value, entry.binary), author]
    };
    let rows: Vec<_> = list.keys.into_iter().map(row).collect();
    print(&table(["KEY", "KIND", "VALUE", "AUTHOR"], &rows))
}

/// Prints a response verbatim.
async fn print_response(path: &str, target: &TargetNode) -> anyhow::Result<()> {
    print_json(&client(target)?.get::<Json>(path).await.map_err(explain_client_error)?)
}

async fn print_value(key: &str, no_newline: bool, raw: bool, target: &TargetNode) -> anyhow::Result<()> {
    let path = format!("keys/{}", key_path(key));
    if target.json {
        return print_response(&path, target).await;
    }
    let entry: EntryView = client(target)?.get(&path).await.map_err(explain_client_error)?;
    if entry.binary {
        if raw {
            return print_bytes(&serde_json::from_str::<Vec<u8>>(entry.value.0.get())?);
        }
        eprintln!(
            "note: the value is binary and is shown as a list of bytes; use --raw to get the bytes themselves"
        );
    }
    print(&format!("{}{}", plain_text(&entry.value), if no_newline || raw { "" } else { "\n" }))
}

async fn increment(counter: &str, by: i64, target: &TargetNode) -> anyhow::Result<()> {
    let path = format!("counters/{}", key_path(counter));
    let body = CounterBody { by };
    let sum: CounterView =
        client(target)?.send(Method::POST, &path, Some(&body)).await.map_err(explain_client_error)?;
    if target.json { print_json(&sum) } else { print(&format!("{} = {}\n", sum.name, sum.value)) }
}

async fn watch(prefix: &str, target: &TargetNode) -> anyhow::Result<()> {
    let mut changes = client(target)?.watch(prefix, None).await.map_err(explain_client_error)?;
    loop {
        let why = match changes.next_as::<Json>().await {
            Ok(Some(Some(change))) => {
                let line = if target.json {
                    serde_json::to_string(&change)? + "\n"
                } else {
                    format_change(&change)?
                };
                print_streaming(&line)?;
                continue;
            }
            Ok(Some(None)) => {
                warn!(
                    "the watch could not be resumed; all current keys follow, and any other key no longer exists"
                );
                if target.json {
                    print_streaming(&format!("{}\n", json!({ "reset": true })))?;
                }
                continue;
            }
            Ok(None) => format!("{} closed the watch stream", target.url),
            Err(error) => error.to_string(),
        };
        subscription::log_outage(&why);
        changes.reconnect(subscription::log_failed_attempt).await.map_err(explain_client_error)?;
        subscription::log_recovery();
    }
}

fn format_change(json: &Json) -> anyhow::Result<String> {
    let change: WatchEvent = serde_json::from_str(json.0.get()).context("the node sent an invalid event")?;
    let from = change.from.as_ref().map_or_else(|| "written here".to_owned(), |from| format!("from {from}"));
    // Counters and sets that existed before the watch began have no timestamp.
    let is_known = change.at_us > 0;
    let (time, from) = if is_known {
        (format_time_of_day(change.at_us), from)
    } else {
        ("  was there  ".to_owned(), String::new())
    };
    let key = &change.key;
    let kind = if change.kind == Kind::Register { String::new() } else { format!(" ({})", change.kind) };
    Ok(match &change.entry {
        Some(entry) => {
            format!("{time}  {key}{kind} = {}  {from}\n", preview_value(&entry.value, entry.binary))
        }
        None => format!("{time}  {key}{kind} is gone  {from}\n"),
    })
}

/// Collects diagnostics from all members. The result has an error in place of each member that did not
/// respond.
async fn print_cluster_diagnostics(target: &TargetNode) -> anyhow::Result<()> {
    let local = client(target)?;
    let list: MemberList = local.get("members").await.map_err(explain_client_error)?;
    let query = async |member: &MemberView| {
        let response = match &member.address {
            _ if member.is_self => fetch_diagnostics(&local).await,
            Some(address) => match local.at_member(address) {
                Ok(client) => fetch_diagnostics(&client.meant_for(&member.id)).await,
                Err(error) => Err(error),
            },
            None => Ok(json!({ "error": "it cannot be dialled" })),
        };
        let response = response.unwrap_or_else(|error| json!({ "error": error.to_string() }));
        json!({ "node": member.id, "status_here": member.status, "said": response })
    };
    let nodes: Vec<Value> =
        stream::iter(&list.members).map(query).buffered(REPORT_CONCURRENCY).collect().await;
    print_json(&json!({ "asked": target.url, "by": env!("CARGO_PKG_VERSION"), "nodes": nodes }))
}

async fn fetch_diagnostics(node: &Client) -> Result<Value, ClientError> {
    let mut response = serde_json::Map::new();
    let node = node.clone().accepting_partial_data(true);
    for part in ["status", "members", "services", "config", "minutes", "trace"] {
        response.insert(part.to_owned(), node.get(part).await?);
    }
    Ok(response.into())
}

async fn leave(is_forced: bool, target: &TargetNode) -> anyhow::Result<()> {
    let client = client(target)?;
    let path = if is_forced { "leave?force=true" } else { "leave" };
    let status: StatusView =
        client.send(Method::POST, path, None::<&()>).await.map_err(explain_client_error)?;
    let StatusView { node, cluster, disk, .. } = &status;
    if let Some(keys @ 1..) = status.unreplicated_keys {
        let advice = if disk.is_some() { "; keep its data directory" } else { ", which may be lost" };
        eprintln!("warning: {node} could not hand off {keys} of its keys{advice}");
    }
    if target.json { print_json(&status) } else { print(&format!("{node} has left '{cluster}'\n")) }
}

async fn join(other: String, is_merge: bool, target: &TargetNode) -> anyhow::Result<()> {
    warn_of_missing_port(&other);
    let body = JoinBody { url: other };
    let path = if is_merge { "join?merge=true" } else { "join" };
    let joining: JoiningView =
        client(target)?.send(Method::POST, path, Some(&body)).await.map_err(explain_client_error)?;
    if target.json {
        print_json(&joining)?;
    }
    let JoinBody { url } = body;
    match joining.found {
        None if held::concerns_node(&client(target)?).await => Err(anyhow!(
            "the join through {url} has not succeeded: data from before a restore is held back; see `rumormill held --url {}`",
            target.url
        )),
        None if is_merge => Err(anyhow!(
            "the merge through {url} has not succeeded yet; the log of {} shows the cause; correct it, and repeat this command",
            target.url
        )),
        None => Err(anyhow!(
            "the join through {url} has not succeeded yet; {} keeps retrying, and its log shows the cause",
            target.url
        )),
        Some(_) if target.json => Ok(()),
        Some(found) => print(&format!(
            "joined through {found}; `rumormill members --url {}` lists the members\n",
            target.url
        )),
    }
}

/// Formats a Unix time in microseconds as the time of day in UTC.
fn format_time_of_day(us: u64) -> String {
    let ms = us / 1_000 % 1_000;
    let day = us / 1_000_000 % 86_400;
    format!("{:02}:{:02}:{:02}.{ms:03}Z", day / 3_600, day / 60 % 60, day % 60)
}
