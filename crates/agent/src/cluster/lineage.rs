//! The IDs by which a backup names its cluster, and the record of the clusters from which this one was restored.

use crate::keys::fleet::leaves::write;
use crate::keys::reserved::Family;
use rumormill_api::restores::{ClusterId, Lineage};
use rumormill_core::identity::Identity;
use rumormill_core::{Engine, Instant, Store};

/// Maximum number of IDs that one restore records. It is the number of founders that a cluster can have.
const RECORDED_IDS_MAX: usize = 32;

pub(crate) fn lineage(identity: &Identity, store: &Store) -> Lineage {
    let mut lineage = Lineage::default();
    lineage.own.extend(identity.founder_hashes().map(ClusterId));
    for register in Family::RestoredCluster.scan("", store) {
        let id = Family::RestoredCluster.suffix_of(register.key.as_str()).and_then(|id| id.parse().ok());
        lineage.restored_from.extend(id.map(ClusterId));
    }
    lineage
}

pub(crate) fn record_restore(
    source: &[ClusterId],
    identity: &Identity,
    engine: &mut Engine<Store>,
    now: Instant,
) {
    let known = lineage(identity, engine.state());
    let new_ids = source.iter().filter(|id| !known.continues(&[**id]));
    for ClusterId(id) in new_ids.take(RECORDED_IDS_MAX) {
        write(&Family::RestoredCluster.key(id), &true, None, engine, now);
    }
}
