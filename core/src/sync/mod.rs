//! Synchronisation with peers: the per-peer send queues, the scheduling of anti-entropy repair, and the
//! comparison of member lists.
//!
//! Anti-entropy works from the difference between two nodes' current states, so it does not depend on when or
//! how a write was first broadcast.

pub(crate) mod acks;
mod dependencies;
pub(crate) mod first_sync;
mod instances;
pub(crate) mod lists;
mod outbox;
mod pending;
mod repair;
pub(crate) mod stall;

pub(crate) use first_sync::FirstSync;
pub(crate) use instances::{InstanceListOutbox, InstanceLists, publishes_instance_list};
pub(crate) use outbox::{Hashes, Outbox, PendingDelta};
pub(crate) use pending::Outboxes;
pub(crate) use repair::Repairs;
