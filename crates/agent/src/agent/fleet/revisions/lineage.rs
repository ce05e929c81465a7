//! Replays the writes of a key to find the files that rollbacks have withdrawn, and the target of the next rollback.
//!
//! The deployments form a stack. A write of a version on the stack is a rollback: it removes the levels above that version, and
//! withdraws their files. Any other bundle is pushed, and its files are no longer withdrawn. Deletes and other values do not
//! change the stack, because machines keep their files.
//!
//! A missed write may have been a rollback. Only the levels that were written in the latest *span*, a sequence of writes without
//! such a doubt, can therefore be the default target.

use crate::fleet::{Bundle, has_files};
use crate::history::timeline::KeyWrite;
use rumormill_api::history::VersionState;
use rumormill_api::revisions::{RevisionState, RevisionView};
use rumormill_core::Store;
use rumormill_core::store::{Key, Value};
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Default)]
pub(super) struct Lineage {
    /// The writes, oldest first.
    entries: Vec<Entry>,
    stack: Vec<Level>,
    pub(super) withdrawn_digests: BTreeSet<String>,
    /// The versions that had not reached all machines when they were replaced, as their successors record.
    shortfalls: BTreeMap<String, Shortfall>,
    /// The versions that a rollback which lost a conflict has removed from the stack. The winner's node still had them on
    /// its stack, so a later write of one may be a step back.
    contested_versions: BTreeSet<String>,
    /// The position of the latest write of each version.
    positions_by_version: BTreeMap<String, usize>,
    /// The digest of the latest bundle that did not lose a conflict.
    served_digest: Option<String>,
    /// The position at which the latest span starts. `None` if it starts with the creation of the key.
    span_start: Option<usize>,
    /// The wall-clock time before which writes may have expired, including those that preceded the creation of the key.
    retained_since_us: u64,
}

#[derive(Debug)]
pub(super) struct Entry {
    pub(super) write: KeyWrite,
    pub(super) bundle: Option<Bundle>,
    is_rollback: bool,
}

/// A write of a bundle.
#[derive(Debug, Clone, Copy)]
pub(super) struct Revision<'a> {
    pub(super) entry: &'a Entry,
    pub(super) bundle: &'a Bundle,
}

/// A version on the stack.
#[derive(Debug)]
struct Level {
    version: String,
    digest: String,
    /// The position of its latest write that did not lose a conflict.
    position: Option<usize>,
}

/// The way in which a deployment had fallen short of its fleet when the next one replaced it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Shortfall {
    /// No machine had passed it.
    Unproven,
    /// It was halted or stalled.
    Stopped,
    /// It had places, and had not passed everywhere.
    Unfinished,
}

/// The reason that a rollback has no default target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum NoTarget {
    /// The history is complete, and all earlier files are equal or withdrawn.
    Exhausted,
    /// The history is incomplete.
    Unknown,
}

impl Lineage {
    /// Replays `writes`, which must start with the oldest.
    pub(super) fn new(writes: Vec<KeyWrite>, retained_since_us: u64) -> Self {
        let mut lineage = Self { retained_since_us, ..Self::default() };
        if !writes.first().is_some_and(|first| first.is_creation) {
            lineage.span_start = Some(0);
        }
        for write in writes {
            lineage.replay(write);
        }
        lineage
    }

    /// Returns the latest bundle on the stack whose files differ from `current` and are not withdrawn.
    pub(super) fn previous(&self, current: Option<&Bundle>) -> Result<Revision<'_>, NoTarget> {
        for level in self.stack.iter().rev() {
            let Some(position) = level.position else { continue };
            if !self.is_in_span(position) {
                break;
            }
            let is_current = current.is_some_and(|current| current.fields.digest == level.digest);
            if !is_current && !self.is_withdrawn(&level.version, &level.digest) {
                return Ok(self.entries[position].revision().expect("a level is a bundle"));
            }
        }
        Err(if self.span_start.is_some() { NoTarget::Unknown } else { NoTarget::Exhausted })
    }

    /// Returns the latest write of each version that has this name, or else this label, newest first.
    pub(super) fn find(&self, name: &str) -> Vec<Revision<'_>> {
        let revisions = || self.newest_first().filter_map(Entry::revision);
        if let Some(exact) = revisions().find(|revision| revision.bundle.version == name) {
            return vec![exact];
        }
        let mut versions = BTreeSet::new();
        let labelled = revisions().filter(|revision| revision.bundle.fields.revision == name);
        labelled.filter(|revision| versions.insert(revision.bundle.version.clone())).collect()
    }

    pub(super) fn shortfall(&self, version: &str) -> Option<Shortfall> {
        self.shortfalls.get(version).copied()
    }

    pub(super) fn has_bundle(&self) -> bool {
        !self.positions_by_version.is_empty()
    }

    pub(super) fn newest_first(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().rev()
    }

    pub(super) fn view(&self, entry: &Entry, key: &Key, store: &Store) -> RevisionView {
        let write = &entry.write;
        let mut view = RevisionView::default();
        view.state = match write.state {
            VersionState::Current => RevisionState::Current,
            VersionState::Lost => RevisionState::Lost,
            _ => RevisionState::Replaced,
        };
        if let Some(bundle) = &entry.bundle {
            view.revision = Some(bundle.fields.revision.clone());
            view.version = Some(bundle.version.clone());
            view.is_restorable = has_files(key, bundle, store);
            view.digest = Some(bundle.fields.digest.clone());
            if view.state == RevisionState::Replaced
                && self.is_withdrawn(&bundle.version, &bundle.fields.digest)
            {
                view.state = RevisionState::Withdrawn;
            }
        }
        view.deleted = write.is_delete;
        view.is_rollback = entry.is_rollback;
        view.at_us = write.written_at_us;
        view.node.clone_from(&write.node);
        view.token.clone_from(&write.token_name);
        view.gap_before = write.has_gap_before;
        view
    }

    fn replay(&mut self, write: KeyWrite) {
        let position = self.entries.len();
        let bundle = write.value.as_ref().and_then(parse_bundle);
        let is_in_doubt = match &bundle {
            Some(bundle) => self.contested_versions.remove(&bundle.version) || self.may_precede_span(bundle),
            // A bundle in a later format is a deployment too, but its files are unknown.
            None => write.value.as_ref().is_some_and(looks_like_bundle),
        };
        if write.has_gap_before || is_in_doubt {
            self.span_start = Some(position);
        }
        let mut is_rollback = false;
        if let Some(bundle) = &bundle {
            let is_repeated = self.positions_by_version.insert(bundle.version.clone(), position).is_some();
            is_rollback = is_repeated && self.stack.last().is_some_and(|top| top.version != bundle.version);
            let has_won = write.state != VersionState::Lost;
            let is_on_stack = is_repeated && self.return_to(&bundle.version, has_won);
            if !is_on_stack {
                let digest = bundle.fields.digest.clone();
                self.stack.push(Level { version: bundle.version.clone(), digest, position: None });
            }
            if has_won {
                self.record_shortfall(bundle);
                self.serve_top(position, is_on_stack);
            }
        }
        self.entries.push(Entry { write, bundle, is_rollback });
    }

    /// Records what a bundle that has become the key's value states about its predecessor.
    fn record_shortfall(&mut self, bundle: &Bundle) {
        self.shortfalls.remove(&bundle.version);
        let options = &bundle.options;
        for (version, shortfall) in [
            (&options.replaces_unproven, Shortfall::Unproven),
            (&options.replaces_stopped, Shortfall::Stopped),
            (&options.replaces_unfinished, Shortfall::Unfinished),
        ] {
            if let Some(version) = version {
                self.shortfalls.insert(version.clone(), shortfall);
            }
        }
    }

    /// Returns `true` if the next write, of `bundle`, may be a rollback to a version from before the latest span.
    fn may_precede_span(&self, bundle: &Bundle) -> bool {
        if self.span_start.is_none() && bundle.fields.created_us >= self.retained_since_us {
            return false;
        }
        if let Some(position) = self.positions_by_version.get(&bundle.version) {
            return !self.is_in_span(*position);
        }
        let Some(last) = self.entries.last() else { return false };
        // The commit of a rollout can have an earlier timestamp than its bundle.
        let created_us = last.bundle.as_ref().map_or(0, |last| last.fields.created_us);
        bundle.fields.created_us <= last.write.written_at_us.max(created_us)
    }

    /// Withdraws the levels above `version`. Returns `false` if it is not on the stack.
    fn return_to(&mut self, version: &str, has_won: bool) -> bool {
        let Some(index) = self.stack.iter().rposition(|level| level.version == version) else { return false };
        for level in self.stack.split_off(index + 1) {
            if !has_won {
                self.contested_versions.insert(level.version);
            }
            if level.digest != self.stack[index].digest {
                self.withdrawn_digests.insert(level.digest);
            }
        }
        true
    }

    /// Records that the write at `position` has made the top level the key's value.
    fn serve_top(&mut self, position: usize, is_return: bool) {
        let top = self.stack.last_mut().expect("the write has a level");
        top.position = Some(position);
        let replaced = self.served_digest.replace(top.digest.clone());
        if is_return {
            // After a conflict, the replaced files can be below the restored ones.
            self.withdrawn_digests.extend(replaced);
        }
        self.withdrawn_digests.remove(&top.digest);
    }

    fn is_withdrawn(&self, version: &str, digest: &str) -> bool {
        self.withdrawn_digests.contains(digest) || self.shortfall(version) == Some(Shortfall::Unproven)
    }

    fn is_in_span(&self, position: usize) -> bool {
        self.span_start.is_none_or(|start| position >= start)
    }
}

impl Entry {
    fn revision(&self) -> Option<Revision<'_>> {
        Some(Revision { entry: self, bundle: self.bundle.as_ref()? })
    }
}

pub(super) fn parse_bundle(value: &Value) -> Option<Bundle> {
    let Value::Json(json) = value else { return None };
    Bundle::parse(json)
}

/// Returns `true` if the value is a bundle in any format, including one that this release cannot parse.
pub(super) fn looks_like_bundle(value: &Value) -> bool {
    #[derive(Deserialize)]
    #[expect(dead_code, reason = "only the presence of the fields matters")]
    struct CommonFields {
        bundle: u32,
        revision: IgnoredAny,
        digest: IgnoredAny,
        archive: IgnoredAny,
    }

    let Value::Json(json) = value else { return false };
    // Serde also accepts an array for a struct.
    json.starts_with('{') && serde_json::from_str::<CommonFields>(json).is_ok()
}
