//! Deployments with `--max-failures` to synthetic leaves, which send the messages and open the connections of real trials.
//!
//! The test asserts how many leaves a bad bundle reaches. It prints the times, and the costs beside those of the timed rule.

use super::ONE_AT_A_TIME;
use super::leaves::{KEY, client, enrol, start_node};
use futures_util::{StreamExt, stream};
use rumormill_agent::fleet::Bundle;
use rumormill_agent::fleet::leaf_protocol::{
    HEARTBEAT_INTERVAL, HubMessage, KeyRange, LeafMessage, LeafReport, SpreadAdvice,
};
use rumormill_api::inventory::{DeploymentView, MachineHealth, MachineState, MachineView};
use rumormill_api::reports::{Admission, InstalledKey, MachineReport, Place, PlaceStage};
use rumormill_core::record::{self, Record};
use rumormill_node::leaf_uplink::{HubConnection, LeafFile, dial_hub};
use rumormill_node::{Connector, rlimit};
use rumormill_testkit::fixture::Fixture;
use rumormill_testkit::testing::Process;
use rumormill_testkit::usage::{cpu_time, memory_bytes};
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use tokio::task::{JoinSet, block_in_place};
use tokio::time::{Instant, sleep, sleep_until, timeout_at};

const LEAVES: usize = if cfg!(debug_assertions) { 30 } else { 10_000 };

/// The time from the switch to the pass. A real trial with the default soak takes 36 s.
const TRIAL: Duration = Duration::from_secs(if cfg!(debug_assertions) { 1 } else { 36 });

/// The interval of a consumer's requests, and the shortest one of a leaf's reports.
const POLL: Duration = Duration::from_secs(1);

const HEARTBEAT: Duration = Duration::from_millis(HEARTBEAT_INTERVAL.as_millis());

const DEPLOYMENT_LIMIT: Duration = Duration::from_secs(600);

/// The number of trials of the present bundle.
static TRIAL_COUNT: AtomicUsize = AtomicUsize::new(0);

/// The revision of a bundle selects its effect. Until its first trial has passed, the leaf ignores admissions.
struct Leaf {
    file: LeafFile,
    hub: usize,
    connection: HubConnection,
    report: MachineReport,
    sent_report: Option<MachineReport>,
    sent_at: Instant,
    untried: Option<Bundle>,
    advice: Option<SpreadAdvice>,
    needs_advice: bool,
}

impl Leaf {
    async fn run(file: LeafFile, hub: usize) {
        let mut report = MachineReport::default();
        report.service = "shop".to_owned();
        report.path = "/etc/shop".to_owned();
        report.keys.push(InstalledKey { key: KEY.to_owned(), version: None, revision: None });
        let connection = dial(&file, hub).await;
        let sent_at = Instant::now();
        let mut leaf = Self {
            file,
            hub,
            connection,
            report,
            sent_report: None,
            sent_at,
            untried: None,
            advice: None,
            needs_advice: false,
        };
        leaf.send(&LeafMessage::Hello).await;
        loop {
            while !leaf.needs_advice && Instant::now() < leaf.sent_at + HEARTBEAT {
                leaf.receive().await;
            }
            leaf.send_status().await;
            if let Some(bundle) = leaf.untried.clone()
                && leaf.may_start(&bundle).await
                && leaf.run_trial(bundle).await.is_break()
            {
                return;
            }
        }
    }

    async fn may_start(&mut self, bundle: &Bundle) -> bool {
        if !self.report.has_fallback {
            return true;
        }
        if !self.report.knows_admission {
            let position_ppm =
                self.advice.as_ref().and_then(|advice| advice.position_ppm).expect("a position");
            let start_at =
                Instant::now() + Duration::from_millis(bundle.fields.spread_ms) * position_ppm / 1_000_000;
            while self.sent_at + HEARTBEAT < start_at {
                sleep_until(self.sent_at + HEARTBEAT).await;
                self.send_status().await;
            }
            sleep_until(start_at).await;
            self.test_network().await;
            return true;
        }
        if self.admission(bundle) == Admission::Waiting {
            return false;
        }
        sleep(POLL * 3 / 2).await;
        self.report.place = Some(Place { version: bundle.version.clone(), stage: PlaceStage::Claimed });
        self.test_network().await;
        while self.admission(bundle) == Admission::Offered {
            self.send_status().await;
        }
        if self.admission(bundle) == Admission::Waiting {
            self.report.place = None;
            self.needs_advice = true;
            return false;
        }
        self.send_status().await;
        true
    }

    async fn run_trial(&mut self, bundle: Bundle) -> ControlFlow<()> {
        TRIAL_COUNT.fetch_add(1, Ordering::Relaxed);
        let ends_at = Instant::now() + TRIAL;
        let revision = bundle.fields.revision.as_str();
        if revision == "kills-uplink" {
            return ControlFlow::Break(());
        }
        self.untried = None;
        let good_version = self.report.keys[0].version.replace(bundle.version.clone());
        self.set_stage(PlaceStage::Started, MachineState::Trying).await;
        if matches!(revision, "is-rejected" | "kills-service") {
            self.report.keys[0].version = good_version;
            self.report.failed_version = Some(bundle.version.clone());
            self.report.rejected_version = Some(bundle.version.clone());
            let state =
                if revision == "is-rejected" { MachineState::Rejected } else { MachineState::Failing };
            self.set_stage(PlaceStage::Started, state).await;
            return ControlFlow::Continue(());
        }
        if self.report.has_fallback {
            sleep_until(ends_at - POLL * 2).await;
            self.test_network().await;
            self.report.knows_admission = true;
            self.report.knows_spare_places = true;
        }
        self.report.has_fallback = true;
        self.set_stage(PlaceStage::Passed, MachineState::Current).await;
        ControlFlow::Continue(())
    }

    fn admission(&self, bundle: &Bundle) -> Admission {
        let advice = self.advice.as_ref().filter(|advice| advice.version == bundle.version);
        let offer = advice.and_then(|advice| advice.offers.as_ref()?.first());
        offer.map_or(Admission::Waiting, |offer| offer.admission)
    }

    async fn set_stage(&mut self, stage: PlaceStage, state: MachineState) {
        self.report.state = state;
        if let Some(place) = &mut self.report.place {
            place.stage = stage;
        }
        self.send_status().await;
    }

    async fn test_network(&mut self) {
        self.send_status().await;
        dial(&self.file, self.hub).await;
        self.send_status().await;
    }

    async fn send_status(&mut self) {
        sleep_until(self.sent_at + POLL).await;
        let has_changed = self.sent_report.as_ref() != Some(&self.report);
        self.sent_report = Some(self.report.clone());
        self.sent_at = Instant::now();
        self.needs_advice = false;
        let health =
            if self.report.state == MachineState::Failing { MachineHealth::Down } else { MachineHealth::Up };
        let report = Record(LeafReport::new(self.report.clone(), Some(health)));
        self.send(&LeafMessage::Status { reports: has_changed.then(|| vec![report]) }).await;
        while !self.receive().await {
            assert!(self.sent_at.elapsed() < HEARTBEAT, "the hub does not respond");
        }
    }

    /// Handles one message, unless a heartbeat is due first. Returns `true` for an acknowledgement.
    async fn receive(&mut self) -> bool {
        let Ok(frame) = timeout_at(self.sent_at + HEARTBEAT, self.connection.receive()).await else {
            return false;
        };
        match record::decode(&frame.expect("the hub keeps the connection")).expect("a valid message") {
            HubMessage::Grant { .. } | HubMessage::Changed { .. } => {
                let range = Some(KeyRange { after: None, through: None });
                self.send(&LeafMessage::Compare { cached: Vec::new(), range }).await;
            }
            HubMessage::Entries { entries, .. } => {
                let write = entries.first().and_then(|entry| entry.0.write.as_ref());
                self.untried = write.and_then(|write| Bundle::parse(write.0.value.to_raw().get()));
                self.needs_advice = true;
                self.send(&LeafMessage::Watch).await;
            }
            HubMessage::NewAdvice => self.needs_advice = true,
            HubMessage::Ack { mut advice, .. } => {
                self.advice = advice.pop().and_then(|advice| advice.0.spread);
                return true;
            }
            message => panic!("the hub has sent {message:?}"),
        }
        false
    }

    async fn send(&mut self, message: &LeafMessage) {
        self.connection.send(record::encode(message).into()).await.expect("the hub keeps the connection");
    }
}

async fn dial(file: &LeafFile, hub: usize) -> HubConnection {
    loop {
        match dial_hub(file, hub, &Connector::default()).await {
            Ok(connection) => return connection,
            Err(_) => sleep(POLL).await,
        }
    }
}

struct Fleet {
    hubs: [Process; 2],
    fixture: Fixture,
}

impl Fleet {
    fn deploy(&self, revision: &str, flags: &str) {
        TRIAL_COUNT.store(0, Ordering::Relaxed);
        let apply = "rumormill deploy apply shop/conf src --service shop --create --no-canaries --max-failures 2 --yes";
        let url = &self.hubs[0].url;
        let script = format!(
            "head -c 7200 /dev/urandom > src/conf; {apply} --revision {revision} {flags} --url {url}"
        );
        block_in_place(|| self.fixture.run(&script));
    }

    async fn wait_until(&self, is_done: impl Fn(&DeploymentView) -> bool) {
        let started = Instant::now();
        let client = client(&self.hubs[0]);
        loop {
            let view = client.get(&format!("deployments/{KEY}")).await.expect("an inventory");
            if is_done(&view) {
                return;
            }
            assert!(started.elapsed() < DEPLOYMENT_LIMIT, "{view:?}");
            sleep(POLL).await;
        }
    }

    async fn wait_until_confirmed(&self, count: usize) {
        self.wait_until(|view| {
            MachineView::count(view.machines.iter().filter(|machine| machine.is_confirmed)) == count
        })
        .await;
    }

    fn hub_cpu_s(&self) -> f64 {
        cpu_time(self.hubs[0].running.id()).expect("the hub runs").as_secs_f64()
    }

    /// `idle_load` is the part of a core that the idle hub uses.
    async fn measure_deployment(&self, revision: &str, flags: &str, online_count: usize, idle_load: f64) {
        let started = Instant::now();
        let cpu_before_s = self.hub_cpu_s();
        self.deploy(revision, flags);
        self.wait_until_confirmed(online_count).await;
        let seconds = started.elapsed().as_secs_f64();
        let cpu_s = self.hub_cpu_s() - cpu_before_s - idle_load * seconds;
        let peak_mb = memory_bytes(self.hubs[0].running.id(), "VmHWM:").expect("the hub runs") / 1_000_000;
        println!(
            "measured: {revision}: {online_count} leaves confirm in {seconds:.0} s, or {:.1} trials; a hub uses {cpu_s:.1} s of CPU \
             above idle, and its peak is {peak_mb} MB",
            seconds / TRIAL.as_secs_f64()
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "second tier"]
async fn good_bundle_reaches_all_leaves_and_a_bad_one_at_most_four() {
    let _turn = ONE_AT_A_TIME.lock().await;
    rlimit::raise_limit();
    let fixture = Fixture::new("admitted-leaves", "");
    fixture.run("mkdir .git src; rumormill keygen --fleet-key-file fleet.key");
    let first = start_node("hub1", &["--fleet-key-file", "fleet.key"], &fixture);
    let second = start_node("hub2", &["--fleet-key-file", "fleet.key", "--join", &first.url], &fixture);
    let fleet = Fleet { hubs: [first, second], fixture };
    fleet.deploy("first", "");
    let operator = client(&fleet.hubs[0]);
    let mut files =
        stream::iter(0..LEAVES).map(|number| enrol(number, &fleet.hubs, &operator)).buffer_unordered(16);
    let mut tasks = JoinSet::new();
    let mut leaves = Vec::new();
    while let Some(file) = files.next().await {
        leaves.push(tasks.spawn(Leaf::run(file, leaves.len() % fleet.hubs.len())));
        sleep(Duration::from_millis(3)).await;
    }
    fleet.wait_until_confirmed(LEAVES).await;

    let idle_time = HEARTBEAT.min(TRIAL * 2);
    let cpu_before_s = fleet.hub_cpu_s();
    sleep(idle_time).await;
    let idle_load = (fleet.hub_cpu_s() - cpu_before_s) / idle_time.as_secs_f64();
    let spread = format!("--spread {}s", TRIAL.as_secs() * 4);
    fleet.measure_deployment("timed", &spread, LEAVES, idle_load).await;
    fleet.measure_deployment("admitted", "", LEAVES, idle_load).await;

    for leaf in leaves.drain(..LEAVES / 3) {
        leaf.abort();
    }
    fleet.wait_until_confirmed(leaves.len()).await;
    fleet.measure_deployment("a-third-offline", "", leaves.len(), idle_load * 2.0 / 3.0).await;

    for revision in ["is-rejected", "kills-service", "kills-uplink"] {
        fleet.deploy(revision, "");
        let is_stalled =
            |view: &DeploymentView| view.admission.as_ref().is_some_and(|admission| admission.is_stalled);
        fleet.wait_until(|view| view.halt.is_some() || is_stalled(view)).await;
        // Any further admission would lead to a trial within this time.
        sleep(POLL * 6).await;
        let count = TRIAL_COUNT.load(Ordering::Relaxed);
        println!("measured: a bundle that {revision} runs on {count} leaves");
        assert!((2..=4).contains(&count), "{revision} has run on {count} leaves");
    }
}
