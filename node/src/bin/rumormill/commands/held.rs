//! `rumormill held`, which lists the nodes whose data is older than a restore, and decides what happens to it.

use crate::args::{HeldAction, HeldArgs};
use crate::os::files::make_stdout_private;
use crate::support::connect::{Method, client, count_with_noun, explain_client_error, print_json};
use crate::support::output::{format_age, print, print_bytes, replace_control_characters, table};
use crate::support::terminal::{Progress, confirm};
use anyhow::Context;
use rumormill_agent::history::format_time;
use rumormill_api::StatusView;
use rumormill_api::held::{Decision, DecisionBody, HeldNode, HeldView, ReplacedValues};
use rumormill_node::client::{Client, query_value};
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// The remedy for a restore on a node that was merely cut off from its cluster.
const MISTAKEN_RESTORE: &str = "If the held nodes have the CURRENT data, decide nothing: stop all restored nodes, and start them with empty data directories.";

const AFTER_DISMISSAL: &str = "This cluster keeps its data and serves its leaves, and exchanges nothing with the restored nodes.\n\
    A decision on those nodes would still apply here. To let them join, stop all of them, and start them with empty data directories.";

const REMINDER: &str = "Run `rumormill held hold` once all old machines have returned.\n";

/// How long `held merge` waits for the held nodes. A connected one dials every four seconds, and then sends its data.
const MERGE_WAIT: Duration = Duration::from_secs(15);

/// One round of gossip at the default interval.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn run(args: &HeldArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let view: HeldView = client.get("held").await.map_err(explain_client_error)?;
    let decision = match args.action {
        None | Some(HeldAction::List) if args.target.json => return print_json(&view),
        None | Some(HeldAction::List) => {
            print(&describe(&view))?;
            return report_replaced_values(&client).await;
        }
        Some(HeldAction::Dismiss) => return dismiss(&client, args).await,
        Some(HeldAction::Copy) => return print_copy(&client).await,
        Some(HeldAction::Discard) => Decision::Discard,
        Some(HeldAction::Merge) => Decision::Merge,
        Some(HeldAction::Hold) => Decision::Hold,
    };
    // Otherwise the node refuses, and explains why.
    let can_decide = view.restored_us.is_some() && view.held_by.is_none();
    let is_explained = can_decide && decision != Decision::Hold;
    if is_explained {
        let status: StatusView = client.get("status").await.map_err(explain_client_error)?;
        eprintln!("{}{}\n{MISTAKEN_RESTORE}", describe_sides(&status, &view), describe_effect(decision));
        if !args.yes {
            confirm(&format!("{} the data of all held nodes", decision.as_str()))?;
        }
    }
    let body = DecisionBody::new(decision);
    let view: HeldView = client.send(Method::PUT, "held", Some(&body)).await.map_err(explain_client_error)?;
    if args.target.json {
        print_json(&view)?;
    } else {
        let waiting = count_with_noun(view.nodes.len() as u64, "held node");
        let standing = if is_explained { REMINDER.to_owned() } else { describe_standing(decision) };
        print(&format!("decided: {} ({waiting} now)\n{standing}", decision.as_str()))?;
    }
    if decision == Decision::Merge {
        // The decision has been recorded, so an error is only a warning.
        if !view.nodes.is_empty()
            && let Err(error) = follow_merge(&client).await
        {
            eprintln!("warning: failed to follow the merge: {error}");
        }
        eprintln!(
            "note: as more data arrives, `rumormill held` lists the values that the merge has replaced"
        );
    }
    Ok(())
}

/// Returns `true` if the node is held back, or holds back another.
pub(super) async fn concerns_node(client: &Client) -> bool {
    let view = client.get::<HeldView>("held").await;
    view.is_ok_and(|view| view.held_by.is_some() || view.dismissed_peer.is_some() || !view.nodes.is_empty())
}

async fn dismiss(client: &Client, args: &HeldArgs) -> anyhow::Result<()> {
    let view: HeldView =
        client.send(Method::DELETE, "held", None::<&()>).await.map_err(explain_client_error)?;
    if args.target.json {
        return print_json(&view);
    }
    print(&format!("dismissed\n{AFTER_DISMISSAL}\n"))
}

/// Waits briefly until the held nodes have joined, and then reports the values that they have lost.
async fn follow_merge(client: &Client) -> anyhow::Result<()> {
    let progress = Progress::start_timer("merging");
    let deadline = Instant::now() + MERGE_WAIT;
    let mut is_waiting = true;
    while is_waiting && Instant::now() < deadline {
        is_waiting = !client.get::<HeldView>("held").await?.nodes.is_empty();
        // The data of a node can arrive a round after it has joined.
        sleep(POLL_INTERVAL).await;
    }
    drop(progress);
    report_replaced_values(client).await
}

async fn report_replaced_values(client: &Client) -> anyhow::Result<()> {
    let client = client.clone().reusing_connections();
    let mut values = Vec::new();
    let mut next = Some(String::new());
    while let Some(after) = next {
        let path = format!("held/replaced?after={}", query_value(&after));
        let page: ReplacedValues = client.get(&path).await.map_err(explain_client_error)?;
        values.extend(page.values);
        next = page.next;
    }
    if values.is_empty() {
        return Ok(());
    }
    eprintln!("warning: the restored cluster's values have replaced these values of merged nodes:");
    for value in values {
        eprintln!("  {} (written {} on {})", value.key, format_time(value.stamp_us), value.author);
    }
    eprintln!(
        "to recover one, pass its line of merged-TIME.jsonl or of `held copy` to `rumormill restore --import --overwrite`"
    );
    Ok(())
}

async fn print_copy(client: &Client) -> anyhow::Result<()> {
    let backup = client.get_up_to("held/copy", usize::MAX).await.map_err(explain_client_error)?;
    make_stdout_private();
    print_bytes(&backup.context("the copy is too large")?)
}

fn describe(view: &HeldView) -> String {
    if let Some(peer) = &view.held_by {
        return format!(
            "this node is held back: its data is older than the restore of the cluster of {peer}\n\
             If that cluster is the current one, run `rumormill held` on {peer}, or on another of its members.\n\
             If THIS node has the current data, run `rumormill held dismiss` here, and have {peer} started with an empty data directory.\n"
        );
    }
    if let Some(peer) = &view.dismissed_peer {
        return format!("the restore of the cluster of {peer} has been dismissed\n{AFTER_DISMISSAL}\n");
    }
    let Some(restored_us) = view.restored_us else {
        return "this cluster has not been restored from a backup, so it holds back no node\n".to_owned();
    };
    let mut text =
        format!("restored {}; decision: {}\n", format_age(restored_us / 1_000), view.decision.as_str());
    text += &list_nodes(view);
    if view.decision != Decision::Hold {
        text += &describe_standing(view.decision);
    } else if !view.nodes.is_empty() {
        text += &format!("\n{MISTAKEN_RESTORE}\n");
        for decision in [Decision::Discard, Decision::Merge] {
            text += &format!("\n`rumormill held {}`: {}\n", decision.as_str(), describe_effect(decision));
        }
    }
    if view.has_copy_in_memory {
        text += "this node has its old data only in memory; save it with `rumormill held copy`\n";
    }
    text
}

fn describe_sides(status: &StatusView, view: &HeldView) -> String {
    let active = status.members.iter().filter(|(status, _)| status.is_active());
    let member_count = active.map(|(_, count)| u64::from(*count)).sum();
    let mut text = format!(
        "The restored side: {}, with {} entries and {}, restored {}.\n\
         The held side: these nodes, AND ALL OTHER MEMBERS ON THEIR SIDE.\n{}",
        status.node,
        status.store.keys,
        count_with_noun(member_count, "active member"),
        format_age(view.restored_us.unwrap_or(0) / 1_000),
        list_nodes(view)
    );
    for held in view.nodes.iter().filter(|held| !held.has_disk) {
        text += &format!(
            "{} may not keep its copy, because it has no data directory; run `rumormill backup` on it first.\n",
            held.node
        );
    }
    text
}

fn list_nodes(view: &HeldView) -> String {
    if view.nodes.is_empty() {
        return "no node is held back now\n".to_owned();
    }
    let to_row = |held: &HeldNode| {
        let address =
            held.address.as_deref().map_or_else(|| "outbound-only".to_owned(), replace_control_characters);
        [held.node.to_string(), address, held.entries.to_string(), held.members.to_string()]
    };
    let rows: Vec<_> = view.nodes.iter().map(to_row).collect();
    let mut text = table(["HELD NODE", "ADDRESS", "ENTRIES", "MEMBERS ON ITS SIDE"], &rows);
    if let Some(held) = view.nodes.iter().find(|held| held.has_dismissed) {
        text += &format!(
            "An operator of {} has DISMISSED this restore as a mistake, so that side has the current data.\n",
            held.node
        );
    }
    text
}

/// Describes a decision that is in force.
fn describe_standing(decision: Decision) -> String {
    let reminder = if decision == Decision::Hold { "" } else { REMINDER };
    format!("{}\n{reminder}", describe_effect(decision))
}

fn describe_effect(decision: Decision) -> &'static str {
    match decision {
        Decision::Discard => {
            "Each held node, including any that returns later, replaces its data with the cluster's.\n\
             It passes on its revocations, purges and removals of leaves. Its keys and its other leaves survive only in a copy, discarded-TIME.jsonl in its data directory.\n\
             Without a data directory, the copy is in memory until the node stops; see `rumormill held copy`."
        }
        Decision::Merge => {
            "Each held node, including any that returns later, joins with its data.\n\
             Its counters are ADDED to the restored ones, so what the backup contains is counted twice.\n\
             Keys and set elements that were deleted while it was away come back.\n\
             The backup's values REPLACE all that it has from before the restore, even those that are newer than the backup.\n\
             It keeps a copy of its data, merged-TIME.jsonl in its data directory, or else in memory; see `rumormill held copy`."
        }
        _ => {
            "Nodes with data from before the restore serve it locally, and exchange nothing with the cluster."
        }
    }
}
