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
//! State machines without I/O make all decisions. This crate gives them a clock, a disk and WebSocket
//! connections, and serves the HTTP API.
//!
//! | To | Use |
//! |---|---|
//! | Configure and start a node | [`NodeBuilder`] |
//! | Read and write keys, counters and sets | [`NodeHandle`], [`Change`], [`Condition`] |
//! | React to changes | [`Watch`], [`MemberEvents`] |
//! | List and restore earlier values | [`history`] |
//! | Roll out a value in waves | [`rollouts`] |
//! | Publish and find services | [`NodeHandle::register`], [`cluster`], [`owners`] |
//! | Authenticate nodes and clients | [`trust`] |
//! | Call a node in another process | [`client::Client`] |
//!
//! Methods such as [`NodeHandle::set_for`] take a [`std::time::Duration`]. [`Tuning`] and [`Service`] use the engine's type,
//! [`EngineDuration`], which this crate also exports as `Duration`.
//!
//! Items that this documentation omits exist for the `rumormill` binary and its tests. They keep working in
//! later versions unless they are marked as internal, but new programs should not use them.

#![forbid(unsafe_code)]

pub mod builder;
pub mod handle;
pub mod write;
pub mod watch;
pub mod history;
pub mod rollouts;
pub mod services;
#[doc(hidden)]
pub mod checks;
#[cfg(feature = "deploy")]
#[doc(hidden)]
pub mod archive;
pub mod cluster;
pub mod owners;
#[cfg(feature = "consul")]
pub mod consul;
#[cfg(feature = "dns")]
pub mod dns;
#[cfg_attr(not(semver_checks), doc(hidden))]
pub mod http;
pub mod client;
pub mod trust;
#[cfg_attr(not(semver_checks), doc(hidden))]
pub mod suggest;
mod read;
mod runtime;
mod net;
mod observability;
mod clock;
mod os;
mod tools;

// Released programs import these modules from the crate root.
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use net::{address, faults, link, resolver};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use os::{atomic_file as draft, rlimit};
#[doc(hidden)]
pub use rumormill_agent::prefix;
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use runtime::{disk, events};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use tools::{maelstrom, manual};

pub use builder::{LogControl, Node, NodeBuilder, StartError};
pub use checks::policy::{CheckNetwork, InvalidCheckNetwork};
pub use cluster::Updates;
pub use handle::{ForgetNodeError, JoinError, LogError, NodeHandle, ReadError, Stopped, TuneError};
pub use http::{HostName, InvalidOrigin, Origin};
pub use net::address::{InvalidAddress, OutOfReach, join_address};
pub use net::connector::{Connector, InvalidCaFile};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use net::faults::Faults;
pub use net::proxy::{InvalidProxy, Proxy};
pub use rumormill_agent::NotReady;
pub use runtime::disk::FlushError;
pub use runtime::driver::ExitReason;
pub use services::{InstanceError, PublishError, Registered};
pub use watch::{MemberEvents, Watch};
pub use write::{Change, ChangeError, Condition, Written};

/// The types that the handle returns, which are also those of the HTTP API.
pub use rumormill_api::{
    Catalog, ClusterView, EntryView, ExtendedStatus, InstanceView, MemberEvent, MemberView, ServiceView,
    StatusView, SyncView, WatchEvent,
};
pub use rumormill_core::engine::SyncState;
/// The causes in a [`ChangeError`].
pub use rumormill_core::store::{InvalidKey, InvalidValue, Key, WriteError};
pub use rumormill_core::{Address, Duration as EngineDuration, Generation, Incarnation, Tags, TraceRecord};
/// Types for tuning a node and publishing services.
pub use rumormill_core::{
    CheckResult, Duration, Health, Instance, InvalidMetadata, Kind, LimiterConfig, Mode, NodeId, Service,
    Status, Strategy, TaggedAddress, TtlCheck, Tuning, Weights,
};
