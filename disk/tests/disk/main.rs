//! Tests of the storage code on real directories (`folder`) and on a simulated faulty disk (`medium`), both
//! for one node (`faults`) and for simulated clusters (`cluster`).

mod cluster;
mod faults;
mod folder;
mod faulty_disk;
mod released;
mod support;
