//! Cuts an archive into chunks, so that a change of a file changes few of them.
//!
//! Each chunk is a gzip member that contains a part of the tar file. A run of small files that is too long for one chunk is cut
//! before the file whose path has the lowest hash, and so on. A file that grows therefore moves no boundary outside its chunk.
//! A large file has its own chunks, which are cut by their content.

use super::contents::Contents;
use super::error::ArchiveError;
use super::tar_gz::{Archive, append_entry};
use fastcdc::v2020::FastCDC;
use flate2::Compression;
use flate2::write::GzEncoder;
use ring::digest::{SHA256, digest};
use rumormill_agent::fleet::{Chunk, ChunkHash, parse_manifest};
use rumormill_core::store::VALUE_BYTES_MAX;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::Arc;
use tar::Builder;
use xxhash_rust::xxh3::xxh3_64;

/// Maximum size of a chunk before compression. At the limits of a bundle, its manifest then has about the same size.
const PIECE_BYTES_MAX: usize = 40 << 10;

/// Chunks by their hashes, which have been computed from their bytes.
#[derive(Debug, Clone, Default)]
pub struct Chunks(BTreeMap<ChunkHash, Arc<[u8]>>);

/// A small file, with its headers and its padding.
struct Record {
    path_hash: u64,
    bytes: Vec<u8>,
}

/// Collects the chunks of one archive.
#[derive(Default)]
struct Cutter {
    chunks: Chunks,
    manifest: Vec<u8>,
}

pub fn hash_chunk(bytes: impl Into<Arc<[u8]>>) -> Chunk {
    let bytes = bytes.into();
    let hash = digest(&SHA256, &bytes).as_ref().try_into().expect("SHA-256 has 32 bytes");
    Chunk { hash: ChunkHash(hash), bytes }
}

impl Chunks {
    pub fn insert(&mut self, Chunk { hash, bytes }: Chunk) {
        self.0.insert(hash, bytes);
    }

    pub fn get(&self, hash: ChunkHash) -> Option<&Arc<[u8]>> {
        self.0.get(&hash)
    }

    pub fn sizes(&self) -> BTreeMap<ChunkHash, u32> {
        self.0.iter().map(|(hash, bytes)| (*hash, bytes.len() as u32)).collect()
    }

    /// Returns the hashes in a manifest.
    pub fn listed_in(&self, manifest: ChunkHash) -> Result<Vec<ChunkHash>, ArchiveError> {
        let bytes = self.get(manifest).ok_or(ArchiveError::MissingChunk(manifest))?;
        Ok(parse_manifest(bytes).ok_or_else(|| io::Error::other("its manifest is not a list of hashes"))?)
    }

    /// Joins the chunks that a manifest lists.
    pub fn archive(&self, manifest: ChunkHash) -> Result<Archive, ArchiveError> {
        let mut parts = Vec::new();
        for hash in self.listed_in(manifest)? {
            parts.push(self.get(hash).ok_or(ArchiveError::MissingChunk(hash))?.clone());
        }
        Ok(Archive::from_chunks(parts))
    }
}

impl Contents {
    /// Returns the hash of the manifest, and all chunks including that one.
    pub fn pack_in_chunks(&self) -> Result<(ChunkHash, Chunks), ArchiveError> {
        let mut cutter = Cutter::default();
        let mut run = Vec::new();
        let mut builder = Builder::new(Vec::new());
        for (path, entry) in self.entries() {
            append_entry(&mut builder, path, entry)?;
            let bytes = std::mem::take(builder.get_mut());
            if bytes.len() <= PIECE_BYTES_MAX {
                run.push(Record { path_hash: xxh3_64(path.as_bytes()), bytes });
                continue;
            }
            cutter.add_run(&std::mem::take(&mut run))?;
            for piece in FastCDC::new(&bytes, PIECE_BYTES_MAX / 4, PIECE_BYTES_MAX / 2, PIECE_BYTES_MAX) {
                cutter.add_piece(&bytes[piece.offset..][..piece.length])?;
            }
        }
        cutter.add_run(&run)?;
        // The builder now contains only the end of the tar file.
        cutter.add_piece(&builder.into_inner()?)?;
        if cutter.manifest.len() > VALUE_BYTES_MAX {
            return Err(ArchiveError::TooManyChunks);
        }
        let manifest = hash_chunk(cutter.manifest);
        let hash = manifest.hash;
        cutter.chunks.insert(manifest);
        Ok((hash, cutter.chunks))
    }
}

impl Cutter {
    fn add_run(&mut self, run: &[Record]) -> io::Result<()> {
        if run.is_empty() {
            return Ok(());
        }
        if run.iter().map(|record| record.bytes.len()).sum::<usize>() <= PIECE_BYTES_MAX {
            let parts: Vec<&[u8]> = run.iter().map(|record| record.bytes.as_slice()).collect();
            return self.add_piece(&parts.concat());
        }
        let cut = (1..run.len()).min_by_key(|index| run[*index].path_hash).expect("one record fits");
        self.add_run(&run[..cut])?;
        self.add_run(&run[cut..])
    }

    fn add_piece(&mut self, piece: &[u8]) -> io::Result<()> {
        let mut encoder = GzEncoder::new(Vec::new(), Compression::best());
        encoder.write_all(piece)?;
        let chunk = hash_chunk(encoder.finish()?);
        self.manifest.extend(chunk.hash.0);
        self.chunks.insert(chunk);
        Ok(())
    }
}
