//! Integration tests of the core crate, using only its public API.

mod snapshots;
mod clock_corrections;
mod custom_state;
mod driver_mistakes;
mod dead_links;
mod deaths;
mod down_members;
mod leave;
mod engines;
mod first_sync;
mod acks;
mod acked_removals;
mod browser_clients;
mod faulty_peer;
mod instances;
mod membership;
mod merge;
mod merge_register;
mod missing_peers;
mod plumtree;
mod ranges;
mod redial;
mod state_laws;
mod vector_state_laws;
mod vectors;
mod wire;

/// An in-memory network for a few engines, with a single queue and no latency or random loss.
mod net;
