//! The live writes of an entry: those that no other write has superseded.
//!
//! An entry usually has one write, and has several only after concurrent writes. A delete is a write whose
//! content is a tombstone. The `read` module defines how each kind of value interprets the writes.

use super::entry_key::EntryKey;
use super::value::Value;
use crate::base::record;
use crate::sort::sort;
use crate::state::hlc::Hlc;
use crate::time::{Duration, Instant};
use alloc::boxed::Box;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::mem;
use core::ops::Deref;
use serde::{Deserialize, Deserializer, Serialize};

/// The unique ID of a write, called a dot: its writer and its sequence number. A writer is one start of one
/// node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Dot {
    /// Index into a table of writer IDs. Each replica and each message has its own table, so the index is not
    /// valid elsewhere.
    pub(super) writer: u32,
    /// Sequence number, starting at 1 for each writer.
    pub(super) sequence: u32,
}

/// Sorts the dots and removes duplicates.
#[inline(never)]
pub(super) fn sorted_unique(mut dots: Vec<Dot>) -> Vec<Dot> {
    sort(&mut dots);
    dots.dedup();
    dots
}

/// The expiry time of a value without a TTL.
pub(super) const NEVER: Instant = Instant::from_micros(u64::MAX);

/// A write as it is stored. It stays in the store until another write supersedes it or it is purged.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Write {
    pub(super) dot: Dot,
    /// Hybrid logical clock timestamp. Only registers use it.
    pub(super) stamp: Hlc,
    /// For a value, the time at which it expires and becomes a tombstone. For a tombstone, the time at which
    /// it may be collected. Both use this node's monotonic clock.
    pub(super) expires_at: Instant,
    pub(super) content: Content,
}

/// The content of a write.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub enum Content {
    /// A tombstone.
    Deleted,
    /// The value of a register or multi-value register.
    Value(Value),
    /// The addition of an element to a set. The element itself is encoded in the entry key.
    Element,
    /// One writer's subtotal of a counter: the running total of a series of increments. The writer ID is
    /// encoded in the entry key.
    Total {
        /// Sequence number of the first increment in this total. It identifies the series of increments.
        start: u32,
        /// Sum of the writer's increments to this counter since sequence number `start`.
        total: i64,
    },
    /// A counter tombstone, with the amounts that the delete removed.
    Taken(#[serde(deserialize_with = "read_removed_amounts")] Arc<[Taken]>),
}

/// The amount that a counter delete removed from one writer's series of increments.
///
/// Each increment is replicated as the running total of its series. An increment that was concurrent with the
/// delete can arrive later, and its total still includes the deleted increments. The removed amount is
/// subtracted from that total.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[doc(alias = "removed amount")]
pub struct Taken {
    /// Sequence number of the first deleted increment. It identifies the series of increments, and matches
    /// `start` in [`Content::Total`].
    pub start: u32,
    /// Sequence number of the last increment that the delete observed.
    pub last: u32,
    /// Sum of the deleted increments, from sequence number `start` up to and including `last`.
    pub total: i64,
}

/// Maximum number of removed amounts (`Taken`) in one counter tombstone. Correct nodes stay far below this
/// limit, because they record an amount only for a series of increments that may still be continued.
pub(super) const TAKEN_MAX: usize = 1 << 18;

fn read_removed_amounts<'de, D: Deserializer<'de>>(d: D) -> Result<Arc<[Taken]>, D::Error> {
    record::bounded::<TAKEN_MAX, _, _>(d).map(Arc::from)
}

impl Content {
    /// Returns `true` if this is a tombstone.
    pub fn is_delete(&self) -> bool {
        matches!(self, Self::Deleted | Self::Taken(_))
    }

    /// Returns the size of the value in bytes, or 0 for other content.
    pub(super) fn value_size_bytes(&self) -> usize {
        if let Self::Value(value) = self { value.len() } else { 0 }
    }
}

/// A write as it is sent to a peer.
///
/// The remaining TTL is sent as a duration, so expiry does not depend on synchronised clocks. A value
/// outlives its TTL only by the time that it spent in transit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct WireWrite {
    pub(super) dot: Dot,
    /// The write's hybrid logical clock timestamp. Only registers use it.
    pub(super) stamp: Hlc,
    pub(super) content: Content,
    /// The remaining TTL, if the value has one.
    #[serde(rename = "left")]
    pub(super) remaining_ttl: Option<Duration>,
    /// The reliability of the remaining TTL, or of the expiry that produced this tombstone. The field can be skipped
    /// only because it is the last one of a record.
    #[serde(default, skip_serializing_if = "Confidence::is_measured")]
    pub(super) confidence: Confidence,
}

/// The reliability of an expiry time, from highest to lowest.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Confidence {
    /// Monotonic clocks have counted the TTL since the write.
    #[default]
    Measured,
    /// The time depends on a wall clock.
    Estimated,
    /// The time depends on a wall clock that contradicts the timestamp of the write.
    Implausible,
}

impl Confidence {
    pub(super) fn is_measured(&self) -> bool {
        *self == Self::Measured
    }

    /// Returns `true` if this is more reliable than `other`.
    pub(super) fn exceeds(self, other: Self) -> bool {
        (self as u8) < (other as u8)
    }
}

impl Write {
    /// Converts the write to the form that is sent to peers, in which the expiry time is replaced by the TTL
    /// remaining at `now`.
    pub(super) fn to_wire(&self, now: Instant) -> WireWrite {
        let expiring = self.expires_at != NEVER && !self.content.is_delete();
        let left = expiring.then(|| self.expires_at.since(now));
        WireWrite {
            dot: self.dot,
            stamp: self.stamp,
            content: self.content.clone(),
            remaining_ttl: left,
            confidence: Confidence::Measured,
        }
    }

    /// Returns the size of the entry key and the value in bytes, or 0 for a tombstone.
    pub(super) fn key_and_value_bytes(&self, entry_key: &EntryKey) -> usize {
        if self.content.is_delete() {
            0
        } else {
            entry_key.as_bytes().len() + self.content.value_size_bytes()
        }
    }

    /// Returns the approximate encoded size in bytes.
    pub(super) fn encoded_size_estimate(&self) -> usize {
        24 + match &self.content {
            Content::Value(value) => value.len(),
            Content::Taken(taken) => 16 * taken.len(),
            Content::Deleted | Content::Element | Content::Total { .. } => 0,
        }
    }
}

/// The live writes of one entry.
#[derive(Debug, Clone)]
pub(super) enum Siblings {
    /// Exactly one write. This is the common case, and needs no allocation.
    One(Write),
    /// No writes, or several.
    Many(Box<[Write]>),
}

impl Default for Siblings {
    fn default() -> Self {
        Self::Many(Box::default())
    }
}

impl Deref for Siblings {
    type Target = [Write];

    fn deref(&self) -> &[Write] {
        match self {
            Self::One(write) => core::slice::from_ref(write),
            Self::Many(writes) => writes,
        }
    }
}

impl Siblings {
    pub(super) fn find_mut(&mut self, dot: Dot) -> Option<&mut Write> {
        match self {
            Self::One(write) => Some(write).filter(|write| write.dot == dot),
            Self::Many(writes) => writes.iter_mut().find(|write| write.dot == dot),
        }
    }

    /// Removes the writes with the dots in `gone` and adds `more`. Returns the removed writes.
    pub(super) fn replace(&mut self, gone: &[Dot], mut more: Vec<Write>) -> Vec<Write> {
        if let (Self::One(write), 1) = (&mut *self, more.len())
            && gone.contains(&write.dot)
        {
            mem::swap(write, &mut more[0]);
            return more;
        }
        let gone = sorted_unique(gone.to_vec());
        let before = match mem::take(self) {
            Self::One(write) => Vec::from([write]),
            Self::Many(writes) => writes.into_vec(),
        };
        let (removed, kept): (Vec<Write>, Vec<Write>) =
            before.into_iter().partition(|write| gone.binary_search(&write.dot).is_ok());
        let count = kept.len() + more.len();
        let mut writes = kept.into_iter().chain(more);
        *self = match count {
            1 => Self::One(writes.next().expect("one write is left")),
            _ => Self::Many(writes.collect()),
        };
        removed
    }
}
