//! One version of a register.
//!
//! Fields that end in `_us` are Unix times in microseconds. An [`Instant`] is a [history time](super::coverage).

use rumormill_api::exact::Json;
use rumormill_api::history::{VersionState, VersionView};
use rumormill_core::store::{Kind, RegisterWrite, Value};
use rumormill_core::{Instant, Writer};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The node and the access token that made a write. Versions share these records.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Author {
    /// `None` for a delete that was inferred from a repair batch.
    pub(super) writer: Option<Writer>,
    /// The token's name. It is empty if the writer used no named token, and `None` if that is unknown.
    pub(super) token_name: Option<Arc<str>>,
}

/// The type of a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum VersionKind {
    Value,
    Delete,
    /// The start of a period in which the key had a TTL. The values in that period are not recorded.
    Ttl,
    /// The delete of a value that has no history. Only files of format 1 contain such versions.
    UnrecordedDelete(Kind),
    /// No write. Reads changed because a write was removed, so that a concurrent one became visible.
    Marker,
}

/// The version that a write replaced on the node that made it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum PreviousVersion {
    #[default]
    Unknown,
    /// The key had no earlier version.
    Nothing,
    Id(u64),
}

/// The result of reads on this node until a version arrived. A value with a TTL counts as absent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum PriorRead {
    /// The version did not change the result of reads.
    Unchanged,
    Absent,
    /// The value of the write with this ID.
    Value(u64),
}

/// The record of how a version reached this node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct VersionArrival {
    pub(super) at: Instant,
    pub(super) prior_read: PriorRead,
}

/// One version of a register. The history file stores these fields in this order.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct Version {
    pub(super) id: u64,
    #[serde(skip)]
    pub(super) author: Arc<Author>,
    pub(super) sequence: u32,
    /// The time of the write on the writer's clock. It orders listings, and a prefix rollback does not use it.
    pub(super) written_at_us: u64,
    /// The time from which the version's age counts. It is zero while the store contains the value.
    pub(super) retention_start: Instant,
    pub(super) kind: VersionKind,
    /// The value, once the store no longer contains it.
    pub(super) value: Option<Value>,
    pub(super) previous: PreviousVersion,
    /// Whether the key had no value before.
    pub(super) is_creation: bool,
    /// Whether a concurrent write won.
    pub(super) has_lost_conflict: bool,
    /// Whether versions may be missing directly before this one.
    pub(super) has_gap_before: bool,
    /// `None` if the value was already in the store when the key's list began.
    pub(super) arrival: Option<VersionArrival>,
    /// The latest [purge mark](super::purge) of the key that the writer knew. Any later mark covers the version.
    pub(super) purge_known_to_writer_us: u64,
    /// Whether the write's timestamp precedes `written_at_us`, as for the commit of a rollout. The node then passes
    /// `written_at_us` on.
    #[serde(skip)]
    pub(super) is_backdated: bool,
}

impl Version {
    /// Returns `true` if the version has this value, in any order of its fields. A hash map has another order in each write.
    pub(super) fn has_value(&self, value: Option<&Value>) -> bool {
        match (&self.value, value) {
            (Some(own), Some(other)) => own.is_equivalent(other),
            (own, other) => own.is_none() && other.is_none(),
        }
    }

    /// Describes a write whose predecessor is unknown. The result does not contain the value.
    pub(super) fn new(write: &RegisterWrite<'_>, author: Arc<Author>) -> Self {
        let content = match write.value {
            None => VersionKind::Delete,
            Some(_) if write.expires => VersionKind::Ttl,
            Some(_) => VersionKind::Value,
        };
        Self { sequence: write.sequence, ..Self::without_value(write.id, author, write.stamp_us, content) }
    }

    /// Returns a version without a sequence number, a value or a known predecessor.
    pub(super) fn without_value(id: u64, author: Arc<Author>, at_us: u64, content: VersionKind) -> Self {
        Self {
            id,
            author,
            sequence: 0,
            written_at_us: at_us,
            retention_start: Instant::ZERO,
            kind: content,
            value: None,
            previous: PreviousVersion::Unknown,
            is_creation: false,
            has_lost_conflict: false,
            has_gap_before: true,
            arrival: None,
            purge_known_to_writer_us: 0,
            is_backdated: false,
        }
    }

    /// Returns `true` if this is a value that the store still contains.
    pub(super) fn is_live(&self) -> bool {
        self.retention_start == Instant::ZERO
    }

    /// Returns `true` if listings show this version.
    pub(super) fn is_listed(&self) -> bool {
        matches!(self.kind, VersionKind::Value | VersionKind::Delete)
    }

    /// Returns `true` if the purge mark `until_us` requires the removal of this version.
    pub(super) fn is_purged(&self, until_us: u64) -> bool {
        let has_lost_value = self.kind == VersionKind::Value && self.value.is_none();
        !self.is_live() && (self.purge_known_to_writer_us < until_us || has_lost_value)
    }

    /// Returns the latest time at which this version affected reads. Rollbacks to earlier times need it.
    pub(super) fn affected_reads_until(&self) -> Instant {
        self.arrival.map_or(self.retention_start, |arrival| arrival.at.max(self.retention_start))
    }

    /// Returns the memory that the version's value occupies.
    pub(super) fn value_bytes(&self) -> usize {
        self.value.as_ref().map_or(0, |value| allocation_size(16 + value.len()))
    }

    pub(super) fn view(&self, key: &str, is_current: bool, local_us: Option<u64>) -> VersionView {
        let mut view = VersionView::default();
        view.key = key.to_owned();
        view.id = format_id(self.id);
        view.value = self.value.as_ref().map(|value| Json(value.to_raw()));
        view.deleted = self.kind == VersionKind::Delete;
        view.binary = matches!(self.value, Some(Value::Bytes(_)));
        view.created = self.is_creation;
        view.at_us = self.written_at_us;
        view.local_us = local_us;
        view.node = self.author.writer.as_ref().map(|writer| writer.node.clone());
        view.token = self.author.token_name.as_deref().map(str::to_owned);
        view.state = self.state(is_current);
        view.gap_before = self.has_gap_before;
        view
    }

    pub(super) fn state(&self, is_current: bool) -> VersionState {
        match (is_current, self.has_lost_conflict) {
            (true, _) => VersionState::Current,
            (false, true) => VersionState::Lost,
            (false, false) => VersionState::Replaced,
        }
    }
}

/// Returns `true` if the write is a value without a TTL.
pub(super) fn is_value_without_ttl(write: &RegisterWrite<'_>) -> bool {
    write.value.is_some() && !write.expires
}

pub(crate) fn format_id(id: u64) -> String {
    format!("{id:016x}")
}

/// Rounds the size of an allocation up to one of four size classes per power of two, as allocators do.
pub(super) fn allocation_size(size: usize) -> usize {
    size.next_multiple_of((size.next_power_of_two() / 8).max(16))
}
