//! Decides whether a peer belongs to this node's cluster, so that two clusters do not merge by accident.
//!
//! A cluster's *identity* is the set of its *founders*, which are the first processes that met each other or had data. Two nodes
//! exchange frames only while they have a founder in common. The agent's guard enforces that for a store, and
//! [`GuardedEngine`] for any other state.
//!
//! An identity is *established* once its cluster has data of its own. A node without an established identity accepts every peer,
//! and adopts that peer's identity. Two established identities without a common founder are united if either node
//! recognises the other. Otherwise the nodes refuse each other.
//!
//! A false refusal splits a cluster, so every doubt is resolved in favour of the peer.
//!
//! This module is internal, and can change in any version.

#![allow(missing_docs, reason = "the module is internal, so its items follow the rules for private ones")]

mod founders;
mod own;
mod comparison;
mod guarded_engine;

pub use comparison::{Comparison, Introduction, Relation};
pub use founders::Identity;
pub use guarded_engine::{GuardedEngine, Provenance, StateChange};
pub use own::OwnIdentity;
