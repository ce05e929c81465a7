//! Prometheus HTTP service discovery (`http_sd_configs`).

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::listing;
use crate::cluster::usable_instance;
use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Failure, QueryString};
use crate::http::routes::{Routes, endpoint};
use crate::read::json;
use crate::runtime::gate::SyncRequirement;
use axum::extract::State;
use axum::response::Response;
use rumormill_api::{Catalog, InstanceView, Role};
use rumormill_core::Status;
use rumormill_core::service_name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use utoipa::{IntoParams, ToSchema};

pub(in crate::http) fn routes() -> Routes {
    Routes::new().api_route(
        endpoint!(prometheus_targets),
        RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Ready),
    )
}

#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
struct TargetsQuery {
    /// Return only the instances of this service. The name is case-insensitive.
    service: Option<String>,
}

/// One service instance, in the format of Prometheus HTTP service discovery.
#[derive(Debug, Serialize, ToSchema)]
struct TargetGroup {
    /// The instance's `host:port`.
    targets: Vec<String>,
    /// `__meta_rumormill_` followed by `service`, `id`, `node`, `health`, `labels`, `tag_NAME` or
    /// `node_tag_NAME`.
    labels: BTreeMap<String, String>,
}

/// Lists the service instances as Prometheus scrape targets.
///
/// Instances that are down are included, so that an alert on `up == 0` can fire. Instances without a port, and
/// those of members that have left, are omitted.
#[utoipa::path(get, path = "/prometheus/targets", tag = "cluster", params(TargetsQuery), responses(
    (status = 200, description = "One target group for each instance", body = Vec<TargetGroup>),
))]
async fn prometheus_targets(
    State(node): State<NodeHandle>,
    QueryString(TargetsQuery { service }): QueryString<TargetsQuery>,
) -> Result<Response, Failure> {
    let catalog = node.catalog().await?;
    let groups = (0..catalog.instances.len()).filter_map(move |position| {
        let instance = &catalog.instances[position];
        let is_selected = service.as_ref().is_none_or(|name| service_name::is_same(&instance.name, name));
        if is_selected { target_group(instance, &catalog) } else { None }
    });
    Ok(listing::respond_in_chunks(json::array_chunks("", groups, String::new())))
}

fn target_group(instance: &InstanceView, catalog: &Catalog) -> Option<TargetGroup> {
    let member = catalog.member(&instance.node).filter(|member| member.status != Status::Left)?;
    let InstanceView { node, id, name, health, address, port, tags, labels: list, .. } =
        usable_instance(instance)?;
    let host = address?;
    let port = port?;
    let target = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    let mut labels = BTreeMap::new();
    let mut add = |name: &str, value: &str| {
        let name = name.replace(|c: char| !c.is_ascii_alphanumeric(), "_");
        labels.insert(format!("__meta_rumormill_{name}"), value.to_owned());
    };
    add("service", &name);
    add("id", &id);
    add("node", node.as_str());
    add("health", health.as_str());
    if let Some(list) = list.filter(|list| !list.is_empty()) {
        // The outer commas let a regular expression match a label in any position.
        add("labels", &format!(",{},", list.join(",")));
    }
    tags.iter().for_each(|(name, value)| add(&format!("tag_{name}"), value));
    member.tags.iter().for_each(|(name, value)| add(&format!("node_tag_{name}"), value));
    Some(TargetGroup { targets: vec![target], labels })
}
