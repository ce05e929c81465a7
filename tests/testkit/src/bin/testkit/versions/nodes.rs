//! Nodes of any version, which are controlled through their own command line.

use anyhow::Context;
use rumormill_testkit::{Binary, Process, consecutive_ports, loopback, wait_for};
use serde_json::Value;
use std::fs;

/// The counter that every node increments.
const COUNTER: &str = "visits";

/// Returns `true` for version 0.1.0, which has fewer commands and needs an extra step to be upgraded.
pub(crate) fn is_first_release(binary: &Binary) -> anyhow::Result<bool> {
    Ok(binary.version()? == "0.1.0")
}

/// Returns `true` for a version 0.1, which has neither service instances nor named and scoped tokens.
pub(crate) fn is_before_0_2(binary: &Binary) -> anyhow::Result<bool> {
    Ok(binary.version()?.starts_with("0.1."))
}

/// Returns `true` for a version that has no rollouts, registered checks or outbound-only nodes.
pub(crate) fn is_before_0_3(binary: &Binary) -> anyhow::Result<bool> {
    Ok(is_before_0_2(binary)? || binary.version()?.starts_with("0.2."))
}

/// Returns `true` for a version that has no deployments, and no rollouts with a warm-up or a repair.
pub(crate) fn is_before_0_4(binary: &Binary) -> anyhow::Result<bool> {
    Ok(is_before_0_3(binary)? || binary.version()?.starts_with("0.3."))
}

/// Returns `true` for a version that has no chunks, leaves or epochs.
pub(crate) fn is_before_0_5(binary: &Binary) -> anyhow::Result<bool> {
    Ok(is_before_0_4(binary)? || binary.version()?.starts_with("0.4."))
}

/// Returns `true` for a version that has no places, cannot dismiss a hold, and lacks aliases such as `ls`.
pub(crate) fn is_before_0_6(binary: &Binary) -> anyhow::Result<bool> {
    Ok(is_before_0_5(binary)? || binary.version()?.starts_with("0.5."))
}

/// A running node and its binary.
#[derive(Debug)]
pub(crate) struct Node {
    binary: Binary,
    name: String,
    pub(crate) process: Process,
}

impl Node {
    /// Starts a node on a free port and waits until it is ready.
    pub(crate) fn start(binary: &Binary, name: &str, flags: &[&str]) -> anyhow::Result<Self> {
        Self::start_at(binary, name, &loopback(consecutive_ports(1)), flags)
    }

    pub(crate) fn start_at(
        binary: &Binary,
        name: &str,
        listen: &str,
        flags: &[&str],
    ) -> anyhow::Result<Self> {
        let mut command = binary.command();
        command.args(["run", "--name", name, "--listen", listen]).args(flags);
        let mut process = Process::spawn(&mut command, listen, &binary.home().join(format!("{name}.log")))?;
        process.wait_until_ready()?;
        Ok(Self { binary: binary.clone(), name: name.to_owned(), process })
    }

    pub(crate) fn name(&self) -> &str {
        &self.name
    }

    pub(crate) fn url(&self) -> &str {
        &self.process.url
    }

    /// Sends SIGTERM and waits for the process to exit.
    pub(crate) fn stop(&mut self) -> anyhow::Result<()> {
        self.process.running.stop().with_context(|| format!("failed to stop {}", self.name))?;
        Ok(())
    }

    /// Runs a client command against this node. The arguments are separated by spaces.
    pub(crate) fn run(&self, arguments: &str) -> anyhow::Result<String> {
        self.binary.run(&format!("{arguments} --url {}", self.url()))
    }

    /// Returns the number of members that this node considers alive.
    pub(crate) fn alive_count(&self) -> anyhow::Result<usize> {
        let status: Value = serde_json::from_str(&self.run("status --json")?)?;
        Ok(status["members"]["alive"].as_u64().unwrap_or(0) as usize)
    }

    /// Writes `keys` keys that contain this node's name, and increments the counter.
    pub(crate) fn write(&self, prefix: &str, keys: usize) -> anyhow::Result<()> {
        let file = self.binary.home().join(format!("{}-{prefix}.jsonl", self.name));
        let line = |number| {
            format!(
                "{{\"key\":\"{prefix}/{}/{number}\",\"kind\":\"register\",\"value\":{number}}}\n",
                self.name
            )
        };
        fs::write(&file, (0..keys).map(line).collect::<String>())?;
        self.run(&format!("restore {}", file.display()))?;
        self.run(&format!("incr {COUNTER}"))?;
        Ok(())
    }

    /// Returns the output of `backup`.
    pub(crate) fn backup(&self) -> anyhow::Result<String> {
        self.run("backup")
    }
}

/// Waits until all nodes have the same `keys` keys, and returns their backup.
pub(crate) fn wait_for_same_keys(nodes: &[Node], keys: usize) -> anyhow::Result<String> {
    let mut backups = Vec::new();
    let result = wait_for(&format!("all nodes to have the same {keys} keys"), || {
        backups = nodes.iter().map(Node::backup).collect::<anyhow::Result<_>>()?;
        let first = &backups[0];
        Ok(first.lines().count() == keys && backups.iter().all(|backup| backup == first))
    });
    result.with_context(|| {
        let counts = backups.iter().map(|backup| backup.lines().count());
        format!("key counts: {:?}", counts.collect::<Vec<_>>())
    })?;
    Ok(backups.swap_remove(0))
}

/// Waits until each node lists all of them as alive.
pub(crate) fn wait_for_cluster(nodes: &[Node]) -> anyhow::Result<()> {
    for node in nodes {
        wait_for("the cluster to form", || Ok(node.alive_count()? == nodes.len()))?;
    }
    Ok(())
}
