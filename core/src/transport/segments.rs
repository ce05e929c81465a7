//! Limits the TCP segments of new links to peers whose path seems to drop large packets.
//!
//! Such a path is typical of a VPN or an overlay network whose ICMP messages are filtered. TCP then retransmits the same large
//! segment forever (RFC 2923, §2.1).

use crate::id::Address;
use crate::ordered::Map;
use crate::time::{Duration, Instant};

/// A segment size that fits into IPv6's minimum MTU of 1,280 bytes.
const SMALL_SEGMENT_BYTES: u16 = 1_200;

/// The segment size that every IPv4 host must accept (RFC 879).
const SMALLEST_SEGMENT_BYTES: u16 = 536;

/// How long a limit applies to new links. The path may have been repaired, and a wrong guess costs only a few seconds.
const LIMIT_RETENTION: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, Copy)]
struct Limit {
    bytes: u16,
    expires_at: Instant,
}

/// The addresses whose links have stalled during their handshake, or soon after it.
#[derive(Debug, Clone, Default)]
pub(crate) struct SegmentLimits {
    by_address: Map<Address, Limit>,
}

impl SegmentLimits {
    /// Returns the limit for a new link to the address.
    pub(crate) fn bytes_max(&self, address: &Address) -> Option<u16> {
        Some(self.by_address.get(address)?.bytes)
    }

    /// Lowers the limit after a link with the limit `used` has stalled.
    pub(crate) fn on_stall(&mut self, address: &Address, used: Option<u16>, now: Instant) {
        let next = if used.is_some() { SMALLEST_SEGMENT_BYTES } else { SMALL_SEGMENT_BYTES };
        let bytes = self.bytes_max(address).map_or(next, |current| current.min(next));
        self.by_address.insert(address.clone(), Limit { bytes, expires_at: now + LIMIT_RETENTION });
    }

    pub(crate) fn expire(&mut self, now: Instant) {
        self.by_address.retain(|_, limit| now < limit.expires_at);
    }
}
