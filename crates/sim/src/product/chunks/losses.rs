//! Finds the bundles that a crash has taken out of the guarantees, because it has lost one of their writes.

use crate::product::cluster::{Cluster, Stop};
use crate::product::support::{BUNDLE, key, node_id};
use rumormill_agent::fleet::{Bundle, ChunkHash, manifest_of, missing_chunks};
use rumormill_agent::keys::reserved::Family;
use rumormill_core::store::{RegisterWrite, Store};
use rumormill_core::{State, Value};

const CLAIM_PREFIX: &str = Family::ChunkClaim.prefix();

/// Stops a node, and returns those of `manifests` whose chunks, claim, end of claim or replacement it has lost.
pub(super) fn stop_and_find_losses(
    cluster: &mut Cluster,
    node: usize,
    stop: Stop,
    manifests: &[ChunkHash],
) -> Vec<ChunkHash> {
    let before = cluster.store(node).clone();
    cluster.stop(node, stop);
    let after = cluster.latest_store(node);
    let other_nodes = (0..cluster.hosts.len()).filter(|other| *other != node);
    let others: Vec<Store> = other_nodes.map(|other| cluster.latest_store(other)).collect();
    if others.iter().all(|other| other.version() == before.version()) {
        return Vec::new();
    }
    let own = claims(&before).filter(|claim| claim.writer.node == node_id(node));
    let mut affected: Vec<RegisterWrite<'_>> = own.filter(|claim| !contains(&after, claim)).collect();
    // The deletes of the chunks may have reached a node that the delete of their claim has not.
    for other in &others {
        for claim in claims(other) {
            let place = other.place(claim.writer, claim.sequence).expect("the claim is stored");
            let has_ended = |store: &Store| {
                store.has_seen(claim.writer, claim.sequence, place) && !contains(store, &claim)
            };
            if has_ended(&before) && !has_ended(&after) {
                affected.push(claim);
            }
        }
    }
    let is_affected = |manifest: &ChunkHash| affected.iter().any(|claim| names_manifest(claim, manifest));
    let mut losses: Vec<ChunkHash> = manifests.iter().copied().filter(is_affected).collect();
    let had_only_copy = |manifest: &ChunkHash| {
        let is_complete = |store: &Store| missing_chunks(&key(BUNDLE), *manifest, store).is_empty();
        is_complete(&before) && !is_complete(&after) && !others.iter().any(is_complete)
    };
    losses.extend(manifests.iter().copied().filter(had_only_copy));
    // Deletes of chunks may also have reached a node that has not received the key's next value.
    let value = Bundle::read(&key(BUNDLE), &before);
    if value != Bundle::read(&key(BUNDLE), &after) {
        let other_values = others.iter().filter_map(|other| Bundle::read(&key(BUNDLE), other));
        let replaced = other_values.filter(|other| Some(other) != value.as_ref());
        losses.extend(replaced.filter_map(|bundle| manifest_of(&bundle)));
    }
    losses
}

fn claims(store: &Store) -> impl Iterator<Item = RegisterWrite<'_>> {
    let writes =
        store.register_writes_from(CLAIM_PREFIX).take_while(|(key, _)| key.starts_with(CLAIM_PREFIX));
    writes.map(|(_, write)| write).filter(|write| write.value.is_some())
}

fn contains(store: &Store, claim: &RegisterWrite<'_>) -> bool {
    claims(store).any(|stored| stored.id == claim.id)
}

fn names_manifest(claim: &RegisterWrite<'_>, manifest: &ChunkHash) -> bool {
    matches!(claim.value, Some(Value::Bytes(bytes)) if bytes.windows(32).any(|window| window == manifest.0))
}
