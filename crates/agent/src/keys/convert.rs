//! Pure conversions from engine state to API types.

use rumormill_api::exact::{self, Json};
use rumormill_api::views::{format_hash, members};
use rumormill_api::{Catalog, EntryView, InstanceView, MemberList};
use rumormill_core::store::{Key, Reading};
use rumormill_core::{Engine, Instant, Kind, Status, Store};
use serde::Serialize;
use serde_json::value::{RawValue, to_raw_value};
use xxhash_rust::xxh3::xxh3_64;

pub fn member_list(engine: &Engine<Store>, now: Instant) -> MemberList {
    let mut list = MemberList::default();
    list.members = members(engine, now);
    for member in engine.members().iter().filter(|member| member.status == Status::Down) {
        list.down_for_ms.insert(member.id.to_string(), engine.inactive_for(&member.id, now).as_millis());
    }
    list
}

pub fn instances(engine: &Engine<Store>) -> Vec<InstanceView> {
    engine.instances().map(|(member, instance)| InstanceView::new(member, &instance)).collect()
}

pub fn catalog(engine: &Engine<Store>, now: Instant) -> Catalog {
    let mut catalog = Catalog::new(members(engine, now), instances(engine));
    for member in engine.members().iter() {
        let checks = engine.node_checks(member);
        if !checks.is_empty() {
            catalog.node_checks.insert(member.id.clone(), checks.to_vec());
        }
    }
    catalog
}

/// Returns the entry for a key. If concurrent writes gave the key several kinds, the register takes
/// precedence.
pub fn entry(engine: &Engine<Store>, key: &Key) -> Option<Entry> {
    engine.state().get(key).next().map(|reading| entry_from_reading(key, &reading))
}

/// Returns the entry of the given kind for a key.
pub fn entry_of_kind(engine: &Engine<Store>, key: &Key, kind: Kind) -> Option<Entry> {
    engine
        .state()
        .get(key)
        .find(|reading| reading.kind() == kind)
        .map(|reading| entry_from_reading(key, &reading))
}

/// An entry as the HTTP API sends it, with numbers at full precision.
pub type Entry = exact::EntryView;

/// Converts an entry to the library's type, whose numbers are limited to machine precision.
pub fn to_entry_view(entry: Entry) -> EntryView {
    entry.map_value(|value| serde_json::from_str(value.0.get()).unwrap_or_default())
}

pub fn entry_from_reading(key: &Key, reading: &Reading<'_>) -> Entry {
    let mut expires_us = None;
    let (value, author, stamp_us) = match reading {
        Reading::Register { value, stamp, author, expires } => {
            expires_us = expires.map(|at| at.as_micros());
            (value.to_raw(), Some(author.node.clone()), Some(stamp.0))
        }
        Reading::Counter { sum } => (to_raw_json(sum), None, None),
        Reading::MultiValue { values } => {
            (to_raw_json(&values.iter().map(|(value, _)| value.to_raw()).collect::<Vec<_>>()), None, None)
        }
        Reading::Set { elements } => (to_raw_json_array(elements), None, None),
    };
    let mut view = Entry::new(key.as_str().to_owned(), reading.kind(), Json(value));
    view.author = author;
    view.stamp_us = stamp_us;
    // The expiry time depends on each node's clock, so it is excluded from the version. So is `binary`, because
    // clients store versions.
    view.version = entry_version(&view);
    view.expires_us = expires_us;
    view.binary = matches!(reading, Reading::Register { value: rumormill_core::Value::Bytes(_), .. });
    view
}

fn to_raw_json(value: &impl Serialize) -> Box<RawValue> {
    to_raw_value(value).expect("values encode")
}

/// Encodes the elements of a set, one at a time.
fn to_raw_json_array(elements: &[rumormill_core::Value]) -> Box<RawValue> {
    let bytes: usize = elements.iter().map(|element| element.len() + 1).sum();
    let mut text = String::with_capacity(bytes + 1);
    text.push('[');
    for element in elements {
        if text.len() > 1 {
            text.push(',');
        }
        text.push_str(element.to_raw().get());
    }
    text.push(']');
    RawValue::from_string(text).expect("an array of JSON values is JSON")
}

/// Returns a hash of the entry, which is equal on all nodes that read the same entry.
fn entry_version(view: &Entry) -> String {
    // A vector that grows while a large set is encoded would need several times its size.
    let mut text = Vec::with_capacity(view.value.0.get().len() + 512);
    serde_json::to_writer(&mut text, view).expect("an entry always encodes");
    format_hash(xxh3_64(&text))
}
