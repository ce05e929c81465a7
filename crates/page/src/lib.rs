//! The static files of the Rumormill dashboard, compressed with Brotli where that reduces their size.
//!
//! `files/` contains a prebuilt copy of the dashboard, so that building the binary requires only a Rust
//! toolchain. `cargo xtask renew-page` rebuilds the copy and records the state of its sources in `made-from`.

/// The relative path and contents of each dashboard file. Paths of compressed files end in `.br`.
pub static FILES: &[(&str, &[u8])] = include!(concat!(env!("OUT_DIR"), "/files.rs"));
