//! Two hub processes with one real leaf and many synthetic ones, which use the real protocol over real sockets.
//!
//! The test asserts traffic, memory and the failover. It prints the times, which depend on the machine.

use super::ONE_AT_A_TIME;
use futures_util::{StreamExt, stream};
use hyper::Method;
use rumormill_agent::fleet::leaf_protocol::{
    HEARTBEAT_INTERVAL, HubMessage, KeyRange, LeafMessage, LeafReport,
};
use rumormill_agent::fleet::{Bundle, Redial};
use rumormill_api::inventory::MachineHealth;
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_api::reports::{InstalledKey, MachineReport};
use rumormill_core::record::{self, Record};
use rumormill_core::{NodeId, Value};
use rumormill_node::client::Client;
use rumormill_node::leaf_uplink::{HubConnection, LeafFile, dial_hub};
use rumormill_node::{Connector, rlimit};
use rumormill_testkit::cluster::cluster_name;
use rumormill_testkit::fixture::Fixture;
use rumormill_testkit::testing::{Process, free_ports, home, rumormill};
use rumormill_testkit::usage::{cpu_time, memory_bytes};
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{Instant, sleep, sleep_until};

const LEAVES: usize = if cfg!(debug_assertions) { 300 } else { 10_000 };

const FAILOVER_LIMIT: Duration = Duration::from_secs(120);

pub(super) const KEY: &str = "shop/conf";

/// A leaf that passes every bundle after three reports, one second apart.
struct SyntheticLeaf {
    file: LeafFile,
    redial: Redial,
    report: MachineReport,
    remaining_states: Vec<MachineState>,
}

/// The bytes of connections, including TLS.
#[derive(Default)]
struct Traffic {
    sent: AtomicU64,
    received: AtomicU64,
}

impl Traffic {
    /// Resets the counts, and returns the received and the sent bytes.
    fn take(&self) -> [u64; 2] {
        [&self.received, &self.sent].map(|count| count.swap(0, Ordering::Relaxed))
    }
}

impl SyntheticLeaf {
    async fn run(mut self) {
        loop {
            let started = Instant::now();
            if let Ok(connection) = dial_hub(&self.file, self.redial.hub(), &Connector::default()).await {
                self.exchange(connection).await;
            }
            let lasted = rumormill_core::Duration::from_secs(started.elapsed().as_secs());
            let delay = self.redial.on_failure(lasted, rumormill_core::Instant::ZERO);
            sleep(Duration::from_micros(delay.as_micros())).await;
        }
    }

    async fn exchange(&mut self, mut connection: HubConnection) -> Option<()> {
        let compare =
            LeafMessage::Compare { cached: Vec::new(), range: Some(KeyRange { after: None, through: None }) };
        let mut status_at = Instant::now();
        let mut has_changed = true;
        let mut message = Some(LeafMessage::Hello);
        loop {
            if let Some(message) = message {
                connection.send(record::encode(&message).into()).await.ok()?;
            }
            message = tokio::select! {
                () = sleep_until(status_at) => {
                    let next_state = self.remaining_states.pop();
                    self.report.state = next_state.unwrap_or(self.report.state);
                    let report = Record(LeafReport::new(self.report.clone(), Some(MachineHealth::Up)));
                    let pause_ms = if self.remaining_states.is_empty() { HEARTBEAT_INTERVAL.as_millis() } else { 1_000 };
                    status_at = Instant::now() + Duration::from_millis(pause_ms);
                    let has_changed = std::mem::take(&mut has_changed) || next_state.is_some();
                    Some(LeafMessage::Status { reports: has_changed.then(|| vec![report]) })
                }
                frame = connection.receive() => match record::decode(&frame.ok()?).expect("a valid message") {
                    HubMessage::Grant { .. } | HubMessage::Changed { .. } => Some(compare.clone()),
                    HubMessage::Entries { mut entries, .. } => {
                        if entries.pop().and_then(|entry| entry.0.write).is_some_and(|write| self.install(&write.0.value)) {
                            status_at = Instant::now();
                        }
                        Some(LeafMessage::Watch)
                    }
                    HubMessage::Ack { redial_spread_s, .. } => {
                        self.redial.set_spread(redial_spread_s);
                        None
                    }
                    HubMessage::Refused { .. } | HubMessage::Chunks { .. } | HubMessage::NewAdvice => return None,
                },
            };
        }
    }

    /// Returns `true` if the bundle is new.
    fn install(&mut self, value: &Value) -> bool {
        let bundle = Bundle::parse(value.to_raw().get()).expect("a bundle");
        let installed = vec![InstalledKey {
            key: KEY.to_owned(),
            version: Some(bundle.version),
            revision: Some(bundle.fields.revision.clone()),
        }];
        let is_new = std::mem::replace(&mut self.report.keys, installed) != self.report.keys;
        if is_new {
            self.remaining_states = vec![MachineState::Current, MachineState::Trying, MachineState::Pending];
        }
        is_new
    }
}

pub(super) fn client(node: &Process) -> Client {
    let client = Client::new(&node.url).expect("a URL").reusing_connections();
    client.with_key_file(home().join("rumormill").join("key"), cluster_name()).expect("the key file exists")
}

/// Starts a node with the default timers.
pub(super) fn start_node(name: &str, flags: &[&str], fixture: &Fixture) -> Process {
    let listen = free_ports(1);
    let mut command =
        rumormill(&[&["run", "--name", name, "--listen", &listen, "--data-dir", name], flags].concat());
    let log = fixture.folder.join(format!("{name}.log"));
    let mut node =
        Process::spawn(command.current_dir(&fixture.folder), &listen, &log).expect("the node starts");
    block_in_place(|| node.wait_until_ready()).expect("the node becomes ready");
    node
}

/// Returns the URL of a relay to `target`. It counts a leaf's session separately from the connections with which trials test the network.
async fn start_relay(target: String, session: Arc<Traffic>, tests: Arc<Traffic>) -> String {
    async fn copy(
        mut from: impl AsyncRead + Unpin,
        mut to: impl AsyncWrite + Unpin,
        count: &AtomicU64,
    ) -> Option<()> {
        let mut buffer = [0; 4_096];
        loop {
            let size = from.read(&mut buffer).await.ok().filter(|size| *size > 0)?;
            count.fetch_add(size as u64, Ordering::Relaxed);
            to.write_all(&buffer[..size]).await.ok()?;
        }
    }
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("the port is bound"));
    tokio::spawn(async move {
        let mut session = Some(session);
        while let Ok((mut leaf, _)) = listener.accept().await {
            let Ok(mut hub) = TcpStream::connect(&target).await else { continue };
            let traffic = session.take().unwrap_or_else(|| tests.clone());
            tokio::spawn(async move {
                let (from_leaf, to_leaf) = leaf.split();
                let (from_hub, to_hub) = hub.split();
                tokio::select! {
                    _ = copy(from_leaf, to_hub, &traffic.sent) => {}
                    _ = copy(from_hub, to_leaf, &traffic.received) => {}
                }
            });
        }
    });
    url
}

pub(super) async fn enrol(number: usize, hubs: &[Process], operator: &Client) -> LeafFile {
    let name = NodeId::new(&format!("leaf-{number}")).expect("a valid name");
    let grant = json!({ "prefixes": ["shop/"], "services": ["shop"] });
    let added =
        operator.send(Method::POST, &format!("leaves/{name}"), Some(&grant)).await.expect("a new leaf");
    let urls = hubs.iter().map(|hub| hub.url.clone()).collect();
    LeafFile::encode(&name, added, urls).parse().expect("a valid file")
}

/// Adds leaves that begin with the first hub, at a rate of about 250 per second.
async fn add_leaves(numbers: std::ops::Range<usize>, hubs: &[Process], tasks: &mut JoinSet<()>) {
    let operator = &client(&hubs[0]);
    let add = async |number| (number, enrol(number, hubs, operator).await);
    let mut files = stream::iter(numbers).map(add).buffer_unordered(16);
    while let Some((number, file)) = files.next().await {
        let mut redials = (0..).map(|attempt| Redial::new(hubs.len(), (number as u64) << 8 | attempt));
        let redial = redials.find(|redial| redial.hub() == 0).expect("some seed begins with the first hub");
        let mut report = MachineReport::default();
        report.service = "shop".to_owned();
        report.path = "/etc/shop".to_owned();
        tasks.spawn(SyntheticLeaf { file, redial, report, remaining_states: Vec::new() }.run());
        sleep(Duration::from_millis(3)).await;
    }
}

/// Waits until `count` machines have confirmed the key's bundle, and returns the time that this has taken.
async fn wait_until_confirmed(count: usize, node: &Process) -> Duration {
    let started = Instant::now();
    let client = client(node);
    loop {
        let view: DeploymentView = client.get(&format!("deployments/{KEY}")).await.expect("an inventory");
        let confirmed = MachineView::count(
            view.machines.iter().filter(|machine| machine.is_confirmed && machine.is_online),
        );
        if confirmed == count {
            return started.elapsed();
        }
        assert!(
            started.elapsed() < FAILOVER_LIMIT,
            "{confirmed} of {count} leaves have confirmed the bundle"
        );
        sleep(Duration::from_millis(200)).await;
    }
}

/// Runs `work`, and prints the times in which the hub acknowledges the writes of its only peer meanwhile.
async fn with_gossip_probe<T>(phase: &str, peer: &Process, work: impl Future<Output = T>) -> T {
    let client = client(peer);
    let mut delays = Vec::new();
    let probe = async {
        loop {
            let started = Instant::now();
            let written = client
                .send::<serde_json::Value>(Method::PUT, "keys/probe?acks=1", Some(&json!({ "value": 1 })))
                .await;
            written.expect("the hub acknowledges the write");
            delays.push(started.elapsed());
            sleep(Duration::from_millis(50)).await;
        }
    };
    let result = tokio::select! {
        result = work => result,
        never = probe => never,
    };
    delays.sort();
    let percentile = |percent: usize| delays[(delays.len() - 1) * percent / 100];
    println!(
        "measured: gossip round trip, {phase}: median {:?}, p99 {:?}, longest {:?}",
        percentile(50),
        percentile(99),
        percentile(100)
    );
    result
}

fn deploy(fixture: &Fixture, hub: &Process) {
    // In Base64, the compressed archive then has 10 kB.
    let script = "head -c 7200 /dev/urandom > src/conf; rumormill deploy apply shop/conf src --service shop --create --no-canaries --max-failures none --soak 1s --spread 0s --yes";
    block_in_place(|| fixture.run(&format!("{script} --url {}", hub.url)));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "second tier"]
async fn cost_of_a_leaf_is_independent_of_the_fleet_and_all_leaves_fail_over() {
    let _turn = ONE_AT_A_TIME.lock().await;
    rlimit::raise_limit();
    let fixture = Fixture::new("many-leaves", "");
    fixture.run("mkdir .git src; rumormill keygen --fleet-key-file fleet.key");
    fixture.write("leaf.yaml", "services: [{name: shop, check: {command: ['true'], interval_ms: 1000}}]");
    let first = start_node("hub1", &["--fleet-key-file", "fleet.key"], &fixture);
    let second = start_node("hub2", &["--fleet-key-file", "fleet.key", "--join", &first.url], &fixture);
    let mut hubs = [first, second];
    deploy(&fixture, &hubs[0]);

    let session = Arc::new(Traffic::default());
    let tests = Arc::new(Traffic::default());
    let relay = start_relay(hubs[0].listen().to_owned(), session.clone(), tests.clone()).await;
    fixture.run(&format!(
        "rumormill leaf add real --prefix shop/ --service shop --hub {relay} --url {} > real.leaf",
        hubs[0].url
    ));
    let real = start_node("real", &["--leaf", "real.leaf", "--config", "leaf.yaml"], &fixture);
    let _sync = fixture.spawn(&format!("exec rumormill sync {KEY} live --service shop --url {}", real.url));
    let mut tasks = JoinSet::new();
    for (before, count) in [(1, 30), (30, LEAVES)] {
        add_leaves(before..count, &hubs, &mut tasks).await;
        wait_until_confirmed(count, &hubs[0]).await;
        sleep(Duration::from_secs(2)).await;
        session.take();
        tests.take();
        deploy(&fixture, &hubs[0]);
        let duration = with_gossip_probe("deployment", &hubs[1], wait_until_confirmed(count, &hubs[0])).await;
        let [received, sent] = session.take();
        println!(
            "measured: {count} leaves confirm in {duration:?}; a leaf receives {received} bytes and sends {sent}"
        );
        println!("measured: its tests of new connections receive and send {:?} bytes", tests.take());
        assert!(received <= 15_000);
        assert!(sent <= 5_000);
    }

    let pid = hubs[0].running.id();
    let connected = hubs[0].request(&["status"])["leaves"].clone();
    let idle_time = Duration::from_secs(if cfg!(debug_assertions) { 2 } else { 80 });
    let cpu_before = cpu_time(pid).expect("the hub runs");
    with_gossip_probe("idle", &hubs[1], sleep(idle_time)).await;
    let cpu_percent =
        (cpu_time(pid).expect("the hub runs") - cpu_before).as_secs_f64() * 100.0 / idle_time.as_secs_f64();
    let [peak_mb, peer_mb] = hubs
        .each_ref()
        .map(|hub| memory_bytes(hub.running.id(), "VmHWM:").expect("the hub runs") / 1_000_000);
    println!(
        "measured: an idle hub with {connected} leaves uses {cpu_percent:.1} % of a core; its peak is {peak_mb} MB, and its peer's {peer_mb} MB"
    );
    assert!(peak_mb < 1_000);

    hubs[0].running.kill();
    let killed = Instant::now();
    while hubs[1].request(&["status"])["leaves"] != LEAVES - 1 {
        assert!(killed.elapsed() < FAILOVER_LIMIT, "not all leaves have reached the other hub");
        sleep(Duration::from_millis(500)).await;
    }
    wait_until_confirmed(LEAVES - 1, &hubs[1]).await;
    println!("measured: all leaves reach the other hub in {:?}", killed.elapsed());
}
