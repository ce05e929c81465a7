//! Sample statuses, members, entries and server messages for Live's tests.

use rumormill_api::exact::{EntryView, ServerMessage};
use rumormill_api::inventory::{DeploymentView, MachineState, MachineView};
use rumormill_api::rollouts::{RolloutState, RolloutView};
use rumormill_api::{InstanceView, MemberView, ReportView, StatusView};
use rumormill_core::store::{ChangeCause, Fact, FactRecord, Key};
use rumormill_core::{
    Event, Generation, Health, Incarnation, Instant, Kind, Member, NodeId, Service, Status, TraceEvent,
    TraceRecord, Writer,
};
use std::collections::BTreeMap;

pub(super) fn id(name: &str) -> NodeId {
    NodeId::new(name).expect("a valid name")
}

/// Returns `value` after `change` has modified it.
pub(super) fn changed<T>(mut value: T, change: impl FnOnce(&mut T)) -> T {
    change(&mut value);
    value
}

pub(super) fn status(node: &str, version: u64) -> StatusView {
    let mut view = StatusView::new(id(node), "test".to_owned(), Generation(7));
    view.incarnation = Incarnation(7);
    view.status = Status::Alive;
    view.address = Some(format!("ws://{node}:7700/gossip"));
    view.version = "1.2.3".to_owned();
    view.pid = 1;
    view.uptime_ms = 1;
    view.at_us = 1;
    view.members = BTreeMap::from([(Status::Alive, 3)]);
    view.store.keys = 1;
    view.store.version = version;
    view.store.hash = hash(version);
    view.sync = serde_json::from_str(r#"{"state": "synced", "ready": true}"#).ok();
    view
}

pub(super) fn hash(version: u64) -> String {
    format!("{version:016x}")
}

pub(super) fn member(name: &str, status: Status) -> MemberView {
    let mut view = MemberView::new(id(name), status, Generation(3), Incarnation(3));
    view.address = Some(format!("ws://{name}:7700/gossip"));
    view.linked = true;
    view
}

pub(super) fn reported(name: &str, version: u64, at_us: u64) -> MemberView {
    let mut report = ReportView::default();
    report.at_us = at_us;
    report.version = version;
    report.store = hash(version);
    report.active = 3;
    report.known = 4;
    let mut view = member(name, Status::Alive);
    view.report = Some(report);
    view
}

pub(super) fn own(name: &str) -> MemberView {
    let mut view = member(name, Status::Alive);
    view.is_self = true;
    view.linked = false;
    view
}

pub(super) fn entry(key: &str, value: i64) -> EntryView {
    let mut view = EntryView::new(key.to_owned(), Kind::Register, serde_json::Value::from(value).into());
    view.author = Some(id("a"));
    view.stamp_us = Some(1);
    view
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
