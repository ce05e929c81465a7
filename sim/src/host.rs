//! The state of a simulated machine: its engine, if it is running, and the state that a driver keeps for it.
//! The simulator makes all decisions and updates this state.

use crate::clock::Clock;
use crate::disk::Journal;
use crate::machine::Machine;
use crate::network::Flight;
use rumormill_core::engine::Watchdog;
use rumormill_core::ordered::Map;
use rumormill_core::{
    Address, Duration, Engine, Generation, Input, Instant, LinkId, NodeId, State, Store, Tuning,
};
use std::collections::VecDeque;
use std::ops::{Index, IndexMut};
use std::sync::Arc;

/// Maximum number of connection requests queued for a paused or slow process. Further requests time out. This
/// was the default of `somaxconn` before Linux 5.4.
pub(crate) const BACKLOG_MAX: u32 = 128;

/// An item queued for a paused or slow process.
#[derive(Debug, Clone)]
pub(crate) enum QueuedInput {
    /// An incoming connection request.
    Dialed { link: u64 },
    /// A received frame, and the ID by which the receiving engine knows the link that carried it.
    Frame(Flight, LinkId),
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

    pub(crate) fn find(&self, id: &NodeId) -> Option<u32> {
        self.0.binary_search_by(|host| host.id.cmp(id)).ok().map(|node| node as u32)
    }

    /// Returns the indices of the machines that are not shared with `copy`.
    pub(crate) fn unshared<'a>(&'a self, copy: &'a Self) -> impl Iterator<Item = u32> {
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
    pub(crate) links: Map<LinkId, (u64, u8)>,
    accepted_links: u64,
    /// The commits of the running node. Used only in runs with power failures.
    pub(crate) journal: Option<Journal>,
    /// The data that the node left on disk when it stopped.
    pub(crate) disk: Option<Disk>,
    /// The latest backup of the disk, which may be arbitrarily old.
    pub(crate) backup: Option<Disk>,
    /// If the node last stopped because of a power failure, the store as of its last completed commit. The
    /// disk must have preserved these writes.
    pub(crate) committed_store: Option<Store>,
    /// Peer addresses that the node recovered from its disk.
    pub(crate) contacts: Vec<Address>,
    /// Whether `disk` was restored from `backup`.
    pub(crate) is_from_backup: bool,
    /// The generation in which the node last started with an empty disk or from a backup. It has kept its
    /// data across all restarts since then.
    pub(crate) data_since: Generation,
    /// Number of restarts at a new address.
    pub(crate) address_changes: u32,
    pub(crate) clock: Clock,
    /// Whether the process is paused.
    pub(crate) paused: bool,
    /// Whether the node starts without an address.
    pub(crate) is_outbound_only: bool,
    /// Whether the process must wait for the shared processor.
    pub(crate) shares_cpu: bool,
    /// Time for which each input is queued before the engine handles it. Zero unless the node is slow.
    pub(crate) delay: Duration,
    /// Queued inputs with their due times, in arrival order.
    pub(crate) inbox: VecDeque<(Instant, QueuedInput)>,
    /// Number of connection requests in `inbox`.
    pub(crate) backlog: u32,
    /// Whether the engine's timer has fired and the resulting `Input::Timeout` is still queued in `inbox`.
    pub(crate) timed_out: bool,
    /// Simulated time at which the engine's timer will fire, if it is set. Timer events cannot be removed
    /// from the event queue, so `timer_generation` distinguishes the current event from superseded ones.
    pub(crate) timer_at: Option<Instant>,
    pub(crate) timer_generation: u64,
    pub(crate) watchdog: Watchdog,
    /// Number of unreplicated values that the node reported when it last left the cluster.
    pub(crate) left_behind: u64,
    /// The time on the node's clock when it last started.
    pub(crate) started_at: Instant,
    /// The service and its consumers. `None` in a run without rollouts.
    pub(crate) machine: Option<Box<Machine>>,
}

impl Host {
    pub(crate) fn new(id: NodeId, address: Address) -> Self {
        Self {
            id,
            address,
            engine: None,
            generation: Generation(0),
            links: Map::new(),
            accepted_links: 0,
            journal: None,
            disk: None,
            backup: None,
            committed_store: None,
            contacts: Vec::new(),
            is_from_backup: false,
            data_since: Generation(0),
            address_changes: 0,
            clock: Clock::default(),
            paused: false,
            is_outbound_only: false,
            shares_cpu: false,
            delay: Duration::ZERO,
            inbox: VecDeque::new(),
            backlog: 0,
            timed_out: false,
            timer_at: None,
            timer_generation: 0,
            watchdog: Watchdog::default(),
            left_behind: 0,
            started_at: Instant::ZERO,
            machine: None,
        }
    }

    /// Allocates an ID for an incoming link.
    pub(crate) fn next_accepted(&mut self) -> LinkId {
        self.accepted_links += 1;
        LinkId::Accepted(self.accepted_links)
    }

    /// Returns `true` if inputs are handled immediately instead of being queued.
    pub(crate) fn handles_input_immediately(&self) -> bool {
        self.engine.is_none()
            || (self.inbox.is_empty() && !self.paused && !self.shares_cpu && self.delay.is_zero())
    }

    /// Queues an input for a paused or slow process, and returns the time at which it is due to be handled.
    /// That time is never earlier than the due time of the previous input.
    pub(crate) fn queue_input(&mut self, waiting: QueuedInput, now: Instant) -> Instant {
        let last = self.inbox.back().map_or(now, |(due, _)| *due);
        let due = last.max(now + self.delay);
        self.inbox.push_back((due, waiting));
        due
    }

    /// Removes and returns the first queued item if it is due and the process is not paused.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<QueuedInput> {
        let due = !self.paused && self.inbox.front().is_some_and(|(due, _)| *due <= now);
        due.then(|| self.inbox.pop_front()).flatten().map(|(_, waiting)| waiting)
    }

    /// Returns a copy of the node's persistent data, or `None` if the node is not running.
    pub(crate) fn copy_disk(&mut self) -> Option<Disk> {
        let engine = self.engine.as_mut()?;
        Some(match &mut self.journal {
            None => Disk::Whole(engine.state().marshal(), engine.contacts()),
            Some(journal) => {
                if !journal.power_failed {
                    journal.commit(engine);
                }
                Disk::Journal(Box::new(journal.clone()))
            }
        })
    }

    /// Commits the node's changes to its simulated disk if a periodic commit is due.
    pub(crate) fn commit_if_due(&mut self, now: Instant) {
        if let (Some(journal), Some(engine)) = (&mut self.journal, &mut self.engine) {
            journal.commit_if_due(engine, now);
        }
    }

    /// Stops the node and returns its link ends, which the caller must close on the network.
    pub(crate) fn stop(&mut self) -> Vec<(u64, u8)> {
        self.disk = self.copy_disk();
        self.engine = None;
        self.journal = None;
        self.is_from_backup = false;
        self.paused = false;
        self.timed_out = false;
        self.timer_at = None;
        self.timer_generation += 1;
        core::mem::take(&mut self.links).values().copied().collect()
    }
}
