//! The other end of a node's HTTP API, for command lines and tests: one
//! request, one connection; TLS where there is a key, and then nothing is asked
//! before the node has proved that it has it too. It knows how requests fail;
//! what the answers mean is its caller's business.

use crate::address::is_loopback;
use crate::resolver;
use crate::trust::{self, KEY, Keys, NoKey, Proofs, ROLE};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use rumormill_api::{Problem, Role, WatchEvent};
use rumormill_core::NodeId;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::fmt::Write as _;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// How long a node may take to answer. A guess; nodes answer in milliseconds.
pub const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Largest answer that is taken in, in bytes. A guess: a million small entries.
pub const ANSWER_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Longest answer to the question whether a node is well.
const HEALTH_BYTES_MAX: usize = 16 * 1024;

/// How often a node shows those who watch it that it is there, if nothing changes. A guess.
pub(crate) const SIGN_OF_LIFE: Duration = Duration::from_secs(15);

/// How long a watched node may be silent. A guess: two signs may be late or lost.
const SILENCE_MAX: Duration = Duration::from_secs(3 * SIGN_OF_LIFE.as_secs());

/// Why a request came to nothing.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The URL is not one that a node can have.
    #[error("'{url}' is not the URL of a node: {why}; write it like http://127.0.0.1:7700")]
    Url {
        /// The URL.
        url: String,
        /// What is wrong with it.
        why: &'static str,
    },
    /// The token is none that a request can carry.
    #[error("the token is empty, or holds something other than letters, digits and -._~+/=")]
    Token,
    /// The token would be seen by whoever reads along.
    #[error(
        "a token would travel to {url} in plain text; ask with the key file, or through a tunnel to the node's machine"
    )]
    Exposed {
        /// The node's URL.
        url: String,
    },
    /// Nobody answers there.
    #[error("cannot reach {url}: {why}")]
    Unreachable {
        /// The node's URL.
        url: String,
        /// What the system said.
        why: String,
    },
    /// Somebody answers, but it is not a Rumormill node, or not of this version.
    #[error("{url} is not a Rumormill node that this program understands: {why}")]
    UnexpectedResponse {
        /// The URL.
        url: String,
        /// What was strange.
        why: String,
    },
    /// Whoever answers there has none of the keys. It was told nothing.
    #[error("{url} {why}")]
    Untrusted {
        /// The URL.
        url: String,
        /// How that showed.
        why: &'static str,
    },
    /// The node refuses, and says why.
    #[error("{}", .0.detail)]
    Refused(Problem),
}

/// A node's API, by its URL. Nothing is connected until a request is made.
#[derive(Debug, Clone)]
pub struct Client {
    url: String,
    host: String,
    port: u16,
    /// The `Authorization` header of every request.
    authorization: Option<HeaderValue>,
    /// The name of the node that is meant.
    node: Option<HeaderValue>,
    /// What the two prove themselves with.
    proofs: Option<Arc<Proofs>>,
    /// What it wants to do with a key.
    role: Role,
}

/// The header by which a request names the node that it is meant for. Another one that answers at its address refuses.
pub(crate) const NODE: HeaderName = HeaderName::from_static("rumormill-node");

impl Client {
    /// The node at `http://host:port`.
    ///
    /// # Errors
    /// When the URL has another scheme, a path, or no host.
    pub fn new(url: &str) -> Result<Self, ClientError> {
        let invalid = |why| ClientError::Url { url: url.to_owned(), why };
        let full = if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
        let uri: Uri = full.parse().map_err(|_| invalid("it is not a URL"))?;
        if uri.scheme_str() == Some("https") {
            return Err(invalid(
                "nodes speak TLS by their key and not by the URL, so it begins with http://",
            ));
        }
        if uri.scheme_str() != Some("http") {
            return Err(invalid("it does not start with http://"));
        }
        if !matches!(uri.path(), "" | "/") || uri.query().is_some() {
            return Err(invalid("it holds a path, but a node's URL has none"));
        }
        let host = uri.host().ok_or_else(|| invalid("it names no host"))?.to_owned();
        let port = uri.port_u16().unwrap_or(80);
        Ok(Self {
            url: format!("http://{host}:{port}"),
            host,
            port,
            authorization: None,
            node: None,
            proofs: None,
            role: Role::Admin,
        })
    }

    /// The node whose gossip socket is at this address: its API stands beside that.
    ///
    /// # Errors
    /// As [`Client::new`].
    pub(crate) fn of_member(address: &str) -> Result<Self, ClientError> {
        let (scheme, place) = address.split_once("://").unwrap_or(("ws", address));
        let authority = place.split(['/', '#', '?']).next().unwrap_or_default();
        let scheme = if scheme == "wss" { "https" } else { "http" };
        Self::new(&format!("{scheme}://{authority}"))
    }

    /// Another member, by its gossip address, asked with the same key or token.
    ///
    /// # Errors
    /// As [`Client::new`], and as [`Client::with_token`] where there is a token.
    pub fn at_member(&self, address: &str) -> Result<Self, ClientError> {
        let Self { url, host, port, .. } = Self::of_member(address)?;
        let other = Self { url, host, port, ..self.clone() };
        if other.authorization.is_some() { other.unexposed() } else { Ok(other) }
    }

    /// A token is for this machine only.
    fn unexposed(self) -> Result<Self, ClientError> {
        if is_loopback(&self.host) { Ok(self) } else { Err(ClientError::Exposed { url: self.url }) }
    }

    /// Means a node of this name: no other one is to answer.
    #[must_use]
    pub fn meant_for(mut self, node: &NodeId) -> Self {
        self.node = Some(node.as_str().parse().expect("names are of such characters"));
        self
    }

    /// Asks over TLS, and only a node that has one of these keys, in a cluster of this name.
    #[must_use]
    pub fn with_keys(self, keys: &Keys, cluster: &str) -> Self {
        self.with_proofs(Some(Arc::new(Proofs::new(keys, cluster))), Role::Admin)
    }

    /// Asks for somebody who may do no more than this.
    pub(crate) fn with_proofs(mut self, proofs: Option<Arc<Proofs>>, role: Role) -> Self {
        (self.proofs, self.role) = (proofs, role);
        self
    }

    /// Sends a token with every request, as `Authorization: Bearer` (RFC 6750, section 2.1). That is plain text, so only
    /// this machine is asked.
    ///
    /// # Errors
    /// When the token is empty, or holds what a header cannot carry, or the node is on another machine.
    pub fn with_token(mut self, token: &str) -> Result<Self, ClientError> {
        let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
        if token.is_empty() || !token.bytes().all(is_token) {
            return Err(ClientError::Token);
        }
        let value = format!("Bearer {token}").parse();
        let mut value: HeaderValue = value.expect("such characters are allowed in headers");
        value.set_sensitive(true);
        self.authorization = Some(value);
        self.unexposed()
    }

    /// The node's URL.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// `GET /api/v1/{path}`.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.send(Method::GET, path, None::<&()>).await
    }

    /// A request to `/api/v1/{path}` with a JSON body or none.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> Result<T, ClientError> {
        self.send_with(method, path, &[], body).await
    }

    /// As [`Client::send`], with further headers.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn send_with<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: Option<&impl Serialize>,
    ) -> Result<T, ClientError> {
        let body = body.map(|body| serde_json::to_vec(body).expect("request bodies always encode"));
        let response = self.answer(method, &format!("/api/v1/{path}"), headers, body).await?;
        let bytes = self.whole(response).await?;
        serde_json::from_slice(&bytes)
            .map_err(|error| self.stranger(format!("its answer reads badly: {error}")))
    }

    /// Is the node ready (`GET /readyz`)? If not, why.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn readiness(&self) -> Result<Result<(), String>, ClientError> {
        match self.answer(Method::GET, "/readyz", &[], None).await {
            Ok(_) => Ok(Ok(())),
            Err(ClientError::Refused(problem)) if problem.status == StatusCode::SERVICE_UNAVAILABLE => {
                Ok(Err(problem.detail))
            }
            Err(error) => Err(error),
        }
    }

    /// Follows `GET /api/v1/watch?prefix=`, after the event with an id if one
    /// is given.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn watch(&self, prefix: &str, after: Option<&str>) -> Result<WatchStream, ClientError> {
        self.follow(&format!("watch?prefix={}", query_value(prefix)), after).await
    }

    /// The same for any `GET /api/v1/{path}` that sends events. [`WatchStream::next_as`] reads them.
    ///
    /// # Errors
    /// As [`ClientError`] says.
    pub async fn follow(&self, path: &str, after: Option<&str>) -> Result<WatchStream, ClientError> {
        let headers = after.map(|id| (HeaderName::from_static("last-event-id"), id));
        let response = self.answer(Method::GET, &format!("/api/v1/{path}"), headers.as_slice(), None).await?;
        let (client, path, place) = (self.clone(), path.to_owned(), after.map(str::to_owned));
        Ok(WatchStream {
            client,
            path,
            place,
            body: response.into_body(),
            buffer: Vec::new(),
            fields: Fields::default(),
        })
    }

    /// A successful answer, or the error that stands for it.
    async fn answer(
        &self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: Option<Vec<u8>>,
    ) -> Result<Response<Incoming>, ClientError> {
        let mut request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::HOST, self.authority())
            .header(header::CONNECTION, "close");
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if let Some(node) = &self.node {
            request = request.header(NODE, node);
        }
        for (name, value) in headers {
            request = request.header(name, *value);
        }
        if body.is_some() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request = request
            .body(Full::new(Bytes::from(body.unwrap_or_default())))
            .map_err(|_| self.stranger("the path cannot be asked for".to_owned()))?;
        let response = self.in_time(self.exchange(request)).await?;
        if response.status().is_success() {
            return Ok(response);
        }
        Err(self.failure(response).await)
    }

    fn authority(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    async fn exchange(&self, mut request: Request<Full<Bytes>>) -> Result<Response<Incoming>, ClientError> {
        let host = self.host.trim_matches(['[', ']']);
        let stream = resolver::connect(host, self.port).await.map_err(|error| self.unreachable(&error))?;
        // The proof of the key and the request are small, and neither waits for the other's receipt.
        stream.set_nodelay(true).map_err(|error| self.unreachable(&error))?;
        let broken = |error: hyper::Error| self.stranger(format!("it does not speak HTTP ({error})"));
        let (stream, introduction) = trust::begin(stream, self.proofs.as_ref()).await.map_err(|error| {
            let no_tls = "does not speak TLS, so it has no key; start it with the cluster's key file, or ask it with --insecure";
            if trust::speaks_no_tls(&error) { self.untrusted(no_tls) } else { self.unreachable(&error) }
        })?;
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await.map_err(broken)?;
        // How the connection ends shows in the answer.
        tokio::spawn(async move { connection.await.ok() });
        if let Some(offer) = introduction.offer() {
            let first = Request::get("/healthz").header(header::HOST, self.authority()).header(KEY, &offer);
            let first = first.body(Full::default()).expect("a host's name is allowed in a header");
            let answer = sender.send_request(first).await.map_err(broken)?;
            let no_key = |NoKey| {
                self.untrusted(
                    "has none of the keys that this program has for the cluster; one without any key is asked with --insecure",
                )
            };
            introduction.check(answer.headers()).map_err(no_key)?;
            let said = Limited::new(answer.into_body(), HEALTH_BYTES_MAX).collect().await;
            said.map_err(|error| self.stranger(format!("its answer breaks off ({error})")))?;
            sender.ready().await.map_err(broken)?;
            request.headers_mut().insert(KEY, offer);
            request.headers_mut().insert(ROLE, HeaderValue::from_static(self.role.as_str()));
        }
        sender.send_request(request).await.map_err(broken)
    }

    async fn failure(&self, response: Response<Incoming>) -> ClientError {
        let (status, kind) = (response.status(), response.headers().get(header::CONTENT_TYPE).cloned());
        let is_problem = kind.is_some_and(|kind| kind == "application/problem+json");
        let body = match self.whole(response).await {
            Ok(body) => body,
            Err(error) => return error,
        };
        match serde_json::from_slice::<Problem>(&body) {
            Ok(problem) if is_problem => ClientError::Refused(problem),
            _ if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => self.stranger(
                format!("it answers HTTP {status}, as a proxy does that wants a (or another) token"),
            ),
            _ => self.stranger(format!("it answers HTTP {status}")),
        }
    }

    async fn whole(&self, response: Response<Incoming>) -> Result<Bytes, ClientError> {
        let body = Limited::new(response.into_body(), ANSWER_BYTES_MAX).collect();
        self.in_time(async {
            let whole =
                body.await.map_err(|error| self.stranger(format!("its answer breaks off ({error})")))?;
            Ok(whole.to_bytes())
        })
        .await
    }

    async fn in_time<T>(&self, work: impl Future<Output = Result<T, ClientError>>) -> Result<T, ClientError> {
        timeout(ANSWER_TIMEOUT, work).await.unwrap_or_else(|_| {
            let why = format!("no answer within {} s", ANSWER_TIMEOUT.as_secs());
            Err(ClientError::Unreachable { url: self.url.clone(), why })
        })
    }

    fn unreachable(&self, error: &io::Error) -> ClientError {
        let why = match error.kind() {
            io::ErrorKind::ConnectionRefused => "nobody listens there (connection refused)".to_owned(),
            _ => error.to_string(),
        };
        ClientError::Unreachable { url: self.url.clone(), why }
    }

    fn untrusted(&self, why: &'static str) -> ClientError {
        ClientError::Untrusted { url: self.url.clone(), why }
    }

    fn stranger(&self, why: String) -> ClientError {
        ClientError::UnexpectedResponse { url: self.url.clone(), why }
    }
}

impl ClientError {
    /// The HTTP status, if the node refused.
    pub fn status(&self) -> Option<StatusCode> {
        match self {
            Self::Refused(problem) => StatusCode::from_u16(problem.status).ok(),
            _ => None,
        }
    }
}

/// What a watched stream tells.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum WatchItem {
    /// The node cannot say what was missed: all that is there follows, and
    /// whatever else was known is gone.
    Reset,
    /// A key reads differently, or is gone.
    Event(Box<WatchEvent>),
}

/// A watched stream of changes.
#[derive(Debug)]
pub struct WatchStream {
    client: Client,
    path: String,
    /// The id of the last event, or of the moment at which it began.
    place: Option<String>,
    body: Incoming,
    buffer: Vec<u8>,
    fields: Fields,
}

/// The event whose lines are being read.
#[derive(Debug, Default)]
struct Fields {
    is_reset: bool,
    id: Option<String>,
    data: Option<Vec<u8>>,
}

impl WatchStream {
    /// The id from which it would resume.
    pub fn last_event_id(&self) -> Option<&str> {
        self.place.as_deref()
    }

    /// Asks again, for what has come since it broke off.
    ///
    /// # Errors
    /// As [`ClientError`] says. It can be tried again.
    pub async fn resume(&mut self) -> Result<(), ClientError> {
        *self = self.client.follow(&self.path, self.place.as_deref()).await?;
        Ok(())
    }

    /// What comes next; none when the node ends the stream.
    ///
    /// # Errors
    /// When the connection breaks, the node shows no sign of life, or what comes is no event of a watch.
    pub async fn next(&mut self) -> Result<Option<WatchItem>, ClientError> {
        let next = self.next_as().await?;
        Ok(next.map(|told| told.map_or(WatchItem::Reset, WatchItem::Event)))
    }

    /// The same, as a type of one's own: nothing inside where [`WatchItem::Reset`] comes. With
    /// [`exact::WatchEvent`](rumormill_api::exact::WatchEvent) numbers keep every digit.
    ///
    /// # Errors
    /// As [`next`](Self::next).
    pub async fn next_as<T: DeserializeOwned>(&mut self) -> Result<Option<Option<T>>, ClientError> {
        let mut searched = 0;
        loop {
            while let Some(at) = self.buffer[searched..].iter().position(|byte| *byte == b'\n') {
                let end = std::mem::take(&mut searched) + at;
                let line: Vec<u8> = self.buffer.drain(..=end).collect();
                if let Some(told) = self.line(line.trim_ascii_end())? {
                    return Ok(Some(told));
                }
            }
            searched = self.buffer.len();
            if searched > ANSWER_BYTES_MAX {
                return Err(self.client.stranger("an event is too long".to_owned()));
            }
            let why = match timeout(SILENCE_MAX, self.body.frame()).await {
                Ok(None) => return Ok(None),
                Ok(Some(Ok(frame))) => {
                    self.buffer.extend(frame.data_ref().into_iter().flatten());
                    continue;
                }
                Ok(Some(Err(error))) => format!("the connection broke ({error})"),
                Err(_) => format!("no sign of life for {} s", SILENCE_MAX.as_secs()),
            };
            return Err(ClientError::Unreachable { url: self.client.url.clone(), why });
        }
    }

    /// A node's events have one line of data, and end with an empty line.
    fn line<T: DeserializeOwned>(&mut self, line: &[u8]) -> Result<Option<Option<T>>, ClientError> {
        if let Some(kind) = line.strip_prefix(b"event:") {
            self.fields.is_reset = kind.trim_ascii() == b"reset";
        } else if let Some(id) = line.strip_prefix(b"id:") {
            self.fields.id = Some(String::from_utf8_lossy(id.trim_ascii()).into_owned());
        } else if let Some(data) = line.strip_prefix(b"data:") {
            self.fields.data = Some(data.to_vec());
        }
        if !line.is_empty() {
            return Ok(None);
        }
        let Fields { is_reset, id, data } = std::mem::take(&mut self.fields);
        self.place = id.or(self.place.take());
        let Some(data) = data else { return Ok(None) };
        if is_reset {
            return Ok(Some(None));
        }
        let event = serde_json::from_slice(&data);
        let strange = |error| self.client.stranger(format!("an event reads badly: {error}"));
        event.map(|event| Some(Some(event))).map_err(strange)
    }
}

/// A key as part of a path: everything that could mean something else in a URL is escaped.
pub fn key_path(key: &str) -> String {
    escape(key, true)
}

/// A value of a query.
pub fn query_value(value: &str) -> String {
    escape(value, false)
}

fn escape(text: &str, keep_slashes: bool) -> String {
    let mut escaped = String::with_capacity(text.len());
    for byte in text.bytes() {
        match byte {
            b'A'..=b'Z' | b'a'..=b'z' | b'0'..=b'9' | b'-' | b'_' | b'.' | b'~' => escaped.push(byte.into()),
            b'/' if keep_slashes => escaped.push('/'),
            _ => write!(escaped, "%{byte:02X}").expect("writing to a string does not fail"),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn a_watch_on_a_node_that_falls_silent_ends_with_an_error() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
        let client = Client::new(&listener.local_addr().expect("bound").to_string()).expect("a URL");
        let node = async {
            let (mut socket, _) = listener.accept().await.expect("the client comes");
            let asked = socket.read(&mut [0; 4_096]).await.expect("it asks");
            let head = b"HTTP/1.1 200 OK\r\ncontent-type: text/event-stream\r\n\r\n:\n";
            socket.write_all(head).await.expect("it listens");
            (socket, asked)
        };
        let (watch, _open) = tokio::join!(client.watch("", None), node);
        tokio::time::pause();
        let error = watch.expect("an answer").next().await.expect_err("silence");
        assert!(error.to_string().contains("no sign of life"), "{error}");
    }

    #[test]
    fn urls_of_nodes() {
        for (text, expected) in [
            ("http://127.0.0.1:7700", "http://127.0.0.1:7700"),
            ("localhost:1/", "http://localhost:1"),
            ("http://[::1]:5", "http://[::1]:5"),
        ] {
            assert_eq!(Client::new(text).expect("a valid URL").url(), expected);
        }
        for bad in ["https://x", "ftp://x", "http://x/api", "", "http://"] {
            assert!(matches!(Client::new(bad), Err(ClientError::Url { .. })), "{bad}");
        }
    }

    #[test]
    fn keys_keep_their_slashes_and_nothing_else() {
        assert_eq!(key_path("a/b c?#%é"), "a/b%20c%3F%23%25%C3%A9");
        assert_eq!(query_value("a/b"), "a%2Fb");
    }
}
