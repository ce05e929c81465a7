//! The shop demo on a simulated network. **This package is internal, and its interface can change in any version.**
//!
//! It is a driver for five real agents, as `rumormill-node` is for one. The dashboard sends it the requests that it would send
//! to a native node, and the agents decide all responses. The nodes have no disks and no credentials. The library performs no
//! I/O: its caller passes in the messages and the time.

#![forbid(unsafe_code)]
#![allow(missing_docs, reason = "the package is internal, so its items follow the rules for private ones")]

mod text;
mod network;
mod observer;
mod node;
mod cluster;
mod handle;
mod shop;
mod actions;
mod commands;
mod routes;
mod server;
#[cfg(test)]
mod tests;

pub use server::Server;
