//! The history of registers, and the planning of rollbacks and purges.
//!
//! The store reports each change to a `recorder`. The history is an undo log: `changes` records what reads returned before
//! each change, on a monotonic clock of its own. `coverage` maps that clock to the wall clock and lists the recorded periods,
//! and `receipts` records when the node was behind. `prefix_plan` plans a rollback from these, without the writers'
//! timestamps.
//!
//! A running node and a node that reads its file apply the same records with the same code (`state`).

mod version;
mod list;
mod summary;
mod presence;
mod ages;
mod lag;
mod coverage;
mod record;
mod frame;
mod snapshot;
mod table;
mod eviction;
pub(crate) mod purge;
mod notes;
mod journal;
pub(crate) mod state;
mod changes;
mod receipts;
mod annotate;
pub(crate) mod recorder;
pub(crate) mod retention;
mod file;
pub(crate) mod load;
mod saver;
pub(crate) mod timeline;
mod error;
pub(crate) mod plan;
mod obstacles;
pub(crate) mod prefix_plan;
pub(crate) mod purge_plan;
#[cfg(test)]
mod tests;

pub(crate) use error::command_arguments;
pub(crate) use version::format_id;

pub use error::{HistoryError, UsableTimes, format_time};
pub use file::FILE;
pub use journal::HistoryBatch;
pub use recorder::HistoryStats;
pub use saver::{FileRewrite, HistorySaver, RewriteResult};
pub use state::HistorySettings;
