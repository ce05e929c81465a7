//! The undo log of one key: its versions in the order in which this node recorded them.

use super::version::{PriorRead, Version, VersionKind, allocation_size};
use rumormill_core::store::Key;
use rumormill_core::{Duration, Instant};
use serde::{Deserialize, Serialize};
use std::collections::VecDeque;

/// The size of a [`Version`] on a 64-bit target. All targets use it, so that they evict the same versions.
const VERSION_BYTES: usize = 120;

#[cfg(all(test, target_pointer_width = "64"))]
const _: [u8; VERSION_BYTES] = [0; size_of::<Version>()];

/// Estimated memory of a list apart from its versions and its key: a slot in a hash table that is half empty, and
/// a slot in the ordered index.
const LIST_BYTES: usize = 224;

/// Number of versions below which a list is not shortened: the current one, and enough earlier ones to undo a
/// few failed attempts at a fix.
const VERSIONS_MIN: usize = 4;

/// Number of versions that are searched for a write that is being sent or received. The limit bounds the work
/// per write for a busy key.
pub(super) const RECENT_MAX: usize = 64;

/// Maximum time between the creation and the delete of a key that counts as short-lived, such as a job or a session.
const SHORT_LIFE: Duration = Duration::from_secs(3_600);

/// The times before which a list no longer shows what reads returned.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct RemovalCutoffs {
    pub(super) evicted_until: Instant,
    pub(super) purged_until: Instant,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct VersionList {
    pub(super) key: Key,
    versions: VecDeque<Version>,
    /// The memory that the values occupy.
    value_bytes: usize,
    pub(super) removal_cutoffs: RemovalCutoffs,
    /// The number of the last snapshot that has no further need for this list.
    pub(super) last_dump_number: u64,
}

impl VersionList {
    pub(super) fn new(key: Key, snapshot: u64) -> Self {
        Self {
            key,
            versions: VecDeque::new(),
            value_bytes: 0,
            removal_cutoffs: RemovalCutoffs::default(),
            last_dump_number: snapshot,
        }
    }

    pub(super) fn versions(&self) -> &VecDeque<Version> {
        &self.versions
    }

    /// Returns the latest record of a write.
    pub(super) fn last_write(&self) -> Option<&Version> {
        self.versions.iter().rfind(|version| version.kind != VersionKind::Marker)
    }

    /// Returns the version with this ID if it is among the latest `depth`.
    pub(super) fn find_among_latest(&self, id: u64, depth: usize) -> Option<&Version> {
        self.versions.iter().rev().take(depth).find(|version| version.id == id)
    }

    pub(super) fn find(&self, id: u64) -> Option<&Version> {
        self.find_among_latest(id, usize::MAX)
    }

    /// Returns the position and the undo record of the first change of reads after `time`.
    pub(super) fn first_change_after(&self, time: Instant) -> Option<(usize, PriorRead)> {
        self.versions.iter().enumerate().find_map(|(position, version)| {
            let arrival = version.arrival?;
            (arrival.at > time && arrival.prior_read != PriorRead::Unchanged)
                .then_some((position, arrival.prior_read))
        })
    }

    /// Appends a version. If the list would grow beyond `bytes_max`, its oldest version is evicted.
    pub(super) fn push(&mut self, version: Version, bytes_max: Option<usize>) {
        self.value_bytes += version.value_bytes();
        let len = self.versions.len();
        let is_full = bytes_max.is_some_and(|max| self.memory_bytes_for(len + 1, self.value_bytes) > max);
        if is_full && len >= VERSIONS_MIN {
            self.evict_oldest();
        } else if len == self.versions.capacity() {
            // The default growth would waste up to half of the history's memory.
            self.versions.reserve_exact(1 + len / 4);
        }
        self.versions.push_back(version);
    }

    /// Records that the store has removed a write. If the list does not contain the write, appends `ended`.
    pub(super) fn record_removal(&mut self, ended: Version, bytes_max: Option<usize>) {
        let Some(version) = self.versions.iter_mut().rfind(|version| version.id == ended.id) else {
            return self.push(ended, bytes_max);
        };
        self.value_bytes = self.value_bytes + ended.value_bytes() - version.value_bytes();
        version.value = ended.value;
        version.retention_start = ended.retention_start;
        version.has_lost_conflict = ended.has_lost_conflict;
    }

    /// Records that versions may be missing before the latest one.
    pub(super) fn mark_gap(&mut self) {
        if let Some(last) = self.versions.iter_mut().rfind(|version| version.kind != VersionKind::Marker) {
            last.has_gap_before = true;
        }
    }

    fn evict_oldest(&mut self) {
        let Some(oldest) = self.versions.pop_front() else { return };
        self.value_bytes -= oldest.value_bytes();
        self.removal_cutoffs.evicted_until =
            self.removal_cutoffs.evicted_until.max(oldest.affected_reads_until());
        if let Some(next) = self.versions.front_mut() {
            next.has_gap_before = true;
        }
    }

    /// Evicts the oldest versions until the list fits in `bytes_max` or has the minimum length.
    pub(super) fn shorten(&mut self, bytes_max: usize) {
        if self.memory_bytes() <= bytes_max {
            return;
        }
        while self.versions.len() > VERSIONS_MIN
            && self.memory_bytes_for(self.versions.len(), self.value_bytes) > bytes_max
        {
            self.evict_oldest();
        }
        self.versions.shrink_to_fit();
    }

    /// Removes the versions that the purge mark `until_us` covers. Returns the number of listed ones.
    pub(super) fn purge(&mut self, until_us: u64) -> u64 {
        let mut count = 0;
        let mut purged_until = self.removal_cutoffs.purged_until;
        self.remove_with_gap(|version| {
            let is_purged = version.is_purged(until_us);
            if is_purged {
                count += u64::from(version.is_listed());
                purged_until = purged_until.max(version.affected_reads_until());
            }
            is_purged
        });
        self.removal_cutoffs.purged_until = purged_until;
        count
    }

    /// Removes the versions that ended before `cutoff`. Returns `true` if there were any.
    pub(super) fn expire(&mut self, cutoff: Instant) -> bool {
        if self.removal_cutoffs.purged_until < cutoff {
            self.removal_cutoffs.purged_until = Instant::ZERO;
        }
        let len = self.versions.len();
        self.retain(|version| version.is_live() || version.retention_start >= cutoff);
        self.versions.len() < len
    }

    /// Removes the versions that match, and marks a gap before the version that follows each.
    pub(super) fn remove_with_gap(&mut self, mut matches: impl FnMut(&Version) -> bool) {
        let mut follows_removed = false;
        self.retain(|version| {
            version.has_gap_before |= follows_removed;
            follows_removed = matches(version);
            !follows_removed
        });
    }

    fn retain(&mut self, keep: impl FnMut(&mut Version) -> bool) {
        let len = self.versions.len();
        self.versions.retain_mut(keep);
        if self.versions.len() < len {
            self.versions.shrink_to_fit();
            self.value_bytes = self.versions.iter().map(Version::value_bytes).sum();
        }
    }

    /// Returns the latest time before which a rollback needs this list.
    pub(super) fn needed_for_rollback_until(&self) -> Instant {
        let removed_until = self.removal_cutoffs.evicted_until.max(self.removal_cutoffs.purged_until);
        self.versions.iter().map(Version::affected_reads_until).fold(removed_until, Instant::max)
    }

    /// Returns the estimated memory use.
    pub(super) fn memory_bytes(&self) -> usize {
        self.memory_bytes_for(self.versions.capacity(), self.value_bytes)
    }

    /// Returns the memory use to which [`shorten`](Self::shorten) can reduce the list.
    pub(super) fn memory_bytes_min(&self) -> usize {
        let kept = self.versions.iter().rev().take(VERSIONS_MIN);
        self.memory_bytes_for(kept.len(), kept.map(Version::value_bytes).sum())
    }

    fn memory_bytes_for(&self, len: usize, value_bytes: usize) -> usize {
        let key_bytes = allocation_size(16 + self.key.as_str().len());
        LIST_BYTES + key_bytes + allocation_size(len * VERSION_BYTES) + value_bytes
    }

    /// Returns `true` if the list contains no information.
    pub(super) fn is_empty(&self) -> bool {
        self.versions.is_empty() && self.removal_cutoffs.purged_until == Instant::ZERO
    }

    /// Returns `true` if the key was deleted soon after its latest creation.
    pub(super) fn is_short_lived(&self) -> bool {
        let Some(last) = self.last_write().filter(|last| last.kind == VersionKind::Delete) else {
            return false;
        };
        let creation = self.versions.iter().rfind(|version| version.is_creation);
        creation.is_some_and(|first| {
            last.written_at_us.saturating_sub(first.written_at_us) < SHORT_LIFE.as_micros()
        })
    }

    /// Returns `true` if the list at most describes the current value, and so has nothing to restore.
    pub(super) fn has_only_metadata(&self) -> bool {
        self.versions.len() <= 1 && self.versions.iter().all(Version::is_live)
    }
}
