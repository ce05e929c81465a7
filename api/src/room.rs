//! What a page needs to take part in a cluster through a room.

use rumormill_core::Tuning;
use serde::{Deserialize, Serialize};

/// The answer to `GET room/{token}/seat`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Seat {
    /// The cluster's name.
    pub cluster: String,
    /// A name for the page, with the proof that it is its own.
    pub badge: String,
    /// How the nodes gossip.
    pub tuning: Tuning,
    /// How many nodes there are. Each has the socket `room/{token}/{number}/gossip`, counted from 0.
    pub nodes: u32,
}
