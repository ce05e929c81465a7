//! Acknowledged writes in a cluster with both versions.

use super::nodes::{Node, wait_for_cluster};
use anyhow::ensure;
use rumormill_testkit::{Binary, http};

const WRITES: usize = 20;

/// Checks that a node of each version counts both a released and a current peer as acknowledgers.
pub(crate) fn versions_acknowledge_each_other(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let mut nodes: Vec<Node> = Vec::new();
    for (name, program) in [("ack-a", released), ("ack-b", current), ("ack-c", released), ("ack-d", current)]
    {
        let join = nodes.last().map(|node| vec!["--join", node.url()]).unwrap_or_default();
        nodes.push(Node::start(program, name, &join)?);
    }
    wait_for_cluster(&nodes)?;
    let token = released.run("token --role write")?;
    for (number, node) in nodes.iter().cycle().take(WRITES).enumerate() {
        write(node, &token, "PUT", &format!("k{number}"), r#"{"value":1}"#)?;
    }
    // Only the first delete of each key changes anything, so the others depend on another node's write.
    for first in 0..nodes.len() {
        for node in nodes.iter().cycle().skip(first).take(nodes.len()) {
            write(node, &token, "DELETE", &format!("k{first}"), "")?;
        }
    }
    Ok(format!("{WRITES} writes and repeated deletes with acks=3"))
}

/// Sends a write, and fails unless three other nodes acknowledge it.
fn write(node: &Node, token: &str, method: &str, key: &str, body: &str) -> anyhow::Result<()> {
    let path = format!("/api/v1/keys/{key}?acks=3");
    let response = http::send(node.process.listen(), method, &path, Some(token), body)?;
    let is_acknowledged = response.status == 200 && response.head.contains("rumormill-acks: 3");
    ensure!(is_acknowledged, "node {} responded to {method} {key}:\n{response:?}", node.name());
    Ok(())
}
