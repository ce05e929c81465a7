//! An embeddable Rumormill node. [`Node::builder`] starts a node on a tokio runtime and returns a
//! [`NodeHandle`] for reading and writing the replicated store.
//!
//! ```
//! use rumormill_node::Node;
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let node = Node::builder().name("alpha").listen("127.0.0.1:0").start().await?;
//! node.set("colour", "blue").await?;
//! assert_eq!(node.get("colour").await?, Some("blue".into()));
//! node.leave().await?;
//! node.shutdown().await;
//! # Ok(())
//! # }
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! The engine in `rumormill-core` makes all protocol decisions. This crate gives it a clock and WebSocket
//! connections, and serves the HTTP API.
//!
//! - [`builder`], [`handle`], [`mod@write`] and [`watch`] are the library interface.
//! - `driver`, [`link`] and [`faults`] run the engine.
//! - [`trust`] authenticates nodes and clients.
//! - [`events`], `convert` and [`http`] expose the node's state, and [`client`] is a client for the HTTP API.
//! - [`maelstrom`] runs the engine over standard input and output.

#![forbid(unsafe_code)]

pub mod builder;
pub mod handle;
pub mod write;
pub mod watch;
pub mod services;
pub mod cluster;
pub mod owners;
#[cfg(feature = "dns")]
pub mod dns;
pub mod address;
mod capacity;
mod cgroup;
mod clock;
mod discovery;
pub mod disk;
pub mod draft;
mod driver;
mod gate;
mod log;
mod revocation;
mod shutdown;
mod stopped;
mod store_driver;
mod incidents;
mod trace;
mod minutes;
mod timings;
pub mod rlimit;
pub mod faults;
pub mod link;
pub mod events;
mod convert;
mod resolver;
pub mod http;
pub mod client;
pub mod manual;
pub mod maelstrom;
pub mod suggest;
pub mod trust;

pub use address::{InvalidAddress, OutOfReach, join_address};
pub use builder::{LogControl, Node, NodeBuilder, StartError};
pub use cluster::Updates;
pub use disk::FlushError;
pub use driver::ExitReason;
pub use faults::Faults;
pub use gate::NotReady;
pub use handle::{ForgetNodeError, JoinError, LogError, NodeHandle, ReadError, Stopped, TuneError};
pub use http::{HostName, InvalidOrigin, Origin};
pub use services::PublishError;
pub use watch::{MemberEvents, Watch};
pub use write::{Change, ChangeError, Condition, Written};

/// The types that the handle returns, which are also those of the HTTP API.
pub use rumormill_api::{
    ClusterView, EntryView, ExtendedStatus, MemberEvent, MemberView, StatusView, SyncView, WatchEvent,
};
pub use rumormill_core::engine::SyncState;
/// Types for tuning a node and publishing services.
pub use rumormill_core::{
    Duration, Health, Kind, LimiterConfig, Mode, NodeId, Service, Status, Strategy, Tuning,
};
