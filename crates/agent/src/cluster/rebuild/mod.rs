//! Keeps old disks from changing a cluster that was rebuilt from a backup.
//!
//! A backup has no write IDs, so a restore makes new writes. A node that still has the original writes would add its
//! counters to the restored ones, and bring back deleted keys. The first restore therefore begins an *epoch*, and two nodes
//! exchange data only while they are in the same one.
//!
//! A node that is offered a later epoch enters it, unless it has writes that are older than the cluster itself. Such a node
//! is *held*: it serves its own data, and dials again until an operator has decided to merge or to discard that data.
//!
//! A backup need not identify its cluster, so a restore cannot know whether it is a rebuild. No member of a
//! running cluster has writes that are older than that cluster, so a restore into one holds back none. A restore on a lone node,
//! however, holds back the cluster that it later joins. An undecided hold must therefore stop nothing but the exchange of data.

mod epoch;
mod message;
mod link;
mod registers;
mod hold;
mod replaced;
mod admission;
mod transfer;
mod join;
mod guard;
mod identities;
mod copy;

pub(crate) use copy::OldDataCopies;
pub use copy::{CopySaver, OldDataCopy};
pub(crate) use epoch::check_stored_epoch;
pub(crate) use guard::EpochGuard;
pub(crate) use hold::NewerHub;
pub(crate) use join::DeliberateJoin;
pub(crate) use link::FIRST_TEST_LINK_NUMBER;
pub(crate) use registers::node_that_stops_updates;
