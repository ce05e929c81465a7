//! Generates the client workload of a scenario: writes of all kinds, on so few keys that they conflict, and
//! service updates.

use super::ScenarioDraft;
use super::picker::Picker;
use crate::scenario::Act;
use rumormill_core::Duration;
use rumormill_core::Health;

pub(super) fn add_conflicting_writes(draft: &mut ScenarioDraft, picker: &mut Picker) {
    let bursts = picker.between(2, 12);
    let keys = picker.between(1, 3);
    let mut value = 0;
    for _ in 0..bursts {
        let start = picker.between(0, draft.faults_until.as_micros() - 1);
        // Choose the duration of this burst of writes, in microseconds. If it is close to the network latency
        // or shorter, nodes write before they see each other's writes, which creates conflicts.
        let spread = picker.pick(&[1, 20_000, 500_000]);
        for _ in 0..picker.between(1, 8) {
            let at = Duration::from_micros(start + picker.between(0, spread)).min(draft.faults_until);
            value += 1;
            let act = random_write(picker, draft.node_count, keys, value);
            draft.add_act(at, act);
        }
    }
}

/// Adds writes to thousands of registers, more than anti-entropy repair can transfer in one message. Many are
/// overwritten by other nodes, and some are deleted.
pub(super) fn add_writes_to_many_keys(draft: &mut ScenarioDraft, picker: &mut Picker) {
    let keys = picker.between(500, 3_000);
    let writes = keys + picker.between(0, keys);
    let writers = picker.between_u32(1, draft.node_count);
    let until = picker.between(1, draft.faults_until.as_micros());
    for value in 0..writes {
        // Write each key once, and then choose keys at random.
        let nth = if value < keys { value } else { picker.between(0, keys - 1) };
        let node = picker.between_u32(0, writers - 1);
        let key = format!("many/{nth:04}");
        let at = Duration::from_micros(value * until / writes);
        let is_delete = value >= keys && picker.chance(20);
        let write = || Act::Set { node, key: key.clone(), value: value.into() };
        draft.add_act(at, if is_delete { Act::Delete { node, key } } else { write() });
    }
}

/// In some scenarios, publishes, updates and withdraws services on a few nodes.
pub(super) fn maybe_add_service_updates(draft: &mut ScenarioDraft, picker: &mut Picker) {
    if !picker.chance(40) {
        return;
    }
    for _ in 0..picker.between(1, 12) {
        let at = Duration::from_micros(picker.between(0, draft.faults_until.as_micros() - 1));
        let node = picker.between_u32(0, draft.node_count.min(4) - 1);
        let service = picker.pick(&["web", "disk"]).to_owned();
        let health = picker.pick(&[Health::Up, Health::Degraded, Health::Down]);
        let reason = if picker.chance(50) { String::new() } else { "as drawn".to_owned() };
        let withdraws = picker.chance(20);
        let ttl_ms = picker.chance(30).then(|| picker.between(500, 20_000));
        draft.add_act(
            at,
            match withdraws {
                true => Act::Withdraw { node, service },
                false => Act::Publish { node, service, health, reason, ttl_ms },
            },
        );
    }
}

/// The kinds of write.
#[derive(Debug, Clone, Copy)]
enum WriteKind {
    Set,
    SetFor,
    Put,
    Increment,
    Add,
    Remove,
    Delete,
}

fn random_write(picker: &mut Picker, nodes: u32, keys: u64, value: u64) -> Act {
    let node = picker.between_u32(0, nodes - 1);
    let nth = picker.between(1, keys);
    let key = |kind: &str| format!("{kind}-{nth}");
    let few = picker.between(1, 3);
    match picker.pick_weighted(&[
        (22, WriteKind::Set),
        (4, WriteKind::SetFor),
        (15, WriteKind::Put),
        (23, WriteKind::Increment),
        (14, WriteKind::Add),
        (8, WriteKind::Remove),
        (14, WriteKind::Delete),
    ]) {
        WriteKind::Set => Act::Set { node, key: key("register"), value: value.into() },
        WriteKind::SetFor => {
            let ttl_us = Duration::from_micros(picker.between(1, 20_000_000));
            Act::SetFor { node, key: key("register"), value: value.into(), ttl_us }
        }
        WriteKind::Put => Act::Put { node, key: key("siblings"), value: value.into() },
        WriteKind::Increment => {
            let by = picker.pick(&[1, 1, 5, -2]);
            Act::Increment { node, key: key("counter"), by }
        }
        WriteKind::Add => Act::Add { node, key: key("set"), value: few.into() },
        WriteKind::Remove => Act::Remove { node, key: key("set"), value: few.into() },
        WriteKind::Delete => {
            let kind = picker.pick(&["register", "siblings", "counter", "set"]);
            Act::Delete { node, key: key(kind) }
        }
    }
}
