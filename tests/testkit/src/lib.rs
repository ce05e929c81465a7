//! Starts and controls processes for tests and benchmarks. Every process belongs to a value that kills it on drop.
//!
//! This crate does not link the node, so it can run any version of the binary. The functions of [`Binary`] and
//! [`Process`] return errors. Tests use [`testing`] and [`fixture`], which locate the binary and panic instead.

mod backup;
mod binary;
mod child;
mod os;
mod log;
mod node;
mod guard;
mod demo;
mod ports;
mod wait;
pub mod cluster;
pub mod http;
pub mod kubernetes;
#[cfg(unix)]
pub mod usage;
#[cfg(unix)]
pub mod namespace;
#[cfg(unix)]
pub mod mirror;
#[cfg(unix)]
pub mod comparison;
#[cfg(unix)]
pub mod nginx;
pub mod testing;
pub mod fixture;

pub use backup::without_marks;
pub use binary::{Binary, remove_inherited_settings, stdout_of, use_defaults_in};
pub use child::Running;
pub use demo::Demo;
pub use guard::Guard;
pub use node::Process;
#[cfg(unix)]
pub use os::Group;
pub use ports::{consecutive_ports, loopback};
pub use wait::wait_for;
