//! Filters the key changes in the history, groups them into bursts, and determines how to undo them.

use crate::live::model::sources::rollouts::UNCONFIRMED_ABORT;
use rumormill_api::history::{RollbackView, VersionView};
use rumormill_core::ordered::Map;
use rumormill_core::sort::sort_by;

/// Maximum time between two changes of a burst, in microseconds.
const BURST_GAP_US: u64 = 10_000_000;

/// Minimum number of changes that are listed as one burst.
const BURST_MIN: usize = 4;

/// Selects changes. An empty field selects all.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Filter {
    pub prefix: String,
    /// The name of the node that made the write.
    pub node: String,
    /// A part of the token's name.
    pub token: String,
}

impl Filter {
    pub fn matches(&self, change: &VersionView) -> bool {
        let node = change.node.as_ref().map_or("", |node| node.as_str());
        let token = change.token.as_deref().unwrap_or_default().to_ascii_lowercase();
        change.key.starts_with(&self.prefix)
            && (self.node.is_empty() || self.node == node)
            && token.contains(&self.token.trim().to_ascii_lowercase())
    }
}

/// A rollback that the user has requested and not confirmed yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Undo {
    /// Restores the state of a key before the version `id`.
    Change { key: String, id: String },
    /// Writes the version `id` of a key again. `at_us` is the time of that version.
    Restore { key: String, id: String, at_us: u64 },
    /// Restores the keys under a prefix to their state at a time on the connected node's clock.
    Prefix { prefix: String, to_us: u64 },
}

impl Undo {
    /// Returns the rollback of `prefix` to just before `changes`, if their arrival times are known. The dashboard
    /// offers no rollback of the whole store.
    pub fn of_prefix(prefix: &str, changes: &[&VersionView]) -> Option<Self> {
        let first_us = changes.iter().map(|change| change.local_us).min()??;
        (!prefix.is_empty())
            .then(|| Self::Prefix { prefix: prefix.to_owned(), to_us: first_us.saturating_sub(1) })
    }
}

/// Returns the keys whose rollouts a rollback aborts.
pub fn aborted_keys(rollback: &RollbackView) -> Vec<&str> {
    let rollouts = rollback.aborted.iter().flat_map(|aborted| &aborted.rollouts);
    rollouts.map(|rollout| rollout.key.as_str()).collect()
}

/// Returns a warning if the response to a rollback reports an abort that no other node has confirmed.
pub fn abort_warning(response: &str) -> Option<&'static str> {
    let rollback: RollbackView = serde_json::from_str(response).ok()?;
    rollback.aborted?.unconfirmed.then_some(UNCONFIRMED_ABORT)
}

/// Groups the changes that one token made in quick succession under one top-level prefix. Every other change forms
/// a group of its own. The input and the output are newest first.
pub fn bursts<'a>(changes: &[&'a VersionView]) -> Vec<Vec<&'a VersionView>> {
    let mut streams: Map<_, Vec<&VersionView>> = Map::new();
    for &change in changes {
        let top_level = change.key.split_once('/').map(|(first, _)| first);
        streams.or_default((&change.token, top_level)).push(change);
    }
    let mut bursts = Vec::new();
    for stream in streams.values() {
        for run in stream.chunk_by(|newer, older| newer.at_us.abs_diff(older.at_us) <= BURST_GAP_US) {
            let size = if run.len() >= BURST_MIN { run.len() } else { 1 };
            bursts.extend(run.chunks(size).map(<[_]>::to_vec));
        }
    }
    sort_by(&mut bursts, |a, b| b[0].at_us.cmp(&a[0].at_us));
    bursts
}

/// Returns the longest common prefix that ends in a slash, or an empty string.
pub fn common_prefix<'a>(burst: &[&'a VersionView]) -> &'a str {
    let key = &burst[0].key;
    let mut prefixes = key.rmatch_indices('/').map(|(index, _)| &key[..=index]);
    prefixes.find(|prefix| burst.iter().all(|change| change.key.starts_with(prefix))).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::fixtures::id;

    fn change(key: &str, token: &str, at_s: u64) -> VersionView {
        let mut change = VersionView::default();
        change.key = key.to_owned();
        change.id = at_s.to_string();
        change.token = Some(token.to_owned());
        change.node = Some(id("n10"));
        change.at_us = at_s * 1_000_000;
        change.local_us = Some(change.at_us);
        change
    }

    #[test]
    fn burst_does_not_hide_another_token_prefix_or_time() {
        let changes = [
            change("jobs/a/1", "cron", 99),
            change("jobs/a/2", "alice", 98),
            change("jobs/a/3", "cron", 97),
            change("auth/db", "cron", 96),
            change("jobs/a/4", "cron", 95),
            change("jobs/ab/5", "cron", 94),
            change("jobs/a/6", "cron", 10),
        ];
        let bursts = bursts(&changes.each_ref());
        let found: Vec<_> = bursts.iter().map(|burst| (burst.len(), common_prefix(burst))).collect();
        assert_eq!(found, [(4, "jobs/"), (1, "jobs/a/"), (1, "auth/"), (1, "jobs/a/")]);
        let expected = Undo::Prefix { prefix: "jobs/".to_owned(), to_us: 93_999_999 };
        assert_eq!(Undo::of_prefix("jobs/", &bursts[0]), Some(expected));
        assert_eq!(Undo::of_prefix("", &bursts[0]), None);
    }

    #[test]
    fn only_an_unconfirmed_abort_causes_a_warning() {
        let warns =
            |rollback: &RollbackView| abort_warning(&serde_json::to_string(rollback).unwrap()).is_some();
        let mut rollback = RollbackView::default();
        assert!(!warns(&rollback));
        for is_unconfirmed in [false, true] {
            rollback.aborted.get_or_insert_default().unconfirmed = is_unconfirmed;
            assert_eq!(warns(&rollback), is_unconfirmed);
        }
    }

    #[test]
    fn filter_needs_all_of_its_fields() {
        for (fields, expected) in [
            (["a/", "n10", "Bot"], true),
            (["b", "", ""], false),
            (["", "n1", ""], false),
            (["", "", "x"], false),
        ] {
            let [prefix, node, token] = fields.map(str::to_owned);
            assert_eq!(
                Filter { prefix, node, token }.matches(&change("a/b", "deploy-bot", 1)),
                expected,
                "{fields:?}"
            );
        }
    }
}
