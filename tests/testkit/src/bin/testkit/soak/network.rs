//! The test network. Each node has its own network namespace, connected by a veth pair to a bridge that the
//! writers also use.
//!
//! This requires permission to create namespaces. Without it, all nodes share the loopback interface and
//! network faults cannot be injected.

use rumormill_testkit::stdout_of;
use std::process::Command;

/// The network links of all nodes.
#[derive(Debug)]
pub(crate) struct Network {
    has_namespaces: bool,
    nodes: u8,
}

impl Network {
    /// Creates the bridges, namespaces and links.
    pub(crate) fn new(nodes: u8, has_namespaces: bool) -> anyhow::Result<Self> {
        let network = Self { has_namespaces, nodes };
        if !network.has_namespaces {
            return Ok(network);
        }
        // `ip netns` stores namespace names under `/run`.
        run("mount -t tmpfs none /run")?;
        for bridge in ["together", "apart"] {
            run(&format!("ip link add {bridge} type bridge forward_delay 0"))?;
            run(&format!("ip link set {bridge} up"))?;
        }
        run("ip address add 10.77.0.254/24 dev together")?;
        for node in 0..usize::from(nodes) {
            run(&format!("ip netns add n{node}"))?;
            run(&format!("ip link add cable{node} type veth peer name eth0 netns n{node}"))?;
            run(&format!("ip -n n{node} address add {}/24 dev eth0", network.host(node)))?;
            run(&format!("ip -n n{node} link set eth0 up"))?;
            run(&format!("ip -n n{node} link set lo up"))?;
            network.reconnect(node)?;
        }
        Ok(network)
    }

    /// Returns `true` if the nodes have their own namespaces, so that links can be cut.
    pub(crate) fn has_namespaces(&self) -> bool {
        self.has_namespaces
    }

    pub(crate) fn len(&self) -> usize {
        self.nodes.into()
    }

    fn host(&self, node: usize) -> String {
        if self.has_namespaces { format!("10.77.0.{}", node + 1) } else { "127.0.0.1".to_owned() }
    }

    /// Returns the listen address of a node.
    pub(crate) fn address(&self, node: usize) -> String {
        let port = if self.has_namespaces { 7_700 } else { 23_000 + node };
        format!("{}:{port}", self.host(node))
    }

    /// Returns a command that runs `program` in the node's namespace.
    pub(crate) fn command_for(&self, node: usize, program: &std::path::Path) -> Command {
        if !self.has_namespaces {
            return Command::new(program);
        }
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &format!("n{node}")]).arg(program);
        command
    }

    pub(crate) fn cut(&self, node: usize) -> anyhow::Result<()> {
        run(&format!("ip link set cable{node} down"))
    }

    /// Moves a node to the second bridge, where it can reach only the other moved nodes.
    pub(crate) fn move_to_second_bridge(&self, node: usize) -> anyhow::Result<()> {
        run(&format!("ip link set cable{node} master apart"))
    }

    /// Reconnects a node to the main bridge.
    pub(crate) fn reconnect(&self, node: usize) -> anyhow::Result<()> {
        run(&format!("ip link set cable{node} master together"))?;
        run(&format!("ip link set cable{node} up"))
    }
}

/// Runs a space-separated command to completion and fails unless it succeeds.
pub(crate) fn run(command: &str) -> anyhow::Result<()> {
    let mut words = command.split(' ');
    stdout_of(Command::new(words.next().unwrap_or_default()).args(words))?;
    Ok(())
}
