//! The endpoints under `/v1/agent` that change this node's instances: registration, heartbeats and maintenance.

use super::error::Error;
use super::fields::Fields;
use super::objects::{CHECK_PREFIX, default_check_id, parse_status};
use super::params::Params;
use super::unsupported;
use crate::handle::NodeHandle;
use crate::{InstanceError, cluster};
use axum::http::StatusCode;
use rumormill_core::{Health, Instance, Service, TtlCheck, Weights};
use serde_json::{Map, Value};
use std::time::Duration;

/// Maximum length of notes and check output in bytes. Longer text is cut, so that it cannot make a heartbeat fail.
const NOTE_BYTES_MAX: usize = 256;

/// The fields that select a kind of check that connects to an address.
const NETWORK_CHECKS: [&str; 5] = ["HTTP", "TCP", "UDP", "GRPC", "H2PING"];

/// The fields that select a kind of check that runs or inspects a program.
const COMMAND_CHECKS: [&str; 5] = ["Args", "ScriptArgs", "Script", "DockerContainerID", "OSService"];

pub(super) async fn register(node: &NodeHandle, body: &[u8]) -> Result<(), Error> {
    let fields = Fields::parse(body)?;
    let mut instance = instance(&fields)?;
    let ttl_check = ttl_check(&fields)?;
    node.check_unreserved(&instance.id)?;
    if let Some((fields, ttl)) = ttl_check {
        let mut check =
            TtlCheck::new(&fields.text("CheckID")?.unwrap_or_else(|| default_check_id(&instance.id)));
        check.name = note(&fields.get::<String>("Name")?);
        check.notes = note(&fields.get::<String>("Notes")?);
        check.deregister_after_ms = fields.duration("DeregisterCriticalServiceAfter")?.map(millis);
        instance.service.ttl_ms = Some(millis(ttl));
        (instance.service.health, instance.service.reason) = match fields.text("Status")? {
            Some(status) => (health(&status)?, String::new()),
            // As in Consul, registering a check again keeps its result, so that the instance keeps its traffic.
            None => match node.local_instance_by_check(&check.id).await? {
                Some(previous) => (previous.service.health, previous.service.reason),
                None => (Health::Down, String::new()),
            },
        };
        instance.check = Some(check);
    }
    node.register(instance).await?;
    Ok(())
}

pub(super) async fn deregister(node: &NodeHandle, id: &str) -> Result<(), Error> {
    node.check_unreserved(id)?;
    node.deregister(id).await?;
    Ok(())
}

pub(super) async fn maintenance(node: &NodeHandle, id: &str, params: &Params) -> Result<(), Error> {
    let missing = || Error::invalid("the parameter enable is missing; use enable=true or enable=false");
    let is_enabled = params.boolean("enable")?.ok_or_else(missing)?;
    let reason = note(params.get("reason").unwrap_or("No reason was given"));
    node.check_unreserved(id)?;
    Ok(node.set_maintenance(id, is_enabled.then_some(reason.as_str())).await?)
}

/// Handles a heartbeat whose status and output are in the body.
pub(super) async fn update(node: &NodeHandle, check_id: &str, body: &[u8]) -> Result<(), Error> {
    let fields = Fields::parse(body)?;
    heartbeat(node, check_id, health(&fields.get::<String>("Status")?)?, &fields.get::<String>("Output")?)
        .await
}

/// Sets the health of the instance that has this TTL check, and restarts its TTL.
pub(super) async fn heartbeat(
    node: &NodeHandle,
    check_id: &str,
    health: Health,
    output: &str,
) -> Result<(), Error> {
    let mut instance = node.local_instance_by_check(check_id).await?;
    // An instance that was registered natively can have a TTL without a check description.
    if let (None, Some(id)) = (&instance, check_id.strip_prefix(CHECK_PREFIX)) {
        instance =
            node.local_instance(id).await?.filter(|it| it.check.is_none() && it.service.ttl_ms.is_some());
    }
    let unknown =
        || Error::not_found(format!("unknown TTL check '{check_id}' on this node; register the service"));
    let id = instance.ok_or_else(unknown)?.id;
    node.check_unreserved(&id)?;
    Ok(node.set_health(&id, health, &note(output)).await?)
}

/// Reads a registration, except for its check.
fn instance(fields: &Fields) -> Result<Instance, Error> {
    // An empty sidecar object requests a proxy with default settings.
    let has_sidecar = Fields::new(fields.get("Connect")?).has("SidecarService");
    if has_sidecar || ["Kind", "Proxy", "Connect"].iter().any(|name| fields.is_set(name)) {
        return Err(unsupported::mesh_registration());
    }
    for name in ["Namespace", "Partition"] {
        unsupported::check_namespace(&fields.get::<String>(name)?)?;
    }
    let name =
        fields.text("Name")?.ok_or_else(|| Error::invalid("the field Name is missing; name the service"))?;
    let address = fields.text("Address")?;
    // The catalog would omit such an instance.
    if let Some(address) = address.as_deref().filter(|address| cluster::host(address).is_none()) {
        let text = format!(
            "invalid field Address: '{address}' must be an IP address or a host name, without a port"
        );
        return Err(Error::invalid(text));
    }
    let port = Some(fields.get("Port")?).filter(|port| *port != 0);
    let mut instance =
        Instance::new(Service { address, port, tags: fields.get("Meta")?, ..Service::new(&name) });
    instance.id = fields.text("ID")?.unwrap_or(name);
    instance.labels = Some(fields.get("Tags")?);
    instance.persist = true;
    if fields.is_set("Weights") {
        let weights = Fields::new(fields.get("Weights")?);
        instance.weights = Some(Weights::new(weights.get("Passing")?, weights.get("Warning")?));
    }
    Ok(instance)
}

/// Returns the fields and the TTL of a registration's check. An object that selects no kind of check is ignored.
fn ttl_check(registration: &Fields) -> Result<Option<(Fields, Duration)>, Error> {
    let list: Vec<Option<Map<String, Value>>> = registration.get("Checks")?;
    let mut found = Vec::new();
    for check in list.into_iter().flatten().chain([registration.get("Check")?]).map(Fields::new) {
        if COMMAND_CHECKS.iter().any(|name| check.is_set(name)) {
            return Err(unsupported::command_check());
        }
        if let Some(kind) = NETWORK_CHECKS.iter().find(|name| check.is_set(name)) {
            return Err(unsupported::network_check(kind));
        }
        if check.is_set("AliasService") || check.is_set("AliasNode") {
            return Err(unsupported::alias_check());
        }
        if let Some(ttl) = check.duration("TTL")? {
            found.push((check, ttl));
        }
    }
    if found.len() > 1 { Err(unsupported::several_checks()) } else { Ok(found.pop()) }
}

fn health(status: &str) -> Result<Health, Error> {
    let invalid =
        || Error::invalid(format!("invalid field Status: '{status}'; use passing, warning or critical"));
    parse_status(status).ok_or_else(invalid)
}

/// Turns free text into one line that fits in an instance.
fn note(text: &str) -> String {
    text[..text.floor_char_boundary(NOTE_BYTES_MAX)].replace(char::is_control, " ")
}

fn millis(duration: Duration) -> u64 {
    duration.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX)
}

impl From<InstanceError> for Error {
    fn from(error: InstanceError) -> Self {
        let status = match error {
            InstanceError::Invalid(_) => StatusCode::BAD_REQUEST,
            InstanceError::Unknown(_) => StatusCode::NOT_FOUND,
            InstanceError::Declared(_) => StatusCode::CONFLICT,
            InstanceError::Disk(_) => StatusCode::INSUFFICIENT_STORAGE,
            InstanceError::Stopped(_) => StatusCode::SERVICE_UNAVAILABLE,
        };
        Self::new(status, error)
    }
}
