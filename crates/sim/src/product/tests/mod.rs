//! The swarm, and fixed sequences of faults.

mod swarm;
mod rollbacks;
mod determinism;
mod diagnosis;
mod clocks;
mod holds;
mod merges;
mod connections;
mod leaves;
mod admission;
mod stalls;
