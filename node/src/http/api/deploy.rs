//! API routes that upload, deploy and compare bundles.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::chunks::{RESTRICTED_CHUNKS, parse_hash};
use super::rollouts::respond_if_still_authorized;
use crate::archive::{ArchiveError, Chunks, Contents, Files, hash_chunk};
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{
    Body, Failure, PathParams, missing_chunks_error, over_budget_error, problem, unmapped_error,
};
use crate::http::routes::{Routes, endpoint};
use crate::http::scope::AttributedHandle;
use crate::read::{ScopedReader, admit_response};
use crate::runtime::gate::SyncRequirement;
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Json};
use data_encoding::BASE64;
use rumormill_agent::fleet::{Bundle, Chunk, ChunkAccess, ChunkHash, parse_manifest};
use rumormill_agent::keys::write::parse_client_key;
use rumormill_agent::request::{ChunkedArchive, Deploy, UploadChunks};
use rumormill_api::Role;
use rumormill_api::chunks::{ChunkUpload, MissingChunks, PlannedUpload};
use rumormill_api::deployments::{BundleDiff, DeployRequest, DeployStart, DiffRequest};
use rumormill_core::store::Key;
use rumormill_replica::http::auth::authorization::Permissions;
use tokio::sync::Semaphore;

/// Maximum size of the files whose lines a diff shows. Any two archives without chunks fit.
const DIFF_TEXT_BYTES_MAX: u64 = 4 << 20;

/// Maximum number of missing chunks that a response names.
const NEXT_CHUNKS_MAX: usize = 16;

/// Lets one request at a time process archives, which bounds their memory and CPU time.
static ARCHIVE_WORK: Semaphore = Semaphore::const_new(1);

pub(in crate::http) fn routes() -> Routes {
    let policy = |role| RoutePolicy::new(role, ScopeRule::PathKey, SyncRequirement::Ready);
    Routes::new()
        .api_route(endpoint!(upload_chunks), policy(Role::Write))
        .api_route(endpoint!(deploy), policy(Role::Write))
        .api_route(endpoint!(diff_bundle), policy(Role::Read))
}

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        if let ArchiveError::MissingChunk(_) = error {
            let detail =
                "the node lacks chunks of that bundle: they have not arrived yet, or have been removed";
            return missing_chunks_error(detail);
        }
        invalid_archive(error.to_string())
    }
}

/// Stores chunks of a large bundle, before its deployment.
///
/// The request can be repeated. Chunks that no deployment has used are retained for an hour.
#[utoipa::path(post, path = "/chunks/{*key}", tag = "store", request_body = ChunkUpload, params(
    ("key" = String, Path, description = "The key of the bundle, percent-encoded"),
), responses(
    (status = 200, description = "The chunks that the node still lacks", body = MissingChunks),
    (status = 507, description = "The store is full"),
))]
async fn upload_chunks(
    reader: ScopedReader,
    PathParams(key): PathParams,
    Body(body): Body<ChunkUpload>,
) -> Result<Json<MissingChunks>, Failure> {
    let mut request = UploadChunks { key, manifest: parse_hash(&body.manifest)?, chunks: Vec::new() };
    for text in body.chunks {
        let bytes = BASE64.decode(text.as_bytes());
        let bytes = bytes.map_err(|error| invalid_archive(format!("a chunk is not in Base64: {error}")))?;
        request.chunks.push(hash_chunk(bytes));
    }
    let hashes = reader.node().request(request).await?;
    let mut missing = MissingChunks::default();
    missing.count = hashes.len() as u32;
    missing.next = hashes.iter().take(NEXT_CHUNKS_MAX).map(ToString::to_string).collect();
    respond_if_still_authorized(&reader, missing)
}

/// Deploys a directory, or previews its deployment.
///
/// The node waits up to five seconds for the canaries to report whether they are ready. It does not wait for the outcome.
#[utoipa::path(post, path = "/deployments/{*key}", tag = "store", request_body = DeployRequest, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The action that the node took, or would take", body = DeployStart),
    (status = 409, description = "The key has no bundle, a rollout is running, no canary is ready, the node is cut off, a chunk is missing, a member lacks the capacity, or `plan` is outdated"),
    (status = 507, description = "The store is full"),
))]
async fn deploy(
    reader: ScopedReader,
    AttributedHandle(node): AttributedHandle,
    Extension(permissions): Extension<Permissions>,
    PathParams(key): PathParams,
    Body(body): Body<DeployRequest>,
) -> Result<Json<DeployStart>, Failure> {
    let token = permissions.token_id().cloned();
    let mut request = Deploy { key, body, digest: String::new(), chunked: None, token };
    let manifest = ChunkHash::parse(&request.body.archive);
    if manifest.is_some() {
        require_no_marks(&request.body.private, &request.body.literal)?;
    }
    let request = match (manifest, request.body.upload.take()) {
        (None, None) => process_archives(move || with_inline_archive(request)).await?,
        (Some(manifest), None) => {
            // The response contains no files, and an upload reuses the chunks of earlier revisions.
            let chunks =
                stored_chunks(parse_client_key(&request.key)?, manifest, ChunkAccess::Retained, &reader)
                    .await?;
            process_archives(move || with_stored_archive(request, manifest, &chunks)).await?
        }
        (Some(manifest), Some(upload)) if request.body.dry_run => {
            with_planned_upload(request, manifest, upload)?
        }
        _ => {
            return Err(invalid_archive(
                "`upload` needs `dry_run`, and the hash of a manifest as `archive`".to_owned(),
            ));
        }
    };
    respond_if_still_authorized(&reader, node.request(request).await?)
}

fn with_inline_archive(mut request: Deploy) -> Result<Deploy, Failure> {
    let body = &mut request.body;
    let contents = Contents::unpack_and_mark(&body.archive, &body.private, &body.literal)?;
    if contents.entries().is_empty() {
        return Err(no_files());
    }
    body.archive = contents.pack()?;
    // The archive of an earlier bundle has marks that the request need not list.
    body.private = contents.private_paths();
    body.literal = contents.literal_paths();
    request.digest = contents.digest();
    Ok(request)
}

fn with_stored_archive(mut request: Deploy, manifest: ChunkHash, chunks: &Chunks) -> Result<Deploy, Failure> {
    let outline = Files::Packed(chunks.archive(manifest)?).outline()?;
    if outline.is_empty() {
        return Err(no_files());
    }
    request.digest = outline.digest();
    request.chunked = Some(ChunkedArchive { manifest, sizes: chunks.sizes() });
    Ok(request)
}

/// A dry run changes nothing, so it can rely on the client's description.
fn with_planned_upload(
    mut request: Deploy,
    manifest: ChunkHash,
    upload: PlannedUpload,
) -> Result<Deploy, Failure> {
    let mut archive = ChunkedArchive { manifest, sizes: Default::default() };
    for (hash, size) in upload.sizes {
        archive.sizes.insert(parse_hash(&hash)?, size);
    }
    request.digest = upload.digest;
    request.chunked = Some(archive);
    Ok(request)
}

/// Compares a directory with the bundle of a key, or with another directory.
///
/// A key that does not exist has no files. The request changes nothing. The chunks of an earlier revision need the admin
/// role, or a write token with the rollback claim.
#[utoipa::path(post, path = "/diffs/{*key}", tag = "store", request_body = DiffRequest, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The files that differ", body = BundleDiff),
    (status = 409, description = "The key's value is not a valid bundle, or the node lacks a chunk"),
))]
async fn diff_bundle(
    reader: ScopedReader,
    Extension(permissions): Extension<Permissions>,
    PathParams(key): PathParams,
    Body(body): Body<DiffRequest>,
) -> Result<Response, Failure> {
    let key = parse_client_key(&key)?;
    let base = match body.base {
        Some(base) => base,
        None => stored_archive(key.clone(), &reader).await?,
    };
    let old = Operand::resolve(base, &key, &permissions, &reader).await?;
    let new = Operand::resolve(body.archive, &key, &permissions, &reader).await?;
    let diff = process_archives(move || {
        let old = old.into_files(&[], &[])?;
        let new = new.into_files(&body.private, &body.literal)?;
        Ok(new.compare_with(&old, DIFF_TEXT_BYTES_MAX)?.diff)
    });
    let response = respond_if_still_authorized(&reader, diff.await?)?.into_response();
    // The request is a read, although its method is POST.
    admit_response(response, permissions.credential.as_ref(), reader.node()).await.map_err(over_budget_error)
}

/// One side of a comparison.
enum Operand {
    /// An archive in Base64, or an empty string for no files.
    Inline(String),
    Chunked(Files),
}

impl Operand {
    async fn resolve(
        archive: String,
        key: &Key,
        permissions: &Permissions,
        reader: &ScopedReader,
    ) -> Result<Self, Failure> {
        let Some(manifest) = ChunkHash::parse(&archive) else { return Ok(Self::Inline(archive)) };
        let mut access = reader.chunk_access();
        // A writer can compare an upload before it deploys that.
        if permissions.role >= Some(Role::Write) {
            let key = key.clone();
            if reader.node().call_agent(move |agent, _| agent.is_undeployed_upload(&key, manifest)).await? {
                access = ChunkAccess::Retained;
            }
        }
        let chunks = stored_chunks(key.clone(), manifest, access, reader).await?;
        if access == ChunkAccess::InUse && chunks.get(manifest).is_none() {
            return Err(missing_chunks_error(format!(
                "the node lacks chunks of that bundle, or {RESTRICTED_CHUNKS}"
            )));
        }
        Ok(Self::Chunked(Files::Packed(chunks.archive(manifest)?)))
    }

    fn into_files(self, private: &[String], literal: &[String]) -> Result<Files, Failure> {
        match self {
            Self::Inline(archive) if archive.is_empty() => Ok(Files::default()),
            Self::Inline(archive) => {
                Ok(Files::Unpacked(Contents::unpack_and_mark(&archive, private, literal)?))
            }
            Self::Chunked(files) => require_no_marks(private, literal).map(|()| files),
        }
    }
}

/// Returns the `archive` of a key's bundle, or an empty string if the key does not exist.
async fn stored_archive(key: Key, reader: &ScopedReader) -> Result<String, Failure> {
    let stored = reader.node().call_agent(move |agent, _| {
        let store = agent.engine().state();
        let exists = store.get(&key).next().is_some();
        exists.then(|| Bundle::read(&key, store))
    });
    let Some(bundle) = stored.await? else { return Ok(String::new()) };
    let valid_archive = process_archives(move || {
        let archive = bundle.map(|bundle| bundle.fields.archive.clone());
        Ok(archive.filter(|archive| ChunkHash::parse(archive).is_some() || Contents::unpack(archive).is_ok()))
    });
    let detail = "the key's value is not a valid bundle; use another key, or delete this one and run `deploy apply --create`";
    valid_archive.await?.ok_or_else(|| problem(StatusCode::CONFLICT, "not-a-bundle", "Not a bundle", detail))
}

/// Returns a manifest and those of its chunks that the node has. They share their bytes with the store.
async fn stored_chunks(
    key: Key,
    manifest: ChunkHash,
    access: ChunkAccess,
    reader: &ScopedReader,
) -> Result<Chunks, Failure> {
    let chunks = reader.node().call_agent(move |agent, _| {
        let readable = access.chunks_of(&key, agent.engine().state());
        let listed = readable.get(manifest).and_then(|bytes| parse_manifest(bytes));
        let mut chunks = Chunks::default();
        for hash in listed.into_iter().flatten().chain([manifest]) {
            if let Some(bytes) = readable.get(hash) {
                chunks.insert(Chunk { hash, bytes: bytes.clone() });
            }
        }
        chunks
    });
    Ok(chunks.await?)
}

fn require_no_marks(private: &[String], literal: &[String]) -> Result<(), Failure> {
    if private.is_empty() && literal.is_empty() {
        return Ok(());
    }
    Err(invalid_archive(
        "`private` and `literal` cannot change chunks; store the marks in the archive".to_owned(),
    ))
}

/// A wrong path or ignore rule must not remove the configuration of every machine.
fn no_files() -> Failure {
    invalid_archive("the directory has no files, or all of them are ignored".to_owned())
}

async fn process_archives<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let permit = ARCHIVE_WORK.acquire().await;
    let task = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        work()
    });
    task.await.map_err(|error| unmapped_error(error.to_string()))?
}

fn invalid_archive(detail: String) -> Failure {
    problem(StatusCode::BAD_REQUEST, "invalid-archive", "Invalid archive", detail)
}
