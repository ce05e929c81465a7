//! The `services` setting: the node's services and their health checks.
//!
//! A [`Probe`] is constructed only here, so no network input can make a node run a program or bypass
//! `check_networks`.

use super::keys::AllowedValues;
use crate::args::parse;
use crate::support::input;
use anyhow::anyhow;
use rumormill_api::CheckBody;
use rumormill_core::membership::instance::INSTANCES_MAX;
use rumormill_core::membership::metadata::read_tag;
use rumormill_core::{Instance, Service};
use rumormill_node::checks::{HttpTarget, Schedule, Target, parse_ca, parse_http_options};
use serde::de::Error;
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// A configured instance of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConfiguredInstance {
    pub(crate) instance: Instance,
    pub(crate) check: Option<ConfiguredCheck>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ConfiguredCheck {
    pub(crate) probe: Probe,
    pub(crate) schedule: Schedule,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Probe {
    Network { target: Target, shows_body: bool },
    Command(Box<[String]>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a service, like {name: shop, port: 8080}")]
struct ServiceFields {
    name: String,
    id: Option<String>,
    address: Option<String>,
    port: Option<BoundedInteger<1, { u16::MAX as u64 }>>,
    #[serde(default)]
    tags: Vec<String>,
    labels: Option<Vec<String>>,
    check: Option<CheckFields>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "a check, like {tcp: \"127.0.0.1:8080\"}")]
struct CheckFields {
    http: Option<String>,
    tcp: Option<String>,
    grpc: Option<String>,
    tls: Option<bool>,
    follow_redirects: Option<bool>,
    command: Option<CommandLine>,
    ca: Option<String>,
    server_name: Option<String>,
    #[serde(rename = "output")]
    shows_response_body: Option<bool>,
    interval_ms: Option<Milliseconds>,
    timeout_ms: Option<Milliseconds>,
    #[serde(rename = "failures")]
    failures_until_down: Option<BoundedInteger<1, { u32::MAX as u64 }>>,
}

/// A whole number in any spelling that a top-level setting accepts.
struct BoundedInteger<const MIN: u64, const MAX: u64>(u64);

impl<'de, const MIN: u64, const MAX: u64> Deserialize<'de> for BoundedInteger<MIN, MAX> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_number(deserializer, &AllowedValues::Number { min: MIN, max: MAX }).map(Self)
    }
}

/// A duration in any spelling that a top-level setting accepts.
struct Milliseconds(u64);

impl<'de> Deserialize<'de> for Milliseconds {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserialize_number(deserializer, &AllowedValues::Millis { min: 0, max: u64::MAX }).map(Self)
    }
}

fn deserialize_number<'de, D: Deserializer<'de>>(
    deserializer: D,
    allowed: &AllowedValues,
) -> Result<u64, D::Error> {
    let value = allowed.normalize(Value::deserialize(deserializer)?);
    allowed.check(&value).map_err(D::Error::custom)?;
    u64::deserialize(value).map_err(D::Error::custom)
}

#[derive(Deserialize)]
#[serde(untagged, expecting = "it must be a string or a list of strings (put numbers in quotes)")]
enum CommandLine {
    Line(String),
    List(Box<[String]>),
}

/// Parses the list of instances. An error names the invalid instance.
pub(super) fn parse_instances(list: &Value) -> Result<Vec<ConfiguredInstance>, String> {
    let list: Vec<ServiceFields> =
        serde_path_to_error::deserialize(list).map_err(|error| error.to_string())?;
    if list.len() > INSTANCES_MAX {
        return Err(format!("a node can have at most {INSTANCES_MAX} instances"));
    }
    let mut all: Vec<ConfiguredInstance> = Vec::new();
    for fields in list {
        let id = fields.id.as_ref().unwrap_or(&fields.name).clone();
        if all.iter().any(|other| other.instance.id == id) {
            return Err(format!("'{id}' is defined twice; give each instance on a node its own 'id'"));
        }
        all.push(parse_instance(&id, fields).map_err(|why| format!("'{id}': {why}"))?);
    }
    Ok(all)
}

fn parse_instance(id: &str, fields: ServiceFields) -> anyhow::Result<ConfiguredInstance> {
    let tags = fields.tags.iter().map(|tag| read_tag(tag)).collect::<Result<_, _>>();
    let tags = tags.map_err(|why| anyhow!("'tags': {why}; use 'labels' for free text"))?;
    let name = parse::validated_service_name(&fields.name).map_err(anyhow::Error::msg)?;
    let address = fields
        .address
        .as_deref()
        .map(parse::validated_host)
        .transpose()
        .map_err(|why| anyhow!("'address': {why}"))?;
    let service =
        Service { address, port: fields.port.map(|port| port.0 as u16), tags, ..Service::new(&name) };
    let mut instance = Instance::new(service).with_id(id);
    instance.labels = fields.labels;
    instance.check()?;
    Ok(ConfiguredInstance {
        instance,
        check: fields.check.map(parse_check).transpose().map_err(anyhow::Error::msg)?,
    })
}

fn parse_check(fields: CheckFields) -> Result<ConfiguredCheck, String> {
    let shows_body = fields.shows_response_body.unwrap_or(false);
    let has_http_fields =
        fields.ca.is_some() || fields.server_name.is_some() || fields.shows_response_body.is_some();
    if has_http_fields && fields.http.is_none() && fields.grpc.is_none() {
        return Err("'ca', 'server_name' and 'output' require 'http' or 'grpc'".to_owned());
    }
    let mut options = CheckBody::default();
    options.http.clone_from(&fields.http);
    options.grpc.clone_from(&fields.grpc);
    options.server_name.clone_from(&fields.server_name);
    options.tls = fields.tls;
    options.follow_redirects = fields.follow_redirects;
    let probe = match (parse_http_options(&options)?, &fields.tcp, &fields.command) {
        (Some(http), None, None) => Probe::Network { target: parse_http_target(http, &fields)?, shows_body },
        (None, Some(address), None) => {
            let target = Target::tcp(address).map_err(|why| format!("'tcp': {why}"))?;
            Probe::Network { target, shows_body }
        }
        (None, None, Some(CommandLine::Line(line))) => {
            Probe::Command(parse::split_command_line(line).map_err(|why| format!("'command': {why}"))?)
        }
        (None, None, Some(CommandLine::List(words))) if !words.is_empty() => {
            Probe::Command(parse::expand_home_in_words(words)?)
        }
        _ => return Err("a check needs exactly one of 'http', 'grpc', 'tcp' and 'command'".to_owned()),
    };
    let interval_ms = fields.interval_ms.map(|ms| ms.0);
    let timeout_ms = fields.timeout_ms.map(|ms| ms.0);
    let failures = fields.failures_until_down.map(|count| count.0 as u32);
    Ok(ConfiguredCheck { probe, schedule: Schedule::new(interval_ms, timeout_ms, failures)? })
}

fn parse_http_target(mut http: HttpTarget, fields: &CheckFields) -> Result<Target, String> {
    if let Some(path) = &fields.ca {
        if !http.is_tls() {
            return Err("'ca' requires an https:// URL in 'http', or 'tls'".to_owned());
        }
        let path = parse::path_with_home_expanded(path.as_ref()).map_err(|why| format!("'ca': {why}"))?;
        let certificates = input::read_text_file(&path).and_then(|text| parse_ca(&text));
        http.ca = Some(certificates.map_err(|why| format!("'ca': {}: {why}", path.display()))?);
    }
    Target::http(http).map_err(|why| format!("'http': {why}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn invalid_service_error_names_the_cause() {
        for (check, part) in [
            (json!({}), "'shop': a check needs exactly one"),
            (json!({ "tcp": "a:1", "command": "true" }), "exactly one"),
            (json!({ "command": [] }), "exactly one"),
            (json!({ "command": "a | b" }), "without a shell"),
            (json!({ "command": ["sleep", 1] }), "[0].check.command: it must be a string"),
            (json!({ "tcp": "8080" }), "an address and a port"),
            (json!({ "tcp": "a:1", "output": true }), "require 'http'"),
            (json!({ "http": "http://a/", "ca": "ca.pem" }), "requires an https:// URL"),
            (json!({ "http": "https://a/", "ca": "none.pem" }), "'ca': none.pem: cannot be read"),
            (json!({ "http": "https://a/", "ca": "Cargo.toml" }), "contains no valid certificate"),
            (json!({ "http": "https://a/", "server_name": "a b" }), "set 'server_name'"),
            (json!({ "http": "http://a:99999/" }), "must be a URL"),
            (json!({ "tcp": "a:1", "interval_ms": 10 }), "'interval_ms' must be 100 to"),
            (json!({ "tcp": "a:1", "interval": 10 }), "unknown field `interval`"),
        ] {
            let why = parse_instances(&json!([{ "name": "shop", "check": check }])).expect_err(part);
            assert!(why.contains(part), "{why}");
        }
        let many = Vec::from_iter((0..=INSTANCES_MAX).map(|id| json!({ "name": "a", "id": id.to_string() })));
        for (list, part) in [
            (json!([{ "name": "a" }, { "name": "a" }]), "twice; give each instance on a node its own 'id'"),
            (json!([{ "name": "a" }, { "name": "b", "id": "a" }]), "'a' is defined twice"),
            (json!([{ "name": "a", "id": ".." }]), "'..': "),
            (json!([{ "name": "a", "tags": ["Host(`a`)"] }]), "use 'labels'"),
            (json!([{ "name": "a", "labels": ["\n"] }]), "label"),
            (json!(many), "at most"),
        ] {
            let why = parse_instances(&list).expect_err(part);
            assert!(why.contains(part), "{why}");
        }
    }
}
