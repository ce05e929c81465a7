//! Manages the node processes, their data directories and their log files.

use crate::clocks::Clocks;
use crate::network::{Network, run};
use anyhow::{Context, ensure};
use rumormill_api::StatusView;
use rumormill_core::Status;
use rumormill_node::client::Client;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::sleep;

/// Maximum time for a node to start or exit.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Size of a node's disk, several times the amount of data that the writers produce.
const DISK: &str = "size=96m";

/// The binaries that a node can run.
#[derive(Debug, Clone)]
pub(crate) struct Programs {
    /// The current version.
    pub(crate) current: PathBuf,
    /// An optional build that simulates a future protocol version.
    pub(crate) next: Option<PathBuf>,
}

/// The node processes and their environment.
#[derive(Debug)]
pub(crate) struct Nodes {
    programs: Programs,
    folder: PathBuf,
    network: Network,
    clocks: Clocks,
    running: Vec<Child>,
    /// Whether each node runs the future version.
    updated: Vec<bool>,
    /// Number of times that each node has been started.
    starts: Vec<u32>,
}

impl Nodes {
    /// Starts all nodes and waits until each one responds.
    pub(crate) async fn start(programs: &Programs, network: Network) -> anyhow::Result<Self> {
        let folder = std::env::temp_dir().join(format!("rumormill-soak-{}", std::process::id()));
        // Process IDs repeat across PID namespaces, so an earlier run may have used the same directory.
        if folder.exists() {
            fs::remove_dir_all(&folder).context("failed to remove the directory of an earlier run")?;
        }
        fs::create_dir_all(&folder)?;
        let (clocks, len) = (Clocks::new(&folder)?, network.len());
        let mut nodes = Self {
            programs: programs.clone(),
            folder,
            network,
            clocks,
            running: Vec::new(),
            updated: vec![false; len],
            starts: vec![1; len],
        };
        for node in 0..len {
            let data = nodes.data(node);
            fs::create_dir(&data)?;
            nodes.clocks.set(node, 0)?;
            if nodes.network.is_own() {
                run(&format!("mount -t tmpfs -o {DISK} none {}", data.display()))?;
            }
            let child = nodes.spawn(node)?;
            nodes.running.push(child);
            nodes.answers(node).await?;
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

    pub(crate) fn folder(&self) -> &Path {
        &self.folder
    }

    pub(crate) fn remove_folder(&self) {
        // The data directories are mount points until this process exits, so remove only what can be removed.
        let _ = fs::remove_dir_all(&self.folder);
    }

    fn data(&self, node: usize) -> PathBuf {
        self.folder.join(format!("data-{node}"))
    }

    fn log(&self, node: usize) -> PathBuf {
        self.folder.join(format!("log-{node}"))
    }

    fn spawn(&self, node: usize) -> anyhow::Result<Child> {
        let log = OpenOptions::new().create(true).append(true).open(self.log(node))?;
        let Programs { current, next } = &self.programs;
        let program = next.as_ref().filter(|_| self.updated[node]).unwrap_or(current);
        let mut command = self.network.at(node, program);
        self.clocks.give(node, &mut command);
        command.args([
            "run",
            "--insecure",
            "--name",
            &format!("n{node}"),
            "--listen",
            &self.network.address(node),
        ]);
        command.arg("--data-dir").arg(self.data(node));
        for seed in 0..3 {
            command.args(["--join", &format!("http://{}", self.network.address(seed))]);
        }
        command.stdin(Stdio::null()).stderr(log).spawn().context("failed to start a node")
    }

    /// Restarts a node that has exited, and waits until it responds.
    pub(crate) async fn run(&mut self, node: usize) -> anyhow::Result<()> {
        self.running[node] = self.spawn(node)?;
        self.starts[node] += 1;
        self.answers(node).await
    }

    /// Switches a node to the other version from its next start.
    pub(crate) fn change_version(&mut self, node: usize) {
        self.updated[node] = !self.updated[node];
    }

    /// Returns `true` if the cluster runs a mix of both versions.
    pub(crate) fn is_half_updated(&self) -> bool {
        self.updated[0] != self.updated[1]
    }

    /// Returns the number of nodes that run the future version.
    pub(crate) fn updated(&self) -> usize {
        self.updated.iter().filter(|updated| **updated && self.programs.next.is_some()).count()
    }

    async fn answers(&mut self, node: usize) -> anyhow::Result<()> {
        let (client, begun) = (self.client(node), Instant::now());
        while client.get::<StatusView>("status").await.is_err() {
            let ended = self.running[node].try_wait()?;
            ensure!(
                ended.is_none(),
                "node {node} exited with {ended:?}; its log is {}",
                self.log(node).display()
            );
            ensure!(begun.elapsed() < TIMEOUT, "node {node} did not respond after starting");
            sleep(Duration::from_millis(20)).await;
        }
        Ok(())
    }

    pub(crate) fn signal(&self, node: usize, signal: &str) -> anyhow::Result<()> {
        run(&format!("kill -{signal} {}", self.running[node].id()))
    }

    /// Waits until a node has exited.
    pub(crate) async fn ended(&mut self, node: usize) -> anyhow::Result<()> {
        let begun = Instant::now();
        while self.running[node].try_wait()?.is_none() {
            ensure!(begun.elapsed() < TIMEOUT, "node {node} did not exit");
            sleep(Duration::from_millis(10)).await;
        }
        Ok(())
    }

    /// Waits until a node reports that it is ready.
    pub(crate) async fn ready(&self, node: usize) -> anyhow::Result<()> {
        let (address, begun) = (self.network.address(node), Instant::now());
        loop {
            let mut stream = TcpStream::connect(&address).await?;
            let request = format!("GET /readyz HTTP/1.1\r\nhost: {address}\r\nconnection: close\r\n\r\n");
            stream.write_all(request.as_bytes()).await?;
            let mut answer = String::new();
            stream.read_to_string(&mut answer).await?;
            if answer.starts_with("HTTP/1.1 200") {
                return Ok(());
            }
            ensure!(begun.elapsed() < TIMEOUT, "node {node} is not ready: {answer}");
            sleep(Duration::from_millis(20)).await;
        }
    }

    /// Deletes the data of a node that has exited.
    pub(crate) fn empty_disk(&self, node: usize) -> anyhow::Result<()> {
        for entry in fs::read_dir(self.data(node))? {
            fs::remove_file(entry?.path())?;
        }
        Ok(())
    }

    pub(crate) fn fill_disk(&self, node: usize) -> anyhow::Result<()> {
        let mut file = File::create(self.data(node).join("filler"))?;
        loop {
            match file.write_all(&[1; 1 << 16]) {
                Ok(()) => {}
                Err(error) if error.kind() == io::ErrorKind::StorageFull => return Ok(()),
                Err(error) => return Err(error.into()),
            }
        }
    }

    pub(crate) fn free_disk(&self, node: usize) -> anyhow::Result<()> {
        Ok(fs::remove_file(self.data(node).join("filler"))?)
    }

    fn client(&self, node: usize) -> Client {
        Client::new(&format!("http://{}", self.network.address(node))).expect("a node's URL")
    }

    pub(crate) fn clients(&self) -> Vec<Client> {
        (0..self.len()).map(|node| self.client(node)).collect()
    }

    pub(crate) async fn statuses(&self) -> anyhow::Result<Vec<StatusView>> {
        let mut statuses = Vec::new();
        for client in self.clients() {
            statuses.push(client.get("status").await?);
        }
        Ok(statuses)
    }

    /// Returns the resident memory of each node in KiB.
    pub(crate) fn memory(&self) -> anyhow::Result<Vec<u64>> {
        let of = |child: &Child| -> anyhow::Result<u64> {
            let status = fs::read_to_string(format!("/proc/{}/status", child.id()))?;
            let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).context("no VmRSS")?;
            Ok(line.trim().trim_end_matches(" kB").parse()?)
        };
        self.running.iter().map(of).collect()
    }

    pub(crate) fn starts(&self, node: usize) -> u32 {
        self.starts[node]
    }

    /// Returns a node's log lines other than INFO: warnings, errors and any unstructured output.
    pub(crate) fn warnings(&self, node: usize) -> anyhow::Result<Vec<String>> {
        let log = fs::read_to_string(self.log(node))?;
        let lines = log.lines().filter(|line| line.split_whitespace().nth(1) != Some("INFO"));
        Ok(lines.map(str::to_owned).collect())
    }
}

impl Drop for Nodes {
    fn drop(&mut self) {
        for node in &mut self.running {
            // The node may have exited already.
            let _ = node.kill();
            let _ = node.wait();
        }
    }
}

/// Describes the first node that does not see all nodes as alive, if there is one.
pub(crate) fn wrong_list(statuses: &[StatusView]) -> Option<String> {
    let alive = |status: &StatusView| status.members.get(&Status::Alive).copied().unwrap_or_default();
    let wrong = statuses.iter().find(|status| alive(status) as usize != statuses.len());
    wrong.map(|status| format!("{} sees the members {:?}", status.node, status.members))
}

/// Describes the first node whose store hash differs from that of node 0, if there is one.
pub(crate) fn difference(statuses: &[StatusView]) -> Option<String> {
    let other = statuses.iter().find(|status| status.store.hash != statuses[0].store.hash);
    other.map(|status| format!("the stores of {} and {} differ", statuses[0].node, status.node))
}
