//! The endpoints under `/v1/catalog`. They list instances regardless of their health.

use super::filter::Selection;
use super::objects::{Cluster, Instance, with_indexes};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

pub(super) fn nodes(cluster: &Cluster<'_>) -> Value {
    cluster.nodes().map(|node| node.json()).collect()
}

/// Returns a node with a map of its selected instances, or `null` if it is unknown.
pub(super) fn node(cluster: &Cluster<'_>, name: &str, selection: &Selection) -> Value {
    let Some(node) = cluster.node(name) else {
        return Value::Null;
    };
    let services = selection.apply(cluster.services_on(name));
    json!({ "Node": node.json(), "Services": services })
}

/// Returns a node with a list of its selected instances. Both are `null` if the node is unknown.
pub(super) fn node_services(cluster: &Cluster<'_>, name: &str, selection: &Selection) -> Value {
    let Some(node) = cluster.node(name) else {
        return json!({ "Node": null, "Services": null });
    };
    let instances = cluster.instances(|view| view.node.as_str() == name);
    let services = selection.apply(instances.iter().map(Instance::service).collect());
    json!({ "Node": node.json(), "Services": services })
}

/// Returns a map from each service name to the tags of its selected instances.
pub(super) fn services(cluster: &Cluster<'_>, selection: &Selection) -> Value {
    let mut services = BTreeMap::<&str, BTreeSet<String>>::new();
    for instance in cluster.instances(|_| true) {
        if selection.includes(|| flatten(&instance)) {
            services.entry(&instance.view.name).or_default().extend(instance.tags());
        }
    }
    json!(services)
}

pub(super) fn service(cluster: &Cluster<'_>, name: &str) -> Value {
    cluster.service(name).iter().map(flatten).collect()
}

fn flatten(instance: &Instance<'_>) -> Value {
    let node = instance.node.json();
    let service = instance.service();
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
