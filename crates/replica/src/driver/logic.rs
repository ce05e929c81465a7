//! The state machine that a driver runs, and the reasons for which it ends.

use super::dial_errors::DialErrors;
use rumormill_core::{Address, Engine, Event, Input, Instant, LinkId, Output, State};

/// The logic that a driver runs: a state machine that contains an engine.
pub trait Logic: Send + 'static {
    type State: State;

    fn engine(&self) -> &Engine<Self::State>;

    /// Returns the engine, for the calls that bypass [`handle`](Self::handle): seeds, and the progress of links.
    fn engine_mut(&mut self, now: Instant) -> &mut Engine<Self::State>;

    fn handle(&mut self, input: Input, now: Instant);

    /// Returns the next output of the engine. The logic performs all other work itself.
    fn poll(&mut self, now: Instant) -> Option<Output>;

    fn deadline(&self) -> Option<Instant>;

    /// Publishes an event that the driver has logged.
    fn on_event(&mut self, event: Event, now: Instant);

    /// Called when all outputs have been performed.
    fn on_idle(&mut self, _dial_errors: &DialErrors) {}

    /// Receives the version of Rumormill that the peer of a new link runs.
    fn on_peer_version(&mut self, _link: LinkId, _version: &str, _now: Instant) {}

    /// Records how long the logic took to process a message.
    fn record_latency(&mut self, _span: std::time::Duration) {}

    /// Called when the system clock has been stepped. `unix` is its new time.
    fn on_clock_step(&mut self, _unix: Instant, _now: Instant) {}
}

/// The reason that a node is no longer a member of its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExitReason {
    /// The node left gracefully.
    Left,
    /// The node left because another node has the same name.
    NameTaken {
        /// The other node's address, if it has one.
        other: Option<Address>,
    },
    /// The node was shut down without leaving.
    ShutDown,
    /// The engine panicked, which is a bug in this library or in the application's own state. The panic message is on standard error.
    Failed,
    /// The node stopped after its start, because a seed has rejected the random key of this process.
    #[non_exhaustive]
    KeyRejected {
        /// The cause, with a remedy.
        reason: String,
    },
}
