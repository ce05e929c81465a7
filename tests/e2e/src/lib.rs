//! The harness for end-to-end tests with a real browser and real nodes. Every process is owned by a guard
//! that stops it on drop.
//!
//! The tests use only the dashboard and the HTTP API, so this crate links neither the node nor the dashboard.
//! A typical test starts nodes, opens the page, acts, waits for the result with [`until()`], and ends with
//! [`Browser::assert_quiet_console`].
//!
//! `cargo xtask test browser` builds the binary and the bundle and passes their locations (see [`settings`]).
//! Without it, the harness uses cargo's default locations.

mod browser;
mod certificate;
mod cluster;
mod driver;
mod files;
pub mod settings;
mod pool;
mod server;
mod timing;
mod trials;
mod wait;

pub use browser::{Browser, Message, Scheme, Viewport};
pub use certificate::Certificate;
pub use cluster::Cluster;
pub use files::{BundleCopy, FileServer, temp_dir};
pub use rumormill_testkit::Guard;
pub use server::{Server, free_address, shell};
pub use trials::run_trials;
pub use wait::until;
