//! The swarm for the chunks of large bundles: uploads, commits, collection, rollbacks and purges.
//!
//! It has its own operator, which deploys far more often than the other one, from several nodes at once, and with a grace period
//! that is shorter than its partitions.

mod losses;
mod run;
mod operations;
mod checks;

pub(super) use run::run_seed;
