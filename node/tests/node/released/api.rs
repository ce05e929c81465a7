//! Compares the OpenAPI description and the metrics with the released ones.

use super::{check_interface, empty_directory};
use crate::commands::{Process, begun};
use crate::support::{node, request};
use serde_json::{Map, Value};
use std::collections::BTreeSet;
use std::io::Read;

#[tokio::test]
async fn released_routes_and_fields_still_exist() {
    let node = node("described").start().await.expect("start");
    let description = request(&node, "GET", "/api/v1/openapi.json", &[], "").await.json();
    let mut interface = BTreeSet::new();
    let mut taken = BTreeSet::new();
    let mut given = BTreeSet::new();
    let mut request_description = description.clone();
    remove_read_only_properties(&mut request_description);
    for (path, methods) in object(&description["paths"]) {
        for (method, route) in object(methods) {
            describe_route(&format!("{} {path}", method.to_uppercase()), route, &mut interface);
            collect_reachable_types(&request_description, &route["requestBody"], &mut taken);
            collect_reachable_types(&description, &route["responses"], &mut given);
        }
    }
    for (name, schema) in object(&description["components"]["schemas"]) {
        describe_type(name, schema, taken.contains(name), given.contains(name), &mut interface);
    }
    check_interface("api.txt", &interface);
}

/// The `process_*` metrics exist only on Linux.
#[test]
#[cfg(target_os = "linux")]
fn released_metrics_still_exist() {
    // Some metrics need a data directory, and some need the log, which only the binary has.
    let data = empty_directory("measured").display().to_string();
    let node = Process::start("measured", "127.0.0.1:0", &["--insecure", "--data-dir", &data]);
    let request = format!("GET /metrics HTTP/1.1\r\nhost: {}\r\nconnection: close\r\n\r\n", node.listen());
    let read = || {
        let (_, mut answer) = begun(&node, &request);
        let mut metrics = String::new();
        answer.read_to_string(&mut metrics).expect("the response is text");
        metrics
    };
    // The request duration metric appears after the first request.
    read();
    let metrics = read();
    let types = metrics.lines().filter_map(|line| line.strip_prefix("# TYPE ")).map(str::to_owned);
    check_interface("metrics.txt", &types.collect());
}

fn object(value: &Value) -> &Map<String, Value> {
    value.as_object().unwrap_or_else(|| panic!("not an object: {value}"))
}

fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

fn describe_route(route: &str, described: &Value, interface: &mut BTreeSet<String>) {
    let mut record = |what: String| _ = interface.insert(format!("{route}: {what}"));
    for parameter in list(&described["parameters"]) {
        let [name, place] = ["name", "in"].map(|field| parameter[field].as_str().expect("text"));
        record(format!("{name} in the {place}, {}", type_summary(&parameter["schema"])));
        if parameter["required"] == true {
            record(format!("{name} in the {place} needed"));
        }
    }
    let body = &described["requestBody"];
    if !body.is_null() {
        object(&body["content"]).iter().for_each(|(media, content)| {
            record(format!("takes {} as {media}", type_summary(&content["schema"])))
        });
        if body["required"] == true {
            record("body needed".to_owned());
        }
    }
    // Error responses are omitted, because all routes use the same format.
    for (code, answer) in object(&described["responses"]).iter().filter(|(code, _)| code.as_str() < "4") {
        match answer["content"].as_object() {
            None => record(format!("answers {code}")),
            Some(content) => content.iter().for_each(|(media, content)| {
                record(format!("answers {code} with {} as {media}", type_summary(&content["schema"])))
            }),
        }
    }
    interface.insert(route.to_owned());
}

/// Describes a named type. A type in requests must not gain required fields, and a type in responses must not
/// lose any.
fn describe_type(
    name: &str,
    schema: &Value,
    in_requests: bool,
    in_responses: bool,
    interface: &mut BTreeSet<String>,
) {
    assert!(in_requests || in_responses, "no route has {name}");
    interface.insert(name.to_owned());
    let mut record = |what: String| _ = interface.insert(format!("{name}: {what}"));
    let Some(fields) = schema["properties"].as_object() else {
        let kinds =
            list(&schema["oneOf"]).map(type_summary).chain(list(&schema["enum"]).map(Value::to_string));
        return kinds.for_each(|kind| record(format!("may be {kind}")));
    };
    for (field, schema) in fields {
        record(format!("{field}, {}", type_summary(schema)));
        list(&schema["enum"]).for_each(|value| record(format!("{field} may be {value}")));
    }
    for field in list(&schema["required"]).filter_map(Value::as_str) {
        if in_requests {
            record(format!("{field} needed"));
        }
        if in_responses {
            record(format!("{field} always there"));
        }
    }
}

/// Removes the properties that occur only in responses.
fn remove_read_only_properties(part: &mut Value) {
    let Value::Object(fields) = part else { return };
    fields.retain(|_, field| field["readOnly"] != true);
    fields.values_mut().for_each(remove_read_only_properties);
}

/// Collects the names of all types that are reachable from a part of the description.
fn collect_reachable_types(description: &Value, part: &Value, reached: &mut BTreeSet<String>) {
    match part {
        Value::Object(fields) => {
            if let Some(name) = reference(part)
                && reached.insert(name.to_owned())
            {
                collect_reachable_types(description, &description["components"]["schemas"][name], reached);
            }
            fields.values().for_each(|part| collect_reachable_types(description, part, reached));
        }
        Value::Array(parts) => {
            parts.iter().for_each(|part| collect_reachable_types(description, part, reached))
        }
        _ => {}
    }
}

fn reference(schema: &Value) -> Option<&str> {
    schema["$ref"].as_str()?.rsplit('/').next()
}

/// Returns a short description of a type.
fn type_summary(schema: &Value) -> String {
    if let Some(name) = reference(schema) {
        return name.to_owned();
    }
    let kinds = match &schema["type"] {
        Value::Null if schema["oneOf"].is_array() => list(&schema["oneOf"]).map(type_summary).collect(),
        Value::Null => vec!["anything".to_owned()],
        Value::String(kind) if kind == "array" => vec![format!("list of {}", type_summary(&schema["items"]))],
        Value::String(kind) if kind == "object" && schema["properties"].is_object() => {
            vec![format!(
                "object with {}",
                object(&schema["properties"]).keys().cloned().collect::<Vec<_>>().join(", ")
            )]
        }
        Value::String(kind) => vec![kind.clone()],
        kinds => list(kinds).filter_map(Value::as_str).map(str::to_owned).collect(),
    };
    let format = schema["format"].as_str().map(|format| format!(" ({format})")).unwrap_or_default();
    kinds.join(" or ") + &format
}
