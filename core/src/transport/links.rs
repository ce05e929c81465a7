//! The link table: the stage and the peer of every link.
//!
//! The table decides which link to use and which links to close. The engine performs the actions.
//!
//! A peer can have several links, because two nodes may dial each other concurrently. Both then prefer the
//! link that the node with the lesser name dialled. The other link is closed only once it is idle, so no
//! message in flight is lost. A link whose [health](super::health) is in doubt ranks last.

use super::flow::Flow;
use super::health::LinkHealth;
use super::segments::SegmentLimits;
use crate::base::role::PeerRole;
use crate::id::{Address, Generation, Incarnation, LinkId, NodeId};
use crate::ordered::{Map, Set};
use crate::sort::{sort, sort_by};
use crate::time::{Duration, Instant};
use crate::wire::{self, CloseCode, CloseReason, Codec, PatchDictionary};
use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

/// How long a link may be open without completing the handshake.
pub const HELLO_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of unwritten gossip frames on a link. Enough to keep the link busy, but few enough that
/// updates are coalesced on a slow link.
pub const LINK_FRAMES_MAX: usize = 64;

/// Maximum total size of the unwritten gossip frames on a link, which the last frame may exceed. This is two
/// repair batches, or about 100 ms at 10 Mbit/s.
const LINK_BYTES_MAX: u32 = 128 * 1024;

/// Maximum number of unwritten frames of any kind, including probe responses, handshakes and status requests.
/// A link that reaches this limit is closed.
pub const CONTROL_FRAMES_MAX: usize = 2 * LINK_FRAMES_MAX;

/// How long a link must have been idle before it can be evicted in favour of a new one.
const EVICTABLE_AFTER: Duration = Duration::from_secs(1);

/// Maximum number of unneeded outgoing links that are kept for the full `link_idle_us`. Any others are closed
/// after two thirds of that time.
///
/// Gossip rounds leave about one such link, and membership changes leave more. Closing them much sooner could
/// lose messages in flight on slow links.
const SPARE_LINKS_MAX: usize = 2;

/// The destination of an outgoing link.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum DialTarget {
    Peer(NodeId),
    Seed(Address),
}

/// The stage of a link's setup.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum LinkState {
    Dialing,
    Greeting,
    Established { peer: NodeId, incarnation: Incarnation },
}

/// The state of one link.
#[derive(Debug, Clone)]
pub(crate) struct Link {
    pub(crate) codec: Codec,
    pub(crate) state: LinkState,
    /// `None` for an incoming link.
    pub(crate) target: Option<DialTarget>,
    /// When gossip was last sent or received.
    pub(crate) last_used_at: Instant,
    /// When a frame was last received.
    pub(crate) last_received_at: Instant,
    /// The sizes of the frames that the driver has not yet reported as written.
    unsent_frame_sizes: VecDeque<u32>,
    /// The number of those frames up to and including the last urgent one.
    frames_until_last_urgent: usize,
    /// The peer's name, if it is a browser client, which may submit only its own writes and its own record.
    pub(crate) browser_peer: Option<NodeId>,
    /// Whether this node has sent its `Hello`.
    has_sent_hello: bool,
    /// The generation from the peer's `Hello`, which identifies its process.
    pub(crate) peer_generation: Generation,
    /// The feature bits from the peer's `Hello`.
    peer_feature_bits: u64,
    /// Whether the peer was unknown at the handshake, and has not yet sent the origin of its data for
    /// merge detection.
    is_first_contact: bool,
    /// The link's position in the order in which links were established.
    establishment_order: u64,
    /// Whether the link has the direction that both ends prefer.
    has_preferred_direction: bool,
    pub(crate) flow: Flow,
    pub(crate) health: LinkHealth,
    /// The limit on TCP segments with which this node has dialled the link.
    pub(crate) segment_bytes_max: Option<u16>,
    /// The digests that the outbound-only end has sent as patches.
    pub(crate) digest_dictionary: PatchDictionary,
}

impl Link {
    /// Returns `true` if no more gossip should be queued on this link.
    pub(crate) fn is_busy(&self) -> bool {
        let bytes: u32 = self.unsent_frame_sizes.iter().sum();
        self.unsent_frame_sizes.len() >= LINK_FRAMES_MAX || bytes >= LINK_BYTES_MAX
    }

    pub(crate) fn has_urgent_frame(&self) -> bool {
        self.frames_until_last_urgent > 0
    }

    /// Marks the frame that was queued last as urgent.
    pub(crate) fn mark_last_frame_urgent(&mut self) {
        self.frames_until_last_urgent = self.unsent_frame_sizes.len();
    }

    /// Returns the incarnation from the peer's handshake, if the link is established.
    pub(crate) fn incarnation(&self) -> Option<Incarnation> {
        match self.state {
            LinkState::Established { incarnation, .. } => Some(incarnation),
            LinkState::Dialing | LinkState::Greeting => None,
        }
    }

    /// Returns the peer's role. An outbound-only peer has it only once the link is established.
    pub(crate) fn role(&self) -> PeerRole {
        if self.browser_peer.is_some() {
            PeerRole::BrowserClient
        } else if self.peer_feature_bits & wire::OUTBOUND_ONLY != 0 {
            PeerRole::OutboundOnly
        } else {
            PeerRole::Full
        }
    }

    /// Returns `true` if the handshake is complete.
    pub(crate) fn is_established(&self) -> bool {
        self.peer().is_some()
    }

    /// Returns `true` if so many frames are unwritten that the peer is evidently not reading.
    pub(crate) fn is_stalled(&self) -> bool {
        self.unsent_frame_sizes.len() >= CONTROL_FRAMES_MAX
    }

    /// Returns the peer, if the link is established.
    pub(crate) fn peer(&self) -> Option<&NodeId> {
        match &self.state {
            LinkState::Established { peer, .. } => Some(peer),
            LinkState::Dialing | LinkState::Greeting => None,
        }
    }

    /// Returns the peer of an established link, or else the member that is being dialled.
    pub(crate) fn peer_or_target(&self) -> Option<&NodeId> {
        match &self.target {
            Some(DialTarget::Peer(peer)) => Some(self.peer().unwrap_or(peer)),
            _ => self.peer(),
        }
    }
}

/// The established links of a peer. The other fields are copied from those links, because each frame needs them several times.
#[derive(Debug, Clone)]
struct PeerLinks {
    /// The preferred link is first.
    ids: Vec<LinkId>,
    preferred: LinkId,
    /// The values from the handshake on the preferred link.
    incarnation: Incarnation,
    feature_bits: u64,
    /// The role on the preferred link, unless any link belongs to a browser client.
    role: PeerRole,
}

/// All links of a node.
#[derive(Debug, Clone, Default)]
pub(crate) struct Links {
    /// The links are boxed, so that a search reads few cache lines.
    table: Map<LinkId, Box<Link>>,
    by_peer: Map<NodeId, PeerLinks>,
    /// The outgoing links that are not yet established. This and the next two fields spare each dial a scan of all links.
    pending_dials: Map<LinkId, DialTarget>,
    browser_links: Set<LinkId>,
    outbound_only_links: Set<LinkId>,
    dial_count: u64,
    /// The number of links that have ever been established.
    established_count: u64,
    /// The value of `established_count` when a link broke, if no message has been received since.
    established_count_at_break: Option<u64>,
    /// The end of each peer's backoff after a failed dial.
    dial_backoff_until: Map<NodeId, Instant>,
    /// Members at whose address a different node responded. They are not dialled at that address again.
    addresses_taken_by_other_nodes: Map<NodeId, Option<Address>>,
    pub(crate) segment_limits: SegmentLimits,
}

impl Links {
    pub(crate) fn len(&self) -> u32 {
        self.table.len() as u32
    }

    /// Returns the number of links to browser clients, which have a separate limit.
    pub(crate) fn browser_link_count(&self) -> u32 {
        self.browser_links.len() as u32
    }

    /// Returns the number of links to outbound-only peers, which have a separate limit.
    pub(crate) fn outbound_only_link_count(&self) -> u32 {
        self.outbound_only_links.len() as u32
    }

    /// Returns the role of a connected peer.
    pub(crate) fn role(&self, peer: &NodeId) -> Option<PeerRole> {
        Some(self.by_peer.get(peer)?.role)
    }

    /// Returns `true` if the peer is connected and outbound-only.
    pub(crate) fn is_outbound_only(&self, peer: &NodeId) -> bool {
        self.role(peer) == Some(PeerRole::OutboundOnly)
    }

    /// Returns how long a connected peer has sent nothing.
    pub(crate) fn time_since_received(&self, peer: &NodeId, now: Instant) -> Option<Duration> {
        let link = self.table.get(&self.preferred(peer)?)?;
        Some(now.since(link.last_received_at))
    }

    /// Returns the number of links that count towards `links_max`.
    pub(crate) fn node_link_count(&self) -> u32 {
        self.len() - self.browser_link_count() - self.outbound_only_link_count()
    }

    /// Returns the number of links that this node has dialled.
    pub(crate) fn outgoing_count(&self) -> u32 {
        self.table.values().filter(|link| link.target.is_some()).count() as u32
    }

    pub(crate) fn get(&self, id: LinkId) -> Option<&Link> {
        self.table.get(&id).map(Box::as_ref)
    }

    pub(crate) fn get_mut(&mut self, id: LinkId) -> Option<&mut Link> {
        self.table.get_mut(&id).map(Box::as_mut)
    }

    /// Returns the flow control state of the link on which this node sends to the peer.
    pub(crate) fn flow(&self, peer: &NodeId) -> Option<&Flow> {
        Some(&self.table.get(&self.preferred(peer)?)?.flow)
    }

    /// Returns when a link other than `id` last received anything.
    pub(crate) fn last_received_except_on(&self, id: LinkId) -> Instant {
        let others = self.table.iter().filter(|(other, link)| **other != id && link.peer().is_some());
        others.map(|(_, link)| link.last_received_at).fold(Instant::ZERO, Instant::max)
    }

    /// Returns the unconfirmed bytes of the repair batches on all links.
    pub(crate) fn batch_bytes_in_flight(&self) -> u64 {
        self.table.values().map(|link| link.flow.batch_bytes_in_flight()).sum()
    }

    /// Returns the peers that have a link whose flow control state satisfies the predicate.
    pub(crate) fn peers_by_flow(&self, predicate: &dyn Fn(&Flow) -> bool) -> Vec<NodeId> {
        let links = self.table.values().filter(|link| predicate(&link.flow));
        links.filter_map(|link| link.peer()).cloned().collect()
    }

    /// Returns the links on which a request has had no response.
    pub(crate) fn awaiting_response(&self) -> Vec<LinkId> {
        self.table.iter().filter(|(_, link)| link.health.awaits_response()).map(|(id, _)| *id).collect()
    }

    /// Returns the links whose peer has ignored a request for a receipt for `span`. Returns none if any link has made progress in that
    /// time, because its transfer may fill the way out of this node.
    pub(crate) fn blocked_outwards(&self, span: Duration, now: Instant) -> Vec<LinkId> {
        let is_old = |at: Instant| now.since(at) >= span;
        if !self.table.values().all(|link| is_old(link.flow.progressed_at)) {
            return Vec::new();
        }
        let blocked = self.table.iter().filter(|(_, link)| link.flow.ignored_since.is_some_and(is_old));
        blocked.map(|(id, _)| *id).collect()
    }

    /// Returns the peers that have an established link.
    pub(crate) fn peers(&self) -> Set<NodeId> {
        self.by_peer.keys().cloned().collect()
    }

    /// Returns the peers that have an established link, sorted by name.
    pub(crate) fn iter_peers(&self) -> impl Iterator<Item = &NodeId> {
        self.by_peer.keys()
    }

    /// Returns the established links to a peer, with the preferred link first.
    pub(crate) fn established_to(&self, peer: &NodeId) -> &[LinkId] {
        self.by_peer.get(peer).map_or(&[], |links| &links.ids)
    }

    /// Returns the link to send on. Both ends choose the same one.
    pub(crate) fn preferred(&self, peer: &NodeId) -> Option<LinkId> {
        Some(self.by_peer.get(peer)?.preferred)
    }

    /// Returns the incarnation from the peer's handshake on the preferred link.
    pub(crate) fn incarnation(&self, peer: &NodeId) -> Option<Incarnation> {
        Some(self.by_peer.get(peer)?.incarnation)
    }

    /// Returns `true` if a link to the peer is established or being dialled.
    pub(crate) fn is_linked_or_dialling(&self, peer: &NodeId) -> bool {
        self.by_peer.contains_key(peer) || self.is_dialing(&DialTarget::Peer(peer.clone()))
    }

    pub(crate) fn is_dialing(&self, target: &DialTarget) -> bool {
        self.pending_dials.values().any(|pending| pending == target)
    }

    /// Adds an outgoing link and returns its ID.
    pub(crate) fn dial(&mut self, target: DialTarget, now: Instant) -> LinkId {
        self.dial_count += 1;
        let id = LinkId::Dialed(self.dial_count);
        self.insert(id, Some(target.clone()), now);
        self.pending_dials.insert(id, target);
        id
    }

    /// Adds an incoming link.
    pub(crate) fn accept(&mut self, id: LinkId, now: Instant) {
        self.insert(id, None, now);
    }

    fn insert(&mut self, id: LinkId, target: Option<DialTarget>, now: Instant) {
        self.remove_from_indexes(id);
        let codec = Codec::default();
        let state = LinkState::Dialing;
        let unsent = VecDeque::new();
        self.table.insert(
            id,
            Box::new(Link {
                codec,
                state,
                target,
                last_used_at: now,
                last_received_at: now,
                unsent_frame_sizes: unsent,
                frames_until_last_urgent: 0,
                browser_peer: None,
                has_sent_hello: false,
                peer_generation: Generation::default(),
                peer_feature_bits: 0,
                is_first_contact: false,
                establishment_order: 0,
                has_preferred_direction: false,
                flow: Flow::default(),
                health: LinkHealth::default(),
                segment_bytes_max: None,
                digest_dictionary: PatchDictionary::default(),
            }),
        );
    }

    /// Records that the link is connected. Returns `false` if it is unknown or already established.
    pub(crate) fn on_up(&mut self, id: LinkId, codec: Codec, now: Instant) -> bool {
        let link = self.table.get_mut(&id).filter(|link| link.peer().is_none());
        let is_known = link.is_some();
        if let Some(link) = link {
            link.codec = codec;
            link.state = LinkState::Greeting;
            link.last_used_at = now;
        }
        is_known
    }

    /// Records that this node is sending its `Hello`. Returns `false` if it has already done so or if the
    /// link is unknown.
    pub(crate) fn mark_hello_sent(&mut self, id: LinkId) -> bool {
        self.table.get_mut(&id).is_some_and(|link| !core::mem::replace(&mut link.has_sent_hello, true))
    }

    /// Marks a link that is not established yet as belonging to the browser client `name`.
    pub(crate) fn mark_as_browser_client(&mut self, id: LinkId, name: NodeId) {
        if let Some(link) = self.table.get_mut(&id) {
            link.browser_peer = Some(name);
            self.browser_links.insert(id);
        }
    }

    /// Resets the link's idle timer.
    pub(crate) fn reset_idle_timer(&mut self, id: LinkId, now: Instant) {
        if let Some(link) = self.table.get_mut(&id) {
            link.last_used_at = now;
        }
    }

    /// Records that a frame was received, which also resets the idle timer.
    pub(crate) fn on_received(&mut self, id: LinkId, now: Instant) {
        let Some(link) = self.table.get_mut(&id) else { return };
        link.last_used_at = now;
        link.last_received_at = now;
        let was_doubted = link.health.is_doubted;
        link.health.on_received(now);
        if was_doubted {
            self.rank_links_of_peer(id);
        }
    }

    /// Prefers the peer's other links until this one receives anything.
    pub(crate) fn doubt(&mut self, id: LinkId) {
        if let Some(link) = self.table.get_mut(&id) {
            link.health.is_doubted = true;
            self.rank_links_of_peer(id);
        }
    }

    fn rank_links_of_peer(&mut self, id: LinkId) {
        if let Some(peer) = self.get(id).and_then(Link::peer).cloned() {
            self.set_peer_links(&peer, self.established_to(&peer).to_vec());
        }
    }

    /// Records that a frame of this size was passed to the driver.
    pub(crate) fn on_queued(&mut self, id: LinkId, bytes: u32) {
        if let Some(link) = self.table.get_mut(&id) {
            link.unsent_frame_sizes.push_back(bytes);
        }
    }

    /// Records that the driver has written the oldest pending frame.
    pub(crate) fn on_written(&mut self, id: LinkId) {
        if let Some(link) = self.table.get_mut(&id) {
            link.unsent_frame_sizes.pop_front();
            link.frames_until_last_urgent = link.frames_until_last_urgent.saturating_sub(1);
        }
    }

    /// Marks the link as established after the peer's `Hello`.
    pub(crate) fn establish(
        &mut self,
        id: LinkId,
        own: &NodeId,
        peer: &NodeId,
        generation: Generation,
        incarnation: Incarnation,
        features: u64,
    ) {
        self.established_count += 1;
        if let Some(link) = self.table.get_mut(&id) {
            link.state = LinkState::Established { peer: peer.clone(), incarnation };
            link.establishment_order = self.established_count;
            link.has_preferred_direction = matches!(id, LinkId::Dialed(_)) == (own < peer);
            link.health.established_at = link.last_received_at;
            link.peer_generation = generation;
            link.peer_feature_bits = features;
            self.pending_dials.remove(&id);
            if link.role() == PeerRole::OutboundOnly {
                self.outbound_only_links.insert(id);
            }
        }
        self.dial_backoff_until.remove(peer);
        self.addresses_taken_by_other_nodes.remove(peer);
        let mut links = self.established_to(peer).to_vec();
        links.push(id);
        self.set_peer_links(peer, links);
    }

    /// Replaces the established links of a peer, and sorts them so that the preferred one is first.
    fn set_peer_links(&mut self, peer: &NodeId, mut ids: Vec<LinkId>) {
        let rank = |id: &LinkId| {
            self.get(*id).map(|link| (link.health.is_doubted, !link.has_preferred_direction, *id))
        };
        sort_by(&mut ids, |a, b| rank(a).cmp(&rank(b)));
        let link = ids.first().and_then(|id| self.get(*id));
        let Some(link @ &Link { state: LinkState::Established { incarnation, .. }, .. }) = link else {
            self.by_peer.remove(peer);
            return;
        };
        let has_browser_link = ids.iter().any(|id| self.browser_links.contains(id));
        let role = if has_browser_link { PeerRole::BrowserClient } else { link.role() };
        let links =
            PeerLinks { preferred: ids[0], ids, incarnation, feature_bits: link.peer_feature_bits, role };
        self.by_peer.insert(peer.clone(), links);
    }

    /// Sets whether the link is the first contact with its peer, and returns the previous value.
    pub(crate) fn set_first_contact(&mut self, id: LinkId, value: bool) -> bool {
        self.table.get_mut(&id).is_some_and(|link| core::mem::replace(&mut link.is_first_contact, value))
    }

    /// Returns `true` if the peer is connected, and announced these optional features on the preferred link.
    pub(crate) fn supports(&self, peer: &NodeId, features: u64) -> bool {
        self.by_peer.get(peer).is_some_and(|links| links.feature_bits & features == features)
    }

    /// Records that an established link broke. Returns `true` if it is the first since a message was last
    /// received.
    pub(crate) fn record_link_break(&mut self) -> bool {
        let is_first = self.established_count_at_break.is_none();
        self.established_count_at_break.get_or_insert(self.established_count);
        is_first
    }

    /// Records a message on the link `id`. Returns `true` if it is the first message since any link of this
    /// node broke, and `id` was established after the break.
    pub(crate) fn is_first_message_since_break(&mut self, id: LinkId) -> bool {
        let number = self.table.get(&id).map_or(0, |link| link.establishment_order);
        self.established_count_at_break.take().is_some_and(|broken_at| number > broken_at)
    }

    pub(crate) fn remove(&mut self, id: LinkId) -> Option<Link> {
        let link = self.table.remove(&id)?;
        self.remove_from_indexes(id);
        if let Some(peer) = link.peer() {
            let mut links = self.established_to(peer).to_vec();
            links.retain(|other| *other != id);
            self.set_peer_links(peer, links);
        }
        Some(*link)
    }

    fn remove_from_indexes(&mut self, id: LinkId) {
        self.pending_dials.remove(&id);
        self.browser_links.remove(&id);
        self.outbound_only_links.remove(&id);
    }

    /// Removes all links and returns their IDs.
    pub(crate) fn drain(&mut self) -> Vec<LinkId> {
        self.by_peer.clear();
        self.pending_dials.clear();
        self.browser_links.clear();
        self.outbound_only_links.clear();
        core::mem::take(&mut self.table).into_keys().collect()
    }

    /// Returns the member that this link is dialling, if it is not yet connected.
    pub(crate) fn dialled_peer(&self, id: LinkId) -> Option<NodeId> {
        let link = self.table.get(&id).filter(|link| link.state == LinkState::Dialing)?;
        link.peer_or_target().cloned()
    }

    /// Suspends dialling the peer until `until`, after a failed attempt.
    pub(crate) fn back_off(&mut self, peer: &NodeId, until: Instant) {
        self.dial_backoff_until.insert(peer.clone(), until);
    }

    /// Returns `true` if dialling the peer is in backoff.
    pub(crate) fn is_in_backoff(&self, peer: &NodeId, now: Instant) -> bool {
        self.dial_backoff_until.get(peer).is_some_and(|until| now < *until)
    }

    /// Removes the backoffs and the limits on segments that have expired.
    pub(crate) fn expire_dial_restrictions(&mut self, now: Instant) {
        self.segment_limits.expire(now);
        self.dial_backoff_until.retain(|_, until| now < *until);
    }

    /// Removes all backoffs.
    pub(crate) fn clear_backoffs(&mut self) {
        self.dial_backoff_until.clear();
    }

    /// Records that a different node responded at the peer's address.
    pub(crate) fn on_address_reused(&mut self, peer: &NodeId, address: Option<Address>) {
        self.addresses_taken_by_other_nodes.insert(peer.clone(), address);
    }

    /// Returns `true` if a different node responded at this address of the peer.
    pub(crate) fn is_address_reused(&self, peer: &NodeId, address: &Option<Address>) -> bool {
        self.addresses_taken_by_other_nodes.get(peer) == Some(address)
    }

    /// Discards the state of a purged member.
    pub(crate) fn forget(&mut self, peer: &NodeId) {
        self.addresses_taken_by_other_nodes.remove(peer);
    }

    /// Returns the links to close because they are idle and unneeded, or because their handshake timed out.
    ///
    /// The node that dialled a link normally closes it. The other node waits three times as long, as a
    /// fallback.
    pub(crate) fn links_to_close(
        &self,
        idle: Duration,
        is_neighbour: impl Fn(&NodeId) -> bool,
        now: Instant,
    ) -> Vec<(LinkId, CloseReason)> {
        let mut closing = Vec::new();
        let mut spares = Vec::new();
        for (id, link) in &self.table {
            let quiet = now.since(link.last_used_at);
            match &link.state {
                LinkState::Greeting if quiet >= HELLO_TIMEOUT => {
                    closing.push((*id, CloseReason::new(CloseCode::Timeout, "the handshake timed out")));
                }
                LinkState::Dialing | LinkState::Greeting => {}
                LinkState::Established { peer, .. } => {
                    let probe_timeouts = if matches!(id, LinkId::Dialed(_)) { idle } else { idle * 3 };
                    let spare = || self.preferred(peer) != Some(*id) || !is_neighbour(peer);
                    if quiet >= probe_timeouts && spare() {
                        closing.push((*id, CloseReason::new(CloseCode::Idle, "the link is idle")));
                    } else if quiet * 3 >= idle * 2 && matches!(id, LinkId::Dialed(_)) && spare() {
                        spares.push((link.last_used_at, *id));
                    }
                }
            }
        }
        sort(&mut spares);
        for (_, id) in &spares[..spares.len().saturating_sub(SPARE_LINKS_MAX)] {
            closing.push((*id, CloseReason::new(CloseCode::Idle, "too many idle links")));
        }
        closing
    }

    /// Returns the link to evict in favour of a new one.
    ///
    /// Links with an overdue handshake are chosen first, and then links to peers that are not neighbours.
    /// Within each group, the link that has been idle longest is chosen.
    pub(crate) fn eviction_candidate(
        &self,
        is_neighbour: impl Fn(&NodeId) -> bool,
        now: Instant,
    ) -> Option<(LinkId, CloseReason)> {
        let quiet = self.table.iter().filter(|(_, link)| now.since(link.last_used_at) >= EVICTABLE_AFTER);
        let candidates = quiet.filter_map(|(id, link)| match &link.state {
            LinkState::Greeting => Some((CloseCode::Busy, link.last_used_at, *id)),
            LinkState::Established { peer, .. }
                if link.role() != PeerRole::OutboundOnly && !is_neighbour(peer) =>
            {
                Some((CloseCode::Idle, link.last_used_at, *id))
            }
            _ => None,
        });
        let (code, _, id) =
            candidates.min_by_key(|(code, used_at, id)| (*code == CloseCode::Idle, *used_at, *id))?;
        Some((id, CloseReason::new(code, "evicted for a new link")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(name: &str) -> NodeId {
        NodeId::new(name).expect("valid")
    }

    fn at(s: u64) -> Instant {
        Instant::ZERO + Duration::from_secs(s)
    }

    /// Adds a link of node "m" that was established at `since`.
    fn established(links: &mut Links, link: Option<LinkId>, peer: &str, since: Instant) -> LinkId {
        let link = link.unwrap_or_else(|| links.dial(DialTarget::Peer(id(peer)), since));
        if matches!(link, LinkId::Accepted(_)) {
            links.accept(link, since);
        }
        assert!(links.on_up(link, Codec::default(), since));
        links.establish(link, &id("m"), &id(peer), Generation(1), Incarnation(1), 0);
        link
    }

    #[test]
    fn link_dialled_by_the_lesser_name_is_preferred() {
        for (peer, accepted_is_preferred) in [("a", true), ("z", false)] {
            let mut links = Links::default();
            let dialed = established(&mut links, None, peer, at(0));
            let accepted = established(&mut links, Some(LinkId::Accepted(7)), peer, at(0));
            let expected = if accepted_is_preferred { accepted } else { dialed };
            assert_eq!(links.preferred(&id(peer)), Some(expected));
            links.remove(expected);
            assert!(links.preferred(&id(peer)).is_some_and(|other| other != expected));
        }
    }

    #[test]
    fn counts_and_pending_dials_follow_the_links() {
        let mut links = Links::default();
        let target = DialTarget::Peer(id("a"));
        let failed = links.dial(target.clone(), at(0));
        assert!(links.is_dialing(&target));
        links.remove(failed);
        assert!(!links.is_dialing(&target));
        established(&mut links, None, "a", at(0));
        assert!(!links.is_dialing(&target));

        let browser = LinkId::Accepted(1);
        links.accept(browser, at(0));
        links.mark_as_browser_client(browser, id("tab"));
        let site = LinkId::Accepted(2);
        links.accept(site, at(0));
        links.establish(site, &id("m"), &id("site"), Generation(1), Incarnation(1), wire::OUTBOUND_ONLY);
        let counts = |links: &Links| {
            [links.node_link_count(), links.browser_link_count(), links.outbound_only_link_count()]
        };
        assert_eq!(counts(&links), [1, 1, 1]);
        links.remove(browser);
        assert_eq!(counts(&links), [1, 0, 1]);
        links.drain();
        assert_eq!(counts(&links), [0, 0, 0]);
    }

    #[test]
    fn idle_links_are_closed_except_to_neighbours() {
        let mut links = Links::default();
        let spare = established(&mut links, None, "a", at(0));
        established(&mut links, None, "b", at(0));
        let closing = |links: &Links, s| {
            let closing = links.links_to_close(Duration::from_secs(10), |peer| *peer == id("b"), at(s));
            closing.into_iter().map(|(id, refusal)| (id, refusal.code)).collect::<Vec<_>>()
        };
        assert_eq!(closing(&links, 9), []);
        assert_eq!(closing(&links, 10), [(spare, CloseCode::Idle)]);
        let silent = LinkId::Accepted(1);
        links.accept(silent, at(10));
        assert!(links.on_up(silent, Codec::default(), at(10)));
        assert_eq!(closing(&links, 15), [(spare, CloseCode::Idle), (silent, CloseCode::Timeout)]);
        let evicted = links.eviction_candidate(|_| false, at(15)).map(|(id, _)| id);
        assert_eq!(evicted, Some(silent), "an overdue handshake is evicted first");
    }
}
