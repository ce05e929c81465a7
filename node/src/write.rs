//! Conditional and unconditional writes through a [`NodeHandle`](crate::NodeHandle).
//!
//! A write is either applied locally at once and then replicated, or rejected without any effect.

pub use rumormill_agent::keys::write::{Change, ChangeError, Condition, TTL_MAX, TTL_MIN, Written};

/// The prefix of keys that only nodes may write. Clients can read them.
pub use rumormill_core::store::RESERVED_PREFIX as OWN_PREFIX;
