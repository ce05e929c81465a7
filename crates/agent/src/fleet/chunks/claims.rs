//! The registers with which nodes retain chunks.
//!
//! Each node has its own register for each claim, so a collector's delete cannot remove a claim that it has not received. Their
//! prefix sorts before that of chunks, so a repair delivers the end of a claim before the deletes of its chunks.

use crate::keys::fleet::chunks::ChunkHash;
use crate::keys::reserved::Family;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Engine, Instant, NodeId, Store, Writer, hash, record};
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;

/// Number of revisions whose chunks are retained: the current one, and the targets of two rollbacks.
const REVISIONS_MAX: usize = 3;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Claim {
    /// `None` for a revision without chunks, which displaces earlier revisions like any other.
    pub(super) manifest: Option<ChunkHash>,
    /// `None` for an upload.
    pub(super) revision: Option<Revision>,
}

/// A write of a bundle to its key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Revision {
    pub(super) version: String,
    pub(super) stamp_us: u64,
    pub(super) writer: Writer,
    pub(super) sequence: u32,
}

#[derive(Debug)]
pub(super) struct StoredClaim {
    pub(super) register: Key,
    pub(super) written_us: u64,
    pub(super) is_own: bool,
    pub(super) claim: Claim,
}

/// The claims of one key.
#[derive(Debug, Default)]
pub(super) struct Claims {
    pub(super) known: Vec<StoredClaim>,
    /// The registers that this release cannot decode.
    pub(super) unknown: Vec<Key>,
}

impl Claim {
    /// Writes this node's claim. It does nothing if the key is too long to have chunks.
    pub(super) fn write(&self, key: &Key, engine: &mut Engine<Store>, now: Instant) {
        let subject = match &self.revision {
            Some(revision) => revision.version.clone(),
            None => self.manifest.map(|manifest| manifest.to_string()).unwrap_or_default(),
        };
        let subject = hash::part(&subject, &[]);
        let suffix = format!("{key}:{subject:016x}{}", owner_suffix(engine.id()));
        let Some(register) = Family::ChunkClaim.try_key(suffix) else { return };
        let value = Value::bytes(&record::encode(self)).expect("a claim is small");
        // The key is reserved, so it cannot contain another kind of value.
        let _ = engine.set(&register, value, None, now);
    }

    /// Returns `true` if both claims are for the same files.
    pub(super) fn has_files_of(&self, other: &Self) -> bool {
        match (self.manifest, other.manifest) {
            (None, None) => self.version() == other.version(),
            (own, others) => own == others,
        }
    }

    pub(super) fn version(&self) -> Option<&str> {
        Some(&self.revision.as_ref()?.version)
    }

    pub(super) fn stamp_us(&self) -> Option<u64> {
        Some(self.revision.as_ref()?.stamp_us)
    }
}

impl Claims {
    pub(super) fn read(key: &Key, store: &Store) -> Self {
        let own_suffix = owner_suffix(&store.writer().node);
        let mut claims = Self::default();
        for register in Family::ChunkClaim.scan(&format!("{key}:"), store) {
            if parse_claim_key(&register.key).as_ref() != Some(key) {
                continue;
            }
            let decoded = match register.value {
                Value::Bytes(bytes) => record::decode(bytes).ok(),
                Value::Json(_) => None,
            };
            let Some(claim) = decoded else {
                claims.unknown.push(register.key);
                continue;
            };
            let is_own = register.key.as_str().ends_with(&own_suffix);
            claims.known.push(StoredClaim {
                register: register.key,
                written_us: register.written_us,
                is_own,
                claim,
            });
        }
        claims
    }

    pub(super) fn own(&self) -> impl Iterator<Item = &StoredClaim> {
        self.known.iter().filter(|stored| stored.is_own)
    }

    /// Returns one claim of each of the latest revisions with different files, newest first.
    pub(super) fn latest_revisions(&self) -> Vec<&Claim> {
        let mut revisions: Vec<&Claim> =
            self.known.iter().map(|stored| &stored.claim).filter(|claim| claim.revision.is_some()).collect();
        revisions.sort_by_key(|claim| Reverse(claim.stamp_us()));
        let mut latest: Vec<&Claim> = Vec::new();
        for claim in revisions {
            if latest.len() < REVISIONS_MAX && !latest.iter().any(|newer| newer.has_files_of(claim)) {
                latest.push(claim);
            }
        }
        latest
    }
}

/// Returns the manifests of the latest revisions of a key, newest first.
pub fn retained_manifests(key: &Key, store: &Store) -> Vec<ChunkHash> {
    Claims::read(key, store).latest_revisions().iter().filter_map(|claim| claim.manifest).collect()
}

/// Returns the key of the bundle to which a register belongs.
pub(super) fn parse_claim_key(register: &Key) -> Option<Key> {
    let (key, _) = Family::ChunkClaim.suffix_of(register.as_str())?.rsplit_once(':')?;
    Key::new(key).ok()
}

fn owner_suffix(node: &NodeId) -> String {
    format!("-{:016x}", hash::part(node.as_str(), &[]))
}
