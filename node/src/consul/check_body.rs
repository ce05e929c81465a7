//! Reads the definition of a check. Input that the node cannot honour is rejected, so that it never counts as healthy.

use super::error::Error;
use super::fields::{BodyFields, to_single_line};
use super::objects::parse_status;
use super::unsupported;
use crate::checks::request::{CheckError, CheckRegistrant, reject_reserved_check_id};
use axum::http::StatusCode;
use rumormill_agent::services::network_checks::{HttpTarget, Schedule, TIMES_MS, Target};
use rumormill_agent::services::{CheckDefinition, CheckKind, INTERVAL_MS_MIN, RegistrationApi};
use rumormill_core::Health;
use std::collections::BTreeMap;
use std::fmt::Display;

/// Consul's default for `Timeout`.
const TIMEOUT_MS: u64 = 10_000;

const ONE_KIND: &str = "a check needs exactly one of the fields HTTP, GRPC, TCP and TTL; declare command checks in the node's configuration";

const DURATIONS: &[&str] = &["TTL", "Interval", "Timeout", "DeregisterCriticalServiceAfter"];

/// The other fields that are read.
const SUPPORTED: &[&str] = &[
    "ID",
    "CheckID",
    "Name",
    "Notes",
    "ServiceID",
    "Status",
    "Namespace",
    "Partition",
    "HTTP",
    "Method",
    "Header",
    "Body",
    "TLSServerName",
    "TLSSkipVerify",
    "TCP",
    "GRPC",
    "GRPCUseTLS",
    "DisableRedirects",
    "SuccessBeforePassing",
    "FailuresBeforeWarning",
    "FailuresBeforeCritical",
];

/// The fields that select a protocol that the node does not implement.
const PROTOCOLS: &[&str] = &["UDP", "H2PING", "TCPUseTLS", "ProxyHTTP", "ProxyGRPC"];

/// The fields that select a kind of check that runs or inspects a program.
const COMMANDS: &[&str] = &["Args", "ScriptArgs", "Script", "DockerContainerID", "OSService"];

const ALIASES: &[&str] = &["AliasService", "AliasNode"];

/// The fields that cannot affect the result of a supported check.
const IGNORED: &[&str] = &["Token", "Shell", "H2PingUseTLS", "OutputMaxSize"];

/// Returns `true` if an object has only zero values, which clients send for "no check".
pub(super) fn has_only_zero_values(fields: &BodyFields) -> Result<bool, Error> {
    if check_supported(fields).is_err() {
        return Ok(false);
    }
    for name in DURATIONS {
        if fields.duration(name)?.is_some() {
            return Ok(false);
        }
    }
    Ok(!SUPPORTED.iter().chain(IGNORED).any(|name| fields.has_nonzero_value(name)))
}

pub(super) fn parse_definition(
    fields: &BodyFields,
    id: String,
    registrant: CheckRegistrant<'_>,
) -> Result<CheckDefinition, Error> {
    check_supported(fields)?;
    reject_reserved_check_id(&id).map_err(Error::invalid)?;
    Ok(CheckDefinition {
        id,
        name: to_single_line(&fields.get::<String>("Name")?),
        notes: to_single_line(&fields.get::<String>("Notes")?),
        kind: parse_kind(fields, registrant)?,
        initial_health: fields.text("Status")?.as_deref().map(parse_health).transpose()?,
        deregister_after_ms: duration_field_ms(fields, "DeregisterCriticalServiceAfter")?,
        api: RegistrationApi::Consul,
    })
}

pub(super) fn parse_health(status: &str) -> Result<Health, Error> {
    let invalid =
        || Error::invalid(format!("invalid field Status: '{status}'; use passing, warning or critical"));
    parse_status(status).ok_or_else(invalid)
}

fn check_supported(fields: &BodyFields) -> Result<(), Error> {
    fields.reject_unknown_names(
        "a check",
        &[DURATIONS, SUPPORTED, PROTOCOLS, COMMANDS, ALIASES, IGNORED].concat(),
    )?;
    if COMMANDS.iter().any(|name| fields.has_nonzero_value(name)) {
        return Err(unsupported::command_check_error());
    }
    if let Some(protocol) = PROTOCOLS.iter().find(|name| fields.has_nonzero_value(name)) {
        return Err(unsupported::health_check_protocol_error(protocol));
    }
    if ALIASES.iter().any(|name| fields.has_nonzero_value(name)) {
        return Err(unsupported::alias_check_error());
    }
    for name in ["Namespace", "Partition"] {
        unsupported::check_namespace(&fields.get::<String>(name)?)?;
    }
    Ok(())
}

fn parse_kind(fields: &BodyFields, registrant: CheckRegistrant<'_>) -> Result<CheckKind, Error> {
    let ttl_ms = duration_field_ms(fields, "TTL")?;
    let target = match (fields.text("HTTP")?, fields.text("GRPC")?, fields.text("TCP")?, ttl_ms) {
        (Some(url), None, None, None) => parse_http_target(&url, fields)?,
        (None, Some(address), None, None) => {
            let call = HttpTarget::grpc(&with_default_host(&address), fields.get("GRPCUseTLS")?);
            with_tls_options(call.map_err(|why| unusable(format!("invalid field GRPC: {why}")))?, fields)?
        }
        (None, None, Some(address), None) => Target::tcp(&with_default_host(&address))
            .map_err(|why| unusable(format!("invalid field TCP: {why}")))?,
        (None, None, None, Some(ttl_ms)) => return Ok(CheckKind::Ttl { ttl_ms }),
        (None, None, None, None) => return Err(Error::invalid(ONE_KIND)),
        _ => return Err(unusable(ONE_KIND)),
    };
    Ok(registrant.network_check(target, parse_schedule(fields)?)?)
}

/// Returns the error for a check that Consul would accept, and that the node cannot run.
fn unusable(text: impl Display) -> Error {
    Error::unsupported(StatusCode::BAD_REQUEST, "check-definitions", text)
}

/// Completes an address such as `:8080`, which means the local machine in Go.
fn with_default_host(address: &str) -> String {
    let lacks_host = address.starts_with(':') && !address.starts_with("::");
    if lacks_host { format!("localhost{address}") } else { address.to_owned() }
}

fn with_tls_options(mut http: HttpTarget, fields: &BodyFields) -> Result<Target, Error> {
    if http.is_tls() {
        http.server_name = fields.text("TLSServerName")?;
        http.skip_verify = fields.get("TLSSkipVerify")?;
    }
    Target::http(http).map_err(|why| unusable(format!("invalid HTTP check: {why}")))
}

fn parse_http_target(url: &str, fields: &BodyFields) -> Result<Target, Error> {
    let method = fields.get::<String>("Method")?.to_ascii_uppercase();
    if !matches!(method.as_str(), "" | "GET" | "HEAD") || fields.has_nonzero_value("Body") {
        return Err(unsupported::health_check_method_error());
    }
    let mut http = match url.split_once("://") {
        Some((scheme, rest)) => HttpTarget::new(&format!("{scheme}://{}", with_default_host(rest))),
        None => HttpTarget::new(url),
    };
    http.uses_head_method = method == "HEAD";
    http.follows_redirects = Some(!fields.has_nonzero_value("DisableRedirects"));
    for (name, values) in fields.get::<BTreeMap<String, Option<Vec<String>>>>("Header")? {
        for value in values.unwrap_or_default() {
            http.add_header(&name, &value).map_err(|why| unusable(format!("invalid field Header: {why}")))?;
        }
    }
    with_tls_options(http, fields)
}

fn parse_schedule(fields: &BodyFields) -> Result<Schedule, Error> {
    let missing = || Error::invalid("a network check needs the field Interval, such as 10s");
    let interval_ms = duration_field_ms(fields, "Interval")?.ok_or_else(missing)?;
    let timeout_ms = duration_field_ms(fields, "Timeout")?.unwrap_or(TIMEOUT_MS);
    if interval_ms.max(timeout_ms) > *TIMES_MS.end() {
        return Err(unusable("the fields Interval and Timeout must be at most 24h"));
    }
    let failures_until_down = fields.get("FailuresBeforeCritical")?;
    let failures_until_degraded = match fields.get("FailuresBeforeWarning")? {
        0 => failures_until_down,
        failures => failures,
    };
    Ok(Schedule {
        interval_ms: interval_ms.max(INTERVAL_MS_MIN),
        timeout_ms,
        successes_until_up: fields.get("SuccessBeforePassing")?,
        failures_until_degraded,
        failures_until_down,
    })
}

/// Returns a duration in milliseconds, rounded up, or `None` if it is absent or zero.
fn duration_field_ms(fields: &BodyFields, name: &str) -> Result<Option<u64>, Error> {
    let duration = fields.duration(name)?;
    Ok(duration.map(|duration| duration.as_nanos().div_ceil(1_000_000).try_into().unwrap_or(u64::MAX)))
}

impl From<CheckError> for Error {
    fn from(error: CheckError) -> Self {
        match error {
            CheckError::Invalid(_) => unusable(error),
            // Some clients ignore the response, so the operator must find the rejection in the log.
            CheckError::Forbidden { .. } => {
                Self::unsupported(StatusCode::BAD_REQUEST, "network-checks", error)
            }
        }
    }
}
