//! The logic of a Rumormill node, without I/O.
//!
//! **This package is internal, and its interface can change in any version.** Use `rumormill-node`. The types that it
//! re-exports from here are stable under its paths.
//!
//! An [`Agent`] owns the gossip engine, the history, the service registry, revocations, the store's limits, incidents and
//! the [`fleet`]. A driver passes it network input, check results and the time, and performs its [`Output`]s. Clients change it
//! with the types in [`request`]. Rules that involve two features belong here, where the simulator tests them.
//!
//! The package uses no clock, file, socket or thread. The same input gives the same output on every target.

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "the package is internal, so its items follow the rules for private ones")]

mod error;
pub mod files;
pub mod keys;
pub mod tokens;
pub mod services;
pub mod history;
pub mod backup;
pub mod cluster;
mod incidents;
pub mod fleet;
mod agent;
pub mod tasks;
pub mod request;
pub mod observe;

pub use agent::fleet::revisions::RevisionError;
pub use agent::{
    Agent, AgentConfig, CheckReport, LossMarker, NotComplete, Output, Recovered, Savers, UncommittedChanges,
};
pub use error::{FlushError, ForgetNodeError, NotReady, WriteFileError};

/// The target of the agent's log messages. The documented filter `rumormill_node=debug` must select them.
const LOG_TARGET: &str = "rumormill_node::agent";

/// The installer runs in `rumormill sync` instead of a node, and the default filter of that command names this target.
const SYNC_LOG_TARGET: &str = "rumormill::automation::sync";
