//! The gossip protocol of one node, as a state machine that performs no I/O. See [`Engine`].
//!
//! The engine connects the lower layers, which own most of the state. This file defines its public interface.
//! The private modules are:
//!
//! | modules | responsibility |
//! |---|---|
//! | `links`, `handshake`, `name_conflict`, `redial` | link lifecycle, handshake, name conflicts, reconnecting |
//! | `exchange`, `members`, `merge` | received messages, member records, detecting merged clusters |
//! | `rounds`, `detect`, `deadline` | gossip rounds, failure detection, timers |
//! | `commands`, `services`, `instances` | local writes, tags and services, replicating instance lists |
//! | `dissemination`, `send`, `acks` | choosing recipients, building messages, acknowledgements |
//! | `readiness`, `leave`, `save` | first sync, graceful leave, persistence |
//! | `event`, `notice`, `introspection`, `stats` | reporting to the driver and to observers |

mod acks;
mod commands;
mod leave;
mod detect;
mod dissemination;
mod down_members;
mod deadline;
pub mod event;
mod exchange;
mod handshake;
mod instances;
mod introspection;
mod links;
mod members;
mod merge;
mod name_conflict;
mod notice;
mod readiness;
mod redial;
mod rounds;
mod save;
mod send;
mod services;
mod stats;

#[cfg_attr(not(semver_checks), doc(hidden))]
pub use crate::membership::detector::Suspicion;
pub use crate::sync::acks::{ACKS_TIMEOUT, AckEvent, AckId};
pub use crate::sync::first_sync::{ALONE_MIN, SyncState, SyncStatus};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use deadline::{Due, Watchdog};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use introspection::{Backlog, PendingProbe};
pub use leave::{HANDOVER_MAX, LEAVE_GRACE, LeaveError};
#[cfg_attr(not(semver_checks), doc(hidden))]
pub use links::PASSING_LINKS;
pub use members::ForgetError;
pub use notice::Notice;
pub use readiness::Readiness;
pub use stats::{Stats, Tally};

use crate::broadcast::Broadcast;
use crate::config::{AckLimit, ConfigError, CrashDetection, EngineConfig, FirstRound, Tuning};
use crate::engine::event::Event;
use crate::id::{Address, LinkId, NodeId};
use crate::membership::{Member, MemberMap, Members, Membership, Status};
use crate::ordered::{Map, Set};
use crate::rng::Rng;
use crate::state::{Change, Merged, State};
use crate::sync::acks::{AckRequests, AckWaits};
use crate::sync::{FirstSync, InstanceLists, Pending, Repairs};
use crate::time::{Duration, Instant};
use crate::transport::links::{Links, Target};
use crate::transport::seeds::Seeds;
use crate::wire::{CloseCode, Codec, Message, Refusal, Report};
use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use bytes::Bytes;
use leave::Lifecycle;
use merge::Merges;
use name_conflict::Newcomer;

/// An event that the driver passes to [`Engine::handle`].
#[derive(Debug, Clone)]
pub enum Input {
    /// A dialled or accepted link is ready to carry frames.
    LinkUp {
        /// The link.
        link: LinkId,
        /// The negotiated codec.
        codec: Codec,
    },
    /// A browser client has connected. It may submit only its own writes and its own member record, which
    /// must have no address.
    #[doc(alias = "browser client")]
    GuestUp {
        /// The accepted link.
        link: LinkId,
        /// The negotiated codec.
        codec: Codec,
        /// The client's name, which the driver has authenticated.
        name: NodeId,
    },
    /// A link broke, or a dial failed. Not needed for links that the engine closed.
    LinkDown {
        /// The link.
        link: LinkId,
        /// A human-readable reason.
        reason: Cow<'static, str>,
    },
    /// The peer closed a link with a close code.
    LinkClosed {
        /// The link.
        link: LinkId,
        /// The peer's close code and reason.
        refusal: Refusal,
    },
    /// A frame was received.
    Received {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// The peer violated the transport protocol, so nothing more can be read from the link.
    Invalid {
        /// The link.
        link: LinkId,
        /// The close code and reason to send to the peer.
        refusal: Refusal,
    },
    /// The oldest pending frame from [`Output::Send`] has been written. The engine uses this for
    /// backpressure.
    Sent {
        /// The link.
        link: LinkId,
    },
    /// The time returned by [`Engine::deadline`] has been reached.
    Timeout,
    /// Like [`LinkDown`](Self::LinkDown), for a driver that knows the kind of failure. Refused connections
    /// let the engine detect a dead member sooner.
    LinkFailed {
        /// The link.
        link: LinkId,
        /// The kind of failure.
        failure: LinkFailure,
        /// A human-readable reason.
        reason: Cow<'static, str>,
    },
}

/// The way in which a link or a dial failed.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFailure {
    /// The host refused the connection because no process is listening.
    Refused,
    /// The peer reset the connection.
    Reset,
    /// The connection was closed without a close code.
    Closed,
    /// The attempt timed out.
    NoAnswer,
    /// The host or network is unreachable.
    NoRoute,
}

/// An action that the driver must perform, returned by [`Engine::poll`].
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// Open a link, and report the result as [`Input::LinkUp`], [`Input::LinkFailed`] or [`Input::LinkDown`].
    Dial {
        /// The ID of the new link.
        link: LinkId,
        /// The address to connect to.
        address: Address,
    },
    /// Write a frame, and then report [`Input::Sent`].
    Send {
        /// The link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// Write the pending frames, and then close the link. The engine has already removed it.
    Close {
        /// The link.
        link: LinkId,
        /// The WebSocket close code and reason.
        refusal: Refusal,
    },
    /// Deliver an event to the application.
    Event(Event),
}

/// Minimum delay of a gossip round from which the engine concludes that the process or its machine was
/// suspended. It is two rounds at the default interval.
///
/// A shorter pause cannot be distinguished from a busy machine, and can delay the expiry of a value by its
/// own length.
const SLEPT_MIN: Duration = Duration::from_secs(2);

/// Time after a process suspension during which received frames may be old. Such frames are already in the
/// kernel's buffers, so the driver reads them quickly.
const WAKING: Duration = Duration::from_millis(200);

/// The protocol state of one node.
///
/// The engine has no clock, sockets or threads. A driver supplies the time with every call and performs the
/// I/O. The same seed and the same calls always produce the same outputs.
///
/// # Call order
///
/// A driver repeats these steps:
///
/// 1. Supply input. Call [`handle`](Self::handle) for each network event, and with
///    [`Input::Timeout`] if the deadline has been reached. Commands such as [`write`](Self::write),
///    [`join`](Self::join) and [`leave`](Self::leave) also belong in this step.
/// 2. Call [`poll`](Self::poll) until it returns `None`, and perform each [`Output`] in order.
/// 3. Optionally, call [`poll_notice`](Self::poll_notice) until it returns `None`.
/// 4. Call [`deadline`](Self::deadline), and wait until that time or until the next event or command.
///
/// Steps 2 and 4 are required after construction and after any call in step 1, because each of those can
/// produce output and move the deadline. Several calls in step 1 may precede them, which lets the engine
/// combine updates into fewer messages. Methods that take `&self` can be called at any time.
///
/// The `now` arguments must come from one monotonic clock. After [`Event::Stopped`], the engine ignores all
/// input and has no deadline.
#[derive(Debug, Clone)]
pub struct Engine<S: State> {
    config: EngineConfig,
    state: S,
    membership: Membership,
    rng: Rng,
    links: Links,
    pending: Pending<S>,
    repairs: Repairs,
    first_sync: FirstSync,
    instances: InstanceLists,
    broadcast: Broadcast<S>,
    seeds: Seeds,
    merges: Merges,
    ack_waits: AckWaits,
    ack_requests: AckRequests,
    ack_limit: AckLimit,
    /// The lost member that the current round is trying to reach.
    lost_tried: Option<NodeId>,
    down_response: Option<down_members::DownResponse>,
    reports: BTreeMap<NodeId, (Instant, Report)>,
    /// The latest time that the driver has supplied.
    now: Instant,
    next_round: Instant,
    /// Whether a peer has admitted this node, by sending more than a handshake and member records. A node
    /// without seeds is admitted from the start.
    is_admitted: bool,
    /// The address of another node with this node's name, as reported before this node was admitted.
    name_conflict: Option<Address>,
    /// Joining nodes that wait while the member with the same name is probed.
    newcomers: Map<NodeId, Newcomer>,
    /// When the engine last handled a timeout or detected a suspension.
    timed_out_at: Instant,
    /// Until when received frames may have been queued during a suspension.
    waking_until: Instant,
    /// Peers whose data was discarded as possibly outdated after a suspension, and must be requested again.
    discarded_from: Set<NodeId>,
    /// The peer addresses that the node saved before its restart. They are used until it knows
    /// another member.
    saved_contacts: Vec<Address>,
    last_number: u64,
    lifecycle: Lifecycle,
    /// The current handoff target and its latest digest.
    handoff_target: Option<(NodeId, S::Digest)>,
    left_behind: u64,
    /// Whether the outboxes may have changed since they were last flushed.
    must_flush: bool,
    outputs: VecDeque<Output>,
    notices: VecDeque<Notice>,
    stats: Stats,
}

impl<S: State> Engine<S> {
    /// Creates an engine that knows only itself and its seeds.
    pub fn new(config: EngineConfig, state: S, seed: u64, now: Instant) -> Result<Self, ConfigError> {
        Self::with_members(config, state, Members::default(), seed, now)
    }

    /// Creates an engine that already knows `members`, for example at the start of a simulation.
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
        let (id, generation, address) = (config.id.clone(), config.generation, config.address.clone());
        let own = Member::new(id, generation, status, address);
        let mut rng = Rng::new(seed);
        let first = match config.first_round {
            FirstRound::Random => Duration::from_micros(rng.below(config.tuning.interval_us.as_micros())),
            FirstRound::After(span) => span,
        };
        let mut engine = Self {
            state,
            membership: Membership::new(own, members, now),
            links: Links::default(),
            pending: Pending::new(config.tuning.limiter, now),
            repairs: Repairs::default(),
            first_sync: FirstSync::new(now),
            instances: InstanceLists::default(),
            broadcast: Broadcast::new(now),
            seeds: Seeds::default(),
            merges: Merges::default(),
            ack_waits: AckWaits::default(),
            ack_requests: AckRequests::default(),
            ack_limit: AckLimit::default(),
            lost_tried: None,
            down_response: None,
            reports: BTreeMap::new(),
            now,
            next_round: now + first,
            is_admitted: config.join.is_empty(),
            name_conflict: None,
            newcomers: Map::default(),
            timed_out_at: now,
            waking_until: now,
            discarded_from: Set::default(),
            saved_contacts: Vec::new(),
            last_number: 0,
            lifecycle: Lifecycle::Running,
            handoff_target: None,
            left_behind: 0,
            must_flush: false,
            outputs: VecDeque::new(),
            notices: VecDeque::new(),
            stats: Stats::default(),
            rng,
            config,
        };
        engine.broadcast.start(&engine.config, engine.membership.list());
        engine.start_merge_detection();
        let pace = engine.pace();
        engine.broadcast.throttle.on_round(pace);
        for address in core::mem::take(&mut engine.config.join) {
            engine.join(address, now);
        }
        engine.dial_neighbours(now);
        Ok(engine)
    }

    /// Processes an input. Any input is valid at any time.
    ///
    /// Call [`poll`](Self::poll) afterwards. Handling several inputs first lets the engine send fewer
    /// messages.
    pub fn handle(&mut self, input: Input, now: Instant) {
        if self.lifecycle == Lifecycle::Stopped {
            return;
        }
        self.tick(now);
        let late = now.since(self.next_round.max(self.timed_out_at));
        if self.lifecycle == Lifecycle::Running && late >= SLEPT_MIN {
            (self.timed_out_at, self.waking_until) = (now, now + WAKING);
            // The suspension must not count towards the peers' response times.
            self.membership.detector.on_late(late, &self.config.tuning, now);
        }
        match input {
            Input::LinkUp { link, codec } => self.on_link_up(link, codec, now),
            Input::GuestUp { link, codec, name } => self.on_browser_client_up(link, codec, name, now),
            Input::LinkDown { link, reason } => self.on_link_down(link, None, reason, now),
            Input::LinkFailed { link, failure, reason } => {
                let refused = (failure == LinkFailure::Refused).then(|| self.links.dialled(link)).flatten();
                self.on_link_down(link, None, reason, now);
                if let Some(peer) = refused {
                    self.on_refused_dial(&peer, now);
                }
            }
            Input::LinkClosed { link, refusal } => {
                self.on_link_down(link, Some(refusal.code), refusal.reason, now);
            }
            Input::Received { link, frame } => self.on_received(link, &frame, now),
            Input::Invalid { link, refusal } => self.close(link, refusal),
            Input::Sent { link } => self.on_sent(link),
            Input::Timeout => self.on_timeout(now),
        }
        self.update_sync();
    }

    /// Returns the next action for the driver, or `None` if there is none at present.
    pub fn poll(&mut self) -> Option<Output> {
        if self.outputs.is_empty()
            && core::mem::take(&mut self.must_flush)
            && self.lifecycle != Lifecycle::Stopped
        {
            self.flush(self.now);
        }
        self.outputs.pop_front()
    }

    /// Returns when the driver must pass [`Input::Timeout`], or `None` if the engine has stopped.
    ///
    /// The deadline is immediate until [`poll`](Self::poll) has returned `None`.
    pub fn deadline(&self) -> Option<Instant> {
        self.due().map(|(at, _)| at)
    }

    /// Adds a seed and dials it immediately. It is redialled with backoff while it does not lead to an active
    /// member. The address may be this node's own.
    pub fn join(&mut self, address: Address, now: Instant) {
        self.tick(now);
        // A node without peers becomes a joining node again. If its name is in use in the new cluster, it
        // gives up the name, even if it started first.
        self.is_admitted &= self.membership.list().active_count() > 1;
        // The origin of a joining node's data is not updated, so record the origin before the seed is added.
        self.update_origin();
        self.seeds.add(address.clone());
        if self.lifecycle == Lifecycle::Running {
            self.dial(Target::Seed(address), now);
        }
    }

    /// Returns the node that last responded at a seed address, which may be this node. Returns `None` if no
    /// node has responded yet.
    pub fn found_at(&self, address: &Address) -> Option<&NodeId> {
        self.seeds.found_at(address, &self.config.id)
    }

    /// Removes a seed.
    pub fn forget_seed(&mut self, address: &Address) {
        self.seeds.remove(address);
    }

    /// Starts an additional exchange with a random active member, and returns that member. Returns `None` if
    /// there is no other active member.
    pub fn gossip_once(&mut self, now: Instant) -> Option<NodeId> {
        self.tick(now);
        self.sync_random_partners(1).pop()
    }

    /// Applies `write` to the state and broadcasts the result.
    pub fn write<T, E>(
        &mut self,
        now: Instant,
        write: impl FnOnce(&mut S) -> Result<(T, Merged<S::Delta>), E>,
    ) -> Result<T, E> {
        self.tick(now);
        let writes = self.state.version().writes;
        let (result, merged) = write(&mut self.state)?;
        self.first_sync.own_writes += self.state.version().writes.saturating_sub(writes);
        if self.state.may_tell() {
            self.on_update(merged.news, None, None, now);
        } else if merged.news.is_some() {
            self.offer(None);
        }
        self.emit_changes(merged.changes, None);
        self.hand_off_late_write();
        Ok(result)
    }

    /// Applies new tuning parameters. If they are invalid, nothing is changed.
    pub fn tune(&mut self, tuning: Tuning, now: Instant) -> Result<(), ConfigError> {
        tuning.check()?;
        self.tick(now);
        if tuning.limiter != self.config.tuning.limiter {
            self.pending.limit(tuning.limiter, now);
        }
        let strategy_before = core::mem::replace(&mut self.config.tuning, tuning).strategy;
        if strategy_before != tuning.strategy {
            self.on_strategy();
        }
        self.next_round = self.next_round.min(now + tuning.interval_us);
        self.dial_neighbours(now);
        Ok(())
    }

    /// Sets the tag that contains each member's zone. A broadcast then crosses to each other zone only once.
    ///
    /// An empty tag, which is the default, disables zones. All nodes should use the same tag.
    pub fn set_zone_tag(&mut self, tag: &str) {
        self.broadcast.set_zone_tag(tag);
    }

    /// Sets whether refused connections let this node mark a member as down before the suspicion timeout.
    ///
    /// Defaults to [`CrashDetection::Auto`]. All nodes should use the same setting, because a node accepts its
    /// peers' reports that a member is down.
    pub fn set_crash_detection(&mut self, detection: CrashDetection) {
        self.membership.crash_detection = detection;
    }

    /// Enables or disables the events for sent and received messages.
    pub fn set_tracing(&mut self, tracing: bool) {
        self.config.tracing = tracing;
    }

    /// Sends a status request to the next `count` active members, in round-robin order. The responses appear
    /// in [`reports`](Self::reports).
    #[doc(alias = "status request")]
    pub fn survey(&mut self, count: u32, now: Instant) {
        self.tick(now);
        for id in self.membership.next_to_survey(count) {
            self.outbox(&id).survey = true;
        }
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
    pub fn share_member(&mut self, id: &NodeId, pool: &mut MemberMap) {
        self.membership.share(id, pool);
    }

    /// Returns this node's name.
    pub fn id(&self) -> &NodeId {
        &self.config.id
    }

    /// Returns the configuration, including the current tuning.
    pub fn config(&self) -> &EngineConfig {
        &self.config
    }

    /// Returns the engine's counters.
    pub fn stats(&self) -> &Stats {
        &self.stats
    }

    /// Returns the peers that have an established link.
    pub fn linked_peers(&self) -> Set<NodeId> {
        self.links.peers()
    }

    /// Returns the number of links, including those that are not yet established.
    pub fn link_count(&self) -> u32 {
        self.links.len()
    }

    /// Returns the members with a pending probe, each with the time at which the probe started.
    #[doc(alias = "pending probes")]
    pub fn unanswered(&self) -> impl Iterator<Item = (&NodeId, Instant)> {
        self.pending_probes().map(|probe| (probe.id, probe.since))
    }

    /// Returns Lifeguard's local health score. 0 is healthy, and a score of `n` multiplies the probe timeout
    /// by `n + 1`.
    pub fn local_health(&self) -> u8 {
        self.membership.detector.health()
    }

    /// Returns the number of peers whose outbox is not empty.
    pub fn pending_peers(&self) -> u32 {
        self.pending.count()
    }

    /// Returns `true` if a rumor or a delta is pending for any peer.
    #[doc(alias = "has pending data")]
    pub fn owes_payload(&self) -> bool {
        self.pending.has_payload()
    }

    /// Returns `true` if the node has left or has lost its name.
    pub fn is_stopped(&self) -> bool {
        self.lifecycle == Lifecycle::Stopped
    }

    /// Returns the number of rate limiter tokens left, or `None` if there is no limit.
    pub fn tokens(&self, now: Instant) -> Option<u32> {
        self.pending.limiter().tokens(now)
    }

    /// Returns this node's response to a status request.
    pub fn report(&self, now: Instant) -> Report {
        Report {
            version: self.state.version().writes,
            store: self.state.version().hash,
            members: self.membership.list().hash(),
            active: self.membership.list().active_count(),
            known: self.membership.list().len() as u32,
            sent_messages: self.stats.sent_total().messages,
            sent_bytes: self.stats.sent_total().bytes,
            throttled: self.stats.throttled,
            tokens: self.pending.limiter().tokens(now),
        }
    }

    /// Returns the latest status response of each member, with the time at which it was received.
    pub fn reports(&self) -> &BTreeMap<NodeId, (Instant, Report)> {
        &self.reports
    }

    fn on_timeout(&mut self, now: Instant) {
        // The same timer can be due several times in a row, as when many values expire together. Its delay
        // must be counted only once.
        let timed_out_at = core::mem::replace(&mut self.timed_out_at, now);
        let late = self.next_due().map_or(Duration::ZERO, |(at, _)| now.since(at.max(timed_out_at)));
        if self.lifecycle != Lifecycle::Stopped && self.state.deadline().is_some_and(|at| now >= at) {
            let ended = self.state.expire(now);
            self.emit_changes(ended, None);
        }
        match &self.lifecycle {
            Lifecycle::HandingOff(_) | Lifecycle::Announcing { .. } => {
                if self.lifecycle.deadline().is_some_and(|at| now >= at) {
                    self.on_departure_due(now);
                }
            }
            Lifecycle::Running => {
                self.membership.detector.on_late(late, &self.config.tuning, now);
                self.detect(now);
                self.free_names(now);
                self.request_discarded(now);
                self.spread_due(now);
                self.expire_services(now);
                self.dial_absent(now);
                if now >= self.next_round {
                    self.on_round(now);
                }
            }
            Lifecycle::Stopped => {}
        }
    }

    /// Advances the engine's time, which never goes backwards, and schedules a flush.
    fn tick(&mut self, now: Instant) {
        self.now = self.now.max(now);
        self.must_flush = true;
    }

    fn stop(&mut self, code: CloseCode, reason: &'static str) {
        for link in self.links.drain() {
            self.outputs.push_back(Output::Close { link, refusal: Refusal::new(code, reason) });
        }
        self.pending.clear_all();
        self.ack_waits.finish(true, self.now);
        self.broadcast = Broadcast::new(self.now);
        self.lifecycle = Lifecycle::Stopped;
        self.emit(Event::Stopped);
    }

    /// Returns `true` if this node has no address and cannot be dialled.
    fn is_client(&self) -> bool {
        self.config.address.is_none()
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
