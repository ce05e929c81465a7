//! The engine's links to other nodes: dials, handshakes and flow control.

pub(super) mod congestion;
pub(super) mod handshake;
pub(super) mod hub;
pub(super) mod links;
pub(super) mod outbound_only;
