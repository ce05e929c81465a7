//! The open incidents that `rumormill status` prints, grouped as in the dashboard.

use rumormill_api::causes::{self, Group, Input, Record};
use rumormill_api::inventory::DeploymentList;
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_api::{ExtendedIncidentList, InstanceView, MemberList, StatusView};
use rumormill_core::Status;
use rumormill_node::client::{Client, ClientError};
use rumormill_node::history::format_time;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum number of incidents that are printed.
const LINES_MAX: usize = 10;

/// Maximum number of keys, and of machines, that one line names.
const NAMES_MAX: usize = 5;

/// Time limit for the additional requests, so that they cannot hold back the rest of the status.
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// Returns one line for each open incident. A failed request is reported in a line, because `status` must also work
/// on a node that is not ready.
pub(super) async fn incident_lines(client: &Client, status: &StatusView) -> Vec<String> {
    let mut lines = match timeout(TIME_LIMIT, describe_open_incidents(client, status)).await {
        Ok(Ok(lines)) => lines,
        Ok(Err(error)) => vec![format!("unknown: {error}")],
        Err(_) => vec!["unknown: the node did not list its instances in time".to_owned()],
    };
    if status.status == Status::Joining {
        lines.insert(
            0,
            "unknown: the node has not reached another member; the `connect` lines and its log show the cause".to_owned(),
        );
    }
    if lines.is_empty() {
        return vec!["none".to_owned()];
    }
    if lines.len() > LINES_MAX {
        let omitted = lines.split_off(LINES_MAX);
        lines.push(format!("and {} more; see `rumormill dashboard`", omitted.len()));
    }
    // Check output must not control the terminal.
    lines.iter().map(|line| line.replace(char::is_control, " ")).collect()
}

async fn describe_open_incidents(client: &Client, status: &StatusView) -> Result<Vec<String>, ClientError> {
    let instances = client.instances().await?;
    let mut lines: Vec<String> = fetch_open_incident_groups(client, status, &instances)
        .await?
        .iter()
        .map(describe_incident_group)
        .collect();
    lines.extend(instances.iter().filter_map(describe_ignored_check));
    // A node that is not ready would delay the request for its rollouts.
    if client.readiness().await?.is_err() {
        lines.push("unknown: a node that is not ready does not list its rollouts".to_owned());
        return Ok(lines);
    }
    match client.rollouts().await {
        Ok(list) => {
            lines.extend(list.rollouts.iter().filter(|rollout| rollout.is_incident).map(describe_rollout))
        }
        // Releases before 0.3.0 lack the route, and respond with 403 to a scoped token.
        Err(ClientError::Refused(problem)) if matches!(problem.status, 403 | 404) => {}
        Err(error) => lines.push(format!("unknown: failed to list the rollouts: {error}")),
    }
    match client.get::<DeploymentList>("deployments").await {
        Ok(list) => lines.extend(describe_drift(&list)),
        // Releases before 0.4.0 lack the route.
        Err(ClientError::Refused(problem)) if matches!(problem.status, 403 | 404) => {}
        Err(error) => lines.push(format!("unknown: failed to list the deployments: {error}")),
    }
    Ok(lines)
}

/// Returns one line for each key whose machines have drifted. Keys of the same template share a line.
fn describe_drift(list: &DeploymentList) -> Vec<String> {
    let mut keys_by_machines: BTreeMap<Vec<String>, Vec<String>> = BTreeMap::new();
    for view in &list.deployments {
        let drifted = view.machines.iter().filter(|machine| machine.is_drift);
        let machines: Vec<_> =
            drifted.map(|machine| format!("{} ({})", machine.node, machine.state.as_str())).collect();
        if !machines.is_empty() {
            keys_by_machines.entry(machines).or_default().push(view.key.clone());
        }
    }
    let lines = keys_by_machines.iter().map(|(machines, keys)| {
        let subject = format!("drift of {} on {}", abbreviate(keys), abbreviate(machines));
        format!("[warning] {subject}; see `rumormill deploy status {}`", keys[0])
    });
    lines.collect()
}

fn abbreviate(names: &[String]) -> String {
    if names.len() <= NAMES_MAX {
        return names.join(", ");
    }
    format!("{} and {} more", names[..NAMES_MAX].join(", "), names.len() - NAMES_MAX)
}

fn describe_ignored_check(instance: &InstanceView) -> Option<String> {
    let reason = &instance.ignored_check()?.output;
    Some(format!(
        "[warning] a check of {} on {} was rejected, so its health may be wrong until it is registered again; {reason}",
        instance.id, instance.node
    ))
}

fn describe_rollout(rollout: &RolloutView) -> String {
    let key = &rollout.key;
    let cause = rollout.failure.as_ref().map_or("the cause is unknown", |failure| &failure.detail);
    let outcome =
        if rollout.state == RolloutState::Committed { "was committed despite a failure" } else { "failed" };
    format!("[warning] the rollout of {key} {outcome}; {cause}; see `rumormill rollout status {key}`")
}

async fn fetch_open_incident_groups(
    client: &Client,
    status: &StatusView,
    instances: &[InstanceView],
) -> Result<Vec<Group>, ClientError> {
    let members: MemberList = client.get("members").await?;
    let members: Vec<_> = members.members.iter().collect();
    // Version 0.1.0 records no incidents, so its failures have no start time.
    let list = if status.version == "0.1.0" {
        ExtendedIncidentList::default()
    } else {
        client.get("incidents").await?
    };
    let records: Vec<_> =
        list.incidents.into_iter().map(|incident| Record::new(incident, status.node.clone())).collect();
    let mut groups = causes::group(&Input {
        members: &members,
        instances,
        maintenance: &list.maintenance,
        records: &records,
        reconnections: &[],
    });
    groups.retain(Group::is_open);
    Ok(groups)
}

fn describe_incident_group(group: &Group) -> String {
    let mut line = format!("[{}] {}", group.severity.as_str(), group.title);
    if let Some(since_us) = group.since_us {
        line += &format!("; since {}", format_time(since_us));
    }
    if group.began_earlier {
        line += " or earlier";
    }
    if !group.reason.is_empty() {
        line += &format!("; {}", group.reason);
    }
    line
}
