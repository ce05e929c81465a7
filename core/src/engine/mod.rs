//! The gossip protocol of one node, as a state machine that performs no I/O. See [`Engine`].

// The engine connects the lower layers, which own most of the state. Each file below adds methods to `Engine`. If it needs state of
// its own, it defines a struct with private fields, and other files use only that struct's methods.
//
// Read these files first. They are plain gossip and plain SWIM.
//
// | file | responsibility |
// |---|---|
// | `io`, `dispatch`, `deadline` | the driver's loop: inputs, outputs and timers |
// | `rounds`, `random_gossip` | the steps of a round, and the choice of its partners |
// | `commands`, `replication/dissemination` | local writes, and queueing them for the peers that the router selects |
// | `send`, `receive` | building messages from the outboxes, and dispatching received ones |
// | `replication/exchange` | rumors, and the summaries, digests and deltas of anti-entropy |
// | `membership/detect` | probes, suspicions and marking members as down |
// | `membership/records`, `membership/members` | received member records, and the consequences of merging one |
// | `connections/links`, `connections/handshake` | dialling, accepting and closing links |
//
// Each of the other files adds one feature, or handles one special case.
//
// | place | files |
// |---|---|
// | `membership` | `leave`; `name_conflict`; `services` and their `instances`; finding `missing_members`; the records of `down_members`; a `challenge` of an outdated report; the `redial` of purged members; `undiallable` members behind NAT; an accidental `merge` of clusters |
// | `replication` | `acks`; `readiness` after the first sync; `divergence` that repair cannot fix; `grown_batches` on fast links; `comparison_pause` and `digest_patches`, which reduce the digests of outbound-only nodes |
// | `connections` | `congestion` and receipts; `dead_links`; `outbound_only` nodes and their `hub` |
// | reporting | `event`, `notice`, `stats`, `status`, `introspection` |
// | here | `settings` and seeds; `seed_names`; `save`; `suspension` of the process; the `urgency` of frames; `guard_hooks` for the guards; the store's `state_extras`; the `preview` of a future version; rumor `mongering`, for the simulator; `instantiate`, which shortens debug builds |
//
// `base::role` lists what each kind of peer may do.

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
mod mongering;
mod notice;
mod preview;
mod random_gossip;
mod receive;
mod rounds;
mod save;
#[doc(hidden)]
pub mod seed_names;
mod send;
mod settings;
mod state_extras;
mod stats;
mod status;
mod suspension;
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
use crate::id::NodeId;
use crate::membership::{Member, MemberMap, Members, Membership, Status};
use crate::rng::Rng;
use crate::state::{Change, Merged, State};
use crate::sync::stall::StallDetector;
use crate::sync::{FirstSync, InstanceLists, Outboxes, Repairs};
use crate::time::{Duration, Instant};
use crate::transport::links::Links;
use crate::transport::seeds::Seeds;
use crate::wire::{CloseCode, CloseReason, Message, ReceivedFrame};
use alloc::collections::VecDeque;
use alloc::vec::Vec;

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
    rng: Rng,
    /// The latest time that the driver has supplied.
    now: Instant,
    /// Whether the outboxes may have changed since they were last flushed.
    must_flush_outboxes: bool,
    outputs: VecDeque<Output>,
    stats: Stats,

    // The lower layers.
    membership: Membership,
    links: Links,
    seeds: Seeds,
    broadcast: Broadcast<S>,
    outboxes: Outboxes<S>,
    repairs: Repairs,
    stall_detector: StallDetector<S>,
    first_sync: FirstSync,
    instance_lists: InstanceLists,

    // The engine's parts. The fields of each are private to its file.
    round_timer: rounds::RoundTimer,
    interest: mongering::Interest,
    frame_counter: send::FrameCounter,
    suspension: suspension::Suspension,
    saved_contacts: save::SavedContacts,
    status_reports: status::StatusReports,
    guard: guard_hooks::GuardValues,
    lifecycle: membership::leave::Lifecycle<S::Digest>,
    admission: membership::name_conflict::Admission,
    lost_member_probe: membership::missing_members::LostMemberProbe,
    down_records: membership::down_members::DownRecordsExchange,
    undiallable: membership::undiallable::Undiallable,
    cluster_merge_detection: membership::merge::ClusterMergeDetection,
    acks: replication::acks::Acks,
    catch_up: replication::readiness::CatchUp,
    divergence: replication::divergence::Divergence,
    blind_refutations: replication::grown_batches::BlindRefutations,
    comparison_pause: replication::comparison_pause::ComparisonPause,
    /// Set if this node is outbound-only.
    uplinks: Option<connections::outbound_only::Uplinks>,
    hub: connections::hub::SiteHub,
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
            rng,
            now,
            must_flush_outboxes: false,
            outputs: VecDeque::new(),
            stats: Stats::default(),
            membership: Membership::new(own, members, now),
            links: Links::default(),
            seeds: Seeds::default(),
            broadcast: Broadcast::new(&config, now),
            outboxes: Outboxes::new(config.tuning.limiter, now),
            repairs: Repairs::default(),
            stall_detector: StallDetector::new(),
            first_sync: FirstSync::new(&config, has_data, now),
            instance_lists: InstanceLists::default(),
            round_timer: rounds::RoundTimer::new(now + first),
            interest: Default::default(),
            frame_counter: Default::default(),
            suspension: suspension::Suspension::new(now),
            saved_contacts: Default::default(),
            status_reports: Default::default(),
            guard: Default::default(),
            lifecycle: membership::leave::Lifecycle::new(),
            admission: membership::name_conflict::Admission::new(!config.join.is_empty()),
            lost_member_probe: Default::default(),
            down_records: Default::default(),
            undiallable: Default::default(),
            cluster_merge_detection: Default::default(),
            acks: Default::default(),
            catch_up: Default::default(),
            divergence: Default::default(),
            blind_refutations: replication::grown_batches::BlindRefutations::new(now),
            comparison_pause: Default::default(),
            uplinks: None,
            hub: Default::default(),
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
        if self.may_broadcast_own_writes() {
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
        self.lifecycle.stop();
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
        match self.state.extras_mut() {
            Some(extras) => extras.on_changed(from),
            None => self.guard.on_merge(from),
        }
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
