//! Nodes of any version, which are controlled through their own command line.

use anyhow::Context;
use rumormill_testkit::{
    Binary, Process, consecutive_ports, loopback, remove_inherited_settings, wait_for, without_marks,
};
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The counter that every node increments.
pub(crate) const COUNTER: &str = "visits";

/// The source of a node's cluster key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Security {
    /// The key file of the binary's commands.
    Key,
    /// `--insecure`.
    Insecure,
}

/// A running node and its binary.
#[derive(Debug)]
pub(crate) struct Node {
    binary: Binary,
    name: String,
    security: Security,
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
        Self::start_with(binary, name, listen, Security::Key, flags)
    }

    /// Starts a node and waits until it is ready. Each name has its own home directory, as if it were a machine.
    pub(crate) fn start_with(
        binary: &Binary,
        name: &str,
        listen: &str,
        security: Security,
        flags: &[&str],
    ) -> anyhow::Result<Self> {
        let home = binary.home().join("homes").join(name);
        fs::create_dir_all(&home)?;
        // The node must use its own defaults, and not those that `Binary::command` chooses for tests.
        let mut command = Command::new(binary.path());
        remove_inherited_settings(&mut command);
        command.stdin(Stdio::null()).env_remove("STATE_DIRECTORY").env("HOME", &home);
        for variable in ["XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_DATA_HOME"] {
            command.env(variable, home.join(variable));
        }
        command.args(["run", "--name", name, "--listen", listen]).args(flags);
        match security {
            Security::Key => _ = command.arg("--key-file").arg(key_file(binary)),
            Security::Insecure => _ = command.arg("--insecure"),
        }
        let mut process = Process::spawn(&mut command, listen, &binary.home().join(format!("{name}.log")))?;
        process.wait_until_ready()?;
        Ok(Self { binary: binary.clone(), name: name.to_owned(), security, process })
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
        let insecure = if self.security == Security::Key { "" } else { " --insecure" };
        self.binary.run(&format!("{arguments} --url {}{insecure}", self.url()))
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

    /// Returns the output of `backup`, in the format that both versions read.
    pub(crate) fn backup(&self) -> anyhow::Result<String> {
        Ok(without_marks(&self.run("backup")?))
    }
}

/// Returns the path of the cluster key that the binary's commands use.
pub(crate) fn key_file(binary: &Binary) -> PathBuf {
    binary.home().join("rumormill").join("key")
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
