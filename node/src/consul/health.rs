//! The endpoints under `/v1/health`. Unlike DNS and templates, they never fall back to unhealthy instances.

use super::error::Error;
use super::objects::{FilteredCatalog, Instance, parse_status};
use serde_json::{Value, json};

/// Returns each instance of a service with its node and the checks of both.
pub(super) fn service_health_json(cluster: &FilteredCatalog<'_>, name: &str) -> Value {
    let entry = |instance: &Instance<'_>| {
        let checks: Vec<Value> = instance.node.checks().into_iter().chain(instance.checks()).collect();
        let is_wanted =
            !cluster.filter.only_passing || checks.iter().all(|check| check["Status"] == "passing");
        is_wanted
            .then(|| json!({ "Node": instance.node.to_json(), "Service": instance.service_json(), "Checks": checks }))
    };
    cluster.service_instances(name).iter().filter_map(entry).collect()
}

pub(super) fn service_checks(cluster: &FilteredCatalog<'_>, name: &str) -> Value {
    cluster.service_instances(name).iter().flat_map(Instance::checks).collect()
}

pub(super) fn node_checks(cluster: &FilteredCatalog<'_>, name: &str) -> Value {
    let instances = cluster.instances(|view| view.node.as_str() == name);
    let own = cluster.node(name).map(|node| node.checks()).unwrap_or_default();
    own.into_iter().chain(instances.iter().flat_map(Instance::checks)).collect()
}

/// Returns the checks that have the given status, ordered by node.
pub(super) fn checks_in_state(cluster: &FilteredCatalog<'_>, state: &str) -> Value {
    let instances = cluster.instances(|_| true);
    let all =
        cluster.nodes().flat_map(|node| node.checks()).chain(instances.iter().flat_map(Instance::checks));
    let mut checks: Vec<Value> = all.filter(|check| state == "any" || check["Status"] == state).collect();
    checks.sort_by(|a, b| a["Node"].as_str().cmp(&b["Node"].as_str()));
    checks.into()
}

pub(super) fn validate_state_name(state: &str) -> Result<(), Error> {
    if state == "any" || parse_status(state).is_some() {
        return Ok(());
    }
    Err(Error::invalid(format!("invalid state '{state}'; use any, passing, warning or critical")))
}
