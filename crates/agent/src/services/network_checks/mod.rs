//! The definitions of network checks, and the evaluation of their results. The driver runs the checks.

mod target;
mod tracker;

pub use target::{CheckRequester, HttpTarget, Target, escape_url};
pub use tracker::{CheckTracker, Outcome, RecentRuns, Report, Schedule, TIMES_MS};
