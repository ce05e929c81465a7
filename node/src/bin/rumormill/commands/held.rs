//! `rumormill held`, which lists the nodes whose data is older than a restore, and decides what happens to it.

use crate::args::{HeldAction, HeldArgs};
use crate::support::connect::{Method, client, count_with_noun, explain_client_error, print_json};
use crate::support::output::{format_age, print, print_bytes, replace_control_characters, table};
use crate::support::terminal::confirm;
use anyhow::{Context, anyhow};
use hyper::StatusCode;
use rumormill_api::held::{Decision, DecisionBody, HeldNode, HeldView};
use rumormill_node::client::{Client, ClientError};

/// The remedy for a restore on a node that was merely cut off from its cluster.
const MISTAKEN_RESTORE: &str = "If the held nodes have the CURRENT data, decide nothing: stop the restored nodes, and start them with empty data directories.";

pub(super) async fn run(args: &HeldArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let view: HeldView = client.get("held").await.map_err(explain_missing_route)?;
    let decision = match args.action {
        None if args.target.json => return print_json(&view),
        None => return print(&describe(&view)),
        Some(HeldAction::Copy) => return print_copy(&client).await,
        Some(HeldAction::Discard) => Decision::Discard,
        Some(HeldAction::Merge) => Decision::Merge,
        Some(HeldAction::Hold) => Decision::Hold,
    };
    // Otherwise the node refuses, and explains why.
    let can_decide = view.restored_us.is_some() && view.held_by.is_none();
    if can_decide && decision != Decision::Hold && !args.yes {
        eprintln!("{}{}\n{MISTAKEN_RESTORE}", list_nodes(&view), describe_effect(decision));
        confirm(&format!("{} the data of all held nodes", decision.as_str()))?;
    }
    let body = DecisionBody::new(decision);
    let view: HeldView = client.send(Method::PUT, "held", Some(&body)).await.map_err(explain_client_error)?;
    if args.target.json {
        return print_json(&view);
    }
    let waiting = count_with_noun(view.nodes.len() as u64, "held node");
    print(&format!("decided: {} ({waiting} now)\n{}", decision.as_str(), describe_standing(decision)))
}

/// Returns `true` if the node is held back, or holds back another.
pub(super) async fn concerns_node(client: &Client) -> bool {
    let view = client.get::<HeldView>("held").await;
    view.is_ok_and(|view| view.held_by.is_some() || !view.nodes.is_empty())
}

async fn print_copy(client: &Client) -> anyhow::Result<()> {
    let backup = client.get_up_to("held/copy", usize::MAX).await.map_err(explain_client_error)?;
    print_bytes(&backup.context("the copy is too large")?)
}

fn explain_missing_route(error: ClientError) -> anyhow::Error {
    if error.status() == Some(StatusCode::NOT_FOUND) {
        return anyhow!("this node runs a version before 0.5.0, which holds back no node");
    }
    explain_client_error(error)
}

fn describe(view: &HeldView) -> String {
    if let Some(peer) = &view.held_by {
        return format!(
            "this node is held back: its data is older than the restore of the cluster of {peer}\n\
             run `rumormill held` on {peer}, or on another member of that cluster\n\
             {MISTAKEN_RESTORE}\n"
        );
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
        text += "this node has discarded data only in memory; save it with `rumormill held copy`\n";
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
    table(["HELD NODE", "ADDRESS", "ENTRIES", "MEMBERS ON ITS SIDE"], &rows)
}

/// Describes a decision that is in force.
fn describe_standing(decision: Decision) -> String {
    let reminder = if decision == Decision::Hold {
        ""
    } else {
        "Run `rumormill held hold` once all old machines have returned.\n"
    };
    format!("{}\n{reminder}", describe_effect(decision))
}

fn describe_effect(decision: Decision) -> &'static str {
    match decision {
        Decision::Discard => {
            "Each held node, including any that returns later, replaces its data with the cluster's.\n\
             It passes on its revocations and purges. Its other writes survive only in a copy, discarded-TIME.jsonl in its data directory.\n\
             Without a data directory, the copy is in memory until the node stops; see `rumormill held copy`."
        }
        Decision::Merge => {
            "Each held node, including any that returns later, joins with its data.\n\
             Its counters are ADDED to the restored ones, so what the backup contains is counted twice.\n\
             Keys and set elements that were deleted while it was away come back. The later write of a register wins."
        }
        _ => {
            "Nodes with data from before the restore serve it locally, and exchange nothing with the cluster."
        }
    }
}
