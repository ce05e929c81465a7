//! Writes this node's claims, and restores the chunks that they need.

use super::claims::{Claim, Claims, Revision, parse_claim_key};
use super::collection::{collect_chunks, manifests_in_use};
use super::expiry::{REVIEW_INTERVAL, review_keys};
use crate::keys::fleet::bundle::Bundle;
use crate::keys::fleet::chunks::{
    ChunkHash, bytes_of, chunk_key, manifest_in, manifest_of, missing_chunks, parse_chunk_key, parse_manifest,
};
use crate::keys::reserved::{Family, is_reserved};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Engine, Instant, Store};
use std::collections::{BTreeMap, BTreeSet};

/// The default time for which an upload is retained without a deployment. It allows for a slow link, and for repeating `apply`.
const GRACE: Duration = Duration::from_secs(3_600);

#[derive(Debug)]
pub(crate) struct ChunkKeeper {
    pub(crate) grace: Duration,
    /// All chunks as of their latest event, by register. The store shares their bytes.
    chunks: BTreeMap<Key, Value>,
    /// The registers that this process has restored.
    restored: BTreeSet<Key>,
    /// The registers of the manifests that clients have sent to this process, and that have not become a key's value since.
    undeployed: BTreeSet<Key>,
    next_review_at: Instant,
}

impl ChunkKeeper {
    pub(crate) fn new(store: &Store) -> Self {
        let mut keeper = Self {
            grace: GRACE,
            chunks: BTreeMap::new(),
            restored: BTreeSet::new(),
            undeployed: BTreeSet::new(),
            next_review_at: Instant::ZERO,
        };
        keeper.on_store_replaced(store);
        keeper
    }

    pub(crate) fn on_store_replaced(&mut self, store: &Store) {
        let registers = Family::Chunk.scan("", store);
        self.chunks = registers.map(|register| (register.key, register.value.clone())).collect();
        self.restored.clear();
        self.undeployed.clear();
    }

    /// Records that a client has sent the bytes of a manifest, and so has its files.
    pub(crate) fn on_manifest_received(&mut self, key: &Key, manifest: ChunkHash, store: &Store) {
        if !manifests_in_use(key, store).contains(&manifest) {
            self.undeployed.extend(chunk_key(key, manifest));
        }
    }

    pub(crate) fn is_undeployed_upload(&self, key: &Key, manifest: ChunkHash) -> bool {
        chunk_key(key, manifest).is_some_and(|register| self.undeployed.contains(&register))
    }

    /// Claims the chunks of an upload, unless this node has done so recently.
    pub(crate) fn claim_upload(
        &self,
        key: &Key,
        manifest: ChunkHash,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        let claim = Claim { manifest: Some(manifest), revision: None };
        let store = engine.state();
        let renewed_since_us = store.unix(now).as_micros().saturating_sub(self.grace.as_micros() / 2);
        if !Claims::read(key, store).own().any(|own| own.claim == claim && own.written_us > renewed_since_us)
        {
            claim.write(key, engine, now);
        }
    }

    /// Releases expired chunks, if a review is due. `retention` is that of this node's history.
    pub(crate) fn review(&mut self, retention: Duration, engine: &mut Engine<Store>, now: Instant) {
        if now >= self.next_review_at {
            self.next_review_at = now + REVIEW_INTERVAL;
            review_keys(retention, self.grace, engine, now);
        }
    }

    pub(crate) fn on_key_changed(
        &mut self,
        key: &Key,
        is_local: bool,
        engine: &mut Engine<Store>,
        now: Instant,
    ) {
        if Family::Chunk.contains(key) {
            self.on_chunk_changed(key, engine, now);
        } else if Family::ChunkClaim.contains(key) {
            self.delete_needless_restores(key, engine, now);
        } else if !self.chunks.is_empty() && !is_reserved(key.as_str()) {
            if let Some(manifest) = engine.state().register(key).and_then(manifest_in)
                && let Some(register) = chunk_key(key, manifest)
            {
                self.undeployed.remove(&register);
            }
            let ends_upload = claim_revision(key, is_local, engine, now);
            // The commit of a rollout displaces a revision after the deployment's own collection.
            if ends_upload {
                collect_chunks(key, self.grace, engine, now);
            }
        }
    }

    fn on_chunk_changed(&mut self, register: &Key, engine: &mut Engine<Store>, now: Instant) {
        if let Some(value) = engine.state().register(register) {
            self.chunks.insert(register.clone(), value.clone());
            return;
        }
        if self.is_claimed(register, engine.state())
            && let Some(value) = self.chunks.get(register)
            && engine.set(register, value.clone(), None, now).is_ok()
        {
            self.restored.insert(register.clone());
            return;
        }
        self.chunks.remove(register);
        self.restored.remove(register);
        self.undeployed.remove(register);
    }

    /// Undoes the restores for a claim that has ended. Its end can arrive after the deletes of its chunks, which may be a purge.
    fn delete_needless_restores(&mut self, claim_register: &Key, engine: &mut Engine<Store>, now: Instant) {
        let key = parse_claim_key(claim_register);
        let is_needless = |register: &&Key| {
            parse_chunk_key(register).map(|(owner, _)| owner) == key
                && !self.is_claimed(register, engine.state())
        };
        let needless: Vec<Key> = self.restored.iter().filter(is_needless).cloned().collect();
        for register in needless {
            self.restored.remove(&register);
            engine.delete(&register, now);
        }
    }

    /// Returns `true` if one of this node's claims needs the chunk.
    fn is_claimed(&self, register: &Key, store: &Store) -> bool {
        let Some((key, hash)) = parse_chunk_key(register) else { return false };
        // The store may already have lost the manifest in the same merge.
        let listed_in = |manifest| parse_manifest(bytes_of(self.chunks.get(&chunk_key(&key, manifest)?)?)?);
        let needs_chunk =
            |manifest| manifest == hash || listed_in(manifest).is_some_and(|listed| listed.contains(&hash));
        Claims::read(&key, store).own().filter_map(|own| own.claim.manifest).any(needs_chunk)
    }
}

/// Claims the key's value as a revision, if this node has written or uploaded it. Any node can commit a rollout.
///
/// Returns `true` if that claim replaces the claim of an upload.
pub(crate) fn claim_revision(key: &Key, is_local: bool, engine: &mut Engine<Store>, now: Instant) -> bool {
    let store = engine.state();
    let claims = Claims::read(key, store);
    if claims.known.is_empty() {
        return false;
    }
    let Some(claim) = claim_of_value(key, store) else { return false };
    let is_its_upload = |other: &Claim| other.revision.is_none() && other.manifest == claim.manifest;
    let upload = claims.own().find(|own| is_its_upload(&own.claim));
    if (!is_local && upload.is_none()) || claims.own().any(|own| own.claim == claim) {
        return false;
    }
    claim.write(key, engine, now);
    if let Some(upload) = upload {
        engine.delete(&upload.register, now);
    }
    if is_local {
        withdraw_undone_revisions(key, &claim, &claims, engine, now);
    }
    upload.is_some()
}

fn claim_of_value(key: &Key, store: &Store) -> Option<Claim> {
    let bundle = Bundle::read(key, store)?;
    let manifest = manifest_of(&bundle);
    let (writes, winner) = store.register_writes(key);
    let write = writes.iter().find(|write| Some(write.id) == winner)?;
    let revision = Revision {
        version: bundle.version,
        stamp_us: write.stamp_us,
        writer: write.writer.clone(),
        sequence: write.sequence,
    };
    Some(Claim { manifest, revision: Some(revision) })
}

/// If `restored` is a rollback, turns the revisions that it undoes into uploads. They would otherwise displace the target of the
/// next rollback.
fn withdraw_undone_revisions(
    key: &Key,
    restored: &Claim,
    claims: &Claims,
    engine: &mut Engine<Store>,
    now: Instant,
) {
    let earlier_writes = claims.known.iter().filter(|stored| stored.claim.version() == restored.version());
    let Some(written_us) = earlier_writes.filter_map(|stored| stored.claim.stamp_us()).max() else { return };
    for stored in &claims.known {
        let is_undone =
            stored.claim.stamp_us().is_some_and(|at| at > written_us && Some(at) < restored.stamp_us());
        if !is_undone {
            continue;
        }
        if let Some(manifest) = stored.claim.manifest
            && missing_chunks(key, manifest, engine.state()).is_empty()
        {
            Claim { manifest: Some(manifest), revision: None }.write(key, engine, now);
        }
        engine.delete(&stored.register, now);
    }
}
