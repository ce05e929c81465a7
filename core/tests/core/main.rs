//! The core's tests that look at it from outside.

mod copies;
mod deaths;
mod departure;
mod engines;
mod first_sync;
mod guests;
mod mad;
mod membership;
mod plumtree;
mod ranges;
mod redial;
mod vectors;
mod wire;

/// A small network for a handful of engines: no latency, no loss, one queue.
mod net;
