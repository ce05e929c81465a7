//! The state of a simulated machine: its engine, if it is running, and the state that a driver keeps for it.
//! The simulator makes all decisions and updates this state.

use crate::clock::Clock;
use crate::disk::Journal;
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
pub(crate) enum Waiting {
    /// An incoming connection request.
    Dialed { link: u64 },
    /// A received frame, and the engine's ID for its link.
    Frame(Flight, LinkId),
    /// Any other engine input.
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
    /// The complete serialized store and the contacts.
    Whole(Vec<u8>, Vec<Address>),
    /// The node's commits, in a run with power failures.
    Journal(Box<Journal>),
}

#[derive(Debug, Clone)]
pub(crate) struct Host {
    pub(crate) id: NodeId,
    pub(crate) address: Address,
    /// `None` while the node is not running.
    pub(crate) engine: Option<Engine<Store>>,
    /// The latest generation, incremented on every start.
    pub(crate) generation: Generation,
    /// Maps the engine's link IDs to the network's link number and the index of this end.
    pub(crate) links: Map<LinkId, (u64, u8)>,
    accepted: u64,
    /// The commits of the running node. Used only in runs with power failures.
    pub(crate) journal: Option<Journal>,
    /// The data that the node left on disk when it stopped.
    pub(crate) disk: Option<Disk>,
    /// The latest backup of the disk, which may be arbitrarily old.
    pub(crate) backup: Option<Disk>,
    /// The store that the disk had to preserve, if the previous generation ended in a power failure.
    pub(crate) promised: Option<Store>,
    /// Peer addresses that the node recovered from its disk.
    pub(crate) contacts: Vec<Address>,
    /// Whether `disk` was restored from `backup`.
    pub(crate) restored: bool,
    /// The latest generation that started without the data of its predecessor.
    pub(crate) data_since: Generation,
    /// Number of restarts at a new address.
    pub(crate) moves: u32,
    pub(crate) clock: Clock,
    /// Whether the process is paused.
    pub(crate) paused: bool,
    /// Processing delay for all inputs.
    pub(crate) delay: Duration,
    /// Queued inputs with their due times, in arrival order.
    pub(crate) inbox: VecDeque<(Instant, Waiting)>,
    /// Number of connection requests in `inbox`.
    pub(crate) backlog: u32,
    /// Whether `inbox` contains a timeout.
    pub(crate) timed_out: bool,
    /// Simulated time of the pending timer event. `timer_generation` distinguishes that event from superseded
    /// ones.
    pub(crate) timer_at: Option<Instant>,
    pub(crate) timer_generation: u64,
    pub(crate) watchdog: Watchdog,
    /// Number of unreplicated values that the node reported when it last left the cluster.
    pub(crate) left_behind: u64,
}

impl Host {
    pub(crate) fn new(id: NodeId, address: Address) -> Self {
        Self {
            id,
            address,
            engine: None,
            generation: Generation(0),
            links: Map::new(),
            accepted: 0,
            journal: None,
            disk: None,
            backup: None,
            promised: None,
            contacts: Vec::new(),
            restored: false,
            data_since: Generation(0),
            moves: 0,
            clock: Clock::default(),
            paused: false,
            delay: Duration::ZERO,
            inbox: VecDeque::new(),
            backlog: 0,
            timed_out: false,
            timer_at: None,
            timer_generation: 0,
            watchdog: Watchdog::default(),
            left_behind: 0,
        }
    }

    /// Allocates an ID for an incoming link.
    pub(crate) fn next_accepted(&mut self) -> LinkId {
        self.accepted += 1;
        LinkId::Accepted(self.accepted)
    }

    /// Returns `true` if inputs are handled immediately instead of being queued.
    pub(crate) fn is_prompt(&self) -> bool {
        self.engine.is_none() || (self.inbox.is_empty() && !self.paused && self.delay.is_zero())
    }

    /// Queues an item and returns its due time, which is never earlier than that of the previous item.
    pub(crate) fn wait(&mut self, waiting: Waiting, now: Instant) -> Instant {
        let last = self.inbox.back().map_or(now, |(due, _)| *due);
        let due = last.max(now + self.delay);
        self.inbox.push_back((due, waiting));
        due
    }

    /// Removes and returns the first queued item if it is due and the process is not paused.
    pub(crate) fn take_due(&mut self, now: Instant) -> Option<Waiting> {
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

    /// Performs the periodic commit if it is due.
    pub(crate) fn catch_up(&mut self, now: Instant) {
        if let (Some(journal), Some(engine)) = (&mut self.journal, &mut self.engine) {
            journal.catch_up(engine, now);
        }
    }

    /// Stops the node and returns its link ends, which the caller must close on the network.
    pub(crate) fn stop(&mut self) -> Vec<(u64, u8)> {
        self.disk = self.copy_disk();
        self.engine = None;
        self.journal = None;
        self.restored = false;
        self.paused = false;
        self.timed_out = false;
        self.timer_at = None;
        self.timer_generation += 1;
        core::mem::take(&mut self.links).values().copied().collect()
    }
}
