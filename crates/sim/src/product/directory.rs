//! Simulated directories, in which each file is one chunk.

use rumormill_agent::fleet::{Chunk, ChunkHash};
use rumormill_agent::request::ChunkedArchive;
use rumormill_core::hash;
use std::collections::BTreeSet;

/// The content of each file.
#[derive(Debug, Clone, Default)]
pub(super) struct Directory(pub(super) [u64; 4]);

impl Directory {
    pub(super) fn chunks(&self) -> Vec<Chunk> {
        self.0
            .iter()
            .enumerate()
            .map(|(file, content)| chunk(format!("{file}:{content}").as_bytes()))
            .collect()
    }

    pub(super) fn manifest(&self) -> Chunk {
        chunk(&self.chunks().iter().flat_map(|chunk| chunk.hash.0).collect::<Vec<u8>>())
    }

    pub(super) fn archive(&self) -> ChunkedArchive {
        let manifest = self.manifest();
        let chunks = self.chunks();
        let sizes = chunks.iter().chain([&manifest]).map(|chunk| (chunk.hash, chunk.bytes.len() as u32));
        ChunkedArchive { manifest: manifest.hash, sizes: sizes.collect() }
    }

    /// Returns the hashes of the manifest and the files.
    pub(super) fn hashes(&self) -> BTreeSet<ChunkHash> {
        self.archive().sizes.into_keys().collect()
    }
}

/// The agent does not compute hashes, so a weak one is enough here.
pub(super) fn chunk(bytes: &[u8]) -> Chunk {
    let digest = bytes.iter().fold(0, |digest, byte| hash::chain(digest, u64::from(*byte)));
    let hash = ChunkHash(digest.to_le_bytes().repeat(4).try_into().expect("32 bytes"));
    Chunk { hash, bytes: bytes.into() }
}
