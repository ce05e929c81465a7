//! The engine's links to other nodes: dials, handshakes, flow control and the replacement of dead links.

pub(super) mod congestion;
pub(super) mod dead_links;
pub(super) mod handshake;
pub(super) mod hub;
pub(super) mod links;
pub(super) mod outbound_only;
