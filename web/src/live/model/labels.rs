//! Labels for node names, tags, value kinds and severities.

use rumormill_core::{Kind, NodeId, Tags};

/// How urgently an event or an incident needs attention. The most urgent sorts first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Critical,
    Warning,
    Info,
}

impl Severity {
    pub fn as_str(self) -> &'static str {
        ["critical", "warning", "info"][self as usize]
    }
}

/// Shortens a long node name. The middle is elided, because long names usually differ at the end.
pub fn short(id: &NodeId) -> String {
    // Node names are ASCII, so slicing by bytes cannot split a character.
    let name = id.as_str();
    if name.len() > 24 { format!("{}…{}", &name[..6], &name[name.len() - 12..]) } else { name.to_owned() }
}

/// Formats the tags of a node or an instance as comma-separated `name=value` pairs.
pub fn tags(tags: &Tags) -> String {
    tags.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

pub fn kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Register => "register",
        Kind::Counter => "counter",
        Kind::MultiValue => "multi-value register",
        Kind::Set => "set",
    }
}
