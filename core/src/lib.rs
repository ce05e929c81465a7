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
//! must give the same result in any order. You write through [`Engine::write`]. [`Store`] is a ready-made state with keys. To
//! implement your own, start from [this example](state#example), and test it with [`state::assert_state_laws`].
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
//! | Replace the store with another delta-state CRDT | [`State`], [`state::assert_state_laws`] |
//! | Follow members and services | [`Event`], [`Members`], [`Service`] |
//! | Choose random gossip, a tree or Plumtree | [`Tuning`], [`Strategy`] |
//! | Limit the rate of gossip | [`LimiterConfig`], [`Limiter`] |
//!
//! # Example
//!
//! This driver runs any number of nodes in one loop, and passes frames directly between them. Keep two things when you copy it:
//!
//! - **Each start of a node has a larger [`Generation`]**, such as the time or a boot counter. A node that reuses one also reuses the
//!   IDs of its writes, and its peers then ignore the new writes permanently.
//! - **Each accepted link has its own ID.** [`Input`] lists the other rules for a transport.
//!
//! ```
//! use rumormill_core::store::{Key, Store, Value};
//! use rumormill_core::{Address, Codec, Engine, EngineConfig, Generation, Input, Instant, LinkId, NodeId, Output};
//! use std::collections::BTreeMap;
//! use std::time::UNIX_EPOCH;
//!
//! // An address has the form of a WebSocket URL, but only the transport interprets it.
//! fn address(node: usize) -> Address {
//!     Address::new(&format!("ws://node-{node}/gossip")).unwrap()
//! }
//!
//! fn start(node: usize, now: Instant) -> Engine<Store> {
//!     let id = NodeId::new(&format!("node-{node}")).unwrap();
//!     // `now` is the Unix time, so a later start has a larger generation.
//!     let generation = Generation(now.as_micros() / 1_000);
//!     let mut config = EngineConfig::new("demo", id.clone());
//!     config.generation = generation;
//!     config.address = Some(address(node));
//!     config.join = vec![address(0)];
//!     let random_seed = node as u64;
//!     Engine::new(config, Store::new(id, generation), random_seed, now).unwrap()
//! }
//!
//! let mut now = Instant::from_micros(UNIX_EPOCH.elapsed().unwrap().as_micros() as u64);
//! let mut nodes: Vec<_> = (0..3).map(|node| start(node, now)).collect();
//!
//! let key = Key::new("greeting").unwrap();
//! let value = Value::text("hello").unwrap();
//! nodes[1].set(&key, value.clone(), None, now).unwrap();
//!
//! // The other end of each link. An end is a node and its own ID for the link.
//! let mut other_ends = BTreeMap::new();
//! let mut accepted_count = 0;
//! while nodes.iter().any(|node| node.state().register(&key) != Some(&value)) {
//!     for here in 0..nodes.len() {
//!         while let Some(output) = nodes[here].poll() {
//!             match output {
//!                 Output::Dial { link, address: target } => {
//!                     let Some(there) = (0..nodes.len()).find(|node| address(*node) == target) else {
//!                         nodes[here].handle(Input::LinkDown { link, reason: "unknown address".into() }, now);
//!                         continue;
//!                     };
//!                     accepted_count += 1;
//!                     let accepted = LinkId::Accepted(accepted_count);
//!                     other_ends.insert((here, link), (there, accepted));
//!                     other_ends.insert((there, accepted), (here, link));
//!                     nodes[here].handle(Input::LinkUp { link, codec: Codec::Postcard }, now);
//!                     nodes[there].handle(Input::LinkUp { link: accepted, codec: Codec::Postcard }, now);
//!                 }
//!                 Output::Send { link, frame } => {
//!                     nodes[here].handle(Input::Sent { link }, now);
//!                     if let Some(&(there, link)) = other_ends.get(&(here, link)) {
//!                         nodes[there].handle(Input::Received { link, frame }, now);
//!                     }
//!                 }
//!                 Output::Close { link, refusal } => {
//!                     if let Some((there, link)) = other_ends.remove(&(here, link)) {
//!                         other_ends.remove(&(there, link));
//!                         nodes[there].handle(Input::LinkClosed { link, refusal }, now);
//!                     }
//!                 }
//!                 Output::Event(event) => println!("node {here}: {event:?}"),
//!                 // Notices report progress, and mistakes in a transport or a state.
//!                 Output::Notice(notice) => {
//!                     println!("node {here}: {notice:?}");
//! #                   assert!(matches!(notice, rumormill_core::Notice::Sync(_)));
//!                 }
//!                 _ => {}
//!             }
//!         }
//!     }
//!     // Advance the clock to the earliest deadline. A real driver sleeps instead.
//!     now = nodes.iter().filter_map(Engine::deadline).min().unwrap().max(now);
//!     for node in &mut nodes {
//!         node.handle(Input::Timeout, now);
//!     }
//! }
//! ```
//!
//! # Modules
//!
//! The crate is layered. Each module owns its state and depends only on modules that precede it in this list:
//! the basic types ([`time`], [`id`], [`config`], …), [`state`], [`store`], [`membership`], [`broadcast`],
//! [`wire`], [`transport`], a private module for anti-entropy, and [`engine`], which connects them.
//!
//! Items that this documentation omits exist for the other Rumormill packages, and can change in any version.

#![no_std]
#![forbid(unsafe_code)]

extern crate alloc;

mod base;
pub mod state;
pub mod store;
pub mod membership;
pub mod broadcast;
pub mod wire;
pub mod transport;
mod sync;
pub mod engine;
#[doc(hidden)]
pub mod identity;
pub mod merge;

pub use base::config::{self, ConfigError, EngineConfig, FirstRound, LimiterConfig, Mode, Strategy, Tuning};
pub use base::hash::StateHash;
pub use base::id::{self, Address, Generation, Incarnation, LinkId, NodeId, Writer};
#[doc(hidden)]
pub use base::service_name;
pub use base::time::{self, Duration, Instant};
pub use base::{hash, ordered};
#[doc(hidden)]
pub use base::{record, rng, sort};
pub use engine::event::{self, Event, TraceEvent, TraceRecord};
pub use engine::{Engine, ForgetError, Input, LeaveError, Notice, Output};
pub use membership::{
    CheckResult, Health, Instance, InvalidMetadata, Member, MemberMap, Members, Metadata, Service, Status,
    TaggedAddress, Tags, TtlCheck, Weights,
};
pub use merge::Merge;
pub use state::hlc::Hlc;
pub use state::text::Text;
pub use state::version::VersionVector;
pub use state::{
    Change, Comparison, DecodeError, InvalidDelta, Merged, Part, Progress, State, Version, WriteId,
};
pub use store::{Kind, Store, Value};
pub use transport::limiter::Limiter;
pub use wire::{Cause, CloseCode, Codec, MessageKind};
