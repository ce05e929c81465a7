//! `rumormill deploy history`.

use crate::args::DeployHistoryArgs;
use crate::support::connect::{client, explain_client_error, print_json};
use crate::support::output::{print, table};
use rumormill_api::revisions::{RevisionList, RevisionState, RevisionView};
use rumormill_node::client::key_path;
use rumormill_node::history::format_time;

pub(super) async fn run(args: &DeployHistoryArgs) -> anyhow::Result<()> {
    let DeployHistoryArgs { key, limit, target } = args;
    let path = format!("revisions/{}?limit={limit}", key_path(key));
    let list: RevisionList = client(target)?.get(&path).await.map_err(explain_client_error)?;
    if target.json {
        return print_json(&list);
    }
    let rows: Vec<_> = list.revisions.iter().map(format_row).collect();
    print(&table(["TIME", "REVISION", "VERSION", "ACTION", "NODE", "TOKEN", "RESTORABLE", "STATE"], &rows))?;
    if rows.len() == *limit as usize {
        eprintln!("note: older revisions may exist; list them with a higher --limit");
    }
    Ok(())
}

fn format_row(write: &RevisionView) -> [String; 8] {
    let action = match &write.version {
        Some(_) if write.is_rollback => "rollback",
        Some(_) => "deploy",
        None if write.deleted => "delete",
        None => "overwrite",
    };
    let token = match write.token.as_deref() {
        None => "(unknown)",
        Some("") => "-",
        Some(name) => name,
    };
    let state = match write.state {
        RevisionState::Current => "current",
        RevisionState::Replaced => "replaced",
        RevisionState::Withdrawn => "withdrawn",
        RevisionState::Lost => "lost a conflict",
        _ => "unknown",
    };
    let gap = if write.gap_before { ", after a gap" } else { "" };
    [
        format_time(write.at_us),
        write.revision.clone().unwrap_or("-".to_owned()),
        write.version.clone().unwrap_or("-".to_owned()),
        action.to_owned(),
        write.node.as_ref().map_or("(unknown)".to_owned(), ToString::to_string),
        token.to_owned(),
        if write.is_restorable { "yes" } else { "no" }.to_owned(),
        format!("{state}{gap}"),
    ]
}
