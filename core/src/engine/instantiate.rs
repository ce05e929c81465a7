//! Compiles `Engine<Store>` in this package, so that debug builds of its dependents and their tests reuse that code.
//!
//! Rust compiles a generic function in each crate that uses it. Below optimisation level 2, it reuses the copy of a dependency.

use super::{Engine, Input};
use crate::config::EngineConfig;
use crate::store::Store;
use crate::time::Instant;

impl Engine<Store> {
    /// Calls the methods that reach most of the engine. This method is never called, and is not covered by the compatibility promise.
    #[doc(hidden)]
    #[inline(never)]
    pub fn instantiate(config: EngineConfig, store: Store, input: Input, now: Instant) {
        let Ok(mut engine) = Self::outbound_only(config, store, 0, now) else { return };
        engine.handle(input, now);
        let _ = engine.leave(now);
        let _ = engine.poll();
        let _ = engine.clone().deadline();
    }
}
