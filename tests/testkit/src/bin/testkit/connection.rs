//! An asynchronous HTTP/1.1 client for generating load.

use anyhow::{Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::StatusCode;
use hyper::body::Incoming;
use hyper::client::conn::http1::{self, SendRequest};
use hyper_util::rt::TokioIo;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::time::timeout;

pub(crate) type Request = hyper::Request<Full<Bytes>>;

/// Time after which a request fails.
pub(crate) const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// A persistent connection.
pub(crate) struct Connection(SendRequest<Full<Bytes>>);

impl Connection {
    /// Connects to a port on loopback.
    pub(crate) async fn open(port: u16) -> Result<Self> {
        Self::open_address(&rumormill_testkit::loopback(port)).await
    }

    pub(crate) async fn open_address(address: &str) -> Result<Self> {
        let stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        let (sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        Ok(Self(sender))
    }

    /// Returns the body of the response. Any status other than 200 is an error, which includes the 202 of a
    /// write with too few acknowledgements.
    pub(crate) async fn send(&mut self, request: Request) -> Result<Bytes> {
        let response = timeout(REQUEST_TIMEOUT, self.start(request)).await??;
        let status = response.status();
        let body = response.into_body().collect().await?.to_bytes();
        ensure!(status == StatusCode::OK, "status {status}: {}", String::from_utf8_lossy(&body));
        Ok(body)
    }

    /// Waits for the head of the response, without a time limit.
    pub(crate) async fn start(&mut self, request: Request) -> Result<hyper::Response<Incoming>> {
        self.0.ready().await?;
        Ok(self.0.send_request(request).await?)
    }

    pub(crate) async fn json(&mut self, request: Request) -> Result<serde_json::Value> {
        Ok(serde_json::from_slice(&self.send(request).await?)?)
    }
}
