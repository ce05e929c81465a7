//! Staged rollouts without a leader. The agent and the simulator share these decisions.
//!
//! **This package is internal, and its interface can change in any version.** Use `rumormill-node`.
//!
//! A rollout is a write that is timestamped when it starts, and takes effect only after every participant has run it
//! successfully. The key keeps its stable value until then, so reverting needs no write to it. Nodes coordinate through
//! reserved registers: one *plan* for each key, with a *timer* for its deadline, and one *report* for each participant.
//!
//! 1. A plan is live while the key has the value that the plan replaces, and no participant has reported a failure.
//! 2. A healthy participant starts when all earlier waves have passed and still run. It saves a *start mark* on its disk,
//!    and then stages the value for its *consumers*, the programs that configure the service.
//! 3. The soak begins when all consumers have confirmed the value and the *warm-up* has ended. The participant passes on
//!    health checks that started after the soak, once the consumers have confirmed again.
//! 4. Failed checks after the warm-up, a failed command, a change of consumers, a restart, the deadline, an abort or the
//!    revocation of its token end the rollout.
//! 5. When all participants of a live plan have passed and still run, the first of them writes the value to the key, with
//!    the plan's timestamp. Any node repeats that write if it is lost.
//! 6. A node that sees an ended plan *closes* it: it replaces the value in the plan with the outcome. A failed plan keeps a
//!    copy of the value for operators, which no node stages.
//!
//! Nothing here modifies the store or performs I/O. The functions return [`Write`]s, which the driver applies.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

mod plan;
mod registers;
mod timer;
mod waves;
mod status;
mod commands;
mod undo;
mod context;
mod check_log;
mod peers;
mod attempt;
mod index;
mod decide;
mod purge;
mod eraser;
pub mod consumer;
#[cfg(test)]
mod tests;

pub use attempt::DEFAULT_WARM_UP_MAX;
pub use check_log::CheckLog;
pub use commands::{DEADLINE_MAX, Proposal, StartError, abort, abort_for_revocation, start};
pub use context::{Checks, Consumer, FailedChecks, Mark, Rejection, RolloutContext, ServiceState};
pub use decide::{Action, Rollouts, Staged};
pub use eraser::{Eraser, Retention};
pub use index::{Changes, PlanIndex};
pub use peers::{Connectivity, lists_peers, running_generation};
pub use plan::{
    Cause, Circumstance, Failure, OUTPUT_BYTES_MAX, Options, Outcome, Plan, Report, RolloutId, Starter,
    ValueVersion,
};
pub use purge::{covering_purge_us, purge};
pub use registers::{
    PLAN_PREFIX, PREFIX, REPORT_PREFIX, REPORT_RETENTION, TIMER_PREFIX, Write, failed_value, planned_keys,
};
pub use status::{Stage, Status};
pub use undo::{INCIDENT_SPAN, LatestChange, running};
pub use waves::{InvalidWaves, Waves};
