//! The keys that nodes use internally, such as the plans of rollouts. The dashboard does not list them.

use rumormill_core::store::RESERVED_PREFIX;
use rumormill_core::{Event, Store, TraceEvent, TraceRecord};

pub fn is_reserved(key: &str) -> bool {
    key.starts_with(RESERVED_PREFIX)
}

pub fn changes_reserved_key(record: &TraceRecord) -> bool {
    matches!(&record.event, TraceEvent::Node(Event::Changed { key, .. }) if is_reserved(key.as_str()))
}

/// Returns the number of entries whose keys are not reserved.
pub fn visible_key_count(store: &Store) -> usize {
    let reserved = store.iter_from(RESERVED_PREFIX).take_while(|entry| is_reserved(entry.key.as_str()));
    store.len().saturating_sub(reserved.count())
}
