//! The requests that a node treats differently from Consul. `docs/reference/consul.md` must list each case.
//!
//! Consul receives other requests that have the documented effect, so the comparison still covers that effect.

use super::generate::Request;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

const REGISTER: &str = "agent/service/register";

/// The `Status` with which each check was last registered, by its ID.
pub(super) type InitialStatuses = BTreeMap<String, Value>;

struct EmbeddedCheck<'a> {
    id: String,
    definition: &'a Value,
}

/// Returns `true` if a node must reject a request that Consul may accept.
pub(super) fn must_be_rejected(request: &Request) -> bool {
    request.is_unsupported || repeats_a_check_id(request) || has_list_as_duration(request)
}

/// Returns `true` if a duration has the wrong type. Consul ignores such a field.
fn has_list_as_duration(request: &Request) -> bool {
    let durations = ["TTL", "Interval", "Timeout", "DeregisterCriticalServiceAfter"];
    durations.iter().any(|name| request.body.contains(&format!("\"{name}\":[")))
}

/// Returns `true` if a registration has two checks with one ID. Consul keeps the last one, and a node rejects them.
fn repeats_a_check_id(request: &Request) -> bool {
    let body = serde_json::from_str(&request.body).unwrap_or_default();
    let mut ids = BTreeSet::new();
    embedded_checks(&body).into_iter().any(|check| !ids.insert(check.id))
}

/// Returns the equivalent for Consul of a well-formed request. `checks` are Consul's current checks.
pub(super) fn for_consul(request: &Request, checks: &Value, statuses: &InitialStatuses) -> Vec<Request> {
    let mut body: Value = serde_json::from_str(&request.body).unwrap_or_default();
    if request.path.starts_with(REGISTER) {
        return registration(&request.path, body, checks, statuses);
    }
    // A node ignores unknown fields in a heartbeat.
    if request.path.starts_with("agent/check/update/") {
        body = json!({ "Status": field(&body, "Status"), "Output": field(&body, "Output") });
        return vec![Request::put(request.path.clone(), body.to_string())];
    }
    // Enabling maintenance again replaces its reason.
    if let Some((endpoint, _)) = request.path.split_once("?enable=") {
        return vec![Request::put(format!("{endpoint}?enable=false"), String::new()), request.clone()];
    }
    vec![request.clone()]
}

/// Records the statuses in a request that has succeeded.
pub(super) fn record_statuses(request: &Request, statuses: &mut InitialStatuses) {
    let body: Value = serde_json::from_str(&request.body).unwrap_or_default();
    let mut checks = embedded_checks(&body);
    if request.path == "agent/check/register" {
        checks.push(EmbeddedCheck { id: id_or_name(&body).to_owned(), definition: &body });
    }
    statuses.extend(checks.into_iter().map(|check| (check.id, field(check.definition, "Status").clone())));
}

fn registration(path: &str, mut service: Value, checks: &Value, statuses: &InitialStatuses) -> Vec<Request> {
    // A node ignores an empty object in the list of checks.
    for name in ["Checks", "checks"] {
        if let Some(Value::Array(list)) = service.get_mut(name) {
            list.retain(|check| *check != json!({}));
        }
    }
    // A node treats any non-empty value of this field as `true`.
    if service["EnableTagOverride"].is_array() {
        service["EnableTagOverride"] = true.into();
    }
    let mut requests = vec![Request::put(path.to_owned(), service.to_string())];
    // A changed status of an embedded TTL check also applies if the check exists.
    for EmbeddedCheck { id, definition } in embedded_checks(&service) {
        let status = field(definition, "Status");
        let has_changed = checks.get(&id).is_some() && statuses.get(&id) != Some(status);
        if has_changed && field(definition, "TTL").is_string() && status.is_string() {
            requests.push(Request::put(
                format!("agent/check/update/{id}"),
                json!({ "Status": status }).to_string(),
            ));
        }
    }
    // Replacing the checks does not end maintenance.
    let id = id_or_name(&service);
    if path.ends_with("replace-existing-checks=true")
        && let Some(reason) = checks[format!("_service_maintenance:{id}")]["Notes"].as_str()
    {
        let path = format!("agent/service/maintenance/{id}?enable=true&reason={}", reason.replace(' ', "+"));
        requests.push(Request::put(path, String::new()));
    }
    requests
}

fn embedded_checks(service: &Value) -> Vec<EmbeddedCheck<'_>> {
    let mut definitions = vec![field(service, "Check")];
    definitions.extend(field(service, "Checks").as_array().into_iter().flatten());
    definitions.retain(|definition| definition.as_object().is_some_and(|fields| !fields.is_empty()));
    let mut checks = Vec::new();
    for (position, definition) in definitions.iter().enumerate() {
        let id = match field(definition, "CheckID").as_str() {
            Some(id) => id.to_owned(),
            None if definitions.len() == 1 => format!("service:{}", id_or_name(service)),
            None => format!("service:{}:{}", id_or_name(service), position + 1),
        };
        checks.push(EmbeddedCheck { id, definition });
    }
    checks
}

fn id_or_name(service: &Value) -> &str {
    field(service, "ID").as_str().or(field(service, "Name").as_str()).unwrap_or_default()
}

/// Returns a field whose name may be in lower case.
fn field<'a>(object: &'a Value, name: &str) -> &'a Value {
    object.get(name).unwrap_or(&object[name.to_lowercase()])
}
