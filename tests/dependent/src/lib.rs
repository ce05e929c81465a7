//! The examples of the node's library, which `build.rs` copies from the manual and from the documentation comments.
//!
//! Inside `rumormill-node`, an example could use the node's own dependencies. Here it has only those of an application.

#![allow(
    unused,
    unreachable_pub,
    unused_qualifications,
    clippy::all,
    reason = "examples are written to be read"
)]

include!(concat!(env!("OUT_DIR"), "/examples.rs"));

// Cargo does not run the tests of a build script.
#[cfg(test)]
#[path = "../build.rs"]
mod build_script;
