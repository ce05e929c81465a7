//! Starts the processes of each system, and sends requests in its own protocol.

use super::etcd::EtcdClient;
use super::nats::NatsClient;
use crate::connection::{Connection, REQUEST_TIMEOUT, Request};
use anyhow::{Context, Result, bail};
use rumormill_testkit::{Binary, Process, consecutive_ports, loopback, stdout_of, usage};
use serde_json::json;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tempfile::TempDir;
use tokio::time::{sleep, timeout};

const HOST: &str = "127.0.0.1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum System {
    /// Rumormill without options, so that a write waits for the disk.
    Default,
    /// Rumormill with `?durable=false`.
    Plain,
    /// Like `Plain`, with `--history-bytes-max 0`.
    WithoutHistory,
    /// Rumormill with `?durable=false&acks=1`.
    Acknowledged,
    /// Rumormill with `?durable=true&acks=1`.
    Durable,
    Nats,
    Etcd,
    Consul,
}

impl System {
    /// Returns the title of the system's column.
    pub(crate) fn title(self, program: &Path) -> Result<String> {
        let version = |argument| {
            let text = stdout_of(Command::new(program).arg(argument).env("CHECKPOINT_DISABLE", "1"))?;
            let word = text.lines().next().and_then(|line| line.split(' ').next_back());
            anyhow::Ok(word.unwrap_or_default().trim_start_matches('v').to_owned())
        };
        Ok(match self {
            Self::Default => "Rumormill".to_owned(),
            Self::Plain => "Rumormill, `durable=false`".to_owned(),
            Self::WithoutHistory => "Rumormill without history".to_owned(),
            Self::Acknowledged => "Rumormill, `durable=false&acks=1`".to_owned(),
            Self::Durable => "Rumormill, `acks=1`".to_owned(),
            Self::Nats => format!("NATS KV {}", version("--version")?),
            Self::Etcd => format!("etcd {}", version("--version")?),
            Self::Consul => format!("Consul {}", version("version")?),
        })
    }
}

/// A connection to one node.
pub(crate) enum Client {
    Http(Connection),
    Etcd(EtcdClient),
    Nats(NatsClient),
}

/// The ports of one node.
#[derive(Clone, Copy)]
struct Ports {
    client: u16,
    raft: u16,
    serf: u16,
}

/// Up to three nodes. Dropping the cluster kills them and removes their files.
pub(crate) struct Cluster {
    system: System,
    binary: Binary,
    has_data_directories: bool,
    ports: Vec<Ports>,
    /// Rumormill's `Authorization` header.
    authorization: Option<String>,
    /// Additional environment variables for the nodes.
    settings: BTreeMap<&'static str, String>,
    nodes: [Option<Process>; 3],
    directory: TempDir,
}

impl Cluster {
    /// Prepares a cluster. Only Rumormill can run without data directories.
    pub(crate) fn new(system: System, program: &Path, has_data_directories: bool) -> Result<Self> {
        let directory = directory_on_disk()?;
        let mut ports = Vec::new();
        for _ in 0..3 {
            let first = consecutive_ports(3);
            ports.push(Ports { client: first, raft: first + 1, serf: first + 2 });
        }
        let mut cluster = Self {
            system,
            binary: Binary::new(program, directory.path())?,
            directory,
            has_data_directories,
            ports,
            authorization: None,
            settings: BTreeMap::new(),
            nodes: Default::default(),
        };
        if matches!(
            system,
            System::Default | System::Plain | System::WithoutHistory | System::Acknowledged | System::Durable
        ) {
            stdout_of(cluster.command().arg("keygen"))?;
            let token = stdout_of(cluster.command().args(["token", "--role", "write"]))?;
            cluster.authorization = Some(format!("Bearer {}", token.trim()));
        }
        Ok(cluster)
    }

    /// Returns a command whose environment cannot point it at the user's own configuration or cluster.
    pub(crate) fn command(&self) -> Command {
        let mut command = Command::new(self.binary.path());
        command.env_clear().env("HOME", self.directory.path()).current_dir(self.directory.path());
        self.binary.configure(command)
    }

    /// Returns Rumormill's `Authorization` header.
    pub(crate) fn authorization(&self) -> Option<&str> {
        self.authorization.as_deref()
    }

    pub(crate) fn port(&self, node: usize) -> u16 {
        self.ports[node].client
    }

    /// Starts three nodes with data directories, and waits until each accepts writes.
    pub(crate) async fn start_three(system: System, program: &Path) -> Result<Self> {
        let mut cluster = Self::new(system, program, true)?;
        for node in 0..3 {
            cluster.start(node)?;
        }
        if system == System::Nats {
            let create_bucket = async || NatsClient::open(cluster.port(0)).await?.create_bucket().await;
            cluster.retry(0, create_bucket).await?;
        }
        for node in 0..3 {
            cluster.first_write(node).await?;
        }
        sleep(Duration::from_secs(3)).await;
        Ok(cluster)
    }

    /// Starts one Rumormill node that also serves the Consul API and DNS, and waits until it is ready.
    pub(crate) async fn start_one(program: &Path, settings: &[(&'static str, &str)]) -> Result<Self> {
        let mut cluster = Self::new(System::Plain, program, false)?;
        for &(name, value) in settings {
            cluster.settings.insert(name, value.to_owned());
        }
        cluster.settings.insert("RUMORMILL_CONSUL", format!("{HOST}:{}", cluster.port_for("/v1/")));
        cluster.settings.insert("RUMORMILL_DNS", format!("{HOST}:{}", cluster.ports[0].serf));
        cluster.start(0)?;
        cluster.first_write(0).await?;
        Ok(cluster)
    }

    /// Returns the port on which the node of [`Self::start_one`] serves `path`.
    pub(crate) fn port_for(&self, path: &str) -> u16 {
        if path.starts_with("/v1/") { self.ports[0].raft } else { self.ports[0].client }
    }

    pub(crate) fn read_token(&self) -> Result<String> {
        Ok(stdout_of(self.command().args(["token", "--role", "read"]))?.trim().to_owned())
    }

    pub(crate) fn start(&mut self, node: usize) -> Result<()> {
        let name = format!("n{node}");
        let ports = self.ports[node];
        let first = self.ports[0];
        let url = |port| format!("http://{HOST}:{port}");
        let mut command = self.command();
        command.envs(self.settings.clone());
        match self.system {
            System::Default
            | System::Plain
            | System::WithoutHistory
            | System::Acknowledged
            | System::Durable => {
                command.args(["run", "--name", &name, "--listen", &format!("{HOST}:{}", ports.client)]);
                if self.system == System::WithoutHistory {
                    command.args(["--history-bytes-max", "0"]);
                }
                if self.has_data_directories {
                    command.args(["--data-dir", &name]);
                }
                if node > 0 {
                    command.args(["--join", &url(first.client)]);
                }
            }
            System::Nats => {
                let route = |ports: &Ports| format!("nats://{HOST}:{}", ports.raft);
                let routes: Vec<_> = self.ports.iter().map(route).collect();
                command.args(["--name", &name, "--addr", HOST, "--port", &ports.client.to_string()]);
                command.args(["--jetstream", "--store_dir", &name, "--cluster_name", "bench"]);
                command.args(["--cluster", &route(&ports), "--routes", &routes.join(",")]);
            }
            System::Etcd => {
                let peers: Vec<_> = (0..3).map(|at| format!("n{at}={}", url(self.ports[at].raft))).collect();
                let peer = url(ports.raft);
                let client = url(ports.client);
                command.args(["--name", &name, "--data-dir", &name, "--initial-cluster", &peers.join(",")]);
                command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
                command.args(["--listen-client-urls", &client, "--advertise-client-urls", &client]);
            }
            System::Consul => {
                let config = json!({
                    "server": true, "bootstrap_expect": 3, "node_name": name, "data_dir": name,
                    "bind_addr": HOST, "client_addr": HOST,
                    "ports": {
                        "http": ports.client, "server": ports.raft, "serf_lan": ports.serf,
                        "serf_wan": -1, "dns": -1, "grpc": -1,
                    },
                    "retry_join": [format!("{HOST}:{}", first.serf)], "retry_interval": "200ms",
                    "disable_update_check": true, "disable_host_node_id": true,
                    // Consul's recommendation for production. The default elects a leader more slowly.
                    "performance": {"raft_multiplier": 1},
                });
                fs::write(self.directory.path().join(format!("{name}.json")), config.to_string())?;
                command.args(["agent", &format!("-config-file={name}.json")]);
            }
        }
        self.nodes[node] = Some(Process::spawn(&mut command, &loopback(ports.client), &self.log_file(node))?);
        Ok(())
    }

    pub(crate) fn log_file(&self, node: usize) -> PathBuf {
        self.directory.path().join(format!("n{node}.log"))
    }

    pub(crate) fn kill(&mut self, node: usize) {
        self.nodes[node] = None;
    }

    pub(crate) fn request(&self, method: &str, path: &str, body: String) -> Request {
        let mut request = hyper::Request::builder().method(method).uri(path).header("host", HOST);
        if let Some(authorization) = &self.authorization {
            request = request.header("authorization", authorization);
        }
        request.header("content-type", "application/json").body(body.into()).expect("a valid request")
    }

    /// Returns a write for Rumormill or Consul.
    pub(crate) fn write(&self, number: u64) -> Request {
        let key = key(number);
        let value = new_value();
        let query = match self.system {
            System::Consul => return self.request("PUT", &format!("/v1/kv/{key}"), value),
            System::Default => "",
            System::Acknowledged => "?durable=false&acks=1",
            System::Durable => "?durable=true&acks=1",
            _ => "?durable=false",
        };
        self.request("PUT", &format!("/api/v1/keys/{key}{query}"), format!(r#"{{"value":"{value}"}}"#))
    }

    /// Returns a read that Rumormill or Consul answers from the node's own replica.
    pub(crate) fn read(&self, number: u64) -> Request {
        let key = key(number);
        match self.system {
            System::Consul => self.request("GET", &format!("/v1/kv/{key}?stale"), String::new()),
            _ => self.request("GET", &format!("/api/v1/keys/{key}"), String::new()),
        }
    }

    /// Returns a request for Rumormill's status.
    pub(crate) fn status(&self) -> Request {
        self.request("GET", "/api/v1/status", String::new())
    }

    pub(crate) async fn connect(&self, node: usize) -> Result<Client> {
        let port = self.port(node);
        Ok(match self.system {
            System::Etcd => Client::Etcd(EtcdClient::open(port).await?),
            System::Nats => Client::Nats(NatsClient::open(port).await?),
            _ => Client::Http(Connection::open(port).await?),
        })
    }

    /// Writes a new value to the key with this number.
    pub(crate) async fn put(&self, client: &mut Client, number: u64) -> Result<()> {
        match client {
            Client::Http(connection) => connection.send(self.write(number)).await.map(drop),
            Client::Etcd(etcd) => timeout(REQUEST_TIMEOUT, etcd.put(&key(number), &new_value())).await?,
            Client::Nats(nats) => timeout(REQUEST_TIMEOUT, nats.put(&key(number), &new_value())).await?,
        }
    }

    /// Reads the key with this number. Fails if the key is missing.
    pub(crate) async fn get(&self, client: &mut Client, number: u64) -> Result<()> {
        match client {
            Client::Http(connection) => connection.send(self.read(number)).await.map(drop),
            Client::Etcd(etcd) => timeout(REQUEST_TIMEOUT, etcd.get(&key(number))).await?,
            Client::Nats(nats) => timeout(REQUEST_TIMEOUT, nats.get(&key(number))).await?,
        }
    }

    /// Returns the Raft leader, or the first node if the system has no leader.
    pub(crate) async fn leader(&self) -> Result<usize> {
        for node in 0..self.ports.len() {
            if timeout(REQUEST_TIMEOUT, self.is_leader(node)).await?? {
                return Ok(node);
            }
        }
        bail!("the cluster has no leader")
    }

    async fn is_leader(&self, node: usize) -> Result<bool> {
        let ports = self.ports[node];
        let fetch = async |request| Connection::open(ports.client).await?.json(request).await;
        Ok(match self.system {
            System::Default
            | System::Plain
            | System::WithoutHistory
            | System::Acknowledged
            | System::Durable => true,
            System::Nats => NatsClient::open(ports.client).await?.leader().await? == format!("n{node}"),
            System::Etcd => {
                let status = fetch(self.request("POST", "/v3/maintenance/status", "{}".to_owned())).await?;
                status["leader"] == status["header"]["member_id"]
            }
            System::Consul => {
                let leader = fetch(self.request("GET", "/v1/status/leader", String::new())).await?;
                leader == format!("{HOST}:{}", ports.raft)
            }
        })
    }

    /// Retries a write on `node` until it succeeds, and returns the time that this took.
    pub(crate) async fn first_write(&self, node: usize) -> Result<Duration> {
        let write = async || {
            let mut client = self.connect(node).await?;
            self.put(&mut client, 0).await
        };
        self.retry(node, write).await
    }

    async fn retry(&self, node: usize, attempt: impl AsyncFn() -> Result<()>) -> Result<Duration> {
        let started = Instant::now();
        while started.elapsed() < Duration::from_secs(60) {
            if let Ok(Ok(())) = timeout(Duration::from_millis(500), attempt()).await {
                return Ok(started.elapsed());
            }
            sleep(Duration::from_millis(10)).await;
        }
        bail!("node {node} accepted no write; its log follows\n{}", self.process(node)?.log())
    }

    /// Returns the node's resident memory, in millions of bytes.
    pub(crate) fn resident_mb(&self, node: usize) -> Result<f64> {
        Ok(usage::resident_bytes(self.pid(node)?)? as f64 / 1e6)
    }

    pub(crate) fn pid(&self, node: usize) -> Result<u32> {
        Ok(self.process(node)?.running.id())
    }

    pub(crate) fn process(&self, node: usize) -> Result<&Process> {
        self.nodes[node].as_ref().context("the node is not running")
    }
}

/// Creates a directory next to this program. The system's temporary directory may be in memory, where syncing a file costs nothing.
pub(crate) fn directory_on_disk() -> Result<TempDir> {
    let program = std::env::current_exe()?;
    Ok(TempDir::with_prefix_in("bench-", program.parent().context("the program has no directory")?)?)
}

impl Drop for Cluster {
    fn drop(&mut self) {
        (0..3).for_each(|node| self.kill(node));
    }
}

pub(crate) fn find_on_path(name: &str) -> Result<PathBuf> {
    let path = std::env::var_os("PATH").unwrap_or_default();
    let mut candidates = std::env::split_paths(&path).map(|directory| directory.join(name));
    candidates.find(|file| file.is_file()).with_context(|| format!("the comparison needs `{name}` on PATH"))
}

/// Returns a key of 16 bytes.
pub(crate) fn key(number: u64) -> String {
    format!("key/{number:012}")
}

/// Returns a value of 32 bytes that differs from all earlier ones.
fn new_value() -> String {
    static CREATED: AtomicU64 = AtomicU64::new(0);
    format!("{:032}", CREATED.fetch_add(1, Ordering::Relaxed))
}
