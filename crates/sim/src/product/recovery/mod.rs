//! The swarm for the operations that can lose or corrupt data: rolling updates, faulty and old disks, and rebuilds.
//!
//! Each seed runs one of them. It has its own operator, because the other one's checks of the history assume that a
//! cluster keeps its data.

mod run;
mod rolling_update;
mod faulty_disks;
mod rebuild;
mod old_data;
mod undecided;
mod formation;

pub(super) use run::{run_formation_seed, run_seed, run_undecided_seed};
