//! A blocking HTTP client that uses one connection for each request.

use anyhow::{Context, Result};
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;

const READ_TIMEOUT: Duration = Duration::from_secs(30);

/// A complete response.
#[derive(Debug)]
pub struct Response {
    /// The status code.
    pub status: u16,
    /// The status line and the headers.
    pub head: String,
    /// The body.
    pub body: String,
}

/// Sends a request with a JSON body, which may be empty, to `address` (`host:port`).
pub fn send(address: &str, method: &str, path: &str, token: Option<&str>, body: &str) -> Result<Response> {
    // HTTP/1.0 keeps the response from being chunked.
    let mut request = format!("{method} {path} HTTP/1.0\r\nhost: {address}\r\n");
    if let Some(token) = token {
        request += &format!("authorization: Bearer {}\r\n", token.trim());
    }
    request += &format!("content-type: application/json\r\ncontent-length: {}\r\n\r\n{body}", body.len());

    let mut stream = TcpStream::connect(address)?;
    stream.set_read_timeout(Some(READ_TIMEOUT))?;
    stream.write_all(request.as_bytes())?;
    let mut response = String::new();
    stream.read_to_string(&mut response)?;
    let (head, body) = response.split_once("\r\n\r\n").context("the response is incomplete")?;
    let status = head.split(' ').nth(1).context("the response has no status")?.parse()?;
    Ok(Response { status, head: head.to_owned(), body: body.to_owned() })
}

/// Returns `true` if a `GET` request without a token gets the status 200.
pub(crate) fn is_ok(address: &str, path: &str) -> bool {
    send(address, "GET", path, None, "").is_ok_and(|response| response.status == 200)
}
