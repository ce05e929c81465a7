//! The links of an outbound-only node: a complete replica that accepts no connections.
//!
//! The node is not on the ring. It keeps links to two members, its *hubs*, and names them in a tag. One hub is its
//! relay, which carries broadcasts in both directions. The other takes over if that link fails. The `hub` module is the
//! other end of these links.
//!
//! The node probes only its hubs, and takes the status of all other members from them. Without a hub it knows nothing
//! about the members, so it marks them as down until it has one again.

use crate::config::{ConfigError, EngineConfig, HEARTBEAT_MAX};
use crate::engine::send::OutgoingMessage;
use crate::engine::{Engine, Notice, SyncState};
use crate::hash::StateHash;
use crate::id::{NODE_ID_BYTES_MAX, NodeId};
use crate::membership::{DIAL_INTERVAL, InvalidMetadata, Member, Metadata, OUTBOUND_ONLY_TAG, Status, Tags};
use crate::state::State;
use crate::sync::Hashes;
use crate::time::{Duration, Instant};
use crate::transport::links::{DialTarget, Link};
use crate::transport::seeds::Seed;
use crate::wire::{Cause, CloseCode, CloseReason, Signal, SiteDetails};
use alloc::string::String;
use alloc::vec::Vec;

/// Number of hubs that a node keeps, so that it survives the loss of one.
const HUBS: usize = 2;

/// How long a node without a hub dials its former hubs at [`DIAL_INTERVAL`]. A hub that restarts without data must be
/// dialled before it concludes that it is alone.
const FAST_REDIAL_PERIOD: Duration = Duration::from_secs(600);

/// How long a node that has lost all hubs dials its seeds without a backoff, if it can dial nothing else.
const PROXY_RELOAD_MAX: Duration = Duration::from_secs(5);

/// Number of probe periods for which a node does not dial a member that has no room for it.
const FULL_HUB_PERIODS: u64 = 16;

/// How long a node that has found a hub again waits for that hub's member list. The exchange takes a few round trips.
const LIST_EXCHANGE_MAX: Duration = Duration::from_secs(10);

/// Returns `true` if a site or a leaf skips its backoff after a connection has ended without a refusal. Proxies close working
/// connections when they reload or time out, and may not accept new ones for a moment.
///
/// `isolation` is the time since the node lost its last hub, or `None` if it has a hub or has never had one.
#[doc(hidden)]
pub fn redials_without_backoff(was_established: bool, isolation: Option<Duration>) -> bool {
    was_established || isolation.is_some_and(|isolation| isolation < PROXY_RELOAD_MAX)
}

/// The state of an outbound-only node.
#[derive(Debug, Clone, Default)]
pub(in crate::engine) struct Uplinks {
    /// The connected hubs.
    connected_hubs: Vec<NodeId>,
    /// The hubs that were lost most recently, oldest first.
    former_hubs: Vec<NodeId>,
    /// When the node last lost a hub.
    last_hub_lost_at: Instant,
    /// When the node last noticed that it had no hub.
    last_isolated_at: Instant,
    /// When the node next tries a random member, if it lacks a hub.
    next_hub_search_at: Instant,
    next_hub_check_at: Instant,
    started_at: Instant,
    /// The interval at which the idle node probes each hub. Zero unless the link is metered.
    heartbeat: Duration,
    /// When the idle node next starts an exchange.
    next_heartbeat_at: Instant,
    /// The number of exchanges that rounds have started, and the hash of the state at the latest one.
    exchange_count: u64,
    exchanged_hash: StateHash,
}

impl Uplinks {
    /// Returns when `check_uplinks` is next due.
    pub(in crate::engine) fn deadline(&self) -> Instant {
        self.next_hub_check_at
    }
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
        engine.uplinks = Some(Uplinks {
            last_hub_lost_at: now,
            next_hub_check_at: now,
            started_at: now,
            ..Uplinks::default()
        });
        engine.set_heartbeat(engine.config.heartbeat);
        engine.membership.metadata.allow_instance_list();
        engine.publish_hubs();
        Ok(engine)
    }

    /// Returns `true` if the engine was created with [`outbound_only`](Self::outbound_only).
    pub fn is_outbound_only(&self) -> bool {
        self.uplinks.is_some()
    }

    /// Changes the [heartbeat](EngineConfig::heartbeat) of a running node.
    #[doc(hidden)]
    pub fn set_heartbeat(&mut self, interval: Duration) {
        self.config.heartbeat = interval;
        let Some(uplinks) = &mut self.uplinks else { return };
        uplinks.heartbeat = interval.min(HEARTBEAT_MAX);
        uplinks.next_heartbeat_at = self.now;
        self.membership.detector.expected_silence = uplinks.heartbeat;
        for peer in self.links.peers() {
            self.send_site_details(&peer);
        }
    }

    pub(in crate::engine) fn dials_only_seeds(&self) -> bool {
        self.is_outbound_only() && self.config.dials_only_seeds
    }

    /// Returns `true` if a link may have failed only because a reverse proxy is reloading. A backoff would then keep this node
    /// without a hub until it marks all members as down.
    pub(in crate::engine) fn may_be_proxy_reload(&self, link: &Link) -> bool {
        let Some(uplinks) = self.uplinks.as_ref().filter(|_| self.config.dials_only_seeds) else {
            return false;
        };
        let has_lost_hubs = uplinks.connected_hubs.is_empty() && !uplinks.former_hubs.is_empty();
        let isolation = has_lost_hubs.then(|| self.now.since(uplinks.last_hub_lost_at));
        redials_without_backoff(link.peer().is_some(), isolation)
    }

    pub(in crate::engine) fn send_site_details(&mut self, hub: &NodeId) {
        if let Some(uplinks) = &self.uplinks
            && let Some(link) = self.links.preferred(hub)
        {
            let details = SiteDetails {
                version: env!("CARGO_PKG_VERSION").into(),
                uptime_s: (self.now.since(uplinks.started_at).as_millis() / 1_000) as u32,
                heartbeat_ms: uplinks.heartbeat.as_millis() as u32,
            };
            self.send_message(link, hub, OutgoingMessage::signal(Signal::Site(details), Cause::Greeting));
        }
    }

    /// Starts the exchange of a round. The hubs take turns, so that the rounds probe both links.
    pub(in crate::engine) fn sync_with_next_hub(&mut self, now: Instant) {
        let is_synced = self.sync_status().state == SyncState::Synced && self.repair().is_none();
        let hash = self.state.version().hash;
        let Some(uplinks) = &mut self.uplinks else { return };
        let has_postponed = self.comparison_pause.take_postponed();
        let is_idle = is_synced && hash == uplinks.exchanged_hash && !has_postponed;
        if is_idle && now < uplinks.next_heartbeat_at {
            return;
        }
        uplinks.next_heartbeat_at = now + uplinks.heartbeat / HUBS as u64;
        uplinks.exchanged_hash = hash;
        uplinks.exchange_count += 1;
        let mut hubs = uplinks.connected_hubs.clone();
        if uplinks.exchange_count.is_multiple_of(2) {
            hubs.reverse();
        }
        for hub in hubs.iter().take(self.config.tuning.fanout as usize) {
            if self.postpone_comparison_if_paused(hub) {
                self.outbox(hub).queue_summary(Hashes::MembersOnly, Cause::Round);
            } else {
                self.queue_round_summary(hub);
            }
        }
    }

    /// Probes the second hub when the response of one is late, because a router loses both connections together.
    pub(in crate::engine) fn probe_other_hub(&mut self, late: &NodeId) {
        let Some(other) = self.connected_hubs().iter().find(|hub| *hub != late).cloned() else { return };
        let is_probed = self.pending_probes().any(|probe| *probe.id == other);
        if !is_probed {
            self.outbox(&other).queue_summary(Hashes::MembersOnly, Cause::Silence);
        }
    }

    /// Returns this node's connected hubs.
    pub(in crate::engine) fn connected_hubs(&self) -> &[NodeId] {
        self.uplinks.as_ref().map_or(&[], |uplinks| &uplinks.connected_hubs)
    }

    /// Adds the reserved tag if this node is outbound-only. Fails if the other tags leave no room for its longest value.
    pub(in crate::engine) fn add_hubs_tag(&self, tags: &mut Tags) -> Result<(), InvalidMetadata> {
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

    /// Checks the `Hello` of a peer before this outbound-only node sends its own. A hub that received it would close the
    /// existing link.
    pub(in crate::engine) fn reject_second_link_to_hub(&self, peer: &Member) -> Result<(), CloseReason> {
        let is_linked = self.links.incarnation(&peer.id).is_some_and(|linked| linked >= peer.incarnation);
        if self.is_outbound_only() && is_linked {
            return Err(CloseReason::new(CloseCode::Idle, "the nodes are already linked"));
        }
        Ok(())
    }

    /// Handles a member that has no room for another outbound-only peer.
    pub(in crate::engine) fn on_full_hub(
        &mut self,
        hub: &NodeId,
        target: Option<&DialTarget>,
        reason: String,
    ) {
        let until = self.now + self.config.tuning.probe_us * FULL_HUB_PERIODS;
        self.links.back_off(hub, until);
        if let Some(DialTarget::Seed(address)) = target {
            self.seeds.postpone(address, until);
        }
        self.queue_notice(Notice::HubFull { hub: hub.clone(), reason });
    }

    /// Chooses the hubs and the relay among the connected peers, and announces a change.
    pub(in crate::engine) fn update_hubs(&mut self) {
        let Some(uplinks) = &mut self.uplinks else { return };
        if !self.lifecycle.is_running() {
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
            uplinks.next_hub_search_at =
                uplinks.next_hub_search_at.min(self.now + self.config.tuning.probe_us);
            self.seeds.forget_duplicate_links();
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
        self.comparison_pause.end();
        if let Some(relay) = hubs.first()
            && self.membership.own().relay.as_ref() != Some(relay)
        {
            self.set_relay(relay);
            // The previous relay may have lost writes in either direction.
            self.outbox(relay).queue_summary(Hashes::All, Cause::Reconnect);
        }
        self.publish_hubs();
        self.queue_notice(Notice::HubsChanged { hubs });
    }

    /// Probes silent hubs, and looks for replacements of lost ones.
    pub(in crate::engine) fn check_uplinks(&mut self, now: Instant) {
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
        let mut silence_max = tuning.probe_us + uplinks.heartbeat;
        if tuning.interval_us <= tuning.probe_us && tuning.fanout > 0 {
            // Each hub has its turn in every second round, plus jitter.
            silence_max = silence_max + tuning.interval_us * 3 / 2;
        }
        // These probes also keep the mappings of NAT routers alive.
        for hub in uplinks.connected_hubs.clone() {
            if self.links.time_since_received(&hub, now) >= Some(silence_max) {
                self.outbox(&hub).queue_summary(Hashes::MembersOnly, Cause::Silence);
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
        // On a metered link, the search for a second hub must not cost more than the heartbeats.
        let search_pause = if uplinks.connected_hubs.is_empty() { Duration::ZERO } else { uplinks.heartbeat };
        if !search_pause.is_zero() && now < uplinks.next_hub_search_at {
            return;
        }
        let members = self.membership.list();
        let mut peers = uplinks.former_hubs.clone();
        if now >= uplinks.next_hub_search_at {
            uplinks.next_hub_search_at = now + self.config.tuning.probe_us.max(search_pause);
            let is_candidate = |member: &&Member| {
                // An isolated node has marked all members as down.
                let may_run = member.status.is_active() || uplinks.connected_hubs.is_empty();
                may_run && !member.is_client() && !self.links.is_linked_or_dialling(&member.id)
            };
            let candidates: Vec<&Member> = members.iter().filter(is_candidate).collect();
            let choice = self.rng.below(candidates.len() as u64) as usize;
            peers.extend(candidates.get(choice).map(|member| member.id.clone()));
        }
        peers.retain(|peer| !self.links.is_linked_or_dialling(peer));
        let mut targets: Vec<DialTarget> = peers.into_iter().map(DialTarget::Peer).collect();
        for seed in self.seeds.due_for_dial(now).filter(|seed| !seed.is_self) {
            if self.may_lead_to_new_hub(seed, now) {
                targets.push(DialTarget::Seed(seed.address.clone()));
            }
        }
        for target in targets {
            self.dial(target, now);
        }
    }

    /// Returns `true` if the seed does not lead to a connected hub, or may be a load balancer in front of further members.
    fn may_lead_to_new_hub(&self, seed: &Seed, now: Instant) -> bool {
        let Some(responder) = &seed.last_responder else { return true };
        if !self.is_linked_to(responder) {
            return true;
        }
        let is_own_address = self.membership.address(responder).as_ref() == Some(&seed.address);
        !is_own_address && self.membership.list().tree_count() > 1 && now >= seed.next_duplicate_dial_at
    }

    /// Returns `true` if the member may be marked as down only because this node was isolated. Such a member is not
    /// purged, so that the node can still dial it and accepts a report that it is alive.
    pub(in crate::engine) fn awaits_report_from_hub(&self, id: &NodeId) -> bool {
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
