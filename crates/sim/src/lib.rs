//! A deterministic, single-threaded cluster simulator. It runs real engines on a simulated network with fault
//! injection. A scenario produces the same result on every run and every target.
//!
//! ```
//! use rumormill_sim::{Act, Scenario, Sim};
//! use rumormill_core::{Duration, Instant};
//!
//! let mut sim = Sim::new(Scenario::new(10).with_seed(7)).expect("a valid scenario");
//! sim.run_until(Instant::ZERO + Duration::from_secs(2), u32::MAX);
//! let write = Act::Set { node: 3, key: "color".into(), value: "red".into() };
//! sim.apply(write).expect("node 3 is up");
//! sim.run_until(Instant::ZERO + Duration::from_secs(3), u32::MAX);
//! assert_eq!(sim.informed(), 10);
//! ```
//!
//! A run consists of a [`Scenario`] and the actions that the caller applies to it. [`Sim::recorded`] combines
//! both into one scenario, which is enough to replay or share the run.
//!
//! - [`scenario`], [`latency`] and [`scenarios`] describe the input of a run.
//! - [`sim`] executes it.
//! - [`checkers`], [`swarm`] and [`shrink`] check correctness properties on generated scenarios.
//!
//! To stay deterministic, this crate never reads a clock, starts a thread or iterates over a hash map. The
//! course of a run never depends on floating-point arithmetic or on the width of `usize`.
//!
//! Items that this documentation omits exist for the other Rumormill packages, and can change in any version.

#![forbid(unsafe_code)]

pub mod latency;
pub mod scenario;
pub mod scenarios;
mod act_error;
mod queue;
mod network;
mod clock;
#[doc(hidden)]
pub mod disk;
mod machine;
mod host;
mod trace;
mod watch;
pub mod sim;
#[doc(hidden)]
pub mod report;
pub mod checkers;
pub mod swarm;
pub mod shrink;
#[cfg(test)]
mod product;
#[doc(hidden)]
pub mod theory;
#[doc(hidden)]
pub mod experiment;
#[doc(hidden)]
pub mod steady;
#[doc(hidden)]
pub mod failures;
#[doc(hidden)]
pub mod tables;
#[doc(hidden)]
pub mod nightly;

pub use checkers::{Checked, Property, Violation, check, check_on, check_until_settled};
#[doc(hidden)]
pub use failures::{FailuresConfig, FailuresResult};
pub use latency::Latency;
pub use machine::MachineView;
pub use scenario::{
    Act, Defect, Network, RolloutRule, RolloutStep, Scenario, ScenarioError, ServiceBehaviour, Start,
    StartOptions, Symptom, Timed,
};
#[doc(hidden)]
pub use scenarios::trace_hash_of;
pub use sim::{ActError, Carried, InFlight, NodeView, Sim, Step, Totals};
#[doc(hidden)]
pub use steady::{SteadyConfig, SteadyResult};
pub use watch::{Completion, Cost, Delivery, Watch};
