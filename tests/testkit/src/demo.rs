//! Starts a cluster on loopback with `rumormill demo`.

use crate::guard::Guard;
use crate::http;
use crate::ports::{consecutive_ports, loopback};
use std::process::Command;

/// A running `rumormill demo`. Its nodes exit when it is dropped.
#[derive(Debug)]
pub struct Demo {
    /// The `demo` process.
    pub guard: Guard,
    /// The number of nodes.
    pub nodes: u16,
    first_port: u16,
}

impl Demo {
    /// Starts the demo on free ports without waiting for it. `command` must accept the binary's arguments.
    pub fn spawn(mut command: Command, nodes: u16, arguments: &[&str]) -> Self {
        let first_port = consecutive_ports(nodes);
        command.args(["demo", "--no-open", "--nodes", &nodes.to_string(), "--listen", &loopback(first_port)]);
        let guard = Guard::start("rumormill demo", command.args(arguments));
        Self { guard, nodes, first_port }
    }

    /// Returns the address of a node, as `host:port`. Nodes are numbered from 0.
    pub fn address(&self, node: u16) -> String {
        loopback(self.first_port + node)
    }

    /// Returns `true` if every node responds.
    ///
    /// # Panics
    /// Panics if the demo has exited.
    pub fn is_listening(&mut self) -> bool {
        self.guard.assert_running();
        (0..self.nodes).rev().all(|node| http::is_ok(&self.address(node), "/healthz"))
    }
}
