//! Groups failures by their cause, and sorts the groups by impact. The dashboard and `rumormill status` both
//! show the result. All functions are pure.
//!
//! The member and instance lists decide which failures are open, so a failure is listed even if its record has been
//! evicted. The incident records supply the start times and the resolved failures.

mod model;
mod symptoms;
mod partition;
mod grouping;
mod outages;
mod describe;

pub use grouping::group;
pub use model::{Cause, Group, Input, NODE_LOST, Record, Severity, State, Symptom, is_browser_tab, untimed};

#[cfg(test)]
mod tests;
