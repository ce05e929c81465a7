//! The reads that can block, their results, and the changes that affect them.

use super::answer::QueryResponse;
use super::context::ConsulContext;
use super::error::Error;
use super::filter::ExpressionFilter;
use super::objects::{CatalogFilter, FilteredCatalog};
use super::params::Params;
use super::route::CatalogView;
use super::{catalog, health, keys};
use crate::read::{ReadInterrupted, ScopedReader};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use rumormill_agent::observe::CatalogPart;
use rumormill_core::service_name;
use serde_json::{Value, json};
use std::sync::Arc;

/// A read without the parameters that control blocking. Equal queries have equal results.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Query {
    Keys(keys::KvRead),
    Cluster(CatalogView, CatalogFilter, ExpressionFilter),
}

impl Query {
    pub(super) fn of_cluster(
        view: CatalogView,
        selection: ExpressionFilter,
        params: &Params,
    ) -> Result<Self, Error> {
        if let CatalogView::State(state) = &view {
            health::validate_state_name(state)?;
        }
        Ok(Self::Cluster(view, CatalogFilter::parse(params)?, selection))
    }

    pub(super) fn can_block(&self) -> bool {
        !matches!(self, Self::Cluster(CatalogView::Datacenters, ..))
    }

    pub(super) async fn evaluate(
        &self,
        context: &Arc<ConsulContext>,
        reader: &ScopedReader,
    ) -> Result<QueryResponse, Error> {
        // The futures are large. Without the boxes, every blocked request would keep their memory.
        match self.clone() {
            Self::Keys(read) => Ok(Box::pin(read.evaluate(reader)).await?),
            Self::Cluster(view, filter, selection) => {
                let answer = context.build_from_catalog(context.catalog(), move |context, catalog| {
                    let cluster = FilteredCatalog::new(context, catalog, &filter);
                    let body = catalog_body(&view, &selection, &cluster, context);
                    Ok(QueryResponse::json_for_path(&fingerprint_path(&view), &body))
                });
                Box::pin(answer).await
            }
        }
    }

    /// Returns a stream that yields whenever the result may have changed since this call.
    pub(super) async fn changes(
        &self,
        reader: &ScopedReader,
    ) -> Result<BoxStream<'static, ()>, ReadInterrupted> {
        Ok(match self {
            Self::Keys(read) => read.changes(reader).await?.boxed(),
            Self::Cluster(view, ..) => reader.node().catalog_part_changes(part_read_by(view)).await?.boxed(),
        })
    }
}

/// Returns the part of the catalog on which [`catalog_body`] depends.
fn part_read_by(view: &CatalogView) -> CatalogPart {
    match view {
        CatalogView::Datacenters | CatalogView::Nodes => CatalogPart::Members,
        CatalogView::Node(name) | CatalogView::NodeServices(name) | CatalogView::NodeChecks(name) => {
            CatalogPart::Member(name.clone())
        }
        CatalogView::Service(name) | CatalogView::ServiceHealth(name) | CatalogView::ServiceChecks(name) => {
            CatalogPart::Service(service_name::normalize(name))
        }
        CatalogView::Services | CatalogView::State(_) => CatalogPart::Everything,
    }
}

fn catalog_body(
    view: &CatalogView,
    selection: &ExpressionFilter,
    cluster: &FilteredCatalog<'_>,
    context: &ConsulContext,
) -> Value {
    match view {
        CatalogView::Datacenters => json!([context.datacenter]),
        CatalogView::Nodes => selection.apply(catalog::nodes_json(cluster)),
        CatalogView::Node(name) => catalog::node_json(cluster, name, selection),
        CatalogView::NodeServices(name) => catalog::node_services_json(cluster, name, selection),
        CatalogView::Services => catalog::service_tags_json(cluster, selection),
        CatalogView::Service(name) => selection.apply(catalog::service_instances_json(cluster, name)),
        CatalogView::ServiceHealth(name) => selection.apply(health::service_health_json(cluster, name)),
        CatalogView::ServiceChecks(name) => selection.apply(health::service_checks(cluster, name)),
        CatalogView::NodeChecks(name) => selection.apply(health::node_checks(cluster, name)),
        CatalogView::State(state) => selection.apply(health::checks_in_state(cluster, state)),
    }
}

fn fingerprint_path(view: &CatalogView) -> String {
    match view {
        CatalogView::Datacenters => "/v1/catalog/datacenters".to_owned(),
        CatalogView::Nodes => "/v1/catalog/nodes".to_owned(),
        CatalogView::Node(name) => format!("/v1/catalog/node/{name}"),
        CatalogView::NodeServices(name) => format!("/v1/catalog/node-services/{name}"),
        CatalogView::Services => "/v1/catalog/services".to_owned(),
        CatalogView::Service(name) => format!("/v1/catalog/service/{name}"),
        CatalogView::ServiceHealth(name) => format!("/v1/health/service/{name}"),
        CatalogView::ServiceChecks(name) => format!("/v1/health/checks/{name}"),
        CatalogView::NodeChecks(name) => format!("/v1/health/node/{name}"),
        CatalogView::State(state) => format!("/v1/health/state/{state}"),
    }
}
