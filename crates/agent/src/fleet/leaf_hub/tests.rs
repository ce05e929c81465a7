//! A hub with leaves that send anything.

use super::protocol::*;
use super::registers::update_leaf_table;
use super::{HubContext, HubOutput, LeafHub, LeafRefusal, SessionId};
use crate::fleet::chunks::{ChunkHash, chunk_key};
use crate::fleet::deploy::inventory::Inventory;
use crate::fleet::deploy::leaf_table::LeafTable;
use crate::fleet::incidents::DeploymentIncidents;
use crate::keys::fleet::bundle::Bundle;
use crate::keys::fleet::leaves::{Grant, LeafIdentity};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use rumormill_api::access::Scope;
use rumormill_api::incidents::DeploymentIncident;
use rumormill_api::inventory::{MachineHealth, MachineState, MachineView};
use rumormill_api::leaves::LeafGrant;
use rumormill_api::reports::{InstalledKey, MachineReport};
use rumormill_core::record::{self, Record};
use rumormill_core::store::{Key, Value};
use rumormill_core::{
    Address, Duration, Engine, EngineConfig, Event, Generation, Input, Instant, NodeId, Output, Store,
};
use std::collections::BTreeSet;

/// Occurs in every value and chunk that the leaf may not read.
const SECRET: &str = "s3cret";

const OWN_KEYS: [&str; 2] = ["shop/a", "shop/conf"];

const OTHER_KEYS: [&str; 5] = ["a", "shop", "shop0", "till/conf", "rumormill:revoked:AAAAAAAAAAA"];

const CHUNK: [u8; 32] = [1; 32];

const MANIFEST: [u8; 32] = [2; 32];

/// A chunk that no manifest lists.
const EARLIER_CHUNK: [u8; 32] = [3; 32];

struct TestHub {
    engine: Engine<Store>,
    leaf_table: LeafTable,
    hub: LeafHub,
    changed_keys: BTreeSet<String>,
    now: Instant,
}

impl TestHub {
    fn new() -> Self {
        let id = NodeId::new("hub").expect("a valid name");
        let address = Address::new("ws://127.0.0.1:1/gossip").ok();
        let mut config = EngineConfig::new("test", id.clone());
        config.address = address;
        let now = Instant::from_micros(1_000_000);
        let mut engine =
            Engine::new(config, Store::new(id, Generation(1)), 1, now).expect("a valid configuration");
        // A node without seeds becomes synced after a short wait.
        let now = now + Duration::from_secs(5);
        engine.handle(Input::Timeout, now);
        for (names, content) in [(&OWN_KEYS[..], "visible"), (&OTHER_KEYS[..], SECRET)] {
            for name in names {
                engine.set(&key(name), large_bundle(content), None, now).expect("a register");
                for (hash, bytes) in
                    [(MANIFEST, &CHUNK[..]), (CHUNK, content.as_bytes()), (EARLIER_CHUNK, SECRET.as_bytes())]
                {
                    let register = chunk_key(&key(name), ChunkHash(hash)).expect("a short key");
                    engine
                        .set(&register, Value::bytes(bytes).expect("a small value"), None, now)
                        .expect("a register");
                }
            }
        }
        Self {
            engine,
            leaf_table: LeafTable::default(),
            hub: LeafHub::default(),
            changed_keys: BTreeSet::new(),
            now,
        }
    }

    fn connect(&mut self, name: &str, prefix: &str) -> SessionId {
        let mut grant = LeafGrant::default();
        grant.prefixes = vec![prefix.to_owned()];
        grant.services = vec!["shop".to_owned()];
        identity(name).write_grant(&Grant::new(grant).expect("a valid grant"), &mut self.engine, self.now);
        self.handle_events();
        let session =
            self.hub.open(identity(name), &record::encode(&LeafMessage::Hello), &self.engine, self.now);
        self.hub.outputs.clear();
        self.changed_keys.clear();
        session.expect("the leaf is admitted")
    }

    /// Returns the pause that the hub requires.
    fn receive(&mut self, session: SessionId, frame: &[u8]) -> Duration {
        let context =
            HubContext { engine: &mut self.engine, leaf_table: &mut self.leaf_table, history: None };
        let pause = self.hub.handle_frame(session, frame, context, self.now);
        self.handle_events();
        pause
    }

    fn handle_events(&mut self) {
        while let Some(output) = self.engine.poll() {
            if let Output::Event(Event::Changed { key, .. }) = output {
                update_leaf_table(&key, &mut self.leaf_table, self.engine.state());
                self.hub.on_key_changed(&key, &mut self.engine, self.now);
                self.changed_keys.insert(key.to_string());
            }
        }
    }

    fn responses(&mut self) -> Vec<HubMessage> {
        let mut responses = Vec::new();
        for output in self.hub.outputs.drain(..) {
            let HubOutput::Send { frame, .. } = output else { continue };
            assert!(frame.len() <= HUB_MESSAGE_BYTES_MAX);
            assert!(!String::from_utf8_lossy(&frame).contains(SECRET), "S1: the hub has sent {frame:?}");
            responses.push(record::decode(&frame).expect("a valid message"));
        }
        responses
    }

    fn machines(&self, name: &str) -> Vec<MachineView> {
        Inventory::read(&self.engine, &self.leaf_table).deployment(&key(name)).machines
    }

    /// Connects a leaf that reports a shared key and one of its own.
    fn connect_with_health(&mut self, name: &str, health: MachineHealth) -> SessionId {
        let session = self.connect(name, "shop/");
        let reports = ["shop/conf", &format!("shop/{name}")].map(|key| {
            let Record(healthy) = report("shop", key, MachineState::Pending);
            Record(LeafReport::new(healthy.report.0, Some(health)))
        });
        self.receive(session, &status(reports.into()));
        session
    }

    fn incidents(&self) -> Vec<DeploymentIncident> {
        let mut incidents = DeploymentIncidents::default();
        incidents.refresh(&self.engine, &self.leaf_table, self.now);
        incidents.report()
    }

    /// Checks that the frames of one leaf read, write and report nothing outside its grant.
    fn check_frames(frames: &[Vec<u8>]) {
        let mut hub = Self::new();
        let neighbour = hub.connect("till", "till/");
        hub.receive(neighbour, &status(vec![report("shop", "till/conf", MachineState::Current)]));
        let reported = hub.machines("till/conf");
        assert_eq!(reported.len(), 1);
        let session = hub.connect("shop", "shop/");
        for frame in frames {
            hub.receive(session, frame);
            for response in hub.responses() {
                let HubMessage::Entries { entries, through, .. } = response else { continue };
                for key in entries.iter().map(|entry| &entry.0.key).chain(&through) {
                    assert!(key.as_str().starts_with("shop/"), "S1: the hub has named {key}");
                }
            }
        }
        hub.changed_keys.remove("rumormill:rollout:leaf:state:shop");
        assert_eq!(hub.changed_keys, BTreeSet::new());
        assert_eq!(hub.machines("till/conf"), reported);
        for name in OWN_KEYS {
            for machine in hub.machines(name) {
                assert_eq!((machine.node.as_str(), machine.service.as_str()), ("shop", "shop"));
            }
        }
    }
}

fn large_bundle(revision: &str) -> Value {
    let bundle = serde_json::json!({
        "bundle": 3, "revision": revision, "service": "shop", "created_us": 0, "soak_ms": 0, "warm_up_ms": 0, "spread_ms": 0,
        "unchecked": false, "force": false, "digest": "", "archive": ChunkHash(MANIFEST).to_string(),
    });
    Value::json(&bundle).expect("a small value")
}

fn key(text: &str) -> Key {
    Key::new(text).expect("a valid key")
}

fn identity(name: &str) -> LeafIdentity {
    LeafIdentity { name: NodeId::new(name).expect("a valid name"), id: 1 }
}

fn report(service: &str, key: &str, state: MachineState) -> Record<LeafReport> {
    let mut report = MachineReport::default();
    report.service = service.to_owned();
    report.path = "/etc/shop".to_owned();
    report.state = state;
    report.keys.push(InstalledKey { key: key.to_owned(), version: None, revision: None });
    Record(LeafReport::new(report, Some(MachineHealth::Up)))
}

fn status(reports: Vec<Record<LeafReport>>) -> Vec<u8> {
    record::encode(&LeafMessage::Status { reports: Some(reports) })
}

fn any_key() -> impl Strategy<Value = Key> {
    let chunk = chunk_key(&key("till/conf"), ChunkHash(CHUNK)).expect("a short key");
    let names = OWN_KEYS.into_iter().chain(OTHER_KEYS).chain([
        "rumormill:rollout:leaf:state:till",
        "shop/missing",
        "z",
    ]);
    select(names.map(key).chain([chunk]).collect::<Vec<_>>())
}

fn any_frame() -> impl Strategy<Value = Vec<u8>> {
    let cached =
        (any_key(), any::<bool>()).prop_map(|(key, is_present)| CachedKey { key, write: None, is_present });
    let range = (proptest::option::of(any_key()), proptest::option::of(any_key()))
        .prop_map(|(after, through)| KeyRange { after, through });
    let states = select(&[MachineState::Current, MachineState::Rejected]);
    let any_report = (select(&["shop", "till"]), any_key(), states)
        .prop_map(|(service, key, state)| report(service, key.as_str(), state));
    let message = prop_oneof![
        Just(LeafMessage::Watch),
        (vec(cached, 0..6), proptest::option::of(range))
            .prop_map(|(cached, range)| LeafMessage::Compare { cached, range }),
        any_key().prop_map(|key| LeafMessage::Chunks { key, hashes: vec![CHUNK] }),
        vec(any_report, 0..4).prop_map(|reports| LeafMessage::Status { reports: Some(reports) }),
    ];
    message.prop_map(|message| record::encode(&message))
}

proptest! {
    #[test]
    fn valid_messages_stay_within_the_grant(frames in vec(any_frame(), 1..8)) {
        TestHub::check_frames(&frames);
    }

    #[test]
    fn damaged_messages_stay_within_the_grant(
        mut frame in any_frame(),
        edits in vec(any::<(usize, u8)>(), 1..4),
        cut_bytes in 0..3_usize,
    ) {
        for (position, byte) in edits {
            let position = position % frame.len();
            frame[position] = byte;
        }
        frame.truncate(frame.len().saturating_sub(cut_bytes));
        TestHub::check_frames(&[frame]);
    }

    #[test]
    fn random_bytes_stay_within_the_grant(kind in 0..6_u8, bytes in vec(any::<u8>(), 0..200)) {
        TestHub::check_frames(&[[&[kind], &bytes[..]].concat()]);
    }
}

#[test]
fn leaf_receives_its_own_values_and_chunks() {
    let mut hub = TestHub::new();
    let session = hub.connect("shop", "shop/");
    let range = Some(KeyRange { after: None, through: None });
    hub.receive(session, &record::encode(&LeafMessage::Compare { cached: Vec::new(), range }));
    hub.receive(
        session,
        &record::encode(&LeafMessage::Chunks { key: key("shop/conf"), hashes: vec![CHUNK, EARLIER_CHUNK] }),
    );
    let [HubMessage::Entries { entries, .. }, HubMessage::Chunks { chunks }] = &hub.responses()[..] else {
        panic!("the hub has sent other responses");
    };
    assert_eq!(entries.iter().map(|entry| entry.0.key.as_str()).collect::<Vec<_>>(), OWN_KEYS);
    assert_eq!(chunks, &[Value::bytes(b"visible").ok(), None]);
}

#[test]
fn oversized_messages_close_the_connection() {
    let one_report = report("shop", "shop/conf", MachineState::Current);
    let many_hashes =
        LeafMessage::Chunks { key: key("shop/conf"), hashes: vec![CHUNK; REQUEST_ITEMS_MAX + 1] };
    for frame in [
        status(vec![one_report; REPORTS_MAX + 1]),
        record::encode(&many_hashes),
        vec![2; LEAF_MESSAGE_BYTES_MAX + 1],
    ] {
        let mut hub = TestHub::new();
        let session = hub.connect("shop", "shop/");
        hub.receive(session, &frame);
        assert_eq!(
            hub.responses(),
            [HubMessage::Refused { reason: LeafRefusal::InvalidMessage.to_string() }]
        );
        assert_eq!(hub.hub.leaf_count(), 0);
    }
}

#[test]
fn flood_of_reports_is_throttled_across_connections() {
    let mut hub = TestHub::new();
    let session = hub.connect("shop", "shop/");
    let started = hub.now;
    for _ in 0..1_000 {
        let pause = hub.receive(session, &status(Vec::new()));
        hub.now = hub.now + pause;
    }
    assert_eq!(hub.now.since(started), Duration::from_secs(220));
    assert_eq!(hub.hub.admit(&identity("shop"), &hub.engine, hub.now), Ok(()));
    assert_eq!(hub.hub.admit(&identity("shop"), &hub.engine, hub.now), Err(LeafRefusal::TooFast));
    hub.connect("till", "till/");
    assert_eq!(hub.hub.admit(&identity("till"), &hub.engine, hub.now), Ok(()));
}

#[test]
fn large_fleet_is_summarised_and_only_concerned_leaves_are_notified() {
    let mut hub = TestHub::new();
    for number in 0..1_000 {
        let prefix = if number == 0 { "till/" } else { "shop/" };
        let session = hub.connect(&format!("leaf-{number}"), prefix);
        let state = if number == 999 { MachineState::Modified } else { MachineState::Pending };
        hub.receive(session, &status(vec![report("shop", "shop/conf", state)]));
        hub.receive(session, &record::encode(&LeafMessage::Watch));
    }
    let machines = hub.machines("shop/conf");
    assert!(machines.len() <= 200, "{} machines are listed", machines.len());
    assert_eq!(MachineView::count(&machines), 999);
    assert!(machines.iter().any(|machine| machine.node == "leaf-999" && machine.is_drift));

    hub.responses();
    hub.engine.delete(&key("till/conf"), hub.now);
    hub.handle_events();
    hub.hub.notify(hub.now);
    assert_eq!(hub.responses(), [HubMessage::Changed { keys: Some(vec![key("till/conf")]) }]);
    assert_eq!(hub.hub.deadline(), None);
}

#[test]
fn failing_leaves_are_one_incident_whatever_keys_they_use() {
    let mut hub = TestHub::new();
    for number in 0..300 {
        hub.connect_with_health(&format!("leaf-{number}"), MachineHealth::Down);
    }
    let [outage] = &hub.incidents()[..] else { panic!("{:?}", hub.incidents()) };
    assert_eq!(outage.title, "shop is down on 300 of 300 online leaves");
    assert!(outage.detail.ends_with(" and 295 more"), "{}", outage.detail);
    assert!(outage.is_critical);

    hub.connect_with_health("leaf-0", MachineHealth::Up);
    assert_eq!(hub.incidents()[0].title, "shop is failing on 299 of 300 online leaves");
    assert!(!hub.incidents()[0].is_critical);
    assert_eq!(Inventory::read(&hub.engine, &hub.leaf_table).failing_machine_count(), 299);
}

#[test]
fn leaf_is_an_incident_only_while_it_is_online_and_fails_outside_maintenance() {
    for (health, count) in [
        (MachineHealth::Up, 0),
        (MachineHealth::Maintenance, 0),
        (MachineHealth::Degraded, 1),
        (MachineHealth::Down, 1),
        (MachineHealth::Unknown, 1),
    ] {
        let mut hub = TestHub::new();
        let session = hub.connect_with_health("till", health);
        assert_eq!(hub.incidents().len(), count, "{health:?}");
        assert_eq!(hub.machines("shop/conf")[0].health, Some(health));
        hub.hub.close(session, None, &mut hub.engine, hub.now);
        hub.handle_events();
        assert_eq!(hub.incidents(), []);
    }
}

#[test]
fn health_is_compatible_with_other_versions() {
    let report = Record(MachineReport::default());
    let decode = |bytes: Vec<u8>| record::decode::<LeafReport>(&bytes).expect("a valid report").health();
    assert_eq!(decode(record::encode(&(&report, None::<bool>))), None);
    assert_eq!(decode(record::encode(&(&report, Some(true)))), Some(MachineHealth::Up));
    assert_eq!(decode(record::encode(&(&report, Some(false)))), Some(MachineHealth::Down));
    assert_eq!(decode(record::encode(&(&report, Some(false), Some(9_u8)))), Some(MachineHealth::Unknown));

    let sent = record::encode(&LeafReport::new(MachineReport::default(), Some(MachineHealth::Maintenance)));
    assert_eq!(record::decode(&sent), Ok((report, Some(false))));
}

#[test]
fn past_rejections_and_missing_values_do_not_hide_drift() {
    let mut hub = TestHub::new();
    for number in 100..400 {
        let name = format!("shop/{number}");
        let session = hub.connect(&format!("leaf-{number}"), &name);
        let state = if number < 250 { MachineState::Current } else { MachineState::Modified };
        let mut report = report("shop", &name, state);
        report.0.report.0.rejected_version = Some("1".to_owned());
        hub.receive(session, &status(vec![report]));
        if number < 250 || number == 399 {
            let value = Value::bytes(b"files").expect("a small value");
            hub.engine.set(&key(&name), value, None, hub.now).expect("a register");
            hub.handle_events();
        }
    }
    assert!(Inventory::read(&hub.engine, &hub.leaf_table).keys().any(|listed| listed == key("shop/399")));
}

#[test]
fn rejection_counts_only_while_its_bundle_is_the_value() {
    let [rejected, other] = ["rejected", "other"].map(|revision| {
        let fields = serde_json::json!({
            "bundle": 1, "revision": revision, "service": "shop", "created_us": 0, "soak_ms": 0, "warm_up_ms": 0,
            "spread_ms": 0, "unchecked": false, "force": false, "digest": "", "archive": "",
        });
        Bundle::parse(&fields.to_string()).expect("a valid bundle")
    });
    let mut hub = TestHub::new();
    let session = hub.connect("shop", "shop/");
    let mut report = report("shop", "shop/conf", MachineState::Current);
    report.0.report.0.rejected_version = Some(rejected.version.clone());
    hub.receive(session, &status(vec![report]));
    for (bundle, troubled_count) in [(&other, 0), (&rejected, 1), (&other, 0)] {
        let json = serde_json::from_str(&bundle.to_json()).expect("valid JSON");
        let value = Value::json(&json).expect("a small value");
        hub.engine.set(&key("shop/conf"), value, None, hub.now).expect("a register");
        hub.handle_events();
        // This limit leaves no room for keys without incidents.
        assert_eq!(hub.leaf_table.keys(&Scope::ALL, 1).len(), troubled_count);
    }
}
