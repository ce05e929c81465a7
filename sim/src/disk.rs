//! What nodes commit to their disks, in runs in which the power fails. A journal holds what one run
//! of a node has committed; a [`Storage`] says what a node finds of it when it starts again. Here
//! it is an honest disk, which has all that was finished. The tests of `rumormill-disk` put the
//! real storage code on disks that lie in its place.

use rumormill_core::store::{Limits, Saved};
use rumormill_core::{Address, Duration, Engine, Instant, Store, Writer};
use std::collections::BTreeMap;
use std::sync::Arc;

/// How often a node commits what has changed. Real ones also commit when much waits.
const COMMIT_EVERY: Duration = Duration::from_millis(100);

/// How long a commit takes. A guess: a flush of a slow disk.
const COMMIT_TAKES: Duration = Duration::from_millis(20);

/// What a node commits at one time.
#[derive(Debug, Clone)]
pub struct Commit {
    /// What has changed in its store.
    pub changes: Vec<Saved>,
    /// Through whom it finds its cluster again.
    pub contacts: Vec<Address>,
}

/// What one run of a node has done to its disk.
#[derive(Debug, Clone)]
pub struct Journal {
    /// For dice that decide what a disk does.
    pub seed: u64,
    /// The disk at the start of the run, as the [`Storage`] left it; empty if it was new.
    pub image: Arc<[u8]>,
    /// What was committed since, in order.
    pub commits: Vec<Arc<Commit>>,
    /// Did the power fail at the end? Otherwise only the process stopped.
    pub power_failed: bool,
    /// Was the last commit still under way then?
    pub is_torn: bool,
    /// What the node found at the start.
    start: Store,
    contacts: Vec<Address>,
    /// When the last commit began, and when the next one is due.
    committed_at: Instant,
    next_at: Instant,
}

/// What a node finds on its disk.
#[derive(Debug, Clone)]
pub struct Found {
    /// Its store; empty if the disk was new, or damaged.
    pub store: Store,
    /// Whom to ask for the cluster.
    pub contacts: Vec<Address>,
    /// The disk as it is now.
    pub image: Arc<[u8]>,
    /// Was it damaged, and everything lost?
    pub is_lost: bool,
}

/// What is found on the disk of this journal by a node that goes on as this writer. The same journal must always give
/// the same.
pub type Storage = fn(&Journal, Writer, Limits) -> Found;

/// An honest disk.
pub fn honest(journal: &Journal, writer: Writer, limits: Limits) -> Found {
    let contacts = journal.finished().last().map_or(&journal.contacts, |commit| &commit.contacts).clone();
    Found { contacts, ..Found::new(journal.promised(writer, limits)) }
}

impl Found {
    /// A store on a disk of which nothing else is known.
    pub(crate) fn new(store: Store) -> Self {
        Self { store, contacts: Vec::new(), image: Arc::default(), is_lost: false }
    }
}

impl Journal {
    /// A node starts with what it found.
    pub(crate) fn new(seed: u64, found: Found, now: Instant) -> Self {
        let Found { store: start, contacts, image, .. } = found;
        let (power_failed, is_torn) = (false, false);
        Self {
            seed,
            image,
            commits: Vec::new(),
            power_failed,
            is_torn,
            start,
            contacts,
            committed_at: now,
            next_at: now,
        }
    }

    /// The commits that were finished.
    pub fn finished(&self) -> &[Arc<Commit>] {
        &self.commits[..self.commits.len() - usize::from(self.is_torn)]
    }

    /// The store with all commits that were finished.
    pub(crate) fn promised(&self, writer: Writer, limits: Limits) -> Store {
        let mut start = self.start.clone();
        start.forget_saved();
        let mut disk = BTreeMap::new();
        let commits = self.finished().iter().flat_map(|commit| commit.changes.iter().cloned());
        for Saved { key, value } in start.save().into_iter().chain(commits) {
            match value {
                Some(value) => disk.insert(key, value),
                None => disk.remove(&key),
            };
        }
        Store::load(disk, writer, limits).expect("a store reads what it saved")
    }

    /// Something is about to happen to the node: what has changed before was committed, if that was due by now.
    pub(crate) fn catch_up(&mut self, engine: &mut Engine<Store>, now: Instant) {
        if now >= self.next_at {
            let changes = engine.save();
            // New contacts alone wait for the end of the run: to work them out takes a walk through all members.
            if !changes.is_empty() {
                self.commits.push(Arc::new(Commit { changes, contacts: engine.contacts() }));
                self.committed_at = self.next_at;
            }
            self.next_at = now + COMMIT_EVERY;
        }
    }

    /// Commits what has changed, in the store or among the contacts.
    pub(crate) fn commit(&mut self, engine: &mut Engine<Store>) {
        let (changes, contacts) = (engine.save(), engine.contacts());
        let saved = self.commits.last().map_or(&self.contacts, |commit| &commit.contacts);
        if !changes.is_empty() || contacts != *saved {
            self.commits.push(Arc::new(Commit { changes, contacts }));
        }
    }

    /// The power fails.
    pub(crate) fn fail(&mut self, engine: &mut Engine<Store>, now: Instant) {
        self.catch_up(engine, now);
        self.power_failed = true;
        self.is_torn = !self.commits.is_empty() && now < self.committed_at + COMMIT_TAKES;
    }
}
