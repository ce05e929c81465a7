//! Runs a single HTTP, TCP or command health check. No connection or child process outlives the check, even
//! if it times out.

use crate::config::services::{Check, Probe};
use crate::support::process::{End, Finished, Program, Role};
use anyhow::Context;
use http_body_util::BodyExt;
use hyper::client::conn::http1;
use hyper::{Request, Uri, header};
use hyper_util::rt::TokioIo;
use rumormill_core::Health;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use rumormill_node::resolver;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{self, AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::timeout;

/// Maximum number of response headers. hyper's default of 100 would count some working servers as down.
const HEADERS_MAX: usize = 1_000;

/// Maximum time spent draining a response body, half of the shortest check timeout. Only the status code
/// affects the result.
const BODY_WAIT: Duration = Duration::from_millis(50);

pub(super) struct Outcome {
    pub(super) health: Health,
    /// Short description of the result, used to detect changes. It is stable while the result is unchanged,
    /// and differs whenever `health` differs.
    pub(super) cause: String,
    /// The start of a failed command's output. It may vary between runs.
    pub(super) output: String,
}

impl Outcome {
    fn new(health: Health, cause: String) -> Self {
        Self { health, cause, output: String::new() }
    }

    fn timed_out(limit: Duration) -> Self {
        Self::new(Health::Down, format!("no result within {} ms", limit.as_millis()))
    }
}

pub(super) async fn run(check: &Check) -> Outcome {
    let outcome = match &check.probe {
        Probe::Http { address, url, tls } => {
            let request = |stream| async move {
                match tls {
                    Some(tls) => http(url, tls.connect(stream).await?).await,
                    None => http(url, stream).await,
                }
            };
            with_connection(address, check.timeout, request).await
        }
        Probe::Tcp(address) => {
            let connected = |_| async { Ok(Outcome::new(Health::Up, "connected".to_owned())) };
            with_connection(address, check.timeout, connected).await
        }
        Probe::Command(words) => command(words, check.timeout).await,
    };
    outcome.unwrap_or_else(|error| Outcome::new(Health::Down, format!("{error:#}")))
}

/// Connects to `address` and runs `probe` on the connection, within `limit`. The name lookup has its own time
/// limit, because a slow name server does not mean that the service is down.
async fn with_connection<F: Future<Output = anyhow::Result<Outcome>>>(
    address: &str,
    limit: Duration,
    probe: impl FnOnce(TcpStream) -> F,
) -> anyhow::Result<Outcome> {
    let failed = || format!("cannot connect to {address}");
    let found = look_up(address).await.with_context(failed)?;
    let probe = async { probe(TcpStream::connect(&found[..]).await.with_context(failed)?).await };
    timeout(limit, probe).await.unwrap_or_else(|_| Ok(Outcome::timed_out(limit)))
}

async fn look_up(address: &str) -> io::Result<Vec<SocketAddr>> {
    if let Ok(address) = address.parse() {
        return Ok(vec![address]);
    }
    let (host, port) = address.rsplit_once(':').ok_or(io::ErrorKind::InvalidInput)?;
    resolver::look_up(host, port.parse().map_err(io::Error::other)?).await
}

/// Sends a GET request and maps the status code to a health. Redirects are not followed, so the node connects
/// only to configured addresses.
async fn http(url: &Uri, stream: impl AsyncRead + AsyncWrite + Unpin) -> anyhow::Result<Outcome> {
    let request = Request::get(url.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string))
        .header(header::HOST, url.authority().map_or("", |authority| authority.as_str()))
        .header(header::USER_AGENT, "rumormill-check")
        .header(header::CONNECTION, "close")
        .body(String::new())?;
    let (mut sender, connection) = http1::Builder::new()
        // Only the status matters, so irregular headers are tolerated.
        .allow_obsolete_multiline_headers_in_responses(true)
        .allow_spaces_after_header_name_in_responses(true)
        .ignore_invalid_headers_in_responses(true)
        .max_headers(HEADERS_MAX)
        .handshake(TokioIo::new(stream))
        .await?;
    let status = async move {
        let mut response = sender.send_request(request).await?;
        // Drain the body, because servers log an error if the client disconnects early.
        let drain = async { while let Some(Ok(_)) = response.frame().await {} };
        let _ = timeout(BODY_WAIT, drain).await;
        hyper::Result::Ok(response.status())
    };
    // The connection closes when the response is dropped. Connection errors surface through the response.
    let status = tokio::join!(status, connection).0?;
    let health = match status.as_u16() {
        200..400 => Health::Up,
        429 => Health::Degraded,
        _ => Health::Down,
    };
    Ok(Outcome::new(health, format!("HTTP {}", status.as_u16())))
}

async fn command(words: &[String], limit: Duration) -> anyhow::Result<Outcome> {
    let role = Role::Probe { output_bytes_max: TEXT_BYTES_MAX };
    let Finished { end, output } = Program::new(words).run(role, Some(limit), std::future::pending()).await?;
    Ok(match end {
        End::Exited(status) if status.success() => Outcome::new(Health::Up, status.to_string()),
        End::Exited(status) => Outcome { health: Health::Down, cause: status.to_string(), output },
        End::TimedOut(_) | End::Cancelled => Outcome { output, ..Outcome::timed_out(limit) },
    })
}
