//! The swarm for leaves: S1 to S4, and D2 to D5 on machines that are leaves.
//!
//! The first hosts are members, and the others leaves. Partitions separate hubs from each other and from leaves, so that a leaf
//! often moves to a hub that is behind.

mod operations;
mod run;
mod checks;

pub(super) use run::run_seed;
