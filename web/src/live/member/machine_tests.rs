//! Tests this tab's member against a node's engine, over in-memory links.

use super::*;
use crate::live::fixtures::id;
use rumormill_api::room::{PhoneNumber, Rumor};
use rumormill_core::{Generation, Tuning};
use std::collections::BTreeMap;

/// A node and a tab that share a simulated clock.
struct Pair {
    node: Engine<Store>,
    tab: Machine,
    now: Instant,
    /// Maps each of the tab's link IDs to the node's ID for the same link.
    links: BTreeMap<LinkId, LinkId>,
    is_cut: bool,
    reports: Vec<Report>,
}

impl Pair {
    fn new() -> Self {
        let now = Instant::from_micros(1_000_000_000);
        let mut config = EngineConfig::new("c", id("n1"));
        config.address = Some(Address::new("ws://n1/gossip").unwrap());
        let node = Engine::new(config, Store::new(id("n1"), Generation(1)), 7, now).unwrap();
        Self { node, tab: Machine::default(), now, links: BTreeMap::new(), is_cut: false, reports: vec![] }
    }

    fn send(&mut self, instruction: Instruction) {
        let bytes = postcard::to_vec(&instruction).unwrap();
        self.tab.handle(MachineInput::Message(bytes), self.now);
        self.settle();
    }

    fn join(&mut self, cluster: &str, name: &str) {
        let at = vec!["ws://n1/gossip#10.0.0.1".to_owned()];
        let cluster = cluster.to_owned();
        let badge = format!("{name}.proof");
        let join = Join { cluster, badge, seed_urls: at, tuning: Tuning::default(), tokens: Vec::new() };
        self.send(Instruction::Join(Box::new(join)));
    }

    fn settle(&mut self) {
        loop {
            let mut is_quiet = true;
            while let Some(action) = self.tab.poll() {
                is_quiet = false;
                self.do_for_tab(action);
            }
            while let Some(output) = self.node.poll() {
                is_quiet = false;
                self.do_for_node(output);
            }
            if is_quiet {
                return;
            }
        }
    }

    fn do_for_tab(&mut self, action: Action) {
        match action {
            Action::Report(bytes) => self.reports.push(postcard::from_bytes(&bytes).unwrap()),
            Action::Dial(link, url, _) if self.is_cut || url != "ws://n1/gossip" => {
                let reason = String::new();
                self.tab.handle(MachineInput::Closed { link, code: 1006, reason }, self.now);
            }
            Action::Dial(link, _, shown) => {
                assert_eq!(shown, ["tab-1.proof"]);
                let other = LinkId::Accepted(self.links.len() as u64 + 1);
                self.links.insert(link, other);
                self.tab.handle(MachineInput::Opened(link), self.now);
                self.node.handle(Input::LinkUp { link: other, codec: Codec::Postcard }, self.now);
            }
            Action::Send(link, frame) => {
                self.tab.handle(MachineInput::Sent(link), self.now);
                if let Some(&other) = self.links.get(&link) {
                    self.node.handle(Input::Received { link: other, frame: frame.into() }, self.now);
                }
            }
            Action::Close(link, refusal) => {
                if let Some(other) = self.links.remove(&link) {
                    self.node.handle(Input::LinkClosed { link: other, refusal }, self.now);
                }
            }
        }
    }

    fn do_for_node(&mut self, output: Output) {
        let of = |links: &BTreeMap<LinkId, LinkId>, wanted| {
            links.iter().find(|(_, other)| **other == wanted).map(|(link, _)| *link)
        };
        match output {
            Output::Send { link, frame } => {
                self.node.handle(Input::Sent { link }, self.now);
                if let Some(link) = of(&self.links, link) {
                    self.tab.handle(MachineInput::Frame(link, frame.to_vec()), self.now);
                }
            }
            Output::Close { link, refusal } => {
                if let Some(link) = of(&self.links, link) {
                    self.links.remove(&link);
                    let code = refusal.code.number();
                    let reason = refusal.reason.into_owned();
                    self.tab.handle(MachineInput::Closed { link, code, reason }, self.now);
                }
            }
            Output::Dial { link, .. } => {
                self.node.handle(Input::LinkDown { link, reason: "no".into() }, self.now);
            }
            _ => {}
        }
    }

    /// Advances the clock by `seconds`, firing the timers of both the node and the tab.
    fn pass(&mut self, seconds: u64) {
        let end = self.now + micros(seconds * 1_000_000);
        loop {
            let next = [self.node.deadline(), self.tab.deadline()].into_iter().flatten().min();
            match next.filter(|next| *next < end) {
                Some(next) => self.now = next.max(self.now),
                None => break,
            }
            self.node.handle(Input::Timeout, self.now);
            self.tab.handle(MachineInput::Timeout, self.now);
            self.settle();
        }
        self.now = end;
    }

    /// Simulates closing the tab: its links break, and its member stops.
    fn close_tab(&mut self) {
        self.tab = Machine::default();
        for (_, link) in mem::take(&mut self.links) {
            self.node.handle(Input::LinkDown { link, reason: "gone".into() }, self.now);
        }
    }

    fn member(&self) -> &MemberStatus {
        let last = self.reports.iter().rev().find_map(|report| match report {
            Report::Status(status) => Some(status),
            _ => None,
        });
        last.expect("the member should have reported its status")
    }

    fn status(&self, name: &str) -> Option<Status> {
        self.node.members().status(&id(name))
    }
}

#[test]
fn write_to_a_reserved_key_fails() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    pair.pass(2);
    for change in [Change::Set("1".to_owned(), None), Change::Increment(1), Change::Delete] {
        pair.reports.clear();
        pair.send(Instruction::Write { id: 1, key: "rumormill:x".to_owned(), change });
        let is_refusal = |report: &Report| matches!(report, Report::Wrote { outcome: Err(why), .. } if why.contains("reserved"));
        assert!(pair.reports.iter().any(is_refusal), "{:?}", pair.reports);
    }
}

#[test]
fn tab_joins_and_its_writes_replicate() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    pair.pass(2);
    assert_eq!(pair.status("tab-1"), Some(Status::Alive));
    let status = pair.member();
    assert_eq!((status.status, status.host.as_ref(), status.active), (Status::Alive, Some(&id("n1")), 2));

    let write = |id, key: &str, change| Instruction::Write { id, key: key.to_owned(), change };
    pair.send(write(1, "color", Change::Set("\"teal\"".to_owned(), None)));
    pair.send(write(2, "visits", Change::Increment(3)));
    pair.send(write(3, "tags", Change::Add("1".to_owned())));
    pair.pass(1);
    let key = |key: &str| Key::new(key).unwrap();
    assert_eq!(pair.node.state().register(&key("color")).map(Value::to_json), Some("teal".into()));
    assert_eq!(pair.node.state().counter(&key("visits")), Some(3));
    let result = |kind, text: &str| {
        Ok(WriteResult { changed: true, current: Some(CurrentValue { kind, json: text.to_owned() }) })
    };
    for (id, outcome) in [
        (1, result(Kind::Register, "\"teal\"")),
        (2, result(Kind::Counter, "3")),
        (3, result(Kind::Set, "[1]")),
    ] {
        assert!(pair.reports.contains(&Report::Wrote { id, outcome }), "{:#?}", pair.reports);
    }
    assert_eq!(pair.member().store, pair.node.state().version().hash.0);
    pair.send(write(4, "color", Change::Set("1".to_owned(), Some(2_000))));
    pair.pass(4);
    assert!(pair.node.state().register(&key("color")).is_none(), "the value has expired");
}

#[test]
fn invalid_writes_are_rejected_and_the_member_keeps_running() {
    let mut pair = Pair::new();
    let refused = |pair: &Pair, wanted: u64| {
        pair.reports
            .iter()
            .any(|report| matches!(report, Report::Wrote { id, outcome: Err(_) } if *id == wanted))
    };
    let write = |id, key: &str, change| Instruction::Write { id, key: key.to_owned(), change };
    pair.send(write(1, "k", Change::Increment(1)));
    assert!(refused(&pair, 1), "a write before joining is rejected");
    pair.join("c", "tab-1");
    pair.send(write(2, "", Change::Increment(1)));
    pair.send(write(3, "k", Change::Set("{".to_owned(), None)));
    pair.send(write(4, "k", Change::Set("1".to_owned(), None)));
    pair.send(write(5, "k", Change::Increment(1)));
    assert_eq!([2, 3, 4, 5].map(|id| refused(&pair, id)), [true, true, false, true]);
    pair.tab.handle(MachineInput::Message(vec![250]), pair.now);
    pair.settle();
    assert!(matches!(pair.reports.iter().rev().nth(1), Some(Report::Failed(_))));
    assert_eq!(pair.member().status, Status::Alive);
}

#[test]
fn tab_that_leaves_or_closes_is_marked_as_left_and_can_rejoin() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    pair.pass(2);
    pair.send(Instruction::Leave);
    pair.pass(4);
    assert_eq!(pair.status("tab-1"), Some(Status::Left));
    assert_eq!(pair.member().end, Some(End::Left));

    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    pair.pass(2);
    pair.close_tab();
    pair.settle();
    assert_eq!(pair.status("tab-1"), Some(Status::Suspect), "the closed link is noticed immediately");
    pair.pass(60);
    assert_eq!(pair.status("tab-1"), Some(Status::Left), "a closed tab is marked as left rather than down");
    // Reloading the page rejoins with the same name and a newer generation.
    pair.join("c", "tab-1");
    pair.pass(3);
    assert_eq!(pair.status("tab-1"), Some(Status::Alive));
}

#[test]
fn cluster_name_mismatch_is_reported() {
    let mut pair = Pair::new();
    pair.join("elsewhere", "tab-1");
    pair.pass(1);
    let status = pair.member();
    assert_eq!((status.status, status.linked.len()), (Status::Joining, 0));
    assert!(status.error.as_ref().is_some_and(|text| text.contains("cluster")), "{status:?}");
}

#[test]
fn member_stops_when_its_name_is_rejected() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    let link = *pair.links.keys().next().unwrap();
    let code = CloseCode::NameTaken.number();
    let reason = "not yours".to_owned();
    pair.tab.handle(MachineInput::Closed { link, code, reason }, pair.now);
    pair.settle();
    let status = pair.member();
    assert_eq!(status.end, Some(End::NameTaken));
    assert_eq!(status.error.as_deref(), Some("not yours"));
}

#[test]
fn member_reports_a_lost_host_and_reconnects() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    pair.pass(2);
    pair.is_cut = true;
    for link in mem::take(&mut pair.links).into_keys() {
        let closed = MachineInput::Closed { link, code: 1006, reason: String::new() };
        pair.tab.handle(closed, pair.now);
    }
    pair.pass(3);
    assert!(pair.member().error.is_some());
    assert!(pair.member().host.is_none());
    pair.is_cut = false;
    pair.pass(40);
    assert_eq!(pair.member().host, Some(id("n1")));
    assert_eq!(pair.status("tab-1"), Some(Status::Alive));
}

#[test]
fn text_frame_closes_the_link() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    pair.pass(1);
    let link = *pair.links.keys().next().unwrap();
    pair.tab.handle(MachineInput::TextFrame(link), pair.now);
    let closed = std::iter::from_fn(|| pair.tab.poll()).any(
        |action| matches!(action, Action::Close(at, refusal) if at == link && refusal.code == CloseCode::Malformed),
    );
    assert!(closed);
}

#[test]
fn reserved_keys_are_replicated_but_not_shown() {
    let mut pair = Pair::new();
    pair.join("c", "tab-1");
    for key in ["color", "rumormill:rollout:plan:color"] {
        pair.node.set(&Key::new(key).unwrap(), Value::Json("1".into()), None, pair.now).unwrap();
        pair.pass(3);
    }
    let status = pair.member();
    assert_eq!(status.store, pair.node.state().version().hash.0);
    assert_eq!(status.keys, 1);
}

#[test]
fn rumor_is_reported_with_its_write_and_sender_despite_other_writes() {
    let mut pair = Pair::new();
    let rumor = Rumor { text: 1, phone: PhoneNumber(4), nonce: 7 };
    let text = serde_json::to_string(&rumor).unwrap();
    for key in [RUMOR_KEY, "z"] {
        pair.node.set(&Key::new(key).unwrap(), Value::Json(text.as_str().into()), None, pair.now).unwrap();
    }
    pair.join("c", "tab-1");
    pair.pass(3);
    let write = WriteId { writer: pair.node.state().writer().clone(), sequence: 1 };
    assert_eq!(pair.member().arrival, Some(Arrival { write, from: Some(id("n1")), rumor: Some(rumor) }));

    pair.send(Instruction::Write { id: 1, key: RUMOR_KEY.into(), change: Change::Set("1".into(), None) });
    let own = pair.member().arrival.clone().unwrap();
    assert_eq!((own.write.writer.node, own.from, own.rumor), (id("tab-1"), None, None));

    pair.node.delete(&Key::new(RUMOR_KEY).unwrap(), pair.now);
    pair.pass(3);
    assert_eq!(pair.member().arrival, None);
}
