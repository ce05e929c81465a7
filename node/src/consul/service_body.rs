//! Reads the body of a service registration.

use super::error::Error;
use super::fields::BodyFields;
use super::{check_body, unsupported};
use crate::cluster;
use rumormill_agent::services::CHECK_PREFIX;
use rumormill_core::{Instance, Service, TaggedAddress, Weights};
use serde_json::{Map, Value};
use std::collections::BTreeMap;

/// The fields that any version of Consul has. Only `Token` and `Locality` are ignored.
const KNOWN: &[&str] = &[
    "ID",
    "Name",
    "Tags",
    "Address",
    "TaggedAddresses",
    "Port",
    "Ports",
    "SocketPath",
    "Meta",
    "Weights",
    "EnableTagOverride",
    "Check",
    "Checks",
    "Kind",
    "Proxy",
    "ProxyDestination",
    "Connect",
    "Namespace",
    "Partition",
    "Token",
    "Locality",
];

/// Reads a registration, except for its checks.
pub(super) fn parse_instance(fields: &BodyFields) -> Result<Instance, Error> {
    fields.reject_unknown_names("a service", KNOWN)?;
    // An empty sidecar object requests a proxy with default settings.
    let has_sidecar = fields.object("Connect")?.has("SidecarService");
    if has_sidecar
        || ["Kind", "Proxy", "ProxyDestination", "Connect"].iter().any(|name| fields.has_nonzero_value(name))
    {
        return Err(unsupported::mesh_registration_error());
    }
    for name in ["Namespace", "Partition"] {
        unsupported::check_namespace(&fields.get::<String>(name)?)?;
    }
    if let Some(name) = ["Ports", "SocketPath"].iter().find(|name| fields.has_nonzero_value(name)) {
        return Err(unsupported::address_field_error(name));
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
    instance.tagged_addresses = parse_tagged_addresses(fields)?;
    instance.tag_override = fields.has_nonzero_value("EnableTagOverride");
    if fields.has_nonzero_value("Weights") {
        let weights = fields.object("Weights")?;
        weights.reject_unknown_names("Weights", &["Passing", "Warning"])?;
        instance.weights = Some(Weights::new(weights.get("Passing")?, weights.get("Warning")?));
    }
    Ok(instance)
}

/// Returns the ID and the fields of each check of a registration. The default IDs are those of Consul.
pub(super) fn embedded_checks(
    fields: &BodyFields,
    instance_id: &str,
) -> Result<Vec<(String, BodyFields)>, Error> {
    let list: Vec<Option<Map<String, Value>>> = fields.get("Checks")?;
    let mut checks = Vec::new();
    for object in [fields.get("Check")?].into_iter().chain(list).flatten().filter(|object| !object.is_empty())
    {
        let check = BodyFields::new(object)?;
        if !check_body::has_only_zero_values(&check)? {
            checks.push(check);
        }
    }
    let mut definitions = Vec::new();
    let count = checks.len();
    for (check, number) in checks.into_iter().zip(1..) {
        let id = match check.text("CheckID")? {
            Some(id) => id,
            None if count == 1 => format!("{CHECK_PREFIX}{instance_id}"),
            None => format!("{CHECK_PREFIX}{instance_id}:{number}"),
        };
        definitions.push((id, check));
    }
    Ok(definitions)
}

fn parse_tagged_addresses(fields: &BodyFields) -> Result<Vec<TaggedAddress>, Error> {
    let mut addresses = Vec::new();
    if !fields.has_nonzero_value("TaggedAddresses") {
        return Ok(addresses);
    }
    for (tag, object) in fields.get::<BTreeMap<String, Option<Map<String, Value>>>>("TaggedAddresses")? {
        let address = BodyFields::new(object.unwrap_or_default())?;
        address.reject_unknown_names("TaggedAddresses", &["Address", "Port"])?;
        addresses.push(TaggedAddress::new(&tag, &address.get::<String>("Address")?, address.get("Port")?));
    }
    Ok(addresses)
}
