//! A driver for agents. It does what the tasks of a native node do, in one event queue.

mod disk;
mod host;
mod commit;
mod discovery;
mod restore;
mod session;
mod uplink_table;
mod state;
mod drive;
mod links;
mod uplinks;
mod services;
mod sites;
mod requests;

pub(crate) use disk::{Disk, DiskFault};
pub(super) use host::{Options, Settings, Stop};
pub(crate) use restore::{RestoreRun, parse_backup};
pub(super) use state::{Cluster, TICK};
