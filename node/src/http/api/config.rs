//! `/api/v1/config`: reads, changes and describes the settings that can change at run time.

#![allow(unused_qualifications, reason = "the utoipa macro generates qualified paths")]

use crate::handle::NodeHandle;
use crate::http::policy::{RoutePolicy, ScopeRule};
use crate::http::problem::{Body, Failure, problem};
use crate::http::routes::{Routes, endpoint};
use crate::runtime::gate::SyncRequirement;
use crate::suggest::suggest;
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use rumormill_agent::observe::{patch_tuning, tuning_to_json};
use rumormill_api::Role;
use rumormill_core::config::UnknownWord;
use rumormill_core::{Mode, Strategy, Tuning};
use serde_json::{Map, Value, json};
use std::str::FromStr;
use utoipa::openapi::RefOr;
use utoipa::openapi::schema::{Object, Schema};
use utoipa::{PartialSchema, ToSchema};

/// The name of the setting that contains the log filter.
const LOG: &str = "log";

pub(in crate::http) fn routes() -> Routes {
    Routes::new()
        .api_route(
            endpoint!(config),
            RoutePolicy::new(Role::Read, ScopeRule::Filtered, SyncRequirement::Revocations),
        )
        .api_route(
            endpoint!(patch_config),
            RoutePolicy::new(Role::Admin, ScopeRule::Refused, SyncRequirement::Revocations),
        )
}

/// Returns the settings that can change at run time.
#[utoipa::path(get, path = "/config", tag = "cluster", responses(
    (status = 200, description = "The current settings", body = Configuration),
))]
async fn config(State(node): State<NodeHandle>) -> Result<Json<Map<String, Value>>, Failure> {
    Ok(Json(current_settings(&node).await?))
}

/// Returns the current run-time settings.
pub(in crate::http) async fn current_settings(node: &NodeHandle) -> Result<Map<String, Value>, Failure> {
    let tuning = node.tuning().await?;
    Ok(settings_to_json(tuning, node.log_filter()))
}

/// Encodes the tuning as a JSON object, with the log filter if that is adjustable.
fn settings_to_json(tuning: Tuning, log: Option<String>) -> Map<String, Value> {
    let mut fields = tuning_to_json(tuning);
    fields.extend(log.map(|log| (LOG.to_owned(), log.into())));
    fields
}

/// Changes the settings in the request body. Either all changes are applied or none.
#[utoipa::path(patch, path = "/config", tag = "cluster", request_body = Configuration, responses(
    (status = 200, description = "The current settings", body = Configuration),
))]
async fn patch_config(
    State(node): State<NodeHandle>,
    Body(changes): Body<Map<String, Value>>,
) -> Result<Json<Map<String, Value>>, Failure> {
    Ok(Json(configure(&node, changes).await?))
}

/// Applies all of `changes`, or none if any is invalid.
pub(in crate::http) async fn configure(
    node: &NodeHandle,
    mut changes: Map<String, Value>,
) -> Result<Map<String, Value>, Failure> {
    let log = changes.remove(LOG);
    let known = settings_to_json(node.tuning().await?, node.log_filter());
    if log.is_some() && !known.contains_key(LOG) {
        return Err(unknown_setting_error(LOG, &known));
    }
    for (name, value) in &changes {
        check_field(name, value, &known)?;
    }
    let log = log.map(|log| match log {
        Value::String(filter) => Ok(filter),
        other => Err(invalid_setting_error(format!(
            "invalid value {other} for '{LOG}': expected a string; the current value is \"{}\"",
            known[LOG]
        ))),
    });
    let log = log.transpose()?;
    // Validate the tuning before changing the log filter, so that the update is all or nothing.
    let wanted = changes.clone();
    node.call_agent(move |agent, _| {
        apply_patch(agent.engine().config().tuning, wanted)?.check().map_err(Failure::from)
    })
    .await??;
    if let Some(filter) = log {
        node.set_log_filter(&filter).await?;
    }
    let tuning = node
        .call_agent(move |agent, now| {
            let tuning = apply_patch(agent.engine().config().tuning, changes)?;
            agent.engine_mut(now).tune(tuning, now)?;
            Ok::<_, Failure>(tuning)
        })
        .await??;
    Ok(settings_to_json(tuning, node.log_filter()))
}

fn check_field(name: &str, value: &Value, known: &Map<String, Value>) -> Result<(), Failure> {
    let Some(now) = known.get(name) else { return Err(unknown_setting_error(name, known)) };
    let alone = Map::from_iter([(name.to_owned(), value.clone())]);
    match serde_json::from_value::<Tuning>(Value::Object(alone)) {
        Ok(_) => Ok(()),
        Err(error) => Err(invalid_setting_error(format!(
            "invalid value {value} for '{name}': {error}; the current value is {now}"
        ))),
    }
}

fn unknown_setting_error(name: &str, known: &Map<String, Value>) -> Failure {
    let near = suggest(name, known.keys().map(String::as_str));
    let near = near.map_or_else(String::new, |near| format!(" (did you mean '{near}'?)"));
    let known = known.keys().map(String::as_str).collect::<Vec<_>>().join(", ");
    let detail = format!("unknown setting '{name}'{near}; available settings: {known}");
    problem(StatusCode::UNPROCESSABLE_ENTITY, "unknown-field", "Unknown field", detail)
}

fn invalid_setting_error(detail: String) -> Failure {
    problem(StatusCode::UNPROCESSABLE_ENTITY, "invalid-value", "Invalid value", detail)
}

/// Returns `tuning` with `changes` applied. The caller has validated each field.
fn apply_patch(tuning: Tuning, changes: Map<String, Value>) -> Result<Tuning, Failure> {
    patch_tuning(tuning, changes).map_err(|error| invalid_setting_error(error.to_string()))
}

/// A placeholder in the OpenAPI document for the schema that [`tuning_schema`] generates.
#[derive(Debug)]
pub(crate) struct Configuration;

impl PartialSchema for Configuration {
    fn schema() -> RefOr<Schema> {
        RefOr::T(Schema::Object(Object::default()))
    }
}

impl ToSchema for Configuration {}

/// Generates the schema of [`Tuning`] from its default values, so that new fields appear automatically.
pub(in crate::http) fn tuning_schema() -> Value {
    let mut schema = json!({
        "type": "object",
        "description": "The settings that can change at run time. In an update, omitted fields are unchanged.",
        "additionalProperties": false,
        "properties": {},
    });
    let defaults = serde_json::to_value(Tuning::default()).expect("a tuning encodes");
    for (name, default) in defaults.as_object().into_iter().flatten() {
        schema["properties"][name] = openapi_property(name, default);
    }
    schema["properties"][LOG] = json!({
        "type": "string",
        "description": "The log filter: a level, or a list such as rumormill_node=debug,warn. Present only if the \
             filter is adjustable.",
    });
    schema
}

fn openapi_property(name: &str, default: &Value) -> Value {
    let kind = match (name, default) {
        ("strategy", _) => json!({ "type": "string", "enum": enum_values::<Strategy>() }),
        ("mode", _) => json!({ "type": "string", "enum": enum_values::<Mode>() }),
        (_, Value::Bool(_)) => json!({ "type": "boolean" }),
        (_, Value::Number(_)) => json!({ "type": "integer", "minimum": 0 }),
        (_, Value::String(_)) => json!({ "type": "string" }),
        _ => json!({}),
    };
    let mut property = kind;
    // Generated clients send the `default` of every omitted field, which would reset that setting.
    property["description"] = format!("A node's default is `{default}`.").into();
    property
}

/// Returns the valid values of an enum, extracted from its parse error.
fn enum_values<T: FromStr<Err = UnknownWord>>() -> Vec<String> {
    let Err(refused) = T::from_str("") else { return Vec::new() };
    let refused = refused.to_string();
    let listed = refused.split("allowed: ").nth(1).into_iter().flat_map(|listed| listed.split(", "));
    listed.filter(|word| T::from_str(word).is_ok()).map(str::to_owned).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schema_lists_all_fields_and_enum_values() {
        assert!(enum_values::<Strategy>().contains(&Strategy::default().to_string()));
        assert!(enum_values::<Mode>().contains(&Mode::default().to_string()));
        let described = tuning_schema();
        assert_eq!(described["properties"]["fanout"]["type"], "integer");
        assert_eq!(described["properties"]["strategy"]["description"], "A node's default is `\"hybrid\"`.");
        assert!(!described.to_string().contains(r#""default":"#), "{described}");
        assert!(described["properties"]["limiter"].is_object(), "{described}");
    }
}
