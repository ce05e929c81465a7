//! The engine: one node's share of the gossip, as a state machine. It joins the
//! rooms below it: it hands what one says to the next, and keeps nothing that a room
//! could keep. This file holds its face (inputs, outputs, commands, views) and the
//! order in which its parts run.
//!
//! What comes in: `links` (links and frames), `greeting` (who is at the other end),
//! `exchange` (what a message means), `members` (what follows from a member's record),
//! `rounds` (what the timer does), `detect` (who answers and who does not).
//! What goes out: `dissemination` (to whom news goes), `send` (messages of what is
//! owed), `departure` (how this node leaves), `services` (what it says of itself),
//! `due` (when something happens by itself),
//! `event`, `introspection` and `readiness` (what observers are told), `save` (what a disk keeps).

mod commands;
mod departure;
mod detect;
mod dissemination;
mod due;
pub mod event;
mod exchange;
mod greeting;
mod introspection;
mod links;
mod members;
mod merge;
mod newcomers;
mod notice;
mod readiness;
mod redial;
mod rounds;
mod save;
mod send;
mod services;
mod stats;

pub use crate::membership::detector::Suspicion;
pub use crate::sync::first_sync::{ALONE_MIN, SyncState, SyncStatus};
pub use departure::{HANDOVER_MAX, LEAVE_GRACE, LeaveError};
pub use due::{Due, Watchdog};
pub use introspection::{Backlog, PendingProbe};
pub use links::PASSING_LINKS;
pub use members::ForgetError;
pub use notice::Notice;
pub use readiness::Readiness;
pub use stats::{Stats, Tally};

use crate::broadcast::Broadcast;
use crate::config::{ConfigError, EngineConfig, FirstRound, Tuning};
use crate::engine::event::Event;
use crate::id::{Address, LinkId, NodeId};
use crate::membership::{Member, MemberMap, Members, Membership, Status};
use crate::ordered::{Map, Set};
use crate::rng::Rng;
use crate::state::{Change, Merged, State};
use crate::sync::{FirstSync, Pending, Repairs};
use crate::time::{Duration, Instant};
use crate::transport::links::{Links, Target};
use crate::transport::seeds::Seeds;
use crate::wire::{CloseCode, Codec, Message, Refusal, Report};
use alloc::borrow::Cow;
use alloc::collections::{BTreeMap, VecDeque};
use alloc::vec::Vec;
use bytes::Bytes;
use departure::Life;
use merge::Merges;
use newcomers::Newcomer;

/// What the world did.
#[derive(Debug, Clone)]
pub enum Input {
    /// A link can carry frames: one that was dialled, or one accepted.
    LinkUp {
        /// Which.
        link: LinkId,
        /// What was negotiated.
        codec: Codec,
    },
    /// A link to somebody is up who may only speak for himself: a page in a browser. Of him the node takes what he writes, and
    /// a record of himself, without an address.
    GuestUp {
        /// Which; it was accepted.
        link: LinkId,
        /// What was negotiated.
        codec: Codec,
        /// His name, as he has proved to the driver.
        name: NodeId,
    },
    /// A link broke, or dialling failed. Not for links that the engine closed.
    LinkDown {
        /// Which.
        link: LinkId,
        /// Why, in words.
        reason: Cow<'static, str>,
    },
    /// The peer closed a link, and said why.
    LinkClosed {
        /// Which.
        link: LinkId,
        /// The peer's reason.
        refusal: Refusal,
    },
    /// A frame came in.
    Received {
        /// On which link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// The peer broke the transport's own rules: no frame can be made of what
    /// came in, and nothing more can be read.
    Invalid {
        /// On which link.
        link: LinkId,
        /// What to tell the peer.
        refusal: Refusal,
    },
    /// A frame handed out earlier has been written; there is room for another.
    Sent {
        /// On which link.
        link: LinkId,
    },
    /// The deadline has passed.
    Timeout,
    /// As [`LinkDown`](Self::LinkDown), where the driver can tell how. A member whose address refuses links is soon held
    /// to be down.
    LinkFailed {
        /// Which.
        link: LinkId,
        /// How.
        failure: LinkFailure,
        /// Why, in words.
        reason: Cow<'static, str>,
    },
}

/// How a link ended, or could not be made.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFailure {
    /// The machine answers that nobody listens there.
    Refused,
    /// The other end threw the connection away.
    Reset,
    /// The connection was closed without a word.
    Closed,
    /// Nobody answered in time.
    NoAnswer,
    /// No way leads there.
    NoRoute,
}

/// What the driver must do.
#[derive(Debug, Clone, PartialEq)]
pub enum Output {
    /// Open a link.
    Dial {
        /// Its name from now on.
        link: LinkId,
        /// Where to.
        address: Address,
    },
    /// Write a frame.
    Send {
        /// On which link.
        link: LinkId,
        /// The frame.
        frame: Bytes,
    },
    /// Write what was sent, then close. The link is forgotten already.
    Close {
        /// Which.
        link: LinkId,
        /// The WebSocket close code and reason.
        refusal: Refusal,
    },
    /// Tell whoever listens.
    Event(Event),
}

/// How late a round may be before the node must have slept: its process was stopped, or the machine. A guess: two rounds.
/// Shorter stops are not told from a busy machine: a value that should have ended meanwhile may be read for as much longer.
const SLEPT_MIN: Duration = Duration::from_secs(2);

/// How long after that it reads what had waited for it. A guess: it is in the system's buffers already.
const WAKING: Duration = Duration::from_millis(200);

/// One node of the cluster, without clock or network.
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
    broadcast: Broadcast<S>,
    seeds: Seeds,
    merges: Merges,
    /// The member held to be down that this round tries.
    lost_tried: Option<NodeId>,
    reports: BTreeMap<NodeId, (Instant, Report)>,
    /// The latest instant that the driver told.
    now: Instant,
    next_round: Instant,
    /// Has anybody said more to this node than who it is? One that joins nobody needs nobody for that.
    is_let_in: bool,
    /// Where another node with this one's name is, as heard until then.
    namesake: Option<Address>,
    /// Those whose name a member has that was asked whether it is still there.
    newcomers: Map<NodeId, Newcomer>,
    /// When this node last saw that time had passed.
    timed_out_at: Instant,
    /// Until when what comes in may have waited while the node slept.
    waking_until: Instant,
    /// Who said something by then that is to be asked for again.
    unheard: Set<NodeId>,
    /// The contacts of the last run, until this one knows another node.
    saved_contacts: Vec<Address>,
    last_number: u64,
    life: Life,
    /// Who takes over from this node, and what it said last that it has seen.
    taker: Option<(NodeId, S::Digest)>,
    left_behind: u64,
    /// Has something happened since what is owed was last sent?
    must_flush: bool,
    outputs: VecDeque<Output>,
    notices: VecDeque<Notice>,
    stats: Stats,
}

impl<S: State> Engine<S> {
    /// An engine that knows nobody but itself and what it is told to join.
    pub fn new(config: EngineConfig, state: S, seed: u64, now: Instant) -> Result<Self, ConfigError> {
        Self::with_members(config, state, Members::default(), seed, now)
    }

    /// An engine that already knows these members, as after a restart or at
    /// the start of an experiment.
    pub fn with_members(
        config: EngineConfig,
        mut state: S,
        members: Members,
        seed: u64,
        now: Instant,
    ) -> Result<Self, ConfigError> {
        config.check()?;
        // A state that was kept for a while must not show what has ended meanwhile.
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
            broadcast: Broadcast::new(now),
            seeds: Seeds::default(),
            merges: Merges::default(),
            lost_tried: None,
            reports: BTreeMap::new(),
            now,
            next_round: now + first,
            is_let_in: config.join.is_empty(),
            namesake: None,
            newcomers: Map::default(),
            timed_out_at: now,
            waking_until: now,
            unheard: Set::default(),
            saved_contacts: Vec::new(),
            last_number: 0,
            life: Life::Running,
            taker: None,
            left_behind: 0,
            must_flush: false,
            outputs: VecDeque::new(),
            notices: VecDeque::new(),
            stats: Stats::default(),
            rng,
            config,
        };
        engine.start_spreading();
        engine.start_merge_detection();
        let pace = engine.pace();
        engine.broadcast.throttle.on_round(pace);
        for address in core::mem::take(&mut engine.config.join) {
            engine.join(address, now);
        }
        engine.dial_neighbours(now);
        Ok(engine)
    }

    /// Takes in what the world did. Any input is fine at any time. What is to be sent for it comes from
    /// [`poll`](Self::poll): the more came in before that, the more is said by one message.
    pub fn handle(&mut self, input: Input, now: Instant) {
        if self.life == Life::Stopped {
            return;
        }
        self.tick(now);
        let late = now.since(self.next_round.max(self.timed_out_at));
        if self.life == Life::Running && late >= SLEPT_MIN {
            (self.timed_out_at, self.waking_until) = (now, now + WAKING);
            // An answer that waited here is no slow answer.
            self.membership.detector.on_late(late, &self.config.tuning, now);
        }
        match input {
            Input::LinkUp { link, codec } => self.on_link_up(link, codec, now),
            Input::GuestUp { link, codec, name } => self.on_guest_up(link, codec, name, now),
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

    /// What the driver must do next, oldest first; nothing more for now, if none.
    pub fn poll(&mut self) -> Option<Output> {
        if self.outputs.is_empty() && core::mem::take(&mut self.must_flush) && self.life != Life::Stopped {
            self.flush(self.now);
        }
        self.outputs.pop_front()
    }

    /// When to hand in [`Input::Timeout`]; never, if none. At once, while [`poll`](Self::poll) may have more to say.
    pub fn deadline(&self) -> Option<Instant> {
        self.due().map(|(at, _)| at)
    }

    /// Asks a node to let this one in, at once, and keeps asking while this
    /// node is alone. The address may be this node's own.
    pub fn join(&mut self, address: Address, now: Instant) {
        self.tick(now);
        // Who is alone comes to the others as any newcomer does, whenever it was started.
        self.is_let_in &= self.membership.list().active_count() > 1;
        // The new seed makes this node count as joining, so record its existing data first.
        self.update_origin();
        self.seeds.add(address.clone());
        if self.life == Life::Running {
            self.dial(Target::Seed(address), now);
        }
    }

    /// Who answered at an address through which this node was to join; this very node, if it leads there. None if nobody
    /// has yet.
    pub fn found_at(&self, address: &Address) -> Option<&NodeId> {
        self.seeds.found_at(address, &self.config.id)
    }

    /// Joins no longer through an address: nobody is to be found there.
    pub fn forget_seed(&mut self, address: &Address) {
        self.seeds.remove(address);
    }

    /// Asks one random active member, besides what the rounds do. None if
    /// there is no other.
    pub fn gossip_once(&mut self, now: Instant) -> Option<NodeId> {
        self.tick(now);
        self.ask_at_random(1).pop()
    }

    /// Writes to the state and spreads what was written.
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
            self.on_news(merged.news, None, None, now);
        } else if merged.news.is_some() {
            self.offer(None);
        }
        self.tell_changes(merged.changes, None);
        self.hand_over_late();
        Ok(result)
    }

    /// Changes what may be changed while running. On error nothing changed.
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

    /// Names the tag that says in which zone each member is: then what is new crosses once to each other zone. Empty, as by
    /// default: there are none. All nodes should go by the same.
    pub fn set_zone_tag(&mut self, tag: &str) {
        self.broadcast.zones.set_tag(tag);
    }

    /// Reports every message from now on, or no longer.
    pub fn set_tracing(&mut self, tracing: bool) {
        self.config.tracing = tracing;
    }

    /// Asks the next `count` active members, in turn, what they know.
    pub fn survey(&mut self, count: u32, now: Instant) {
        self.tick(now);
        for id in self.membership.next_to_survey(count) {
            self.outbox(&id).survey = true;
        }
    }

    /// The shared state.
    pub fn state(&self) -> &S {
        &self.state
    }

    /// The member list.
    pub fn members(&self) -> &Members {
        self.membership.list()
    }

    /// Lets engines of one process use one copy of a member's record, as far as
    /// they hold the same: ten thousand in a simulator would else hold a hundred
    /// million. The pool begins empty, and is the same for all.
    pub fn share_member(&mut self, id: &NodeId, pool: &mut MemberMap) {
        self.membership.share(id, pool);
    }

    /// This node's name.
    pub fn id(&self) -> &NodeId {
        &self.config.id
    }

    /// What was configured, with the tuning in force.
    pub fn config(&self) -> &EngineConfig {
        &self.config
    }

    /// Counts since the start.
    pub fn stats(&self) -> &Stats {
        &self.stats
    }

    /// Names of the peers with an established link.
    pub fn linked_peers(&self) -> Set<NodeId> {
        self.links.peers()
    }

    /// How many links there are, being dialled or established.
    pub fn link_count(&self) -> u32 {
        self.links.len()
    }

    /// Members that were asked and have not answered, and since when.
    pub fn unanswered(&self) -> impl Iterator<Item = (&NodeId, Instant)> {
        self.pending_probes().map(|probe| (probe.id, probe.since))
    }

    /// How unwell this node believes itself to be: 0 is healthy, more means that
    /// it waits so many times longer for answers. (Lifeguard.)
    pub fn local_health(&self) -> u8 {
        self.membership.detector.health()
    }

    /// Members to whom something is owed that could not be sent yet.
    pub fn pending_peers(&self) -> u32 {
        self.pending.count()
    }

    /// Is news or a delta owed to anyone?
    pub fn owes_payload(&self) -> bool {
        self.pending.owes_payload()
    }

    /// Has the node left?
    pub fn is_stopped(&self) -> bool {
        self.life == Life::Stopped
    }

    /// Limiter tokens left; `None` if there is no limit.
    pub fn tokens(&self, now: Instant) -> Option<u32> {
        self.pending.limiter().tokens(now)
    }

    /// What this node would answer to a survey.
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

    /// What other members said of themselves, and when they said it.
    pub fn reports(&self) -> &BTreeMap<NodeId, (Instant, Report)> {
        &self.reports
    }

    fn on_timeout(&mut self, now: Instant) {
        // What is due again at once, as when much ends at one moment, makes nobody late a second time.
        let timed_out_at = core::mem::replace(&mut self.timed_out_at, now);
        let late = self.next_due().map_or(Duration::ZERO, |(at, _)| now.since(at.max(timed_out_at)));
        if self.life != Life::Stopped && self.state.deadline().is_some_and(|at| now >= at) {
            let ended = self.state.expire(now);
            self.tell_changes(ended, None);
        }
        match &self.life {
            Life::HandingOver(_) | Life::SayingGoodbye { .. } => {
                if self.life.deadline().is_some_and(|at| now >= at) {
                    self.on_departure_due(now);
                }
            }
            Life::Running => {
                self.membership.detector.on_late(late, &self.config.tuning, now);
                self.detect(now);
                self.free_names(now);
                self.ask_the_unheard(now);
                self.spread_due(now);
                self.expire_services(now);
                self.look_for_absent(now);
                if now >= self.next_round {
                    self.on_round(now);
                }
            }
            Life::Stopped => {}
        }
    }

    /// Time has passed, unless it ran backwards.
    fn tick(&mut self, now: Instant) {
        self.now = self.now.max(now);
        self.must_flush = true;
    }

    fn stop(&mut self, code: CloseCode, reason: &'static str) {
        for link in self.links.drain() {
            self.outputs.push_back(Output::Close { link, refusal: Refusal::new(code, reason) });
        }
        self.pending.clear_all();
        self.broadcast = Broadcast::new(self.now);
        self.life = Life::Stopped;
        self.tell(Event::Stopped);
    }

    /// Can this node not be dialled?
    fn is_client(&self) -> bool {
        self.config.address.is_none()
    }

    fn tell_changes(&mut self, changes: Vec<Change>, from: Option<&NodeId>) {
        for Change { key, kind } in changes {
            self.tell(Event::Changed { key, kind, from: from.cloned() });
        }
    }

    fn tell(&mut self, event: Event) {
        self.outputs.push_back(Output::Event(event));
    }
}

/// The message types of an engine over state `S`.
type MessageOf<S> = Message<<S as State>::Digest, <S as State>::Delta>;
