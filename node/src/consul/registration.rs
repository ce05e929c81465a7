//! The endpoints under `/v1/agent` that change this node's instances and checks.

use super::error::Error;
use super::fields::{BodyFields, to_single_line};
use super::params::Params;
use super::route::AgentWrite;
use super::{check_body, service_body};
use crate::checks::policy::CheckRequester;
use crate::handle::NodeHandle;
use crate::services::InstanceError;
use crate::services::check::CHECK_PREFIX;
use crate::services::registry::{Registration, ServiceRegistry};
use crate::services::request::{CheckRegistrant, MAINTENANCE_PREFIX, NODE_MAINTENANCE_CHECK};
use axum::http::StatusCode;
use rumormill_core::{Instant, InvalidMetadata};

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
            change_and_save_registry(node, |registry, _| registry.set_node_maintenance(reason)).await?;
        }
        AgentWrite::Heartbeat(id, health) => {
            node.heartbeat(id, health, to_single_line(params.get("note").unwrap_or_default())).await?
        }
        AgentWrite::Update(id) => {
            let fields = BodyFields::parse(body)?;
            let health = check_body::parse_health(&fields.get::<String>("Status")?)?;
            node.heartbeat(id, health, to_single_line(&fields.get::<String>("Output")?)).await?;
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
    let checks = service_body::parse_checks(fields, &instance.id, registrant)?;
    let parameter = "replace-existing-checks";
    let replaces_checks = params.boolean(parameter)?.unwrap_or(params.has(parameter));
    node.check_unreserved(&instance.id)?;
    node.register_with_checks(Registration { instance, checks, keeps_omitted_checks: !replaces_checks })
        .await?;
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
    let definition = check_body::parse_definition(fields, id, registrant)?;
    let Some(instance_id) = fields.text("ServiceID")? else {
        return Ok(change_and_save_registry(node, |registry, now| {
            registry.register_node_check(definition, now)
        })
        .await?);
    };
    node.check_unreserved(&instance_id)?;
    let unknown = InstanceError::Unknown(instance_id.clone());
    let exists = change_and_save_registry(node, move |registry, now| {
        registry.register_check(&instance_id, definition, now)
    })
    .await?;
    if exists { Ok(()) } else { Err(unknown.into()) }
}

/// Removes a check. As in Consul, removing a maintenance check ends the maintenance, and an unknown ID is no error.
async fn deregister_check(node: &NodeHandle, id: String) -> Result<(), InstanceError> {
    if let Some(instance_id) = id.strip_prefix(CHECK_PREFIX).or(id.strip_prefix(MAINTENANCE_PREFIX)) {
        node.check_unreserved(instance_id)?;
    }
    if let Some(instance) = node.local_instance_by_check(&id).await? {
        node.check_unreserved(&instance.id)?;
    }
    change_and_save_registry(node, move |registry, now| {
        if id == NODE_MAINTENANCE_CHECK {
            registry.set_node_maintenance(None)?;
        } else if let Some(instance_id) = id.strip_prefix(MAINTENANCE_PREFIX) {
            registry.set_maintenance(instance_id, None)?;
        } else {
            registry.deregister_check(&id, now);
        }
        Ok(())
    })
    .await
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

/// Applies a change to the registry, and waits until it is on disk.
async fn change_and_save_registry<T: Send + 'static>(
    node: &NodeHandle,
    change: impl FnOnce(&mut ServiceRegistry, Instant) -> Result<T, InvalidMetadata> + Send + 'static,
) -> Result<T, InstanceError> {
    let result = node.change_registry(change).await??;
    node.save_registry().await?;
    Ok(result)
}

impl From<InstanceError> for Error {
    fn from(error: InstanceError) -> Self {
        let status = match error {
            InstanceError::Invalid(_) => StatusCode::BAD_REQUEST,
            InstanceError::Unknown(_) | InstanceError::UnknownCheck(_) => StatusCode::NOT_FOUND,
            InstanceError::Declared(_) => StatusCode::CONFLICT,
            InstanceError::Disk(_) => StatusCode::INSUFFICIENT_STORAGE,
            InstanceError::Stopped(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error)
    }
}
