//! What a question tells of what was seen. In a cluster that has run for long
//! most writers have been quiet for long, and everyone has seen the same of them.
//! So a question names those of whom something was seen lately, with hashes of all
//! others in groups. Who finds that a group differs asks in turn, and then its
//! writers are named as well. Peers that do not understand this are told the last
//! life of each node by name, and only past lives in groups.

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

/// Where a question begins that is about all keys, but not about the contents: no place comes before it.
pub(super) const FIRST: &str = "\u{1}";

/// How long a writer is named after something of it was last seen. A guess: by then everyone has seen it, who is not away.
const NAMED_FOR: Duration = Duration::from_secs(60);

/// The questions that may still be answered, oldest first.
#[derive(Debug, Clone, Default)]
pub(super) struct Questions {
    last_number: u32,
    asked: VecDeque<Arc<Asked>>,
}

/// What was told of oneself in a question.
#[derive(Debug)]
pub(super) struct Asked {
    number: u32,
    start: Arc<str>,
    named: Map<u32, Seen>,
    /// How many writers were known then.
    writers: u32,
}

impl Questions {
    pub(super) fn find(&self, number: u32) -> Option<Arc<Asked>> {
        self.asked.iter().find(|asked| asked.number == number).cloned()
    }

    /// May a question still be answered that was asked after this one?
    pub(super) fn has_later(&self, number: u32) -> bool {
        self.asked.iter().any(|asked| asked.number > number)
    }

    /// How many there are.
    #[cfg(test)]
    pub(super) fn len(&self) -> usize {
        self.asked.len()
    }

    /// No answer is taken any more.
    pub(super) fn forget(&mut self) {
        self.asked.clear();
    }

    /// Forgets the oldest.
    fn limit(&mut self, limits: &Limits) {
        let asked_of =
            |asked: &VecDeque<Arc<Asked>>| asked.iter().map(|asked| asked.named.len()).sum::<usize>();
        while self.asked.len() > limits.questions as usize
            || (self.asked.len() > 4 && asked_of(&self.asked) > limits.asked_of as usize)
        {
            self.asked.pop_front();
        }
    }

    /// More was seen of a writer. Where one was not named the answer relies on
    /// what was seen of it then, so such a question must be asked again.
    fn on_seen(&mut self, id: u32) {
        self.asked.retain(|asked| asked.named.contains_key(&id) || id >= asked.writers);
    }
}

impl Asked {
    /// From which place on it asks; empty at the first.
    pub(super) fn start(&self) -> &str {
        if *self.start == *FIRST { "" } else { &self.start }
    }

    /// What someone has seen of a writer of whom it has seen the same as the asker.
    pub(super) fn seen<'a>(&'a self, id: u32, now: &'a Known) -> &'a Seen {
        self.named.get(&id).unwrap_or(if id < self.writers { &now.seen } else { &NOTHING })
    }
}

/// What the one that asks has seen, by the numbers that writers have here.
#[derive(Default)]
pub(super) struct Theirs<'a> {
    /// Of these writers; of all others the same as was seen here.
    pub(super) seen: Map<u32, &'a Seen>,
    /// It has also seen writes of somebody who is unknown here.
    pub(super) is_ahead: bool,
    /// A group of the others differs: the question tells too little.
    pub(super) is_unclear: bool,
    /// Writers by whose names the one that asked would learn enough.
    to_name: Set<u32>,
    /// Those among them whose group differs.
    differing: Set<u32>,
    /// Writers that are named there and unknown here.
    strangers: Vec<&'a Writer>,
}

/// The group of a writer among so many.
fn group(identity: u64, groups: usize) -> usize {
    (identity % groups as u64) as usize
}

impl Store {
    /// What has this store missed? The answer may come late, or never. Where the
    /// peer has asked before, this names all that the two may differ in.
    pub(super) fn ask(&mut self, peer: Option<&Question>) -> Question {
        self.ask_with(peer, false)
    }

    /// The same. It may leave out writers that have been quiet, where the peer understands that.
    pub(super) fn ask_with(&mut self, peer: Option<&Question>, leaves_out: bool) -> Question {
        let is_first = self.repair.cursor.is_empty();
        // What is in doubt has replaced what the peer may still hold, and that is no defect.
        let start = if is_first && self.doubt.is_any() { FIRST.into() } else { self.repair.cursor.clone() };
        let theirs = peer.map(|question| self.theirs(question));
        let past_lives = self.context.iter().filter(|(_, known)| !known.is_last_life).count();
        // In the middle of a repair the last question told enough.
        let before = self.questions.asked.back().filter(|_| !is_first).cloned();
        let is_needed = |id: u32, known: &Known| {
            let differs = |theirs: &Theirs<'_>| {
                let from = peer.map_or("", |question| &question.start);
                let seen = theirs.seen.get(&id);
                // From the middle of a repair it says nothing of the keys before.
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
            let differs = |theirs: &Theirs<'_>| theirs.seen.contains_key(&id) || theirs.to_name.contains(&id);
            known.is_last_life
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
            // A group takes ten bytes, and naming its writers thirty each: so many take least in all.
            0 => (left_out.len() / 4).isqrt().min(self.limits.groups as usize).max(1),
            // What differs in their groups is named here, and must be all of a group here as well.
            theirs => theirs,
        };
        let mut others = vec![0; groups];
        for known in left_out.iter().map(|id| self.context.get(*id)) {
            others[group(known.identity, groups)] ^= known.hash();
        }
        if leaves_out {
            let strangers = theirs.iter().flat_map(|theirs| &theirs.strangers);
            seen.extend(strangers.map(|writer| ((*writer).clone(), NOTHING.clone())));
        }
        left_out.retain(|id| !self.context.get(*id).is_left_out);
        if !left_out.is_empty() {
            self.context.leave_out(&left_out);
        }
        let writers = self.context.len();
        let is_same =
            |asked: &Arc<Asked>| asked.writers == writers && asked.start == start && asked.named == named;
        let questions = &mut self.questions;
        // Who asks the same again takes the same answer, or an answer that is slow would always come too late.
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

    /// What this store is, seen from the one that asks: by what writes each has
    /// seen of the keys that are asked for.
    pub(super) fn compare_with(&self, question: &Question) -> Comparison {
        let theirs = self.theirs(question);
        // A question from the middle of a repair says nothing of the keys before, on either side.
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

    /// Do the contents differ although the same was seen?
    pub(super) fn is_defective(&self, question: &Question, is_same: bool) -> bool {
        let differ = question.start.is_empty() && question.contents != self.contents.0;
        is_same && !self.doubt.is_any() && (question.mends || differ)
    }

    /// What the one that asks has seen, as far as it can be told from its question.
    pub(super) fn theirs<'a>(&self, question: &'a Question) -> Theirs<'a> {
        let mut theirs = Theirs::default();
        let mut others = question.others.clone();
        let count = others.len().max(1);
        others.resize(count, 0);
        let is_whole: Vec<bool> = others.iter().map(|hash| *hash == 0).collect();
        let named = question.seen.iter().map(|(writer, seen)| (writer, self.context.find(writer), seen));
        let lives: Map<(&NodeId, Generation), ()> =
            named.clone().map(|(writer, ..)| ((&writer.node, writer.generation), ())).collect();
        let strange = named.clone().filter(|(_, id, _)| id.is_none());
        theirs.strangers = strange.clone().map(|(writer, ..)| writer).collect();
        theirs.is_ahead = strange.clone().any(|(.., seen)| !seen.is_empty());
        let strange: Set<usize> =
            strange.map(|(writer, ..)| group(Context::identity(writer), count)).collect();
        let mut room = SEEN_MAX;
        let named = named.filter_map(|(_, id, seen)| {
            let id = id?;
            room = room.saturating_sub(self.context.get(id).seen.len_with(seen));
            // Who claims too much to be compared is told everything.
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
                // All that the group lacks there is this one.
                if *rest != 0 && *rest == known.hash() {
                    *rest = 0;
                    unseen.push((id, &NOTHING));
                }
            }
        }
        theirs.seen = named.into_iter().chain(unseen).collect();
        theirs.is_unclear = others.iter().any(|hash| *hash != 0);
        let differs = |known: &Known| others[group(known.identity, count)] != 0;
        let is_to_name = |known: &Known| differs(known) || strange.contains(&group(known.identity, count));
        let ids = |is_one: &dyn Fn(&Known) -> bool| -> Set<u32> {
            self.context.iter().filter(|(_, known)| is_one(known)).map(|(id, _)| id).collect()
        };
        (theirs.to_name, theirs.differing) = (ids(&is_to_name), ids(&differs));
        theirs
    }

    /// Notes that a single write was seen.
    pub(super) fn see(&mut self, dot: Dot) {
        self.record(dot.writer, |seen| seen.add_one(dot.sequence));
    }

    /// Notes that more was seen of a writer.
    pub(super) fn record(&mut self, id: u32, record: impl FnOnce(&mut Seen)) {
        self.unsaved.note_writer(id);
        if self.context.record(id, self.now, record) {
            self.questions.on_seen(id);
        }
        self.shrink_deficit(id);
    }
}
