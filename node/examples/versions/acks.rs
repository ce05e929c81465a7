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
        let host = node.url().rsplit('/').next().context("a URL without a host")?;
        let (mut stream, body) = (TcpStream::connect(host)?, r#"{"value":1}"#);
        write!(
            stream,
            "PUT /api/v1/keys/k{number}?acks=3 HTTP/1.1\r\nhost: {host}\r\nauthorization: Bearer {}\r\n\
             content-type: application/json\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}",
            token.trim(),
            body.len()
        )?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let is_acknowledged = response.starts_with("HTTP/1.1 200") && response.contains("rumormill-acks: 3");
        ensure!(is_acknowledged, "node {} responded:\n{response}", node.name());
    }
    Ok(format!("{WRITES} writes with acks=3"))
}
