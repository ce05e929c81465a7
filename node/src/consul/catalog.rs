//! The endpoints under `/v1/catalog`. They list instances regardless of their health.

use super::objects::{Cluster, Instance, with_indexes};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn nodes(cluster: &Cluster<'_>) -> Value {
    cluster.nodes().map(|node| node.json()).collect()
}

/// Returns a node with its instances, or `null` if it is unknown.
pub(super) fn node(cluster: &Cluster<'_>, name: &str) -> Value {
    cluster
        .node(name)
        .map(|node| json!({ "Node": node.json(), "Services": cluster.services_on(name) }))
        .into()
}

/// Returns a map from each service name to the tags of all its instances.
pub(super) fn services(cluster: &Cluster<'_>) -> Value {
    let mut services = BTreeMap::<&str, BTreeSet<String>>::new();
    for instance in cluster.instances(|_| true) {
        services.entry(&instance.view.name).or_default().extend(instance.tags());
    }
    json!(services)
}

pub(super) fn service(cluster: &Cluster<'_>, name: &str) -> Value {
    cluster.service(name).iter().map(flatten).collect()
}

fn flatten(instance: &Instance<'_>) -> Value {
    let (node, service) = (instance.node.json(), instance.service());
    let mut flat = json!({
        "ID": node["ID"],
        "Node": node["Node"],
        "Address": node["Address"],
        "Datacenter": node["Datacenter"],
        "TaggedAddresses": node["TaggedAddresses"],
        "NodeMeta": node["Meta"],
        "ServiceID": service["ID"],
        "ServiceName": service["Service"],
        "ServiceTags": service["Tags"],
        "ServiceAddress": service["Address"],
        "ServicePort": service["Port"],
        "ServiceMeta": service["Meta"],
        "ServiceWeights": service["Weights"],
        "ServiceEnableTagOverride": service["EnableTagOverride"],
    });
    if let Some(addresses) = service.get("TaggedAddresses") {
        flat["ServiceTaggedAddresses"] = addresses.clone();
    }
    with_indexes(flat, &Value::Null)
}
