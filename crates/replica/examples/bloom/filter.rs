//! A Bloom filter that any replica can insert into. An insertion sends only its hash.

use rumormill_replica::{
    Comparison, DecodeError, Duration, Instant, InvalidDelta, Merged, Part, State, Version, VersionVector,
    WriteId, Writer, hash,
};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The size of the filter, which is 64 KiB.
const WORDS: usize = 8_192;

/// The number of bits that one item sets.
const HASHES: u64 = 4;

/// The number of insertions that a replica can repeat for a peer. One that has missed more receives the whole filter.
const RECENT_MAX: usize = 1_024;

pub(crate) struct Bloom {
    writer: Writer,
    contents: Contents,
    recent: VecDeque<Insertion>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Contents {
    words: Vec<u64>,
    /// The number of each writer's insertions that `words` contains.
    seen: VersionVector,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Insertion {
    writer: Writer,
    sequence: u64,
    item_hash: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Change {
    Insert(Insertion),
    Union(Contents),
}

impl Bloom {
    pub(crate) fn new(writer: Writer) -> Self {
        let contents = Contents { words: vec![0; WORDS], seen: VersionVector::default() };
        Self { writer, contents, recent: VecDeque::new() }
    }

    pub(crate) fn insert(&mut self, item: &str) -> Merged<Vec<Change>> {
        let sequence = self.contents.seen.sequence(&self.writer) + 1;
        let insertion = Insertion { writer: self.writer.clone(), sequence, item_hash: hash::part(item, &[]) };
        self.apply_all(vec![Change::Insert(insertion)])
    }

    /// Returns `false` if this replica has certainly not seen the item.
    pub(crate) fn may_contain(&self, item: &str) -> bool {
        bits(hash::part(item, &[])).all(|(word, mask)| self.contents.words[word] & mask != 0)
    }

    pub(crate) fn contents(&self) -> &Contents {
        &self.contents
    }

    fn apply_all(&mut self, mut changes: Vec<Change>) -> Merged<Vec<Change>> {
        changes.retain(|change| self.apply(change));
        // The engine forwards exactly the news.
        Merged { news: (!changes.is_empty()).then(|| to_part(changes)), ..Merged::default() }
    }

    /// Returns `true` if the change was new.
    fn apply(&mut self, change: &Change) -> bool {
        let Contents { words, seen } = &mut self.contents;
        match change {
            // An insertion that overtakes an earlier one is ignored, and anti-entropy delivers both.
            Change::Insert(insertion) if insertion.sequence == seen.sequence(&insertion.writer) + 1 => {
                seen.increment(&insertion.writer);
                bits(insertion.item_hash).for_each(|(word, mask)| words[word] |= mask);
                if self.recent.len() == RECENT_MAX {
                    self.recent.pop_front();
                }
                self.recent.push_back(insertion.clone());
                true
            }
            Change::Union(theirs) if !seen.covers(&theirs.seen) => {
                seen.merge(&theirs.seen);
                words.iter_mut().zip(&theirs.words).for_each(|(ours, theirs)| *ours |= theirs);
                true
            }
            _ => false,
        }
    }
}

/// Returns the word and the mask of each bit of an item.
fn bits(item_hash: u64) -> impl Iterator<Item = (usize, u64)> {
    (0..HASHES).map(move |number| {
        let bit = hash::part("bit", &[item_hash, number]) % (64 * WORDS as u64);
        ((bit / 64) as usize, 1 << (bit % 64))
    })
}

fn to_part(delta: Vec<Change>) -> Part<Vec<Change>> {
    let id = |(writer, sequence): (&Writer, u64)| WriteId(hash::part(&writer.to_string(), &[sequence]));
    let mut writes = Vec::new();
    for change in &delta {
        match change {
            Change::Insert(insertion) => writes.push(id((&insertion.writer, insertion.sequence))),
            Change::Union(contents) => writes.extend(contents.seen.iter().map(id)),
        }
    }
    Part { delta, writes }
}

impl State for Bloom {
    type Digest = VersionVector;
    type Delta = Vec<Change>;

    fn version(&self) -> Version {
        Version { hash: self.contents.seen.hash(), writes: self.contents.seen.total() }
    }

    fn digest(&mut self, _theirs: Option<&VersionVector>) -> VersionVector {
        self.contents.seen.clone()
    }

    fn compare(&self, theirs: &VersionVector) -> Comparison {
        self.contents.seen.compare(theirs)
    }

    fn delta(&self, theirs: &VersionVector, _now: Instant) -> Option<Part<Vec<Change>>> {
        let missing =
            self.recent.iter().filter(|insertion| insertion.sequence > theirs.sequence(&insertion.writer));
        let mut changes: Vec<Change> = missing.cloned().map(Change::Insert).collect();
        let seen = &self.contents.seen;
        if (changes.len() as u64) < seen.total() - seen.meet(theirs).total() {
            changes = vec![Change::Union(self.contents.clone())];
        }
        Some(to_part(changes))
    }

    fn merge(
        &mut self,
        delta: Vec<Change>,
        _only: Option<&Writer>,
        _now: Instant,
    ) -> Result<Merged<Vec<Change>>, InvalidDelta> {
        if delta.iter().any(|change| matches!(change, Change::Union(theirs) if theirs.words.len() != WORDS)) {
            return Err(InvalidDelta("the filter has another size"));
        }
        Ok(self.apply_all(delta))
    }

    fn join(waiting: &mut Vec<Change>, _waited: Duration, more: Option<Vec<Change>>) {
        waiting.extend(more.unwrap_or_default());
    }

    fn marshal(&self) -> Vec<u8> {
        postcard::to_vec(self.contents()).expect("encoding to memory does not fail")
    }

    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError> {
        let contents =
            postcard::from_bytes::<Contents>(bytes).ok().filter(|contents| contents.words.len() == WORDS);
        Ok(Self { contents: contents.ok_or(DecodeError)?, ..Self::new(writer) })
    }

    fn writers(&self) -> Vec<&Writer> {
        self.contents.seen.iter().map(|(writer, _)| writer).collect()
    }
}
