//! The reads that can block, their results, and the changes that affect them.

use super::answer::Answer;
use super::context::Context;
use super::error::Error;
use super::filter::Selection;
use super::objects::{Cluster, Filter};
use super::params::Params;
use super::route::View;
use super::{catalog, health, keys};
use crate::read::{Interrupted, Reader};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use serde_json::{Value, json};
use std::sync::Arc;

/// A read without the parameters that control blocking. Equal queries have equal results.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Query {
    Keys(keys::Read),
    Cluster(View, Filter, Selection),
}

impl Query {
    pub(super) fn of_cluster(view: View, selection: Selection, params: &Params) -> Result<Self, Error> {
        if let View::State(state) = &view {
            health::check_state(state)?;
        }
        Ok(Self::Cluster(view, Filter::parse(params)?, selection))
    }

    pub(super) fn can_block(&self) -> bool {
        !matches!(self, Self::Cluster(View::Datacenters, ..))
    }

    pub(super) async fn evaluate(&self, context: &Arc<Context>, reader: &Reader) -> Result<Answer, Error> {
        // The futures are large. Without the boxes, every blocked request would keep their memory.
        match self.clone() {
            Self::Keys(read) => Ok(Box::pin(read.evaluate(reader)).await?),
            Self::Cluster(view, filter, selection) => {
                let answer = context.build_from(context.catalog(), move |context, catalog| {
                    let cluster = Cluster::new(context, catalog, &filter);
                    let body = body(&view, &selection, &cluster, context);
                    Ok(Answer::at(&path(&view), &body))
                });
                Box::pin(answer).await
            }
        }
    }

    /// Returns a stream that yields whenever the result may have changed since this call.
    pub(super) async fn changes(&self, reader: &Reader) -> Result<BoxStream<'static, ()>, Interrupted> {
        Ok(match self {
            Self::Keys(read) => read.changes(reader).await?.boxed(),
            Self::Cluster(..) => reader.node().catalog_changes().await?.boxed(),
        })
    }
}

fn body(view: &View, selection: &Selection, cluster: &Cluster<'_>, context: &Context) -> Value {
    match view {
        View::Datacenters => json!([context.datacenter]),
        View::Nodes => selection.apply(catalog::nodes(cluster)),
        View::Node(name) => catalog::node(cluster, name, selection),
        View::NodeServices(name) => catalog::node_services(cluster, name, selection),
        View::Services => catalog::services(cluster, selection),
        View::Service(name) => selection.apply(catalog::service(cluster, name)),
        View::ServiceHealth(name) => selection.apply(health::service(cluster, name)),
        View::ServiceChecks(name) => selection.apply(health::service_checks(cluster, name)),
        View::NodeChecks(name) => selection.apply(health::node_checks(cluster, name)),
        View::State(state) => selection.apply(health::state(cluster, state)),
    }
}

fn path(view: &View) -> String {
    match view {
        View::Datacenters => "/v1/catalog/datacenters".to_owned(),
        View::Nodes => "/v1/catalog/nodes".to_owned(),
        View::Node(name) => format!("/v1/catalog/node/{name}"),
        View::NodeServices(name) => format!("/v1/catalog/node-services/{name}"),
        View::Services => "/v1/catalog/services".to_owned(),
        View::Service(name) => format!("/v1/catalog/service/{name}"),
        View::ServiceHealth(name) => format!("/v1/health/service/{name}"),
        View::ServiceChecks(name) => format!("/v1/health/checks/{name}"),
        View::NodeChecks(name) => format!("/v1/health/node/{name}"),
        View::State(state) => format!("/v1/health/state/{state}"),
    }
}
