//! The rules by which a node accepts a peer, and combines their identities.

use super::comparison::{Comparison, Details, Intent, Introduction, Phase, Relation};
use super::founders::{member_hash, text_hash};
use super::founding::{Founder, NO_SEEDS};
use super::known_members::KnownProcess;
use super::own::{OwnIdentity, SEED_DEPTH_MAX, all_writers, writer_hash};
use crate::engine::Engine;
use crate::engine::event::Event;
use crate::id::{Address, Generation, LinkId, NodeId};
use crate::membership::Status;
use crate::state::State;
use crate::time::{Duration, Instant};
use crate::wire::{self, Hello};
use alloc::vec::Vec;

/// Time for which a newcomer expects the data of its adopted cluster, before it may adopt another one.
const NEWCOMER_WAIT: Duration = Duration::from_secs(10);

/// The number of gossip rounds, and of seconds, after which a member that has stopped is no longer listed as alive.
const DETECTION_ROUNDS_MAX: u64 = 30;

/// Maximum number of seeds that an introduction names.
const AWAITED_SEEDS_MAX: usize = 16;

impl OwnIdentity {
    /// Applies the peer's handshake. Members of one cluster normally have equal fingerprints, and need no introductions.
    pub fn on_hello(
        &mut self,
        link: LinkId,
        comparison: &mut Comparison,
        (hello, frame): (&Hello, &[u8]),
        engine: &mut Engine<impl State>,
    ) {
        self.refresh(engine);
        let summary = wire::decode_identity_summary(frame);
        comparison.is_dialled_by_name = hello.to.is_some();
        comparison.peer = hello.address.as_ref().map(|address| KnownProcess {
            seeds: summary.seeds,
            via: engine.seed_leading_to(link, address).map_or(0, |seed| text_hash(seed.url())),
            ..describe(&hello.node, Some(address), hello.generation)
        });
        if comparison.peer_identity.is_none()
            && self.has_cluster()
            && summary.fingerprint == self.get().fingerprint()
        {
            comparison.peer_identity = Some(self.get().clone());
            comparison.sent = Some((self.revision(), None));
        }
    }

    /// Records that the peer has sent a frame.
    pub fn on_frame(&mut self, comparison: &Comparison, now: Instant) {
        let is_member =
            self.has_cluster() && comparison.peer_depth.is_none() && comparison.is_agreed(self.get());
        self.has_member |= is_member;
        if is_member && let Some(peer) = &comparison.peer {
            self.members.on_frame(peer, now);
        }
    }

    /// Forgets a member that has retired. Its last frames can follow the change of its status.
    pub fn on_event(&mut self, event: &Event, engine: &Engine<impl State>) {
        let (Event::Member { id, .. } | Event::LinkDown { peer: Some(id), .. }) = event else { return };
        let Some(retired) = engine.members().member(id).filter(|member| member.has_retired()) else { return };
        // Its predecessors may be listed under other names.
        for member in engine
            .members()
            .iter()
            .filter(|member| member.address == retired.address && member.status.is_inactive())
        {
            self.members.remove(&describe(&member.id, member.address.as_ref(), member.generation));
        }
    }

    /// Returns `true` if the peer lacks this node's latest identity or verdict.
    pub fn has_unsent_change(&self, comparison: &Comparison) -> bool {
        comparison.sent != Some((self.revision(), comparison.verdict))
    }

    /// Returns the introduction to send on a link.
    pub fn introduce(
        &self,
        comparison: &mut Comparison,
        intent: Intent,
        engine: &Engine<impl State>,
        now: Instant,
    ) -> Introduction {
        comparison.sent = Some((self.revision(), comparison.verdict));
        let is_known = comparison.peer.as_ref().is_some_and(|peer| {
            // A node whose seeds lead only to itself can learn of its cluster only from a caller.
            let has_no_other_seed = comparison.peer_depth == Some(SEED_DEPTH_MAX);
            self.members.knows_by_name(peer) || (has_no_other_seed && self.members.knows_by_seed(peer))
        });
        let may_be_new = !comparison.is_agreed(self.get()) || comparison.verdict == Some(true);
        let given_up = self.record.awaited_seeds.iter().filter(|_| self.record.has_given_up);
        let details = Details {
            sent_at: now,
            seed_depth: self.seed_depth,
            has_given_up: self.record.has_given_up,
            awaited_seeds: given_up.take(AWAITED_SEEDS_MAX).cloned().collect(),
            expects_receiver: is_known || intent != Intent::None,
            is_starting: self.started_new && !engine.sync_status().is_ready,
            founding: self.record.founding.clone(),
            members: if may_be_new { self.members.to_saved() } else { Vec::new() },
        };
        Introduction {
            identity: self.get().clone(),
            address: engine.config().address.clone(),
            oldest_writers: self.record.earlier_writers.clone(),
            awaits_receiver: false,
            recognises_receiver: comparison.verdict,
            details: Some(details),
        }
    }

    /// Returns the relation to `peer`, which has sent `theirs`. If they are compatible, call [`adopt`](Self::adopt).
    pub fn judge(
        &mut self,
        (link, intent): (LinkId, Intent),
        comparison: &mut Comparison,
        (peer, theirs): (&NodeId, &Introduction),
        engine: &mut Engine<impl State>,
        now: Instant,
    ) -> Relation {
        let unaccepted_since = comparison.unaccepted_since.take();
        if self.get().overlaps(&theirs.identity) {
            return Relation::Compatible;
        }
        // 0.8.0 records no seeds, so the name suffices.
        let is_expected =
            theirs.details.as_ref().map_or(comparison.is_dialled_by_name, |details| details.expects_receiver);
        let may_join = is_expected || self.record.seeds == NO_SEEDS || engine.is_link_to_seed(link, peer);
        if self.is_newcomer()
            && may_join
            && theirs.identity.is_established
            && now >= self.adopted_at + NEWCOMER_WAIT
        {
            self.revoke_adoption();
        }
        match (self.phase(), theirs.phase(self.phase())) {
            (Phase::NoCluster, Phase::Empty | Phase::Established) if !may_join => {
                comparison.unaccepted_since = unaccepted_since.or(Some(now));
                return Relation::Undecided;
            }
            (Phase::Established, Phase::Established) => {}
            _ => return Relation::Compatible,
        }
        let is_recognised = theirs.recognises_receiver == Some(true)
            || intent == Intent::Merge
            || self.awaits(link, theirs, engine)
            || is_awaited(theirs, engine)
            || self.has_earlier_data_in_common(theirs, engine)
            || self.is_replacement(comparison, theirs, engine, now);
        comparison.verdict = Some(is_recognised);
        match theirs.recognises_receiver {
            _ if is_recognised => Relation::Compatible,
            None => Relation::Undecided,
            Some(_) => {
                engine.on_refused(link, now);
                Relation::Foreign
            }
        }
    }

    /// Returns `true` if the peer is at a seed on which this node has given up, or which has led only to this node.
    fn awaits(&self, link: LinkId, theirs: &Introduction, engine: &Engine<impl State>) -> bool {
        let advertised = theirs.address.iter().filter(|address| !engine.is_own_address(address));
        let mut addresses = advertised.chain(engine.dialled_seed(link));
        addresses.any(|address| self.record.awaited_seeds.iter().any(|seed| seed.url() == address.url()))
    }

    /// Returns `true` if the nodes were in one cluster under a release that did not record it, or not reliably.
    fn has_earlier_data_in_common(&self, theirs: &Introduction, engine: &Engine<impl State>) -> bool {
        let was_contact = theirs.address.as_ref().is_some_and(|address| engine.was_saved_contact(address));
        let mut writers = all_writers(engine.state()).into_iter();
        (self.started_without_record && was_contact)
            || writers.any(|writer| theirs.oldest_writers.contains(&writer_hash(writer)))
    }

    /// Returns `true` if the peer's cluster was recently founded in the place of a silent member of this one.
    fn is_replacement(
        &self,
        comparison: &Comparison,
        theirs: &Introduction,
        engine: &Engine<impl State>,
        now: Instant,
    ) -> bool {
        let Some(founding) = theirs.founding(now).filter(|founding| founding.is_recent(now)) else {
            return false;
        };
        let peer = comparison.peer.unwrap_or_default();
        let mut founders = founding.founders.iter();
        founders.any(|founder| {
            self.members.is_replaced_by(founder, &peer) && !has_living_twin(founder, engine, now)
        })
    }

    /// Combines the identity with that of a compatible peer, and reports a union of two clusters that both have data.
    pub fn adopt(
        &mut self,
        comparison: &Comparison,
        (peer, theirs): (&NodeId, &Introduction),
        engine: &mut Engine<impl State>,
        now: Instant,
    ) {
        let (own, other) = (self.get(), &theirs.identity);
        let is_union = own.is_established && other.is_established && !own.overlaps(other);
        // A member that has restarted empty, and is still starting, has only early writes, like a node that waits for its seeds.
        let is_starting = theirs.details.as_ref().is_some_and(|details| details.is_starting);
        let is_restart = is_starting && comparison.peer.is_some_and(|peer| self.members.knows_by_name(&peer));
        if is_union && !is_restart && !self.has_earlier_data_in_common(theirs, engine) {
            engine.report_union(own.fingerprint() ^ other.fingerprint(), peer);
        }
        if !self.has_cluster()
            && let Some(depth) = comparison.peer_depth
        {
            let greatest = self.peer_depths.entry(peer.clone()).or_default();
            *greatest = depth.max(*greatest);
        }
        self.combine(theirs, engine, now);
        self.on_frame(comparison, now);
    }

    /// Like [`adopt`](Self::adopt), for a node that discards its own data.
    pub fn combine(&mut self, theirs: &Introduction, engine: &mut Engine<impl State>, now: Instant) {
        let own_phase = self.phase();
        let their_phase = theirs.phase(own_phase);
        let founder = self.as_founder(engine);
        let their_founding = theirs.founding(now);
        let record = &mut self.record;
        if own_phase > their_phase {
            // The peer may join another cluster in the meantime, so it must join this one first.
            return self.refresh(engine);
        } else if own_phase < their_phase && !record.identity.overlaps(&theirs.identity) {
            // A union would connect the peer to another cluster that an earlier peer of this node joins concurrently.
            record.identity.clone_from(&theirs.identity);
            record.is_newcomer = theirs.identity.is_established;
            record.has_given_up = false;
            record.awaited_seeds.clear();
            record.founding = their_founding;
            self.adopted_at = now;
        } else {
            if record.identity.founders.is_empty() {
                record.identity.founders.insert(founder.process);
            }
            record.identity.unite(&theirs.identity);
            if own_phase == Phase::NoCluster && their_phase > own_phase {
                // A node that has waited with this one has founded the cluster for both.
                record.has_given_up = theirs.details.as_ref().is_some_and(|details| details.has_given_up);
                if record.has_given_up {
                    record.awaited_seeds = engine.seeds_without_other_node(self.has_member);
                }
                record.founding = their_founding;
                record.founding.iter_mut().for_each(|founding| founding.add(founder));
            } else if theirs.details.is_some() || theirs.identity.is_established {
                let foundings = record.founding.take().zip(their_founding);
                record.founding = foundings.map(|(own, theirs)| own.united(theirs));
            }
        }
        self.record.has_cluster |= their_phase > Phase::NoCluster;
        if self.started_new
            && self.has_cluster()
            && let Some(details) = &theirs.details
        {
            self.inherit_members(details, &founder, engine, now);
        }
        self.refresh(engine);
    }

    /// Records the members that the cluster had before this node joined, which may include earlier processes in its own place.
    fn inherit_members(
        &mut self,
        details: &Details,
        own: &Founder,
        engine: &Engine<impl State>,
        now: Instant,
    ) {
        if details.members.iter().any(|known| known.member == own.process.member) {
            // That place is not silent again while this node has its data.
            let process = describe(engine.id(), engine.config().address.as_ref(), own.process.generation);
            let heard = (own.started_at, Instant::from_micros(u64::MAX));
            self.members.inherit(KnownProcess { seeds: self.record.seeds, heard, ..process }, now);
        }
        for known in &details.members {
            let heard = (details.to_own_time(known.heard.0, now), details.to_own_time(known.heard.1, now));
            self.members.inherit(KnownProcess { heard, ..*known }, now);
        }
    }
}

/// Returns `true` if the peer has given up on a seed that is an active member of this node's cluster.
fn is_awaited(theirs: &Introduction, engine: &Engine<impl State>) -> bool {
    let mut seeds = theirs.details.iter().flat_map(|details| &details.awaited_seeds);
    seeds.any(|seed| Some(seed) != theirs.address.as_ref() && engine.is_member_address(seed))
}

fn describe(node: &NodeId, address: Option<&Address>, generation: Generation) -> KnownProcess {
    let (member, name) = (member_hash(node, address), text_hash(node.as_str()));
    KnownProcess { generation, member, name, ..KnownProcess::default() }
}

/// Returns `true` if a member has had the founder's name and address since before its start, and is still alive. In a large
/// cluster, this node may have had no frame from that member for long.
fn has_living_twin(founder: &Founder, engine: &Engine<impl State>, now: Instant) -> bool {
    let detection_time =
        engine.config().tuning.interval_us.max(Duration::from_secs(1)) * DETECTION_ROUNDS_MAX;
    let mut alive =
        engine.members().iter().filter(|member| member.status == Status::Alive && member.id != *engine.id());
    now >= founder.started_at + detection_time
        && alive.any(|member| {
            member_hash(&member.id, member.address.as_ref()) == founder.process.member
                && member.generation < founder.process.generation
        })
}
