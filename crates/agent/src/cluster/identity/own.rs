//! This node's identity, and the evidence by which it recognises a part of its cluster that has another one.

use super::comparison::Introduction;
use super::founders::{Identity, Process, member_hash};
use crate::keys::reserved::is_reserved;
use rumormill_core::hash::part;
use rumormill_core::{Address, Engine, LinkId, Member, NodeId, Store, Writer};
use serde::{Deserialize, Serialize};
use std::io;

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
pub(crate) struct OwnIdentity {
    record: Record,
    /// The record that the store contains.
    saved: Record,
    /// Whether the node started without a record. If it has data or saved contacts, a release before 0.8.0 wrote them.
    started_without_record: bool,
}

/// Fails if a store's cluster record is neither empty nor valid. Without its identity, a node would accept any cluster.
pub(crate) fn check_stored_identity(record: &[u8]) -> io::Result<()> {
    if record.is_empty() {
        return Ok(());
    }
    match serde_json::from_slice::<Record>(record) {
        Ok(_) => Ok(()),
        Err(error) => Err(io::Error::other(format!(
            "failed to read the identity of the cluster: {error}; run the version that wrote the data, or move the data away so \
             that the node fetches its state from its peers"
        ))),
    }
}

impl OwnIdentity {
    /// Loads the identity of a store that has passed [`check_stored_identity`].
    pub(crate) fn load(engine: &mut Engine<Store>) -> Self {
        let stored: Option<Record> = serde_json::from_slice(engine.state().cluster_record()).ok();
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

    pub(crate) fn get(&self) -> &Identity {
        &self.record.identity
    }

    pub(crate) fn is_newcomer(&self) -> bool {
        self.record.is_newcomer
    }

    /// Lets a node that has received no data of its adopted cluster adopt another one.
    pub(crate) fn revoke_adoption(&mut self) {
        if self.record.is_newcomer {
            self.record.is_newcomer = false;
            self.record.identity.is_established = false;
        }
    }

    /// Applies the changes of the store and of the seeds.
    pub(crate) fn refresh(&mut self, engine: &mut Engine<Store>) {
        if !self.get().is_established && !self.may_find_cluster(engine) && has_client_data(engine.state()) {
            self.establish(engine);
        }
        if self.record.is_newcomer {
            let store = engine.state();
            self.record.is_newcomer = store.seen_writers().all(|writer| writer == store.writer());
        }
        if !self.record.awaited_seeds.is_empty() {
            let unanswered = engine.unanswered_seeds();
            self.record.awaited_seeds.retain(|seed| unanswered.contains(seed));
        }
        engine.set_cluster_fingerprint(self.get().fingerprint());
    }

    /// Declares that the seeds which have not responded have no other cluster. They are still accepted if they return.
    pub(crate) fn give_up_on_seeds(&mut self, engine: &Engine<Store>) {
        if !self.get().is_established {
            self.record.awaited_seeds = engine.unanswered_seeds();
        }
    }

    /// Returns `true` if this node's writes may be meant for the cluster of a seed.
    fn may_find_cluster(&self, engine: &Engine<Store>) -> bool {
        let awaited = &self.record.awaited_seeds;
        let has_given_up = !awaited.is_empty() && engine.unanswered_seeds() == *awaited;
        !has_given_up && engine.may_find_cluster_at_seeds()
    }

    /// Passes the record to the store. Call this before each save of the store.
    pub(crate) fn save(&mut self, engine: &mut Engine<Store>) {
        self.refresh(engine);
        // Data without a record would look like that of an earlier release.
        let lacks_record = engine.state().cluster_record().is_empty() && !engine.state().is_empty();
        if lacks_record || self.record != self.saved {
            engine.set_cluster_record(serde_json::to_vec(&self.record).expect("a record always encodes"));
            self.saved.clone_from(&self.record);
        }
    }

    pub(crate) fn on_member(&mut self, id: &NodeId, engine: &Engine<Store>) {
        if let Some(process) = engine.members().member(id).and_then(|member| peer_process(member, engine)) {
            self.remember(process);
        }
    }

    pub(crate) fn introduction(
        &self,
        link: LinkId,
        recognises_receiver: Option<bool>,
        engine: &Engine<Store>,
    ) -> Introduction {
        let mut writers: Vec<&Writer> = engine.state().seen_writers().collect();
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
    pub(crate) fn recognises(
        &self,
        link: LinkId,
        peer: &NodeId,
        theirs: &Introduction,
        engine: &Engine<Store>,
    ) -> bool {
        // The nodes of a cluster that an earlier release has formed establish their identities separately.
        let shares_writes =
            engine.state().seen_writers().any(|writer| theirs.oldest_writers.contains(&writer_hash(writer)));
        let mut addresses = theirs.address.iter().chain(engine.dialled_seed(link));
        let is_expected = addresses.any(|address| {
            self.record.awaited_seeds.contains(address)
                || (self.started_without_record && engine.was_saved_contact(address))
        });
        shares_writes || is_expected || self.knows_founder(peer, theirs, engine)
    }

    /// Combines the identity with that of an accepted peer.
    pub(crate) fn adopt(&mut self, introduction: &Introduction, engine: &mut Engine<Store>) {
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

    pub(crate) fn establish(&mut self, engine: &Engine<Store>) {
        let identity = &mut self.record.identity;
        if identity.founders.is_empty() {
            identity.founders.insert(own_process(engine));
        }
        identity.is_established = true;
    }

    /// Returns `true` if a member of this cluster has founded the peer's, as one does that restarts without data or seeds.
    fn knows_founder(&self, peer: &NodeId, theirs: &Introduction, engine: &Engine<Store>) -> bool {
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

/// Returns `true` if the store has a key that a client has written.
fn has_client_data(store: &Store) -> bool {
    store.iter().any(|entry| !is_reserved(entry.key.as_str()))
}

fn own_process(engine: &Engine<Store>) -> Process {
    Process::new(engine.id(), engine.config().address.as_ref(), engine.config().generation)
}

/// Returns `None` for this node, and for a member without an address, whose name alone proves nothing.
fn peer_process(member: &Member, engine: &Engine<Store>) -> Option<Process> {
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
    fn unreadable_identity_is_an_error_and_not_an_absent_one() {
        assert!(check_stored_identity(b"").is_ok());
        let error = check_stored_identity(br#"{"identity": "of a later version"}"#).unwrap_err();
        assert!(error.to_string().starts_with("failed to read the identity of the cluster"), "{error}");
    }

    #[test]
    fn record_of_0_8_0_is_read() {
        let stored = br#"{"identity":{"founders":[{"generation":5,"member":7}],"is_established":true},
            "members":[{"generation":6,"member":8}],"awaited_seeds":["ws://a/gossip"],"is_newcomer":false}"#;
        let record: Record = serde_json::from_slice(stored).expect("a valid record");
        assert!(record.identity.is_established);
        assert_eq!(record.identity.founders.first().map(|founder| founder.member), Some(7));
    }
}
