//! A blocking HTTP/1.0 client. That version has no chunked responses.

use crate::LIMIT;
use serde_json::Value;
use std::io::{self, Read, Write};
use std::net::TcpStream;

/// A server, and the headers that each request to it carries.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    pub(crate) address: String,
    host: String,
    token: Option<String>,
}

#[derive(Debug)]
pub(crate) struct Response {
    pub(crate) status: u16,
    /// The value of `X-Consul-Index`.
    pub(crate) index: Option<u64>,
    pub(crate) body: String,
}

/// A request whose response has not been read yet.
pub(crate) struct PendingResponse(TcpStream);

impl Client {
    pub(crate) fn new(address: &str) -> Self {
        Self { address: address.to_owned(), host: address.to_owned(), token: None }
    }

    pub(crate) fn with_host(self, host: &str) -> Self {
        Self { host: host.to_owned(), ..self }
    }

    pub(crate) fn with_token(self, token: &str) -> Self {
        Self { token: Some(token.to_owned()), ..self }
    }

    pub(crate) fn begin(&self, method: &str, path: &str, body: &str) -> io::Result<PendingResponse> {
        let mut stream = TcpStream::connect(&self.address)?;
        stream.set_read_timeout(Some(LIMIT))?;
        let token = self.token.as_ref().map(|token| format!("Authorization: Bearer {token}\r\n"));
        let host = &self.host;
        let token = token.unwrap_or_default();
        let length = body.len();
        let request = format!(
            "{method} {path} HTTP/1.0\r\nHost: {host}\r\n{token}Content-Length: {length}\r\n\r\n{body}"
        );
        stream.write_all(request.as_bytes())?;
        Ok(PendingResponse(stream))
    }

    pub(crate) fn send(&self, method: &str, path: &str, body: &str) -> io::Result<Response> {
        self.begin(method, path, body)?.finish()
    }

    /// Returns the body of a read, or `None` unless the status is 200.
    pub(crate) fn get(&self, path: &str) -> Option<String> {
        self.send("GET", path, "")
            .ok()
            .filter(|response| response.status == 200)
            .map(|response| response.body)
    }

    #[track_caller]
    pub(crate) fn put(&self, path: &str, body: &str) {
        let response = self.send("PUT", path, body).expect("a response");
        assert_eq!(response.status, 200, "{path}: {}", response.body);
    }

    #[track_caller]
    pub(crate) fn register(&self, service: &Value) {
        self.put("/v1/agent/service/register", &service.to_string());
    }

    /// Starts a blocking query with the current index. `path` must contain a query string.
    pub(crate) fn start_blocking_query(&self, path: &str) -> PendingResponse {
        let index = self.send("GET", path, "").expect("a response").index.expect("an index");
        self.begin("GET", &format!("{path}&index={index}"), "").expect("the server listens")
    }
}

impl PendingResponse {
    pub(crate) fn finish(mut self) -> io::Result<Response> {
        let mut received = Vec::new();
        self.0.read_to_end(&mut received)?;
        let received = String::from_utf8_lossy(&received);
        let parse = || {
            let (head, body) = received.split_once("\r\n\r\n")?;
            let head = head.to_lowercase();
            let index = head.lines().find_map(|line| line.strip_prefix("x-consul-index: ")?.parse().ok());
            Some(Response { status: head.split(' ').nth(1)?.parse().ok()?, index, body: body.to_owned() })
        };
        parse().ok_or_else(|| io::Error::other("not an HTTP response"))
    }
}
