//! Admits outbound-only peers, and detects their failure. See the `outbound_only` module for their side.
//!
//! A hub probes such a peer if its link is silent or has closed. The peer's other hub performs the indirect probe, so
//! the loss of one link causes no suspicion.

use crate::config::HEARTBEAT_MAX;
use crate::engine::{Engine, Notice};
use crate::id::{LinkId, NodeId};
use crate::membership::{Member, Status};
use crate::ordered::Map;
use crate::state::State;
use crate::sync::Hashes;
use crate::time::{Duration, Instant};
use crate::transport::flow::LARGE_BATCH_BYTES;
use crate::transport::links::DialTarget;
use crate::wire::{Cause, CloseCode, CloseReason, MessageKind, SiteDetails};
use alloc::string::String;
use alloc::vec::Vec;

/// Number of probe periods for which an outbound-only peer may be silent before it is probed. It sends a probe of its
/// own after at most two.
const SILENT_PERIODS_MAX: u64 = 3;

/// How long a site can be unaware that a large rumor is on its way. After that, its link counts as congested.
const RUMOR_TRANSIT_TIME: Duration = Duration::from_millis(500);

/// Minimum time between two pauses for large rumors, so that a stream of them cannot prevent anti-entropy.
const RUMOR_PAUSE_INTERVAL: Duration = Duration::from_secs(5);

/// Maximum length of the version that a peer reports.
const VERSION_CHARS_MAX: usize = 64;

/// A connected outbound-only node, as it has described itself to this hub.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OutboundPeer {
    /// The node's name.
    pub id: NodeId,
    /// The version of Rumormill that it runs.
    pub version: String,
    /// The time since it started.
    pub uptime: Duration,
}

#[derive(Debug, Clone)]
struct Site {
    details: SiteDetails,
    received_at: Instant,
}

/// The state of a node as a hub.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct SiteHub {
    sites: Map<NodeId, Site>,
    /// When a large rumor last paused the repair of sites.
    repairs_paused_at: Option<Instant>,
    /// `None` while no outbound-only member is active.
    next_liveness_check_at: Option<Instant>,
}

impl SiteHub {
    /// Returns when `check_outbound_only_members` is next due.
    pub(in crate::engine) fn deadline(&self) -> Option<Instant> {
        self.next_liveness_check_at
    }

    /// Records a sent or received frame.
    pub(in crate::engine) fn on_frame(&mut self, kind: MessageKind, bytes: usize, now: Instant) {
        let is_large_rumor = kind == MessageKind::Rumor && bytes as u64 >= LARGE_BATCH_BYTES;
        if is_large_rumor && self.repairs_paused_at.is_none_or(|at| now >= at + RUMOR_PAUSE_INTERVAL) {
            self.repairs_paused_at = Some(now);
        }
    }
}

impl<S: State> Engine<S> {
    /// Returns the number of connected outbound-only peers.
    #[doc(hidden)]
    pub fn outbound_peer_count(&self) -> u32 {
        self.links.outbound_only_link_count()
    }

    /// Returns the connected outbound-only peers that have described themselves.
    #[doc(hidden)]
    pub fn outbound_peers(&self, now: Instant) -> impl Iterator<Item = OutboundPeer> {
        let connected = self.hub.sites.iter().filter(|(id, _)| self.links.is_outbound_only(id));
        connected.map(move |(id, site)| OutboundPeer {
            id: id.clone(),
            version: site.details.version.clone(),
            uptime: Duration::from_secs(site.details.uptime_s.into()) + now.since(site.received_at),
        })
    }

    pub(in crate::engine) fn on_site_details(&mut self, peer: &NodeId, mut details: SiteDetails) {
        if self.links.is_outbound_only(peer) {
            details.version =
                details.version.chars().filter(char::is_ascii_graphic).take(VERSION_CHARS_MAX).collect();
            self.hub.sites.insert(peer.clone(), Site { details, received_at: self.now });
        }
    }

    /// Returns `true` if the digest of a site may have crossed a large rumor, which a repair batch would then repeat.
    pub(in crate::engine) fn may_await_large_rumor(&self, peer: &NodeId) -> bool {
        let is_paused = self.hub.repairs_paused_at.is_some_and(|at| self.now < at + RUMOR_TRANSIT_TIME);
        is_paused && self.links.is_outbound_only(peer)
    }

    /// Returns the additional time for which a peer on a metered link may be silent.
    fn heartbeat_of(&self, peer: &NodeId) -> Duration {
        let heartbeat_ms = self.hub.sites.get(peer).map_or(0, |site| site.details.heartbeat_ms);
        Duration::from_millis(heartbeat_ms.into()).min(HEARTBEAT_MAX)
    }

    /// Makes room for the new link of an outbound-only peer, or refers the peer to other members.
    pub(in crate::engine) fn admit_outbound_only(
        &mut self,
        link: LinkId,
        peer: &NodeId,
    ) -> Result<(), CloseReason> {
        // The peer dials only if it has no link, so an earlier one was lost without notice.
        for earlier in self.links.established_to(peer).to_vec() {
            self.close(earlier, CloseReason::new(CloseCode::Superseded, "a newer link replaces this one"));
        }
        self.hub.sites.retain(|id, _| self.links.preferred(id).is_some());
        self.outboxes.clear(peer);
        self.repairs.on_peer_lost(peer);
        if self.links.outbound_only_link_count() < self.config.outbound_peers_max {
            return Ok(());
        }
        if self.config.outbound_peers_max > 0 {
            self.queue_notice(Notice::OutboundPeerRejected { peer: peer.clone() });
        }
        self.send_member_sample(link, peer);
        let reason = alloc::format!(
            "the hub has reached its limit of {} outbound-only peers",
            self.config.outbound_peers_max
        );
        Err(CloseReason::new(CloseCode::Busy, reason))
    }

    /// Starts the periodic check when the first outbound-only member appears.
    pub(in crate::engine) fn start_outbound_only_checks(&mut self, member: &Member) {
        if member.is_outbound_only() && self.role().is_diallable() {
            self.hub.next_liveness_check_at.get_or_insert(self.now + self.config.tuning.probe_us);
        }
    }

    /// Probes the outbound-only members that this node is responsible for and has not heard from.
    pub(in crate::engine) fn check_outbound_only_members(&mut self, now: Instant) {
        if self.hub.next_liveness_check_at.take_if(|at| now >= *at).is_none() {
            return;
        }
        let period = self.membership.detector.load_adjusted_tuning(&self.config.tuning).probe_us;
        let mut overdue = Vec::new();
        for member in self.membership.list().iter() {
            if !member.is_outbound_only() || !member.status.is_active() {
                continue;
            }
            self.hub.next_liveness_check_at = Some(now + period);
            let is_silent = self
                .links
                .time_since_received(&member.id, now)
                .is_none_or(|silence| silence >= self.heartbeat_of(&member.id) + period * SILENT_PERIODS_MAX);
            if is_silent && self.is_responsible_for_probing(member) {
                overdue.push(member.id.clone());
            }
        }
        for id in overdue {
            let is_suspect = self.membership.list().status(&id) == Some(Status::Suspect);
            if self.membership.detector.has_probe_timed_out(&id) && !is_suspect {
                // The member has restarted since that probe.
                self.membership.detector.on_member_inactive(&id);
            }
            self.probe_outbound_only(&id);
        }
    }

    /// Starts a probe of an outbound-only member, and dials its hubs for the indirect probe.
    pub(in crate::engine) fn probe_outbound_only(&mut self, id: &NodeId) {
        self.outbox(id).queue_summary(Hashes::MembersOnly, Cause::Silence);
        for hub in self.membership.list().member(id).map(Member::hubs).unwrap_or_default() {
            if hub != self.config.id
                && self.membership.list().is_active(&hub)
                && !self.links.is_linked_or_dialling(&hub)
            {
                self.dial(DialTarget::Peer(hub), self.now);
            }
        }
    }

    /// Returns `true` if this node must probe the outbound-only `member`. The member's hubs do that. If none of
    /// them is active, the first member of the ring does.
    fn is_responsible_for_probing(&self, member: &Member) -> bool {
        let members = self.membership.list();
        let mut hubs = member.hubs();
        hubs.retain(|hub| members.member(hub).is_some_and(Member::is_in_tree));
        hubs.contains(&self.config.id)
            || (hubs.is_empty() && members.tree_position(&self.config.id) == Some(0))
    }

    /// Returns the connected outbound-only peers that also have a link to `hub`.
    pub(in crate::engine) fn peers_linked_to_hub(&self, hub: &NodeId) -> Vec<NodeId> {
        let members = self.membership.list();
        let mut peers = self.router().active_peers();
        peers.retain(|peer| members.member(peer).is_some_and(|member| member.hubs().contains(hub)));
        peers
    }
}
