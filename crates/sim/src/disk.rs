//! Simulated persistence for runs with power failures.
//!
//! A [`Journal`] records the commits of one generation of a node. A [`Storage`] function determines what the
//! node recovers from them after a restart. The default, [`honest`], preserves every completed commit. The
//! tests of `rumormill-disk` replace it with the real storage code running on faulty disks.

use rumormill_core::store::{Limits, Saved};
use rumormill_core::{Address, Duration, Engine, Instant, Store, Writer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Interval at which a simulated node commits its changes to disk. Real nodes also commit early when many
/// changes are pending.
const COMMIT_EVERY: Duration = Duration::from_millis(100);

/// Duration of a commit, modelled on a flush of a slow disk.
const COMMIT_DURATION: Duration = Duration::from_millis(20);

/// The data that a node writes in one commit.
#[derive(Debug, Clone)]
pub struct Commit {
    /// Changes to the store since the previous commit.
    pub changes: Vec<Saved>,
    /// Peer addresses through which the node can rejoin its cluster.
    pub contacts: Vec<Address>,
}

/// The disk writes of one generation of a node.
#[derive(Debug, Clone)]
pub struct Journal {
    /// Seed for the random decisions of the [`Storage`] function.
    pub seed: u64,
    /// Disk contents when the node started, as returned by the [`Storage`] function. Empty for a new disk.
    pub image: Arc<[u8]>,
    /// Commits since the node started, oldest first.
    pub commits: Vec<Arc<Commit>>,
    /// Whether the node stopped because of a power failure. Otherwise only its process stopped.
    pub power_failed: bool,
    /// Whether the last commit was still in progress when the power failed.
    pub is_torn: bool,
    /// The store that the node recovered when it started.
    initial_store: Store,
    initial_peer_addresses: Vec<Address>,
    /// Simulated time at which the last periodic commit started.
    last_commit_at: Instant,
    /// Simulated time at which the next periodic commit is due.
    next_commit_at: Instant,
}

/// The data that a node recovers from its disk when it restarts.
#[derive(Debug, Clone)]
#[doc(alias = "recovered")]
pub struct Found {
    /// The recovered store. Empty if the disk was new or corrupt.
    pub store: Store,
    /// Peer addresses through which the node can rejoin its cluster.
    pub contacts: Vec<Address>,
    /// Disk contents after recovery.
    pub image: Arc<[u8]>,
    /// Whether the disk was corrupt and all data was lost.
    pub is_lost: bool,
}

/// Recovers a node's data from a journal, for a node that continues as the given writer. The function must be
/// deterministic.
pub type Storage = fn(&Journal, Writer, Limits) -> Found;

/// A [`Storage`] function for a reliable disk, which preserves every completed commit.
pub fn honest(journal: &Journal, writer: Writer, limits: Limits) -> Found {
    let contacts =
        journal.finished().last().map_or(&journal.initial_peer_addresses, |commit| &commit.contacts).clone();
    Found { contacts, ..Found::from_recovered_store(journal.committed_store(writer, limits)) }
}

impl Found {
    /// Creates a recovery result that contains only `store`, with no peer addresses and an empty disk image.
    pub(crate) fn from_recovered_store(store: Store) -> Self {
        Self { store, contacts: Vec::new(), image: Arc::default(), is_lost: false }
    }
}

impl Journal {
    /// Creates an empty journal for a node that has just started with the data in `found`.
    pub(crate) fn new(seed: u64, found: Found, now: Instant) -> Self {
        let Found { store: initial_store, contacts, image, .. } = found;
        let power_failed = false;
        let is_torn = false;
        Self {
            seed,
            image,
            commits: Vec::new(),
            power_failed,
            is_torn,
            initial_store,
            initial_peer_addresses: contacts,
            last_commit_at: now,
            next_commit_at: now,
        }
    }

    /// Returns the completed commits. A last commit that was interrupted by a power failure is excluded.
    pub fn finished(&self) -> &[Arc<Commit>] {
        &self.commits[..self.commits.len() - usize::from(self.is_torn)]
    }

    /// Returns the store that the disk must preserve: the initial store with all completed commits applied.
    pub(crate) fn committed_store(&self, writer: Writer, limits: Limits) -> Store {
        let mut initial_store = self.initial_store.clone();
        initial_store.forget_saved();
        let mut disk = BTreeMap::new();
        let commits = self.finished().iter().flat_map(|commit| commit.changes.iter().cloned());
        for Saved { key, value } in initial_store.save().into_iter().chain(commits) {
            match value {
                Some(value) => disk.insert(key, value),
                None => disk.remove(&key),
            };
        }
        Store::load(disk, writer, limits).expect("a store can load its own saved data")
    }

    /// Performs the periodic commit if it is due. Call this before the engine handles an event, so that the
    /// commit contains only earlier changes.
    pub(crate) fn commit_if_due(&mut self, engine: &mut Engine<Store>, now: Instant) {
        if now >= self.next_commit_at {
            let changes = engine.save();
            // Commit only if the store has changed, because computing the peer addresses scans all members. A
            // change to the addresses alone is committed when the node stops.
            if !changes.is_empty() {
                self.commits.push(Arc::new(Commit { changes, contacts: engine.contacts() }));
                self.last_commit_at = self.next_commit_at;
            }
            self.next_commit_at = now + COMMIT_EVERY;
        }
    }

    /// Appends a commit if the engine's store or its saved peer addresses have changed since the last one.
    pub(crate) fn commit_if_changed(&mut self, engine: &mut Engine<Store>) {
        let changes = engine.save();
        let contacts = engine.contacts();
        let saved = self.commits.last().map_or(&self.initial_peer_addresses, |commit| &commit.contacts);
        if !changes.is_empty() || contacts != *saved {
            self.commits.push(Arc::new(Commit { changes, contacts }));
        }
    }

    /// Records a power failure. If the last commit was still in progress, it is marked as torn (incomplete).
    pub(crate) fn record_power_failure(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.commit_if_due(engine, now);
        self.power_failed = true;
        self.is_torn = !self.commits.is_empty() && now < self.last_commit_at + COMMIT_DURATION;
    }
}
