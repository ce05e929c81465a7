//! What travels between stores. A [`Rumor`] tells of one write at once, a
//! [`Question`] tells what was seen, and a [`Page`] answers with what was missed.
//! A delta holds rumors or a page, and a table of the writers that its dots name
//! by their place in the table. What is done with all this is not known here.

use super::context::{Seen, WRITERS_MAX};
use super::place::Place;
use super::runs::{Runs, SEQUENCE_MAX};
use super::write::{Content, Dot, Sent, sorted};
use crate::base::record;
use crate::id::Writer;
use crate::ordered::Map;
use crate::state::InvalidDelta;
use crate::time::Duration;
use alloc::sync::Arc;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Most writes that the rumors of a delta may tell of. The engine sends a
/// thousand at one time and leaves more to a repair; each is taken in by itself.
const TOLD_MAX: usize = record::LIST_MAX;

/// Most writes on one page, where a place without any counts as one. Where much was seen
/// pages are large, so this is far above what is looked at for one.
pub(super) const ENTRIES_MAX: usize = 32_768;

/// A piece of a store that merges into another.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Delta {
    /// All writers that are named below.
    #[serde(deserialize_with = "record::bounded::<WRITERS_MAX, _, _>")]
    pub(super) writers: Vec<Writer>,
    /// Single writes.
    #[serde(serialize_with = "record::list::serialize", deserialize_with = "read::rumors")]
    pub(super) rumors: Vec<Rumor>,
    /// An answer to a question.
    pub(super) page: Option<Page>,
}

/// What one write did to a place, or some that became one on the way.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Rumor {
    /// Where.
    pub(super) place: Place,
    /// The writes that none of these has replaced.
    #[serde(with = "record::list")]
    pub(super) writes: Vec<Sent>,
    /// Those that one of these has replaced. Who lacks them need not wait for them.
    pub(super) passed: Vec<Dot>,
    /// Older writes whose place they took.
    pub(super) replaced: Vec<Dot>,
    /// Can it be told only as a whole? If not, it is one write that replaced just the
    /// first of `passed`, which replaced just the next, and so on.
    pub(super) only_whole: bool,
}

/// What did I miss of the keys from `start` on?
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Question {
    /// Who asks: an answer to an earlier life of a node must not be taken.
    pub(super) asker: Writer,
    /// Which of its questions this is.
    pub(super) number: u32,
    /// From which place on; empty for the first.
    pub(super) start: Arc<str>,
    /// What the asker has seen of these keys, by writer.
    #[serde(deserialize_with = "read::seen")]
    pub(super) seen: Vec<(Writer, Seen)>,
    /// Hashes of what it has seen of all others, in groups; 0 if a group has
    /// none. Nothing if there are none at all.
    #[serde(deserialize_with = "record::bounded::<{ record::LIST_MAX }, _, _>")]
    pub(super) others: Vec<u64>,
    /// The hash of the asker's contents.
    pub(super) contents: u64,
    /// Is this about such a difference as [`Page::mends`] tells of?
    pub(super) mends: bool,
    /// Are any writers among the others? Otherwise only past lives are, and of a later one that is not named nothing was
    /// seen.
    #[serde(default)]
    pub(super) leaves_out: bool,
}

/// An answer to a question, or the first part of it.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Page {
    /// Who asked.
    pub(super) asker: Writer,
    /// Which of its questions is answered.
    pub(super) number: u32,
    /// Up to which place it goes; to the last one, if none.
    pub(super) end: Option<Arc<str>>,
    /// Was what stands at `end` left out because it is too large for any page?
    pub(super) skips: bool,
    /// Both have seen the same, and yet their contents differ: a defect, of ours
    /// or of a memory chip. Then `others` has all that stands, and who holds more
    /// writes it again.
    pub(super) mends: bool,
    /// How many values the sender has.
    pub(super) len: u64,
    /// Of whom the sender has seen something else than the asker: what it has
    /// seen of these keys, and the last delete that it may have forgotten.
    #[serde(deserialize_with = "read::context")]
    pub(super) context: Vec<(u32, Seen, u32)>,
    /// The places where the asker lacks something.
    #[serde(deserialize_with = "read::entries")]
    pub(super) entries: Vec<(Place, Vec<PageWrite>)>,
    /// Everything that stands under these keys and is not listed above; set
    /// where the asker may have missed a delete that the sender has forgotten.
    #[serde(deserialize_with = "read::others")]
    pub(super) others: Option<Vec<(u32, Runs)>>,
    /// Does the sender itself wait to hear when its values end? Then it has only its clock for that.
    #[serde(default)]
    pub(super) doubts_ends: bool,
}

/// A write on a page.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) enum PageWrite {
    /// One that the asker lacks.
    Missed(#[serde(with = "record::one")] Sent),
    /// One that it has seen.
    Known(Dot),
}

/// Lists as they come: bounded by all that is in them.
pub(super) mod read {
    use super::{
        ENTRIES_MAX, PageWrite, Place, Rumor, Runs, Seen, TOLD_MAX, Vec, WRITERS_MAX, Writer, record,
    };
    use serde::{Deserialize, Deserializer};

    pub(super) fn rumors<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Rumor>, D::Error> {
        record::list::deserialize_upto(d, TOLD_MAX, |rumor: &Rumor| rumor.dots().count())
    }

    pub(in crate::store) fn seen<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<(Writer, Seen)>, D::Error> {
        record::upto(d, WRITERS_MAX, |(_, seen): &(Writer, Seen)| seen.parts())
    }

    pub(super) fn context<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<(u32, Seen, u32)>, D::Error> {
        record::upto(d, WRITERS_MAX, |(_, seen, _): &(u32, Seen, u32)| seen.parts())
    }

    pub(super) fn entries<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<(Place, Vec<PageWrite>)>, D::Error> {
        #[derive(Deserialize)]
        struct Entry(
            Place,
            #[serde(deserialize_with = "record::bounded::<ENTRIES_MAX, _, _>")] Vec<PageWrite>,
        );
        let entries = record::upto(d, ENTRIES_MAX, |Entry(_, told)| told.len())?;
        Ok(entries.into_iter().map(|Entry(place, told)| (place, told)).collect())
    }

    pub(super) fn others<'de, D: Deserializer<'de>>(d: D) -> Result<Option<Vec<(u32, Runs)>>, D::Error> {
        #[derive(Deserialize)]
        struct Others(#[serde(deserialize_with = "record::bounded::<WRITERS_MAX, _, _>")] Vec<(u32, Runs)>);
        Ok(Option::deserialize(d)?.map(|Others(others)| others))
    }
}

/// Keys that begin with this are the nodes' own.
pub const RESERVED_PREFIX: &str = "rumormill:";

impl PageWrite {
    pub(super) fn missed<'a>(&'a self, place: &'a Place) -> Option<(&'a Place, &'a Sent)> {
        if let Self::Missed(sent) = self { Some((place, sent)) } else { None }
    }

    /// The write, if the asker lacks it.
    pub(super) fn into_missed(self) -> Option<Sent> {
        if let Self::Missed(sent) = self { Some(sent) } else { None }
    }

    /// Which.
    pub(super) fn dot(&self) -> Dot {
        match self {
            Self::Missed(sent) => sent.dot,
            Self::Known(dot) => *dot,
        }
    }
}

impl Rumor {
    /// The writes that it tells of.
    pub(super) fn dots(&self) -> impl Iterator<Item = Dot> {
        self.writes.iter().map(|write| write.dot).chain(self.passed.iter().copied())
    }

    /// The writes that do not stand any more after it.
    pub(super) fn gone(&self) -> Vec<Dot> {
        self.passed.iter().chain(&self.replaced).copied().collect()
    }

    /// Makes one of two, in whatever order they came.
    pub(super) fn join(&mut self, other: Self) {
        let (gone_here, gone_there) = (self.gone(), other.gone());
        let all: Vec<Dot> = self.dots().chain(other.dots()).collect();
        self.writes.retain(|write| !gone_there.contains(&write.dot));
        for write in other.writes {
            if !gone_here.contains(&write.dot) && self.writes.iter().all(|known| known.dot != write.dot) {
                self.writes.push(write);
            }
        }
        let stands = |dot: &Dot| self.writes.iter().any(|write| write.dot == *dot);
        self.passed = sorted(all.iter().filter(|dot| !stands(dot)).copied().collect());
        self.replaced.extend(other.replaced);
        self.replaced.retain(|dot| !all.contains(dot));
        self.replaced = sorted(core::mem::take(&mut self.replaced));
        self.only_whole = true;
    }

    /// Time has passed on the way: so much less is left of what ends.
    pub(super) fn age(&mut self, span: Duration) {
        for left in self.writes.iter_mut().filter_map(|sent| sent.left.as_mut()) {
            *left = Duration::from_micros(left.as_micros().saturating_sub(span.as_micros()));
        }
    }

    /// All dots, to give their writers other numbers.
    pub(super) fn dots_mut(&mut self) -> impl Iterator<Item = &mut Dot> {
        let writes = self.writes.iter_mut().map(|write| &mut write.dot);
        writes.chain(&mut self.passed).chain(&mut self.replaced)
    }
}

impl Delta {
    /// Is there nothing in it?
    pub fn is_empty(&self) -> bool {
        self.rumors.is_empty() && self.page.is_none()
    }

    /// The writes that it carries: whose, which, where and what.
    pub fn writes(&self) -> impl Iterator<Item = (&Writer, u32, &Place, &Content)> {
        let rumors =
            self.rumors.iter().flat_map(|rumor| rumor.writes.iter().map(|sent| (&rumor.place, sent)));
        let entries = self.page.iter().flat_map(|page| &page.entries);
        let listed = entries.flat_map(|(place, told)| told.iter().filter_map(move |told| told.missed(place)));
        rumors.chain(listed).filter_map(|(place, Sent { dot, content, .. })| {
            Some((self.writers.get(dot.writer as usize)?, dot.sequence, place, content))
        })
    }

    /// Does it tell of a write, or of what came in its place?
    pub fn covers(&self, writer: &Writer, sequence: u32, place: &Place) -> bool {
        let Some(writer) = self.writers.iter().position(|other| other == writer) else { return false };
        let dot = Dot { writer: writer as u32, sequence };
        let at_place = self.rumors.iter().filter(|rumor| rumor.place == *place);
        let context = self.page.iter().flat_map(|page| &page.context);
        let mut context = context.filter(|(id, ..)| *id == dot.writer);
        at_place.flat_map(Rumor::dots).any(|told| told == dot)
            || context.any(|(_, seen, _)| seen.at(place.as_str()).contains(sequence))
    }

    /// Time has passed on the way: so much less is left of what ends.
    pub(super) fn age(&mut self, span: Duration) {
        self.rumors.iter_mut().for_each(|rumor| rumor.age(span));
    }

    /// Adds rumors that also wait to be sent: those of one place become one.
    pub fn join(&mut self, other: Self) {
        if self.is_empty() {
            *self = other;
            return;
        }
        let mut table: Map<Writer, u32> = self.writers.iter().cloned().zip(0..).collect();
        let ids: Vec<u32> = other
            .writers
            .into_iter()
            .map(|writer| {
                let next = table.len() as u32;
                let id = *table.or_insert_with(writer.clone(), || next);
                if id == next {
                    self.writers.push(writer);
                }
                id
            })
            .collect();
        for mut rumor in other.rumors {
            rumor.dots_mut().for_each(|dot| dot.writer = ids[dot.writer as usize]);
            match self.rumors.iter_mut().find(|waiting| waiting.place == rumor.place) {
                Some(waiting) => waiting.join(rumor),
                None => self.rumors.push(rumor),
            }
        }
    }

    /// Drops all that names other writers than these, by their places in the table.
    pub(super) fn retain_writers(&mut self, is_kept: impl Fn(u32) -> bool) {
        let is_kept = |dot: &Dot| is_kept(dot.writer);
        for rumor in &mut self.rumors {
            let before = rumor.passed.len() + rumor.replaced.len();
            rumor.writes.retain(|write| is_kept(&write.dot));
            rumor.passed.retain(is_kept);
            rumor.replaced.retain(is_kept);
            rumor.only_whole |= before != rumor.passed.len() + rumor.replaced.len();
        }
        self.rumors.retain(|rumor| !rumor.writes.is_empty());
        let Some(page) = &mut self.page else { return };
        let is_kept = |writer: u32| is_kept(&Dot { writer, sequence: 0 });
        page.context.retain(|(writer, ..)| is_kept(*writer));
        page.others.iter_mut().for_each(|others| others.retain(|(writer, _)| is_kept(*writer)));
        page.entries.iter_mut().for_each(|(_, told)| told.retain(|told| is_kept(told.dot().writer)));
    }

    /// Leaves only what one writer wrote, to keys that are not the nodes' own. What he replaced of others he has replaced;
    /// but that their writes were passed over, nobody need believe him.
    pub(super) fn restrict(&mut self, only: u32) {
        let is_free = |place: &Place| !place.key().starts_with(RESERVED_PREFIX);
        self.rumors.retain(|rumor| {
            is_free(&rumor.place) && rumor.writes.iter().all(|write| write.dot.writer == only)
        });
        for rumor in &mut self.rumors {
            let (own, others): (Vec<Dot>, Vec<Dot>) = rumor.passed.iter().partition(|dot| dot.writer == only);
            rumor.only_whole |= !others.is_empty();
            rumor.passed = own;
            rumor.replaced.extend(others);
        }
        if let Some(page) = &mut self.page {
            (page.others, page.mends) = (None, false);
            let is_own =
                |told: &PageWrite| matches!(told, PageWrite::Missed(sent) if sent.dot.writer == only);
            page.entries.retain(|(place, told)| is_free(place) && told.iter().any(is_own));
        }
    }

    /// Gives all writers the numbers that the reader knows them by.
    pub(super) fn renumber(&mut self, ids: &[u32]) -> Result<(), InvalidDelta> {
        let renumber = |writer: &mut u32| match ids.get(*writer as usize) {
            Some(id) => {
                *writer = *id;
                Ok(())
            }
            None => Err(InvalidDelta("a write names a writer that is not in the table")),
        };
        for rumor in &mut self.rumors {
            rumor.dots_mut().try_for_each(|dot| renumber(&mut dot.writer))?;
        }
        let Some(page) = &mut self.page else { return Ok(()) };
        page.context.iter_mut().try_for_each(|(writer, ..)| renumber(writer))?;
        page.others.iter_mut().flatten().try_for_each(|(writer, _)| renumber(writer))?;
        page.entries.iter_mut().flat_map(|(_, told)| told).try_for_each(|told| match told {
            PageWrite::Missed(sent) => renumber(&mut sent.dot.writer),
            PageWrite::Known(dot) => renumber(&mut dot.writer),
        })
    }

    /// Does every write have a number that a writer can reach, and content that can stand at its place?
    pub(super) fn check(&self) -> Result<(), InvalidDelta> {
        let entries = self.page.iter().flat_map(|page| &page.entries);
        let told = entries.flat_map(|(place, told)| told.iter().filter_map(move |told| told.missed(place)));
        let rumors =
            self.rumors.iter().flat_map(|rumor| rumor.writes.iter().map(move |sent| (&rumor.place, sent)));
        for (place, sent) in rumors.chain(told) {
            if !place.holds(&sent.content) {
                return Err(InvalidDelta("a write does not fit the kind of its place"));
            }
        }
        let dots = self.rumors.iter().flat_map(|rumor| rumor.dots().chain(rumor.replaced.iter().copied()));
        let listed = self
            .page
            .iter()
            .flat_map(|page| &page.entries)
            .flat_map(|(_, told)| told.iter().map(PageWrite::dot));
        if dots.chain(listed).any(|dot| dot.sequence == 0 || dot.sequence > SEQUENCE_MAX) {
            return Err(InvalidDelta("a sequence number that no writer has"));
        }
        Ok(())
    }
}

/// Collects the writers of a delta while it is made.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) writers: Vec<Writer>,
    numbers: Map<u32, u32>,
}

impl Table {
    /// The number in the table of a writer that the store knows by another one.
    pub(super) fn number(&mut self, id: u32, writer: &Writer) -> u32 {
        let Self { writers, numbers } = self;
        *numbers.or_insert_with(id, || {
            writers.push(writer.clone());
            writers.len() as u32 - 1
        })
    }
}

impl Place {
    fn holds(&self, content: &Content) -> bool {
        use crate::state::key::Kind;
        match content {
            Content::Deleted => true,
            Content::Value(_) => matches!(self.kind(), Kind::Register | Kind::MultiValue),
            Content::Element => self.kind() == Kind::Set,
            Content::Total { .. } | Content::Taken(_) => self.kind() == Kind::Counter,
        }
    }
}
