//! Decides which cluster a node is in, so that one cluster does not split and two do not merge by accident.
//!
//! A cluster's *identity* is the set of its *founders*, which are the processes that began it. Two nodes exchange frames only while
//! they have a founder in common. The agent's guard enforces that for a store, and [`GuardedEngine`] for any other state.
//!
//! 1. **A node gets its cluster through its seeds.** One without seeds founds a cluster. Nodes without a cluster share their
//!    founders, and found one together once all seeds that they depend on have responded (`own`).
//! 2. **Two clusters with data refuse each other**, unless an operator unites them, or one replaces a member of the other (`rules`).
//! 3. **Each union and each refusal is reported.**
//!
//! This module is internal, and can change in any version.

#![allow(missing_docs, reason = "the module is internal, so its items follow the rules for private ones")]

mod founders;
mod founding;
mod known_members;
mod comparison;
mod own;
mod rules;
mod guarded_engine;

pub use comparison::{Comparison, Intent, Introduction, Relation};
pub use founders::Identity;
pub use guarded_engine::{GuardedEngine, Provenance, StateChange};
pub use own::OwnIdentity;
