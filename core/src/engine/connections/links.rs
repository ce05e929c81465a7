//! Dials and closes links, and passes frames to and from them.
//!
//! The [link table](crate::transport::links) decides which link to use or close. The `handshake` module
//! handles the first message, and `receive` handles all later ones.

use crate::engine::event::Event;
use crate::engine::{Engine, Notice, Output};
use crate::id::{LinkId, NodeId};
use crate::membership::DIAL_INTERVAL;
use crate::membership::member::Member;
use crate::state::State;
use crate::sync::Hashes;
use crate::time::{Duration, Instant};
use crate::transport::links::{DialTarget, LinkState};
use crate::wire::{self, Cause, CloseCode, CloseReason, Codec, MessageKind};
use alloc::borrow::Cow;
use alloc::vec::Vec;
use bytes::Bytes;

/// Factor by which the number of links may briefly exceed its limit. The additional links only introduce
/// joining nodes to other members. With the default limits this allows about a thousand links.
#[doc(alias = "link overflow factor")]
pub const PASSING_LINKS: u32 = 8;

/// Number of peers that are probed after a link breaks, to detect whether this node's machine was restored
/// from a snapshot. Several are probed in case some have failed too.
const PROBES_AFTER_BREAK: usize = 3;

/// Backoff, in rounds, after a peer rejects a link for a persistent reason. Most such reasons need an
/// operator to fix them.
const REFUSED_ROUNDS: u64 = 8;

impl<S: State> Engine<S> {
    /// Dials the target unless it has no address, is being dialled already or is in backoff. Returns `false`
    /// if the link limit prevents the dial.
    pub(in crate::engine) fn dial(&mut self, target: DialTarget, now: Instant) -> bool {
        let address = match &target {
            DialTarget::Seed(address) => Some(address.clone()),
            DialTarget::Peer(_) if self.dials_only_seeds() => None,
            DialTarget::Peer(id) => self.membership.address(id),
        };
        let Some(address) = address else { return true };
        if self.lifecycle.is_stopped() || self.links.is_dialing(&target) || self.is_in_backoff(&target, now) {
            return true;
        }
        if !self.evict_link_if_full(self.config.tuning.links_max, now) && !self.may_exceed_link_limit(&target)
        {
            return false;
        }
        self.stats.dials += 1;
        let segment_bytes_max = self.links.segment_limits.bytes_max(&address);
        let link = self.links.dial(target, now);
        self.links.get_mut(link).expect("the link has just been added").segment_bytes_max = segment_bytes_max;
        self.outputs.push_back(Output::Dial { link, address });
        true
    }

    /// Returns `true` if the target is a neighbour and only incoming links leave no room for it. Otherwise the
    /// links that other nodes need could keep this node from forwarding their broadcasts.
    fn may_exceed_link_limit(&self, target: &DialTarget) -> bool {
        self.links.outgoing_count() < self.config.tuning.links_max
            && self.links.node_link_count() < self.total_links_max()
            && matches!(target, DialTarget::Peer(id) if self.router().neighbours().contains(id))
    }

    /// Returns `true` if dialling this peer is in backoff, or if another node has taken over its address.
    /// Without the backoff, every write queued for a dead peer would cause another dial.
    fn is_in_backoff(&self, target: &DialTarget, now: Instant) -> bool {
        let DialTarget::Peer(id) = target else { return false };
        self.links.is_in_backoff(id, now)
            || self
                .membership
                .list()
                .member(id)
                .is_some_and(|member| self.links.is_address_reused(id, &member.address))
    }

    /// Dials the seeds that are not in backoff: all of them while this node is alone, and otherwise those
    /// that do not lead to another active member. A node without a cluster also keeps a link to each seed that it depends on.
    ///
    /// If all nodes restart during a partition, the seeds are the only way for the two sides to reconnect.
    pub(in crate::engine) fn dial_seeds(&mut self, now: Instant) {
        let is_diallable = self.role().is_diallable();
        let alone = if is_diallable {
            self.membership.list().tree_count() <= 1
        } else {
            self.links.peers().is_empty()
        };
        if !self.lifecycle.is_running() || !(is_diallable || alone) {
            return;
        }
        let members = self.membership.list();
        let lacks_cluster = self.first_sync.lacks_cluster;
        let mut unlinked =
            if lacks_cluster { self.seed_responders().unwrap_or_default() } else { Vec::new() };
        unlinked.retain(|peer| self.links.preferred(peer).is_none());
        let due = self.seeds.due_for_dial(now).filter(|seed| {
            if seed.is_self {
                return (alone || lacks_cluster) && !self.is_own_address(&seed.address);
            }
            let found = seed.last_responder.as_ref().is_some_and(|id| members.is_active(id));
            let needs_link = unlinked.iter().any(|peer| self.node_at_seed(seed) == Some(peer));
            alone || needs_link || !(found || self.is_member_address(&seed.address))
        });
        let due: Vec<_> = due.map(|seed| seed.address.clone()).collect();
        for address in due {
            self.dial(DialTarget::Seed(address), now);
        }
    }

    pub(in crate::engine) fn on_link_up(&mut self, id: LinkId, codec: Codec, now: Instant) {
        if let LinkId::Accepted(_) = id {
            if self.is_outbound_only() {
                let refusal = CloseReason::new(
                    CloseCode::Misdirected,
                    "this node is outbound-only; join one of its hubs",
                );
                self.stats.count_closed(refusal.code);
                return self.outputs.push_back(Output::Close { link: id, refusal });
            }
            // Beyond the limit, a link is still accepted for long enough to introduce the peer to other
            // members.
            let most = self.total_links_max();
            if !self.evict_link_if_full(most, now)
                && self.links.node_link_count() >= most.saturating_mul(PASSING_LINKS)
            {
                return self.reject_link(id, "too many links; try again later");
            }
            self.links.accept(id, now);
        }
        // A leaving node waits for the dialler's `Hello`, because the dialler may be a new process that
        // replaces it under the same name. An outbound-only node first checks that it has no link to that peer.
        if self.links.on_up(id, codec, now)
            && !self.is_outbound_only()
            && (matches!(id, LinkId::Dialed(_)) || self.lifecycle.is_running())
        {
            self.send_hello(id);
        }
    }

    /// Returns `true` if the driver has assigned this ID to a link that is still open.
    pub(in crate::engine) fn is_open_accepted_link(&self, id: LinkId) -> bool {
        matches!(id, LinkId::Accepted(_)) && self.links.get(id).is_some()
    }

    /// Closes an ID that the driver has given to two links, because their frames cannot be distinguished.
    pub(in crate::engine) fn on_reused_link_id(&mut self, link: LinkId) {
        self.queue_notice(Notice::LinkIdReused { link });
        let reason =
            "the accepting node's driver gave two links the same ID; it must number them with a counter";
        self.close(link, CloseReason::new(CloseCode::Malformed, reason));
    }

    /// Accepts a link from a browser client.
    pub(in crate::engine) fn on_browser_client_up(
        &mut self,
        id: LinkId,
        codec: Codec,
        name: NodeId,
        now: Instant,
    ) {
        if self.links.browser_link_count() >= self.total_links_max() {
            return self.reject_link(id, "too many browser clients; connect to another node");
        }
        self.on_link_up(id, codec, now);
        self.links.mark_as_browser_client(id, name);
    }

    /// Closes an incoming link without adding it to the table.
    fn reject_link(&mut self, link: LinkId, reason: &'static str) {
        let refusal = CloseReason::new(CloseCode::Busy, reason);
        self.stats.count_closed(refusal.code);
        self.outputs.push_back(Output::Close { link, refusal });
    }

    /// Returns the limit on all links, including incoming ones. It is twice the limit for dialling, which
    /// leaves room for this node's broadcast parents and for peers that chose it at random.
    pub(in crate::engine) fn total_links_max(&self) -> u32 {
        self.config.tuning.links_max.saturating_mul(2)
    }

    /// Handles a link that broke, could not be established, or was closed by the peer with `code`.
    pub(in crate::engine) fn on_link_down(
        &mut self,
        id: LinkId,
        code: Option<CloseCode>,
        reason: Cow<'static, str>,
        now: Instant,
    ) {
        match code {
            Some(CloseCode::Silent) => drop(self.record_dead_link(id)),
            Some(CloseCode::Timeout) => self.shrink_segments(id),
            _ => {}
        }
        let Some(link) = self.links.remove(id) else { return };
        let is_replaced = code == Some(CloseCode::NameTaken)
            && link.role().may_report_on_members()
            && self.lifecycle.is_running()
            && (!self.admission.is_admitted()
                || self.membership.detector.was_recently_isolated(&self.config.tuning, now));
        if is_replaced {
            return self
                .give_up_name(self.membership.own().incarnation, self.admission.conflicting_address());
        }
        let expected = matches!(code, Some(CloseCode::Idle | CloseCode::Superseded | CloseCode::Busy));
        let is_persistent = code.is_some_and(CloseCode::would_recur_on_redial);
        match &link.target {
            Some(DialTarget::Seed(address))
                if matches!(code, None | Some(CloseCode::GoingAway)) && self.may_be_proxy_reload(&link) =>
            {
                self.seeds.postpone(address, now + self.rng.jitter(DIAL_INTERVAL, 100));
            }
            target => self.back_off_seed(target.as_ref(), code, now),
        }
        let peer = link.peer_or_target().cloned();
        // Dials to absent and purged members are expected to fail, so they are not counted or reported.
        let is_absent = link.state == LinkState::Dialing
            && peer.as_ref().is_some_and(|peer| {
                self.membership.is_absent(peer) || self.membership.redials.get(peer).is_some()
            });
        self.stats.broken_links += u64::from(!expected && !is_absent);
        if let (Some(peer), true) = (&peer, is_persistent) {
            self.links.back_off(peer, now + self.config.tuning.interval_us * REFUSED_ROUNDS);
        }
        match (&peer, &link.state) {
            (Some(peer), LinkState::Established { .. }) => {
                if !expected {
                    if link.role().is_replica() {
                        self.probe_peers_after_link_break();
                    }
                    self.broadcast.on_link_down(peer);
                    // The peer may have lost data since it sent its digest. A delta against that digest would
                    // mark writes as seen that the peer no longer has.
                    if let Some(outbox) = self.outboxes.get_mut(peer) {
                        outbox.delta = None;
                    }
                }
                self.acks.on_link_changed(peer, now);
                self.on_peer_lost(peer, expected);
                if self.is_outbound_only() && code == Some(CloseCode::Busy) {
                    self.on_full_hub(peer, link.target.as_ref(), reason.clone().into_owned());
                }
                if !expected && code.is_some() {
                    self.drop_refused_handoff_target(peer, now);
                }
            }
            (Some(peer), state) => {
                if *state == LinkState::Dialing && !is_persistent {
                    let pause = self.membership.detector.resend_interval(peer, &self.config.tuning);
                    let pause = if is_absent { pause.min(DIAL_INTERVAL) } else { pause };
                    self.links.back_off(peer, link.last_used_at + pause);
                    self.on_failed_dial(peer, now);
                }
                self.on_peer_unreachable(peer, now.since(link.last_used_at));
                self.drop_refused_handoff_target(peer, now);
                self.admit_name_claimant(peer);
            }
            (None, _) => {}
        }
        if let Some(peer) = peer.as_ref().filter(|peer| !expected && self.links.preferred(peer).is_none()) {
            self.route_around(peer, now);
        }
        if !is_absent {
            let reason = match link.target {
                Some(DialTarget::Seed(address)) if peer.is_none() => {
                    alloc::format!("{reason}, at {}", address.as_str()).into()
                }
                _ => reason,
            };
            self.emit(Event::LinkDown { peer, code, reason });
        }
    }

    /// Probes a few peers after an established link broke.
    ///
    /// If this node was restored from a snapshot, all of its links break. A response on an old link rules
    /// that out.
    pub(in crate::engine) fn probe_peers_after_link_break(&mut self) {
        if self.links.record_link_break() {
            let peers = self.links.peers();
            let (after, before): (Vec<_>, Vec<_>) = peers.iter().partition(|peer| **peer > self.config.id);
            for peer in after.into_iter().chain(before).take(PROBES_AFTER_BREAK) {
                self.outbox(peer).queue_summary(Hashes::MembersOnly, Cause::Reconnect);
            }
        }
    }

    /// Stops using a peer as a handoff target after either end has rejected its only link.
    fn drop_refused_handoff_target(&mut self, peer: &NodeId, now: Instant) {
        if self.links.preferred(peer).is_none() {
            self.on_handoff_target_lost(peer, now);
        }
    }

    /// Handles the loss of an established link. Messages may have been lost and the peer may be dead, so it
    /// is probed immediately, or suspected if it cannot be dialled.
    fn on_peer_lost(&mut self, peer: &NodeId, expected: bool) {
        // This applies even if another link remains, because a request may have been lost with this one.
        self.repairs.on_peer_lost(peer);
        self.first_sync.on_peer_lost(peer);
        if !self.membership.list().is_active(peer) || !self.lifecycle.is_running() {
            return;
        }
        if self.is_outbound_only() {
            return self.membership.detector.on_member_inactive(peer);
        }
        if self.membership.list().member(peer).is_some_and(Member::is_outbound_only) {
            if !expected {
                self.probe_outbound_only(peer);
            }
            return;
        }
        let can_dial = self.membership.list().member(peer).is_some_and(|member| !member.is_client());
        if !can_dial && self.links.preferred(peer).is_none() {
            self.suspect_member(peer);
        } else if !expected {
            self.outbox(peer).queue_summary(Hashes::All, Cause::Reconnect);
        }
    }

    /// Handles a dial that failed after the time `took`.
    ///
    /// The outbox of an inactive member is cleared, because otherwise every node would end up dialling every
    /// unreachable member during a long partition. The exception is the lost member that this round is
    /// trying. If that dial was slow to fail, it is retried immediately, since the network may have recovered
    /// in the meantime.
    fn on_peer_unreachable(&mut self, peer: &NodeId, took: Duration) {
        if self.membership.list().is_active(peer) || self.links.preferred(peer).is_some() {
            return;
        }
        if self.lost_member_probe.is_for(peer) && took * 2 >= self.config.tuning.interval_us {
            self.outboxes.schedule_flush(peer);
        } else {
            self.outboxes.clear(peer);
        }
    }

    pub(in crate::engine) fn on_frame_received(&mut self, id: LinkId, frame: &Bytes, now: Instant) {
        self.links.on_received(id, now);
        if self.buffer_name_claimant_frame(id, frame) {
            return;
        }
        let Some(link) = self.links.get(id) else { return };
        let codec = link.codec;
        let outcome = match &link.state {
            LinkState::Dialing => {
                Err(CloseReason::new(CloseCode::Malformed, "received a frame before the link was up"))
            }
            LinkState::Greeting => match wire::decode_hello(frame, codec, &self.config.handshake_name()) {
                Ok(hello) => self.on_hello(id, hello, frame.len()),
                Err(refusal) => Err(refusal),
            },
            LinkState::Established { peer, .. } => {
                let peer = peer.clone();
                self.on_frame(id, &peer, frame, now)
            }
        };
        if let Err(refusal) = outcome {
            let target = self.links.get(id).and_then(|link| link.target.clone());
            if let (Some(DialTarget::Seed(address)), CloseCode::Myself) = (&target, refusal.code)
                && self.seeds.allows_immediate_redial(address)
                && !self.is_own_address(address)
            {
                self.close(id, refusal);
                self.dial(DialTarget::Seed(address.clone()), now);
                return;
            }
            self.back_off_seed(target.as_ref(), Some(refusal.code), now);
            if let (Some(DialTarget::Peer(peer)), CloseCode::Misdirected | CloseCode::Cluster) =
                (&target, refusal.code)
            {
                // Another node has taken over the address.
                self.membership.redials.remove(peer);
                self.on_failed_dial(peer, now);
            }
            self.close(id, refusal);
        }
    }

    /// Starts the backoff of a seed whose link failed.
    fn back_off_seed(&mut self, target: Option<&DialTarget>, refusal: Option<CloseCode>, now: Instant) {
        if let Some(DialTarget::Seed(address)) = target {
            self.seeds.on_dial_failed(address, &self.config.tuning, &mut self.rng, now);
            if let Some(at) = self.first_sync.seed_backoff_limit(now) {
                self.seeds.limit_backoff(address, refusal, at);
            }
        }
    }

    pub(in crate::engine) fn on_frame_written(&mut self, id: LinkId) {
        self.links.on_written(id);
        if let Some(peer) = self.links.get(id).and_then(|link| link.peer())
            && self.outboxes.get(peer).is_some_and(|outbox| !outbox.is_empty())
        {
            self.outboxes.schedule_flush(peer);
        }
    }

    /// Passes a frame to the driver, and counts and traces it. Closes the link instead if the peer is not
    /// reading.
    pub(in crate::engine) fn send_frame(
        &mut self,
        id: LinkId,
        to: Option<&NodeId>,
        (number, kind, writes, cause): (u64, MessageKind, u32, Cause),
        frame: Bytes,
    ) {
        let Some(link) = self.links.get(id) else { return };
        if link.is_stalled() {
            return self
                .close(id, CloseReason::new(CloseCode::Stalled, "the peer is not reading from the link"));
        }
        let bytes = frame.len() as u32;
        self.links.on_queued(id, bytes);
        self.stats.count_sent(kind, frame.len());
        if self.config.tracing {
            self.emit(Event::Sent { to: to.cloned(), number, kind, bytes, writes, cause });
        }
        self.outputs.push_back(Output::Send { link: id, frame });
    }

    /// Closes a link, and reports the reason to the peer and in an event.
    pub(in crate::engine) fn close(&mut self, id: LinkId, refusal: CloseReason) {
        let Some(link) = self.links.remove(id) else { return };
        let peer = link.peer_or_target().cloned();
        self.stats.count_closed(refusal.code);
        self.emit(Event::LinkDown {
            peer: peer.clone(),
            code: Some(refusal.code),
            reason: refusal.reason.clone(),
        });
        // A superseded link is closed just before its replacement is established.
        let is_replaced = refusal.code == CloseCode::Superseded;
        self.outputs.push_back(Output::Close { link: id, refusal });
        if let Some(peer) = peer
            && !is_replaced
        {
            self.drop_refused_handoff_target(&peer, self.now);
        }
    }

    /// Closes the links to a member that is down.
    pub(in crate::engine) fn close_links_to_down_member(&mut self, peer: &NodeId) {
        for link in self.links.established_to(peer).to_vec() {
            self.record_dead_link(link);
            self.probe_peers_after_link_break();
            self.close(link, CloseReason::new(CloseCode::Silent, "the peer is unresponsive"));
        }
    }

    /// Closes idle links that are not needed, and links whose handshake has timed out.
    pub(in crate::engine) fn close_unused_links(&mut self, now: Instant) {
        self.links.expire_dial_restrictions(now);
        let link_idle = self.config.tuning.link_idle_us;
        let router = self.router();
        let neighbours = router.neighbours();
        let unneeded = self.links.links_to_close(link_idle, |peer| router.needs_link(peer, &neighbours), now);
        for (id, refusal) in unneeded {
            if refusal.code == CloseCode::Timeout {
                self.shrink_segments(id);
            }
            self.close(id, refusal);
        }
    }

    /// Evicts a link if there are `links_max` or more. Returns `false` if none can be evicted.
    fn evict_link_if_full(&mut self, links_max: u32, now: Instant) -> bool {
        if self.links.node_link_count() < links_max {
            return true;
        }
        let router = self.router();
        let neighbours = router.neighbours();
        let evictable = self.links.eviction_candidate(|peer| router.needs_link(peer, &neighbours), now);
        let has_room = evictable.is_some();
        if let Some((id, refusal)) = evictable {
            self.close(id, refusal);
        }
        has_room
    }
}
