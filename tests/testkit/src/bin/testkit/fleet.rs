//! Two hubs, and outbound-only sites that run `sync` with Debian's nginx directory. All listen on loopback.
//!
//! One more outbound-only node, the gateway, serves `deploy` over HTTPS, so the hubs relay every message. The sites run no
//! nginx: their health check requests `/healthz` from their own node.

use anyhow::{Context, Result, ensure};
use rumormill_api::inventory::{DeploymentView, MachineView};
use rumormill_testkit::{Binary, Process, Running, consecutive_ports, loopback, nginx, stdout_of};
use rustix::process::{Pid, setpriority_process};
use serde_json::{Value, json};
use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;
use std::thread;
use std::time::{Duration, Instant};

/// Time limit for a condition. It allows for a saturated machine, on which nodes are slow to mark others as down.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Number of sites that start concurrently.
const BATCH_SIZE: usize = 25;

/// The file of the bundle that differs between revisions.
const CHANGED_FILE: &str = "snippets/shop.conf";

const CREATE_CERTIFICATES: &str = "key='-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes'
    openssl req -x509 $key -subj /CN=ca -keyout ca-key.pem -out ca.pem
    openssl req -x509 $key -subj /CN=gateway -keyout key.pem -out cert.pem -CA ca.pem -CAkey ca-key.pem \
        -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE";

pub(crate) struct Fleet {
    // The hubs are dropped first, so that they do not broadcast the death of each site.
    pub(crate) hubs: Vec<Process>,
    pub(crate) gateway: Process,
    pub(crate) sites: Vec<Site>,
    operator: Machine,
    deploy_token: String,
}

/// The CPU priority of the processes of sites.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SitePriority {
    Normal,
    /// For fleets that saturate the machine. A hub would otherwise get no more CPU time than each of its hundreds of sites.
    Lowest,
}

pub(crate) struct Site {
    pub(crate) machine: Machine,
    priority: SitePriority,
    token: String,
    /// `sync` and the node, or nothing while the site is offline.
    processes: Vec<Running>,
}

/// The directory and the address of one node.
pub(crate) struct Machine {
    pub(crate) name: String,
    pub(crate) listen: String,
    binary: Binary,
    directory: PathBuf,
}

impl Fleet {
    /// Starts the fleet, and waits until all sites run the revision `one`. Every node gets the settings in the object `common`.
    /// The binaries must share a home directory that contains a cluster key.
    pub(crate) fn start(
        hub_binary: &Binary,
        binary: &Binary,
        site_count: u16,
        priority: SitePriority,
        common: &Value,
    ) -> Result<Self> {
        let first_port = consecutive_ports(site_count + 3);
        let hub_ports = [first_port, first_port + 1];
        let mut settings = common.clone();
        let mut hubs = Vec::new();
        for (name, port) in ["hub1", "hub2"].into_iter().zip(hub_ports) {
            hubs.push(Machine::new(hub_binary, name, port, &settings)?.start_node(&[])?);
            settings["join"] = hubs.iter().map(|hub| hub.url.as_str()).collect();
        }

        settings["outbound_only"] = json!(true);
        let operator = Machine::new(binary, "gateway", first_port + 2, &settings)?;
        stdout_of(Command::new("sh").args(["-ec", CREATE_CERTIFICATES]).current_dir(&operator.directory))?;
        nginx::copy_configuration(&operator.directory.join("shop"))?;
        let gateway = operator.start_node(&["--tls-cert", "cert.pem", "--tls-key", "key.pem"])?;
        let deploy_token = binary.run("token --role write --prefix shop/")?.trim().to_owned();
        let mut fleet = Self { hubs, gateway, sites: Vec::new(), operator, deploy_token };
        fleet.deploy("one", "--create --soak 1s")?;

        let token = binary.run("token --role read --prefix shop/ --staged shop")?;
        for number in 1..=site_count {
            let port = first_port + 2 + number;
            let check = json!({"http": format!("http://{}/healthz", loopback(port)), "interval_ms": 5_000});
            settings["services"] = json!([{"name": "shop", "check": check}]);
            let machine = Machine::new(binary, &format!("site{number:03}"), port, &settings)?;
            fleet.sites.push(Site {
                machine,
                priority,
                token: token.trim().to_owned(),
                processes: Vec::new(),
            });
        }
        boot(&mut fleet.sites)?;
        fleet.wait_until_all_confirm("one")?;
        Ok(fleet)
    }

    /// Changes one file, and returns the output of `deploy apply`. The flags are separated by spaces.
    pub(crate) fn deploy(&self, revision: &str, flags: &str) -> Result<Value> {
        fs::write(self.operator.directory.join("shop").join(CHANGED_FILE), changed_content(revision))?;
        self.run_with_token(&format!(
            "deploy apply shop/conf shop --service shop --revision {revision} --yes {flags}"
        ))
    }

    pub(crate) fn inventory(&self) -> Result<Vec<MachineView>> {
        let status: DeploymentView = serde_json::from_value(self.run_with_token("deploy status shop/conf")?)?;
        Ok(status.machines)
    }

    /// Waits until the inventory lists all sites as confirmed, and checks their files.
    pub(crate) fn wait_until_all_confirm(&self, revision: &str) -> Result<()> {
        let mut unconfirmed = Vec::new();
        let result = wait_for_fleet(&format!("all sites to confirm the revision {revision}"), || {
            let machines = self.inventory()?;
            let is_complete = machines.len() == self.sites.len();
            unconfirmed = machines.into_iter().filter(|machine| !machine.is_confirmed).collect();
            Ok(is_complete && unconfirmed.is_empty())
        });
        result.with_context(|| format!("unconfirmed sites: {unconfirmed:?}"))?;
        self.sites.iter().try_for_each(|site| site.check_files(revision))
    }

    /// Runs a command against the gateway, over HTTPS and with only a scoped token.
    pub(crate) fn run_with_token(&self, arguments: &str) -> Result<Value> {
        let mut command = self.operator.command_with_token(&self.deploy_token);
        command.args(arguments.split(' ')).args(["--json", "--ca-file", "ca.pem"]);
        command.args(["--url", &format!("https://{}", self.gateway.listen())]);
        Ok(serde_json::from_str(&stdout_of(&mut command)?)?)
    }
}

/// Starts the processes of the sites, and waits until their nodes are ready.
pub(crate) fn boot(sites: &mut [Site]) -> Result<()> {
    for batch in sites.chunks_mut(BATCH_SIZE) {
        let nodes = batch.iter().map(Site::spawn_node).collect::<Result<Vec<_>>>()?;
        for (site, mut node) in batch.iter_mut().zip(nodes) {
            node.wait_until_ready()?;
            site.start_sync(node)?;
        }
    }
    Ok(())
}

/// Polls a condition once a second, which adds little to the load of the fleet.
pub(crate) fn wait_for_fleet(what: &str, mut condition: impl FnMut() -> Result<bool>) -> Result<()> {
    let started = Instant::now();
    while !condition()? {
        ensure!(started.elapsed() < TIMEOUT, "timed out waiting for {what}");
        thread::sleep(Duration::from_secs(1));
    }
    Ok(())
}

impl Site {
    fn spawn_node(&self) -> Result<Process> {
        let node = self.machine.spawn_node(&[])?;
        self.apply_priority(&node.running)?;
        Ok(node)
    }

    fn apply_priority(&self, process: &Running) -> Result<()> {
        if self.priority == SitePriority::Lowest {
            setpriority_process(Some(Pid::from_child(&process.0)), 19)?;
        }
        Ok(())
    }

    fn start_sync(&mut self, node: Process) -> Result<()> {
        let log = File::options().append(true).create(true).open(self.machine.directory.join("sync.log"))?;
        let mut command = self.machine.command_with_token(&self.token);
        command.args([
            "sync",
            "shop/conf",
            "conf",
            "--service",
            "shop",
            "--url",
            &node.url,
            "--exec",
            "true",
        ]);
        let sync = command.stdout(log.try_clone()?).stderr(log).spawn().context("failed to start sync")?;
        let sync = Running(sync);
        self.apply_priority(&sync)?;
        self.processes = vec![sync, node.running];
        Ok(())
    }

    /// Stops the processes with SIGTERM, so that the node leaves the cluster.
    pub(crate) fn shut_down(&mut self) -> Result<()> {
        for mut process in self.processes.drain(..) {
            process.stop()?;
        }
        Ok(())
    }

    pub(crate) fn crash(&mut self) {
        self.processes.clear();
    }

    /// Fails unless the site's directory contains this revision.
    pub(crate) fn check_files(&self, revision: &str) -> Result<()> {
        let file = self.machine.directory.join("conf").join(CHANGED_FILE);
        let content =
            fs::read_to_string(&file).with_context(|| format!("failed to read {}", file.display()))?;
        ensure!(content == changed_content(revision), "{} is not at {revision}: {content}", file.display());
        Ok(())
    }
}

impl Machine {
    fn new(binary: &Binary, name: &str, port: u16, settings: &Value) -> Result<Self> {
        let directory = binary.home().join("fleet").join(name);
        fs::create_dir_all(&directory)?;
        fs::write(directory.join("node.json"), settings.to_string())?;
        Ok(Self { name: name.to_owned(), listen: loopback(port), binary: binary.clone(), directory })
    }

    fn start_node(&self, flags: &[&str]) -> Result<Process> {
        let mut node = self.spawn_node(flags)?;
        node.wait_until_ready()?;
        Ok(node)
    }

    fn spawn_node(&self, flags: &[&str]) -> Result<Process> {
        let mut command = self.binary.command();
        command.current_dir(&self.directory).args(["run", "--config", "node.json", "--data-dir", "data"]);
        command.args(["--name", &self.name, "--listen", &self.listen]).args(flags);
        Process::spawn(&mut command, &self.listen, &self.directory.join("node.log"))
    }

    /// Returns a command that has the token, and cannot find the cluster key.
    fn command_with_token(&self, token: &str) -> Command {
        let mut command = self.binary.command();
        command
            .current_dir(&self.directory)
            .env("XDG_CONFIG_HOME", &self.directory)
            .env("RUMORMILL_TOKEN", token);
        command
    }
}

fn changed_content(revision: &str) -> String {
    format!("return 200 {revision};\n")
}
