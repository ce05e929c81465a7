//! Remembers that the machine has recently had an uplink, which is contact with a seed or hub.
//!
//! A neighbour's trial of the same bundle may have cut it. A test that fails just before a trial therefore does not excuse that
//! trial from the test of new connections.

use crate::keys::fleet::bundle::Bundle;
use rumormill_api::reports::Evidence;
use rumormill_core::{Duration, Instant};

/// The time after which a lost uplink counts as an outage that no trial has caused.
const OUTAGE_TIME: Duration = Duration::from_secs(10 * 60);

#[derive(Debug)]
pub(super) struct UplinkMemory {
    seen_at: Option<Instant>,
}

impl UplinkMemory {
    /// `had_uplink` is the last result of [`Self::is_recent`] in an earlier process. A boot must not erase it.
    pub(super) fn new(had_uplink: bool, now: Instant) -> Self {
        Self { seen_at: had_uplink.then_some(now) }
    }

    pub(super) fn handle_evidence(&mut self, evidence: &Evidence, now: Instant) {
        match evidence.has_uplink {
            None => self.seen_at = None,
            // Behind a firewall that spares established connections, the contact would otherwise renew the memory for ever.
            Some(true) if !has_failed_dial(evidence) => self.seen_at = Some(now),
            Some(_) => {}
        }
    }

    pub(super) fn is_recent(&self, now: Instant) -> bool {
        self.seen_at.is_some_and(|at| now < at + OUTAGE_TIME)
    }

    /// Returns `true` if a trial of this bundle must end with a new outgoing connection. The neighbours' first trials last until
    /// the end of the spread and the soak.
    pub(super) fn is_required(&self, bundle: &Bundle, now: Instant) -> bool {
        let trials_time = Duration::from_millis(bundle.fields.spread_ms) + bundle.warm_up() + bundle.soak();
        self.seen_at.is_some_and(|at| now < at + OUTAGE_TIME + trials_time)
    }
}

/// Returns `true` if the latest test of an outgoing connection has failed, and is recent.
fn has_failed_dial(evidence: &Evidence) -> bool {
    let tests = evidence.trial.unwrap_or_default();
    let Some(failed_us) = tests.dial_failed_since_us else { return false };
    tests.dial_passed_since_us < Some(failed_us) && evidence.now_us < failed_us + OUTAGE_TIME.as_micros()
}
