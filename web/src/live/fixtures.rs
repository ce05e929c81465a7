//! Sample statuses, members, entries and server messages for Live's tests.

use rumormill_api::exact::{EntryView, ServerMessage};
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_api::{InstanceView, MemberView, Protection, ReportView, StatusView, StoreView, Totals};
use rumormill_core::store::{ChangeCause, Fact, FactRecord, Key};
use rumormill_core::{
    Event, Generation, Health, Incarnation, Instant, Kind, Member, NodeId, Service, Status, TraceEvent,
    TraceRecord, Tuning, Writer,
};
use std::collections::BTreeMap;

pub(super) fn id(name: &str) -> NodeId {
    NodeId::new(name).expect("a valid name")
}

pub(super) fn status(node: &str, version: u64) -> StatusView {
    StatusView {
        node: id(node),
        cluster: "test".to_owned(),
        generation: Generation(7),
        incarnation: Incarnation(7),
        status: Status::Alive,
        address: Some(format!("ws://{node}:7700/gossip")),
        version: "0.1.0".to_owned(),
        pid: 1,
        protection: Protection::Key,
        keys: Vec::new(),
        certificate_expires_us: None,
        uptime_ms: 1,
        at_us: 1,
        members: BTreeMap::from([(Status::Alive, 3)]),
        tuning: Tuning::default(),
        store: StoreView { keys: 1, version, hash: hash(version), ..StoreView::default() },
        disk: None,
        totals: Totals::default(),
    }
}

pub(super) fn hash(version: u64) -> String {
    format!("{version:016x}")
}

pub(super) fn member(name: &str, status: Status) -> MemberView {
    MemberView {
        id: id(name),
        status,
        generation: Generation(3),
        incarnation: Incarnation(3),
        tags: Default::default(),
        address: Some(format!("ws://{name}:7700/gossip")),
        is_self: false,
        linked: true,
        unanswered_ms: None,
        report: None,
    }
}

pub(super) fn reported(name: &str, version: u64, at_us: u64) -> MemberView {
    let report = ReportView {
        at_us,
        version,
        store: hash(version),
        in_sync: false,
        active: 3,
        known: 4,
        sent_messages: 0,
        sent_bytes: 0,
        throttled: 0,
        tokens: None,
    };
    MemberView { report: Some(report), ..member(name, Status::Alive) }
}

pub(super) fn own(name: &str) -> MemberView {
    MemberView { is_self: true, linked: false, ..member(name, Status::Alive) }
}

pub(super) fn entry(key: &str, value: i64) -> EntryView {
    EntryView {
        key: key.to_owned(),
        kind: Kind::Register,
        value: serde_json::Value::from(value).into(),
        author: Some(id("a")),
        stamp_us: Some(1),
        expires_us: None,
        version: String::new(),
    }
}

pub(super) fn snapshot(at_us: u64, status: StatusView, members: Vec<MemberView>) -> ServerMessage {
    let entries = vec![entry("k", 1)];
    ServerMessage::Snapshot { at_us, status: Box::new(status), members, entries, badge: None }
}

pub(super) fn update(at_us: u64, status: StatusView, members: Vec<MemberView>) -> ServerMessage {
    ServerMessage::Update { at_us, status: Box::new(status), members, entries: vec![], gone: vec![] }
}

/// Returns the writer ID of a node in the generation of [`status`].
pub(super) fn writer(name: &str) -> Writer {
    Writer { node: id(name), generation: Generation(7) }
}

/// Returns a trace record of node `a`.
pub(super) fn record(at_us: u64, event: Event) -> TraceRecord {
    TraceRecord { at: Instant::from_micros(at_us), node: Some(id("a")), event: TraceEvent::Node(event) }
}

/// Returns the fact of a local change to a register.
pub(super) fn change(at_us: u64, key: &str, cause: ChangeCause, node: &str, sequence: u32) -> FactRecord {
    let write = (cause != ChangeCause::Expiry).then(|| (writer(node), sequence));
    let fact = Fact::Changed {
        key: Key::new(key).expect("a valid key"),
        kind: Kind::Register,
        cause,
        write,
        from: None,
    };
    FactRecord::new(Instant::from_micros(at_us), fact)
}

pub(super) fn instance(node: &str, name: &str, health: Health) -> InstanceView {
    let member = Member::new(id(node), Generation(1), Status::Alive, None);
    InstanceView::new(&member, &Service::new(name).with_health(health, "").into())
}

/// Returns a response to `GET rollouts` with one rollout, which is an incident.
pub(super) fn failed_rollouts(key: &str) -> String {
    let mut rollout = RolloutView::default();
    rollout.key = key.to_owned();
    rollout.state = RolloutState::Failed;
    rollout.is_incident = true;
    serde_json::json!({ "rollouts": [rollout], "omitted": 0 }).to_string()
}

/// Returns a response to `GET deployments` with one key, on which n4 and n5 have drifted.
pub(super) fn drifted_inventory(key: &str) -> String {
    let mut deployment = DeploymentView::default();
    deployment.key = key.to_owned();
    deployment.is_bundle = true;
    deployment.revision = Some("v2".to_owned());
    for (node, revision, state) in [
        ("n10", "v2", MachineState::Current),
        ("n2", "v2", MachineState::Current),
        ("n3", "v1", MachineState::Pending),
        ("n4", "v1", MachineState::Rejected),
        ("n5", "v2", MachineState::Modified),
    ] {
        let mut machine = MachineView::default();
        machine.node = node.to_owned();
        machine.revision = Some(revision.to_owned());
        machine.service = "shop".to_owned();
        machine.state = state;
        machine.is_online = true;
        machine.is_confirmed = state == MachineState::Current;
        machine.is_drift = matches!(state, MachineState::Rejected | MachineState::Modified);
        deployment.machines.push(machine);
    }
    serde_json::json!({ "deployments": [deployment] }).to_string()
}
