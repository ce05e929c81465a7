//! Types for audience mode (`--room`), in which browsers join a cluster as clients.

use rumormill_core::Tuning;
use serde::{Deserialize, Serialize};

/// Response to `GET room/{token}/seat`: the parameters that a browser needs to join the cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Seat {
    /// Name of the cluster.
    pub cluster: String,
    /// Credential of the browser client: its assigned node name and a proof that it may use that name.
    pub badge: String,
    /// Gossip settings of the cluster.
    pub tuning: Tuning,
    /// Number of nodes. Each accepts WebSocket connections at `room/{token}/{number}/gossip`, numbered from
    /// 0.
    pub nodes: u32,
}
