//! Runs your own CRDT on a gossip cluster.
//!
//! Implement [`State`], and start a [`Replica`] of it in each process. The replicas find each other, detect failures, and exchange
//! deltas over WebSockets with TLS. Each one has the whole state in memory and accepts writes, also during a partition.
//!
//! ```
//! use rumormill_replica::{Replica, Text};
//!
//! # #[tokio::main]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // `Text` is a ready-made state with one string.
//! let builder = || Replica::builder("text", |writer| Text::new(writer.node, writer.generation)).listen("127.0.0.1:0");
//! let first = builder().start().await?;
//! let second = builder().join(first.url()).start().await?;
//!
//! first.try_write(|text, now| text.set("hello", now).map(|merged| ((), merged))).await??;
//! second.wait_for(|text| text.value() == "hello").await?;
//!
//! second.shutdown().await;
//! # Ok(())
//! # }
//! ```
//!
//! The guide, `docs/embed/own-state.md` in the repository, builds a Bloom filter. For keys, counters, sets and services, use
//! `rumormill-node` instead.
//!
//! | To | Use |
//! |---|---|
//! | Define the state | [`State`], whose [module](rumormill_core::state) has an example; [`VersionVector`]; [`assert_state_laws`] |
//! | Start a replica | [`ReplicaBuilder`], and [`trust::file`] for the cluster key |
//! | Write and read | [`write`](Replica::write), [`read`](Replica::read) |
//! | Wait | [`wait_for`](Replica::wait_for), [`changes`](Replica::changes), [`synced`](Replica::synced) |
//! | List and follow the members | [`members`](Replica::members), [`member_events`](Replica::member_events) |
//! | Keep the state across restarts | [`save`](Replica::save), [`restore`](ReplicaBuilder::restore) |
//! | Stop | [`shutdown`](Replica::shutdown), after [`leave`](Replica::leave) if no write may be lost |
//! | Test under partitions and crashes | The module `testing`, with the feature of that name |
//! | Watch it in a browser | `Replica::dashboard_url`, with the feature `dashboard` |
//!
//! The log messages use [`tracing`], with the target `rumormill_node::net`.
//!
//! Items that this documentation omits exist for `rumormill-node`, and can change in any version.

#![forbid(unsafe_code)]

#[doc(hidden)]
pub mod os;
#[doc(hidden)]
pub mod clock;
#[doc(hidden)]
pub mod text;
#[doc(hidden)]
pub mod log;
pub mod trust;
#[doc(hidden)]
pub mod net;
#[doc(hidden)]
pub mod driver;
#[doc(hidden)]
pub mod http;
#[doc(hidden)]
pub mod start;
mod replica;
#[cfg(feature = "testing")]
pub mod testing;

pub use driver::ExitReason;
pub use net::address::{InvalidAddress, OutOfReach};
#[doc(hidden)]
pub use replica::endpoint::Endpoint;
pub use replica::{
    Changes, InvalidSnapshot, LeaveError, MemberEvents, Replica, ReplicaBuilder, SendState, StartError,
    SyncError, WriteError,
};
pub use rumormill_api::stopped::Stopped;
pub use rumormill_api::{MemberEvent, MemberView};
pub use rumormill_core::engine::Stats;
pub use rumormill_core::state::assert_state_laws;
/// The types for tuning a replica and describing its members.
pub use rumormill_core::{
    Address, Generation, LimiterConfig, MessageKind, Mode, NodeId, Status, Strategy, Tags, Tuning,
};
/// The types for implementing [`State`]. `Duration` and `Instant` are the engine's, and not those of `std`.
pub use rumormill_core::{
    Change, Comparison, DecodeError, Duration, Hlc, Instant, InvalidDelta, Merged, Part, Progress, State,
    StateHash, Text, Version, VersionVector, WriteId, Writer, hash, state::key,
};
