//! Manages the node processes, their data directories and their log files.

use super::client::Client;
use super::clocks::Clocks;
use super::network::{Network, run};
use rumormill_api::StatusView;
use rumormill_core::Status;
use rumormill_testkit::{Binary, Process, usage};
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use tempfile::TempDir;

/// Size of a node's disk, several times the amount of data that the writers produce.
const DISK_SIZE_OPTION: &str = "size=96m";

/// The node processes and their environment.
#[derive(Debug)]
pub(crate) struct Nodes {
    current: Binary,
    /// A build that simulates a future protocol version.
    next: Option<Binary>,
    directory: PathBuf,
    network: Network,
    clocks: Clocks,
    processes: Vec<Process>,
    /// Whether each node runs the future version.
    runs_next_version: Vec<bool>,
    /// Number of times that each node has been started.
    start_counts: Vec<u32>,
}

impl Nodes {
    /// Starts all nodes and waits until each one responds.
    pub(crate) fn start(current: &Path, next: Option<&Path>, network: Network) -> anyhow::Result<Self> {
        let directory = TempDir::with_prefix("rumormill-soak-")?.keep();
        let clocks = Clocks::new(&directory)?;
        let len = network.len();
        let mut nodes = Self {
            current: Binary::new(current, &directory)?,
            next: next.map(|path| Binary::new(path, &directory)).transpose()?,
            directory,
            network,
            clocks,
            processes: Vec::new(),
            runs_next_version: vec![false; len],
            start_counts: vec![1; len],
        };
        for node in 0..len {
            let data_directory = nodes.data_directory(node);
            fs::create_dir(&data_directory)?;
            nodes.clocks.set(node, 0)?;
            if nodes.network.has_namespaces() {
                run(&format!("mount -t tmpfs -o {DISK_SIZE_OPTION} none {}", data_directory.display()))?;
            }
            let process = nodes.spawn(node)?;
            nodes.processes.push(process);
        }
        Ok(nodes)
    }

    pub(crate) fn len(&self) -> usize {
        self.network.len()
    }

    pub(crate) fn network(&self) -> &Network {
        &self.network
    }

    pub(crate) fn clocks(&self) -> &Clocks {
        &self.clocks
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    pub(crate) fn remove_directory(&self) {
        // The data directories are mount points until this process exits, so remove only what can be removed.
        let _ = fs::remove_dir_all(&self.directory);
    }

    fn data_directory(&self, node: usize) -> PathBuf {
        self.directory.join(format!("data-{node}"))
    }

    /// Starts a node, and waits until it responds.
    fn spawn(&self, node: usize) -> anyhow::Result<Process> {
        let binary = match &self.next {
            Some(next) if self.runs_next_version[node] => next,
            _ => &self.current,
        };
        let listen = self.network.address(node);
        let mut command = binary.configure(self.network.command_for(node, binary.path()));
        self.clocks.apply_to(node, &mut command);
        command.args(["run", "--insecure", "--name", &format!("n{node}"), "--listen", &listen]);
        command.arg("--data-dir").arg(self.data_directory(node));
        for seed in 0..3 {
            command.args(["--join", &format!("http://{}", self.network.address(seed))]);
        }
        let mut process = Process::spawn(&mut command, &listen, &self.directory.join(format!("log-{node}")))?;
        process.wait_until_listening()?;
        Ok(process)
    }

    /// Restarts a node that has exited, and waits until it responds.
    pub(crate) fn restart(&mut self, node: usize) -> anyhow::Result<()> {
        self.processes[node] = self.spawn(node)?;
        self.start_counts[node] += 1;
        Ok(())
    }

    pub(crate) fn process(&mut self, node: usize) -> &mut Process {
        &mut self.processes[node]
    }

    /// Switches a node to the other version from its next start.
    pub(crate) fn change_version(&mut self, node: usize) {
        self.runs_next_version[node] = !self.runs_next_version[node];
    }

    /// Returns `true` if the cluster runs a mix of both versions.
    pub(crate) fn is_half_updated(&self) -> bool {
        self.runs_next_version[0] != self.runs_next_version[1]
    }

    /// Returns the number of nodes that run the future version.
    pub(crate) fn next_version_count(&self) -> usize {
        self.runs_next_version
            .iter()
            .filter(|runs_next_version| **runs_next_version && self.next.is_some())
            .count()
    }

    /// Deletes the data of a node that has exited.
    pub(crate) fn empty_disk(&self, node: usize) -> anyhow::Result<()> {
        for entry in fs::read_dir(self.data_directory(node))? {
            fs::remove_file(entry?.path())?;
        }
        Ok(())
    }

    pub(crate) fn fill_disk(&self, node: usize) -> anyhow::Result<()> {
        let mut file = File::create(self.data_directory(node).join("filler"))?;
        loop {
            match file.write_all(&[1; 1 << 16]) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }

    pub(crate) fn free_disk(&self, node: usize) -> anyhow::Result<()> {
        Ok(fs::remove_file(self.data_directory(node).join("filler"))?)
    }

    pub(crate) fn clients(&self) -> Vec<Client> {
        (0..self.len()).map(|node| Client { address: self.network.address(node) }).collect()
    }

    pub(crate) async fn statuses(&self) -> anyhow::Result<Vec<StatusView>> {
        let mut statuses = Vec::new();
        for client in self.clients() {
            statuses.push(client.get("status").await?);
        }
        Ok(statuses)
    }

    /// Returns the resident memory of each node in KiB.
    pub(crate) fn resident_kib(&self) -> anyhow::Result<Vec<u64>> {
        self.processes
            .iter()
            .map(|process| Ok(usage::resident_bytes(process.running.id())? / 1_024))
            .collect()
    }

    pub(crate) fn start_count(&self, node: usize) -> u32 {
        self.start_counts[node]
    }

    /// Returns a node's log lines other than INFO: warnings, errors and any unstructured output.
    pub(crate) fn warnings(&self, node: usize) -> Vec<String> {
        let log = self.processes[node].log();
        let lines = log.lines().filter(|line| line.split_whitespace().nth(1) != Some("INFO"));
        lines.map(str::to_owned).collect()
    }
}

/// Describes the first node that does not see all nodes as alive, if there is one.
pub(crate) fn membership_mismatch(statuses: &[StatusView]) -> Option<String> {
    let alive = |status: &StatusView| status.members.get(&Status::Alive).copied().unwrap_or_default();
    let wrong = statuses.iter().find(|status| alive(status) as usize != statuses.len());
    wrong.map(|status| format!("{} sees the members {:?}", status.node, status.members))
}

/// Describes the first node whose store hash differs from that of node 0, if there is one.
pub(crate) fn store_mismatch(statuses: &[StatusView]) -> Option<String> {
    let other = statuses.iter().find(|status| status.store.hash != statuses[0].store.hash);
    other.map(|status| format!("the stores of {} and {} differ", statuses[0].node, status.node))
}
