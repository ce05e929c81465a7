//! The endpoints under `/v1/catalog`. They list instances regardless of their health.

use super::filter::ExpressionFilter;
use super::objects::{FilteredCatalog, Instance, with_indexes};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn nodes_json(cluster: &FilteredCatalog<'_>) -> Value {
    cluster.nodes().map(|node| node.to_json()).collect()
}

/// Returns a node with a map of its selected instances, or `null` if it is unknown.
pub(super) fn node_json(cluster: &FilteredCatalog<'_>, name: &str, selection: &ExpressionFilter) -> Value {
    let Some(node) = cluster.node(name) else {
        return Value::Null;
    };
    let services = selection.apply(cluster.services_on(name));
    json!({ "Node": node.to_json(), "Services": services })
}

/// Returns a node with a list of its selected instances. Both are `null` if the node is unknown.
pub(super) fn node_services_json(
    cluster: &FilteredCatalog<'_>,
    name: &str,
    selection: &ExpressionFilter,
) -> Value {
    let Some(node) = cluster.node(name) else {
        return json!({ "Node": null, "Services": null });
    };
    let instances = cluster.instances(|view| view.node.as_str() == name);
    let services = selection.apply(instances.iter().map(Instance::service_json).collect());
    json!({ "Node": node.to_json(), "Services": services })
}

/// Returns a map from each service name to the tags of its selected instances.
pub(super) fn service_tags_json(cluster: &FilteredCatalog<'_>, selection: &ExpressionFilter) -> Value {
    let mut services = BTreeMap::<&str, BTreeSet<String>>::new();
    for instance in cluster.instances(|_| true) {
        if selection.includes(|| flat_instance_json(&instance)) {
            services.entry(&instance.view.name).or_default().extend(instance.tags());
        }
    }
    json!(services)
}

pub(super) fn service_instances_json(cluster: &FilteredCatalog<'_>, name: &str) -> Value {
    cluster.service_instances(name).iter().map(flat_instance_json).collect()
}

fn flat_instance_json(instance: &Instance<'_>) -> Value {
    let node = instance.node.to_json();
    let service = instance.service_json();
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
