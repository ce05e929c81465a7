//! The Rumormill gossip engine: a deterministic state machine that performs no I/O.
//!
//! A driver, such as a native node, a Web Worker or the simulator, owns the clock and the network. It passes
//! inputs to [`Engine::handle`], executes the outputs returned by [`Engine::poll`], and calls the engine
//! again no later than [`Engine::deadline`].
//!
//! On tokio, `rumormill-node` is such a driver, with encryption and a disk.
//!
//! # The design
//!
//! The engine follows Riak Core's gossip, and has four parts that you can replace or tune. The example `strategies` uses all
//! four, and prints a comparison: `cargo run -p rumormill-core --example strategies`.
//!
//! **The state** is any type that implements [`State`]. Two nodes compare their states, and each merges the missing writes. The merge
//! must give the same result in any order. You write through [`Engine::write`]. [`Store`] is a ready-made state with keys.
//!
//! **The transport** is your own loop, and not a trait. For each [`Output`], it opens a link, sends a frame or closes a link. It
//! passes whatever arrives to the engine as an [`Input`]. [The example below](#example) is a whole transport.
//!
//! **The strategy** selects the peers. With [`Strategy::Random`], a node compares its state with a few random members in each
//! round. That survives any loss, but takes several rounds. With [`Strategy::Tree`], it forwards each write to its children in a
//! tree immediately. That takes a few hops, but does not repair a lost write. The default, [`Strategy::Hybrid`], both forwards
//! and compares.
//!
//! **The token bucket** limits the rate of gossip. A node without tokens defers its updates and combines them, so the limit delays
//! writes without losing them.
//!
//! ```
//! use rumormill_core::{EngineConfig, LimiterConfig, NodeId, Strategy};
//!
//! let mut config = EngineConfig::new("demo", NodeId::new("alpha").unwrap());
//! config.tuning.strategy = Strategy::Tree;
//! config.tuning.limiter = LimiterConfig::Bucket { capacity: 2, refill_per_s: 5, reserve: 0 };
//! assert!(config.tuning.check().is_ok());
//! ```
//!
//! # By task
//!
//! | To | Use |
//! |---|---|
//! | Drive an engine | [`Input`], [`Output`], [`EngineConfig`] |
//! | Read and write registers, counters and sets | [`Engine::set`], [`Engine::increment`], [`Engine::add`], [`Store`] |
//! | Replicate a type with its own merge function | [`Merge`], [`merge::MergeRegister`] |
//! | Replace the store with another delta-state CRDT | [`State`] |
//! | Follow members and services | [`Event`], [`Members`], [`Service`] |
//! | Choose random gossip, a tree or Plumtree | [`Tuning`], [`Strategy`] |
//! | Limit the rate of gossip | [`LimiterConfig`], [`Limiter`] |
//!
//! # Example
//!
//! This driver runs two nodes in one loop and passes frames directly between them:
//!
//! ```
//! use rumormill_core::store::{Key, Store, Value};
//! use rumormill_core::{Address, Codec, Engine, EngineConfig, Generation, Input, Instant, LinkId, NodeId, Output};
//!
//! let mut now = Instant::from_micros(1_000_000);
//! let mut node = |name: &str, join: Option<&str>| {
//!     let id = NodeId::new(name).unwrap();
//!     let address = |name| Address::new(&format!("ws://{name}/gossip")).unwrap();
//!     let mut config = EngineConfig::new("demo", id.clone());
//!     config.address = Some(address(name));
//!     config.join = join.map(address).into_iter().collect();
//!     Engine::new(config, Store::new(id, Generation(1)), 42, now).unwrap()
//! };
//! let mut nodes = [node("alpha", None), node("beta", Some("alpha"))];
//!
//! let key = Key::new("greeting").unwrap();
//! nodes[0].set(&key, Value::text("hello").unwrap(), None, now).unwrap();
//!
//! // The dialling node and the accepting node each have their own ID for a link.
//! let other_end = |link| match link {
//!     LinkId::Dialed(number) => LinkId::Accepted(number),
//!     LinkId::Accepted(number) => LinkId::Dialed(number),
//! };
//! while nodes[1].state().register(&key).is_none() {
//!     for (here, there) in [(0, 1), (1, 0)] {
//!         while let Some(output) = nodes[here].poll() {
//!             match output {
//!                 Output::Dial { link, .. } => {
//!                     nodes[here].handle(Input::LinkUp { link, codec: Codec::Postcard }, now);
//!                     nodes[there].handle(Input::LinkUp { link: other_end(link), codec: Codec::Postcard }, now);
//!                 }
//!                 Output::Send { link, frame } => {
//!                     nodes[here].handle(Input::Sent { link }, now);
//!                     nodes[there].handle(Input::Received { link: other_end(link), frame }, now);
//!                 }
//!                 Output::Close { link, refusal } => {
//!                     nodes[there].handle(Input::LinkClosed { link: other_end(link), refusal }, now);
//!                 }
//!                 Output::Event(event) => println!("{}: {event:?}", nodes[here].id()),
//!             }
//!         }
//!     }
//!     // Advance the clock to the earliest deadline.
//!     now = nodes.iter().filter_map(|node| node.deadline()).min().unwrap().max(now);
//!     nodes.iter_mut().for_each(|node| node.handle(Input::Timeout, now));
//! }
//! assert_eq!(nodes[1].state().register(&key), Value::text("hello").ok().as_ref());
//! ```
//!
//! # Modules
//!
//! The crate is layered. Each module owns its state and depends only on modules that precede it in this list:
//! the basic types ([`time`], [`id`], [`config`], …), [`state`], [`store`], [`membership`], [`broadcast`],
//! [`wire`], [`transport`], `sync`, and [`engine`], which connects them.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

mod base;
pub mod state;
pub mod store;
#[doc(hidden)]
pub mod rollout;
pub mod membership;
pub mod broadcast;
pub mod wire;
pub mod transport;
mod sync;
pub mod engine;
pub mod merge;

pub use base::config::{self, ConfigError, EngineConfig, FirstRound, LimiterConfig, Mode, Strategy, Tuning};
pub use base::id::{self, Address, Generation, Incarnation, LinkId, NodeId, Writer};
#[doc(hidden)]
pub use base::service_name;
pub use base::time::{self, Duration, Instant};
pub use base::{hash, ordered};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use base::{record, rng, sort};
pub use engine::event::{self, Event, TraceEvent, TraceRecord};
pub use engine::{Engine, ForgetError, Input, LeaveError, Output};
pub use membership::{
    CheckResult, Health, Instance, InvalidMetadata, Member, MemberMap, Members, Metadata, Service, Status,
    TaggedAddress, Tags, TtlCheck, Weights,
};
pub use merge::Merge;
pub use state::hlc::Hlc;
pub use state::text::Text;
pub use state::version::VersionVector;
pub use state::{Comparison, State};
pub use store::{Kind, Store, Value};
pub use transport::limiter::Limiter;
pub use wire::{Cause, CloseCode, Codec, MessageKind};
