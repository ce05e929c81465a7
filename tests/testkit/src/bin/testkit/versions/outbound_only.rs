//! An outbound-only node in a cluster with both versions.

use super::instances::ports;
use super::nodes::{Node, wait_for_same_keys};
use anyhow::{Context, ensure};
use rumormill_testkit::{Binary, wait_for};
use serde_json::Value;
use std::thread::sleep;
use std::time::Duration;

/// Time after the loss of a hub from which a 0.1 or 0.2 node must show the outbound-only node as alive.
const RECOVERY_TIME: Duration = Duration::from_secs(5);

/// Checks that a 0.1 or 0.2 node receives the writes and services of an outbound-only node, but is not its hub.
pub(crate) fn released_node_receives_updates(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    // This name sorts first, so the released node suspects the members whose relay is gone.
    let old = Node::start(released, "nat-a", &[])?;
    let first_hub = Node::start(current, "nat-hub-1", &["--join", old.url()])?;
    let second_hub = Node::start(current, "nat-hub-2", &["--join", old.url()])?;
    let edge = Node::start(
        current,
        "nat-edge",
        &["--outbound-only", "--join", old.url(), "--join", first_hub.url()],
    )?;
    wait_for("the report of the released seed", || {
        let log = edge.process.log();
        Ok(log.lines().any(|line| line.contains("WARN") && line.contains("'nat-a' needs version 0.3")))
    })?;

    edge.run("service add shop --id shop-1 --address 192.0.2.1 --port 1")?;
    edge.run("service add shop --id shop-2 --address 192.0.2.1 --port 2")?;
    wait_for("the summary of the service", || Ok(ports(current, &old)? == [("shop".to_owned(), 1)]))?;
    edge.run("service remove shop-1")?;
    wait_for("the changed summary", || Ok(ports(current, &old)? == [("shop".to_owned(), 2)]))?;
    wait_for("both hubs", || {
        Ok(edge_member_on(&old)?["tags"]["rumormill.outbound-only"] == "nat-hub-1,nat-hub-2")
    })?;

    drop(first_hub);
    sleep(RECOVERY_TIME);
    ensure_lasting_status(&old, "alive")?;
    let nodes = [old, second_hub, edge];
    nodes.iter().try_for_each(|node| node.write("nat", 10))?;
    wait_for_same_keys(&nodes, 31)?;

    let [old, hub, edge] = nodes;
    drop(edge);
    wait_for("the detection of the crash", || Ok(edge_member_on(&hub)?["status"] == "down"))?;
    wait_for("the released node to assume a leave", || Ok(edge_member_on(&old)?["status"] == "left"))?;
    ensure_lasting_status(&hub, "down")?;
    Ok("alive after the loss of its relay, with the same keys, and down after a crash".to_owned())
}

/// Checks that a hub exchanges writes and instances with an outbound-only node of the other version, and detects its crash.
pub(crate) fn each_version_is_a_hub_of_the_other(
    released: &Binary,
    current: &Binary,
) -> anyhow::Result<String> {
    for (hub, edge) in [(released, current), (current, released)] {
        let hub = Node::start(hub, "nat-hub", &[])?;
        let edge = Node::start(edge, "nat-edge", &["--outbound-only", "--join", hub.url()])?;
        edge.run("service add shop --id shop-1 --address 192.0.2.1 --port 1")?;
        wait_for("the instance", || Ok(ports(current, &hub)? == [("shop".to_owned(), 1)]))?;
        let nodes = [hub, edge];
        nodes.iter().try_for_each(|node| node.write("nat", 10))?;
        wait_for_same_keys(&nodes, 21)?;

        let [hub, edge] = nodes;
        drop(edge);
        wait_for("the detection of the crash", || Ok(edge_member_on(&hub)?["status"] == "down"))?;
    }
    Ok("the same keys and instances, and down after a crash".to_owned())
}

/// Checks that `node` lists the outbound-only node with this status for several gossip rounds.
fn ensure_lasting_status(node: &Node, status: &str) -> anyhow::Result<()> {
    for _ in 0..30 {
        let member = edge_member_on(node)?;
        ensure!(member["status"] == status, "the member should be {status}: {member}");
        sleep(Duration::from_millis(100));
    }
    Ok(())
}

fn edge_member_on(node: &Node) -> anyhow::Result<Value> {
    let list: Value = serde_json::from_str(&node.run("members --json")?)?;
    let members = list["members"].as_array().context("the response has no list of members")?;
    members
        .iter()
        .find(|member| member["id"] == "nat-edge")
        .cloned()
        .context("the outbound-only node is not listed")
}
