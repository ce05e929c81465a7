//! Rumors: one write, told at once. They come by any way and in any order, and
//! some never come. One that comes before what it replaces waits; repair covers
//! what has waited in vain. (Demers et al., "Epidemic Algorithms for Replicated
//! Database Maintenance", 1987, §1.4.)

use super::context::{SEEN_MAX, WRITERS_MAX};
use super::delta::{Delta, Rumor, Table};
use super::limits::Limits;
use super::place::Place;
use super::write::{Content, Dot, NEVER, Sent, Write};
use super::{Merged, Store};
use crate::id::Writer;
use crate::ordered::Map;
use crate::state::{InvalidDelta, Part, WriteId};
use crate::time::{Duration, Instant};
use alloc::collections::{BTreeMap, VecDeque};
use alloc::string::ToString;
use alloc::sync::Arc;
use alloc::vec::Vec;

/// How long a rumor is remembered. A guess: longer than one is on its way
/// through any cluster.
const HEARD_FOR: Duration = Duration::from_secs(10);

/// Most work that the rumors of one message may make, in steps of some
/// nanoseconds: a tenth of a second. What is beyond it is left to a repair. A
/// guess: a thousand rumors in the middle of a repair of 60,000 pages.
const WORK_MAX: usize = 1 << 26;

/// The rumors of late, without their values, and those that wait.
#[derive(Debug, Clone, Default)]
pub(super) struct Rumors {
    heard: BTreeMap<Dot, Heard>,
    /// The same, oldest first.
    order: VecDeque<(Instant, Dot)>,
    /// Each with the moment at which it began to.
    waiting: Map<Place, Vec<(Instant, Rumor)>>,
    waiting_len: u32,
    /// How much work those of the last message have made.
    work: usize,
}

#[derive(Debug, Clone)]
struct Heard {
    /// Did it come as a rumor? What a repair brought may still come as one, and
    /// is news then to those further on.
    told: bool,
    /// What was written there before, if the rumor was a chain.
    before: Option<Arc<Chain>>,
}

/// What one write replaced, and that one before it, and so on. See [`Rumor::only_whole`].
#[derive(Debug)]
struct Chain {
    passed: Vec<Dot>,
    replaced: Vec<Dot>,
}

impl Rumors {
    /// Notes a write that came as a rumor, or by a repair.
    fn note(&mut self, dot: Dot, heard: Heard, limits: &Limits, now: Instant) {
        if self.heard.insert(dot, heard).is_none() {
            self.order.push_back((now, dot));
        }
        while let Some((at, oldest)) = self.order.front().copied()
            && (now.since(at) > HEARD_FOR || self.order.len() > limits.heard as usize)
        {
            self.order.pop_front();
            self.heard.remove(&oldest);
        }
    }

    pub(super) fn note_repaired(&mut self, dot: Dot, limits: &Limits, now: Instant) {
        if !self.heard.contains_key(&dot) {
            self.note(dot, Heard { told: false, before: None }, limits, now);
        }
    }

    fn note_rumor(&mut self, rumor: &Rumor, limits: &Limits, now: Instant) {
        for dot in &rumor.passed {
            let before = self.heard.get(dot).and_then(|heard| heard.before.clone());
            self.note(*dot, Heard { told: true, before }, limits, now);
        }
        let chain = || Arc::new(Chain { passed: rumor.passed.clone(), replaced: rumor.replaced.clone() });
        let before = (!rumor.only_whole).then(chain);
        for write in &rumor.writes {
            self.note(write.dot, Heard { told: true, before: before.clone() }, limits, now);
        }
    }

    /// Lets a rumor of one write tell of those before it as well. On a busy key
    /// one lost rumor would otherwise hold up all that follow.
    fn tell_again(&self, rumor: &mut Rumor, limits: &Limits) {
        let [last] = rumor.replaced[..] else { return };
        let Some(chain) = self.heard.get(&last).and_then(|heard| heard.before.as_ref()) else { return };
        rumor.passed = core::iter::once(last).chain(chain.passed.iter().copied()).collect();
        rumor.replaced = chain.replaced.clone();
        let most = limits.told_again as usize;
        if let Some(next) = rumor.passed.get(most).copied() {
            rumor.passed.truncate(most);
            rumor.replaced = Vec::from([next]);
        }
    }

    fn wait(&mut self, rumor: Rumor, limits: &Limits, now: Instant) {
        if self.waiting_len < limits.waiting {
            self.waiting_len += 1;
            self.waiting.or_default(rumor.place.clone()).push((now, rumor));
        }
    }

    fn take_waiting(&mut self, place: &Place, now: Instant) -> Vec<Rumor> {
        let mut waiting = self.waiting.remove(place).unwrap_or_default();
        self.waiting_len -= waiting.len() as u32;
        waiting.iter_mut().for_each(|(since, rumor)| rumor.age(now.since(*since)));
        waiting.into_iter().map(|(_, rumor)| rumor).collect()
    }

    /// The places where rumors wait, from `start` on.
    pub(super) fn waiting_from(&self, start: &str) -> Vec<Place> {
        self.waiting.keys().filter(|place| place.as_str() >= start).cloned().collect()
    }
}

impl Store {
    /// Takes in a delta from another node, whenever and however often it comes.
    pub(super) fn merge_delta(
        &mut self,
        mut delta: Delta,
        only: Option<&Writer>,
        now: Instant,
    ) -> Result<Merged, InvalidDelta> {
        delta.check()?;
        self.tell_time(now);
        // That somebody else exists is not taken from him, either. Nothing of a writer who is unknown here can stand here.
        let is_taken =
            |writer: &Writer| only.is_none_or(|only| writer == only) || self.context.find(writer).is_some();
        let taken: Vec<bool> = delta.writers.iter().map(is_taken).collect();
        if taken.contains(&false) {
            delta.retain_writers(|writer| taken.get(writer as usize) != Some(&false));
        }
        let context = &mut *self.context;
        // The others are not named any more.
        let id = |(writer, taken): (&Writer, bool)| if taken { context.id(writer) } else { u32::MAX };
        let ids: Vec<u32> = delta.writers.iter().zip(taken).map(id).collect();
        delta.renumber(&ids)?;
        let context = delta.page.iter().flat_map(|page| &page.context);
        let mut pairs = context.map(|(id, seen, _)| (&self.context.get(*id).seen, seen));
        let runs = pairs.clone().map(|(ours, theirs)| ours.len_with(theirs)).sum::<u64>();
        // What this store has seen must be readable for others, and for itself at its next start.
        if runs > SEEN_MAX || pairs.any(|(ours, theirs)| ours.parts() + theirs.parts() > WRITERS_MAX) {
            return Err(InvalidDelta("what was seen differs from key to key"));
        }
        let only = only.map(|only| self.context.id(only));
        if let Some(only) = only {
            delta.restrict(only);
        }
        let (mut merged, mut news) = (Merged::default(), Vec::new());
        self.rumors.work = 0;
        for rumor in delta.rumors {
            if self.is_news(&rumor) {
                news.push(rumor.clone());
            }
            self.rumors.note_rumor(&rumor, &self.limits, self.now);
            self.apply(rumor, &mut merged);
        }
        if let Some(page) = delta.page {
            self.take(page, only, &mut merged, &mut news);
        }
        news.extend(self.confirm(&mut merged));
        merged.news = self.news(news);
        Ok(merged)
    }

    /// Is it passed on? It is when it first comes as a rumor, whether it can be
    /// applied or not, and also when a repair was faster: others wait for it.
    fn is_news(&self, rumor: &Rumor) -> bool {
        rumor.writes.iter().any(|write| match self.rumors.heard.get(&write.dot) {
            Some(heard) => !heard.told,
            None => !self.context.contains(write.dot, &rumor.place),
        })
    }

    /// Rumors as they travel, if there are any.
    pub(super) fn news(&self, mut rumors: Vec<Rumor>) -> Option<Part<Delta>> {
        let ids = rumors.iter().flat_map(Rumor::dots).map(|dot| self.write_id(dot)).collect();
        let mut table = Table::default();
        for rumor in &mut rumors {
            rumor
                .dots_mut()
                .for_each(|dot| dot.writer = table.number(dot.writer, self.context.writer(dot.writer)));
        }
        let delta = Delta { writers: table.writers, rumors, page: None };
        (!delta.is_empty()).then_some(Part { delta, writes: ids })
    }

    pub(super) fn write_id(&self, dot: Dot) -> WriteId {
        WriteId(self.context.hash_dot(dot))
    }

    /// Makes the rumor of a local write, and remembers it.
    pub(super) fn rumor(&mut self, place: &Place, write: &Write, replaced: &[Dot]) -> Rumor {
        let mut rumor = Rumor {
            place: place.clone(),
            writes: Vec::from([write.sent(self.now)]),
            passed: Vec::new(),
            replaced: replaced.to_vec(),
            only_whole: false,
        };
        self.rumors.tell_again(&mut rumor, &self.limits);
        self.rumors.note_rumor(&rumor, &self.limits, self.now);
        rumor
    }

    /// Applies a rumor and those that waited for it.
    fn apply(&mut self, rumor: Rumor, merged: &mut Merged) {
        let place = rumor.place.clone();
        if self.apply_one(rumor, merged) {
            self.retry(&place, merged);
        }
    }

    /// Applies what waited at a place and need not any more.
    pub(super) fn retry(&mut self, place: &Place, merged: &mut Merged) {
        loop {
            let waiting = self.rumors.take_waiting(place, self.now);
            let applied = waiting.into_iter().filter(|rumor| self.apply_one(rumor.clone(), merged)).count();
            if applied == 0 {
                return;
            }
        }
    }

    /// Applies a rumor, or lets it wait. True if it was applied.
    fn apply_one(&mut self, rumor: Rumor, merged: &mut Merged) -> bool {
        let place = rumor.place.clone();
        if self.doubt.is_open() {
            self.weigh_own(rumor.writes.iter().map(|sent| (&place, sent)), &mut merged.changes);
        }
        let is_seen = |store: &Self, dot: Dot| store.context.contains(dot, &place);
        let is_elsewhere = |store: &Self, dot: Dot| store.standing.get(&dot).is_some_and(|at| place < *at);
        let is_known = rumor.dots().all(|dot| is_seen(self, dot));
        if is_known && !rumor.writes.iter().any(|write| is_elsewhere(self, write.dot)) {
            // A page speaks for its own keys only. The rumor says that these numbers belong to no other.
            for dot in rumor.dots() {
                if self.context.get(dot.writer).seen.parts() > 1 {
                    self.see(dot);
                }
            }
            return false;
        }
        let gaps = rumor.dots().map(|dot| self.context.get(dot.writer).seen.len()).sum::<usize>();
        self.rumors.work += gaps + 8 * (self.entry(&place).len() + rumor.replaced.len());
        if self.rumors.work > WORK_MAX {
            return false;
        }
        if !rumor.replaced.iter().all(|dot| is_seen(self, *dot) || self.doubt.contains(*dot)) {
            self.rumors.wait(rumor, &self.limits, self.now);
            return false;
        }
        if self.doubt.is_end_open() {
            self.weigh_ends(&place, &rumor.writes, &mut merged.changes);
        }
        let is_missed = |write: &&Sent| !is_seen(self, write.dot) || is_elsewhere(self, write.dot);
        let mut missed = rumor.writes.iter().filter(is_missed).cloned().collect::<Vec<Sent>>();
        self.claim(&place, &mut missed, |sent| sent.dot, &mut merged.changes);
        let writes = missed.into_iter().map(|sent| self.receive(&place, sent, merged)).collect();
        merged.changes.extend(self.change(&place, &rumor.gone(), writes));
        rumor.dots().for_each(|dot| self.see(dot));
        self.see_passed();
        true
    }

    /// A write that came in, as it stands here.
    pub(super) fn receive(&mut self, place: &Place, sent: Sent, merged: &mut Merged) -> Write {
        let Sent { dot, stamp, left, content } = sent;
        if !self.clock.observe(stamp, self.unix(self.now)) {
            merged.ahead += 1;
        }
        if let Content::Taken(_) = content
            && place.part() == self.writer().to_string()
        {
            self.unconfirmed.push(place.clone());
        }
        let ends = match left {
            _ if content.is_delete() => self.forgotten_at(&content),
            Some(left) => self.now + left,
            None => NEVER,
        };
        Write { dot, stamp, ends, content }
    }

    /// When a delete of now may be forgotten.
    pub(super) fn forgotten_at(&self, delete: &Content) -> Instant {
        let is_taken = matches!(delete, Content::Taken(_));
        self.now + if is_taken { self.limits.counters_us } else { self.limits.deletes_us }
    }
}
