//! Tests upgrades from a released version: opening its stored data, and rolling updates.

use super::nodes::{Node, Security, wait_for_cluster, wait_for_same_keys};
use super::writer::{Writer, Written};
use anyhow::{Context, Result, ensure};
use rumormill_testkit::{Binary, consecutive_ports, http, loopback, wait_for};

/// Number of keys that each node writes before the update.
const KEYS: usize = 200;

/// Checks that the current binary opens a released node's data directory and restores its backup.
pub(crate) fn open_stored_data(released: &Binary, current: &Binary) -> Result<String> {
    let data = released.home().join("data").display().to_string();
    let mut node = Node::start(released, "stored", &["--data-dir", &data])?;
    node.write("stored", KEYS)?;
    let before = node.backup()?;
    node.stop()?;
    let file = released.home().join("backup.jsonl");
    std::fs::write(&file, &before)?;

    let opened = Node::start(current, "stored", &["--data-dir", &data])?;
    ensure!(opened.backup()? == before, "the data directory has different content");
    let restored = Node::start(current, "restored", &[])?;
    restored.run(&format!("restore {}", file.display()))?;
    ensure!(restored.backup()? == before, "the restored data differs from the backup");
    Ok(format!("all {} keys opened and restored", before.lines().count()))
}

pub(crate) fn with_data_directories(released: &Binary, current: &Binary) -> Result<String> {
    Update { storage: Storage::Directories, ..Update::default() }.run(released, current)
}

pub(crate) fn with_default_directories(released: &Binary, current: &Binary) -> Result<String> {
    Update::default().run(released, current)
}

pub(crate) fn in_memory(released: &Binary, current: &Binary) -> Result<String> {
    let mut summaries = Vec::new();
    for node_count in [2, 3, 5] {
        let update = Update { node_count, storage: Storage::Memory, is_hasty: true, ..Update::default() };
        summaries.push(update.run(released, current)?);
    }
    Ok(summaries.join("; "))
}

pub(crate) fn without_a_key(released: &Binary, current: &Binary) -> Result<String> {
    Update { has_key: false, ..Update::default() }.run(released, current)
}

/// A rolling update during writes. The first node has no seed, and is the seed of the others.
struct Update {
    node_count: usize,
    storage: Storage,
    /// If it is `false`, each node gets `--insecure`.
    has_key: bool,
    /// Whether each restart follows as soon as the previous node is ready, without the checks that the manual asks for.
    is_hasty: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Storage {
    /// `--data-dir`.
    Directories,
    /// No option, which selects the state directory.
    Default,
    /// `--in-memory`.
    Memory,
}

impl Default for Update {
    fn default() -> Self {
        Self { node_count: 3, storage: Storage::Default, has_key: true, is_hasty: false }
    }
}

impl Update {
    fn run(&self, released: &Binary, current: &Binary) -> Result<String> {
        let first_port = consecutive_ports(self.node_count.try_into()?);
        let mut nodes = Vec::new();
        for number in 0..self.node_count {
            nodes.push(self.start_node(released, number, first_port)?);
        }
        wait_for_cluster(&nodes)?;
        nodes.iter().try_for_each(|node| node.write("before", KEYS))?;
        let before = wait_for_same_keys(&nodes, self.node_count * KEYS + 1)?;

        let token = self.has_key.then(|| released.run("token --role write")).transpose()?;
        let writer = Writer::start(&nodes, token, &before)?;
        writer.wait_for_writes(&nodes)?;
        for number in 0..self.node_count {
            nodes[number].stop()?;
            check_one_cluster(&nodes[number])?;
            nodes[number] = self.start_node(current, number, first_port)?;
            if !self.is_hasty {
                let listen = nodes[number].process.listen();
                wait_for("the restarted node to be complete", || {
                    Ok(http::send(listen, "GET", "/readyz?complete", None, "")?.status == 200)
                })?;
                wait_for_cluster(&nodes)?;
                let written = writer.wait_for_writes(&nodes)?;
                wait_on_all(&written, &nodes).with_context(|| format!("after restart {}", number + 1))?;
            }
        }
        writer.wait_for_writes(&nodes)?;
        let written = writer.finish();
        wait_on_all(&written, &nodes).context("after the update")?;
        nodes.iter().try_for_each(check_one_cluster)?;

        if self.storage != Storage::Memory {
            nodes.iter_mut().try_for_each(Node::stop)?;
            for number in 0..self.node_count {
                let mut alone = self.start_node(current, number, first_port)?;
                written.wait_on(&alone).context("after a restart without peers")?;
                alone.stop()?;
            }
        }
        let during = written.registers.len() - self.node_count * KEYS;
        Ok(format!("{} nodes kept all keys, including {during} written during the update", self.node_count))
    }

    fn start_node(&self, binary: &Binary, number: usize, first_port: u16) -> Result<Node> {
        let name = format!("node-{number}-of-{}", self.node_count);
        let listen = loopback(first_port + u16::try_from(number)?);
        let seed = format!("http://{}", loopback(first_port));
        let data = binary.home().join(&name).display().to_string();
        let mut flags = Vec::new();
        if number > 0 {
            flags.extend(["--join", &seed]);
        }
        match self.storage {
            Storage::Directories => flags.extend(["--data-dir", &data]),
            Storage::Default => {}
            Storage::Memory => flags.push("--in-memory"),
        }
        let security = if self.has_key { Security::Key } else { Security::Insecure };
        Node::start_with(binary, &name, &listen, security, &flags)
    }
}

/// Fails if the node has taken a member for another cluster.
fn check_one_cluster(node: &Node) -> Result<()> {
    let log = node.process.log();
    let alarm = log.lines().find(|line| line.contains("refused a peer") || line.contains("are being merged"));
    ensure!(alarm.is_none(), "a node has logged: {}", alarm.unwrap_or_default());
    Ok(())
}

fn wait_on_all(written: &Written, nodes: &[Node]) -> Result<()> {
    nodes.iter().try_for_each(|node| written.wait_on(node))
}
