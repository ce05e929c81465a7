//! Reads the definition of a check. Input that the node cannot honour is rejected, so that it never counts as healthy.

use super::error::Error;
use super::fields::{BodyFields, to_single_line};
use super::objects::parse_status;
use super::unsupported;
use crate::checks::request::{CheckError, CheckRegistrant, reject_reserved_check_id};
use axum::http::StatusCode;
use rumormill_agent::checks::{HttpTarget, Schedule, TIMES_MS, Target};
use rumormill_agent::services::{CheckDefinition, CheckKind, INTERVAL_MS_MIN, RegistrationApi};
use rumormill_core::Health;
use std::collections::BTreeMap;

/// Consul's default for `Timeout`.
const TIMEOUT_MS: u64 = 10_000;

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
    "SuccessBeforePassing",
    "FailuresBeforeWarning",
    "FailuresBeforeCritical",
];

/// The fields that select a protocol that the node does not implement.
const PROTOCOLS: &[&str] = &["UDP", "GRPC", "H2PING", "TCPUseTLS", "ProxyHTTP", "ProxyGRPC"];

/// The fields that select a kind of check that runs or inspects a program.
const COMMANDS: &[&str] = &["Args", "ScriptArgs", "Script", "DockerContainerID", "OSService"];

const ALIASES: &[&str] = &["AliasService", "AliasNode"];

/// The fields that cannot affect the result of a supported check.
const IGNORED: &[&str] =
    &["Token", "Shell", "GRPCUseTLS", "H2PingUseTLS", "DisableRedirects", "OutputMaxSize"];

/// Returns `true` if an object has only zero values, which clients send for "no check".
pub(super) fn has_only_zero_values(fields: &BodyFields) -> Result<bool, Error> {
    check_supported(fields)?;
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
    reject_reserved_check_id(&id)?;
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
    let target = match (fields.text("HTTP")?, fields.text("TCP")?, duration_field_ms(fields, "TTL")?) {
        (Some(url), None, None) => parse_http_target(&url, fields)?,
        (None, Some(mut address), None) => {
            // In Go, an address without a host means the local machine.
            if address.rfind(':') == Some(0) {
                address.insert_str(0, "localhost");
            }
            Target::tcp(&address).map_err(|why| Error::invalid(format!("invalid field TCP: {why}")))?
        }
        (None, None, Some(ttl_ms)) => return Ok(CheckKind::Ttl { ttl_ms }),
        _ => {
            return Err(Error::invalid(
                "a check needs exactly one of the fields HTTP, TCP and TTL; declare command checks in the node's configuration",
            ));
        }
    };
    Ok(registrant.network_check(target, parse_schedule(fields)?)?)
}

fn parse_http_target(url: &str, fields: &BodyFields) -> Result<Target, Error> {
    let method = fields.get::<String>("Method")?.to_ascii_uppercase();
    if !matches!(method.as_str(), "" | "GET" | "HEAD") || fields.has_nonzero_value("Body") {
        return Err(unsupported::health_check_method_error());
    }
    let mut http = HttpTarget::new(url);
    http.uses_head_method = method == "HEAD";
    if http.is_tls() {
        http.server_name = fields.text("TLSServerName")?;
        http.skip_verify = fields.get("TLSSkipVerify")?;
    }
    for (name, values) in fields.get::<BTreeMap<String, Option<Vec<String>>>>("Header")? {
        for value in values.unwrap_or_default() {
            http.add_header(&name, &value)
                .map_err(|why| Error::invalid(format!("invalid field Header: {why}")))?;
        }
    }
    Target::http(http).map_err(|why| Error::invalid(format!("invalid HTTP check: {why}")))
}

fn parse_schedule(fields: &BodyFields) -> Result<Schedule, Error> {
    let missing = || Error::invalid("an HTTP or TCP check needs the field Interval, such as 10s");
    let interval_ms = duration_field_ms(fields, "Interval")?.ok_or_else(missing)?;
    let timeout_ms = duration_field_ms(fields, "Timeout")?.unwrap_or(TIMEOUT_MS);
    if interval_ms.max(timeout_ms) > *TIMES_MS.end() {
        return Err(Error::invalid("the fields Interval and Timeout must be at most 24h"));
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
            CheckError::Invalid(_) => Self::invalid(error),
            // Some clients ignore the response, so the operator must find the rejection in the log.
            CheckError::Forbidden { .. } => {
                Self::unsupported(StatusCode::BAD_REQUEST, "network-checks", error)
            }
        }
    }
}
