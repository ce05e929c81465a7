//! The reserved registers through which a cluster shares its decision, and the nodes that it holds back.
//!
//! They have the prefix of rollouts, which listings and watches omit in all releases since 0.3.0.

use super::message::HeldRecord;
use crate::reserved::{Family, apply_write};
use rumormill_api::held::{Decision, HeldNode};
use rumormill_core::rollout::Write;
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Engine, Instant, NodeId, Store};
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Time without contact after which neither side reports a hold.
pub(super) const HOLD_TTL: Duration = Duration::from_secs(3_600);

/// Returns the decision in an epoch. An unknown one holds nodes back.
pub(super) fn decision(epoch_id: u32, store: &Store) -> Decision {
    store.register(&decision_key(epoch_id)).and_then(parse).unwrap_or_default()
}

pub(super) fn set_decision(epoch_id: u32, decision: Decision, engine: &mut Engine<Store>, now: Instant) {
    apply_write(
        Write { key: decision_key(epoch_id), value: encode(&decision), ttl: None, stamp: None },
        engine,
        now,
    );
}

/// Lists a held node. It dials every few seconds, so a record is renewed only when half of its TTL has passed.
pub(super) fn record_held(node: &NodeId, record: &HeldRecord, engine: &mut Engine<Store>, now: Instant) {
    let key = node_key(node);
    let renewal_due = engine.state().unix(now) + HOLD_TTL / 2;
    let is_current = engine.state().get(&key).any(|reading| match reading {
        Reading::Register { value, expires, .. } => {
            let is_same_process =
                parse::<HeldRecord>(value).is_some_and(|old| old.generation >= record.generation);
            is_same_process && expires > Some(renewal_due)
        }
        _ => false,
    });
    if !is_current {
        apply_write(Write { key, value: encode(record), ttl: Some(HOLD_TTL), stamp: None }, engine, now);
    }
}

pub(super) fn is_held(node: &NodeId, store: &Store) -> bool {
    store.get(&node_key(node)).next().is_some()
}

/// Removes this node from the list, unless the record is that of another running process with the same name.
pub(super) fn remove_own_record(engine: &mut Engine<Store>, now: Instant) {
    let key = node_key(engine.id());
    let own = engine.config().generation;
    let is_own = engine.state().get(&key).any(|reading| match reading {
        Reading::Register { value, stamp, .. } => {
            let has_restarted_since = stamp.0 / 1_000 <= own.0;
            has_restarted_since || parse::<HeldRecord>(value).is_some_and(|record| record.generation == own)
        }
        _ => false,
    });
    if is_own {
        engine.delete(&key, now);
    }
}

pub(super) fn held_nodes(store: &Store) -> Vec<HeldNode> {
    let mut nodes = Vec::new();
    for entry in store.iter_from(Family::HeldNode.prefix()) {
        let Some(name) = Family::HeldNode.suffix_of(entry.key.as_str()) else { break };
        if let Reading::Register { value, .. } = entry.reading
            && let Some(record) = parse::<HeldRecord>(value)
            && let Ok(node) = NodeId::new(name)
        {
            let mut held = HeldNode::new(node, record.entries, record.members);
            held.address = record.address.map(|address| address.to_string());
            nodes.push(held);
        }
    }
    nodes
}

fn decision_key(epoch_id: u32) -> Key {
    Family::HeldDecision.key(format!("{epoch_id:08x}"))
}

fn node_key(node: &NodeId) -> Key {
    Family::HeldNode.key(node)
}

fn encode(value: &impl Serialize) -> Value {
    let json = serde_json::to_value(value).expect("these types always encode");
    Value::json(&json).expect("the value is short")
}

fn parse<T: DeserializeOwned>(value: &Value) -> Option<T> {
    let Value::Json(text) = value else { return None };
    serde_json::from_str(text).ok()
}
