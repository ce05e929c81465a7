//! The parts that `sync` and `--staged` share. Each is a *consumer*: a state machine that a poller connects to the node,
//! while a worker runs the user's commands.

mod shared;
mod poller;
pub(super) mod inventory;
mod staged;
pub(super) mod stable_copy;

pub(super) use poller::{Consumer, Poller};
pub(super) use shared::Shared;
pub(super) use staged::{RolloutConsumer, UsedKeys};
