//! The endpoints under `/v1/agent` that change this node's instances and checks.

use super::error::Error;
use super::fields::{BodyFields, to_single_line};
use super::params::Params;
use super::route::AgentWrite;
use super::{check_body, service_body};
use crate::checks::request::{CheckRegistrant, reject_reserved_check_id};
use crate::handle::NodeHandle;
use crate::services::InstanceError;
use axum::http::StatusCode;
use rumormill_agent::request::{DeregisterCheck, Heartbeat, Register, RegisterCheck, SetNodeMaintenance};
use rumormill_agent::services::network_checks::CheckRequester;
use rumormill_agent::services::{CHECK_PREFIX, CheckDefinition, MAINTENANCE_PREFIX, Registration};
use rumormill_replica::log::warn_once;

pub(super) async fn apply_agent_write(
    node: &NodeHandle,
    change: AgentWrite,
    params: &Params,
    body: &[u8],
    requester: CheckRequester,
) -> Result<(), Error> {
    let registrant = CheckRegistrant { policy: &node.0.check_policy, requester };
    match change {
        AgentWrite::Register => register_service(node, &BodyFields::parse(body)?, params, registrant).await?,
        AgentWrite::Deregister(id) => {
            node.check_unreserved(&id)?;
            node.deregister(&id).await?;
        }
        AgentWrite::RegisterCheck => register_check(node, &BodyFields::parse(body)?, registrant).await?,
        AgentWrite::DeregisterCheck(id) => deregister_check(node, id).await?,
        AgentWrite::Maintenance(id) => {
            let reason = maintenance_reason(params)?;
            node.check_unreserved(&id)?;
            node.set_maintenance(&id, reason.as_deref()).await?;
        }
        AgentWrite::NodeMaintenance => {
            let reason = maintenance_reason(params)?;
            node.request(SetNodeMaintenance { reason }).await?;
        }
        AgentWrite::Heartbeat(check_id, health) => {
            let output = to_single_line(params.get("note").unwrap_or_default());
            node.request(Heartbeat { check_id, health, output }).await?;
        }
        AgentWrite::Update(check_id) => {
            let fields = BodyFields::parse(body)?;
            let health = check_body::parse_health(&fields.get::<String>("Status")?)?;
            let output = to_single_line(&fields.get::<String>("Output")?);
            node.request(Heartbeat { check_id, health, output }).await?;
        }
    }
    Ok(())
}

async fn register_service(
    node: &NodeHandle,
    fields: &BodyFields,
    params: &Params,
    registrant: CheckRegistrant<'_>,
) -> Result<(), Error> {
    let instance = service_body::parse_instance(fields)?;
    let mut checks = Vec::new();
    for (id, check) in service_body::embedded_checks(fields, &instance.id)? {
        checks.push(parse_or_record_check(node, &check, id, Some(&instance.id), registrant).await?);
    }
    let parameter = "replace-existing-checks";
    let replaces_checks = params.boolean(parameter)?.unwrap_or(params.has(parameter));
    node.check_unreserved(&instance.id)?;
    let registration = Registration { instance, checks, keeps_omitted_checks: !replaces_checks };
    node.request(Register { registration }).await?;
    Ok(())
}

async fn register_check(
    node: &NodeHandle,
    fields: &BodyFields,
    registrant: CheckRegistrant<'_>,
) -> Result<(), Error> {
    let name =
        fields.text("Name")?.ok_or_else(|| Error::invalid("the field Name is missing; name the check"))?;
    let id = fields.text("ID")?.or(fields.text("CheckID")?).unwrap_or(name);
    let instance_id = fields.text("ServiceID")?;
    let definition = parse_or_record_check(node, fields, id, instance_id.as_deref(), registrant).await?;
    if let Some(id) = &instance_id {
        node.check_unreserved(id)?;
    }
    Ok(node.request(RegisterCheck { instance_id, definition }).await?)
}

/// Reads a check. If the node cannot run it, a stand-in takes its place, because some clients ignore the rejection.
async fn parse_or_record_check(
    node: &NodeHandle,
    fields: &BodyFields,
    id: String,
    instance_id: Option<&str>,
    registrant: CheckRegistrant<'_>,
) -> Result<CheckDefinition, Error> {
    let error = match check_body::parse_definition(fields, id.clone(), registrant) {
        Err(error) if error.unsupported_feature.is_some() => error,
        result => return result,
    };
    let is_declared = instance_id.is_some_and(|id| node.check_unreserved(id).is_err());
    if is_declared || reject_reserved_check_id(&id).is_err() {
        return Err(error);
    }
    let mut definition = CheckDefinition::rejected(id, to_single_line(&error.text));
    definition.name = to_single_line(&fields.get::<String>("Name").unwrap_or_default());
    // This fails if the instance does not exist or has no room. The original error is more useful to the client.
    let _ = node.request(RegisterCheck { instance_id: instance_id.map(str::to_owned), definition }).await;
    Err(error)
}

/// Logs a rejected registration with the name of its service, once an hour for each name.
pub(super) fn log_rejection(body: &[u8], error: &Error) {
    let fields = BodyFields::parse(body).ok();
    let name = ["ServiceID", "Name"].into_iter().find_map(|field| fields.as_ref()?.text(field).ok()?);
    let service = to_single_line(&name.unwrap_or_default());
    warn_once!("registration", &service, service, "rejected a registration: {}", error.text);
}

async fn deregister_check(node: &NodeHandle, id: String) -> Result<(), InstanceError> {
    if let Some(instance_id) = id.strip_prefix(CHECK_PREFIX).or(id.strip_prefix(MAINTENANCE_PREFIX)) {
        node.check_unreserved(instance_id)?;
    }
    if let Some(instance) = node.local_instance_by_check(&id).await? {
        node.check_unreserved(&instance.id)?;
    }
    node.request(DeregisterCheck { check_id: id }).await
}

/// Returns the reason for maintenance, or `None` if the request ends it.
fn maintenance_reason(params: &Params) -> Result<Option<String>, Error> {
    let missing = || Error::invalid("the parameter enable is missing; use enable=true or enable=false");
    let is_enabled = params.boolean("enable")?.ok_or_else(missing)?;
    if !is_enabled {
        return Ok(None);
    }
    let reason = params.get("reason").unwrap_or("No reason was given");
    Ok(Some(to_single_line(reason)))
}

#[warn(clippy::wildcard_enum_match_arm)]
impl From<InstanceError> for Error {
    fn from(error: InstanceError) -> Self {
        let status = match error {
            InstanceError::Invalid(_) => StatusCode::BAD_REQUEST,
            InstanceError::Unknown(_) | InstanceError::UnknownCheck(_) => StatusCode::NOT_FOUND,
            InstanceError::Declared(_) => StatusCode::CONFLICT,
            InstanceError::Disk(_) => StatusCode::INSUFFICIENT_STORAGE,
            InstanceError::Stopped(_) => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(status, error)
    }
}
