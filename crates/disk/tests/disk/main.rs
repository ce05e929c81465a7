//! Tests of the storage code on real directories (`folder`) and on a simulated faulty disk (`faulty_disk`).
//! The simulated disk is used both for one node (`faults`) and for simulated clusters (`cluster`).

mod cluster;
mod cost;
mod failed_syncs;
mod faults;
mod folder;
mod faulty_disk;
mod log;
mod released;
mod support;
