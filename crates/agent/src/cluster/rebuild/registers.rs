//! The reserved registers through which a cluster shares its decision, and the nodes that it holds back.

use super::message::HeldRecord;
use crate::keys::reserved::{Family, Register, apply_write};
use rumormill_api::held::{Decision, HeldNode};
use rumormill_core::store::{Key, Reading, Value};
use rumormill_core::{Duration, Engine, Instant, NodeId, Store};
use rumormill_rollout::Write;
use serde::Serialize;
use serde::de::DeserializeOwned;

/// Time without contact after which neither side reports a hold.
pub(super) const HOLD_TTL: Duration = Duration::from_secs(3_600);

/// Time without contact after which the other side counts as unreachable. A held node dials every four seconds.
pub(super) const CONTACT_TIMEOUT: Duration = Duration::from_secs(20);

/// Interval at which the record of a held node that stops updates is renewed, so that all members know that it is connected.
const FREQUENT_RENEWAL: Duration = Duration::from_secs(10);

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

pub(super) fn dismiss(epoch_id: u32, engine: &mut Engine<Store>, now: Instant) {
    apply_write(
        Write { key: dismissal_key(epoch_id), value: encode(&true), ttl: None, stamp: None },
        engine,
        now,
    );
}

pub(super) fn is_dismissed(epoch_id: u32, store: &Store) -> bool {
    store.register(&dismissal_key(epoch_id)).is_some()
}

/// Lists a held node. It dials every few seconds, so most calls leave its record unchanged.
pub(super) fn record_held(node: &NodeId, record: &HeldRecord, engine: &mut Engine<Store>, now: Instant) {
    let key = Family::HeldNode.key(node);
    let renewal = if record.stops_updates() { FREQUENT_RENEWAL } else { HOLD_TTL / 2 };
    let wall_time = engine.state().unix(now);
    let is_current = engine.state().get(&key).any(|reading| match reading {
        Reading::Register { value, expires, .. } => {
            let is_same_record = parse::<HeldRecord>(value).is_some_and(|old| {
                old.generation >= record.generation && old.has_dismissed >= record.has_dismissed
            });
            is_same_record && is_younger_than(renewal, expires, wall_time)
        }
        _ => false,
    });
    if !is_current {
        apply_write(Write { key, value: encode(record), ttl: Some(HOLD_TTL), stamp: None }, engine, now);
    }
}

pub(super) fn is_held(node: &NodeId, store: &Store) -> bool {
    store.get(&Family::HeldNode.key(node)).next().is_some()
}

/// Removes this node from the list, unless the record is that of another running process with the same name.
///
/// A record that is older than this process may describe its predecessor. So may one from the first seconds of this process,
/// because the predecessor's last report can still have been in transit. Both are removed. If they did describe a running
/// process, that process reports again within seconds, and its new record stays.
pub(super) fn remove_own_record(started_at: Instant, engine: &mut Engine<Store>, now: Instant) {
    let key = Family::HeldNode.key(engine.id());
    let own = engine.config().generation;
    let wall_time = engine.state().unix(now);
    // Waiting until those first seconds have passed keeps a running process's record from being removed again and again.
    let reports_arrived_at = started_at + CONTACT_TIMEOUT;
    let outdated_until = if now > reports_arrived_at { reports_arrived_at } else { started_at };
    let is_own = engine.state().get(&key).any(|reading| match reading {
        Reading::Register { value, expires, .. } => {
            let is_outdated = !is_younger_than(now.since(outdated_until), expires, wall_time);
            is_outdated || parse::<HeldRecord>(value).is_some_and(|record| record.generation == own)
        }
        _ => false,
    });
    if is_own {
        engine.delete(&key, now);
    }
}

pub(super) fn held_nodes(store: &Store) -> Vec<HeldNode> {
    let mut nodes = Vec::new();
    for (node, record) in Family::HeldNode.scan("", store).filter_map(|register| parse_held(&register)) {
        let mut held = HeldNode::new(node, record.entries, record.members);
        held.address = record.address.map(|address| address.to_string());
        held.has_disk = record.has_disk;
        held.has_dismissed = record.has_dismissed;
        nodes.push(held);
    }
    nodes
}

/// Returns a held node that is connected, and that [stops updates](HeldRecord::stops_updates).
pub(crate) fn node_that_stops_updates(store: &Store, now: Instant) -> Option<NodeId> {
    Family::HeldNode.scan("", store).find_map(|register| {
        let (node, record) = parse_held(&register)?;
        let is_connected =
            is_younger_than(FREQUENT_RENEWAL + CONTACT_TIMEOUT, register.expires, store.unix(now));
        (is_connected && record.stops_updates()).then_some(node)
    })
}

/// Derives the age of a held node's record from its remaining TTL, which does not depend on the writer's clock.
fn is_younger_than(age: Duration, expires: Option<Instant>, wall_time: Instant) -> bool {
    expires.is_some_and(|expires| expires + age > wall_time + HOLD_TTL)
}

fn parse_held(register: &Register<'_>) -> Option<(NodeId, HeldRecord)> {
    let name = Family::HeldNode.suffix_of(register.key.as_str())?;
    Some((NodeId::new(name).ok()?, parse(register.value)?))
}

fn dismissal_key(epoch_id: u32) -> Key {
    Family::DismissedEpoch.key(format!("{epoch_id:08x}"))
}

fn decision_key(epoch_id: u32) -> Key {
    Family::HeldDecision.key(format!("{epoch_id:08x}"))
}

fn encode(value: &impl Serialize) -> Value {
    let json = serde_json::to_value(value).expect("these types always encode");
    Value::json(&json).expect("the value is short")
}

fn parse<T: DeserializeOwned>(value: &Value) -> Option<T> {
    let Value::Json(text) = value else { return None };
    serde_json::from_str(text).ok()
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_core::{EngineConfig, Generation};

    /// Another process with this node's name is held, and reports every four seconds.
    #[test]
    fn record_of_a_running_process_with_the_same_name_is_removed_only_once() {
        let name = NodeId::new("a").expect("a valid name");
        let started_at = Instant::from_micros(1_000_000);
        let mut config = EngineConfig::new("test", name.clone());
        config.generation = Generation(2);
        let store = Store::new(name.clone(), Generation(2));
        let mut engine = Engine::new(config, store, 1, started_at).expect("a valid configuration");
        let record = HeldRecord {
            generation: Generation(1),
            address: None,
            entries: 1,
            members: 1,
            has_disk: true,
            has_dismissed: false,
        };

        let mut removal_count = 0;
        for second in 1..120 {
            let now = started_at + Duration::from_secs(second);
            if second % 4 == 1 {
                record_held(&name, &record, &mut engine, now);
            }
            let was_listed = is_held(&name, engine.state());
            remove_own_record(started_at, &mut engine, now);
            if was_listed && !is_held(&name, engine.state()) {
                removal_count += 1;
            }
        }
        assert_eq!(removal_count, 1);
        assert!(is_held(&name, engine.state()));
    }
}
