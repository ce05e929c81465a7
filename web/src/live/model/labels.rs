//! Labels for node names, tags, value kinds and severities.

pub use rumormill_api::causes::Severity;
use rumormill_api::demo;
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
