//! Flow control for one link.
//!
//! A completed write to a socket shows only that a buffer had room, and the buffers of kernels, proxies and routers can
//! contain minutes of traffic. The sender of writes therefore requests *receipts*, and limits its unconfirmed bytes to a
//! *window*: the amount that the link delivers in [`QUEUE_DELAY_TARGET`].
//!
//! A peer requests one repair batch in each round trip, so a batch must be large to fill a distant link. Its receipt shows how
//! large the next one may be.
//!
//! A link is *congested* if it delivers data late. That distinguishes a slow link from a dead one, which delivers nothing.

use crate::time::{Duration, Instant};
use crate::wire::{FRAME_BYTES_MAX, MessageKind};
use alloc::collections::VecDeque;

/// Interval at which a driver reports that a frame is still arriving. It is a quarter of the default probe timeout.
pub const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);

/// Time in which a link should deliver a full window. It is several round trips of a satellite link.
const QUEUE_DELAY_TARGET: Duration = Duration::from_secs(2);

/// Age at which a receipt is late.
const RECEIPT_DELAY_MAX: Duration = Duration::from_millis(500);

/// How long a link counts as congested after its last late delivery. A full queue drops packets, and TCP's backoff then
/// stalls a connection at 64 kbit/s for several seconds.
const CONGESTION_PERIOD: Duration = Duration::from_secs(10);

const WINDOW_BYTES_MIN: u64 = 8 * 1_024;

/// The initial window, which has room for two repair batches.
const INITIAL_WINDOW_BYTES: u64 = 128 * 1_024;

/// The initial window on the link of an outbound-only node, which suits 64 kbit/s.
const INITIAL_UPLINK_WINDOW_BYTES: u64 = 16 * 1_024;

/// Size from which a second copy of a repair batch costs more than its receipt.
pub(crate) const LARGE_BATCH_BYTES: u64 = 4 * 1_024;

/// Time in which a link should deliver a grown batch. Gossip waits behind the batch, and its receipt should not be late.
const BATCH_DELAY_TARGET: Duration = Duration::from_millis(400);

/// Maximum size of a grown batch. The receiver merges a batch without a pause.
const GROWN_BATCH_BYTES_MAX: u64 = 512 * 1_024;

/// Size from which a batch can keep its receiver from responding for longer than a suspicion lasts.
const BLOCKING_BATCH_BYTES: u64 = 128 * 1_024;

/// The time that one byte takes at 256 kbit/s, in microseconds, rounded up.
const SLOW_BYTE_US: u64 = 32;

/// Number of bytes that a link delivers in [`PROGRESS_INTERVAL`] at 32 kbit/s. Less traffic cannot delay a probe.
const BURST_BYTES_MIN: u64 = 1_000;

/// Maximum number of remembered requests. A later receipt also covers the frames of a forgotten request.
const REQUESTS_MAX: usize = 64;

/// The flow control state of a link. Only rumors and repair batches count towards its window.
#[derive(Debug, Clone)]
pub(crate) struct Flow {
    window_bytes: u64,
    sent_bytes: u64,
    confirmed_bytes: u64,
    /// The value of `sent_bytes` after the latest large repair batch.
    sent_bytes_after_batch: u64,
    /// The size to which the next repair batch may grow, or 0 if no batch has been confirmed.
    grown_batch_bytes: u64,
    /// The requests that have no receipt yet, oldest first.
    requests: VecDeque<ReceiptRequest>,
    congested_until: Instant,
    burst: Option<Burst>,
    /// When the driver first reported the frame that is arriving slowly.
    pub(crate) slow_frame_since: Option<Instant>,
    /// When a receipt, a keep-alive or part of a slow frame last arrived.
    pub(crate) progressed_at: Instant,
    /// When the first other frame since then arrived although a receipt was late.
    pub(crate) ignored_since: Option<Instant>,
}

#[derive(Debug, Clone, Copy)]
struct ReceiptRequest {
    frame_number: u64,
    sent_at: Instant,
    /// The totals of the link after this frame.
    sent_bytes: u64,
    unconfirmed_bytes: u64,
}

impl ReceiptRequest {
    /// Returns the amount that the link delivers in `span`, if the receipt took `delay`.
    fn bytes_deliverable_in(self, span: Duration, delay: Duration) -> u64 {
        self.unconfirmed_bytes * span.as_micros() / delay.as_micros().max(1)
    }
}

/// Data that has arrived without a pause since the last keep-alive.
#[derive(Debug, Clone, Copy)]
struct Burst {
    started_at: Instant,
    continued_at: Instant,
    bytes: u64,
}

impl Default for Flow {
    fn default() -> Self {
        Self {
            window_bytes: INITIAL_WINDOW_BYTES,
            sent_bytes: 0,
            confirmed_bytes: 0,
            sent_bytes_after_batch: 0,
            grown_batch_bytes: 0,
            requests: VecDeque::new(),
            congested_until: Instant::ZERO,
            burst: None,
            slow_frame_since: None,
            progressed_at: Instant::ZERO,
            ignored_since: None,
        }
    }
}

impl Flow {
    /// Returns the initial state of a link between an outbound-only node and a hub.
    pub(crate) fn for_uplink() -> Self {
        Self { window_bytes: INITIAL_UPLINK_WINDOW_BYTES, ..Self::default() }
    }

    pub(crate) fn window_bytes(&self) -> usize {
        self.window_bytes as usize
    }

    /// Returns `true` if further writes must wait for a receipt.
    pub(crate) fn is_window_full(&self) -> bool {
        !self.requests.is_empty() && self.sent_bytes - self.confirmed_bytes >= self.window_bytes
    }

    pub(crate) fn is_congested(&self, now: Instant) -> bool {
        now < self.congested_until
    }

    /// Returns `true` if the peer has not received the latest large repair batch yet.
    pub(crate) fn has_batch_in_flight(&self) -> bool {
        self.confirmed_bytes < self.sent_bytes_after_batch
    }

    /// Returns `true` if an unconfirmed grown batch would still be arriving at 256 kbit/s.
    pub(crate) fn may_be_blocked_by_batch(&self, now: Instant) -> bool {
        let bytes = self.batch_bytes_in_flight();
        let request = self.requests.iter().find(|request| request.sent_bytes >= self.sent_bytes_after_batch);
        bytes >= BLOCKING_BATCH_BYTES
            && request
                .is_some_and(|request| now < request.sent_at + Duration::from_micros(bytes * SLOW_BYTE_US))
    }

    /// Returns the unconfirmed bytes up to the end of the latest large repair batch.
    pub(crate) fn batch_bytes_in_flight(&self) -> u64 {
        self.sent_bytes_after_batch.saturating_sub(self.confirmed_bytes)
    }

    pub(crate) fn grown_batch_bytes(&self) -> u64 {
        self.grown_batch_bytes
    }

    pub(crate) fn is_receipt_late(&self, now: Instant) -> bool {
        self.requests.front().is_some_and(|oldest| now.since(oldest.sent_at) >= RECEIPT_DELAY_MAX)
    }

    /// Records an outgoing frame. Returns `true` if it should request a receipt.
    pub(crate) fn on_send(&mut self, kind: MessageKind, bytes: u64) -> bool {
        if !kind.is_payload() {
            // The repeated request replaces one that was lost.
            return kind == MessageKind::Summary && !self.requests.is_empty();
        }
        self.sent_bytes += bytes;
        if kind == MessageKind::Delta && bytes >= LARGE_BATCH_BYTES {
            self.sent_bytes_after_batch = self.sent_bytes;
            return true;
        }
        let covered_bytes = self.requests.back().map_or(self.confirmed_bytes, |latest| latest.sent_bytes);
        self.sent_bytes - covered_bytes >= self.window_bytes / 4
    }

    /// Records that the latest outgoing frame requests a receipt.
    pub(crate) fn expect_receipt(&mut self, frame_number: u64, now: Instant) {
        if self.requests.len() == REQUESTS_MAX {
            self.requests.pop_back();
        }
        self.requests.push_back(ReceiptRequest {
            frame_number,
            sent_at: now,
            sent_bytes: self.sent_bytes,
            unconfirmed_bytes: self.sent_bytes - self.confirmed_bytes,
        });
    }

    /// Records that the peer has received all frames up to `frame_number`, and adapts the window.
    pub(crate) fn on_receipt(&mut self, frame_number: u64, now: Instant) {
        let confirmed_count = self.requests.partition_point(|request| request.frame_number <= frame_number);
        let Some(request) = self.requests.drain(..confirmed_count).next_back() else { return };
        let had_batch_in_flight = self.has_batch_in_flight();
        self.confirmed_bytes = request.sent_bytes;
        let delay = now.since(request.sent_at);
        if had_batch_in_flight && !self.has_batch_in_flight() {
            let deliverable = request.bytes_deliverable_in(BATCH_DELAY_TARGET, delay);
            self.grown_batch_bytes =
                deliverable.min(2 * request.unconfirmed_bytes).min(GROWN_BATCH_BYTES_MAX);
        }
        // A quick receipt for a few bytes does not show the link's capacity.
        if delay > QUEUE_DELAY_TARGET || request.unconfirmed_bytes >= self.window_bytes / 2 {
            let capacity = request.bytes_deliverable_in(QUEUE_DELAY_TARGET, delay);
            self.window_bytes =
                capacity.min(2 * self.window_bytes).clamp(WINDOW_BYTES_MIN, FRAME_BYTES_MAX as u64);
        }
    }

    /// Records a sign that data is moving.
    pub(crate) fn on_progress(&mut self, now: Instant) {
        self.progressed_at = now;
        self.ignored_since = None;
    }

    /// Records that the link has delivered data late.
    pub(crate) fn on_late_delivery(&mut self, now: Instant) {
        self.congested_until = now + CONGESTION_PERIOD;
    }

    /// Records received writes. Returns `true` if the peer needs a keep-alive, because its probe may be queued behind them.
    pub(crate) fn on_payload(&mut self, bytes: u64, now: Instant) -> bool {
        self.burst.take_if(|burst| now.since(burst.continued_at) > PROGRESS_INTERVAL * 2);
        let burst = self.burst.get_or_insert(Burst { started_at: now, continued_at: now, bytes: 0 });
        burst.continued_at = now;
        burst.bytes += bytes;
        let intervals = now.since(burst.started_at).as_micros() / PROGRESS_INTERVAL.as_micros();
        if intervals == 0 {
            return false;
        }
        let is_dense = burst.bytes >= intervals * BURST_BYTES_MIN;
        self.burst = None;
        is_dense
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Sends full windows over a link with the given rate, and returns the resulting window.
    fn settled_window(bytes_per_s: u64) -> usize {
        let mut flow = Flow::default();
        let mut now = Instant::ZERO;
        for frame_number in 1..20 {
            let bytes = flow.window_bytes;
            assert!(flow.on_send(MessageKind::Rumor, bytes));
            flow.expect_receipt(frame_number, now);
            assert!(flow.is_window_full());
            now = now + Duration::from_micros(bytes * 1_000_000 / bytes_per_s);
            flow.on_receipt(frame_number, now);
            assert!(!flow.is_window_full());
        }
        flow.window_bytes()
    }

    #[test]
    fn window_settles_at_two_seconds_of_traffic_within_its_limits() {
        assert_eq!(settled_window(100), 8 * 1_024);
        assert_eq!(settled_window(8_000), 16_000);
        assert_eq!(settled_window(250_000), 500_000);
        assert_eq!(settled_window(1_000_000_000), FRAME_BYTES_MAX);
    }

    #[test]
    fn only_a_large_unconfirmed_batch_excuses_silence_and_only_for_its_transfer() {
        let at = |seconds| Instant::ZERO + Duration::from_secs(seconds);
        let mut flow = Flow::default();
        for (frame_number, bytes, is_blocking) in [(1, 64 * 1_024, false), (2, GROWN_BATCH_BYTES_MAX, true)] {
            assert!(flow.on_send(MessageKind::Delta, bytes));
            flow.expect_receipt(frame_number, at(0));
            assert_eq!(flow.may_be_blocked_by_batch(at(1)), is_blocking);
            assert_eq!(flow.may_be_blocked_by_batch(at(16)), is_blocking);
            assert!(!flow.may_be_blocked_by_batch(at(17)));
            flow.on_receipt(frame_number, at(1));
            assert!(!flow.may_be_blocked_by_batch(at(1)));
        }
    }

    #[test]
    fn summary_repeats_a_lost_request() {
        let mut flow = Flow::default();
        assert!(!flow.on_send(MessageKind::Summary, 30));
        assert!(flow.on_send(MessageKind::Delta, 5_000));
        flow.expect_receipt(2, Instant::ZERO);
        assert!(flow.on_send(MessageKind::Summary, 30));
        flow.expect_receipt(3, Instant::ZERO);
        flow.on_receipt(1, Instant::ZERO);
        assert!(flow.has_batch_in_flight());
        flow.on_receipt(3, Instant::ZERO);
        assert!(!flow.has_batch_in_flight());
    }
}
