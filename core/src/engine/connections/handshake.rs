//! The handshake, in which each end of a link sends its name and generation, and the name that it dialled.
//!
//! Name conflicts are resolved in `name_conflict` and `membership::refutation`.

use crate::base::record::Record;
use crate::base::role::PeerRole;
use crate::config::BatchSize;
use crate::engine::Engine;
use crate::engine::event::Event;
use crate::engine::send::OutgoingMessage;
use crate::id::{Incarnation, LinkId, NodeId};
use crate::membership::member::{AHEAD_MAX, Member, Status};
use crate::membership::{OUTBOUND_ONLY_TAG, Tags};
use crate::state::State;
use crate::sync::Hashes;
use crate::transport::flow::Flow;
use crate::transport::links::{DialTarget, Link};
use crate::wire::{self, Cause, CloseCode, CloseReason, Codec, Hello, Message, MessageKind, SyncFlag};

/// Number of members introduced to a joining node that is rejected at the link limit. Their records take a
/// few kilobytes.
const INTRODUCED: u32 = 32;

impl<S: State> Engine<S> {
    /// Sends this node's `Hello` on a link, unless it has been sent already.
    pub(in crate::engine) fn send_hello(&mut self, id: LinkId) {
        if !self.links.mark_hello_sent(id) {
            return;
        }
        let Some(link) = self.links.get(id) else { return };
        let to = match &link.target {
            Some(DialTarget::Peer(peer)) => Some(peer.clone()),
            _ => None,
        };
        let codec = link.codec;
        let record = self.membership.own().clone();
        let summary = self.guard.identity().filter(|_| codec == Codec::Postcard);
        let hello = Hello {
            version: wire::VERSION + u16::from(self.config.preview),
            cluster: self.config.handshake_name(),
            oldest: wire::VERSION_OLDEST,
            features: wire::REQUIRED_FEATURES
                | if codec == Codec::Postcard { wire::epoch_features(self.guard.epoch_id()) } else { 0 }
                | if summary.is_some() { wire::IDENTITIES } else { 0 }
                | if self.config.batch_size == BatchSize::Growing { wire::GROWN_BATCHES } else { 0 }
                | if self.is_outbound_only() { wire::OUTBOUND_ONLY } else { 0 }
                | if self.instance_lists.is_empty() { 0 } else { wire::INSTANCES }
                | if self.uses_notes() { wire::NOTES } else { 0 }
                | self.first_sync_flag().to_features()
                | if self.admission.is_admitted() { 0 } else { wire::JOINS },
            node: record.id,
            incarnation: record.incarnation,
            generation: record.generation,
            address: record.address,
            to: to.clone(),
        };
        let greeting = (0, MessageKind::Hello, 0, Cause::Greeting);
        let frame = match summary {
            Some(summary) => wire::encode_hello_with_summary(&hello, summary),
            None => wire::encode_hello(&hello, codec),
        };
        self.send_frame(id, to.as_ref(), greeting, frame);
    }

    pub(in crate::engine) fn on_hello(
        &mut self,
        id: LinkId,
        hello: Hello,
        bytes: usize,
    ) -> Result<(), CloseReason> {
        let target = self.links.get(id).and_then(|link| link.target.clone());
        self.check_intended_endpoints(target.as_ref(), &hello)?;
        if hello.features & wire::REQUIRED_FEATURES != wire::REQUIRED_FEATURES {
            let reason =
                alloc::format!("'{}' lacks a required feature; upgrade it to 0.8.0 first", hello.node);
            return Err(CloseReason::new(CloseCode::Version, reason));
        }
        if self.suspend_hello_on_name_conflict(id, &hello, bytes) {
            return Ok(());
        }
        self.complete_handshake(id, hello, bytes)
    }

    /// Establishes a link whose peer may use the name in its `Hello`.
    pub(in crate::engine) fn complete_handshake(
        &mut self,
        id: LinkId,
        hello: Hello,
        bytes: usize,
    ) -> Result<(), CloseReason> {
        let own = self.membership.own().clone();
        let target = self.links.get(id).and_then(|link| link.target.clone());
        let role = self.check_role(id, &hello)?;
        let is_outbound_only = role == PeerRole::OutboundOnly;
        let Hello { node: peer, incarnation, generation, address, features, .. } = hello;
        let mut greeting =
            Member { incarnation, ..Member::new(peer.clone(), generation, Status::Alive, address) };
        if is_outbound_only {
            // This marks the member until its own record arrives, which has a later version.
            greeting.metadata.generation = generation;
            greeting.metadata.tags =
                Tags::from([(OUTBOUND_ONLY_TAG.into(), self.config.id.as_str().into())]).into();
        }
        if greeting.clock_lead_ms(self.now) > AHEAD_MAX {
            return Err(CloseReason::new(
                CloseCode::Malformed,
                "the generation is too far in the future; check that node's clock",
            ));
        }
        if peer == own.id {
            if let Some(DialTarget::Seed(address)) = &target {
                self.seeds.mark_as_own_address(address);
            }
            return Err(self.on_own_name_hello(greeting, features));
        }
        if let Some(DialTarget::Seed(address)) = &target
            && self.links.preferred(&peer).is_some()
        {
            self.seeds.on_node_responded(address, &peer);
            self.seeds.on_duplicate_link(address, self.now);
        }
        self.reject_second_link_to_hub(&greeting)?;
        // A leaving or outbound-only node has waited for the peer's `Hello` before sending its own.
        self.send_hello(id);
        if is_outbound_only {
            self.admit_outbound_only(id, &peer)?;
        }
        self.undiallable.on_link_up(&peer);
        self.stats.count_received(MessageKind::Hello, bytes);
        if self.config.tracing {
            let from = peer.clone();
            let kind = MessageKind::Hello;
            let bytes = bytes as u32;
            self.emit(Event::Received { from, number: 0, kind, bytes, news: false });
        }
        self.close_earlier_incarnation_links(&peer, incarnation);
        let dialed = matches!(id, LinkId::Dialed(_));
        let was = self.membership.list().status(&peer);
        // This precedes the establishment, because a `Down` record closes the member's links.
        if let Some(record) = self.membership.on_purged_member_hello(&greeting) {
            self.merge_member(record);
        }
        self.links.establish(id, &own.id, &peer, generation, incarnation, features);
        if (is_outbound_only || self.is_outbound_only())
            && let Some(link) = self.links.get_mut(id)
        {
            link.flow = Flow::for_uplink();
        }
        self.acks.on_link_changed(&peer, self.now);
        self.send_cluster_origin(id, &greeting, features);
        self.send_union_report(id, &peer);
        self.start_instance_sync(id, &greeting, features);
        self.send_site_details(&peer);
        self.on_peer_activity(id, &peer, self.now);
        if let Some(peer) = self.to_first_sync_peer(&peer, SyncFlag::from_features(features)) {
            self.first_sync.on_contact(peer, self.now);
        }
        self.emit(Event::LinkUp { peer: peer.clone(), dialed });
        self.broadcast.on_link_up(&own.id, self.membership.list(), &peer);

        if own.status == Status::Joining {
            self.merge_and_broadcast_member(Member { status: Status::Alive, ..own }, None);
        }
        let has_newer = self
            .membership
            .list()
            .member(&peer)
            .is_some_and(|known| known.precedence() > greeting.precedence());
        if has_newer {
            self.outbox(&peer).member_records.insert(peer.clone(), Cause::Correction);
        }
        self.merge_and_broadcast_member(greeting, Some(&peer));
        self.on_message_from(&peer, incarnation);
        self.reject_name_claimant(&peer);
        self.update_client_relay();
        if let Some(DialTarget::Seed(address)) = target {
            self.seeds.on_node_responded(&address, &peer);
        }
        // The dialling node starts anti-entropy. The accepting node does so too if it had marked the peer as
        // down or left.
        let is_new = !was.is_some_and(Status::is_active);
        if dialed || (is_new && was.is_some()) {
            self.outbox(&peer).queue_summary(Hashes::All, Cause::Join);
        }
        self.check_older_links(id, &peer, generation);
        self.announce_leave(&peer, self.now);
        self.broadcast.throttle.on_link_up(&peer, is_new);

        if !dialed
            && role.counts_towards_link_limit()
            && self.links.node_link_count() > self.total_links_max()
        {
            self.send_member_sample(self.links.preferred(&peer).unwrap_or(id), &peer);
            return Err(CloseReason::new(CloseCode::Busy, "too many links; connect to other members"));
        }
        self.outboxes.schedule_flush(&peer);
        Ok(())
    }

    /// Returns the role of the sender of `hello`, and checks that its name and address fit that role.
    fn check_role(&self, id: LinkId, hello: &Hello) -> Result<PeerRole, CloseReason> {
        let is_outbound_only = hello.features & wire::OUTBOUND_ONLY != 0;
        if is_outbound_only && hello.address.is_some() {
            return Err(CloseReason::new(CloseCode::Malformed, "an outbound-only node has no address"));
        }
        let Some(name) = self.links.get(id).and_then(|link| link.browser_peer.as_ref()) else {
            return Ok(if is_outbound_only { PeerRole::OutboundOnly } else { PeerRole::Full });
        };
        if hello.address.is_some() || is_outbound_only || hello.node != *name {
            let reason = alloc::format!("this browser client must use the name '{name}' and no address");
            return Err(CloseReason::new(CloseCode::NameTaken, reason));
        }
        if self.members().member(name).is_some_and(|known| known.role() != PeerRole::BrowserClient) {
            return Err(CloseReason::new(CloseCode::NameTaken, "the name belongs to a node"));
        }
        if self.is_linked_to_later_generation(name, hello.generation, hello.incarnation) {
            return Err(CloseReason::new(CloseCode::NameTaken, "a node that started later has this name"));
        }
        Ok(PeerRole::BrowserClient)
    }

    /// Sends a random sample of members to a joining node, so that it can connect to them instead.
    pub(in crate::engine) fn send_member_sample(&mut self, link: LinkId, peer: &NodeId) {
        let drawn = self.rng.sample(self.membership.list().tree_count(), INTRODUCED).into_iter();
        let others =
            drawn.filter_map(|at| Some(Record(self.to_member_update(self.membership.list().tree_at(at)?))));
        let records = others.collect();
        self.send_message(
            link,
            peer,
            OutgoingMessage::new(Message::Members { records, compare: None }, Cause::Greeting),
        );
    }

    /// Checks that the link connects the intended nodes. A node of another cluster may have taken over a
    /// member's address, and the two clusters must not learn of each other.
    fn check_intended_endpoints(
        &mut self,
        target: Option<&DialTarget>,
        hello: &Hello,
    ) -> Result<(), CloseReason> {
        let (answers, wanted) = match (target, &hello.to) {
            (Some(DialTarget::Peer(peer)), _) if *peer != hello.node => (&hello.node, peer),
            (_, Some(to)) if *to != self.config.id => (&self.config.id, to),
            _ => return Ok(()),
        };
        let reason = alloc::format!("expected '{wanted}' at this address, but found '{answers}'");
        if let Some(DialTarget::Peer(peer)) = target
            && let Some(member) = self.membership.list().member(peer)
        {
            self.links.on_address_reused(peer, member.address.clone());
        }
        Err(CloseReason::new(CloseCode::Misdirected, reason))
    }

    /// Chooses another relay, if this node is a browser client whose relay is not connected.
    pub(in crate::engine) fn update_client_relay(&mut self) {
        if self.role() != PeerRole::BrowserClient || !self.lifecycle.is_running() {
            return;
        }
        if self.membership.own().relay.as_ref().is_some_and(|relay| self.links.preferred(relay).is_some()) {
            return;
        }
        let members = self.membership.list();
        let can_relay = |peer: &NodeId| members.member(peer).is_some_and(|member| !member.is_client());
        if let Some(peer) = self.links.peers().into_iter().find(can_relay) {
            self.set_relay(&peer);
        }
    }

    /// Announces the peer as this node's relay.
    pub(in crate::engine) fn set_relay(&mut self, peer: &NodeId) {
        let own = self.membership.own();
        let incarnation = Incarnation(own.incarnation.0 + u64::from(own.relay.is_some()));
        self.merge_and_broadcast_member(
            Member { relay: Some(peer.clone()), ..self.membership.own_record_with_incarnation(incarnation) },
            None,
        );
    }

    fn close_earlier_incarnation_links(&mut self, peer: &NodeId, incarnation: Incarnation) {
        for link in self.links.established_to(peer).to_vec() {
            if self.links.get(link).and_then(Link::incarnation).is_some_and(|old| old < incarnation) {
                self.close(link, CloseReason::new(CloseCode::Superseded, "a newer link replaces this one"));
            }
        }
    }
}
