//! The node and the settings that all endpoints use.

use super::error::Error;
use super::metrics::Metrics;
use crate::handle::NodeHandle;
use axum::http::StatusCode;
use rumormill_api::Catalog;
use std::sync::Arc;

pub(super) struct Context {
    pub(super) node: NodeHandle,
    pub(super) cluster: String,
    pub(super) datacenter: String,
    /// Whether writes may use the `cas` parameter.
    pub(super) allows_cas: bool,
    pub(super) metrics: Metrics,
}

impl Context {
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
