//! Links that die without an error: a firewall forgets them, or their path drops large packets.

use super::{Connections, Link};
use crate::queue::EventQueue;
use rumormill_core::{Duration, Instant, MessageKind};

/// Time until such a link is reported as broken. TCP takes about 15 minutes to give up.
const RETRANSMISSION_TIMEOUT: Duration = Duration::from_secs(900);

/// The size of the headers of IPv4 and TCP.
const HEADER_BYTES: u32 = 40;

/// The size of a full segment on Ethernet.
const USUAL_SEGMENT_BYTES: u16 = 1_460;

/// The size of the packets that every IPv4 host must accept (RFC 791).
const MTU_MIN: u32 = 576;

/// An open end of a link, whose probe the network has dropped.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DeadLinkEnd {
    pub(crate) node: u32,
    pub(crate) peer: u32,
    pub(crate) probed_at: Instant,
}

impl Link {
    /// Drops all further frames in both directions, if the link is established.
    pub(super) fn forget(&mut self, id: u64, now: Instant, queue: &mut EventQueue) {
        if self.is_established {
            self.is_blocked_towards = [true; 2];
            Connections::break_both_ends_at(id, now + RETRANSMISSION_TIMEOUT, queue);
        }
    }
}

impl Connections {
    /// Forgets the links between `node` and `peer`, or all links of `node`.
    pub(crate) fn forget_links(
        &mut self,
        node: u32,
        peer: Option<u32>,
        now: Instant,
        queue: &mut EventQueue,
    ) {
        for (id, link) in self.links.iter_mut() {
            let nodes = link.ends.map(|end| end.node);
            if nodes.contains(&node) && peer.is_none_or(|peer| nodes.contains(&peer)) {
                link.forget(id, now, queue);
            }
        }
    }

    /// Limits the packets on the path of a node, or ends the limit if `bytes` is 0.
    pub(crate) fn set_mtu(&mut self, node: u32, bytes: u32) {
        if bytes == 0 {
            self.mtu_by_node.remove(&node);
        } else {
            self.mtu_by_node.insert(node, bytes);
        }
    }

    pub(crate) fn carries_small_segments(&self, node: u32) -> bool {
        self.mtu_by_node.get(&node).is_none_or(|mtu| *mtu >= MTU_MIN)
    }

    /// Limits the segments of a link in both directions, as `TCP_MAXSEG` does.
    pub(crate) fn limit_segments(&mut self, link: u64, bytes_max: Option<u16>) {
        if let Some(link) = self.links.get_mut(link) {
            link.segment_bytes_max = bytes_max;
        }
    }

    /// Returns `true` if a frame towards `end` is dropped silently. TCP cannot skip data, so all later frames are too.
    pub(super) fn drops_silently(
        &mut self,
        (id, end): (u64, u8),
        kind: MessageKind,
        frame_bytes: usize,
        now: Instant,
        queue: &mut EventQueue,
    ) -> bool {
        let Some(link) = self.links.get_mut(id) else { return false };
        let end = usize::from(end);
        let segment_bytes = u32::from(link.segment_bytes_max.unwrap_or(USUAL_SEGMENT_BYTES));
        let packet_bytes = segment_bytes.min(frame_bytes as u32) + HEADER_BYTES;
        let is_too_large = link
            .ends
            .iter()
            .any(|end| self.mtu_by_node.get(&end.node).is_some_and(|mtu| packet_bytes > *mtu));
        if is_too_large && !link.is_blocked_towards[end] {
            link.is_blocked_towards[end] = true;
            Self::break_both_ends_at(id, now + RETRANSMISSION_TIMEOUT, queue);
        }
        if link.is_blocked_towards[end] && kind == MessageKind::Summary {
            link.first_lost_probe_at[1 - end].get_or_insert(now);
        }
        link.is_blocked_towards[end]
    }

    pub(crate) fn dead_link_ends(&self) -> impl Iterator<Item = DeadLinkEnd> {
        self.links.iter().flat_map(|(_, link)| {
            let open_ends = (0..2).filter(|end| link.ends[*end].is_open);
            open_ends.filter_map(|end| {
                let probed_at = link.first_lost_probe_at[end]?;
                Some(DeadLinkEnd { node: link.ends[end].node, peer: link.ends[1 - end].node, probed_at })
            })
        })
    }
}
