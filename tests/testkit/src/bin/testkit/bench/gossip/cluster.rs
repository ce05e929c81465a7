//! Starts the processes of one gossip system, and sends requests in its own protocol.

use super::serf;
use crate::bench::cluster::{Cluster, System, find_on_path};
use crate::connection::Connection;
use anyhow::{Context, Result};
use rumormill_testkit::namespace::CLIENT_ADDRESS;
use rumormill_testkit::{Process, consecutive_ports, loopback};
use serde_json::{Value, json};
use std::net::Ipv4Addr;
use std::path::Path;
use std::process::Command;
use tokio::io::AsyncWriteExt;
use tokio::net::{TcpSocket, TcpStream};

#[derive(Debug, Clone, Copy)]
pub(super) enum GossipSystem {
    Rumormill { strategy: &'static str },
    Serf { profile: &'static str },
}

/// The members that one node counts.
#[derive(Debug, Clone, Copy)]
pub(super) struct MemberCounts {
    pub(super) alive: u64,
    pub(super) down: u64,
}

/// Node processes, which are killed when this value is dropped.
pub(super) struct GossipCluster {
    pub(super) processes: Vec<Process>,
    system: GossipSystem,
    /// The port of the first node's clients. Those of the other nodes follow.
    first_port: u16,
    /// The directory of the logs, and Rumormill's key and token.
    home: Cluster,
}

impl GossipSystem {
    /// Returns the title of the system's column.
    pub(super) fn title(self) -> String {
        match self {
            Self::Rumormill { strategy: "hybrid" } => "Rumormill".to_owned(),
            Self::Rumormill { strategy } => format!("Rumormill, `{strategy}`"),
            Self::Serf { profile } => format!("Serf, `{profile}`"),
        }
    }
}

impl GossipCluster {
    /// Starts nodes that reach each other at the address `advertised`.
    pub(super) fn start(
        system: GossipSystem,
        program: &Path,
        nodes: u16,
        advertised: Ipv4Addr,
    ) -> Result<Self> {
        let listen = if advertised.is_loopback() { advertised } else { Ipv4Addr::UNSPECIFIED };
        let home = Cluster::new(System::Plain, program, false)?;
        // Serf has a second port for gossip.
        let first_port = consecutive_ports(2 * nodes);
        let mut processes = Vec::new();
        for node in 0..nodes {
            let port = first_port + node;
            let mut command = match system {
                GossipSystem::Rumormill { strategy } => {
                    let mut command = home.command();
                    command.args(["run", "--name", &format!("n{node}"), "--strategy", strategy]);
                    command.args(["--listen", &format!("{listen}:{port}")]);
                    command.args(["--advertise", &format!("http://{advertised}:{port}")]);
                    command.args(["--join", &format!("http://{advertised}:{first_port}")]);
                    command
                }
                GossipSystem::Serf { profile } => {
                    let mut command = Command::new(find_on_path("serf")?);
                    let gossip_port = port + nodes;
                    serf::add_arguments(&mut command, profile, port);
                    command.args(["-bind", &format!("{listen}:{gossip_port}")]);
                    command.args(["-advertise", &format!("{advertised}:{gossip_port}")]);
                    command.args(["-retry-join", &format!("{advertised}:{}", first_port + nodes)]);
                    command
                }
            };
            processes.push(Process::spawn(&mut command, &loopback(port), &home.log_file(node.into()))?);
        }
        Ok(Self { processes, system, first_port, home })
    }

    /// Returns a connection on which the node sends the text of each update.
    pub(super) async fn subscribe(&self, node: usize) -> Result<TcpStream> {
        let request = match self.system {
            GossipSystem::Rumormill { .. } => self.http_request("GET /api/v1/watch?prefix=update/", ""),
            GossipSystem::Serf { .. } => serf::subscription(),
        };
        self.send(node, &request).await
    }

    /// Sends an update through a node. The connection must stay open until the node has handled the request.
    pub(super) async fn publish(&self, node: usize, number: usize, text: &str) -> Result<TcpStream> {
        let request = match self.system {
            GossipSystem::Rumormill { .. } => self.http_request(
                &format!("PUT /api/v1/keys/update/{number}"),
                &json!({ "value": text }).to_string(),
            ),
            GossipSystem::Serf { .. } => serf::event(text),
        };
        self.send(node, &request).await
    }

    pub(super) async fn member_counts(&self, node: usize) -> Result<MemberCounts> {
        let port = self.port(node);
        if let GossipSystem::Serf { .. } = self.system {
            let (known, down) = serf::member_counts(port)?;
            return Ok(MemberCounts { alive: known - down, down });
        }
        let status = Connection::open(port).await?.json(self.home.status()).await?;
        let members = status["members"].as_object().context("the status has no members")?;
        // A status without members is omitted.
        let count = |name: &str| members.get(name).and_then(Value::as_u64).unwrap_or(0);
        Ok(MemberCounts { alive: count("alive"), down: count("down") })
    }

    fn port(&self, node: usize) -> u16 {
        self.first_port + node as u16
    }

    fn http_request(&self, method_and_path: &str, body: &str) -> Vec<u8> {
        let authorization = self.home.authorization().expect("Rumormill has a token");
        let length = body.len();
        format!(
            "{method_and_path} HTTP/1.1\r\nhost: 127.0.0.1\r\nauthorization: {authorization}\r\n\
             content-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
        )
        .into_bytes()
    }

    async fn send(&self, node: usize, request: &[u8]) -> Result<TcpStream> {
        let socket = TcpSocket::new_v4()?;
        socket.bind((CLIENT_ADDRESS, 0).into())?;
        let mut stream = socket.connect(loopback(self.port(node)).parse()?).await?;
        stream.write_all(request).await?;
        Ok(stream)
    }
}
