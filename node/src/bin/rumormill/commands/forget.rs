//! `rumormill forget`, which removes members by name or by the time for which they have been down.

use crate::args::ForgetArgs;
use crate::support::connect::{
    Method, client, count_with_noun, explain_client_error, explain_deploy_error, print_json,
};
use crate::support::output::{format_age_of, print, replace_control_characters};
use crate::support::terminal::confirm;
use anyhow::Context;
use rumormill_api::MemberList;
use rumormill_api::inventory::DeploymentList;
use rumormill_core::Status;
use rumormill_node::client::{Client, ClientError, key_path};
use std::collections::BTreeSet;

pub(super) async fn run(args: &ForgetArgs) -> anyhow::Result<()> {
    let client = client(&args.target)?;
    let nodes = match args.down_for_ms {
        Some(down_for_ms) => select_down_members(&client, down_for_ms, args.yes).await?,
        None => args.nodes.clone(),
    };
    let mut members = None;
    let mut refusal = None;
    for node in &nodes {
        let path = format!("members/{}", key_path(node));
        match client.send::<MemberList>(Method::DELETE, &path, None::<&()>).await {
            Ok(list) if args.target.json => members = Some(list),
            Ok(_) => {
                print(&format!(
                    "{node} is marked as left and will be removed from all member lists within 30 s\n"
                ))?;
            }
            // A member that is unknown or running does not affect the others.
            Err(ClientError::Refused(problem))
                if nodes.len() > 1 && [400, 404, 409].contains(&problem.status) =>
            {
                eprintln!("{}: {}", replace_control_characters(node), problem.detail);
                refusal.get_or_insert_with(|| explain_client_error(ClientError::Refused(problem)));
            }
            Err(error) => return Err(explain_client_error(error)),
        }
    }
    if args.target.json {
        let members = match members {
            Some(members) => members,
            None => client.get("members").await.map_err(explain_client_error)?,
        };
        print_json(&members)?;
    }
    refusal.map_or(Ok(()), |error| Err(error.context("not all members were removed")))
}

/// Lists the members that have been down for `down_for_ms`, and returns their names once the user has agreed.
async fn select_down_members(
    client: &Client,
    down_for_ms: u64,
    is_confirmed: bool,
) -> anyhow::Result<Vec<String>> {
    let list: MemberList = client.get("members").await.map_err(explain_client_error)?;
    let mut selected = Vec::new();
    for member in list.members.iter().filter(|member| member.status == Status::Down) {
        let age_ms = list.down_for_ms.get(member.id.as_str());
        let age_ms =
            *age_ms.with_context(|| format!("the node does not say since when {} is down", member.id))?;
        if age_ms >= down_for_ms {
            selected.push((member.id.to_string(), age_ms));
        }
    }
    let inventory: DeploymentList = client.get("deployments").await.map_err(explain_deploy_error)?;
    mention_unlisted_machines(&list, &inventory);
    if selected.is_empty() {
        eprintln!("no member has been down for that long");
        return Ok(Vec::new());
    }
    for (node, age_ms) in &selected {
        eprintln!("  {node}: went down {}{}", format_age_of(*age_ms), describe_reports(node, &inventory));
    }
    if !is_confirmed {
        confirm(&format!("forget {}", count_with_noun(selected.len() as u64, "member")))?;
    }
    Ok(selected.into_iter().map(|(node, _)| node).collect())
}

/// Reports outlast the record of their member, so the time for which such a machine has been down is unknown.
fn mention_unlisted_machines(list: &MemberList, inventory: &DeploymentList) {
    let machines = inventory.deployments.iter().flat_map(|deployment| &deployment.machines);
    let mut unlisted: BTreeSet<&str> =
        machines.filter(|machine| !machine.is_leaf).map(|machine| machine.node.as_str()).collect();
    for member in &list.members {
        unlisted.remove(member.id.as_str());
    }
    if !unlisted.is_empty() {
        let names = Vec::from_iter(unlisted).join(" ");
        eprintln!(
            "note: these machines have reports but are no longer members, so name them to remove them: {names}"
        );
    }
}

fn describe_reports(node: &str, inventory: &DeploymentList) -> String {
    let mut keys = BTreeSet::new();
    for deployment in &inventory.deployments {
        if deployment.machines.iter().any(|machine| machine.node == node) {
            keys.insert(deployment.key.as_str());
        }
    }
    if keys.is_empty() {
        return String::new();
    }
    format!("; its reports of {} will be removed", Vec::from_iter(keys).join(", "))
}
