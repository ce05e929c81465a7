//! The node and the settings that all endpoints use.

use super::error::Error;
use super::metrics::Metrics;
use crate::handle::NodeHandle;
use axum::http::StatusCode;
use rumormill_api::Catalog;
use std::sync::Arc;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;

/// Maximum number of members and instances for which a response is built on the thread that gossips.
const INLINE_ITEMS_MAX: usize = 32;

pub(super) struct ConsulContext {
    pub(super) node: NodeHandle,
    pub(super) cluster: String,
    pub(super) datacenter: String,
    /// Whether writes may use the `cas` parameter.
    pub(super) allows_cas: bool,
    pub(super) metrics: Metrics,
    /// Held while a response is built from a catalog, which takes several times the size of that response.
    pub(super) catalog_build_lock: Arc<Mutex<()>>,
}

impl ConsulContext {
    /// Loads a catalog and builds a response from it, one request at a time. For a large catalog, `build` runs on
    /// another thread, so that gossip continues.
    pub(super) async fn build_from_catalog<T: Send + 'static>(
        self: &Arc<Self>,
        load: impl Future<Output = Result<Arc<Catalog>, Error>>,
        build: impl FnOnce(&Self, &Catalog) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let turn = self.catalog_build_lock.clone().lock_owned().await;
        let catalog = load.await?;
        if catalog.members.len() + catalog.instances.len() <= INLINE_ITEMS_MAX {
            return build(self, &catalog);
        }
        let context = self.clone();
        let task = spawn_blocking(move || {
            // The work continues even if the request is cancelled.
            let _turn = turn;
            build(&context, &catalog)
        });
        task.await.map_err(|error| Error::new(StatusCode::INTERNAL_SERVER_ERROR, error.to_string()))?
    }

    /// Returns the members and instances. Fails once the node has begun to leave, because the result would lack the
    /// node's own instances, and its clients would stop using them during every restart.
    pub(super) async fn catalog(&self) -> Result<Arc<Catalog>, Error> {
        let catalog = self.node.catalog().await?;
        if catalog.members.iter().any(|member| member.is_self && member.status.is_active()) {
            return Ok(catalog);
        }
        let text = "the node is leaving the cluster; retry later or use another node";
        Err(Error::new(StatusCode::SERVICE_UNAVAILABLE, text))
    }
}
