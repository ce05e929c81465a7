//! How nodes come to hold the same: what is owed to each peer until it can be sent,
//! repair of the state in pages, and the comparison of member lists part by part.
//! What is said here follows from what two nodes hold, not from when it was new.

pub(crate) mod first_sync;
pub(crate) mod lists;
mod outbox;
mod pending;
mod repair;

pub(crate) use first_sync::FirstSync;
pub(crate) use outbox::{Outbox, PendingDelta, PendingSummary};
pub(crate) use pending::Pending;
pub(crate) use repair::Repairs;
