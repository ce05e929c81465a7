//! Converts the checks in a request into definitions, and applies the node's rules for network checks.

use crate::checks::policy::{CheckPolicy, Forbidden};
use rumormill_agent::services::network_checks::{CheckRequester, HttpTarget, Schedule, Target};
use rumormill_agent::services::{
    CHECK_PREFIX, CheckDefinition, CheckKind, INTERVAL_MS_MIN, MAINTENANCE_PREFIX, NODE_MAINTENANCE_CHECK,
    NetworkCheck, RegistrationApi, SERF_CHECK,
};
use rumormill_api::CheckBody;
use std::sync::Arc;

/// The reason that a check was rejected.
#[derive(Debug, thiserror::Error)]
pub(crate) enum CheckError {
    #[error("invalid check: {0}")]
    Invalid(String),
    #[error("cannot register a check of {address}: {cause}")]
    Forbidden { address: String, cause: Forbidden },
}

impl From<String> for CheckError {
    fn from(why: String) -> Self {
        Self::Invalid(why)
    }
}

/// A client that registers checks, and the rules that apply to it.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CheckRegistrant<'a> {
    pub(crate) policy: &'a CheckPolicy,
    pub(crate) requester: CheckRequester,
}

impl CheckRegistrant<'_> {
    /// Creates a network check. The addresses of a host name are verified at each connection instead of here.
    pub(crate) fn network_check(
        self,
        mut target: Target,
        schedule: Schedule,
    ) -> Result<CheckKind, CheckError> {
        target.check_limits()?;
        if self.requester == CheckRequester::Local {
            target.resolve_unspecified_address();
        }
        if let Err(cause) = self.policy.check_host(&target.host, self.requester) {
            return Err(CheckError::Forbidden { address: target.address(), cause });
        }
        Ok(CheckKind::Network(Arc::new(NetworkCheck { target, schedule, requester: self.requester })))
    }

    /// Converts the checks of a native registration.
    pub(crate) fn parse_native_checks(
        self,
        instance_id: &str,
        bodies: &[CheckBody],
    ) -> Result<Vec<CheckDefinition>, CheckError> {
        let mut definitions = Vec::new();
        for (body, number) in bodies.iter().zip(1..) {
            let id = body.id.clone().unwrap_or_else(|| format!("{CHECK_PREFIX}{instance_id}:{number}"));
            reject_reserved_check_id(&id)?;
            definitions.push(CheckDefinition::new(
                id,
                self.parse_native_check_kind(body)?,
                RegistrationApi::Native,
            ));
        }
        Ok(definitions)
    }

    fn parse_native_check_kind(self, body: &CheckBody) -> Result<CheckKind, CheckError> {
        let invalid = |why: &str| Err(CheckError::Invalid(why.to_owned()));
        let http = parse_http_options(body)?;
        let has_schedule = body.interval_ms.is_some() || body.timeout_ms.is_some() || body.failures.is_some();
        let target = match (http, &body.tcp, body.ttl_ms) {
            (Some(http), None, None) => Target::http(http).map_err(|why| format!("'http': {why}"))?,
            (None, Some(address), None) => Target::tcp(address).map_err(|why| format!("'tcp': {why}"))?,
            (None, None, Some(_)) if has_schedule => {
                return invalid("'interval_ms', 'timeout_ms' and 'failures' require 'http' or 'tcp'");
            }
            (None, None, Some(ttl_ms)) => return Ok(CheckKind::Ttl { ttl_ms }),
            _ => return invalid("a check needs exactly one of 'http', 'grpc', 'tcp' and 'ttl_ms'"),
        };
        if body.interval_ms.is_some_and(|interval_ms| interval_ms < INTERVAL_MS_MIN) {
            return invalid(&format!("'interval_ms' must be at least {INTERVAL_MS_MIN}"));
        }
        self.network_check(target, Schedule::new(body.interval_ms, body.timeout_ms, body.failures)?)
    }
}

/// Returns the request of an HTTP or gRPC check, or `None` for another kind.
pub fn parse_http_options(body: &CheckBody) -> Result<Option<HttpTarget>, String> {
    if body.follow_redirects.is_some() && body.http.is_none() {
        return Err("'follow_redirects' requires 'http'".to_owned());
    }
    if body.tls.is_some() && body.grpc.is_none() {
        return Err("'tls' requires 'grpc'".to_owned());
    }
    let mut http = match (&body.http, &body.grpc) {
        (Some(url), None) => HttpTarget::new(url),
        (None, Some(target)) => {
            HttpTarget::grpc(target, body.tls.unwrap_or(false)).map_err(|why| format!("'grpc': {why}"))?
        }
        (Some(_), Some(_)) => return Err("a check cannot have both 'http' and 'grpc'".to_owned()),
        (None, None) if body.server_name.is_none() && body.skip_verify.is_none() => return Ok(None),
        (None, None) => return Err("'server_name' and 'skip_verify' require 'http' or 'grpc'".to_owned()),
    };
    http.server_name.clone_from(&body.server_name);
    http.skip_verify = body.skip_verify.unwrap_or(false);
    http.follows_redirects = body.follow_redirects;
    Ok(Some(http))
}

/// Rejects the IDs of the checks that the node maintains itself.
pub(crate) fn reject_reserved_check_id(id: &str) -> Result<(), CheckError> {
    if matches!(id, SERF_CHECK | NODE_MAINTENANCE_CHECK) || id.starts_with(MAINTENANCE_PREFIX) {
        return Err(CheckError::Invalid(format!("the ID '{id}' is reserved; use another one")));
    }
    Ok(())
}
