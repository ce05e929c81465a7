//! A closed-loop HTTP load generator: each connection sends its next request when it has the last response.

use anyhow::{Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::StatusCode;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use std::cell::Cell;
use std::time::{Duration, Instant};
use tokio::net::TcpStream;
use tokio::time::timeout;

pub(crate) type Request = hyper::Request<Full<Bytes>>;

/// Time after which a request fails the benchmark.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A persistent connection to a port on loopback.
pub(crate) struct Connection(SendRequest<Full<Bytes>>);

impl Connection {
    pub(crate) async fn open(port: u16) -> Result<Self> {
        let stream = TcpStream::connect(("127.0.0.1", port)).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    /// Returns the body of the response. Any status other than 200 is an error, which includes the 202 of a
    /// write with too few acknowledgements.
    pub(crate) async fn send(&mut self, request: Request) -> Result<Bytes> {
        self.0.ready().await?;
        let response = timeout(REQUEST_TIMEOUT, self.0.send_request(request)).await??;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        ensure!(status == StatusCode::OK, "status {status}: {}", String::from_utf8_lossy(&body));
        Ok(body)
    }

    pub(crate) async fn json(&mut self, request: Request) -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(&self.send(request).await?)?)
    }
}

/// When a load ends.
#[derive(Clone, Copy)]
pub(crate) enum Limit {
    Time(Duration),
    Requests(u64),
}

/// The result of a load.
pub(crate) struct Load {
    latencies_ms: Vec<f64>,
    elapsed: Duration,
}

impl Load {
    /// Sends `request(0)`, `request(1)` and so on over `connections` connections.
    pub(crate) async fn run(
        port: u16,
        connections: usize,
        limit: Limit,
        request: impl Fn(u64) -> Request,
    ) -> Result<Self> {
        let (began, next) = (Instant::now(), Cell::new(0));
        let client = async || {
            let (mut connection, mut latencies) = (Connection::open(port).await?, Vec::new());
            while match limit {
                Limit::Time(span) => began.elapsed() < span,
                Limit::Requests(count) => next.get() < count,
            } {
                let (request, sent) = (request(next.replace(next.get() + 1)), Instant::now());
                connection.send(request).await?;
                latencies.push(sent.elapsed().as_secs_f64() * 1e3);
            }
            anyhow::Ok(latencies)
        };
        let latencies = futures_util::future::try_join_all((0..connections).map(|_| client())).await?;
        Ok(Self { latencies_ms: latencies.concat(), elapsed: began.elapsed() })
    }

    pub(crate) fn per_second(&self) -> f64 {
        self.latencies_ms.len() as f64 / self.elapsed.as_secs_f64()
    }

    pub(crate) fn latency_ms(&self, share: f64) -> f64 {
        quantile(self.latencies_ms.clone(), share)
    }
}

/// Returns the value below which `share` of the values are.
pub(crate) fn quantile(mut values: Vec<f64>, share: f64) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() as f64 * share) as usize]
}
