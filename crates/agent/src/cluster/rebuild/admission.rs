//! Decides a node's response to the offer of a later epoch.

use super::epoch::Epoch;
use super::message::Offer;
use crate::keys::reserved::is_reserved;
use rumormill_api::held::Decision;
use rumormill_core::Store;
use rumormill_core::hash::part;
use std::collections::BTreeSet;

/// Number of keys in a sample. If two larger stores have a twentieth of their keys in common, it contains one of them
/// in all but two of a million cases.
const SAMPLE_SIZE: usize = 256;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Admission {
    /// The node has no old data.
    Enter,
    Merge,
    /// An operator is merging two clusters that have nothing in common.
    Join,
    /// That merge needs a sample of the peer's keys, which its next offer contains.
    AwaitSample,
    Hold,
    Discard,
}

/// Returns the fate of `store`, whose epoch is `own`. `is_merge` is set if either end has just been told to merge.
pub(super) fn admit(
    epoch: &Epoch,
    offer: &Offer,
    store: &Store,
    own: Option<&Epoch>,
    is_merge: bool,
) -> Admission {
    if !epoch.finds_data_old(store, own) {
        return Admission::Enter;
    }
    // An old machine of the restored cluster has its keys or names, and needs a decision about held nodes.
    if is_merge && !epoch.shares_names_with(&offer.node, store) {
        let Some(sample) = &offer.key_sample else { return Admission::AwaitSample };
        if key_hashes(store).all(|hash| !sample.contains(&hash)) {
            return Admission::Join;
        }
    }
    match offer.decision {
        Decision::Merge => Admission::Merge,
        Decision::Discard => Admission::Discard,
        _ => Admission::Hold,
    }
}

/// Returns the lowest hashes of the store's keys.
pub(super) fn sample_keys(store: &Store) -> BTreeSet<u64> {
    let mut sample = BTreeSet::new();
    for hash in key_hashes(store) {
        sample.insert(hash);
        if sample.len() > SAMPLE_SIZE {
            sample.pop_last();
        }
    }
    sample
}

fn key_hashes(store: &Store) -> impl Iterator<Item = u64> {
    let entries = store.iter().filter(|entry| !is_reserved(entry.key.as_str()));
    entries.map(|entry| part(entry.key.as_str(), &[]))
}
