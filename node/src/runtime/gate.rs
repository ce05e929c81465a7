//! The gate for operations that need a complete store.
//!
//! A node that starts without data serves requests while its first sync is still running. [`RULES`] classifies
//! every route, command and library call by what it needs, and tests fail if one is missing. An operation that
//! needs a complete store waits for the gate, which opens when the node becomes ready and never closes again.

use crate::trust::{Proofs, recall_revoked};
use rumormill_api::SyncView;
use rumormill_core::{Engine, Store};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// How long a request waits for the gate before it fails. This covers the start of a node that has little to
/// fetch, and is well below the request timeout.
pub(crate) const WAIT_MAX: Duration = Duration::from_secs(5);

/// What an operation requires of the first sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Need {
    /// Nothing, even for a client with a token.
    Nothing,
    /// Nothing for the operation itself. A client with a token waits for the gate, because revocations are
    /// stored as keys and may not have arrived yet.
    Revocations,
    /// As `Revocations`, but some arguments make the operation wait: a condition or a removal in a write, and
    /// the `Last-Event-ID` of a watch, which makes the node state that all other keys are gone.
    Depends,
    /// The operation waits for the gate. On a partial member list it would name the wrong nodes.
    Ready,
    /// As `Ready`, and the operation refuses an incomplete store. Some commands can be forced.
    Synced,
}

/// The operations that have the same requirement.
struct Rule {
    need: Need,
    /// Enforced by the HTTP middleware. A route that is not listed waits for the gate.
    routes: &'static [&'static str],
    /// Commands are HTTP clients, and inherit the rules of the routes that they use.
    #[cfg_attr(not(test), expect(dead_code, reason = "tests compare this list with the CLI"))]
    commands: &'static [&'static str],
    /// Public methods of [`NodeHandle`](crate::NodeHandle). A library caller presents no token.
    #[cfg_attr(not(test), expect(dead_code, reason = "tests compare this list with the source"))]
    calls: &'static [&'static str],
}

/// The classification of every operation. DNS has no entry of its own: service names need the gate.
#[rustfmt::skip]
const RULES: [Rule; 5] = [
    Rule {
        need: Need::Nothing,
        routes: &[
            "GET /healthz", "GET /readyz", "GET /metrics", "GET /api/v1/status", "GET /api/v1/openapi.json",
            "GET /seat",
        ],
        commands: &["status", "run", "demo", "sim", "bench", "maelstrom", "keygen", "token", "completions", "man"],
        calls: &[
            "id", "address", "local_addr", "url", "status", "extended_status", "ready", "synced", "left",
            "shutdown", "shutdown_checked",
        ],
    },
    Rule {
        need: Need::Revocations,
        routes: &[
            "GET /gossip", "GET /observe", "GET /api/v1/members", "DELETE /api/v1/members/{node}",
            "GET /api/v1/services", "POST /api/v1/services", "DELETE /api/v1/services/{name}", "GET /api/v1/keys",
            "GET /api/v1/keys/{key}", "GET /api/v1/counters/{name}", "GET /api/v1/sets/{name}",
            "GET /api/v1/seen/{node}/{generation}", "GET /api/v1/dns", "GET /api/v1/config",
            "PATCH /api/v1/config", "POST /api/v1/join", "POST /api/v1/leave", "GET /api/v1/trace",
            "GET /api/v1/minutes", "GET /api/v1/incidents", "POST /api/v1/codes", "POST /api/v1/revocations",
            "POST /api/v1/sync/accept-loss", "GET /api/v1/trace/facts", "POST /api/v1/members/{node}/leave",
        ],
        commands: &[
            "members", "keys", "get", "set", "incr", "service", "keyring", "revoke", "forget", "report", "leave",
            "join", "dashboard", "accept-loss",
        ],
        calls: &[
            "members", "member_events", "keys", "get", "get_as", "entry", "watch", "watch_all", "set", "set_for",
            "put", "increment", "set_add", "flush", "join", "forget", "drain", "leave", "leave_within",
            "left_behind", "tuning", "tune", "log_filter", "set_log_filter", "trace", "publish", "withdraw",
            "reserve_services", "set_tags", "services", "exchange_keys", "revoke",
            "wait_for_acks", "history", "recent_changes",
            "register", "deregister", "set_health", "set_maintenance", "local_instance", "local_instance_by_check",
            "local_instances", "check_unreserved", "catalog", "catalog_changes",
        ],
    },
    Rule {
        need: Need::Depends,
        routes: &[
            "PUT /api/v1/keys/{key}", "POST /api/v1/counters/{name}", "POST /api/v1/sets/{name}",
            "GET /api/v1/watch",
        ],
        commands: &["watch"],
        calls: &["change", "set_if"],
    },
    Rule {
        need: Need::Ready,
        routes: &[
            "DELETE /api/v1/keys/{key}", "GET /api/v1/owners/{key}", "GET /api/v1/watch/owners/{key}",
            "GET /api/v1/watch/cluster", "GET /api/v1/prometheus/targets", "GET /api/v1/history/changes",
            "GET /api/v1/history/keys/{key}", "DELETE /api/v1/history/keys/{key}", "POST /api/v1/rollback/keys/{key}",
            "DELETE /api/v1/history/changes",
        ],
        commands: &["del", "owners", "render", "history"],
        calls: &[
            "delete", "set_remove", "owners", "watch_owners", "watch_cluster", "watch_catalog", "accept_data_loss",
            "rollback", "purge_history", "purge_history_prefix",
        ],
    },
    Rule {
        need: Need::Synced,
        routes: &["POST /api/v1/rollback"],
        commands: &["backup", "restore", "rollback"],
        calls: &["rollback_prefix"],
    },
];

/// Returns the path pattern of every route.
pub(crate) fn route_paths() -> impl Iterator<Item = &'static str> {
    RULES.iter().flat_map(|rule| rule.routes).filter_map(|route| Some(route.split_once(' ')?.1))
}

/// Returns the requirement of an HTTP request. The dashboard's files need nothing.
pub(crate) fn route_need(method: &str, path: &str) -> Need {
    let method = if method == "HEAD" { "GET" } else { method };
    let matches = |route: &&str| {
        route.split_once(' ').is_some_and(|(listed, pattern)| {
            listed == method
                && pattern.split_once('{').map_or(pattern == path, |(start, _)| path.starts_with(start))
        })
    };
    match RULES.iter().find(|rule| rule.routes.iter().any(matches)) {
        Some(rule) => rule.need,
        None if path.starts_with("/api/") => Need::Ready,
        None => Need::Nothing,
    }
}

/// An operation needs a complete store, and the node's first sync did not end within a few seconds.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
#[error("this operation needs a complete store, but the node is {sync}; retry later or use another node")]
pub struct NotReady {
    /// The state and progress of the sync.
    pub sync: Box<SyncView>,
}

/// The driver's end of the gate.
#[derive(Debug, Default)]
pub(crate) struct Gate {
    is_open: watch::Sender<bool>,
    pub(crate) proofs: Option<Arc<Proofs>>,
}

impl Gate {
    pub(crate) fn subscribe(&self) -> watch::Receiver<bool> {
        self.is_open.subscribe()
    }

    /// Opens the gate if the node has become ready.
    pub(crate) fn update(&self, engine: &Engine<Store>) {
        if engine.sync_status().is_ready && !*self.is_open.borrow() {
            // The task that watches revocations may lag behind the store.
            if let Some(proofs) = &self.proofs {
                recall_revoked(engine.state(), proofs);
            }
            self.is_open.send_replace(true);
        }
    }
}

#[cfg(test)]
mod tests;
