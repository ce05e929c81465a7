//! Tests of the storage code on real directories (`folder`) and on a simulated faulty disk (`platter`), both
//! for one node (`faults`) and for simulated clusters (`cluster`).

mod cluster;
mod faults;
mod folder;
mod platter;
mod released;
mod support;
