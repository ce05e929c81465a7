//! Draws the requests and the faults of a run from its seed.

mod state;
mod run;
mod faults;
mod requests;
mod data;
mod deployments;
mod revisions;
mod instances;

pub(super) use requests::OF_OTHER_SWARMS;
pub(super) use run::{Outcome, run_seed};
pub(super) use state::Counts;
