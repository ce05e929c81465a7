//! This node's identity, its stored record, and the founding of a cluster.

use super::comparison::Phase;
use super::founders::{Identity, Process, text_hash};
use super::founding::{Founder, Founding, NO_SEEDS};
use super::known_members::{KnownMembers, KnownProcess};
use crate::engine::Engine;
use crate::hash::{chain, part};
use crate::id::{Address, NodeId, Writer};
use crate::state::State;
use crate::store::Store;
use crate::time::{Duration, Instant};
use crate::wire::IdentitySummary;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// The [depth](OwnIdentity::seed_depth) at which all seeds count as having responded. Nodes that are each other's seeds count up to it.
pub(super) const SEED_DEPTH_MAX: u8 = 16;

/// Number of a store's oldest writers that an introduction names. With several, a peer that has missed one still has another.
const INTRODUCED_WRITERS: usize = 8;

/// Minimum time between two saves that change only the times of the members' latest frames.
const TIMES_SAVE_INTERVAL: Duration = Duration::from_secs(10);

/// The JSON is part of the data directory. A record of 0.8.0 ends with `is_newcomer`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Record {
    pub(super) identity: Identity,
    /// Empty in memory, where [`KnownMembers`] has them.
    members: Vec<KnownProcess>,
    /// The seeds whose cluster the node still accepts, because they had led to no other node when it founded its own.
    pub(super) awaited_seeds: Vec<Address>,
    /// Whether the node has adopted an established identity, and has received none of its data yet.
    pub(super) is_newcomer: bool,
    /// The hash of the seeds of the last run.
    #[serde(default)]
    pub(super) seeds: u32,
    /// Whether the node has a cluster. An established identity implies that.
    #[serde(default)]
    pub(super) has_cluster: bool,
    /// Whether the cluster was founded although a seed had not responded.
    #[serde(default, skip_serializing_if = "core::ops::Not::not")]
    pub(super) has_given_up: bool,
    /// Present while the cluster is young.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) founding: Option<Founding>,
    /// The hashes of the oldest writers that the store had before 0.9.0.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) earlier_writers: Vec<u64>,
}

#[derive(Debug, Default)]
pub struct OwnIdentity {
    pub(super) record: Record,
    pub(super) members: KnownMembers,
    /// The record that the store contains, and the time and the store's number of writes when it was saved.
    saved: (Record, Instant, u64),
    /// Whether the node started with data that has no record, which a release before 0.8.0 has written.
    pub(super) started_without_record: bool,
    /// Whether this process started without a cluster.
    pub(super) started_new: bool,
    started_at: Instant,
    /// Whether this process has received a frame from another member of its cluster.
    pub(super) has_member: bool,
    /// The number of writes that a newcomer has made before its restart.
    unreceived_writes: u64,
    /// When a newcomer adopted its identity.
    pub(super) adopted_at: Instant,
    /// The number of steps from seed to seed within which all have responded, while the node has no cluster. It is 0 while one of
    /// its own seeds has not, and otherwise one more than the least depth of those.
    pub(super) seed_depth: Option<u8>,
    /// The current round, if the depth is above 0. The peers receive that depth in each round, because a lost one would stall them.
    depth_round: u64,
    /// The greatest depth that each peer has reported. Two links to one peer can deliver its reports in any order.
    pub(super) peer_depths: BTreeMap<NodeId, u8>,
}

impl OwnIdentity {
    /// Fails if `record` is not the result of [`encode`](Self::encode).
    pub fn check_record(record: &[u8]) -> serde_json::Result<()> {
        serde_json::from_slice::<Record>(record).map(drop)
    }

    /// Returns the identity of a node whose state has only the writes of this process.
    pub(super) fn new(engine: &mut Engine<impl State>) -> Self {
        Self::start(Record { seeds: seeds_hash(engine), ..Record::default() }, engine)
    }

    /// Loads a record that is empty, or has passed [`check_record`](Self::check_record).
    pub fn load(record: &[u8], engine: &mut Engine<impl State>) -> Self {
        let stored: Option<Record> = serde_json::from_slice(record).ok();
        let started_without_record = stored.is_none() && has_client_data(engine.state());
        let mut record = stored.unwrap_or_default();
        let seeds = seeds_hash(engine);
        if record.seeds == 0 {
            let mut writers = all_writers(engine.state());
            writers.sort_by_key(|writer| writer.generation);
            record.earlier_writers = writers.into_iter().take(INTRODUCED_WRITERS).map(writer_hash).collect();
        } else if record.seeds != seeds && (!record.identity.is_established || record.is_newcomer) {
            // The node has no data of a cluster, so its new seeds decide.
            record = Record::default();
        }
        record.seeds = seeds;
        // Releases before 0.8.0 did not wait for a seed, so their data always belongs to a cluster.
        if started_without_record {
            record.identity = Identity { founders: [own_process(engine)].into(), is_established: true };
        }
        record.has_cluster |= record.identity.is_established;
        Self { started_without_record, ..Self::start(record, engine) }
    }

    fn start(mut record: Record, engine: &mut Engine<impl State>) -> Self {
        let now = engine.time();
        let members = KnownMembers::load(core::mem::take(&mut record.members), now);
        // The clock has been set back, so the age is unknown.
        record.founding.take_if(|founding| founding.at > now);
        let started_new = !record.has_cluster;
        let unreceived_writes = if record.is_newcomer { engine.received_write_count() } else { 0 };
        let mut own =
            Self { record, members, started_new, started_at: now, unreceived_writes, ..Self::default() };
        own.refresh(engine);
        own
    }

    pub fn get(&self) -> &Identity {
        &self.record.identity
    }

    pub fn has_cluster(&self) -> bool {
        self.record.has_cluster
    }

    pub fn is_newcomer(&self) -> bool {
        self.record.is_newcomer
    }

    pub(super) fn phase(&self) -> Phase {
        match (self.record.has_cluster, self.get().is_established) {
            (false, _) => Phase::NoCluster,
            (true, false) => Phase::Empty,
            (true, true) => Phase::Established,
        }
    }

    /// Lets a node that has received no data of its adopted cluster adopt another one.
    pub fn revoke_adoption(&mut self) {
        if self.record.is_newcomer {
            self.record.is_newcomer = false;
            self.record.identity.is_established = false;
        }
    }

    /// Applies the changes of the state and of the seeds.
    pub fn refresh(&mut self, engine: &mut Engine<impl State>) {
        if !self.record.has_cluster {
            self.found_if_due(engine);
        }
        let Record { identity, has_cluster, is_newcomer, awaited_seeds, founding, .. } = &mut self.record;
        identity.is_established =
            identity.is_established || (*has_cluster && has_client_data(engine.state()));
        *is_newcomer = *is_newcomer && engine.received_write_count() <= self.unreceived_writes;
        founding.take_if(|founding| !founding.is_recent(engine.time()));
        if !awaited_seeds.is_empty() {
            let silent = engine.seeds_without_other_node(self.has_member);
            awaited_seeds.retain(|awaited| silent.iter().any(|seed| seed.url() == awaited.url()));
        }
        if *has_cluster {
            self.seed_depth = None;
            self.peer_depths.clear();
        }
        engine.set_identity(self.summary(), self.record.has_cluster);
    }

    fn found_if_due(&mut self, engine: &Engine<impl State>) {
        let depths = engine.seed_responders().map(|responders| {
            responders.into_iter().map(|peer| self.peer_depths.get(peer).copied().unwrap_or(0)).min()
        });
        let depth = depths.map_or(0, |least| least.map_or(SEED_DEPTH_MAX, |least| least.saturating_add(1)));
        self.seed_depth = Some(depth.min(SEED_DEPTH_MAX));
        self.depth_round = if depth > 0 { engine.stats().rounds } else { 0 };
        // A seed that has led only to the node itself may still lead to a cluster, so the node needs a peer.
        let have_all_responded = depth >= SEED_DEPTH_MAX && engine.has_other_member();
        let serves_data = engine.sync_status().is_ready && has_client_data(engine.state());
        let expects_no_cluster = self.record.seeds == NO_SEEDS && !engine.awaits_seed();
        if expects_no_cluster || have_all_responded || serves_data {
            self.found(engine);
        }
    }

    /// Founds a cluster, unless the node has one. The seeds that have led to no other node are still accepted.
    pub fn found(&mut self, engine: &Engine<impl State>) {
        if self.record.has_cluster {
            return;
        }
        let record = &mut self.record;
        record.has_cluster = true;
        record.has_given_up = self.seed_depth != Some(SEED_DEPTH_MAX);
        record.awaited_seeds = engine.seeds_without_other_node(self.has_member);
        if record.identity.founders.is_empty() {
            record.identity.founders.insert(own_process(engine));
        }
        // Data of an earlier release belongs to a cluster of unknown age.
        if record.earlier_writers.is_empty() {
            self.record.founding =
                Some(Founding { at: engine.time(), founders: [self.as_founder(engine)].into() });
        }
    }

    /// Founds a cluster that refuses all others even while it is empty, and replaces no member.
    pub fn establish(&mut self, engine: &mut Engine<impl State>) {
        self.found(engine);
        self.record.identity.is_established = true;
        self.record.founding = None;
        self.record.awaited_seeds.clear();
        self.refresh(engine);
    }

    pub(super) fn as_founder(&self, engine: &Engine<impl State>) -> Founder {
        Founder { process: own_process(engine), seeds: self.record.seeds, started_at: self.started_at }
    }

    /// Returns the values that a handshake carries. A node without a cluster shows no founders, so that it exchanges introductions.
    pub(super) fn summary(&self) -> IdentitySummary {
        let fingerprint = if self.record.has_cluster { self.get().fingerprint() } else { 0 };
        IdentitySummary { fingerprint, seeds: self.record.seeds }
    }

    /// Returns a number that changes whenever the peers need a new introduction.
    pub(super) fn revision(&self) -> u64 {
        let founder_count = self.record.founding.as_ref().map_or(0, |founding| founding.founders.len());
        let depth = self.seed_depth.map_or(u64::MAX, |depth| chain(self.depth_round, depth.into()));
        chain(chain(u64::from(self.get().fingerprint()), depth), founder_count as u64)
    }

    /// Passes the record to the store. Call this before each save of the store. `is_last` is set for that of a shutdown.
    pub fn save(&mut self, is_last: bool, engine: &mut Engine<Store>) {
        self.refresh(engine);
        let (saved, saved_at, saved_writes) = &self.saved;
        let writes = engine.state().version().writes;
        // An idle node makes no commit for these times.
        let are_times_due =
            is_last || (writes != *saved_writes && engine.time() >= *saved_at + TIMES_SAVE_INTERVAL);
        let has_changed = self.record != *saved || self.members.has_unsaved_change || are_times_due;
        // Data without a record would look like that of an earlier release.
        if has_changed || engine.state().cluster_record().is_empty() {
            let record = self.encode();
            if record != engine.state().cluster_record() {
                engine.set_cluster_record(record);
            }
            self.saved = (self.record.clone(), engine.time(), writes);
            self.members.has_unsaved_change = false;
        }
    }

    pub(super) fn encode(&self) -> Vec<u8> {
        let record = Record { members: self.members.to_saved(), ..self.record.clone() };
        serde_json::to_vec(&record).expect("a record always encodes")
    }
}

/// Returns a hash of the configured seeds besides the node itself, whatever their order and the addresses of their names.
fn seeds_hash(engine: &Engine<impl State>) -> u32 {
    let hashes: BTreeSet<u32> = engine.configured_seeds().iter().map(|seed| text_hash(seed.url())).collect();
    hashes.into_iter().fold(NO_SEEDS, |hash, seed| (chain(hash.into(), seed.into()) as u32).max(NO_SEEDS + 1))
}

fn has_client_data(state: &impl State) -> bool {
    match state.extras() {
        Some(extras) => extras.has_client_data(),
        None => state.version().writes > 0 || !state.writers().is_empty(),
    }
}

pub(super) fn all_writers(state: &impl State) -> Vec<&Writer> {
    state.extras().map_or_else(|| state.writers(), |extras| extras.all_writers())
}

pub(super) fn own_process(engine: &Engine<impl State>) -> Process {
    Process::new(engine.id(), engine.config().address.as_ref(), engine.config().generation)
}

pub(super) fn writer_hash(writer: &Writer) -> u64 {
    part(writer.node.as_str(), &[writer.generation.0])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_of_0_8_0_is_read() {
        let stored = br#"{"identity":{"founders":[{"generation":5,"member":7}],"is_established":true},
            "members":[{"generation":6,"member":8}],"awaited_seeds":["ws://a/gossip"],"is_newcomer":false}"#;
        let record: Record = serde_json::from_slice(stored).expect("a valid record");
        assert!(record.identity.is_established);
        assert_eq!(record.identity.founders.first().map(|founder| founder.member), Some(7));
        assert_eq!(record.members.first().map(|known| (known.member, known.seeds)), Some((8, 0)));
    }
}
