//! The life cycle of the chunks in which a large bundle is stored.
//!
//! A chunk is a reserved register, named by its bundle's key and the hash of its content. A bundle names one chunk, its
//! *manifest*, which lists the others. The agent treats all other chunks as opaque, and leaves the hashing to the driver.
//!
//! A node writes a *claim* before it uploads a bundle, and another when it makes a bundle the key's value. Claims are replicated,
//! so a node without a history knows them too. Two rules keep every claimed bundle complete:
//!
//! 1. `collection` deletes a chunk only together with all claims that need it. It keeps the claims of the latest three revisions,
//!    of the running rollout, and of the uploads of the last hour. If the key no longer has a bundle, `expiry` ends its revisions.
//! 2. A collector may not have received a claim, for example during a partition. The claim's owner then receives the delete of a
//!    chunk that it still needs, and `keeper` writes that chunk again before the delete reaches its disk.
//!
//! A node therefore makes a bundle the key's value only if it has all chunks, whether by a deployment, a commit, a rollback or
//! a plain write.
//!
//! Neither rule depends on clocks or on reaching other nodes, so offline machines do not delay collection, and a reused chunk is
//! not sent again.

mod claims;
mod collection;
mod expiry;
mod keeper;
mod access;

pub use crate::keys::fleet::chunks::{
    Chunk, ChunkHash, manifest_of, missing_chunks, parse_manifest, read_chunk, stored_chunks,
};
pub use access::{ChunkAccess, ReadableChunks};
pub use claims::retained_manifests;

pub(crate) use crate::keys::fleet::chunks::{
    check_key_length, chunk_key, has_files, needed_chunks, require_chunks,
};
pub(crate) use collection::{collect_chunks, purge_chunks};
pub(crate) use keeper::{ChunkKeeper, claim_revision};
