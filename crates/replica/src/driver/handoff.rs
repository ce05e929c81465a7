//! The handoff that precedes the shutdown of a node whose state is only in memory.

use super::logic::Logic;
use super::task::DriverHandle;
use crate::log;
use rumormill_core::Status;
use std::time::Duration;
use tokio::time::sleep;
use tracing::warn;

/// Time limit for handing the writes to a peer. It is half of the 10 s that service managers commonly allow for a shutdown.
pub(crate) const LEAVE_MAX: rumormill_core::Duration = rumormill_core::Duration::from_secs(5);

/// Interval at which the progress of a leave is checked.
pub(crate) const LEAVE_POLL_INTERVAL: Duration = Duration::from_millis(20);

impl<L: Logic> DriverHandle<L> {
    /// Leaves the cluster, and logs a warning if no peer has confirmed all writes. Returns as soon as the handoff has ended.
    pub async fn hand_off(&self) {
        loop {
            let has_ended = self.call(|driver| {
                let now = driver.clock.now();
                let engine = driver.logic.engine_mut(now);
                // The error means that a leave has already begun.
                let _ = engine.leave_within(LEAVE_MAX, now);
                if engine.members().status(engine.id()) == Some(Status::Leaving) && !engine.is_stopped() {
                    return false;
                }
                if let count @ 1.. = engine.unreplicated_keys() {
                    // Only the store has keys.
                    let keys = engine.config().state_kind.is_none().then_some(count);
                    warn!(
                        target: log::TARGET, node = %engine.id(), keys,
                        "stopping with writes that no peer has confirmed; they are lost, unless the program has saved them"
                    );
                }
                true
            });
            if has_ended.await != Some(false) {
                return;
            }
            sleep(LEAVE_POLL_INTERVAL).await;
        }
    }
}
