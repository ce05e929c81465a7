//! The swarm for the rules of [identities](rumormill_core::identity): two clusters share a key and a pool of machines.
//!
//! The run records the cluster to which each node belongs. No node may ever have a key or a member of the other cluster, and after
//! each episode, both clusters must be whole.
//!
//! The episodes avoid only what no rule can decide. An empty node whose own seed leads to the other cluster joins that one. So does
//! an empty node that the other cluster dials, if it has no seeds, or has the name and the seeds of a member there.

mod layout;
mod run;
mod checks;
mod episodes;

pub(super) use episodes::run_seed;
