//! The endpoints under `/v1/agent` and `/v1/status` that describe this node. They never block.

use super::context::ConsulContext;
use super::error::Error;
use super::filter::ExpressionFilter;
use super::objects::{CatalogFilter, FilteredCatalog, Instance, Node};
use super::params::Params;
use super::route::AgentView;
use super::unsupported;
use crate::handle::NodeHandle;
use axum::Json;
use axum::http::{HeaderMap, StatusCode, Uri, header};
use axum::response::{IntoResponse, Response};
use rumormill_api::stopped::Stopped;
use rumormill_api::views::VERSION;
use rumormill_api::{Catalog, InstanceView};
use rumormill_core::{Address, CheckResult, Status, service_name};
use serde_json::{Value, json};
use std::sync::Arc;

/// The version of Consul that the adapter reports. Nomad places no service on an older one.
const CONSUL_VERSION: &str = "1.8.0";

pub(super) async fn handle_read(
    context: &Arc<ConsulContext>,
    view: AgentView,
    selection: ExpressionFilter,
    params: Params,
    headers: HeaderMap,
) -> Result<Response, Error> {
    let load = local_catalog(context, view.clone());
    let response = context.build_from_catalog(load, move |context, catalog| {
        respond(context, catalog, &view, &selection, &params, &headers)
    });
    response.await
}

fn respond(
    context: &ConsulContext,
    catalog: &Catalog,
    view: &AgentView,
    selection: &ExpressionFilter,
    params: &Params,
    headers: &HeaderMap,
) -> Result<Response, Error> {
    let filter = CatalogFilter::for_agent();
    let cluster = FilteredCatalog::new(context, catalog, &filter);
    let own = cluster.node(context.node.id().as_str()).ok_or(Stopped)?;
    let instances = cluster.instances(|_| true);
    let body = match view {
        AgentView::Node => agent_self_json(context, &own),
        AgentView::Members => {
            let nodes = catalog.members.iter().filter_map(|member| Node::new(context, member));
            nodes.map(|node| member_json(context, &node)).collect()
        }
        AgentView::Services => cluster.services_on(context.node.id().as_str()),
        AgentView::Checks => checks_by_id(&own, &instances),
        AgentView::Service(id) => {
            let unknown = || Error::not_found(format!("unknown service ID '{id}' on this node"));
            return service_response(instances.first().ok_or_else(unknown)?, params);
        }
        AgentView::HealthById(_) | AgentView::HealthByName(_) => {
            let accepts_text = headers
                .get(header::ACCEPT)
                .is_some_and(|accept| accept.as_bytes().starts_with(b"text/plain"));
            let is_text = params.get("format").map_or(accepts_text, |format| format == "text");
            return Ok(health_response(view, &instances, is_text));
        }
    };
    Ok(Json(selection.apply(body)).into_response())
}

/// Returns all members, and those instances of this node that `view` needs. Unlike in the replicated catalog, the
/// output of their checks is not delayed.
async fn local_catalog(context: &ConsulContext, view: AgentView) -> Result<Arc<Catalog>, Error> {
    let members = context.catalog().await?.members.clone();
    let catalog = context.node.call_agent(move |agent, _| {
        let registry = agent.registry();
        let instances: Vec<_> = match &view {
            AgentView::Node | AgentView::Members => Vec::new(),
            AgentView::Services | AgentView::Checks => registry.instances().collect(),
            AgentView::Service(id) | AgentView::HealthById(id) => registry.instance(id).into_iter().collect(),
            AgentView::HealthByName(name) => registry
                .instances()
                .filter(|instance| service_name::is_same(&instance.service.name, name))
                .collect(),
        };
        let own = agent.engine().members().member(agent.engine().id())?;
        let views = instances.iter().map(|instance| {
            let mut view = InstanceView::new(own, instance);
            // Nomad registers a service again whenever its address differs from the one that it sent.
            view.address.clone_from(&instance.service.address);
            view
        });
        let mut catalog = Catalog::new(members, views.collect());
        catalog.node_checks.insert(own.id.clone(), registry.node_checks());
        Some(Arc::new(catalog))
    });
    Ok(catalog.await?.ok_or(Stopped)?)
}

fn checks_by_id(node: &Node<'_>, instances: &[Instance<'_>]) -> Value {
    let mut checks = json!({});
    for check in instances.iter().flat_map(Instance::checks).chain(node.registered_checks()) {
        let id = check["CheckID"].as_str().unwrap_or_default().to_owned();
        // An instance without checks has a placeholder, which must not hide a registered check with the same ID.
        let is_placeholder = check["Type"] == "";
        if !is_placeholder || checks.get(&id).is_none() {
            checks[id] = check;
        }
    }
    checks
}

/// Responds to `agent/service/ID`. A watch sends the hash back, receives the rejection and backs off. Without a
/// hash, it would poll without a pause.
fn service_response(instance: &Instance<'_>, params: &Params) -> Result<Response, Error> {
    let mut service = instance.service_json();
    let hash = service["ModifyIndex"].to_string();
    if params.get("hash") == Some(&hash) {
        return Err(unsupported::content_hash_error());
    }
    service["ContentHash"] = hash.clone().into();
    Ok(([("x-consul-contenthash", hash)], Json(service)).into_response())
}

/// Responds to `agent/health/service`, whose HTTP status tells a load balancer the worst health of the instances.
fn health_response(view: &AgentView, instances: &[Instance<'_>], is_text: bool) -> Response {
    let mut all_checks = Vec::new();
    let mut entries = Vec::new();
    for instance in instances {
        let checks = [instance.checks(), instance.node.registered_checks()].concat();
        entries.push(json!({ "AggregatedStatus": worst_status(&checks), "Service": instance.service_json(), "Checks": checks }));
        all_checks.extend(checks);
    }
    let aggregated = worst_status(&all_checks);
    let status = match aggregated {
        _ if instances.is_empty() => StatusCode::NOT_FOUND,
        "passing" => StatusCode::OK,
        "warning" => StatusCode::TOO_MANY_REQUESTS,
        _ => StatusCode::SERVICE_UNAVAILABLE,
    };
    if is_text {
        return (status, aggregated).into_response();
    }
    let body = match view {
        AgentView::HealthById(_) => entries
            .pop()
            .unwrap_or_else(|| json!({ "AggregatedStatus": aggregated, "Service": null, "Checks": null })),
        _ => entries.into(),
    };
    (status, Json(body)).into_response()
}

fn worst_status(checks: &[Value]) -> &'static str {
    if checks.iter().any(|check| check["Type"] == CheckResult::MAINTENANCE) {
        return "maintenance";
    }
    let occurs = |status: &&str| checks.iter().any(|check| check["Status"] == *status);
    ["critical", "warning", "passing"].into_iter().find(occurs).unwrap_or("critical")
}

/// Returns this node's address once it is ready. Clients request the leader to find out whether the store is usable.
pub(super) fn leader_address(node: &NodeHandle) -> Option<String> {
    let host = node.address().host();
    let port = port(node.address());
    let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    node.has_data().then_some(address)
}

/// Returns the body of `/v1/agent/self`. Go clients require every top-level value to be an object.
fn agent_self_json(context: &ConsulContext, node: &Node<'_>) -> Value {
    json!({
        "Config": {
            "Datacenter": context.datacenter,
            "NodeName": node.member().id,
            "NodeID": node.uuid(),
            "Server": false,
            "Version": CONSUL_VERSION,
            "Revision": "rumormill",
        },
        "Member": member_json(context, node),
        "Meta": node.member().tags,
        "Stats": { "rumormill": { "version": VERSION, "cluster": context.cluster } },
    })
}

fn member_json(context: &ConsulContext, node: &Node<'_>) -> Value {
    let mut tags = json!(node.member().tags);
    tags["dc"] = context.datacenter.as_str().into();
    tags["role"] = "node".into();
    // Nomad expects a revision after the version.
    tags["build"] = format!("{CONSUL_VERSION}:rumormill").into();
    // Serf's status codes.
    let status = match node.member().status {
        Status::Joining | Status::Alive | Status::Suspect => 1,
        Status::Leaving => 2,
        Status::Left => 3,
        Status::Down => 4,
    };
    json!({
        "Name": node.member().id,
        "Addr": node.address().map_or("", Address::host),
        "Port": node.address().map_or(0, port),
        "Tags": tags,
        "Status": status,
        // Some clients require the versions of Consul's gossip protocol.
        "ProtocolMin": 1, "ProtocolMax": 5, "ProtocolCur": 2,
        "DelegateMin": 2, "DelegateMax": 5, "DelegateCur": 4,
    })
}

fn port(address: &Address) -> u16 {
    let explicit = address.as_str().parse::<Uri>().ok().and_then(|uri| uri.port_u16());
    explicit.unwrap_or(if address.as_str().starts_with("wss:") { 443 } else { 80 })
}
