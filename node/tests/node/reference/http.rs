//! Builds `docs/reference/http-api.md` from the OpenAPI document.

use serde_json::Value;
use std::collections::BTreeMap;

const INTRODUCTION: &str = "\
# HTTP API reference

This page is generated from the OpenAPI document that every node serves at `GET /api/v1/openapi.json`. For whole programs, see
[Using Rumormill from a program](clients.md). For authentication, see [Tokens and roles](../operate/security.md#tokens-and-roles).
The node's port also serves [`/healthz` and `/readyz`](../operate/cluster.md#readiness), [`/metrics`](../operate/cluster.md#metrics) and the
[WebSocket endpoints](../internals/protocol.md#endpoints).

The main routes, such as [setting a key](#put-apiv1keyskey), have an example with the response of a real node named `a`. Your times and
version IDs will differ. Add `-H \"Authorization: Bearer $TOKEN\"` to each command.
";

const RESPONSE_COLUMNS: [&str; 3] = ["Status", "Body", "Meaning"];

/// Returns the page as Markdown. `examples` contains the Markdown to append to each route.
pub(crate) fn page(document: &Value, mut examples: BTreeMap<String, String>) -> String {
    let mut operations = Vec::new();
    for (path, methods) in entries(&document["paths"]) {
        for (method, operation) in entries(methods) {
            operations.push((format!("{} {path}", method.to_uppercase()), operation));
        }
    }
    assert!(!operations.is_empty(), "the OpenAPI document has no operations");

    let mut selected: Vec<&Value> = operations.iter().map(|(_, operation)| *operation).collect();
    let common = common_responses(&selected);
    selected.retain(|operation| operation.get("requestBody").is_some());
    let mut common_with_body = common_responses(&selected);
    common_with_body.retain(|row| !common.contains(row));

    let index = operations
        .iter()
        .map(|(route, operation)| [format!("[`{route}`](#{})", anchor(route)), text(&operation["summary"])]);
    let mut page = INTRODUCTION.to_owned() + &table(["Route", "Summary"], index);
    page += "\n## Common responses\n\nA route can return these in addition to the responses listed for it.\n";
    page += &table(RESPONSE_COLUMNS, common.iter().cloned());
    page += "\nA route with a request body can also return these.\n";
    page += &table(RESPONSE_COLUMNS, common_with_body.iter().cloned());
    page += "\n## Routes\n";
    for (route, operation) in &operations {
        page += &format!("\n### {route}\n");
        page += &paragraph(&text(&operation["summary"]));
        page += &paragraph(&text(&operation["description"]));
        page += &table(
            ["Parameter", "In", "Type", "Required", "Description"],
            items(&operation["parameters"]).map(parameter),
        );
        let mut rows: Vec<_> = responses(operation).filter(|row| !common.contains(row)).collect();
        if let Some(request) = operation.get("requestBody") {
            page += &paragraph(&format!("Request body: {}", body(request)));
            rows.retain(|row| !common_with_body.contains(row));
        }
        page += &table(RESPONSE_COLUMNS, rows.into_iter());
        page += &examples.remove(route).unwrap_or_default();
    }
    assert!(examples.is_empty(), "these examples have no route: {examples:?}");
    page += "\n## Schemas\n";
    for (name, schema) in entries(&document["components"]["schemas"]) {
        page += &format!("\n### {name}\n{}", definition(schema));
    }
    page
}

/// Returns the responses that most of `operations` share.
fn common_responses(operations: &[&Value]) -> Vec<[String; 3]> {
    let mut counts = BTreeMap::<_, usize>::new();
    for row in operations.iter().copied().flat_map(responses) {
        *counts.entry(row).or_default() += 1;
    }
    counts.retain(|_, count| *count * 2 > operations.len());
    counts.into_keys().collect()
}

fn parameter(parameter: &Value) -> [String; 5] {
    [
        format!("`{}`", text(&parameter["name"])),
        text(&parameter["in"]),
        type_name(&parameter["schema"]),
        yes_or_no(parameter["required"] == true),
        text(&parameter["description"]),
    ]
}

fn responses(operation: &Value) -> impl Iterator<Item = [String; 3]> {
    entries(&operation["responses"])
        .map(|(status, response)| [status.clone(), body(response), text(&response["description"])])
}

/// Describes the body of a request or response. The media type is shown unless it is JSON.
fn body(message: &Value) -> String {
    let describe = |(media_type, content): (&String, &Value)| match content.get("schema") {
        Some(schema) if media_type.ends_with("json") => type_name(schema),
        Some(schema) => format!("`{media_type}`: {}", type_name(schema)),
        None => format!("`{media_type}`"),
    };
    entries(&message["content"]).map(describe).collect::<Vec<_>>().join(" or ")
}

/// Describes a schema in full: its fields, its variants, or the parts that it combines.
fn definition(schema: &Value) -> String {
    let field = |(name, field): (&String, &Value)| {
        let is_required = items(&schema["required"]).any(|required| required == name);
        // An optional reference carries its description on the alternative that is not null.
        let description =
            [field].into_iter().chain(items(&field["oneOf"])).find_map(|schema| schema.get("description"));
        [
            format!("`{name}`"),
            type_name(field),
            yes_or_no(is_required),
            description.map(text).unwrap_or_default(),
        ]
    };
    let mut section = paragraph(&text(&schema["description"]));
    if schema.get("properties").is_some() {
        section +=
            &table(["Field", "Type", "Required", "Description"], entries(&schema["properties"]).map(field));
    } else if schema.get("oneOf").is_some() {
        for (number, variant) in (1..).zip(items(&schema["oneOf"])) {
            section += &format!("\n**Variant {number}**\n{}", definition(variant));
        }
    } else if schema.get("allOf").is_some() {
        for part in items(&schema["allOf"]) {
            section += &match part.get("$ref") {
                Some(_) => paragraph(&format!("Includes the fields of {}.", type_name(part))),
                None => definition(part),
            };
        }
    } else {
        section += &paragraph(&format!("Type: {}", type_name(schema)));
    }
    section
}

/// Describes a schema in one line, with links to named schemas.
fn type_name(schema: &Value) -> String {
    if let Some(name) = schema["$ref"].as_str().and_then(|path| path.rsplit('/').next()) {
        return format!("[{name}](#{})", anchor(name));
    }
    let named = |kind: &Value| match (kind.as_str(), &schema["additionalProperties"]) {
        (Some("array"), _) => format!("array of {}", type_name(&schema["items"])),
        (Some("object"), values) if values.is_object() => format!("map of {}", type_name(values)),
        (Some(kind), _) => kind.to_owned(),
        (None, _) => "any JSON".to_owned(),
    };
    let alternatives: Vec<String> = match (&schema["enum"], &schema["oneOf"], &schema["type"]) {
        (Value::Array(values), ..) => values.iter().map(|value| format!("`{value}`")).collect(),
        (_, Value::Array(schemas), _) => schemas.iter().map(type_name).collect(),
        (.., Value::Array(kinds)) => kinds.iter().map(named).collect(),
        (.., kind) => vec![named(kind)],
    };
    let range = schema.get("minimum").zip(schema.get("maximum"));
    alternatives.join(" or ") + &range.map(|(min, max)| format!(" ({min} to {max})")).unwrap_or_default()
}

/// Returns a Markdown table, or an empty string if there are no rows.
fn table<const N: usize>(columns: [&str; N], rows: impl Iterator<Item = [String; N]>) -> String {
    let rows: String =
        rows.map(|row| format!("| {} |\n", row.map(|cell| cell.replace('|', "\\|")).join(" | "))).collect();
    if rows.is_empty() {
        return rows;
    }
    format!("\n| {} |\n|{}\n{rows}", columns.join(" | "), "---|".repeat(N))
}

fn paragraph(text: &str) -> String {
    if text.is_empty() { String::new() } else { format!("\n{text}\n") }
}

/// Returns a string value on one line, without the brackets of rustdoc links.
fn text(value: &Value) -> String {
    let words: Vec<_> = value.as_str().unwrap_or_default().split_whitespace().collect();
    words.join(" ").replace("[`", "`").replace("`]", "`")
}

/// Returns the anchor that GitHub assigns to a heading.
fn anchor(heading: &str) -> String {
    heading
        .to_lowercase()
        .replace(' ', "-")
        .replace(|c: char| !c.is_alphanumeric() && c != '-' && c != '_', "")
}

fn yes_or_no(is_true: bool) -> String {
    if is_true { "yes" } else { "no" }.to_owned()
}

/// Iterates over an object in key order, whether or not `serde_json` preserves insertion order.
fn entries(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten().collect::<BTreeMap<_, _>>().into_iter()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}
