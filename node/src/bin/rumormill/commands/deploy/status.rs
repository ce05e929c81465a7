//! `rumormill deploy status`, `resume` and `forget`.

use crate::args::TargetNode;
use crate::support::connect::{client, count_with_noun, explain_deploy_error, print_json};
use crate::support::output::{format_age, print, replace_control_characters, table};
use anyhow::anyhow;
use hyper::{Method, StatusCode};
use rumormill_api::inventory::{AdmissionView, DeploymentList, DeploymentView, MachineView};
use rumormill_api::shell::operand;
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

pub(super) async fn resume(key: &str, target: &TargetNode) -> anyhow::Result<()> {
    let path = format!("halts/{}", key_path(key));
    let response = client(target)?.send(Method::DELETE, &path, None::<&()>).await;
    let view: DeploymentView = response.map_err(|error| match error.status() {
        Some(StatusCode::NOT_FOUND) => {
            anyhow!("this node does not support halts; upgrade it to 0.5.0 or later")
        }
        _ => explain_deploy_error(error),
    })?;
    if target.json { print_json(&view) } else { print(&format!("resumed {}", format_deployment(&view))) }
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
    let halt = if view.halt.is_some() { "; halted" } else { "" };
    format!(
        "{}: {value}; {}{halt}\n{}{}",
        view.key,
        format_count(&view.machines),
        format_admission(view),
        format_machines(view.machines.iter())
    )
}

/// Returns a line with the reason that machines wait, or nothing.
fn format_admission(view: &DeploymentView) -> String {
    let Some(admission) = &view.admission else { return String::new() };
    describe_admission(admission, &view.key) + "\n"
}

pub(super) fn describe_admission(admission: &AdmissionView, key: &str) -> String {
    let detail = replace_control_characters(&admission.detail);
    if !admission.is_stalled {
        return detail;
    }
    format!(
        "the deployment has stalled: {detail}; if the bundle has not harmed these machines, `rumormill deploy resume {}` \
         frees their places",
        operand(&key)
    )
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
