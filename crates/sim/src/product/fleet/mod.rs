//! The swarm for the safeguards of a deployment: D7 to D9.
//!
//! Each run deploys one bundle to a fleet whose machines boot, are degraded, share outages and uplinks, and enter maintenance.

mod setup;
mod plan;
mod operations;
mod checks;
mod run;

pub(super) use run::run_seed;
pub(super) use setup::{Kind, Layout, add_leaf, confirmed_count, start_deployment, start_fleet};
