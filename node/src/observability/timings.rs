//! Latency histograms for `/metrics`. Callers pass in the times, so this module does not read a clock.

use prometheus::{Histogram, HistogramOpts};
use rumormill_core::store::{Key, Reading};
use rumormill_core::{Instant, Kind, NodeId, Store};
use rumormill_rollout as rollout;
use std::time::Duration;

/// Bucket bounds in seconds, ranging from one hop on a LAN to anti-entropy repair after a partition.
const SPREAD_SECONDS: [f64; 13] =
    [0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5, 5.0, 30.0];

/// Bucket bounds in seconds, ranging from a probe response to a large delta.
const MERGE_SECONDS: [f64; 10] = [5e-6, 1e-5, 2.5e-5, 5e-5, 1e-4, 2.5e-4, 5e-4, 1e-3, 1e-2, 1e-1];

/// The age from which a write is tested for being the commit of a rollout. Ordinary writes arrive sooner and skip the test.
const COMMIT_AGE_MIN: rumormill_core::Duration = rumormill_core::Duration::from_millis(250);

/// The histograms of one node.
#[derive(Debug, Clone)]
pub(crate) struct LatencyHistograms {
    /// Time from a write on another node until it is readable on this one.
    pub(crate) write_propagation: Histogram,
    /// Time that the engine spends on one message: decoding, merging and queueing the resulting messages.
    pub(crate) message_handling: Histogram,
    started: Instant,
}

impl LatencyHistograms {
    pub(crate) fn new(started: Instant) -> Self {
        let histogram = |name: &str, help: &str, buckets: &[f64]| {
            let opts = HistogramOpts::new(name, help).namespace("rumormill").buckets(buckets.to_vec());
            Histogram::with_opts(opts).expect("the name is valid and the bounds ascend")
        };
        let propagation = histogram(
            "propagation_seconds",
            "Time from a register write on another node until it is readable on this node, including clock \
             skew.",
            &SPREAD_SECONDS,
        );
        let merge = histogram(
            "merge_seconds",
            "Time that the engine spent decoding and merging one message.",
            &MERGE_SECONDS,
        );
        Self { write_propagation: propagation, message_handling: merge, started }
    }

    /// Records the propagation time of a remote change to a register. Writes from before this node started
    /// and commits of rollouts are ignored, because their age does not measure propagation.
    pub(crate) fn record_propagation(
        &self,
        key: &Key,
        kind: Kind,
        from: Option<&NodeId>,
        store: &Store,
        now: Instant,
    ) {
        if from.is_none() || kind != Kind::Register {
            return;
        }
        let written = store.get(key).find_map(|reading| match reading {
            Reading::Register { stamp, .. } => Some(Instant::from_micros(stamp.0)),
            _ => None,
        });
        if let Some(written) = written.filter(|written| *written >= self.started) {
            if now.since(written) >= COMMIT_AGE_MIN && is_rollout_commit(key, store) {
                return;
            }
            self.write_propagation
                .observe(Duration::from_micros(now.since(written).as_micros()).as_secs_f64());
        }
    }
}

fn is_rollout_commit(key: &Key, store: &Store) -> bool {
    rollout::Status::read(store, key).is_some_and(|status| status.key_has_target())
}
