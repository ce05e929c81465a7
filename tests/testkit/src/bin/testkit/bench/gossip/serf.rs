//! Serf's command line, and a client for its RPC protocol, which is a sequence of MessagePack values.

use anyhow::{Context, Result, ensure};
use rumormill_testkit::loopback;
use serde::Deserialize;
use serde_json::{Value, json};
use std::io::Write;
use std::net::TcpStream;
use std::process::Command;

/// The key for Serf's encryption. It protects nothing, because the nodes have their own network.
const KEY: &str = "AAECAwQFBgcICQoLDA0ODw==";

/// Adds the arguments of a node, except its gossip addresses.
pub(super) fn add_arguments(command: &mut Command, profile: &str, rpc_port: u16) {
    command.args(["agent", "-log-level=err", "-retry-interval=1s"]);
    command.args(["-node", &format!("n{rpc_port}"), "-profile", profile, "-encrypt", KEY]);
    command.args(["-rpc-addr", &loopback(rpc_port)]);
}

/// Returns a request that subscribes to all user events.
pub(super) fn subscription() -> Vec<u8> {
    request("stream", Some(json!({ "Type": "user" })))
}

/// Returns a request that broadcasts a user event immediately.
pub(super) fn event(payload: &str) -> Vec<u8> {
    request("event", Some(json!({ "Name": "update", "Payload": payload, "Coalesce": false })))
}

/// Returns the number of members that a node knows, and the number of those that have failed.
pub(super) fn member_counts(rpc_port: u16) -> Result<(u64, u64)> {
    let mut stream = TcpStream::connect(loopback(rpc_port))?;
    stream.write_all(&request("stats", None))?;
    let mut responses = rmp_serde::Deserializer::new(stream);
    // The handshake and the command each get a header.
    for _ in 0..2 {
        let header = Value::deserialize(&mut responses)?;
        ensure!(header["Error"] == "", "Serf responded with {header}");
    }
    let statistics = Value::deserialize(&mut responses)?;
    let count = |name: &str| {
        let text = statistics["serf"][name].as_str().with_context(|| format!("Serf reports no `{name}`"))?;
        anyhow::Ok(text.parse()?)
    };
    Ok((count("members")?, count("failed")?))
}

/// Returns the handshake of a new connection, followed by one command.
fn request(command: &str, body: Option<Value>) -> Vec<u8> {
    let mut parts = vec![
        json!({ "Command": "handshake", "Seq": 0 }),
        json!({ "Version": 1 }),
        json!({ "Command": command, "Seq": 1 }),
    ];
    parts.extend(body);
    parts.iter().flat_map(|part| rmp_serde::to_vec(part).expect("JSON values can be encoded")).collect()
}
