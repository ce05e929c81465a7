//! Staged rollouts without a leader.
//!
//! A rollout is a write that is timestamped when it starts, and takes effect only after every participant has run it
//! successfully. The key keeps its stable value until then, so reverting needs no write to it. Nodes coordinate through
//! reserved registers: one *plan* for each key, and one *report* for each participant.
//!
//! 1. A plan is live while the key has the value that the plan replaces, and no participant has reported a failure.
//! 2. A healthy participant starts when all earlier waves have passed. It saves a *start mark* on its disk, and then
//!    stages the value for its *consumers*, the programs that configure the service.
//! 3. The soak begins when all consumers have confirmed the value. The participant passes on health checks that started
//!    after the soak, once the consumers have confirmed again.
//! 4. A failed check or command, a change of consumers, a restart, the deadline or an abort ends the rollout.
//! 5. A node that sees a live plan and all passes writes the value to the key, with the plan's timestamp.
//! 6. A node that sees an ended plan *closes* it: it replaces the value in the plan with the outcome.
//!
//! Nothing here modifies the store or performs I/O. The functions return [`Write`]s, which the driver applies.

mod plan;
mod registers;
mod waves;
mod status;
mod commands;
mod machine;
mod attempt;
mod decide;
pub mod consumer;

pub use commands::{DEADLINE_MAX, Proposal, StartError, abort, purge, start};
pub use decide::{Action, Rollouts, Staged};
pub use machine::{Checks, Consumer, Machine, Mark, Rejection, ServiceState};
pub use plan::{Cause, Failure, OUTPUT_BYTES_MAX, Outcome, Plan, Report, RolloutId, ValueVersion};
pub use registers::{PREFIX, REPORT_RETENTION, Write, planned_keys};
pub use status::{Stage, Status};
pub use waves::{InvalidWaves, Waves};
