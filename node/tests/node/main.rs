//! The node over real sockets on loopback. Every test has nodes of its own, on
//! ports that the system chose, and waits for conditions, never for time.

/// Nodes that join, spread, fall and come back.
mod cluster;
/// The command line, through the real program.
mod commands;
/// The HTTP API and metrics.
mod http;
/// The dashboard's files.
mod page;
/// Thousands of strangers, and slow ones.
mod siege;
/// What pages in a browser may do, and by which names a node is found.
mod access;
/// What the key of a cluster keeps out.
mod trust;
/// Every kind of value, conditions, pages and the watch, through handle and HTTP.
mod store;
/// Limits on the size of the store.
mod capacity;
/// Which nodes a key belongs to.
mod owners;
/// Frames that no node would send, and a client that speaks by hand.
mod links;
/// The observer's socket.
mod observe;
/// The engine behind Maelstrom's protocol.
mod maelstrom;
/// What deploy/ holds for Prometheus and Grafana.
mod monitoring;
/// What the last release offered and stored.
mod released;
/// What the other modules share.
mod support;
