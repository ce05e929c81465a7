//! Deletes the claims that are no longer retained, and then the chunks that no claim needs.

use super::claims::{Claim, Claims, StoredClaim, parse_claim_key};
use crate::keys::fleet::chunks::{ChunkHash, chunk_registers, manifest_in, needed_chunks, parse_chunk_key};
use crate::keys::reserved::Family;
use rumormill_core::store::Key;
use rumormill_core::{Duration, Engine, Instant, Store};
use rumormill_rollout::Status;
use std::collections::BTreeSet;

/// The treatment of the revisions that are not in use.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Revisions {
    KeepLatest,
    Release,
}

/// Collects the chunks of a key. Uploads, and chunks whose claim may still arrive, are kept for `grace`.
pub(crate) fn collect_chunks(key: &Key, grace: Duration, engine: &mut Engine<Store>, now: Instant) {
    collect_claims(key, grace, Revisions::KeepLatest, engine, now);
}

pub(super) fn collect_claims(
    key: &Key,
    grace: Duration,
    revisions: Revisions,
    engine: &mut Engine<Store>,
    now: Instant,
) {
    let store = engine.state();
    let claims = Claims::read(key, store);
    if !claims.unknown.is_empty() {
        return;
    }
    let is_recent =
        |written_us: u64| store.unix(now).as_micros() < written_us.saturating_add(grace.as_micros());
    let in_use = manifests_in_use(key, store);
    let latest = if revisions == Revisions::KeepLatest { claims.latest_revisions() } else { Vec::new() };
    let is_retained = |stored: &&StoredClaim| match &stored.claim.revision {
        _ if stored.claim.manifest.is_some_and(|manifest| in_use.contains(&manifest)) => true,
        Some(_) => latest.iter().any(|revision| revision.has_files_of(&stored.claim)),
        None => is_recent(stored.written_us),
    };
    let (mut retained, mut released): (Vec<_>, Vec<_>) = claims.known.iter().partition(is_retained);
    if retained.iter().all(|stored| stored.claim.manifest.is_none()) {
        released.append(&mut retained);
    }
    // A manifest that is still on its way can list any chunk.
    let is_on_its_way = |stored: &&StoredClaim| {
        let is_missing =
            stored.claim.manifest.is_some_and(|manifest| needed_chunks(key, manifest, store).is_none());
        is_missing && is_recent(stored.written_us)
    };
    if retained.iter().any(is_on_its_way) {
        return;
    }
    let needed = chunks_of(key, manifests(&retained).chain(in_use.iter().copied()), store);
    let unclaimed = chunks_of(key, manifests(&released), store);
    let is_garbage =
        |hash, written_us| !needed.contains(&hash) && (unclaimed.contains(&hash) || !is_recent(written_us));
    let mut garbage: Vec<Key> = released.iter().map(|stored| stored.register.clone()).collect();
    garbage.extend(select_chunks(key, is_garbage, store));
    delete_all(&garbage, engine, now);
}

/// Deletes all claims and chunks of the purged keys under `prefix`, except those of their values and their running rollouts.
/// Returns the number of deleted chunks.
pub(crate) fn purge_chunks(
    prefix: &str,
    is_purged: impl Fn(&Key) -> bool,
    engine: &mut Engine<Store>,
    now: Instant,
) -> u64 {
    let store = engine.state();
    let with_claims =
        Family::ChunkClaim.scan(prefix, store).filter_map(|register| parse_claim_key(&register.key));
    let with_chunks =
        Family::Chunk.scan(prefix, store).filter_map(|register| Some(parse_chunk_key(&register.key)?.0));
    let keys: BTreeSet<Key> = with_claims.chain(with_chunks).filter(is_purged).collect();
    let mut garbage = Vec::new();
    for key in keys {
        let Claims { known, unknown } = Claims::read(&key, store);
        let mut in_use = manifests_in_use(&key, store);
        let arriving = known.iter().filter(|stored| is_value_on_its_way(&stored.claim, &key, store));
        in_use.extend(arriving.filter_map(|stored| stored.claim.manifest));
        let is_released =
            |stored: &StoredClaim| stored.claim.manifest.is_none_or(|manifest| !in_use.contains(&manifest));
        garbage.extend(known.into_iter().filter(is_released).map(|stored| stored.register));
        garbage.extend(unknown);
        let needed = chunks_of(&key, in_use.into_iter(), store);
        garbage.extend(select_chunks(&key, |hash, _| !needed.contains(&hash), store));
    }
    delete_all(&garbage, engine, now);
    garbage.iter().filter(|register| Family::Chunk.contains(register)).count() as u64
}

/// Returns the manifests of the key's concurrent values, any of which a delete can reveal, and of its running rollout.
pub(super) fn manifests_in_use(key: &Key, store: &Store) -> BTreeSet<ChunkHash> {
    let staged = Status::read(store, key).filter(Status::is_running).and_then(|status| status.value);
    let (writes, _) = store.register_writes(key);
    let values = writes.iter().filter_map(|write| write.value).chain(&staged);
    values.filter_map(manifest_in).collect()
}

/// Returns `true` if the claim has arrived before its write, and that write would become the key's value.
pub(super) fn is_value_on_its_way(claim: &Claim, key: &Key, store: &Store) -> bool {
    let Some(revision) = &claim.revision else { return false };
    let (writes, _) = store.register_writes(key);
    let would_win = writes.iter().all(|write| write.value.is_none() || write.stamp_us < revision.stamp_us);
    would_win && store.seen_up_to(&revision.writer) < revision.sequence
}

fn manifests(claims: &[&StoredClaim]) -> impl Iterator<Item = ChunkHash> {
    claims.iter().filter_map(|stored| stored.claim.manifest)
}

pub(super) fn chunks_of(
    key: &Key,
    manifests: impl Iterator<Item = ChunkHash>,
    store: &Store,
) -> BTreeSet<ChunkHash> {
    manifests.filter_map(|manifest| needed_chunks(key, manifest, store)).flatten().collect()
}

/// Returns the registers of the chunks of `key` that `is_selected` accepts by their hash and the time of their write.
fn select_chunks(key: &Key, is_selected: impl Fn(ChunkHash, u64) -> bool, store: &Store) -> Vec<Key> {
    let selected =
        chunk_registers(key, store).filter(|(hash, register)| is_selected(*hash, register.written_us));
    selected.map(|(_, register)| register.key).collect()
}

pub(super) fn delete_all(registers: &[Key], engine: &mut Engine<Store>, now: Instant) {
    for register in registers {
        engine.delete(register, now);
    }
}
