//! The gate for operations that need a complete store.
//!
//! A node that starts without data serves requests while its first sync is still running. An operation that needs a
//! complete store waits for the gate, which is open while the node is synced. It closes again only if a node that has assumed to be complete
//! learns of missing data. Each route declares its [`SyncRequirement`], and library calls wait for the gate themselves.

use rumormill_agent::Agent;
use tokio::sync::watch;

/// What an operation requires of the first sync.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SyncRequirement {
    /// Nothing, even for a client with a token.
    Nothing,
    /// Nothing for the operation itself. A client with a token waits for the gate, because revocations are
    /// stored as keys and may not have arrived yet. The handler can still wait for some arguments, such as the
    /// condition of a write.
    Revocations,
    /// Like `Revocations` if the node has the key that the request reads, and otherwise like `Ready`.
    Key,
    /// The operation waits for the gate, because a partial store or member list would give a wrong result.
    Ready,
}

/// The driver's end of the gate.
#[derive(Debug, Default)]
pub(crate) struct ReadinessGate {
    is_open: watch::Sender<bool>,
}

impl ReadinessGate {
    pub(crate) fn subscribe(&self) -> watch::Receiver<bool> {
        self.is_open.subscribe()
    }

    pub(crate) fn update(&self, agent: &Agent) {
        if *self.is_open.borrow() != agent.has_data() {
            self.is_open.send_replace(agent.has_data());
        }
    }
}
