//! The swarm for the whole product: real agents and consumers, on simulated disks and a simulated network.
//!
//! An `operator` sends every kind of request and injects faults. The checkers judge from the responses, from the reads that
//! `truth` records, and from the values that the services ran. Each of them panics if a guarantee is broken.
//!
//! All times are *true* times unless their name says otherwise. Every input takes one microsecond, so no two changes have the
//! same time.

mod support;
mod directory;
mod truth;
mod rollout_observer;
mod site;
mod neighbour;
mod deploy_observer;
mod leaf_observer;
mod cluster;
mod checks;
mod operator;
mod recovery;
mod chunks;
mod leaves;
mod fleet;
mod round_trip;
mod two_clusters;
mod tests;
