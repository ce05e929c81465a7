//! The HTTP bodies and `/observe` messages with values that stay raw JSON text. Use them to forward or display values without
//! losing numeric precision.

use crate::{observe, values};

pub use crate::json::Json;

/// A [`values::EntryView`] with exact values.
pub type EntryView = values::EntryView<Json>;
/// A [`values::KeyList`] with exact values.
pub type KeyList = values::KeyList<EntryView>;
/// A [`values::SetBody`] with exact values.
pub type SetBody = values::SetBody<Json>;
/// A [`values::SetView`] with exact values.
pub type SetView = values::SetView<Json>;
/// A [`values::SetChange`] with exact values.
pub type SetChange = values::SetChange<Json>;
/// A [`values::WatchEvent`] with exact values.
pub type WatchEvent = values::WatchEvent<Json>;
/// A [`observe::ServerMessage`] with exact values.
pub type ServerMessage = observe::ServerMessage<Json>;
/// A [`observe::Reply`] with exact values.
pub type Reply = observe::Reply<Json>;
/// A [`observe::Request`] with exact values.
pub type Request = observe::Request<Json>;
/// A [`observe::Command`] with exact values.
pub type Command = observe::Command<Json>;
