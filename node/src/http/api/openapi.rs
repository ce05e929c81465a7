//! `GET /api/v1/openapi.json`: the OpenAPI document, generated from the routes and their types.
//!
//! This file adds the parts that all routes share (authentication and error responses) and the schemas of
//! `core` types.
//!
//! The API can be fuzzed from this document with schemathesis from PyPI. Exclude `leave`, which stops the
//! node, and the watches, which never end:
//!
//! ```text
//! rumormill run --insecure --in-memory --listen 127.0.0.1:7700 &
//! schemathesis run http://127.0.0.1:7700/api/v1/openapi.json --exclude-path-regex 'leave|watch' \
//!   --checks not_a_server_error,status_code_conformance,content_type_conformance,response_schema_conformance
//! ```

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use super::config::{self, Configuration};
use crate::http::policy::RoutePolicy;
use crate::http::routes::{API_BASE, Routes};
use axum::Json;
use rumormill_api::Problem;
use serde_json::{Map, Value, json};
use utoipa::{OpenApi, ToSchema};

#[derive(OpenApi)]
#[openapi(
    info(
        title = "Rumormill",
        description = "The HTTP API of a Rumormill node. Each node responds from its own replica, which is eventually \
             consistent."
    ),
    tags(
        (name = "store", description = "Replicated registers, counters and sets"),
        (name = "cluster", description = "Node status, membership, services and run-time settings"),
        (name = "access", description = "Login codes and token revocation, for clusters with a key"),
    ),
    components(schemas(Problem)),
)]
struct Document;

/// Returns the routes together with the route for their OpenAPI document. The document is generated per request,
/// because it is rarely fetched and caching it would use memory in every node.
pub(in crate::http) fn with_openapi_route(routes: fn() -> Routes) -> Routes {
    let serve = async move || {
        let document = Document::openapi().merge_from(routes().into_openapi());
        let mut document = serde_json::to_value(document).expect("the document always encodes");
        complete_document(&mut document);
        Json(document)
    };
    routes().get(&format!("{API_BASE}/openapi.json"), serve, RoutePolicy::PUBLIC)
}

/// Adds the parts of the document that the route annotations omit.
fn complete_document(document: &mut Value) {
    document["components"]["schemas"][Configuration::name().as_ref()] = config::tuning_schema();
    document["components"]["securitySchemes"]["token"] = json!({ "type": "http", "scheme": "bearer" });
    document["security"] = json!([{}, { "token": [] }]);
    let Some(paths) = document["paths"].as_object_mut() else { return };
    // OpenAPI has no wildcard path parameters, so the document requires slashes in keys to be escaped.
    *paths = std::mem::take(paths).into_iter().map(|(path, item)| (path.replace("{*", "{"), item)).collect();
    for item in paths.values_mut().filter_map(Value::as_object_mut) {
        for operation in item.values_mut() {
            let takes_body = operation.get("requestBody").is_some();
            let mut parameters = operation.get("parameters").and_then(Value::as_array).into_iter().flatten();
            let is_write = parameters.any(|parameter| parameter["name"] == "acks");
            let Some(responses) = operation["responses"].as_object_mut() else { continue };
            if is_write {
                add_write_responses(responses);
            }
            let mut may_answer = |status: &str, why: &str| {
                responses.entry(status).or_insert_with(|| json!({ "description": why }));
            };
            may_answer("400", "The path, query or headers are invalid");
            may_answer(
                "503",
                "The node is stopping, or the request needs a complete store and the node is not ready",
            );
            may_answer("408", "The request was not received in time");
            may_answer("421", "The request is meant for another node");
            may_answer("504", "The request timed out, but may still take effect");
            may_answer("401", "The node has a cluster key, and the request has no valid token");
            may_answer(
                "403",
                "The token's role or scope is insufficient or, without a cluster key, the request's origin or \
                 host name is not allowed",
            );
            if takes_body {
                may_answer("413", "The body, or the value in it, is too large");
                may_answer("415", "The body's content type is not application/json");
                may_answer(
                    "422",
                    "The body is valid JSON but does not match the schema, or a number is out of range",
                );
            }
            for (status, response) in responses {
                if status.starts_with(['4', '5']) {
                    response["content"] = json!({ "application/problem+json": {
                        "schema": { "$ref": "#/components/schemas/Problem" }
                    }});
                }
            }
        }
    }
}

/// Adds the responses that result from the parameters `acks` and `durable`, and from the store's limits.
fn add_write_responses(responses: &mut Map<String, Value>) {
    responses["200"]["headers"]["rumormill-acks"] = json!({
        "description": "The number of other nodes that acknowledged the write, if `acks` was given",
        "schema": { "type": "integer", "minimum": 0 },
    });
    let mut accepted = responses["200"].clone();
    accepted["description"] = "The write took effect, but fewer nodes acknowledged it than requested".into();
    responses.insert("202".into(), accepted);
    let no_disk = "`durable` is set and the node has no data directory";
    let conflict = match responses.get("409").and_then(|response| response["description"].as_str()) {
        Some(other) => format!("{other}; or {no_disk}"),
        None => no_disk.to_owned(),
    };
    responses.insert("409".into(), json!({ "description": conflict }));
    let full =
        "The store is full and nothing was written; or a `durable` write took effect but is not on disk";
    responses.insert("507".into(), json!({ "description": full }));
}
