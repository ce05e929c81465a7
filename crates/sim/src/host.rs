//! The state of a simulated machine: its engine, if it is running, and the state that a driver keeps for it.
//! The simulator makes all decisions and updates this state.

use crate::clock::Clock;
use crate::disk::Journal;
use crate::machine::Machine;
use crate::network::FrameInFlight;
use rumormill_core::engine::Watchdog;
use rumormill_core::ordered::Map;
use rumormill_core::{
    Address, Duration, Engine, Generation, Input, Instant, LinkId, NodeId, State, Store, Tuning,
};
use std::collections::VecDeque;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

/// Maximum number of connection requests queued for a paused or slow process. Further requests time out. Native
/// nodes listen with this backlog.
pub(crate) const BACKLOG_MAX: u32 = 1_024;

/// An item queued for a paused or slow process.
#[derive(Debug, Clone)]
pub(crate) enum QueuedInput {
    /// An incoming connection request.
    Dialed { link: u64 },
    /// A received frame, and the ID by which the receiving engine knows the link that carried it.
    Frame(FrameInFlight, LinkId),
    /// An engine input other than a frame or a connection request, such as a timeout.
    Input(Input),
    /// A settings change by an operator.
    Tune(Tuning),
}

/// All machines, sorted by name. Machines are copy-on-write: clones of a simulation share a machine until one
/// of them modifies it.
#[derive(Debug, Clone)]
pub(crate) struct Hosts(Vec<Arc<Host>>);

impl Hosts {
    pub(crate) fn iter(&self) -> impl Iterator<Item = &Host> {
        self.0.iter().map(|host| &**host)
    }

    pub(crate) fn get(&self, node: u32) -> Option<&Host> {
        self.0.get(node as usize).map(|host| &**host)
    }

    pub(crate) fn index_of(&self, id: &NodeId) -> Option<u32> {
        self.0.binary_search_by(|host| host.id.cmp(id)).ok().map(|node| node as u32)
    }

    /// Returns the indices of the machines that are not shared with `copy`.
    pub(crate) fn indices_modified_since_clone<'a>(&'a self, copy: &'a Self) -> impl Iterator<Item = u32> {
        let pairs = (0..).zip(self.0.iter().zip(&copy.0));
        pairs.filter(|(_, (one, other))| !Arc::ptr_eq(one, other)).map(|(node, _)| node)
    }
}

impl FromIterator<Host> for Hosts {
    fn from_iter<I: IntoIterator<Item = Host>>(hosts: I) -> Self {
        Self(hosts.into_iter().map(Arc::new).collect())
    }
}

impl Index<u32> for Hosts {
    type Output = Host;

    fn index(&self, node: u32) -> &Host {
        &self.0[node as usize]
    }
}

impl IndexMut<u32> for Hosts {
    fn index_mut(&mut self, node: u32) -> &mut Host {
        Arc::make_mut(&mut self.0[node as usize])
    }
}

/// The persistent data of a stopped node.
#[derive(Debug, Clone)]
pub(crate) enum Disk {
    /// The complete serialized store, and the peer addresses that the node saved for rejoining its cluster.
    Whole(Vec<u8>, Vec<Address>),
    /// The node's individual disk commits. Used if the scenario contains power failures.
    Journal(Box<Journal>),
}

#[derive(Debug, Clone)]
pub(crate) struct Host {
    pub(crate) id: NodeId,
    pub(crate) address: Address,
    /// The node's gossip engine, or `None` while the node is not running.
    pub(crate) engine: Option<Engine<Store>>,
    /// The node's current or last generation, a counter that is incremented every time the node starts.
    pub(crate) generation: Generation,
    /// Maps each link ID of the engine to the link's number in the simulated network and this host's end of
    /// it (0 if it dialled, 1 if it accepted).
    pub(crate) link_ends_by_id: Map<LinkId, (u64, u8)>,
    accepted_link_count: u64,
    /// The commits of the running node. Used only in runs with power failures.
    pub(crate) disk_journal: Option<Journal>,
    /// The data that the node left on disk when it stopped.
    pub(crate) disk_at_stop: Option<Disk>,
    /// The latest backup of the disk, which may be arbitrarily old.
    pub(crate) backup: Option<Disk>,
    /// If the node last stopped because of a power failure, the store as of its last completed commit. The
    /// disk must have preserved these writes.
    pub(crate) committed_store_at_power_cut: Option<Store>,
    /// Peer addresses that the node recovered from its disk.
    pub(crate) saved_peer_addresses: Vec<Address>,
    /// Whether `disk_at_stop` was restored from `backup`.
    pub(crate) is_from_backup: bool,
    /// The generation in which the node last started with an empty disk or from a backup. It has kept its
    /// data across all restarts since then.
    pub(crate) data_kept_since: Generation,
    /// Number of restarts at a new address.
    pub(crate) address_change_count: u32,
    pub(crate) clock: Clock,
    /// Whether the process is paused.
    pub(crate) paused: bool,
    /// Whether the node starts without an address.
    pub(crate) is_outbound_only: bool,
    /// Whether the process must wait for the shared processor.
    pub(crate) shares_cpu: bool,
    /// Time for which each input is queued before the engine handles it. Zero unless the node is slow.
    pub(crate) input_delay: Duration,
    /// Queued inputs with their due times, in arrival order.
    pub(crate) inbox: VecDeque<(Instant, QueuedInput)>,
    /// Number of connection requests in `inbox`.
    pub(crate) queued_dial_count: u32,
    /// Whether the engine's timer has fired and the resulting `Input::Timeout` is still queued in `inbox`.
    pub(crate) is_timeout_input_queued: bool,
    /// Simulated time at which the engine's timer will fire, if it is set. Timer events cannot be removed
    /// from the event queue, so `timer_generation` distinguishes the current event from superseded ones.
    pub(crate) engine_timer_at: Option<Instant>,
    pub(crate) timer_generation: u64,
    pub(crate) timer_loop_watchdog: Watchdog,
    /// Number of unreplicated values that the node reported when it last left the cluster.
    pub(crate) unreplicated_keys_at_leave: u64,
    /// The time on the node's clock when it last started.
    pub(crate) started_at: Instant,
    /// The service and its consumers. `None` in a run without rollouts.
    pub(crate) rollout_machine: Option<Box<Machine>>,
}

impl Host {
    pub(crate) fn new(id: NodeId, address: Address) -> Self {
        Self {
            id,
            address,
            engine: None,
            generation: Generation(0),
            link_ends_by_id: Map::new(),
            accepted_link_count: 0,
            disk_journal: None,
            disk_at_stop: None,
            backup: None,
            committed_store_at_power_cut: None,
            saved_peer_addresses: Vec::new(),
            is_from_backup: false,
            data_kept_since: Generation(0),
            address_change_count: 0,
            clock: Clock::default(),
            paused: false,
            is_outbound_only: false,
            shares_cpu: false,
            input_delay: Duration::ZERO,
            inbox: VecDeque::new(),
            queued_dial_count: 0,
            is_timeout_input_queued: false,
            engine_timer_at: None,
            timer_generation: 0,
            timer_loop_watchdog: Watchdog::default(),
            unreplicated_keys_at_leave: 0,
            started_at: Instant::ZERO,
            rollout_machine: None,
        }
    }

    /// Allocates an ID for an incoming link.
    pub(crate) fn next_accepted_link_id(&mut self) -> LinkId {
        self.accepted_link_count += 1;
        LinkId::Accepted(self.accepted_link_count)
    }

    /// Returns `true` if inputs are handled immediately instead of being queued.
    pub(crate) fn handles_input_immediately(&self) -> bool {
        self.engine.is_none()
            || (self.inbox.is_empty() && !self.paused && !self.shares_cpu && self.input_delay.is_zero())
    }

    /// Queues an input for a paused or slow process, and returns the time at which it is due to be handled.
    /// That time is never earlier than the due time of the previous input.
    pub(crate) fn queue_input(&mut self, waiting: QueuedInput, now: Instant) -> Instant {
        let last = self.inbox.back().map_or(now, |(due, _)| *due);
        let due = last.max(now + self.input_delay);
        self.inbox.push_back((due, waiting));
        due
    }

    /// Removes and returns the first queued item if it is due and the process is not paused.
    pub(crate) fn take_due_input(&mut self, now: Instant) -> Option<QueuedInput> {
        let due = !self.paused && self.inbox.front().is_some_and(|(due, _)| *due <= now);
        due.then(|| self.inbox.pop_front()).flatten().map(|(_, waiting)| waiting)
    }

    /// Returns a copy of the node's persistent data, or `None` if the node is not running.
    pub(crate) fn copy_disk(&mut self) -> Option<Disk> {
        let engine = self.engine.as_mut()?;
        Some(match &mut self.disk_journal {
            None => Disk::Whole(engine.state().marshal(), engine.contacts()),
            Some(journal) => {
                if !journal.power_failed {
                    journal.commit_if_changed(engine);
                }
                Disk::Journal(Box::new(journal.clone()))
            }
        })
    }

    /// Commits the node's changes to its simulated disk if a periodic commit is due.
    pub(crate) fn commit_to_disk_if_due(&mut self, now: Instant) {
        if let (Some(journal), Some(engine)) = (&mut self.disk_journal, &mut self.engine) {
            journal.commit_if_due(engine, now);
        }
    }

    /// Stops the node and returns its link ends, which the caller must close on the network.
    pub(crate) fn stop_and_take_link_ends(&mut self) -> Vec<(u64, u8)> {
        self.disk_at_stop = self.copy_disk();
        self.engine = None;
        self.disk_journal = None;
        self.is_from_backup = false;
        self.paused = false;
        self.is_timeout_input_queued = false;
        self.engine_timer_at = None;
        self.timer_generation += 1;
        core::mem::take(&mut self.link_ends_by_id).values().copied().collect()
    }
}
