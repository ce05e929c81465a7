//! Connects the model to the simulated nodes of the demo, and compares its account of the past with the actions.

use super::labels::Severity;
use super::overview_tab::summary::groups;
use super::overview_tab::{recorded_incidents, timeline};
use super::sources::queries::{Demand, Outgoing};
use super::state::View;
use rumormill_api::causes::Group;
use rumormill_api::demo::{DOMAIN, PageMessage, ServerEvent, shop::bad_config};
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_core::{Duration, Instant};
use rumormill_demo::Server;

const START_US: u64 = 1_800_000_000_000_000;
const TICK_MS: u64 = 200;

pub(super) struct Dashboard {
    pub server: Server,
    pub view: View,
    pub demand: Demand<'static>,
    socket: u64,
    node: &'static str,
    start_us: u64,
    pub now_ms: u64,
    /// The response to the latest request.
    response: Option<ServerEvent>,
}

/// The ID of every HTTP request. Sockets have greater ones.
const REQUEST: u64 = 0;

impl Dashboard {
    pub(super) fn start(seed: u64) -> Self {
        let start_us = START_US + seed;
        let server = Server::new(Instant::from_micros(start_us));
        let mut dashboard = Self {
            server,
            view: View::default(),
            demand: Demand::default(),
            socket: REQUEST,
            node: "",
            start_us,
            now_ms: 0,
            response: None,
        };
        dashboard.connect("n1");
        dashboard
    }

    fn connect(&mut self, node: &'static str) {
        self.server.handle(self.socket, PageMessage::Close);
        self.view.interrupt();
        self.socket += 1;
        self.node = node;
        self.server.handle(self.socket, PageMessage::Open { host: format!("{node}{DOMAIN}") });
        self.wait(2);
    }

    fn now_us(&self) -> u64 {
        self.start_us + self.now_ms * 1_000
    }

    pub(super) fn tick(&mut self) {
        self.now_ms += TICK_MS;
        self.server.advance(Duration::from_millis(TICK_MS));
        for (id, event) in self.server.take_events() {
            match event {
                _ if id == REQUEST => self.response = Some(event),
                ServerEvent::Text(text) if id == self.socket => self.receive(&text),
                _ => {}
            }
        }
        for query in self.view.due_queries(self.demand, self.now_ms) {
            self.send(&query);
        }
    }

    pub(super) fn send(&mut self, request: &Outgoing) {
        self.server.handle(self.socket, PageMessage::Text(serde_json::to_string(request).unwrap()));
    }

    fn receive(&mut self, text: &str) {
        self.view.apply(serde_json::from_str(text).unwrap(), self.now_ms);
    }

    pub(super) fn wait(&mut self, seconds: u64) {
        for _ in 0..seconds * 1_000 / TICK_MS {
            self.tick();
        }
    }

    fn request(&mut self, method: &str, route: &str) -> String {
        self.try_request(method, route).unwrap_or_else(|failure| panic!("{route}: {failure:?}"))
    }

    pub(super) fn try_request(&mut self, method: &str, route: &str) -> Result<String, ServerEvent> {
        let host = format!("{}{DOMAIN}", self.node);
        let request =
            PageMessage::Request { host, method: method.into(), route: route.into(), body: "{}".into() };
        self.server.handle(REQUEST, request);
        for _ in 0..200 {
            self.tick();
            match self.response.take() {
                Some(ServerEvent::Text(body)) => return Ok(body),
                Some(failure) => return Err(failure),
                None => {}
            }
        }
        panic!("{route} has no response");
    }

    pub(super) fn perform(&mut self, action: &str) {
        self.request("POST", &format!("demo/{action}"));
    }
}

const ACTIONS: [&str; 5] = ["push", "roll-out", "split", "crash", "reset"];

const CONTAINED: &str = "shop was failing: 1 instance";
const PARTITION: &str = "Partition: 3 nodes and 2 nodes";
const CRASH: &str = "4 nodes unreachable, which affected shop";

/// Maximum time from an action to the start of its incident, in microseconds.
const DETECTION_US: u64 = 5_000_000;

/// The faults that the actions have caused, according to their descriptions alone.
#[derive(Default)]
struct Faults {
    has_bad_value: bool,
    is_split: bool,
    has_crashed: bool,
    /// The title of each incident, and the time of the action that caused it.
    incidents: Vec<(&'static str, u64)>,
}

impl Faults {
    fn apply(&mut self, action: &str, now_us: u64) {
        if matches!(action, "reset" | "roll-out") || (action == "split" && self.has_crashed) {
            *self = Self { incidents: std::mem::take(&mut self.incidents), ..Self::default() };
        }
        let title = match action {
            "push" if self.has_bad_value => return,
            "push" if self.has_crashed => "shop was down: 1 instance",
            "push" if self.is_split => "shop was down: 3 instances on one side of a partition",
            "push" => "shop was down: 5 instances",
            "roll-out" => CONTAINED,
            "split" if !self.is_split => PARTITION,
            "crash" if !self.has_crashed => CRASH,
            _ => return,
        };
        self.has_bad_value |= action == "push";
        self.is_split |= action == "split";
        self.has_crashed |= action == "crash";
        match self.incidents.last_mut() {
            // The records that could prove the partition are lost in the crash.
            Some((last @ PARTITION, _)) if title == CRASH && self.is_split => *last = CRASH,
            _ => self.incidents.push((title, now_us)),
        }
    }
}

/// Performs the actions and a reset, and checks the resolved incidents, the timeline and the recording.
fn check(actions: &[&str], pause_s: u64, seed: u64) {
    println!("{actions:?}, with pauses of {pause_s} s");
    let mut dashboard = Dashboard::start(seed);
    let mut faults = Faults::default();
    for action in actions {
        faults.apply(action, dashboard.now_us());
        dashboard.perform(action);
        dashboard.wait(pause_s);
    }
    dashboard.perform("reset");
    let repaired_us = dashboard.now_us();
    dashboard.wait(14);

    let mut groups = groups(&dashboard.view);
    let lanes = timeline::lanes(&dashboard.view, &groups, dashboard.now_us());
    let recorded = recorded_incidents::since(&dashboard.view, dashboard.start_us).unwrap();
    groups.reverse();
    let titles: Vec<&str> = groups.iter().map(|group| group.title.as_str()).collect();
    assert_eq!(titles, faults.incidents.iter().map(|(title, _)| *title).collect::<Vec<_>>());
    assert_eq!(recorded.len(), groups.len());
    for (group, (title, caused_us)) in groups.iter().zip(&faults.incidents) {
        let since_us = group.since_us.unwrap();
        let until_us = group.until_us.unwrap();
        assert!((*caused_us..caused_us + DETECTION_US).contains(&since_us), "{title}");
        assert!(until_us <= repaired_us, "{title}");
        let is_about_shop = title.starts_with("shop");
        if is_about_shop {
            assert_eq!(group.peak, if *title == CONTAINED { Severity::Warning } else { Severity::Critical });
        }
        let lane =
            lanes.iter().find(|lane| lane.name == if is_about_shop { "shop" } else { "Nodes" }).unwrap();
        let bars = lane.bars.iter().filter(|bar| bar.since_us < until_us && bar.until_us > since_us);
        assert_eq!(bars.map(|bar| bar.severity).min(), Some(group.peak), "{title}");
        assert!(recorded.iter().any(|incident| incident.text.starts_with(title)), "{title}");
    }
    for bar in lanes.iter().flat_map(|lane| &lane.bars) {
        let is_listed =
            |group: &Group| Some(bar.until_us) > group.since_us && Some(bar.since_us) < group.until_us;
        assert!(groups.iter().any(is_listed), "{bar:?}");
    }
}

#[test]
fn past_agrees_with_each_action() {
    for (seed, action) in (0..).zip(ACTIONS) {
        for pause_s in [4, 12, 40] {
            check(&[action], pause_s, seed);
        }
    }
}

#[test]
fn past_agrees_with_each_pair_of_actions() {
    let mut seed = 0;
    for pause_s in [4, 12, 40] {
        for first in ACTIONS {
            for second in ACTIONS {
                let pause_min_s = match [first, second] {
                    // The same failure twice within ten seconds is listed once, as flapping.
                    ["roll-out", "roll-out"] => 20,
                    // A direct write during the canary's failure would continue that incident.
                    ["roll-out", "push"] => 8,
                    _ => 0,
                };
                seed += 1;
                check(&[first, second], pause_s.max(pause_min_s), seed);
            }
        }
    }
}

#[test]
fn far_side_of_a_split_lists_only_its_own_writes() {
    let mut dashboard = Dashboard::start(0);
    dashboard.perform("split");
    dashboard.wait(5);
    for (node, expected) in [("n1", "split/n1"), ("n4", "split/n4")] {
        dashboard.connect(node);
        let writes = dashboard.view.events.newest(usize::MAX, &|row| row.subject.starts_with("split/"));
        assert_eq!(writes.iter().map(|row| &row.subject).collect::<Vec<_>>(), [expected]);
    }
}

#[test]
fn failed_rollout_keeps_its_value() {
    let mut dashboard = Dashboard::start(0);
    dashboard.perform("roll-out");
    dashboard.wait(60);
    let rollout: RolloutView =
        serde_json::from_str(&dashboard.request("GET", "rollouts/shop%2Fconfig")).unwrap();
    assert_eq!(rollout.state, RolloutState::Failed);
    assert_eq!(rollout.value, None);
    assert_eq!(rollout.failed_value, Some(bad_config().into()));
}
