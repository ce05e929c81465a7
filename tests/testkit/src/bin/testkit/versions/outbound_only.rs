//! An outbound-only node in a cluster with both versions.

use super::instances::ports;
use super::nodes::{Node, wait_for_same_keys};
use anyhow::Context;
use rumormill_testkit::{Binary, wait_for};
use serde_json::Value;

/// Checks that a hub exchanges writes and instances with an outbound-only node of the other version, and detects its crash.
pub(crate) fn each_version_is_a_hub_of_the_other(
    released: &Binary,
    current: &Binary,
) -> anyhow::Result<String> {
    for (hub, edge, name) in [(released, current, "current-edge"), (current, released, "released-edge")] {
        let hub = Node::start(hub, &format!("hub-of-{name}"), &[])?;
        let edge = Node::start(edge, name, &["--outbound-only", "--join", hub.url()])?;
        edge.run("service add shop --id shop-1 --address 192.0.2.1 --port 1")?;
        wait_for("the instance", || Ok(ports(current, &hub)? == [("shop".to_owned(), 1)]))?;
        let nodes = [hub, edge];
        nodes.iter().try_for_each(|node| node.write("nat", 10))?;
        wait_for_same_keys(&nodes, 21)?;

        let [hub, edge] = nodes;
        drop(edge);
        wait_for("the detection of the crash", || Ok(member_on(&hub, name)?["status"] == "down"))?;
    }
    Ok("the same keys and instances, and down after a crash".to_owned())
}

fn member_on(node: &Node, name: &str) -> anyhow::Result<Value> {
    let list: Value = serde_json::from_str(&node.run("members --json")?)?;
    let members = list["members"].as_array().context("the response has no list of members")?;
    members
        .iter()
        .find(|member| member["id"] == name)
        .cloned()
        .context("the outbound-only node is not listed")
}
