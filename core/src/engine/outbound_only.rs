//! The links of an outbound-only node: a complete replica that accepts no connections.
//!
//! The node is not on the ring. It keeps links to two members, its *hubs*, and names them in a tag. One hub is its
//! relay, which carries broadcasts in both directions. The other takes over if that link fails. The `hub` module is the
//! other end of these links.
//!
//! The node probes only its hubs, and takes the status of all other members from them. Without a hub it knows nothing
//! about the members, so it marks them as down until it has one again.

use super::{Engine, Lifecycle, Notice};
use crate::config::{ConfigError, EngineConfig};
use crate::id::{Generation, NODE_ID_BYTES_MAX, NodeId};
use crate::membership::{DIAL_INTERVAL, InvalidMetadata, Member, Metadata, OUTBOUND_ONLY_TAG, Status, Tags};
use crate::ordered::Map;
use crate::state::State;
use crate::sync::PendingSummary;
use crate::time::{Duration, Instant};
use crate::transport::links::DialTarget;
use crate::wire::{self, Cause, CloseCode, Refusal};
use alloc::string::String;
use alloc::vec::Vec;

/// Number of hubs that a node keeps, so that it survives the loss of one.
const HUBS: usize = 2;

/// How long a node without a hub dials its former hubs at [`DIAL_INTERVAL`]. A hub that restarts without data must be
/// dialled before it concludes that it is alone.
const FAST_REDIAL_PERIOD: Duration = Duration::from_secs(600);

/// Number of probe periods for which a node does not dial a member that has no room for it.
const FULL_HUB_PERIODS: u64 = 16;

/// How long a node that has found a hub again waits for that hub's member list. The exchange takes a few round trips.
const LIST_EXCHANGE_MAX: Duration = Duration::from_secs(10);

/// The state of an outbound-only node.
#[derive(Debug, Clone, Default)]
pub(super) struct Uplinks {
    /// The connected hubs.
    connected_hubs: Vec<NodeId>,
    /// The hubs that were lost most recently, oldest first.
    former_hubs: Vec<NodeId>,
    /// The members that cannot be hubs until they restart with a newer version.
    members_without_hub_support: Map<NodeId, Generation>,
    /// When the node last lost a hub.
    last_hub_lost_at: Instant,
    /// When the node last noticed that it had no hub.
    last_isolated_at: Instant,
    /// When the node next tries a random member, if it lacks a hub.
    next_hub_search_at: Instant,
    /// When `check_uplinks` is next due.
    pub(super) next_hub_check_at: Instant,
}

impl<S: State> Engine<S> {
    /// Creates the engine of an outbound-only node, which needs no open port. `config.address` is ignored.
    ///
    /// The node replicates the whole state and all service instances through links to two members that it can dial,
    /// its [hubs](Member::hubs). It does not forward broadcasts or acknowledge writes.
    pub fn outbound_only(
        config: EngineConfig,
        state: S,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        let mut engine = Self::new(EngineConfig { address: None, ..config }, state, seed, now)?;
        engine.uplinks =
            Some(Uplinks { last_hub_lost_at: now, next_hub_check_at: now, ..Uplinks::default() });
        engine.membership.metadata.allow_instance_list();
        engine.publish_hubs();
        Ok(engine)
    }

    /// Returns `true` if the engine was created with [`outbound_only`](Self::outbound_only).
    pub fn is_outbound_only(&self) -> bool {
        self.uplinks.is_some()
    }

    /// Returns this node's connected hubs.
    pub(super) fn connected_hubs(&self) -> &[NodeId] {
        self.uplinks.as_ref().map_or(&[], |uplinks| &uplinks.connected_hubs)
    }

    /// Adds the reserved tag if this node is outbound-only. Fails if the other tags leave no room for its longest value.
    pub(super) fn add_hubs_tag(&self, tags: &mut Tags) -> Result<(), InvalidMetadata> {
        if !self.is_outbound_only() {
            return Ok(());
        }
        tags.insert(OUTBOUND_ONLY_TAG.into(), "x".repeat(HUBS * (NODE_ID_BYTES_MAX + 1)));
        Metadata { tags: tags.clone().into(), ..Metadata::default() }.check()?;
        let names: Vec<&str> = self.connected_hubs().iter().map(NodeId::as_str).collect();
        tags.insert(OUTBOUND_ONLY_TAG.into(), names.join(","));
        Ok(())
    }

    fn publish_hubs(&mut self) {
        let tags = self.membership.metadata.tags().clone();
        self.set_tags(tags, self.now).expect("the tags leave room for the hubs");
    }

    /// Checks the `Hello` of a peer before this node sends its own. A 0.1 or 0.2 node that has seen this node's `Hello`
    /// would suspect it when the link closes.
    pub(super) fn check_peer_can_be_hub(&mut self, peer: &Member, features: u64) -> Result<(), Refusal> {
        let Some(uplinks) = &mut self.uplinks else { return Ok(()) };
        if features & wire::HUB == 0 {
            uplinks.members_without_hub_support.insert(peer.id.clone(), peer.generation);
            let reason =
                alloc::format!("'{}' needs version 0.3 to be the hub of an outbound-only node", peer.id);
            return Err(Refusal::new(CloseCode::Version, reason));
        }
        if self.links.incarnation(&peer.id).is_some_and(|linked| linked >= peer.incarnation) {
            return Err(Refusal::new(CloseCode::Idle, "the nodes are already linked"));
        }
        Ok(())
    }

    /// Handles a member that has no room for another outbound-only peer.
    pub(super) fn on_full_hub(&mut self, hub: &NodeId, target: Option<&DialTarget>, reason: String) {
        let until = self.now + self.config.tuning.probe_us * FULL_HUB_PERIODS;
        self.links.back_off(hub, until);
        if let Some(DialTarget::Seed(address)) = target {
            self.seeds.postpone(address, until);
        }
        self.queue_notice(Notice::HubFull { hub: hub.clone(), reason });
    }

    /// Chooses the hubs and the relay among the connected peers, and announces a change.
    pub(super) fn update_hubs(&mut self) {
        let Some(uplinks) = &mut self.uplinks else { return };
        if self.lifecycle != Lifecycle::Running {
            return;
        }
        let members = self.membership.list();
        let mut peers = self.links.peers();
        peers.retain(|peer| !matches!(members.status(peer), Some(Status::Leaving | Status::Left)));
        let previous = uplinks.connected_hubs.clone();
        for lost in uplinks.connected_hubs.extract_if(.., |hub| !peers.contains(hub)) {
            uplinks.former_hubs.retain(|former| *former != lost);
            uplinks.former_hubs.push(lost);
            if uplinks.former_hubs.len() > HUBS {
                uplinks.former_hubs.remove(0);
            }
            uplinks.last_hub_lost_at = self.now;
            uplinks.next_hub_check_at = uplinks.next_hub_check_at.min(self.now + DIAL_INTERVAL);
        }
        for peer in peers {
            if uplinks.connected_hubs.len() < HUBS && !uplinks.connected_hubs.contains(&peer) {
                uplinks.connected_hubs.push(peer);
            }
        }
        if uplinks.connected_hubs == previous {
            return;
        }
        let hubs = uplinks.connected_hubs.clone();
        if let Some(relay) = hubs.first()
            && self.membership.own().relay.as_ref() != Some(relay)
        {
            self.set_relay(relay);
            // The previous relay may have lost writes in either direction.
            self.outbox(relay)
                .queue_summary(PendingSummary { includes_state_hash: true, cause: Cause::Reconnect });
        }
        self.publish_hubs();
        self.queue_notice(Notice::HubsChanged { hubs });
    }

    /// Probes silent hubs, and looks for replacements of lost ones.
    pub(super) fn check_uplinks(&mut self, now: Instant) {
        let tuning = self.membership.detector.load_adjusted_tuning(&self.config.tuning);
        let Some(uplinks) = self.uplinks.as_mut().filter(|uplinks| now >= uplinks.next_hub_check_at) else {
            return;
        };
        let isolation =
            if uplinks.connected_hubs.is_empty() { Some(now.since(uplinks.last_hub_lost_at)) } else { None };
        let period = match isolation {
            Some(isolation) if isolation < FAST_REDIAL_PERIOD => tuning.probe_us.min(DIAL_INTERVAL),
            _ => tuning.probe_us,
        };
        uplinks.next_hub_check_at = now + period;
        if isolation.is_some() {
            uplinks.last_isolated_at = now;
        }
        // These probes also keep the mappings of NAT routers alive.
        for hub in uplinks.connected_hubs.clone() {
            if self.links.time_since_received(&hub, now) >= Some(tuning.probe_us) {
                self.outbox(&hub)
                    .queue_summary(PendingSummary { includes_state_hash: false, cause: Cause::Silence });
            }
        }
        if self.connected_hubs().len() < HUBS {
            self.dial_hubs(now);
        }
        if isolation >= Some(tuning.probe_us * u64::from(tuning.suspicion_mult)) {
            self.mark_all_down();
        }
    }

    /// Dials the former hubs, the seeds and, once in a probe period, a random member.
    fn dial_hubs(&mut self, now: Instant) {
        let Some(uplinks) = &mut self.uplinks else { return };
        let members = self.membership.list();
        uplinks.members_without_hub_support.retain(|id, generation| {
            members.member(id).is_some_and(|member| member.generation == *generation)
        });
        let mut peers = uplinks.former_hubs.clone();
        if now >= uplinks.next_hub_search_at {
            uplinks.next_hub_search_at = now + self.config.tuning.probe_us;
            let is_candidate = |member: &&Member| {
                // An isolated node has marked all members as down.
                let may_run = member.status.is_active() || uplinks.connected_hubs.is_empty();
                may_run
                    && !member.is_client()
                    && !self.links.is_linked_or_dialling(&member.id)
                    && !uplinks.members_without_hub_support.contains_key(&member.id)
            };
            let candidates: Vec<&Member> = members.iter().filter(is_candidate).collect();
            let choice = self.rng.below(candidates.len() as u64) as usize;
            peers.extend(candidates.get(choice).map(|member| member.id.clone()));
        }
        peers.retain(|peer| !self.links.is_linked_or_dialling(peer));
        let mut targets: Vec<DialTarget> = peers.into_iter().map(DialTarget::Peer).collect();
        for seed in self.seeds.due_for_dial(now) {
            let is_needless = |id: &NodeId| self.links.preferred(id).is_some();
            if !seed.last_responder.as_ref().is_some_and(is_needless) {
                targets.push(DialTarget::Seed(seed.address.clone()));
            }
        }
        for target in targets {
            self.dial(target, now);
        }
    }

    /// Returns `true` if the member may be marked as down only because this node was isolated. Such a member is not
    /// purged, so that the node can still dial it and accepts a report that it is alive.
    pub(super) fn awaits_report_from_hub(&self, id: &NodeId) -> bool {
        let Some(uplinks) = &self.uplinks else { return false };
        let was_isolated =
            uplinks.connected_hubs.is_empty() || self.now.since(uplinks.last_isolated_at) < LIST_EXCHANGE_MAX;
        was_isolated && self.membership.is_death_unconfirmed(id)
    }

    /// Marks all other members as down. The records are doubted, so they are not forwarded and any report replaces them.
    fn mark_all_down(&mut self) {
        let others = self.membership.list().iter().filter(|member| member.id != self.config.id);
        let active: Vec<Member> = others.filter(|member| member.status.is_active()).cloned().collect();
        for member in active {
            let id = member.id.clone();
            self.merge_member(Member { status: Status::Down, accusers: Vec::new(), ..member });
            self.membership.mark_death_unconfirmed(&id);
        }
    }
}
