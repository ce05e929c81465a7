//! Tests that run the `rumormill` binary. Those that need outside programs or privileges are in
//! `tests/e2e/tests/system`. Those that send signals or run shell scripts need Unix.

/// Output and shutdown of `rumormill demo`.
mod demo;
/// Cluster key generation and rotation.
mod keys;
/// The data directory and the key of a node without options.
mod defaults;
/// Operator-supplied TLS certificates.
mod certificates;
/// Configuration precedence and reloading.
mod configuration;
/// `--node-config`, and the rejections of a wrong cluster name or cluster key.
#[cfg(unix)]
mod node_config;
/// The deployment files in `deploy/`.
mod deploy;
/// Persistence, including recovery after all nodes are killed.
mod disk;
/// Backups of large, typed and expiring values.
mod backup;
/// The files and the reports of `backup` and `restore`.
#[cfg(unix)]
mod round_trip;
/// Restoring the output of `consul kv export`.
#[cfg(unix)]
mod consul_export;
/// Values and arguments that look like something else.
#[cfg(unix)]
mod values;
#[cfg(unix)]
mod whole_backups;
/// Signals, colours, resource limits and the order of tables.
#[cfg(unix)]
mod conventions;
/// Starting, querying, killing and restarting nodes.
mod nodes;
/// Detection of nodes that are killed together.
mod crashes;
/// Nodes that accept no links.
mod outbound_only;
/// Acknowledgements while peers are unresponsive.
#[cfg(unix)]
mod acks;
/// File encodings, paths and environment variable formats.
mod files;
/// Operational problems reported against other systems.
mod operations;
/// The `bench` and `sim` commands.
mod figures;
/// The measurements that `sim run` prints.
mod sim_run;
/// Usage errors, help and exit codes.
mod usage;
/// Prefixes that no key can start with.
#[cfg(unix)]
mod prefixes;
/// Running commands with `watch --exec`.
#[cfg(unix)]
mod exec;
/// Rendering templates.
#[cfg(unix)]
mod render;
/// Missing keys, numbers and quoting in templates.
#[cfg(unix)]
mod templates;
/// Signals, time limits and resource limits of long-running commands and their child processes.
#[cfg(unix)]
mod children;
/// HTTP and HTTPS health checks against mock servers.
#[cfg(unix)]
mod probes;
/// Services and health checks.
mod services;
/// The DNS server, over UDP and TCP.
mod dns;
/// The `history` and `rollback` commands.
#[cfg(unix)]
mod history;
/// Rollback after random kills under load.
mod rollback_kills;
/// Staged rollouts and their consumers.
#[cfg(unix)]
mod rollouts;
/// `deploy`, `sync` and the inventory.
#[cfg(unix)]
mod bundles;
/// Leaves, their hubs and `rumormill leaf`.
#[cfg(unix)]
mod leaves;
/// The same scenarios on a member, a site and a leaf.
#[cfg(unix)]
mod machine_kinds;
/// The code blocks in `docs/reference/recipes.md`.
#[cfg(unix)]
mod recipes;
/// Nodes that are still syncing, or that cannot finish.
mod first_sync;
/// A node that has not met its cluster.
#[cfg(unix)]
mod lone_node;
/// The warnings about wrong addresses and insecure nodes.
#[cfg(unix)]
mod misconfigurations;
/// Removing several members.
mod forget;
/// Nodes that return with old data after a restore.
mod held;

pub(super) use rumormill_testkit::testing::*;

use rumormill_node::client::Client;
use rumormill_node::trust::file;
use rumormill_testkit::cluster::cluster_name;
use rumormill_testkit::fixture;
use std::io::{Write, read_to_string};
use std::net::TcpStream;

/// Returns a client that has the cluster key of the nodes.
pub(super) fn client(url: &str) -> Client {
    let keys = file::read(&home().join("rumormill").join("key")).expect("the key file exists");
    Client::new(url).expect("a node's URL").with_keys(&keys, cluster_name())
}

/// Returns the whole HTTP response to a request without credentials.
fn probe(node: &Process, path: &str) -> String {
    let mut socket = TcpStream::connect(node.url.trim_start_matches("http://")).expect("the node runs");
    let request = format!("GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n");
    socket.write_all(request.as_bytes()).expect("the node reads");
    read_to_string(socket).expect("a response")
}

/// Returns a runtime on which a synchronous test can use a [`client`].
fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().expect("a runtime")
}
