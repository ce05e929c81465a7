//! A minimal replicated state: a single string that any node can replace.
//!
//! It is used by the three-node demo, and shows that the engine depends only on the [`State`] trait.

use super::{Change, Comparison, DecodeError, InvalidDelta, Merged, Part, State, Version, WriteId};
use crate::id::{Generation, NodeId, Writer};
use crate::state::hlc::Hlc;
use crate::state::key::{Key, Kind};
use crate::state::version::VersionVector;
use crate::time::{Duration, Instant};
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Serialize};

/// Maximum length of the string, in bytes.
pub const TEXT_BYTES_MAX: usize = 64 * 1024;

/// A replicated last-writer-wins string.
///
/// Of two concurrent writes, the write with the later timestamp wins. Ties are broken by the author's writer
/// ID, so all replicas choose the same write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Text {
    writer: Writer,
    clock: Hlc,
    current: Written,
}

/// The delta of a [`Text`]: the string, its timestamp and author, and the version vector of all writes that
/// it accounts for.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Written {
    value: String,
    stamp: Hlc,
    author: Option<Writer>,
    seen: VersionVector,
}

/// The error returned when a string is longer than [`TEXT_BYTES_MAX`]. The state is unchanged.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the text is longer than {TEXT_BYTES_MAX} bytes")]
pub struct TextTooLong;

impl Text {
    /// Creates an empty string. Local writes use the writer ID formed by `node` and `generation`.
    pub fn new(node: NodeId, generation: Generation) -> Self {
        Self { writer: Writer { node, generation }, clock: Hlc::default(), current: Written::default() }
    }

    /// Returns the current string.
    pub fn value(&self) -> &str {
        &self.current.value
    }

    /// Returns the name and generation of the node that wrote the current string, or `None` if it has never
    /// been set.
    pub fn author(&self) -> Option<&Writer> {
        self.current.author.as_ref()
    }

    /// Replaces the string, and returns the update to broadcast.
    pub fn set(&mut self, value: &str, now: Instant) -> Result<Merged<Written>, TextTooLong> {
        if value.len() > TEXT_BYTES_MAX {
            return Err(TextTooLong);
        }
        self.current.value = value.into();
        self.current.stamp = self.clock.tick(now);
        self.current.author = Some(self.writer.clone());
        self.current.seen.increment(&self.writer);
        Ok(Merged {
            news: Some(self.current.to_delta_part()),
            changes: Vec::from([change_notification()]),
            ..Merged::default()
        })
    }
}

impl Written {
    /// Keeps the later of the two writes, and merges their version vectors.
    fn merge(&mut self, theirs: Self) {
        let order = |written: &Self| (written.stamp, written.author.clone(), written.value.clone());
        let wins = match self.seen.compare(&theirs.seen) {
            Comparison::Older => true,
            Comparison::Conflict => order(&theirs) > order(self),
            Comparison::Equal | Comparison::Newer => false,
        };
        let mut seen = self.seen.clone();
        seen.merge(&theirs.seen);
        if wins {
            *self = theirs;
        }
        self.seen = seen;
    }

    fn to_delta_part(&self) -> Part<Self> {
        Part { delta: self.clone(), writes: Vec::from([WriteId(self.seen.hash().0)]) }
    }
}

/// Returns the change notification for the only key, `text`.
fn change_notification() -> Change {
    Change { key: Key::new("text").expect("a literal that is a valid key"), kind: Kind::Register }
}

impl State for Text {
    type Digest = VersionVector;
    type Delta = Written;

    fn version(&self) -> Version {
        Version { hash: self.current.seen.hash(), writes: self.current.seen.total() }
    }

    fn digest(&mut self, _theirs: Option<&VersionVector>) -> VersionVector {
        self.current.seen.clone()
    }

    fn compare(&self, theirs: &VersionVector) -> Comparison {
        self.current.seen.compare(theirs)
    }

    fn delta(&self, _theirs: &VersionVector, _now: Instant) -> Option<Part<Written>> {
        Some(self.current.to_delta_part())
    }

    fn merge(
        &mut self,
        delta: Written,
        only: Option<&Writer>,
        now: Instant,
    ) -> Result<Merged<Written>, InvalidDelta> {
        if only.is_some_and(|only| delta.author.as_ref() != Some(only)) {
            return Ok(Merged::default());
        }
        if delta.value.len() > TEXT_BYTES_MAX {
            return Err(InvalidDelta("the text is too long"));
        }
        let ahead = u32::from(!self.clock.observe(delta.stamp, now));
        if self.current.seen.covers(&delta.seen) {
            return Ok(Merged { ahead, ..Merged::default() });
        }
        let before = self.current.value.clone();
        let news = Some(delta.to_delta_part());
        self.current.merge(delta);
        let changes =
            if self.current.value == before { Vec::new() } else { Vec::from([change_notification()]) };
        Ok(Merged { news, changes, ahead, ..Merged::default() })
    }

    fn join(waiting: &mut Written, _waited: Duration, more: Option<Written>) {
        more.into_iter().for_each(|more| waiting.merge(more));
    }

    fn marshal(&self) -> Vec<u8> {
        postcard::to_vec(&self.current).expect("encoding to memory does not fail")
    }

    fn unmarshal(bytes: &[u8], writer: Writer) -> Result<Self, DecodeError> {
        let current: Written = postcard::from_bytes(bytes).map_err(|_| DecodeError)?;
        Ok(Self { writer, clock: current.stamp, current })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(name: &str) -> Text {
        Text::new(NodeId::new(name).expect("a valid name"), Generation(1))
    }

    fn at(micros: u64) -> Instant {
        Instant::from_micros(micros)
    }

    fn exchange(from: &Text, to: &mut Text) -> bool {
        let part = from.delta(&to.digest(None), at(0)).expect("a version vector always yields a delta");
        to.merge(part.delta, None, at(0)).expect("a valid delta").news.is_some()
    }

    #[test]
    fn concurrent_writes_converge_in_any_merge_order() {
        let mut a = text("a");
        let mut b = text("b");
        let mut c = text("c");
        a.set("from a", at(5)).expect("short");
        b.set("from b", at(5)).expect("short");
        assert_eq!(a.compare(&b.digest(None)), Comparison::Conflict);
        exchange(&a, &mut c);
        exchange(&b, &mut c);
        exchange(&b, &mut a);
        exchange(&c, &mut b);
        assert_eq!((a.value(), b.value(), c.value()), ("from b", "from b", "from b"));
        assert_eq!(a.version(), c.version());
        assert_eq!(a.version().writes, 2, "merging does not count as a write");
        assert!(!exchange(&a, &mut c), "a repeated merge has no effect");
    }

    #[test]
    fn causally_later_write_wins_despite_clock_skew() {
        let mut a = text("a");
        let mut b = text("b");
        a.set("early, with a clock far ahead", at(1_000_000)).expect("short");
        exchange(&a, &mut b);
        b.set("a reply", at(10)).expect("short");
        exchange(&b, &mut a);
        assert_eq!(a.value(), "a reply");
    }

    #[test]
    fn marshalled_text_round_trips() {
        let mut a = text("a");
        a.set("kept", at(1)).expect("short");
        assert_eq!(Text::unmarshal(&a.marshal(), a.writer.clone()), Ok(a));
        assert_eq!(Text::unmarshal(&[255; 3], text("b").writer), Err(DecodeError));
    }
}
