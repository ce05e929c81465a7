//! The simulator. [`Sim`] advances a run, applies actions to it and exposes its state.
//!
//! Internally, `acts`, `zones` and `infrastructure` apply faults, `drive` handles events, `inbox` and `cpu` delay input,
//! `flapping` schedules flapping links and churn, `contents` decodes frames, and `memory` retains
//! history for inspection. `observations` supplies the measurements of a run.
//! `machines`, `rollouts` and `rollout_steps` run services and staged rollouts.

mod acts;
mod infrastructure;
mod contents;
mod cpu;
mod drive;
mod inbox;
mod memory;
mod flapping;
mod machines;
mod rollouts;
mod rollout_steps;
mod zones;
mod observations;

pub use crate::act_error::ActError;
pub use contents::Carried;
use memory::RetainedFrame;
pub use memory::Step;
#[doc(hidden)]
pub use observations::FailureKind;
pub(crate) use observations::{Observation, WriteId};

use crate::disk::{self, Storage};
use crate::host::{Host, Hosts};
use crate::latency::Latency;
use crate::machine::MachineEnvironment;
use crate::network::{Connections, FrameInFlight};
use crate::queue::{EventQueue, Scheduled};
use crate::scenario::{Act, Scenario, ScenarioError, Start, Timed};
use crate::trace::Tracer;
use crate::watch::Watch;
use rumormill_core::config::BatchSize;
use rumormill_core::engine::{Due, TrafficCounters};
use rumormill_core::event::DropReason;
use rumormill_core::sort::sort_by;
use rumormill_core::{
    Cause, Duration, Engine, Generation, Instant, Member, MemberMap, Members, MessageKind, NodeId, State,
    Status, Store, TraceRecord, Tuning,
};
use std::collections::VecDeque;

/// Counters for a whole run, summed over all nodes and their restarts.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Totals {
    /// Number of frames sent.
    pub messages: u64,
    /// Number of payload frames sent. These are the frames that can carry state: rumors and deltas.
    pub payload_messages: u64,
    /// Number of rumors and deltas delivered, including duplicates.
    pub payload_arrived: u64,
    /// Bytes sent, excluding transport overhead.
    pub bytes: u64,
    /// Number of frames lost for any reason.
    pub lost: u64,
    /// Number of frames delivered a second time.
    pub duplicated: u64,
    /// Number of sends that a rate limiter deferred.
    pub throttled: u64,
    /// Number of simulator events handled, such as timeouts, frame arrivals and actions.
    pub events: u64,
}

/// The current state of one node.
#[non_exhaustive]
#[derive(Debug, Clone, Copy)]
pub struct NodeView<'a> {
    /// Index of the node.
    pub index: u32,
    /// Name of the node.
    pub id: &'a NodeId,
    /// Whether the node is running. A paused node counts as running.
    pub up: bool,
    /// Whether the process is paused.
    pub paused: bool,
    /// Time for which each input is queued before the node handles it. Zero unless the node is slow.
    pub delay: Duration,
    /// Number of inputs that are queued because the node is paused or slow.
    pub waiting: u32,
    /// The current time as seen by the node's engine.
    pub clock: Instant,
    /// Offset of the machine's clock from the true time, in microseconds. The process ignores backward jumps,
    /// so its own clock may be further ahead.
    pub clock_ahead_us: i64,
    /// The node's current or last generation, a counter that is incremented every time the node starts.
    pub generation: Generation,
    /// The generation in which the node last started with an empty disk or from a backup. It has kept its
    /// data across all restarts since then.
    pub data_since: Generation,
    /// If the node was restarted after a power failure, the store as of its last completed commit. The disk
    /// must have preserved these writes.
    pub promised: Option<&'a Store>,
    /// The engine, if the node is running.
    pub engine: Option<&'a Engine<Store>>,
}

/// A frame in flight.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct InFlight {
    /// ID of the frame, unique within the run.
    pub id: u64,
    /// Index of the sending node.
    pub from: u32,
    /// Index of the receiving node.
    pub to: u32,
    /// Kind of the message.
    pub kind: MessageKind,
    /// The reason why the message was sent.
    pub cause: Cause,
    /// Message number assigned by the sender. 0 for handshakes.
    pub number: u64,
    /// Number of writes in the message.
    pub writes: u32,
    /// Size of the frame in bytes.
    pub bytes: u32,
    /// Simulated time of sending.
    pub sent_at: Instant,
    /// Simulated time of arrival. For a lost frame, this is when it would have arrived.
    pub arrives_at: Instant,
    /// The reason why the frame is lost, or `None` if it is not. `Sim::in_flight` lists a lost frame until
    /// `arrives_at`.
    pub lost: Option<DropReason>,
}

impl InFlight {
    fn from_frame(id: u64, flight: &FrameInFlight) -> Self {
        Self {
            id,
            from: flight.from,
            to: flight.to,
            kind: flight.metadata.kind,
            cause: flight.metadata.cause,
            number: flight.metadata.message_number,
            writes: flight.metadata.write_count,
            bytes: flight.frame.len() as u32,
            sent_at: flight.sent_at,
            arrives_at: flight.arrives_at,
            lost: flight.drop_reason,
        }
    }
}

/// A simulated cluster and its network. Cloning it takes a snapshot of the run.
#[derive(Debug, Clone)]
pub struct Sim {
    scenario: Scenario,
    cpu: cpu::SharedCpu,
    environment: MachineEnvironment,
    now: Instant,
    queue: EventQueue,
    connections: Connections,
    hosts: Hosts,
    running_count: u32,
    /// The function that determines what a restarting node recovers from its disk. `None` if the scenario has
    /// no power cuts.
    disk_recovery: Option<Storage>,
    /// The current gossip settings.
    tuning: Tuning,
    batch_size: BatchSize,
    /// The initial member list for `Start::Known`.
    initial_members: Members,
    /// A pool of member records. The engines share identical records through this pool to save memory.
    shared_member_records: MemberMap,
    flap_schedules: flapping::FlapSchedules,
    tracer: Tracer,
    /// The recent writes whose propagation is being tracked, oldest first.
    tracked_writes: VecDeque<Watch>,
    tracked_writes_max: u32,
    /// Number of writes so far.
    write_count: u64,
    interactive_acts: Vec<Timed>,
    acts_refused: Vec<(Timed, ActError)>,
    retained_frames: VecDeque<RetainedFrame>,
    retained_frames_max: u32,
    /// Total size of the frame contents in `retained_frames`.
    retained_frame_bytes: u64,
    propagation_steps: Vec<Step>,
    propagation_steps_max: u32,
    totals: Totals,
    sent_by_kind_and_cause: Box<[[TrafficCounters; CAUSES]; KINDS]>,
    payloads_in_flight: u32,
    /// The first node whose timer kept firing without making progress, and the kind of that timer.
    first_stuck_timer: Option<StuckTimer>,
    /// `None` unless the run is being measured.
    observations: Option<VecDeque<Observation>>,
}

/// A timer that keeps firing without making progress.
#[derive(Debug, Clone, Copy)]
pub(crate) struct StuckTimer {
    pub(crate) node: u32,
    pub(crate) kind: Due,
}

const KINDS: usize = MessageKind::ALL.len();
/// Number of `Cause` variants.
const CAUSES: usize = Cause::Receipt as usize + 1;

impl Sim {
    /// Creates a simulation at the start of a scenario. Returns an error if the scenario is invalid.
    pub fn new(scenario: Scenario) -> Result<Self, ScenarioError> {
        let storage = scenario.has_power_cuts().then_some(disk::honest as Storage);
        Self::with_storage(scenario, storage)
    }

    /// Like [`Sim::new`], but with the given disk recovery function.
    pub(crate) fn with_storage(scenario: Scenario, storage: Option<Storage>) -> Result<Self, ScenarioError> {
        scenario.check()?;
        let host = |index| Host::new(scenario.node_id(index), scenario.address(index));
        let hosts: Hosts = (0..scenario.nodes).map(host).collect();
        let initial_members = match scenario.start {
            Start::Known => hosts.iter().map(initial_member_record).collect(),
            Start::Join => Members::default(),
        };
        let mut sim = Self {
            now: Instant::ZERO,
            queue: EventQueue::default(),
            connections: Connections::new(scenario.network, scenario.seed),
            hosts,
            running_count: 0,
            disk_recovery: storage,
            tuning: scenario.tuning,
            batch_size: BatchSize::Fixed,
            initial_members,
            shared_member_records: MemberMap::default(),
            flap_schedules: flapping::FlapSchedules::default(),
            tracer: Tracer::default(),
            tracked_writes: VecDeque::new(),
            tracked_writes_max: 1,
            write_count: 0,
            interactive_acts: Vec::new(),
            acts_refused: Vec::new(),
            retained_frames: VecDeque::new(),
            retained_frames_max: 0,
            retained_frame_bytes: 0,
            propagation_steps: Vec::new(),
            propagation_steps_max: 0,
            totals: Totals::default(),
            sent_by_kind_and_cause: Box::new([[TrafficCounters::default(); CAUSES]; KINDS]),
            payloads_in_flight: 0,
            first_stuck_timer: None,
            observations: None,
            cpu: cpu::SharedCpu::default(),
            environment: MachineEnvironment::default(),
            scenario,
        };
        for (index, timed) in (0..).zip(&sim.scenario.acts) {
            sim.queue.push(Instant::ZERO + timed.at_us, Scheduled::Act { index });
        }
        for node in 0..sim.scenario.nodes {
            sim.start_node(node, None);
        }
        Ok(sim)
    }

    /// Returns the simulated time, which starts at [`Instant::ZERO`].
    pub fn now(&self) -> Instant {
        self.now
    }

    /// Returns the first node whose timer kept firing without making progress, and the kind of that timer.
    pub(crate) fn first_stuck_timer(&self) -> Option<StuckTimer> {
        self.first_stuck_timer
    }

    /// Returns the number of unreplicated values that a node reported when it last left the cluster.
    pub(crate) fn unreplicated_keys_at_leave(&self, node: u32) -> u64 {
        self.hosts[node].unreplicated_keys_at_leave
    }

    /// Returns the time of the next event, or `None` if no event is scheduled.
    pub fn next_at(&self) -> Option<Instant> {
        self.queue.peek().map(|(at, _)| at)
    }

    /// Handles the next event. Returns `false` if there is none.
    pub fn step(&mut self) -> bool {
        let Some((at, what)) = self.queue.pop() else { return false };
        self.now = at;
        self.totals.events += 1;
        self.dispatch_event(what);
        self.drop_stale_timers();
        true
    }

    /// Handles at most `events_max` events up to and including the time `at`, and returns their number.
    ///
    /// If the limit was not reached, the simulated time then advances to `at`. It never moves backwards.
    pub fn run_until(&mut self, at: Instant, events_max: u32) -> u32 {
        let mut done = 0;
        while done < events_max && self.next_at().is_some_and(|next| next <= at) {
            self.step();
            done += 1;
        }
        if done < events_max {
            self.now = self.now.max(at);
        }
        done
    }

    /// Runs to the end of the scenario.
    pub fn run_to_end(&mut self) {
        let end = Instant::ZERO + self.scenario.until_us;
        while self.run_until(end, u32::MAX) == u32::MAX {}
    }

    /// Applies an action at the current time, after all other events and actions of this instant, and records it for
    /// [`Sim::recorded`].
    ///
    /// Returns an error if the action is invalid or not applicable in the current state. The action then has
    /// no effect.
    pub fn apply(&mut self, act: Act) -> Result<(), ActError> {
        act.check(self.scenario.nodes)?;
        while self.next_at().is_some_and(|at| at <= self.now) {
            self.step();
        }
        self.execute_act(&act)?;
        self.totals.events += 1;
        self.drop_stale_timers();
        self.interactive_acts.push(Timed { at_us: self.now.since(Instant::ZERO), act });
        Ok(())
    }

    /// Like [`Sim::apply`], but records an error in [`Sim::acts_refused`]. Returns `true` if the action was applied.
    pub(crate) fn apply_scheduled(&mut self, timed: &Timed) -> bool {
        let Err(error) = self.apply(timed.act.clone()) else { return true };
        self.acts_refused.push((timed.clone(), error));
        false
    }

    /// Returns the actions applied with [`Sim::apply`], in order.
    pub fn acts_done(&self) -> &[Timed] {
        &self.interactive_acts
    }

    /// Returns the scheduled actions that were not applicable at their time, with their errors.
    #[doc(alias = "rejected_actions")]
    pub fn acts_refused(&self) -> &[(Timed, ActError)] {
        &self.acts_refused
    }

    /// Returns the current gossip settings.
    pub(crate) fn tuning(&self) -> Tuning {
        self.tuning
    }

    /// Returns the original scenario.
    pub fn scenario(&self) -> &Scenario {
        &self.scenario
    }

    /// Returns the scenario extended by all actions applied with [`Sim::apply`]. Running it reproduces this
    /// run exactly.
    pub fn recorded(&self) -> Scenario {
        let mut scenario = self.scenario.clone();
        scenario.acts.extend(self.interactive_acts.iter().cloned());
        sort_by(&mut scenario.acts, |a, b| a.at_us.cmp(&b.at_us));
        scenario
    }

    /// Returns the number of nodes, including stopped ones.
    pub fn nodes(&self) -> u32 {
        self.scenario.nodes
    }

    /// Returns the state of a node.
    ///
    /// # Panics
    /// Panics if `index` is out of range.
    pub fn node(&self, index: u32) -> NodeView<'_> {
        let host = &self.hosts[index];
        NodeView {
            index,
            id: &host.id,
            up: host.engine.is_some(),
            paused: host.paused,
            delay: host.input_delay,
            waiting: host.inbox.len() as u32,
            clock: host.clock.process_time_at(self.now),
            clock_ahead_us: host.clock.offset_us_and_drift_ppm(self.now).0,
            generation: host.generation,
            data_since: host.data_kept_since,
            promised: host.committed_store_at_power_cut.as_ref(),
            engine: host.engine.as_ref(),
        }
    }

    /// Returns the state of all nodes, in index order.
    pub fn iter(&self) -> impl Iterator<Item = NodeView<'_>> {
        (0..self.nodes()).map(|index| self.node(index))
    }

    /// Returns the nodes whose state has been modified in `self` or in `copy` since one simulation was cloned
    /// from the other. The two simulations share all other nodes, so a clone needs memory only for the
    /// returned ones.
    pub fn unshared<'a>(&'a self, copy: &'a Self) -> impl Iterator<Item = NodeView<'a>> {
        self.hosts.indices_modified_since_clone(&copy.hosts).map(|index| self.node(index))
    }

    /// Returns the index of the node with the given name.
    pub fn index_of(&self, id: &NodeId) -> Option<u32> {
        self.hosts.index_of(id)
    }

    /// Returns the frames in flight, in the order in which they were sent. A lost frame is included until its
    /// arrival time.
    pub fn in_flight(&self) -> impl Iterator<Item = InFlight> {
        self.connections.frames_in_flight().map(|(id, flight)| InFlight::from_frame(id, flight))
    }

    /// Returns the hash of the trace so far. Identical runs have the same hash on every target.
    pub fn trace_hash(&self) -> u64 {
        self.tracer.hash()
    }

    /// Enables or disables trace hashing. Disabling it speeds up experiments that do not need the hash.
    pub fn set_hashing(&mut self, hashing: bool) {
        self.tracer.set_hashing(hashing);
    }

    /// Sets the maximum number of retained trace records. 0 retains none. Hashing is unaffected.
    pub fn keep_trace(&mut self, records_max: u32) {
        self.tracer.set_records_max(records_max);
    }

    /// Removes and returns the retained trace records, oldest first. If records were dropped since the last
    /// call, the result starts with a `TraceEvent::Skipped` record that gives the number dropped.
    pub fn take_trace(&mut self) -> Vec<TraceRecord> {
        self.tracer.take_records()
    }

    /// Returns `true` if the path between two nodes is blocked in either direction.
    pub fn is_cut(&self, a: u32, b: u32) -> bool {
        self.connections.paths.is_cut(a, b) || self.connections.paths.is_cut(b, a)
    }

    /// Returns `true` if there is a partition or any cut path.
    pub fn has_cuts(&self) -> bool {
        self.connections.paths.has_cuts()
    }

    /// Returns the sorted pairs (sender, receiver) for which traffic was cut individually. Pairs that are
    /// separated only by a partition are not included. A path that is cut in both directions appears twice.
    pub fn blocked_paths(&self) -> impl Iterator<Item = (u32, u32)> {
        self.connections.paths.directed_cuts()
    }

    /// Returns the latency overrides set by `Act::DelayLink`, each as (lower node index, higher node index,
    /// latency).
    pub fn delayed_links(&self) -> impl Iterator<Item = (u32, u32, Latency)> {
        self.connections.paths.latency_overrides()
    }

    /// Returns `true` if all running nodes have the same store hash.
    pub fn is_converged(&self) -> bool {
        let mut hashes = self.running_engines().map(|engine| engine.state().version().hash);
        let first = hashes.next();
        hashes.all(|hash| Some(hash) == first)
    }

    /// Returns the propagation record of the latest write, or `None` before the first write.
    pub fn latest(&self) -> Option<&Watch> {
        self.tracked_writes.back()
    }

    /// Sets the number of recent writes whose propagation is tracked. The default and minimum is 1.
    pub fn keep_watches(&mut self, watches: u32) {
        self.tracked_writes_max = watches.max(1);
        self.trim_tracked_writes();
    }

    /// Returns the propagation records of the tracked writes, oldest first.
    pub fn watches(&self) -> impl DoubleEndedIterator<Item = &Watch> {
        self.tracked_writes.iter()
    }

    /// Returns the number of running nodes that have the latest write.
    pub fn informed(&self) -> u32 {
        self.latest().map_or(0, Watch::informed)
    }

    /// Returns `true` if the node has the latest write.
    pub fn has_latest(&self, node: u32) -> bool {
        self.latest().is_some_and(|watch| watch.delivery(node).is_some())
    }

    /// Returns the number of running nodes.
    pub fn up(&self) -> u32 {
        self.running_count
    }

    /// Returns the counters of the run so far.
    pub fn totals(&self) -> Totals {
        self.totals
    }

    /// Returns the number and total size of the messages that all nodes have sent with the given kind and
    /// cause.
    pub fn sent(&self, kind: MessageKind, cause: Cause) -> TrafficCounters {
        self.sent_by_kind_and_cause[kind as usize][cause as usize]
    }

    /// Returns the number and total size of the messages of the given kind that all nodes have sent.
    pub fn sent_of_kind(&self, kind: MessageKind) -> TrafficCounters {
        self.sent_by_kind_and_cause[kind as usize].iter().fold(TrafficCounters::default(), |sum, traffic| {
            TrafficCounters { messages: sum.messages + traffic.messages, bytes: sum.bytes + traffic.bytes }
        })
    }

    /// Returns `true` if a rumor or delta is in flight, or is waiting to be sent at any node.
    pub fn has_pending_data(&self) -> bool {
        self.payloads_in_flight > 0 || self.running_engines().any(|engine| engine.has_pending_data())
    }

    /// Returns the number of running nodes that are spreading a rumor in which they can [lose interest](Scenario::interest).
    pub fn interested(&self) -> u32 {
        self.running_engines().filter(|engine| engine.is_interested()).count() as u32
    }

    /// Returns `true` if nodes can lose interest, none is interested, and no write is on its way.
    pub fn has_rumor_died_out(&self) -> bool {
        let is_interested = |engine: &Engine<Store>| !engine.is_mongering() || engine.is_interested();
        self.scenario.interest > 0 && !self.running_engines().any(is_interested) && !self.has_pending_data()
    }

    fn running_engines(&self) -> impl Iterator<Item = &Engine<Store>> {
        self.hosts.iter().filter_map(|host| host.engine.as_ref())
    }
}

/// Returns the record of a node in the initial member list.
fn initial_member_record(host: &Host) -> Member {
    Member::new(host.id.clone(), Generation(1), Status::Alive, Some(host.address.clone()))
}
