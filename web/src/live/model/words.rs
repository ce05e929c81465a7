//! Formats member names, tags, value kinds and event lines for display in Live.

use crate::format::counted;
use crate::live::model::feed::{Line, What};
use crate::ui::event_text;
use rumormill_core::Kind;

/// Shortens a long member name. The middle is elided, because long names usually differ at the end.
pub fn short(id: &rumormill_core::NodeId) -> String {
    // Node names are ASCII, so slicing by bytes cannot split a character.
    let name = id.as_str();
    if name.len() > 24 { format!("{}…{}", &name[..6], &name[name.len() - 12..]) } else { name.to_owned() }
}

/// Formats the tags of a member or service as comma-separated `name=value` pairs.
pub fn tags<'a>(tags: impl IntoIterator<Item = (&'a String, &'a String)>) -> String {
    tags.into_iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join(", ")
}

pub fn kind(kind: Kind) -> &'static str {
    match kind {
        Kind::Register => "register",
        Kind::Counter => "counter",
        Kind::MultiValue => "multi-value",
        Kind::Set => "set",
    }
}

/// Formats a line of the event feed, without its timestamp.
pub fn line(line: &Line) -> String {
    match &line.what {
        What::Record(record) => event_text::line(record).text,
        What::Dropped(count) => format!(
            "{} dropped at source: the node had too many to tell",
            counted(usize::try_from(*count).unwrap_or(usize::MAX), "event", "events")
        ),
        What::Unrecorded(member) => {
            format!("more happened at {member} than it tells at once: the newest events follow")
        }
        What::Gap => "connection lost: what happened meanwhile is not known".to_owned(),
        What::Closed => "connection closed at your request".to_owned(),
        What::Through(node) => format!("from here on as seen by {node}"),
    }
}
