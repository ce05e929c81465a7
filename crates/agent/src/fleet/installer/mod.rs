//! The decisions of `rumormill sync`, which the binary and the simulator share.
//!
//! A driver has two concurrent parts, as for any consumer of rollouts. Its *poller* exchanges requests with the node, and
//! its *worker* performs one [`Step`] at a time.
//!
//! A *release* is a directory with the rendered files of one bundle. The link must point to the release that is on trial,
//! or else to the good one. A trial therefore ends by being dropped, and a new process, which has no trial, first restores.

mod journal;
mod backoff;
mod reach;
mod uplink;
mod trial;
mod releases;
mod node_view;
mod fetch;
mod work;
mod verdict;
mod turn;
mod state;
mod schedule;
mod steps;
mod inputs;
mod report;
mod log;
#[cfg(test)]
mod tests;

pub use journal::Journal;
pub use releases::{Release, StoredReleases};
pub use state::{Installer, InstallerConfig};
pub use work::{Step, StepError};
