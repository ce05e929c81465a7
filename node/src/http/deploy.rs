//! API routes that deploy and compare bundles.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::authorization::{AttributedHandle, Permissions};
use super::policy::{RoutePolicy, ScopeRule};
use super::problem::{Body, Failure, PathParams, problem, unmapped_error};
use super::rollouts::respond_if_still_authorized;
use super::routes::{Routes, endpoint};
use crate::archive::{ArchiveError, Contents};
use crate::read::ScopedReader;
use crate::runtime::gate::SyncRequirement;
use axum::http::StatusCode;
use axum::{Extension, Json};
use rumormill_agent::deploy::Bundle;
use rumormill_agent::request::Deploy;
use rumormill_agent::write::parse_client_key;
use rumormill_api::Role;
use rumormill_api::deployments::{BundleDiff, DeployRequest, DeployStart, DiffRequest};
use tokio::sync::Semaphore;

/// Lets one request at a time process archives, which bounds their memory and CPU time.
static ARCHIVE_WORK: Semaphore = Semaphore::const_new(1);

pub(super) fn routes() -> Routes {
    let policy = |role| RoutePolicy::new(role, ScopeRule::PathKey, SyncRequirement::Ready);
    Routes::new()
        .api_route(endpoint!(deploy), policy(Role::Write))
        .api_route(endpoint!(diff_bundle), policy(Role::Read))
}

impl From<ArchiveError> for Failure {
    fn from(error: ArchiveError) -> Self {
        invalid_archive(error.to_string())
    }
}

/// Deploys a directory, or previews its deployment.
///
/// The node waits up to five seconds for the canaries to report whether they are ready. It does not wait for the outcome.
#[utoipa::path(post, path = "/deployments/{*key}", tag = "store", request_body = DeployRequest, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The action that the node took, or would take", body = DeployStart),
    (status = 409, description = "The key has no bundle, a rollout is running, no canary is ready, the node is cut off, or `plan` is outdated"),
    (status = 507, description = "The store is full"),
))]
async fn deploy(
    reader: ScopedReader,
    AttributedHandle(node): AttributedHandle,
    Extension(permissions): Extension<Permissions>,
    PathParams(key): PathParams,
    Body(mut body): Body<DeployRequest>,
) -> Result<Json<DeployStart>, Failure> {
    let token = permissions.token_id().cloned();
    let request = process_archives(move || {
        let contents = Contents::unpack_and_mark(&body.archive, &body.private, &body.literal)?;
        // A wrong path or ignore rule must not remove the configuration of every machine.
        if contents.entries().is_empty() {
            return Err(invalid_archive("the directory has no files, or all of them are ignored".to_owned()));
        }
        body.archive = contents.pack()?;
        // The archive of an earlier bundle has marks that the request need not list.
        body.private = contents.private_paths();
        body.literal = contents.literal_paths();
        Ok(Deploy { key, body, digest: contents.digest(), manifest: None, token })
    });
    respond_if_still_authorized(&reader, node.request(request.await?).await?)
}

/// Compares a directory with the bundle of a key, or with another directory.
///
/// A key that does not exist has no files. The request changes nothing.
#[utoipa::path(post, path = "/diffs/{*key}", tag = "store", request_body = DiffRequest, params(
    ("key" = String, Path, description = "The key, percent-encoded"),
), responses(
    (status = 200, description = "The files that differ", body = BundleDiff),
    (status = 409, description = "The key's value is not a valid bundle"),
))]
async fn diff_bundle(
    reader: ScopedReader,
    PathParams(key): PathParams,
    Body(body): Body<DiffRequest>,
) -> Result<Json<BundleDiff>, Failure> {
    let key = parse_client_key(&key)?;
    let stored = reader.node().call_agent(move |agent, _| {
        let store = agent.engine().state();
        let exists = store.get(&key).next().is_some();
        (exists, Bundle::read(&key, store))
    });
    let (exists, bundle) = stored.await?;
    let diff = process_archives(move || {
        let base = match body.base.as_deref() {
            Some(base) if !base.is_empty() => Contents::unpack(base)?,
            None if exists => unpack_stored(bundle)?,
            _ => Contents::default(),
        };
        let contents = if body.archive.is_empty() {
            Contents::default()
        } else {
            Contents::unpack_and_mark(&body.archive, &body.private, &body.literal)?
        };
        Ok(contents.diff_from(&base))
    });
    respond_if_still_authorized(&reader, diff.await?)
}

fn unpack_stored(bundle: Option<Bundle>) -> Result<Contents, Failure> {
    let contents = bundle.and_then(|bundle| Contents::of_bundle(&bundle).ok());
    let detail = "the key's value is not a valid bundle; use another key, or delete this one and run `deploy apply --create`";
    contents.ok_or_else(|| problem(StatusCode::CONFLICT, "not-a-bundle", "Not a bundle", detail))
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
