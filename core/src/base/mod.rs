//! Foundations for all other modules: configuration, identifiers, roles, time, hashing, random numbers and
//! collections.
//!
//! Everything here behaves identically on all targets, and is independent of state, membership and messages.

pub mod config;
pub mod hash;
pub mod id;
pub mod ordered;
pub mod record;
pub mod rng;
pub(crate) mod role;
pub mod service_name;
pub(crate) mod shared;
pub mod sort;
pub mod time;
