//! The lines of a backup, and the decisions of a restore.
//!
//! A restore runs in the client, so that it also works with nodes of earlier releases. The command and the simulator
//! each implement [`RestoreTarget`].

mod line;
mod plan;
mod restore;

pub(crate) use line::encode_store;
pub use line::{BackupLine, StoredEntry, array_elements, counter_value};
pub use plan::{KindConflict, RestoreOutcome, RestoreStep};
pub use restore::{RestoreOptions, RestoreTarget, restore, restore_key};
