//! Building and interpreting sync requests, which describe a replica's causal context.
//!
//! In a long-running cluster, most writers are idle and all replicas have seen the same writes from them. A
//! request therefore lists only recently active writers explicitly. It divides the others into buckets, and
//! sends one hash per bucket. If a bucket differs and the receiver cannot work out why, it responds with its
//! own request, which lists the writers of that bucket.
//!
//! For peers that do not support this brief form, a request always lists the latest generation of every node,
//! and hashes only earlier generations.

use super::Store;
use super::context::{Context, Known, NOTHING, SEEN_MAX, Seen};
use super::delta::Question;
use super::limits::Limits;
use super::write::Dot;
use crate::id::{Generation, NodeId, Writer};
use crate::ordered::{Map, Set};
use crate::state::Comparison;
use crate::time::Duration;
use alloc::collections::VecDeque;
use alloc::sync::Arc;
use alloc::vec;
use alloc::vec::Vec;

/// A start position that precedes every entry key. It requests all keys, like an empty start, but disables
/// the comparison of content hashes.
pub(super) const FIRST: &str = "\u{1}";

/// How long a writer is listed explicitly after its context last changed. By then, its writes should have
/// reached all connected replicas.
const NAMED_FOR: Duration = Duration::from_secs(60);

/// The outstanding sync requests, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Questions {
    last_number: u32,
    asked: VecDeque<Arc<Asked>>,
}

/// A record of a sync request. It is needed to interpret the response, which contains only differences.
#[derive(Debug)]
pub(super) struct Asked {
    number: u32,
    start: Arc<str>,
    named: Map<u32, Seen>,
    /// The number of writers that were known when the request was made.
    writers: u32,
}

impl Questions {
    pub(super) fn find(&self, number: u32) -> Option<Arc<Asked>> {
        self.asked.iter().find(|asked| asked.number == number).cloned()
    }

    /// Returns `true` if a request that was made after `number` is outstanding.
    pub(super) fn has_later(&self, number: u32) -> bool {
        self.asked.iter().any(|asked| asked.number > number)
    }

    /// Returns the number of outstanding requests.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.asked.len()
    }

    /// Discards all outstanding requests, so that their responses are ignored.
    pub(super) fn forget(&mut self) {
        self.asked.clear();
    }

    /// Discards the oldest requests until the limits are met.
    fn limit(&mut self, limits: &Limits) {
        let asked_of =
            |asked: &VecDeque<Arc<Asked>>| asked.iter().map(|asked| asked.named.len()).sum::<usize>();
        while self.asked.len() > limits.questions as usize
            || (self.asked.len() > 4 && asked_of(&self.asked) > limits.asked_of as usize)
        {
            self.asked.pop_front();
        }
    }

    /// Discards the requests that covered writer `id` only by a hash, because its context has changed. Their
    /// responses could not be interpreted without the previous context.
    fn on_seen(&mut self, id: u32) {
        self.asked.retain(|asked| asked.named.contains_key(&id) || id >= asked.writers);
    }
}

impl Asked {
    /// Returns the entry key at which the request starts, or an empty string for the start of the store.
    pub(super) fn start(&self) -> &str {
        if *self.start == *FIRST { "" } else { &self.start }
    }

    /// Returns the context for writer `id` at the time of the request. The responder has the same context for
    /// every writer that its response omits.
    pub(super) fn seen<'a>(&'a self, id: u32, now: &'a Known) -> &'a Seen {
        self.named.get(&id).unwrap_or(if id < self.writers { &now.seen } else { &NOTHING })
    }
}

/// The requester's context, reconstructed from its request and indexed by local writer ID.
#[derive(Default)]
pub(super) struct RequesterContext<'a> {
    /// The requester's context for these writers. For all other writers, it is assumed to equal the local
    /// context.
    pub(super) seen: Map<u32, &'a Seen>,
    /// Whether the requester has seen writes from a writer that is unknown here.
    pub(super) is_ahead: bool,
    /// Whether a bucket hash differs for an unknown reason, which makes the request ambiguous.
    pub(super) is_unclear: bool,
    /// The writers in buckets that differ, or that contain a listed writer that is unknown here.
    to_name: Set<u32>,
    /// The writers in buckets that differ.
    differing: Set<u32>,
    /// Writers that the request lists and that are unknown here.
    unknown_writers: Vec<&'a Writer>,
}

/// Returns the bucket of a writer, given the number of buckets.
fn group(identity: u64, groups: usize) -> usize {
    (identity % groups as u64) as usize
}

impl Store {
    /// Creates a sync request and records it as outstanding. The response may be delayed or lost.
    ///
    /// If `peer` is the peer's own request, the result lists every writer for which the two stores may
    /// differ.
    pub(super) fn request(&mut self, peer: Option<&Question>) -> Question {
        self.request_with(peer, false)
    }

    /// Like `request`, but omits idle writers if `leaves_out` is set. The peer must support the brief form.
    pub(super) fn request_with(&mut self, peer: Option<&Question>, leaves_out: bool) -> Question {
        let is_first = self.repair.cursor.is_empty();
        // Unconfirmed writes make the contents differ from what the context implies. The peer must not treat
        // that as corruption.
        let start = if is_first && self.doubt.is_any() { FIRST.into() } else { self.repair.cursor.clone() };
        let theirs = peer.map(|question| self.theirs(question));
        let past_lives = self.context.iter().filter(|(_, known)| !known.is_last_generation).count();
        // During a repair, keep listing the writers that the previous request listed.
        let before = self.questions.asked.back().filter(|_| !is_first).cloned();
        let is_needed = |id: u32, known: &Known| {
            let differs = |theirs: &RequesterContext<'_>| {
                let from = peer.map_or("", |question| &question.start);
                let seen = theirs.seen.get(&id);
                // A request from the middle of a repair does not cover earlier keys, so assume that its
                // writers differ.
                let is_other = |seen: &&Seen| !from.is_empty() || !known.seen.is_same(seen, from);
                theirs.differing.contains(&id) || seen.is_some_and(is_other)
            };
            let is_new = !known.seen.is_empty() && self.now.since(known.seen_at) < NAMED_FOR;
            is_new
                || theirs.as_ref().is_some_and(differs)
                || before.as_ref().is_some_and(|before| before.named.contains_key(&id))
        };
        let is_named = |id: u32, known: &Known| {
            if leaves_out {
                return is_needed(id, known);
            }
            let differs =
                |theirs: &RequesterContext<'_>| theirs.seen.contains_key(&id) || theirs.to_name.contains(&id);
            known.is_last_generation
                || past_lives <= self.limits.named as usize
                || theirs.as_ref().is_some_and(differs)
                || before.as_ref().is_some_and(|before| before.named.contains_key(&id))
        };
        let (mut named, mut seen, mut left_out) = (Map::new(), Vec::new(), Vec::new());
        for (id, known) in self.context.iter() {
            if is_named(id, known) {
                let between = known.seen.between(&start, None);
                seen.push((known.writer.clone(), between.clone()));
                named.insert(id, between);
            } else {
                left_out.push(id);
            }
        }
        let groups = match peer.map_or(0, |question| question.others.len()) {
            _ if left_out.is_empty() => 0,
            _ if !leaves_out => self.limits.groups as usize,
            // A bucket hash adds about 10 bytes to every request, and a bucket that differs costs about 30
            // bytes per writer. A square root balances the two.
            0 => (left_out.len() / 4).isqrt().min(self.limits.groups as usize).max(1),
            // Use the peer's number of buckets, so that a differing bucket contains the same writers on both
            // sides.
            theirs => theirs,
        };
        let mut others = vec![0; groups];
        for known in left_out.iter().map(|id| self.context.get(*id)) {
            others[group(known.identity, groups)] ^= known.hash();
        }
        if leaves_out {
            let unknown_writers = theirs.iter().flat_map(|theirs| &theirs.unknown_writers);
            seen.extend(unknown_writers.map(|writer| ((*writer).clone(), NOTHING.clone())));
        }
        left_out.retain(|id| !self.context.get(*id).is_left_out);
        if !left_out.is_empty() {
            self.context.leave_out(&left_out);
        }
        let writers = self.context.len();
        let is_same =
            |asked: &Arc<Asked>| asked.writers == writers && asked.start == start && asked.named == named;
        let questions = &mut self.questions;
        // An identical request reuses its number. Otherwise new requests could evict it before a slow
        // response arrives.
        let asked_before = questions.asked.iter().position(is_same).and_then(|at| questions.asked.remove(at));
        let asked = asked_before.unwrap_or_else(|| {
            questions.last_number = questions.last_number.wrapping_add(1);
            Arc::new(Asked { number: questions.last_number, start: start.clone(), named, writers })
        });
        let number = asked.number;
        questions.asked.push_back(asked);
        questions.limit(&self.limits);
        Question {
            asker: self.writer().clone(),
            number,
            start,
            seen,
            others,
            contents: self.contents.0,
            mends: self.repair.mends,
            leaves_out,
        }
    }

    /// Returns the causal order of this store relative to the sender of `question`.
    pub(super) fn compare_with(&self, question: &Question) -> Comparison {
        let theirs = self.theirs(question);
        // A request from the middle of a repair does not cover earlier keys, so either side may have writes
        // that the other is missing.
        let is_part = theirs.is_unclear || !question.start.is_empty();
        let mut is_older = is_part || theirs.is_ahead;
        let mut is_newer = is_part;
        for (id, seen) in &theirs.seen {
            let ours = &self.context.get(*id).seen;
            is_newer |= !ours.without(seen, &question.start).is_empty();
            is_older |= !seen.without(ours, &question.start).is_empty();
        }
        if self.is_defective(question, !is_newer && !is_older) {
            return Comparison::Conflict;
        }
        Comparison::of(!is_older, !is_newer)
    }

    /// Returns `true` if the contexts are equal (`is_same`) but the contents differ, which indicates
    /// corruption.
    pub(super) fn is_defective(&self, question: &Question, is_same: bool) -> bool {
        let differ = question.start.is_empty() && question.contents != self.contents.0;
        is_same && !self.doubt.is_any() && (question.mends || differ)
    }

    /// Reconstructs the requester's context from `question`, as far as the bucket hashes allow.
    pub(super) fn theirs<'a>(&self, question: &'a Question) -> RequesterContext<'a> {
        let mut theirs = RequesterContext::default();
        let mut others = question.others.clone();
        let count = others.len().max(1);
        others.resize(count, 0);
        let is_whole: Vec<bool> = others.iter().map(|hash| *hash == 0).collect();
        let named = question.seen.iter().map(|(writer, seen)| (writer, self.context.find(writer), seen));
        let lives: Map<(&NodeId, Generation), ()> =
            named.clone().map(|(writer, ..)| ((&writer.node, writer.generation), ())).collect();
        let unknown = named.clone().filter(|(_, id, _)| id.is_none());
        theirs.unknown_writers = unknown.clone().map(|(writer, ..)| writer).collect();
        theirs.is_ahead = unknown.clone().any(|(.., seen)| !seen.is_empty());
        let unknown: Set<usize> =
            unknown.map(|(writer, ..)| group(Context::identity(writer), count)).collect();
        let mut room = SEEN_MAX;
        let named = named.filter_map(|(_, id, seen)| {
            let id = id?;
            room = room.saturating_sub(self.context.get(id).seen.len_with(seen));
            // If the contexts are too large to compare, assume that the requester has seen nothing from this
            // writer.
            Some((id, if room == 0 { &NOTHING } else { seen }))
        });
        let named: Map<u32, &Seen> = named.collect();
        let mut unseen: Vec<(u32, &Seen)> = Vec::new();
        for (id, known) in self.context.iter() {
            if known.seen.is_empty() && !self.doubt.is_open() {
                continue;
            }
            if named.contains_key(&id) {
                continue;
            }
            let Writer { node, generation } = &known.writer;
            let is_later = lives.range((node, *generation)..=(node, Generation(u64::MAX))).next().is_none();
            let group = group(known.identity, count);
            if (is_later && !question.leaves_out) || is_whole[group] {
                unseen.push((id, &NOTHING));
            } else {
                others[group] ^= known.hash();
            }
        }
        if others.iter().any(|hash| *hash != 0) {
            for (id, known) in self.context.iter().filter(|(id, _)| !named.contains_key(id)) {
                let rest = &mut others[group(known.identity, count)];
                // The difference equals this writer's hash, so this is the only writer of the bucket that the
                // requester is missing.
                if *rest != 0 && *rest == known.hash() {
                    *rest = 0;
                    unseen.push((id, &NOTHING));
                }
            }
        }
        theirs.seen = named.into_iter().chain(unseen).collect();
        theirs.is_unclear = others.iter().any(|hash| *hash != 0);
        let differs = |known: &Known| others[group(known.identity, count)] != 0;
        let is_to_name = |known: &Known| differs(known) || unknown.contains(&group(known.identity, count));
        let ids = |is_one: &dyn Fn(&Known) -> bool| -> Set<u32> {
            self.context.iter().filter(|(_, known)| is_one(known)).map(|(id, _)| id).collect()
        };
        (theirs.to_name, theirs.differing) = (ids(&is_to_name), ids(&differs));
        theirs
    }

    /// Adds one write to the context.
    pub(super) fn see(&mut self, dot: Dot) {
        self.record(dot.writer, |seen| seen.add_one(dot.sequence));
    }

    /// Updates the context of a writer, and discards the outstanding requests that the update invalidates.
    pub(super) fn record(&mut self, id: u32, record: impl FnOnce(&mut Seen)) {
        self.unsaved.note_writer(id);
        if self.context.record(id, self.now, record) {
            self.questions.on_seen(id);
        }
        self.shrink_deficit(id);
    }
}
