//! Acknowledged writes in a cluster with both versions.

use crate::nodes::{Node, Program, until};
use anyhow::{Context, ensure};
use std::io::{Read, Write};
use std::net::TcpStream;

const WRITES: usize = 20;

/// Checks that a node of each version counts both a released and a current peer as acknowledgers.
pub(crate) fn versions_acknowledge_each_other(
    released: &Program,
    current: &Program,
) -> anyhow::Result<String> {
    let mut nodes: Vec<Node> = Vec::new();
    for (name, program) in [("ack-a", released), ("ack-b", current), ("ack-c", released), ("ack-d", current)]
    {
        let join = nodes.last().map(|node| vec!["--join", node.url()]).unwrap_or_default();
        nodes.push(Node::start(program, name, &join)?);
    }
    until("the cluster to form", || Ok(nodes.iter().all(|node| node.alive().is_ok_and(|alive| alive == 4))))?;
    let token = released.ask("token --role write")?;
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
    let host = node.url().rsplit('/').next().context("a URL without a host")?;
    let mut stream = TcpStream::connect(host)?;
    write!(
        stream,
        "{method} /api/v1/keys/{key}?acks=3 HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {}\r\n\
         content-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
        token.trim(),
        body.len()
    )?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let is_acknowledged = response.starts_with("HTTP/1.1 200") && response.contains("rumormill-acks: 3");
    ensure!(is_acknowledged, "node {} responded to {method} {key}:\n{response}", node.name());
    Ok(())
}
