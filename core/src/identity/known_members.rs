//! The members to which this node has been connected, and when. That is its evidence of a node that returns without its data.

use super::founders::Process;
use super::founding::{Founder, NO_SEEDS, REPLACEMENT_AGE_MAX};
use crate::id::Generation;
use crate::time::{Duration, Instant};
use alloc::collections::BTreeMap;
use alloc::vec::Vec;
use core::cmp::Reverse;
use serde::{Deserialize, Serialize};

/// Maximum number of processes in memory.
const PROCESSES_MAX: usize = 1_024;

/// Maximum number of saved processes. Every commit writes them.
const SAVED_MAX: usize = 16;

/// Time for which the last frames of a process may still arrive after its successor has started.
const TRANSIT_MAX: Duration = Duration::from_millis(250);

/// The JSON is part of the wire protocol and of the data directory. A record of 0.8.0 has only the first two fields.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct KnownProcess {
    pub(super) generation: Generation,
    /// The hash of the name and the address.
    pub(super) member: u32,
    /// The hash of the name, or 0 if it is unknown.
    pub(super) name: u32,
    /// The hash of the process's own seeds, or 0 if it is unknown.
    pub(super) seeds: u32,
    /// The hash of the seed that has led this node to the member, or 0 if none has.
    pub(super) via: u32,
    /// The times of the first and the latest frame.
    pub(super) heard: (Instant, Instant),
}

impl KnownProcess {
    pub(super) fn process(&self) -> Process {
        Process { generation: self.generation, member: self.member }
    }

    fn is_same_member(&self, other: &Self) -> bool {
        self.member == other.member || (self.name != 0 && self.name == other.name)
    }

    fn may_have_seeds(&self, seeds: u32) -> bool {
        self.seeds == seeds || self.seeds == 0
    }

    /// Sorts the processes that are least likely to be needed last. A seed is the most likely node to found a cluster.
    fn rank(&self) -> impl Ord + use<> {
        (self.via == 0 && self.seeds != NO_SEEDS, Reverse(self.heard.1))
    }
}

#[derive(Debug, Default)]
pub(super) struct KnownMembers {
    processes: BTreeMap<Process, KnownProcess>,
    /// Whether more than the time of a latest frame has changed since the last save.
    pub(super) has_unsaved_change: bool,
}

impl KnownMembers {
    pub(super) fn load(mut saved: Vec<KnownProcess>, now: Instant) -> Self {
        // The clock has been set back, so these times are meaningless.
        for known in saved.iter_mut().filter(|known| known.heard.0 > now) {
            known.heard = Default::default();
        }
        let processes = saved.into_iter().map(|known| (known.process(), known)).collect();
        Self { processes, has_unsaved_change: false }
    }

    pub(super) fn to_saved(&self) -> Vec<KnownProcess> {
        let mut saved: Vec<KnownProcess> = self.processes.values().copied().collect();
        crate::sort::sort_by(&mut saved, |a, b| a.rank().cmp(&b.rank()));
        saved.truncate(SAVED_MAX);
        saved
    }

    /// Records a frame of a member of this node's cluster.
    pub(super) fn on_frame(&mut self, peer: &KnownProcess, now: Instant) {
        match self.processes.get_mut(&peer.process()) {
            Some(known) if known.name != 0 && (peer.via == 0 || peer.via == known.via) => known.heard.1 = now,
            known => {
                let first_heard = known.map_or(now, |known| known.heard.0);
                self.insert(KnownProcess { heard: (first_heard, now), ..*peer }, now);
            }
        }
    }

    fn insert(&mut self, mut new: KnownProcess, now: Instant) {
        let earlier = || self.processes.values().filter(|known| known.is_same_member(&new));
        let via = earlier().map(|known| known.via).max().unwrap_or(0);
        // No cluster that is still young was founded before the latest of these starts.
        let starts = earlier().map(|known| known.heard.0);
        let needed_from =
            starts.filter(|start| *start + REPLACEMENT_AGE_MAX <= now).max().unwrap_or_default();
        self.processes.retain(|_, known| !known.is_same_member(&new) || known.heard.0 >= needed_from);
        if new.via == 0 {
            new.via = via;
        }
        if self.processes.len() >= PROCESSES_MAX
            && let Some(last) = self.processes.values().max_by_key(|known| known.rank())
        {
            self.processes.remove(&last.process());
        }
        self.processes.insert(new.process(), new);
        self.has_unsaved_change = true;
    }

    /// Forgets a member that has left permanently.
    pub(super) fn remove(&mut self, member: &KnownProcess) {
        self.processes.retain(|_, known| !known.is_same_member(member));
        self.has_unsaved_change = true;
    }

    /// Adds a process that another member has known, unless this node has known it too.
    pub(super) fn inherit(&mut self, known: KnownProcess, now: Instant) {
        if !self.processes.contains_key(&known.process()) {
            self.insert(known, now);
        }
    }

    /// Returns `true` if the latest member with the name of `peer` had the same seeds.
    pub(super) fn knows_by_name(&self, peer: &KnownProcess) -> bool {
        let namesakes = self.processes.values().filter(|known| known.is_same_member(peer));
        namesakes.max_by_key(|known| known.heard.1).is_some_and(|known| known.may_have_seeds(peer.seeds))
    }

    /// Returns `true` if the seed that leads to `peer` has led to a member with the same seeds.
    pub(super) fn knows_by_seed(&self, peer: &KnownProcess) -> bool {
        peer.via != 0
            && self.processes.values().any(|known| known.via == peer.via && known.seeds == peer.seeds)
    }

    /// Returns `true` if `founder` started in the place of a member, while that member was silent. `peer` is the node of the
    /// founder's cluster that this node has reached. The founder must have had that member's seeds, or none.
    pub(super) fn is_replaced_by(&self, founder: &Founder, peer: &KnownProcess) -> bool {
        let is_founder_here = peer.member == founder.process.member;
        let is_at_seed = |known: &KnownProcess| {
            peer.via != 0 && known.via == peer.via && (is_founder_here || founder.seeds != NO_SEEDS)
        };
        let at_place = self
            .processes
            .values()
            .filter(|known| known.member == founder.process.member || is_at_seed(known));
        let mut earlier =
            at_place.filter(|known| known.process() != founder.process && known.heard.0 < founder.started_at);
        earlier.clone().all(|known| known.heard.1 < founder.started_at + TRANSIT_MAX)
            && earlier.any(|known| founder.seeds == NO_SEEDS || known.may_have_seeds(founder.seeds))
    }
}
