//! The endpoints under `/v1/agent` and `/v1/status` that describe this node. They never block.

use super::context::Context;
use super::error::Error;
use super::objects::{Cluster, Filter, Instance, Node};
use super::route::AgentView;
use crate::handle::{NodeHandle, Stopped};
use crate::runtime::convert::VERSION;
use axum::http::Uri;
use rumormill_core::{Address, Status};
use serde_json::{Value, json};

/// The version of Consul whose API the adapter follows. Clients use it to select features.
const CONSUL_VERSION: &str = "1.7.3";

pub(super) async fn read(context: &Context, view: &AgentView) -> Result<Value, Error> {
    let (catalog, filter) = (context.catalog().await?, Filter::default());
    let (cluster, own) = (Cluster::new(context, &catalog, &filter), context.node.id());
    let mut members = catalog.members.iter().filter_map(|member| Node::new(context, member));
    Ok(match view {
        AgentView::Node => describe(context, &members.find(|node| node.member().is_self).ok_or(Stopped)?),
        AgentView::Members => members.map(|node| member(context, &node)).collect(),
        AgentView::Services => cluster.services_on(own.as_str()),
        AgentView::Service(id) => {
            let instance = cluster.instances(|view| view.node == *own && view.id == *id).pop();
            instance
                .ok_or_else(|| Error::not_found(format!("unknown service ID '{id}' on this node")))?
                .service()
        }
        AgentView::Checks => {
            let instances = cluster.instances(|view| view.node == *own);
            let checks = instances.iter().flat_map(Instance::checks);
            checks.map(|check| (check["CheckID"].as_str().unwrap_or_default().to_owned(), check)).collect()
        }
    })
}

/// Returns this node's address once it is ready. Clients request the leader to find out whether the store is usable.
pub(super) fn leader(node: &NodeHandle) -> Option<String> {
    let (host, port) = (node.address().host(), port(node.address()));
    let address = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    node.is_gate_open().then_some(address)
}

/// Returns the body of `/v1/agent/self`. Go clients require every top-level value to be an object.
fn describe(context: &Context, node: &Node<'_>) -> Value {
    json!({
        "Config": {
            "Datacenter": context.datacenter,
            "NodeName": node.member().id,
            "NodeID": node.id(),
            "Server": false,
            "Version": CONSUL_VERSION,
        },
        "Member": member(context, node),
        "Meta": node.member().tags,
        "Stats": { "rumormill": { "version": VERSION, "cluster": context.cluster } },
    })
}

fn member(context: &Context, node: &Node<'_>) -> Value {
    let mut tags = json!(node.member().tags);
    tags["dc"] = context.datacenter.as_str().into();
    tags["role"] = "node".into();
    tags["build"] = CONSUL_VERSION.into();
    // Serf's status codes.
    let status = match node.member().status {
        Status::Joining | Status::Alive | Status::Suspect => 1,
        Status::Leaving => 2,
        Status::Left => 3,
        Status::Down => 4,
    };
    json!({
        "Name": node.member().id,
        "Addr": node.address().host(),
        "Port": port(node.address()),
        "Tags": tags,
        "Status": status,
    })
}

fn port(address: &Address) -> u16 {
    let explicit = address.as_str().parse::<Uri>().ok().and_then(|uri| uri.port_u16());
    explicit.unwrap_or(if address.as_str().starts_with("wss:") { 443 } else { 80 })
}
