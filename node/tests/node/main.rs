//! Tests of nodes. Each test starts its own nodes, on free loopback ports and with its own cluster name, and waits for
//! conditions rather than for fixed times. A test that needs only handles can use a test cluster and a paused clock instead.

#![cfg_attr(not(target_os = "linux"), allow(unused_imports, reason = "only Linux compiles all tests"))]

/// Joining, replication, failures and restarts.
mod cluster;
/// The command line, tested by running the binary.
mod commands;
/// The Consul-compatible API.
mod consul;
/// A client for many requests over one connection.
#[cfg(target_os = "linux")]
mod keep_alive;
/// The HTTP API and metrics.
mod http;
/// The generated pages of the manual.
mod reference;
/// The dashboard's files.
mod page;
/// Floods of unauthenticated and slow connections.
mod floods;
/// Bodies that are rejected while they arrive.
mod request_bodies;
/// Connections that are reserved for other tokens.
mod reserves;
/// The size of the pages of large reads.
mod large_reads;
/// Checks of the `Origin` and `Host` headers.
mod access;
/// Authentication with cluster keys, tokens and certificates.
mod trust;
/// Value kinds, conditional writes, paging and watches, through the handle and over HTTP.
mod store;
/// The history of registers, and rollback.
mod history;
/// Staged rollouts through the library and HTTP.
mod rollouts;
/// Limits on the size of the store.
mod capacity;
/// Service instances and Prometheus service discovery.
mod instances;
/// Health checks that are registered through the native API.
mod checks;
/// The client's methods for keys.
mod client_keys;
/// The test cluster, typed and merged values, shards, rate limits and the examples.
mod library;
/// Assignment of keys to owner nodes.
mod owners;
/// Invalid frames, and a hand-written gossip client.
mod links;
/// The dashboard's WebSocket.
mod observe;
mod samples;
/// Watches over WebSocket.
mod watch_socket;
/// The access rules of the tunnel.
mod tunnel;
/// The Maelstrom adapter.
mod maelstrom;
/// The Prometheus and Grafana files in `deploy/`.
mod monitoring;
/// Compatibility with released interfaces and data.
mod released;
/// A test client for keep-alive connections.
mod connection;
/// The separation of the tests' clusters.
mod isolation;
/// Shared test helpers.
mod support;
