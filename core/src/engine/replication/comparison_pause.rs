//! Makes an outbound-only node compare its store less often while many nodes write.
//!
//! While rumors are in flight, the hashes of a node and its hub usually differ, so most comparisons cost a digest. A digest
//! lists every recent writer, and during a deployment every site is one. After a comparison with a large digest, the node
//! therefore only probes its hubs for a few seconds. It does so even if no rumors arrive, because that is how an overloaded hub
//! appears, and further digests would add to its load.

use crate::engine::{Engine, SyncState};
use crate::id::NodeId;
use crate::state::State;
use crate::time::{Duration, Instant};

/// Size from which a digest starts a pause. Such a digest lists about 25 writers.
pub(in crate::engine) const LARGE_DIGEST_BYTES: usize = 512;

/// Length of the pause for the hub of the last comparison. With the next round and the exchange, a lost rumor is repaired
/// within ten seconds.
const SAME_HUB_PAUSE: Duration = Duration::from_millis(8_000);

/// Length of the pause for the other hub. It is more than a round shorter, so that the hubs take turns.
const OTHER_HUB_PAUSE: Duration = Duration::from_millis(6_750);

#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct ComparisonPause {
    /// The size of the latest digest in either direction.
    digest_bytes: usize,
    last_comparison: Option<HubComparison>,
    /// Whether a comparison has been postponed. A metered node would otherwise wait for its next heartbeat.
    has_postponed: bool,
}

#[derive(Debug, Clone)]
struct HubComparison {
    hub: NodeId,
    at: Instant,
}

impl ComparisonPause {
    /// Records a sent or received digest.
    pub(in crate::engine) fn on_digest(&mut self, bytes: usize) {
        self.digest_bytes = bytes;
    }

    /// Records that the node has all writes of the hub, or has requested the missing ones.
    pub(in crate::engine) fn on_compared(&mut self, hub: &NodeId, now: Instant) {
        if self.digest_bytes >= LARGE_DIGEST_BYTES {
            self.last_comparison = Some(HubComparison { hub: hub.clone(), at: now });
        }
    }

    /// Returns `true` if a comparison has been postponed since the last call.
    pub(in crate::engine) fn take_postponed(&mut self) -> bool {
        core::mem::take(&mut self.has_postponed)
    }

    /// Allows the next comparison immediately.
    pub(in crate::engine) fn end(&mut self) {
        self.last_comparison = None;
    }
}

impl<S: State> Engine<S> {
    /// Returns `true` if this node leaves it to its hubs to start the comparison of member lists, which they do after its next probe.
    /// The node that starts sends its version of every record that differs, and a busy site's versions are mostly outdated.
    pub(in crate::engine) fn leaves_member_lists_to_hubs(&self) -> bool {
        let last = self.comparison_pause.last_comparison.as_ref();
        self.is_outbound_only() && last.is_some_and(|last| self.now < last.at + SAME_HUB_PAUSE * 2)
    }

    /// Postpones a routine comparison with the hub to a later round, and returns `true`, if comparisons are paused.
    pub(in crate::engine) fn postpone_comparison_if_paused(&mut self, hub: &NodeId) -> bool {
        let Some(last) = &self.comparison_pause.last_comparison else { return false };
        let pause = if last.hub == *hub { SAME_HUB_PAUSE } else { OTHER_HUB_PAUSE };
        let is_paused = self.is_outbound_only()
            && self.sync_status().state == SyncState::Synced
            && self.now < last.at + pause;
        self.comparison_pause.has_postponed |= is_paused;
        is_paused
    }
}
