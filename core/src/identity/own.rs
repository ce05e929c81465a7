//! This node's identity, and the evidence by which it recognises a part of its cluster that has another one.

use super::comparison::Introduction;
use super::founders::{Identity, Process, member_hash};
use crate::engine::Engine;
use crate::hash::part;
use crate::id::{Address, LinkId, NodeId, Writer};
use crate::membership::Member;
use crate::state::State;
use crate::store::Store;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Maximum number of remembered members. Every commit writes the list.
const MEMBERS_MAX: usize = 64;

/// Number of a store's oldest writers that an introduction names. With several, a peer that has missed one still has another.
const INTRODUCED_WRITERS: usize = 8;

/// The JSON is part of the data directory.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Record {
    identity: Identity,
    /// The earliest known process of other members, including removed ones, in the order of their discovery.
    members: Vec<Process>,
    /// The seeds for which the node was still waiting when its peers established their common identity, or an operator
    /// ended the wait.
    awaited_seeds: Vec<Address>,
    /// Whether the node has adopted an established identity, and has received none of its data yet.
    is_newcomer: bool,
}

#[derive(Debug, Default)]
pub struct OwnIdentity {
    record: Record,
    /// The record that the store contains.
    saved: Record,
    /// Whether the node started without a record. If it has data or saved contacts, a release before 0.8.0 wrote them.
    started_without_record: bool,
}

impl OwnIdentity {
    /// Fails if `record` is not the result of [`encode`](Self::encode).
    pub fn check_record(record: &[u8]) -> serde_json::Result<()> {
        serde_json::from_slice::<Record>(record).map(drop)
    }

    /// Loads a record that is empty, or has passed [`check_record`](Self::check_record).
    pub fn load(record: &[u8], engine: &mut Engine<impl State>) -> Self {
        let stored: Option<Record> = serde_json::from_slice(record).ok();
        let started_without_record = stored.is_none();
        let saved = stored.unwrap_or_default();
        let mut own = Self { record: saved.clone(), saved, started_without_record };
        own.revoke_adoption();
        // Releases before 0.8.0 did not wait for a seed, so their data always belongs to a cluster.
        if started_without_record && has_client_data(engine.state()) {
            own.establish(engine);
        }
        own.refresh(engine);
        own
    }

    pub fn get(&self) -> &Identity {
        &self.record.identity
    }

    pub fn is_newcomer(&self) -> bool {
        self.record.is_newcomer
    }

    /// Lets a node that has received no data of its adopted cluster adopt another one.
    pub fn revoke_adoption(&mut self) {
        if self.record.is_newcomer {
            self.record.is_newcomer = false;
            self.record.identity.is_established = false;
        }
    }

    /// Applies the changes of the store and of the seeds.
    pub fn refresh(&mut self, engine: &mut Engine<impl State>) {
        if !self.get().is_established && !self.may_find_cluster(engine) && has_client_data(engine.state()) {
            self.establish(engine);
        }
        if self.record.is_newcomer {
            self.record.is_newcomer = has_only_own_writes(engine);
        }
        if !self.record.awaited_seeds.is_empty() {
            let unanswered = engine.unanswered_seeds();
            self.record.awaited_seeds.retain(|seed| unanswered.contains(seed));
        }
        engine.set_cluster_fingerprint(self.get().fingerprint());
    }

    /// Declares that the seeds which have not responded have no other cluster. They are still accepted if they return.
    pub fn give_up_on_seeds(&mut self, engine: &Engine<impl State>) {
        if !self.get().is_established {
            self.record.awaited_seeds = engine.unanswered_seeds();
        }
    }

    /// Returns `true` if this node's writes may be meant for the cluster of a seed.
    fn may_find_cluster(&self, engine: &Engine<impl State>) -> bool {
        let awaited = &self.record.awaited_seeds;
        let has_given_up = !awaited.is_empty() && engine.unanswered_seeds() == *awaited;
        !has_given_up && engine.may_find_cluster_at_seeds()
    }

    /// Passes the record to the store. Call this before each save of the store.
    pub fn save(&mut self, engine: &mut Engine<Store>) {
        self.refresh(engine);
        // Data without a record would look like that of an earlier release.
        let lacks_record = engine.state().cluster_record().is_empty() && !engine.state().is_empty();
        if lacks_record || self.record != self.saved {
            engine.set_cluster_record(self.encode());
            self.saved.clone_from(&self.record);
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(&self.record).expect("a record always encodes")
    }

    pub fn on_member(&mut self, id: &NodeId, engine: &Engine<impl State>) {
        if let Some(process) = engine.members().member(id).and_then(|member| peer_process(member, engine)) {
            self.remember(process);
        }
    }

    pub fn introduction(
        &self,
        link: LinkId,
        recognises_receiver: Option<bool>,
        engine: &Engine<impl State>,
    ) -> Introduction {
        let mut writers = all_writers(engine.state());
        writers.sort_by_key(|writer| writer.generation);
        Introduction {
            identity: self.get().clone(),
            address: engine.config().address.clone(),
            oldest_writers: writers.into_iter().take(INTRODUCED_WRITERS).map(writer_hash).collect(),
            awaits_receiver: engine
                .dialled_seed(link)
                .is_some_and(|seed| self.record.awaited_seeds.contains(seed)),
            recognises_receiver,
        }
    }

    /// Returns `true` if the peer on `link` belongs to this node's cluster, although the two have no founder in common.
    pub fn recognises(
        &self,
        link: LinkId,
        peer: &NodeId,
        theirs: &Introduction,
        engine: &Engine<impl State>,
    ) -> bool {
        // The nodes of a cluster that an earlier release has formed establish their identities separately.
        let shares_writes = all_writers(engine.state())
            .into_iter()
            .any(|writer| theirs.oldest_writers.contains(&writer_hash(writer)));
        let mut addresses = theirs.address.iter().chain(engine.dialled_seed(link));
        let is_expected = addresses.any(|address| {
            self.record.awaited_seeds.contains(address)
                || (self.started_without_record && engine.was_saved_contact(address))
        });
        shares_writes || is_expected || self.knows_founder(peer, theirs, engine)
    }

    /// Combines the identity with that of an accepted peer.
    pub fn adopt(&mut self, introduction: &Introduction, engine: &mut Engine<impl State>) {
        let theirs = &introduction.identity;
        let Record { identity, awaited_seeds, is_newcomer, .. } = &mut self.record;
        let is_own_cluster = identity.overlaps(theirs) || introduction.awaits_receiver;
        match (identity.is_established, theirs.is_established) {
            // The peer may adopt another cluster's identity in the meantime, so it must adopt this one first.
            (true, false) => {}
            (true, true) => identity.unite(theirs),
            (false, true) if is_own_cluster => {
                // The peer may have only this node as its seed, and so does not know that the cluster is incomplete.
                *awaited_seeds = engine.unanswered_seeds();
                identity.unite(theirs);
            }
            // A union would connect the peer to another cluster that an earlier peer of this node joins concurrently.
            (false, true) => {
                identity.clone_from(theirs);
                *is_newcomer = true;
            }
            (false, false) => {
                if identity.founders.is_empty() {
                    identity.founders.insert(own_process(engine));
                }
                identity.unite(theirs);
            }
        }
        // The link may fail before the member list arrives.
        if self.get().overlaps(theirs) {
            let own = own_process(engine);
            for founder in theirs.founders.iter().filter(|founder| founder.member != own.member) {
                self.remember(*founder);
            }
        }
        self.refresh(engine);
    }

    /// Remembers a member, unless it is known already.
    fn remember(&mut self, process: Process) {
        let Record { identity, members, .. } = &mut self.record;
        if members.iter().any(|known| known.member == process.member) {
            return;
        }
        members.push(process);
        if members.len() > MEMBERS_MAX {
            // A founder is the most likely node to have no seed.
            let is_founder =
                |known: &Process| identity.founders.iter().any(|founder| founder.member == known.member);
            let evicted = members.iter().position(|known| !is_founder(known));
            members.remove(evicted.unwrap_or(0));
        }
    }

    pub fn establish(&mut self, engine: &Engine<impl State>) {
        let identity = &mut self.record.identity;
        if identity.founders.is_empty() {
            identity.founders.insert(own_process(engine));
        }
        identity.is_established = true;
    }

    /// Returns `true` if a member of this cluster has founded the peer's, as one does that restarts without data or seeds.
    fn knows_founder(&self, peer: &NodeId, theirs: &Introduction, engine: &Engine<impl State>) -> bool {
        let peer_hash = member_hash(peer, theirs.address.as_ref());
        let listed = engine.members().iter().filter_map(|member| peer_process(member, engine));
        let mut known = listed.chain(self.record.members.iter().copied());
        known.any(|known| {
            // A founder that became a member only later has moved here from the other cluster, unless it is still there.
            // In that case its clock was set back.
            theirs.identity.founders.iter().any(|founder| {
                founder.member == known.member
                    && (founder.generation >= known.generation || founder.member == peer_hash)
            })
        })
    }
}

fn has_client_data(state: &impl State) -> bool {
    state.extras().map_or_else(|| !state.writers().is_empty(), |extras| extras.has_client_data())
}

fn all_writers(state: &impl State) -> Vec<&Writer> {
    state.extras().map_or_else(|| state.writers(), |extras| extras.all_writers())
}

fn has_only_own_writes(engine: &Engine<impl State>) -> bool {
    match engine.state().extras() {
        Some(extras) => extras.has_only_own_writes(),
        None => engine.state().writers().iter().all(|writer| writer.node == *engine.id()),
    }
}

fn own_process(engine: &Engine<impl State>) -> Process {
    Process::new(engine.id(), engine.config().address.as_ref(), engine.config().generation)
}

/// Returns `None` for this node, and for a member without an address, whose name alone proves nothing.
fn peer_process(member: &Member, engine: &Engine<impl State>) -> Option<Process> {
    let address = member.address.as_ref().filter(|_| member.id != *engine.id())?;
    Some(Process::new(&member.id, Some(address), member.generation))
}

fn writer_hash(writer: &Writer) -> u64 {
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
    }
}
