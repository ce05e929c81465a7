//! Decides whether a peer belongs to this node's cluster, so that two clusters do not merge by accident.
//!
//! A cluster's *identity* is the set of its *founders*, which are the first processes that met each other or had data. Two nodes
//! exchange frames only while they have a founder in common. The guard in `rebuild` enforces that.
//!
//! An identity is *established* once its cluster has data of its own. A node without an established identity accepts every peer,
//! and adopts that peer's identity. Two established identities without a common founder are united if either node
//! recognises the other. Otherwise the nodes refuse each other.
//!
//! A false refusal splits a cluster, so every doubt is resolved in favour of the peer.

mod founders;
mod own;
mod comparison;

pub(crate) use comparison::{Comparison, Introduction, LatestRefusal, Relation};
pub use comparison::{REFUSAL_REASON, Refusal};
pub(crate) use founders::Identity;
pub(crate) use own::{OwnIdentity, check_stored_identity};
