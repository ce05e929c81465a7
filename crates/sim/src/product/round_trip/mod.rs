//! The swarm for backups: every store that clients and gossip produce restores into an empty cluster with equal reads.
//!
//! Clients write to three separated nodes, up to the limits of each. The merged store can then exceed those limits.

mod clients;
mod run;

pub(super) use run::run_seed;
