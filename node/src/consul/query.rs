//! The reads that can block, their results, and the changes that affect them.

use super::answer::Answer;
use super::context::Context;
use super::error::Error;
use super::objects::{Cluster, Filter};
use super::params::Params;
use super::route::View;
use super::{catalog, health, keys};
use crate::read::{Interrupted, Reader};
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use serde_json::json;

/// A read without the parameters that control blocking. Equal queries have equal results.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) enum Query {
    Keys(keys::Read),
    Cluster(View, Filter),
}

impl Query {
    pub(super) fn of_cluster(view: View, params: &Params) -> Result<Self, Error> {
        if let View::State(state) = &view {
            health::check_state(state)?;
        }
        Ok(Self::Cluster(view, Filter::parse(params)?))
    }

    pub(super) fn can_block(&self) -> bool {
        !matches!(self, Self::Cluster(View::Datacenters, _))
    }

    pub(super) async fn evaluate(&self, context: &Context, reader: &Reader) -> Result<Answer, Error> {
        let (view, filter) = match self {
            Self::Keys(read) => return Ok(read.evaluate(reader).await?),
            Self::Cluster(view, filter) => (view, filter),
        };
        let snapshot = context.catalog().await?;
        let cluster = &Cluster::new(context, &snapshot, filter);
        let (endpoint, name, body) = match view {
            View::Datacenters => ("catalog/datacenters", "", json!([context.datacenter])),
            View::Nodes => ("catalog/nodes", "", catalog::nodes(cluster)),
            View::Node(name) => ("catalog/node/", name.as_str(), catalog::node(cluster, name)),
            View::Services => ("catalog/services", "", catalog::services(cluster)),
            View::Service(name) => ("catalog/service/", name.as_str(), catalog::service(cluster, name)),
            View::ServiceHealth(name) => ("health/service/", name.as_str(), health::service(cluster, name)),
            View::ServiceChecks(name) => {
                ("health/checks/", name.as_str(), health::service_checks(cluster, name))
            }
            View::NodeChecks(name) => ("health/node/", name.as_str(), health::node_checks(cluster, name)),
            View::State(state) => ("health/state/", state.as_str(), health::state(cluster, state)),
        };
        Ok(Answer::at(&format!("/v1/{endpoint}{name}"), &body))
    }

    /// Returns a stream that yields whenever the result may have changed since this call.
    pub(super) async fn changes(&self, reader: &Reader) -> Result<BoxStream<'static, ()>, Interrupted> {
        Ok(match self {
            Self::Keys(read) => read.changes(reader).await?.boxed(),
            Self::Cluster(..) => reader.node().catalog_changes().await?.boxed(),
        })
    }
}
