//! The chunks of large [bundles](crate::deployments).
//!
//! An archive that does not fit into its bundle is stored in *chunks* of at most 64 KiB, whose concatenation is the archive.
//! Another chunk, the *manifest*, is the concatenation of their SHA-256 hashes. In text, a hash is in URL-safe Base64 without
//! padding. The hash of the manifest takes the place of the archive in a bundle and in requests.

use serde::{Deserialize, Serialize};

/// Body of `POST chunks/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ChunkUpload {
    /// The hash of the manifest.
    pub manifest: String,
    /// Chunks that the manifest lists, in standard Base64. The first request must include the manifest itself.
    pub chunks: Vec<String>,
}

/// Response to `POST chunks/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MissingChunks {
    /// The number of chunks that the node still lacks. The upload is complete when it is 0.
    pub count: u32,
    /// The hashes of up to 16 of them.
    pub next: Vec<String>,
}

/// Describes an archive before its upload, for a dry run of a deployment.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct PlannedUpload {
    /// The `digest` that the bundle will have.
    pub digest: String,
    /// The hash and the size in bytes of each chunk, including the manifest.
    pub sizes: Vec<(String, u32)>,
}
