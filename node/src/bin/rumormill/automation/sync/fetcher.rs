//! Provides the files of bundles, before their templates are rendered.

use super::releases::Releases;
use crate::args::TargetNode;
use crate::support::chunks::{ChunkError, RemoteChunks};
use crate::support::connect::client;
use anyhow::Context;
use rumormill_agent::fleet::{Bundle, StepError, manifest_of};
use rumormill_api::inventory::MachineCause;
use rumormill_node::archive::{Chunks, Contents};
use rumormill_node::client::Client;
use std::sync::Arc;

/// Keeps the chunks or the files of one large bundle in memory.
pub(super) struct Fetcher<'a> {
    key: &'a str,
    target: &'a TargetNode,
    releases: Arc<Releases>,
    download: Option<Download>,
}

struct Download {
    version: String,
    /// `None` after a failed request, because the cluster key may have been rotated.
    client: Option<Client>,
    chunks: Chunks,
    /// Replaces the chunks once all have arrived.
    contents: Option<Contents>,
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(key: &'a str, target: &'a TargetNode, releases: Arc<Releases>) -> Self {
        Self { key, target, releases, download: None }
    }

    /// Frees the memory, unless it is for this bundle.
    pub(super) fn retain(&mut self, bundle: Option<&Bundle>) {
        self.download.take_if(|download| bundle.is_none_or(|bundle| bundle.version != download.version));
    }

    /// Returns the files from the bundle itself, from memory, from a release, or from the node.
    pub(super) async fn contents(&mut self, bundle: &Bundle) -> Result<Contents, StepError> {
        let result = self.read(bundle).await;
        result.map_err(|error| {
            let cause = match error.downcast_ref() {
                Some(ChunkError::Missing | ChunkError::Client(_)) => MachineCause::Chunks,
                _ => MachineCause::Invalid,
            };
            StepError { cause, output: format!("{error:#}") }
        })
    }

    async fn read(&mut self, bundle: &Bundle) -> anyhow::Result<Contents> {
        let Some(manifest) = manifest_of(bundle) else {
            return Ok(Contents::unpack(&bundle.fields.archive)?);
        };
        let is_in_memory = self.download.as_ref().is_some_and(|download| download.version == bundle.version);
        if !is_in_memory {
            let wanted = bundle.clone();
            if let Some(saved) =
                self.releases.on_disk(move |releases| Ok(releases.read_source(&wanted))).await?
            {
                return Ok(saved);
            }
            self.download = None;
        }
        let download = self.download.get_or_insert_with(|| Download {
            version: bundle.version.clone(),
            client: None,
            chunks: Chunks::default(),
            contents: None,
        });
        if let Some(contents) = &download.contents {
            return Ok(contents.clone());
        }
        let client = match download.client.take() {
            Some(client) => client,
            None => client(self.target)?.reusing_connections(),
        };
        let result =
            RemoteChunks { key: self.key, client: &client }.download(manifest, &mut download.chunks).await;
        if matches!(result, Err(ChunkError::Missing)) {
            download.client = Some(client);
        }
        let archive =
            result.with_context(|| format!("failed to read revision {}", bundle.fields.revision))?;
        download.chunks = Chunks::default();
        let contents = tokio::task::spawn_blocking(move || archive.unpack()).await??;
        download.contents = Some(contents.clone());
        Ok(contents)
    }
}
