//! The format of a backup, and the decisions of a restore.
//!
//! A backup is JSON Lines. It contains no members, tombstones or writer identities, so it can be restored into any cluster, and
//! more than once.
//!
//! Both operations run in the client. A backup reads a [`BackupSource`],
//! which is the HTTP API or a store. A restore writes to a [`RestoreTarget`], which is the HTTP API or a simulated node.

mod line;
mod marks;
mod writer;
mod parser;
mod plan;
mod leaves;
mod target;
mod batch;
mod restore;

pub use line::{BackupLine, StoredEntry, array_elements};
pub use marks::MarkWriter;
pub use parser::{Backup, BackupKey, MalformedBackup, describe_json_error};
pub use plan::{KeyRefusal, RestoreOutcome, RestoreStep};
pub use restore::{Interrupted, RestoreReport, restore};
pub use target::{ErrorEffect, RestoreOptions, RestoreTarget};
pub use writer::{BackupOptions, BackupSource, BackupSummary, encode_store, write_backup};
