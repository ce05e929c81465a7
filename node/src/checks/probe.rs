//! Runs a network check once. No connection outlives the run, even if it times out.

use super::http::{self, Response};
use super::lookup::{self, LookupError};
use super::policy::{CheckPolicy, Forbidden};
use super::redirect;
use super::tls::{self, TlsError};
use hyper::{Request, Uri};
use rumormill_agent::services::network_checks::{CheckRequester, Outcome, Target};
use rumormill_core::Health;
use rumormill_replica::net::{resolver, tcp};
use rumormill_replica::trust::Stream;
use std::error::Error;
use std::io;
use std::net::SocketAddr;
use std::pin::pin;
use std::time::Duration;
use tokio::time::{Instant, timeout};

const REDIRECTS_MAX: u32 = 5;

/// The steps in which a check's time limit is counted.
const TIME_SLICE: Duration = Duration::from_millis(100);

/// The source of a check, which determines its restrictions.
#[derive(Clone, Copy)]
enum CheckOrigin<'a> {
    Declared { shows_body: bool },
    Registered { policy: &'a CheckPolicy, requester: CheckRequester },
}

/// The reason that a check has no address to connect to.
#[derive(Debug, thiserror::Error)]
enum AddressError {
    #[error(transparent)]
    Resolver(#[from] io::Error),
    #[error(transparent)]
    Lookup(#[from] LookupError),
    #[error(transparent)]
    Forbidden(#[from] Forbidden),
}

/// The reason that a check received no response to evaluate.
#[derive(Debug, thiserror::Error)]
enum ProbeError {
    #[error("cannot connect to {address}: {cause}")]
    Connect { address: String, cause: io::Error },
    #[error(transparent)]
    Tls(#[from] TlsError),
    #[error("{0}")]
    InvalidTarget(String),
    #[cfg(feature = "grpc")]
    #[error(transparent)]
    Grpc(#[from] super::grpc::NotServing),
    #[cfg(not(feature = "grpc"))]
    #[error("this program was built without the feature `grpc`")]
    GrpcUnsupported,
    #[error("{}", describe_http_error(.0))]
    Http(hyper::Error),
    #[error("HTTP {status}")]
    InvalidRedirect { status: u16 },
    #[error("HTTP {status}: more than {REDIRECTS_MAX} redirects")]
    TooManyRedirects { status: u16 },
    #[error("HTTP {status}: redirects to another scheme, host or port are not followed; check the final URL")]
    ForeignRedirect { status: u16 },
}

/// Runs a check from the node's configuration. With `shows_body`, a failure includes the start of the response.
pub async fn run_declared(target: &Target, limit: Duration, shows_body: bool) -> Outcome {
    run_check(target, limit, CheckOrigin::Declared { shows_body }).await
}

/// Runs a check that a client has registered, on the addresses that `policy` allows.
pub(crate) async fn run_registered_check(
    target: &Target,
    limit: Duration,
    policy: &CheckPolicy,
    requester: CheckRequester,
) -> Outcome {
    run_check(target, limit, CheckOrigin::Registered { policy, requester }).await
}

async fn run_check(target: &Target, limit: Duration, source: CheckOrigin<'_>) -> Outcome {
    // The lookup has its own time limit, because a slow name server does not mean that the service is down.
    let mut outcome = match resolve_allowed_addresses(target, source).await {
        Ok(addresses) => {
            match timeout_without_pauses(limit, connect_and_probe(target, &addresses, source)).await {
                Some(Ok(outcome)) => outcome,
                Some(Err(error)) => Outcome::new(Health::Down, error.to_string()),
                None => Outcome::timed_out(limit),
            }
        }
        Err(why) => Outcome::new(Health::Down, format!("cannot connect to {}: {why}", target.address())),
    };
    if target.http.is_some() {
        outcome.cause = format!("{} ({target})", outcome.cause);
    }
    outcome
}

/// Runs `work` for at most `limit`. The time for which this process does not run is not the service's fault, and does not count.
async fn timeout_without_pauses<T>(limit: Duration, work: impl Future<Output = T>) -> Option<T> {
    let mut work = pin!(work);
    let mut remaining = limit;
    while !remaining.is_zero() {
        let slice = remaining.min(TIME_SLICE);
        let started = Instant::now();
        if let Ok(result) = timeout(slice, &mut work).await {
            return Some(result);
        }
        let elapsed = started.elapsed();
        // A step that was interrupted still counts for a little, so that the check ends on a starved machine too.
        let counted =
            if elapsed > slice + TIME_SLICE { slice / 2 + Duration::from_millis(1) } else { elapsed };
        remaining = remaining.saturating_sub(counted);
    }
    None
}

/// Returns the addresses to which the check may connect.
async fn resolve_allowed_addresses(
    target: &Target,
    source: CheckOrigin<'_>,
) -> Result<Vec<SocketAddr>, AddressError> {
    let CheckOrigin::Registered { policy, requester } = source else {
        return Ok(resolver::look_up(&target.host, target.port).await?);
    };
    policy.check_host(&target.host, requester)?;
    let mut allowed = Vec::new();
    let mut refusal = Forbidden::Unlisted;
    for address in lookup::resolve(&target.host).await? {
        match policy.check_address(address, requester) {
            Ok(()) => allowed.push(SocketAddr::new(address.to_canonical(), target.port)),
            Err(forbidden) => refusal = forbidden,
        }
    }
    if allowed.is_empty() { Err(refusal.into()) } else { Ok(allowed) }
}

async fn connect_and_probe(
    target: &Target,
    addresses: &[SocketAddr],
    source: CheckOrigin<'_>,
) -> Result<Outcome, ProbeError> {
    let mut stream = connect(target, addresses, source).await?;
    let Some(http) = &target.http else { return Ok(Outcome::new(Health::Up, "connected".to_owned())) };
    match &http.grpc_service {
        #[cfg(feature = "grpc")]
        Some(service) => {
            let url = http.uri().map_err(ProbeError::InvalidTarget)?;
            Box::pin(super::grpc::check(url, service, stream)).await?;
            return Ok(Outcome::new(Health::Up, "gRPC SERVING".to_owned()));
        }
        #[cfg(not(feature = "grpc"))]
        Some(_) => return Err(ProbeError::GrpcUnsupported),
        None => {}
    }
    let mut request = http.build_request().map_err(ProbeError::InvalidTarget)?;
    let mut redirects = 0;
    loop {
        let response = http::send(request.clone(), stream).await.map_err(ProbeError::Http)?;
        if http.follows_redirects == Some(false) || !response.status.is_redirection() {
            return Ok(outcome_of_response(&response, source));
        }
        let url = http.uri().map_err(ProbeError::InvalidTarget)?;
        *request.uri_mut() = match redirected_path(&url, &request, &response) {
            Ok(path) => path,
            Err(error) if http.follows_redirects == Some(true) => return Err(error),
            Err(_) => return Ok(outcome_of_response(&response, source)),
        };
        redirects += 1;
        if redirects > REDIRECTS_MAX {
            return Err(ProbeError::TooManyRedirects { status: response.status.as_u16() });
        }
        stream = connect(target, addresses, source).await?;
    }
}

fn redirected_path(url: &Uri, request: &Request<String>, response: &Response) -> Result<Uri, ProbeError> {
    let status = response.status.as_u16();
    let (301 | 302 | 303 | 307 | 308, Some(location)) = (status, &response.location) else {
        return Err(ProbeError::InvalidRedirect { status });
    };
    redirect::next_path(url, request, location).ok_or(ProbeError::ForeignRedirect { status })
}

async fn connect(
    target: &Target,
    addresses: &[SocketAddr],
    source: CheckOrigin<'_>,
) -> Result<Stream, ProbeError> {
    let connected = tcp::connect(addresses, None).await;
    let stream = connected.map_err(|cause| ProbeError::Connect { address: target.address(), cause })?;
    let Some(http) = target.http.as_ref().filter(|http| http.is_tls()) else { return Ok(Box::new(stream)) };
    let is_declared = matches!(source, CheckOrigin::Declared { .. });
    // The state of a TLS connection is large, and most checks do not need it.
    Ok(Box::new(Box::pin(tls::connect(stream, &target.host, http, is_declared)).await?))
}

fn describe_http_error(error: &hyper::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

fn outcome_of_response(response: &Response, source: CheckOrigin<'_>) -> Outcome {
    let status = response.status.as_u16();
    let cause = format!("HTTP {status}");
    let outcome = match (status, source) {
        (200..300, _) | (300..400, CheckOrigin::Declared { .. }) => return Outcome::new(Health::Up, cause),
        // The health of the redirect's destination is unknown.
        (300..400, CheckOrigin::Registered { .. }) => Outcome::new(
            Health::Down,
            format!("{cause}: this redirect is not followed; register the final URL"),
        ),
        (429, _) => Outcome::new(Health::Degraded, cause),
        _ => Outcome::new(Health::Down, cause),
    };
    match source {
        CheckOrigin::Declared { shows_body: true } => {
            outcome.with_output(String::from_utf8_lossy(&response.body_start).into_owned())
        }
        _ => outcome,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::time::{advance, sleep};

    const LIMIT: Duration = Duration::from_secs(2);

    #[tokio::test(start_paused = true)]
    async fn pause_of_the_process_does_not_count_towards_the_time_limit() {
        let paused = async {
            advance(2 * LIMIT).await;
            sleep(LIMIT / 2).await;
        };
        assert_eq!(timeout_without_pauses(LIMIT, paused).await, Some(()));

        let started = Instant::now();
        assert_eq!(timeout_without_pauses(LIMIT, sleep(2 * LIMIT)).await, None);
        assert_eq!(started.elapsed(), LIMIT);
    }
}
