//! The gossip protocol of one node, as a state machine that performs no I/O. See [`Engine`].

// The engine connects the lower layers, which own most of the state. The private modules are:
//
// | modules | responsibility |
// |---|---|
// | `rounds`, `random_gossip` | the steps of a round, and the choice of its gossip partners; start here |
// | `io`, `dispatch`, `settings` | inputs and outputs, the calls of a driver, seeds and tuning |
// | `links`, `handshake`, `name_conflict`, `redial` | link lifecycle, handshake, name conflicts, reconnecting |
// | `dead_links`, `urgency` | replacing links that do not respond, and the frames that need a response or a quick retransmission |
// | `congestion`, `grown_batches` | receipts, timeouts on slow links, large batches on fast ones |
// | `outbound_only`, `hub`, `undiallable` | nodes that accept no links, their hubs, members behind NAT |
// | `comparison_pause`, `digest_patches` | fewer and smaller digests from an outbound-only node while many nodes write |
// | `down_members`, `challenge` | replicating `Down` records, and making unreachable members refute them |
// | `exchange`, `members`, `merge`, `divergence` | received messages, member records, detecting merged clusters and diverged states |
// | `detect`, `missing_members`, `deadline` | failure detection, probing suspects and lost members, timers |
// | `commands`, `services`, `instances` | local writes, tags and services, replicating instance lists |
// | `dissemination`, `send`, `acks` | choosing recipients, building messages, acknowledgements |
// | `readiness`, `leave`, `save` | first sync, graceful leave, persistence |
// | `event`, `notice`, `introspection`, `stats`, `status` | reporting to the driver and to observers |
// | `guard_hooks`, `preview` | the calls with which the agent holds back old data, imitating a future version |
// | `instantiate` | shorter debug builds |

mod membership;
mod replication;
mod connections;
mod commands;
mod dispatch;
mod deadline;
pub mod event;
mod guard_hooks;
#[cfg(all(debug_assertions, not(test)))]
mod instantiate;
mod introspection;
mod io;
mod notice;
mod preview;
mod random_gossip;
mod receive;
mod rounds;
mod save;
mod send;
mod settings;
mod stats;
mod status;
mod urgency;

pub use crate::config::{HEARTBEAT_MAX, OUTBOUND_PEERS_MAX};
#[doc(hidden)]
pub use crate::membership::detector::Suspicion;
pub use crate::sync::acks::{ACKS_TIMEOUT, AckId};
pub use crate::sync::first_sync::{ALONE_MIN, SyncState, SyncStatus};
pub use connections::hub::OutboundPeer;
#[doc(hidden)]
pub use connections::links::PASSING_LINKS;
pub use connections::outbound_only::redials_without_backoff;
#[doc(hidden)]
pub use deadline::{Due, Watchdog};
#[doc(hidden)]
pub use introspection::{Backlog, PendingProbe};
pub use io::{Input, LinkFailure, Output};
pub use membership::leave::{HANDOFF_TIMEOUT, LEAVE_GRACE, LeaveError};
pub use membership::members::ForgetError;
pub use notice::Notice;
pub use replication::readiness::{Readiness, ReplicationStall};
pub use stats::{Stats, TrafficCounters};

use crate::base::role::PeerRole;
use crate::broadcast::Broadcast;
use crate::config::{ConfigError, EngineConfig, FirstRound};
use crate::engine::event::Event;
use crate::id::{Address, NodeId};
use crate::membership::{Member, MemberMap, Members, Membership, Status};
use crate::ordered::{Map, Set};
use crate::rng::Rng;
use crate::state::{Change, Merged, State};
use crate::sync::acks::{AckRequests, AckWaits};
use crate::sync::stall::StallDetector;
use crate::sync::{FirstSync, InstanceLists, Outboxes, Repairs};
use crate::time::{Duration, Instant};
use crate::transport::links::Links;
use crate::transport::seeds::Seeds;
use crate::wire::{CloseCode, CloseReason, Message, ReceivedFrame, StatusReport};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use membership::leave::{HandoffTarget, Lifecycle};
use membership::merge::ClusterMergeDetection;
use membership::name_conflict::NameClaimant;

/// The protocol state of one node.
///
/// The engine has no clock, sockets or threads. A driver supplies the time with every call and performs the
/// I/O. The same seed and the same calls always produce the same outputs.
///
/// Most programs need only these methods:
///
/// | Methods | Purpose |
/// |---|---|
/// | [`new`](Self::new) | Creates the engine |
/// | [`handle`](Self::handle), [`poll`](Self::poll), [`deadline`](Self::deadline) | Drive it, in the order below |
/// | [`write`](Self::write), or [`set`](Self::set) for a [`Store`](crate::Store) | Change the state |
/// | [`state`](Self::state), [`members`](Self::members) | Read the state and the member list |
/// | [`join`](Self::join), [`leave`](Self::leave) | Add a seed node, and leave the cluster |
///
/// # Call order
///
/// A driver repeats these steps:
///
/// 1. Supply input. Call [`handle`](Self::handle) for each network event, and with
///    [`Input::Timeout`] if the deadline has been reached. Commands such as [`write`](Self::write),
///    [`join`](Self::join) and [`leave`](Self::leave) also belong in this step.
/// 2. Call [`poll`](Self::poll) until it returns `None`, and perform each [`Output`] in order.
/// 3. Call [`deadline`](Self::deadline), and wait until that time or until the next event or command.
///
/// Steps 2 and 3 are required after construction and after any call in step 1, because each of those can
/// produce output and move the deadline. Several calls in step 1 may precede them, which lets the engine
/// combine updates into fewer messages. Methods that take `&self` can be called at any time.
///
/// The `now` arguments must come from one monotonic clock, such as the Unix time of the start plus the elapsed time. After
/// [`Event::Stopped`], the engine ignores all input and has no deadline.
#[derive(Debug, Clone)]
pub struct Engine<S: State> {
    config: EngineConfig,
    state: S,
    membership: Membership,
    rng: Rng,
    links: Links,
    outboxes: Outboxes<S>,
    repairs: Repairs,
    stall_detector: StallDetector<S>,
    first_sync: FirstSync,
    /// When the store last had everything that a peer had.
    caught_up_at: Option<Instant>,
    instance_lists: InstanceLists,
    broadcast: Broadcast<S>,
    seeds: Seeds,
    /// Set if this node is outbound-only.
    uplinks: Option<connections::outbound_only::Uplinks>,
    comparison_pause: replication::comparison_pause::ComparisonPause,
    divergence: replication::divergence::Divergence,
    hub: connections::hub::SiteHub,
    failed_dials: Map<NodeId, membership::undiallable::FailedDials>,
    /// Down members that a peer lists as alive, each with the round from which a peer is asked to probe it.
    disputed_death_probe_rounds: Map<NodeId, u64>,
    cluster_merge_detection: ClusterMergeDetection,
    ack_waits: AckWaits,
    ack_requests: AckRequests,
    /// `None` if the driver does not compare epochs.
    epoch_id: Option<u32>,
    /// `None` if the driver does not compare the identities of clusters.
    cluster_fingerprint: Option<u32>,
    /// When this node last refuted suspicions that it could not receive.
    last_blind_refutation_at: Instant,
    /// The lost member that the current round is trying to reach.
    probed_lost_member: Option<NodeId>,
    last_down_records_response: Option<membership::down_members::DownRecordsResponse>,
    status_reports: BTreeMap<NodeId, (Instant, StatusReport)>,
    /// The latest time that the driver has supplied.
    now: Instant,
    next_round_at: Instant,
    /// Whether a peer has admitted this node, by sending more than a handshake and member records. A node
    /// without seeds is admitted from the start.
    is_admitted_to_cluster: bool,
    /// The address of another node with this node's name, as reported before this node was admitted.
    name_conflict_address: Option<Address>,
    /// Joining nodes that wait while the member with the same name is probed.
    name_claimants: Vec<NameClaimant>,
    /// When the engine last handled a timeout or detected a suspension.
    last_timeout_handled_at: Instant,
    /// Until when received frames may have been queued during a suspension.
    frames_may_be_stale_until: Instant,
    /// Peers whose data was discarded as possibly outdated after a suspension, and must be requested again.
    peers_with_discarded_data: Set<NodeId>,
    /// The peer addresses that the node saved before its restart, and at which it has listed no member since.
    saved_contacts: Vec<Address>,
    /// When the node stops saving those addresses again, if it knows other members.
    saved_contacts_expire_at: Instant,
    last_frame_number: u64,
    lifecycle: Lifecycle,
    handoff_target: Option<HandoffTarget<S::Digest>>,
    unreplicated_key_count: u64,
    /// Whether the outboxes may have changed since they were last flushed.
    must_flush_outboxes: bool,
    outputs: VecDeque<Output>,
    stats: Stats,
}

impl<S: State> Engine<S> {
    /// Creates an engine that knows only itself and its seeds.
    ///
    /// Each start of a node needs a larger [`generation`](EngineConfig::generation), and `state` must write under the same
    /// one. `random_seed` initialises the random number generator, and should differ between nodes.
    pub fn new(config: EngineConfig, state: S, random_seed: u64, now: Instant) -> Result<Self, ConfigError> {
        Self::with_members(config, state, Members::default(), random_seed, now)
    }

    /// Creates an engine that already knows `members`, for example at the start of a simulation.
    #[doc(hidden)]
    pub fn with_members(
        config: EngineConfig,
        mut state: S,
        members: Members,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        config.check()?;
        // A restored state must not expose values that have expired in the meantime.
        while state.deadline().is_some_and(|at| at <= now) {
            state.expire(now);
        }
        let status = if config.join.is_empty() { Status::Alive } else { Status::Joining };
        let id = config.id.clone();
        let generation = config.generation;
        let address = config.address.clone();
        let own = Member::new(id, generation, status, address);
        let mut rng = Rng::new(seed);
        let first = match config.first_round {
            FirstRound::Random => Duration::from_micros(rng.below(config.tuning.interval_us.as_micros())),
            FirstRound::After(span) => span,
        };
        let has_data = state.version().writes > 0;
        let mut engine = Self {
            state,
            membership: Membership::new(own, members, now),
            links: Links::default(),
            outboxes: Outboxes::new(config.tuning.limiter, now),
            repairs: Repairs::default(),
            stall_detector: StallDetector::new(),
            first_sync: FirstSync::new(&config, has_data, now),
            caught_up_at: None,
            instance_lists: InstanceLists::default(),
            broadcast: Broadcast::new(&config, now),
            seeds: Seeds::default(),
            uplinks: None,
            comparison_pause: replication::comparison_pause::ComparisonPause::default(),
            divergence: replication::divergence::Divergence::default(),
            hub: connections::hub::SiteHub::default(),
            failed_dials: Map::default(),
            disputed_death_probe_rounds: Map::default(),
            cluster_merge_detection: ClusterMergeDetection::default(),
            ack_waits: AckWaits::default(),
            ack_requests: AckRequests::default(),
            epoch_id: None,
            cluster_fingerprint: None,
            last_blind_refutation_at: now,
            probed_lost_member: None,
            last_down_records_response: None,
            status_reports: BTreeMap::new(),
            now,
            next_round_at: now + first,
            is_admitted_to_cluster: config.join.is_empty(),
            name_conflict_address: None,
            name_claimants: Vec::new(),
            last_timeout_handled_at: now,
            frames_may_be_stale_until: now,
            peers_with_discarded_data: Set::default(),
            saved_contacts: Vec::new(),
            saved_contacts_expire_at: now,
            last_frame_number: 0,
            lifecycle: Lifecycle::Running,
            handoff_target: None,
            unreplicated_key_count: 0,
            must_flush_outboxes: false,
            outputs: VecDeque::new(),
            stats: Stats::default(),
            rng,
            config,
        };
        engine.broadcast.reset_for_strategy(&engine.config, engine.membership.list());
        engine.start_cluster_merge_detection();
        let pace = engine.throttle_inputs();
        engine.broadcast.throttle.track_cluster_growth(pace);
        for address in core::mem::take(&mut engine.config.join) {
            engine.join(address, now);
        }
        engine.dial_neighbours(now);
        Ok(engine)
    }

    /// Starts an additional exchange with a random active member, and returns that member. Returns `None` if
    /// there is no other active member.
    pub fn gossip_once(&mut self, now: Instant) -> Option<NodeId> {
        self.advance_time(now);
        self.comparison_pause.end();
        self.sync_random_partners(1).pop()
    }

    /// Applies `write` to the state and broadcasts the result.
    ///
    /// `write` returns a value for the caller, and the [`Merged`] that describes the change. If it fails, it must leave the state
    /// unchanged. See [the example](crate::state#example).
    pub fn write<T, E>(
        &mut self,
        now: Instant,
        write: impl FnOnce(&mut S) -> Result<(T, Merged<S::Delta>), E>,
    ) -> Result<T, E> {
        self.advance_time(now);
        let writes = self.state.version().writes;
        let (result, merged) = write(&mut self.state)?;
        self.first_sync.own_write_count += self.state.version().writes.saturating_sub(writes);
        if self.state.may_tell() {
            self.broadcast_new_writes(merged.news, None, None, now);
        } else if merged.news.is_some() {
            self.sync_with_neighbours(None);
        }
        self.emit_changes(merged.changes, None);
        self.hand_off_late_write();
        Ok(result)
    }

    /// Returns the replicated state.
    pub fn state(&self) -> &S {
        &self.state
    }

    /// Returns the member list.
    pub fn members(&self) -> &Members {
        self.membership.list()
    }

    /// Shares a member's record with other engines in this process that have an equal one.
    ///
    /// Without sharing, ten thousand simulated nodes would store a hundred million records. Pass the same,
    /// initially empty, `pool` to all engines.
    #[doc(hidden)]
    pub fn share_member(&mut self, id: &NodeId, pool: &mut MemberMap) {
        self.membership.intern_record(id, pool);
    }

    /// Shares the member list with other engines in this process that have an equal one. Only the simulator calls this, and it
    /// is not part of the stable interface.
    #[doc(hidden)]
    pub fn share_member_list(&mut self, pool: &mut MemberMap) {
        self.membership.intern_list(pool);
    }

    /// Returns this node's name.
    pub fn id(&self) -> &NodeId {
        &self.config.id
    }

    /// Returns the configuration, including the current tuning.
    pub fn config(&self) -> &EngineConfig {
        &self.config
    }

    /// Advances the engine's time, which never goes backwards, and schedules a flush.
    fn advance_time(&mut self, now: Instant) {
        self.now = self.now.max(now);
        self.must_flush_outboxes = true;
    }

    fn stop(&mut self, code: CloseCode, reason: &'static str) {
        for link in self.links.drain() {
            self.outputs.push_back(Output::Close { link, refusal: CloseReason::new(code, reason) });
        }
        self.outboxes.clear_all();
        self.finish_ack_waits(true, self.now);
        self.broadcast = Broadcast::new(&self.config, self.now);
        self.lifecycle = Lifecycle::Stopped;
        self.emit(Event::Stopped);
    }

    /// Returns this node's role.
    fn role(&self) -> PeerRole {
        if self.config.address.is_some() {
            PeerRole::Full
        } else if self.is_outbound_only() {
            PeerRole::OutboundOnly
        } else {
            PeerRole::BrowserClient
        }
    }

    /// Returns the role that decides what a peer may do.
    ///
    /// A link can close while one of its frames is being handled, and its peer must not gain permissions by that.
    fn role_of(&self, peer: &NodeId) -> PeerRole {
        if let Some(role) = self.links.role(peer) {
            return role;
        }
        self.members().member(peer).map_or(PeerRole::BrowserClient, Member::role)
    }

    fn emit_changes(&mut self, changes: Vec<Change>, from: Option<&NodeId>) {
        self.state.on_changed(from);
        for Change { key, kind } in changes {
            self.emit(Event::Changed { key, kind, from: from.cloned() });
        }
    }

    fn emit(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }
}

/// The message type of an engine with state `S`.
type MessageOf<S> = Message<<S as State>::Digest, <S as State>::Delta>;

/// The type of the frames that an engine with state `S` receives.
type FrameOf<S> = ReceivedFrame<<S as State>::Digest, <S as State>::Delta>;
