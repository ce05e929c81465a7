//! A driver for agents. It does what the tasks of a native node do, in one event queue.

mod host;
mod session;
mod state;
mod drive;
mod links;
mod services;
mod sites;
mod requests;

pub(super) use host::{Options, Release, Stop};
pub(super) use state::{Cluster, TICK};
