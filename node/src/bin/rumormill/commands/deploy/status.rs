//! `rumormill deploy status`, `resume` and `forget`.

use crate::args::TargetNode;
use crate::support::connect::{client, count_with_noun, explain_deploy_error, print_json};
use crate::support::output::{format_age, print, replace_control_characters, table};
use hyper::Method;
use rumormill_api::inventory::{DeploymentList, DeploymentView, MachineView};
use rumormill_api::next_step::NextStep;
use rumormill_core::NodeId;
use rumormill_node::client::key_path;

pub(super) async fn print_inventory(key: Option<&str>, target: &TargetNode) -> anyhow::Result<()> {
    let client = client(target)?;
    if let Some(key) = key {
        let view = client.get(&deployment_path(key)).await.map_err(explain_deploy_error)?;
        return if target.json { print_json(&view) } else { print(&format_deployment(&view)) };
    }
    let list: DeploymentList = client.get("deployments").await.map_err(explain_deploy_error)?;
    if target.json {
        return print_json(&list);
    }
    if list.deployments.is_empty() {
        eprintln!("note: no machine has reported; run `rumormill sync` or `render --staged` on each one");
    }
    let sections: Vec<_> = list.deployments.iter().map(format_deployment).collect();
    print(&sections.join("\n"))
}

pub(super) async fn resume(key: &str, only_if_stalled: bool, target: &TargetNode) -> anyhow::Result<()> {
    let route = if only_if_stalled { "stalls" } else { "halts" };
    let path = format!("{route}/{}", key_path(key));
    let response = client(target)?.send(Method::DELETE, &path, None::<&()>).await;
    let view: DeploymentView = response.map_err(explain_deploy_error)?;
    if target.json {
        return print_json(&view);
    }
    let mut text = format!("resumed {}", format_deployment(&view));
    if view.is_limit_removed {
        text += "removed the limit: all remaining machines try this revision within its spread, whatever their results\n";
    }
    print(&text)
}

pub(super) async fn forget(key: &str, node: &NodeId, target: &TargetNode) -> anyhow::Result<()> {
    let path = format!("{}?node={node}", deployment_path(key));
    let view: DeploymentView =
        client(target)?.send(Method::DELETE, &path, None::<&()>).await.map_err(explain_deploy_error)?;
    if target.json { print_json(&view) } else { print(&format!("removed the reports of {node} for {key}\n")) }
}

pub(super) fn deployment_path(key: &str) -> String {
    format!("deployments/{}", key_path(key))
}

pub(super) fn format_count(machines: &[MachineView]) -> String {
    let confirmed = MachineView::count(machines.iter().filter(|machine| machine.is_confirmed));
    format!("{confirmed} of {} confirmed", count_with_noun(MachineView::count(machines) as u64, "machine"))
}

/// Returns a table, or nothing if there is no machine.
pub(super) fn format_machines<'a>(machines: impl Iterator<Item = &'a MachineView>) -> String {
    let rows: Vec<_> = machines.map(format_row).collect();
    if rows.is_empty() {
        return String::new();
    }
    table(["NODE", "STATUS", "REVISION", "REPORTED", "PATH", "DETAIL"], &rows)
}

fn format_deployment(view: &DeploymentView) -> String {
    let value =
        view.revision.as_ref().map_or("no value".to_owned(), |revision| format!("revision {revision}"));
    let limit = match view.halt {
        Some(_) => "; halted",
        None if view.is_limit_removed => "; limit removed",
        None => "",
    };
    let mut text = format!("{}: {value}; {}{limit}\n", view.key, format_count(&view.machines));
    if let Some(wait) = describe_wait(view) {
        text += &format!("{wait}\n");
    }
    text += &format_machines(view.machines.iter());
    for warning in &view.warnings {
        text += &format!("warning: {}\n", replace_control_characters(warning));
    }
    text
}

/// Returns the reason that machines wait, with the next steps.
pub(super) fn describe_wait(view: &DeploymentView) -> Option<String> {
    let mut text = match (&view.halt, &view.admission) {
        (Some(_), _) => "deploy a fix, or roll back".to_owned(),
        (None, Some(admission)) if admission.is_stalled => {
            format!("the deployment has stalled: {}", admission.detail)
        }
        (None, admission) => admission.as_ref()?.detail.clone(),
    };
    for step in NextStep::of_deployment(view) {
        text += &format!("; {step}");
    }
    Some(replace_control_characters(&text))
}

fn format_row(machine: &MachineView) -> [String; 6] {
    let state = machine.state.as_str();
    let cells = [
        if machine.similar == 0 {
            machine.node.clone()
        } else {
            format!("{} and {} more", machine.node, machine.similar)
        },
        if machine.is_online { state.to_owned() } else { format!("offline ({state})") },
        machine.revision.clone().unwrap_or("-".to_owned()),
        machine.reported_us.map_or("-".to_owned(), |at_us| format_age(at_us / 1_000)),
        machine.path.clone(),
        machine.describe(),
    ];
    cells.map(|cell| cell.replace(char::is_control, "\u{fffd}"))
}
