//! Shared state and service discovery for the instances of a service, without another server.
//!
//! [`Node::builder`] starts a node on a tokio runtime, and returns a [`NodeHandle`]. Nodes replicate their data by gossip. Each one
//! has all data in memory and accepts writes, also during a partition, so reads can be stale and there are no locks.
//!
//! ```
//! use rumormill_node::Node;
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! let first = Node::builder().listen("127.0.0.1:0").start().await?;
//! let second = Node::builder().listen("127.0.0.1:0").join(first.url()).start().await?;
//!
//! let mut ports = second.watch_value::<Vec<u16>>("ports").await?;
//! first.set_as("ports", &[80, 443]).await?;
//! assert_eq!(ports.wait_for(Option::is_some).await?, Some(vec![80, 443]));
//!
//! second.leave().await?;
//! second.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! The guide, `docs/embed/library.md` in the repository, goes from the dependency to a tested service.
//!
//! # By task
//!
//! | To | Use |
//! |---|---|
//! | Start a node | [`NodeBuilder`], [`trust::file`] for the cluster key |
//! | Share configuration | [`set_as`](NodeHandle::set_as), [`get_as`](NodeHandle::get_as), [`watch_value`](NodeHandle::watch_value) |
//! | Store bytes, or a value that expires | [`set_bytes`](NodeHandle::set_bytes), [`set_as_for`](NodeHandle::set_as_for) |
//! | List, watch and delete keys | [`keys`](NodeHandle::keys), [`watch_all`](NodeHandle::watch_all), [`delete`](NodeHandle::delete) |
//! | Count, or collect elements | [`increment`](NodeHandle::increment), [`set_add`](NodeHandle::set_add), [`set_remove`](NodeHandle::set_remove) |
//! | Replicate a type with its own merge function | [`Merge`], [`Shared`] |
//! | Publish a service and its health | [`register_service`](NodeHandle::register_service), [`set_health`](NodeHandle::set_health) |
//! | Find instances and members | [`watch_catalog`](NodeHandle::watch_catalog), [`cluster::select`], [`member_events`](NodeHandle::member_events) |
//! | Divide work | [`watch_shards`](NodeHandle::watch_shards) among a service's instances, [`owners`] among all nodes |
//! | Limit requests across the cluster | [`RateLimit`] |
//! | Wait until a write is safe | [`flush`](NodeHandle::flush), [`wait_for_acks`](NodeHandle::wait_for_acks) |
//! | Restore earlier values, or roll out a new one in waves | [`history`], [`rollouts`] |
//! | Stop | [`leave`](NodeHandle::leave), then [`shutdown`](NodeHandle::shutdown) |
//! | Test under partitions and crashes | The module `testing`, with the feature of that name |
//! | Call a node in another process | [`client::Client`] |
//!
//! # Conventions
//!
//! Methods such as [`NodeHandle::set_for`] take a [`std::time::Duration`]. [`Tuning`] and [`Service`] use the engine's type,
//! [`EngineDuration`], which this crate also exports as `Duration`.
//!
//! Items that this documentation omits exist for the `rumormill` binary and its tests, and can change in any version.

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
mod typed;
mod shards;
mod rate_limit;
#[cfg(feature = "testing")]
pub mod testing;
#[cfg(feature = "consul")]
pub mod consul;
#[cfg(feature = "dns")]
pub mod dns;
#[doc(hidden)]
pub mod http;
pub mod client;
pub mod trust;
#[doc(hidden)]
pub mod leaf_uplink;
#[doc(hidden)]
pub mod suggest;
mod read;
mod runtime;
mod observability;
mod os;
mod tools;

// The binary and the tests use these modules.
#[doc(hidden)]
pub use os::{atomic_file, mountinfo};
#[doc(hidden)]
pub use rumormill_api::prefix;
#[doc(hidden)]
pub use rumormill_replica::os::rlimit;
#[doc(hidden)]
pub use rumormill_replica::{net::address, text};
#[doc(hidden)]
pub use runtime::events;
#[doc(hidden)]
pub use tools::{maelstrom, manual};

pub use builder::{LogControl, Node, NodeBuilder, StartError};
pub use checks::policy::{CheckNetwork, InvalidCheckNetwork};
pub use cluster::Updates;
pub use handle::{
    ClusterKeyError, ForgetNodeError, JoinError, LogError, NodeHandle, ReadError, Stopped, TuneError,
};
pub use http::{HostName, InvalidOrigin, Origin};
pub use rate_limit::{RateLimit, RateLimitError};
pub use rumormill_agent::NotReady;
pub use rumormill_agent::services::shards::Shards;
pub use rumormill_agent::tasks::rate_limit::RateDecision;
pub use rumormill_core::merge::{Merge, MergeError};
pub use rumormill_replica::driver::ExitReason;
pub use rumormill_replica::net::address::{InvalidAddress, OutOfReach, join_address};
pub use rumormill_replica::net::connector::{Connector, InvalidCaFile};
#[doc(hidden)]
pub use rumormill_replica::net::faults::Faults;
pub use rumormill_replica::net::proxy::{InvalidProxy, Proxy};
pub use runtime::disk::FlushError;
pub use services::{InstanceError, PublishError, Registered};
pub use typed::{Shared, ValueError, Watched};
pub use watch::{MemberEvents, Watch};
pub use write::{Change, ChangeError, Condition, Written};

/// The types that the handle returns, which are also those of the HTTP API.
pub use rumormill_api::{
    Catalog, ConditionKind, EntryView, InstanceView, MemberEvent, MemberView, NodeCondition, StallView,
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
