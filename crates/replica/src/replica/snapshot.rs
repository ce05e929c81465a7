//! The stored format of a replica's state.
//!
//! ```text
//! "rumormill replica 1\n"   postcard of `Snapshot`   XXH3-64 of that postcard, little-endian
//! ```

use rumormill_core::DecodeError;
use rumormill_core::identity::Provenance;
use serde::{Deserialize, Serialize};
use xxhash_rust::xxh3::xxh3_64;

const HEADER: &[u8] = b"rumormill replica 1\n";

/// The reason that bytes are not a saved state for this replica.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum InvalidSnapshot {
    /// The bytes do not start like the result of [`Replica::save`](super::Replica::save).
    #[error("the bytes are not from `Replica::save`, or are from a later version")]
    Format,
    /// The checksum does not match.
    #[error("the bytes are truncated or damaged")]
    Damaged,
    /// A replica with this other kind of state has saved the bytes.
    #[error("the bytes contain another kind of state, '{0}'")]
    Kind(String),
    /// [`State::unmarshal`](crate::State::unmarshal) has failed.
    #[error(transparent)]
    State(#[from] DecodeError),
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Snapshot {
    pub(super) kind: String,
    pub(super) provenance: Provenance,
    pub(super) marshalled_state: Vec<u8>,
}

impl Snapshot {
    pub(super) fn encode(&self) -> Vec<u8> {
        let body = postcard::to_vec(self).expect("a snapshot always encodes");
        [HEADER, &body, &xxh3_64(&body).to_le_bytes()].concat()
    }

    pub(super) fn decode(bytes: &[u8], kind: &str) -> Result<Self, InvalidSnapshot> {
        let rest = bytes.strip_prefix(HEADER).ok_or(InvalidSnapshot::Format)?;
        let (body, checksum) = rest.split_last_chunk().ok_or(InvalidSnapshot::Damaged)?;
        if xxh3_64(body) != u64::from_le_bytes(*checksum) {
            return Err(InvalidSnapshot::Damaged);
        }
        let snapshot: Self = postcard::from_bytes(body).map_err(|_| InvalidSnapshot::Damaged)?;
        if snapshot.kind == kind { Ok(snapshot) } else { Err(InvalidSnapshot::Kind(snapshot.kind)) }
    }
}
