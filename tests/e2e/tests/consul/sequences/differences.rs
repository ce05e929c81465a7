//! The differences from Consul that the comparison allows. `docs/reference/consul.md` must list each of them.

use crate::http::Response;
use serde_json::Value;

/// Determines which fields of a check do not depend on timing.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Detail {
    /// The agent's view directly after a request. Network checks may not have run yet.
    Agent,
    /// The catalog after all checks have run. Both servers delay a change of output alone.
    Catalog,
}

/// Returns `true` if a write had the same outcome on both servers.
pub(super) fn is_same_outcome(node: &Response, consul: &Response) -> bool {
    match consul.status {
        200 => node.status == 200 && node.body == consul.body.trim(),
        // Consul reports some faults of the client as its own.
        500 => matches!(node.status, 400 | 404),
        status => node.status == status,
    }
}

pub(super) fn adjust_node(response: &mut Value, detail: Detail) {
    visit(response, &|value| {
        match value {
            Value::Array(list) => list.retain(|element| !is_placeholder_check(element)),
            Value::Object(map) => map.retain(|_, element| !is_placeholder_check(element)),
            _ => {}
        }
        // The stand-in for a rejected check must have the status of Consul's failing check, and explains itself.
        if value["Type"] == "rejected" {
            value["Type"] = "http".into();
            value["Notes"] = "".into();
        }
        mask_results(value, detail);
    });
}

/// Adjusts a response of Consul. `services` maps IDs to the services that Consul currently has.
pub(super) fn adjust_consul(response: &mut Value, detail: Detail, services: &Value) {
    visit(response, &|value| {
        if detail == Detail::Catalog {
            fill_in_address(value);
        }
        // In Consul, a check can keep the name and tags that its service had before it was registered again.
        if value["CheckID"].is_string()
            && let Some(service) = value["ServiceID"].as_str().and_then(|id| services.get(id))
        {
            if value["Name"].as_str().is_some_and(|name| name.starts_with("Service '")) {
                let name = service["Service"].as_str().unwrap_or_default();
                value["Name"] = format!("Service '{name}' check").into();
            }
            value["ServiceName"] = service["Service"].clone();
            value["ServiceTags"] = service["Tags"].clone();
        }
        mask_results(value, detail);
    });
}

/// Adds the node's address, as the catalog of a node does.
fn fill_in_address(value: &mut Value) {
    for field in ["Address", "ServiceAddress"] {
        if value[field] == "" {
            value[field] = "127.0.0.1".into();
        }
    }
}

pub(super) fn is_network_check(value: &Value) -> bool {
    value["Type"] == "http" || value["Type"] == "tcp"
}

/// Returns `true` for the passing check that a node lists for an instance without checks.
fn is_placeholder_check(value: &Value) -> bool {
    value["Type"] == "" && value["ServiceID"] != "" && value["Status"] == "passing"
}

/// Removes the fields of a check that depend on timing or on the server's wording.
fn mask_results(value: &mut Value, detail: Detail) {
    if !value["CheckID"].is_string() {
        return;
    }
    if detail == Detail::Catalog || is_network_check(value) {
        value["Output"].take();
    }
    if detail == Detail::Agent && is_network_check(value) {
        value["Status"].take();
    }
    // The default reason for maintenance.
    if value["Notes"].as_str().is_some_and(|notes| notes.to_lowercase().contains("no reason")) {
        value["Notes"].take();
    }
}

/// Applies `change` to a value and then to everything that it contains.
fn visit(value: &mut Value, change: &impl Fn(&mut Value)) {
    change(value);
    match value {
        Value::Array(list) => list.iter_mut().for_each(|element| visit(element, change)),
        Value::Object(map) => map.values_mut().for_each(|element| visit(element, change)),
        _ => {}
    }
}
