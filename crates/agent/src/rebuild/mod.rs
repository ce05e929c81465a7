//! Keeps old disks from changing a cluster that was rebuilt from a backup.
//!
//! A backup has no write IDs, so a restore makes new writes. A node that still has the original writes would add its
//! counters to the restored ones, and bring back deleted keys. The first restore therefore begins an *epoch*, and two nodes
//! exchange data only while they are in the same one.
//!
//! A node that is offered a later epoch enters it, unless it has writes that are older than the cluster itself. Such a node
//! is *held*: it serves its own data, and dials again until an operator has decided to merge or to discard that data.
//!
//! A backup does not identify its cluster, so a restore cannot know whether it is a rebuild. It need not: no member of a
//! running cluster has writes that are older than that cluster.

mod epoch;
mod message;
mod link;
mod registers;
mod admission;
mod transfer;
mod guard;
mod copy;

pub(crate) use copy::DiscardedData;
pub use copy::{CopySaver, DiscardedCopy};
pub(crate) use epoch::check_stored_epoch;
pub(crate) use guard::EpochGuard;
