//! Runs a single HTTP, TCP or command health check. No connection or child process outlives the check, even
//! if it times out.

use crate::config::services::{Check, Probe};
use crate::support::runner;
use anyhow::Context;
use http_body_util::BodyExt;
use hyper::client::conn::http1;
use hyper::{Request, Uri, header};
use hyper_util::rt::TokioIo;
use rumormill_core::Health;
use rumormill_core::membership::metadata::TEXT_BYTES_MAX;
use std::process::Stdio;
use std::time::Duration;
use tokio::io::{self, AsyncRead, AsyncReadExt};
use tokio::net::TcpStream;
use tokio::time::timeout;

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
}

pub(super) async fn run(check: &Check) -> Outcome {
    let probe = async {
        match &check.probe {
            Probe::Http { address, url } => http(url, connect(address).await?).await,
            Probe::Tcp(address) => {
                connect(address).await.map(|_| Outcome::new(Health::Up, "connected".to_owned()))
            }
            Probe::Command(words) => command(words).await,
        }
    };
    match timeout(check.timeout, probe).await {
        Ok(Ok(outcome)) => outcome,
        Ok(Err(error)) => Outcome::new(Health::Down, format!("{error:#}")),
        Err(_) => Outcome::new(Health::Down, format!("no result within {} ms", check.timeout.as_millis())),
    }
}

async fn connect(address: &str) -> anyhow::Result<TcpStream> {
    TcpStream::connect(address).await.with_context(|| format!("cannot connect to {address}"))
}

/// Sends a GET request and maps the status code to a health. Redirects are not followed, so the node connects
/// only to configured addresses.
async fn http(url: &Uri, stream: TcpStream) -> anyhow::Result<Outcome> {
    let request = Request::get(url.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string))
        .header(header::HOST, url.authority().map_or("", |authority| authority.as_str()))
        .header(header::USER_AGENT, "rumormill-check")
        .header(header::CONNECTION, "close")
        .body(String::new())?;
    let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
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

async fn command(words: &[String]) -> anyhow::Result<Outcome> {
    let mut command = runner::command(words);
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    #[cfg(unix)]
    command.process_group(0);
    let mut child = command.spawn().with_context(|| format!("cannot start '{}'", words[0]))?;
    let (stdout, stderr) = child.stdout.take().zip(child.stderr.take()).expect("stdout and stderr are piped");
    let status = async {
        #[cfg(unix)]
        let _group = child.id().map(ProcessGroup);
        child.wait().await
    };
    let (status, stderr, stdout) = tokio::try_join!(status, head(stderr), head(stdout))?;
    Ok(match status.success() {
        true => Outcome::new(Health::Up, status.to_string()),
        false => {
            Outcome { health: Health::Down, cause: status.to_string(), output: format!("{stderr} {stdout}") }
        }
    })
}

/// Returns the first `TEXT_BYTES_MAX` bytes from `pipe`. The rest is read and discarded so that the writer
/// never blocks.
async fn head(mut pipe: impl AsyncRead + Unpin) -> io::Result<String> {
    let mut head = Vec::new();
    (&mut pipe).take(TEXT_BYTES_MAX as u64).read_to_end(&mut head).await?;
    io::copy(&mut pipe, &mut io::sink()).await?;
    Ok(String::from_utf8_lossy(&head).into_owned())
}

/// A guard that kills a command's process group when dropped.
#[cfg(unix)]
struct ProcessGroup(u32);

#[cfg(unix)]
impl Drop for ProcessGroup {
    fn drop(&mut self) {
        use rustix::process::{Pid, Signal, kill_process_group};
        if let Some(group) = Pid::from_raw(self.0.cast_signed()) {
            // This usually fails because all processes in the group have already exited.
            let _ = kill_process_group(group, Signal::KILL);
        }
    }
}
