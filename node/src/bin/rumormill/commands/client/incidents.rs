//! The open incidents that `rumormill status` prints, grouped as in the dashboard.

use rumormill_api::causes::{self, Group, Input, Record};
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::abbreviate;
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_api::shell::operand;
use rumormill_api::{IncidentList, InstanceView, MemberList, StatusView};
use rumormill_node::SyncState;
use rumormill_node::client::{Client, ClientError};
use rumormill_node::history::format_time;
use std::collections::BTreeMap;
use std::mem;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum number of incidents that are printed.
const LINES_MAX: usize = 10;

/// Time limit for the additional requests, so that they cannot hold back the rest of the status.
const TIME_LIMIT: Duration = Duration::from_secs(3);

/// Returns one line for each open incident. A failed request is reported in a line, because `status` must also work
/// on a node that is not ready.
pub(super) async fn incident_lines(client: &Client, status: &StatusView) -> Vec<String> {
    let sync = status.sync.as_ref();
    let lacks_data = sync.is_some_and(|sync| sync.state != SyncState::Synced);
    let mut lines = match timeout(TIME_LIMIT, describe_open_incidents(client, status, lacks_data)).await {
        Ok(Ok(lines)) => lines,
        Ok(Err(error)) => vec![format!("unknown: {error}")],
        Err(_) => vec!["unknown: the node did not list its instances in time".to_owned()],
    };
    if lines.is_empty() {
        let condition = status.condition();
        let line = if condition.is_well() {
            "none".to_owned()
        } else {
            format!("unknown: the node is {}", condition.kind)
        };
        return vec![line];
    }
    if lines.len() > LINES_MAX {
        let omitted = lines.split_off(LINES_MAX);
        lines.push(format!("and {} more; see `rumormill dashboard`", omitted.len()));
    }
    // Check output must not control the terminal.
    lines.iter().map(|line| line.replace(char::is_control, " ")).collect()
}

async fn describe_open_incidents(
    client: &Client,
    status: &StatusView,
    lacks_data: bool,
) -> Result<Vec<String>, ClientError> {
    let instances = client.instances().await?;
    let mut list: IncidentList = client.get("incidents").await?;
    let deployments = mem::take(&mut list.deployments);
    let mut lines: Vec<String> = fetch_open_incident_groups(client, status, &instances, list)
        .await?
        .iter()
        .map(describe_incident_group)
        .collect();
    lines.extend(instances.iter().filter_map(describe_ignored_check));
    // A node that is not ready would delay the request for its rollouts.
    if lacks_data || client.readiness().await?.is_err() {
        lines.push("unknown: a node that is not ready does not list its rollouts".to_owned());
        return Ok(lines);
    }
    match client.rollouts().await {
        Ok(list) => {
            lines.extend(list.rollouts.iter().filter(|rollout| rollout.is_incident).map(describe_rollout))
        }
        Err(error) => lines.push(format!("unknown: failed to list the rollouts: {error}")),
    }
    lines.extend(describe_deployments(&deployments));
    Ok(lines)
}

/// Returns one line for each open halt or outage, and then one for each key that has drift. Keys of the same template share a line.
fn describe_deployments(incidents: &[DeploymentIncident]) -> Vec<String> {
    let mut lines = Vec::new();
    let mut drift_by_machines: BTreeMap<_, Vec<&DeploymentIncident>> = BTreeMap::new();
    for incident in incidents.iter().filter(|incident| incident.is_open()) {
        if incident.is_open_drift() {
            drift_by_machines.entry((&incident.detail, &incident.nodes)).or_default().push(incident);
        } else {
            let since = describe_start(incident.since_us);
            let severity = incident.severity().as_str();
            lines.push(format!("[{severity}] {}{since}; {}", incident.title, incident.detail));
        }
    }
    for ((machines, _), drift) in drift_by_machines {
        let keys: Vec<_> = drift.iter().map(|incident| incident.key.clone()).collect();
        let since = describe_start(drift.iter().filter_map(|incident| incident.since_us).min());
        let subject = format!("drift of {} on {machines}", abbreviate(&keys, keys.len()));
        lines
            .push(format!("[warning] {subject}{since}; see `rumormill deploy status {}`", operand(&keys[0])));
    }
    lines
}

fn describe_start(since_us: Option<u64>) -> String {
    since_us.map_or(String::new(), |since_us| format!("; since {}", format_time(since_us)))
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
    format!(
        "[warning] the rollout of {key} {outcome}; {cause}; see `rumormill rollout status {argument}`",
        argument = operand(&key)
    )
}

async fn fetch_open_incident_groups(
    client: &Client,
    status: &StatusView,
    instances: &[InstanceView],
    list: IncidentList,
) -> Result<Vec<Group>, ClientError> {
    let members: MemberList = client.get("members").await?;
    let members: Vec<_> = members.members.iter().collect();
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
    line += &describe_start(group.since_us);
    if group.began_earlier {
        line += " or earlier";
    }
    if !group.reason.is_empty() {
        line += &format!("; {}", group.reason);
    }
    line
}
