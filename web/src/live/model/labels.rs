//! Labels for node names, tags, value kinds and severities.

pub use rumormill_api::causes::Severity;
use rumormill_api::demo;
use rumormill_api::exact::EntryView;
use rumormill_core::membership::OUTBOUND_ONLY_TAG;
use rumormill_core::{Kind, NodeId, Tags};

/// Shortens a long node name. The middle is elided, because long names usually differ at the end.
pub fn short(id: &NodeId) -> String {
    // Node names are ASCII, so slicing by bytes cannot split a character.
    let name = id.as_str();
    if name.len() > 24 { format!("{}…{}", &name[..6], &name[name.len() - 12..]) } else { name.to_owned() }
}

/// Formats the tags of a node or an instance as `name=value` pairs.
pub fn tags(tags: &Tags) -> Vec<String> {
    let user_tags = tags.iter().filter(|(name, _)| ![OUTBOUND_ONLY_TAG, demo::TAG].contains(&name.as_str()));
    user_tags.map(|(name, value)| format!("{name}={value}")).collect()
}

pub fn kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Register => "register",
        Kind::Counter => "counter",
        Kind::MultiValue => "multi-value register",
        Kind::Set => "set",
    }
}

pub const TTL_WITHOUT_HISTORY: &str = "The current value has a TTL, so no history keeps it.";

pub const MULTI_VALUE_WITHOUT_HISTORY: &str = "No history keeps the values of a multi-value register, and an application may have merged them from many writes.";

/// Returns the reason that an entry cannot be restored once it is deleted or replaced, or `None` if it has a history.
pub fn missing_history(entry: &EntryView) -> Option<&'static str> {
    match entry.kind {
        Kind::Register => entry.expires_us.map(|_| TTL_WITHOUT_HISTORY),
        Kind::MultiValue => Some(MULTI_VALUE_WITHOUT_HISTORY),
        Kind::Counter => Some("No history keeps a counter."),
        Kind::Set => Some("No history keeps the elements of a set."),
    }
}
