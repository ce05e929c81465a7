//! The client, and its requests.

use super::error::ClientError;
use super::mismatch::{Sender, describe_mismatch, request_cluster_name, with_cluster_name};
use super::pool::{Connection, ConnectionPool};
use super::timeouts::{RESPONSE_TIMEOUT, response_timeout};
use bytes::Bytes;
use http_body_util::{BodyExt, Full, LengthLimitError, Limited};
use hyper::body::Incoming;
use hyper::client::conn::http1;
use hyper::header::{HeaderName, HeaderValue};
use hyper::{Method, Request, Response, StatusCode, Uri, header};
use hyper_util::rt::TokioIo;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use rumormill_api::{Problem, Role};
use rumormill_core::NodeId;
use rumormill_replica::net::address::is_loopback;
use rumormill_replica::net::connector::{ConnectError, Connector, Server};
use rumormill_replica::net::user_agent::USER_AGENT;
use rumormill_replica::trust;
use rumormill_replica::trust::{KEY, KeyFileError, KeyProofs, Keys, NoKey, ROLE};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::future::Future;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// Maximum size of a response in bytes. It is enough for about a million small entries.
pub const RESPONSE_BYTES_MAX: usize = 256 * 1024 * 1024;

/// Maximum size of a `/healthz` response in bytes.
const HEALTH_BYTES_MAX: usize = 16 * 1024;

/// A client for one node's HTTP API. It connects only when a request is made.
///
/// # Examples
///
/// ```
/// use rumormill_node::client::{Client, key_path};
/// use rumormill_node::trust::{Key, Keys};
/// use rumormill_node::{EntryView, Node};
///
/// # async fn run() -> Result<(), Box<dyn std::error::Error>> {
/// let keys = Keys::from(Key::random());
/// let node = Node::builder().cluster("shop").keys(keys.clone()).listen("127.0.0.1:0").start().await?;
/// node.set("app/colour", "blue").await?;
///
/// let client = Client::new(&node.url())?.with_keys(&keys, "shop");
/// let entry: EntryView = client.get(&format!("keys/{}", key_path("app/colour"))).await?;
/// assert_eq!(entry.key, "app/colour");
/// # Ok(())
/// # }
/// # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Debug, Clone)]
pub struct Client {
    url: String,
    server: Server,
    connector: Connector,
    /// The `Authorization` header for every request.
    authorization: Option<HeaderValue>,
    /// The name of the node that requests are intended for.
    expected_node: Option<HeaderValue>,
    /// The keys for mutual authentication.
    proofs: Option<Arc<KeyProofs>>,
    /// The file from which `proofs` are updated before each connection.
    key_file: Option<PathBuf>,
    /// The role to request when authenticating with a key.
    requested_role: Role,
    /// The connections that are available for reuse. `None` if each request uses its own connection.
    idle_connections: Option<ConnectionPool>,
    accepts_partial_data: bool,
}

/// The header that names the node that a request is intended for. Any other node at that address rejects the
/// request.
pub(crate) const NODE: HeaderName = HeaderName::from_static("rumormill-node");

impl Client {
    /// Creates a client for the node at `http://host:port` or `https://host:port`.
    ///
    /// With HTTPS, nothing is sent until the certificate has been verified. See [`Connector`] for CA certificates and proxies.
    ///
    /// # Errors
    /// Fails if the URL has another scheme, has a path, or has no host.
    pub fn new(url: &str) -> Result<Self, ClientError> {
        let invalid = |why| ClientError::Url { url: url.to_owned(), why };
        let full = if url.contains("://") { url.to_owned() } else { format!("http://{url}") };
        let uri: Uri = full.parse().map_err(|_| invalid("it is not a URL"))?;
        let Some(scheme @ ("http" | "https")) = uri.scheme_str() else {
            return Err(invalid("it does not start with http:// or https://"));
        };
        if !matches!(uri.path(), "" | "/") || uri.query().is_some() {
            return Err(invalid("it must not have a path"));
        }
        let server = Server::of(&uri).ok_or_else(|| invalid("it has no host"))?;
        Ok(Self {
            url: format!("{scheme}://{}", server.host_header()),
            server,
            connector: Connector::default(),
            authorization: None,
            expected_node: None,
            proofs: None,
            key_file: None,
            requested_role: Role::Admin,
            idle_connections: None,
            accepts_partial_data: false,
        })
    }

    /// Creates a client from a node's gossip address. The API uses the same host and port.
    ///
    /// # Errors
    /// See [`Client::new`].
    pub(crate) fn of_member(address: &str) -> Result<Self, ClientError> {
        let (scheme, place) = address.split_once("://").unwrap_or(("ws", address));
        let authority = place.split(['/', '#', '?']).next().unwrap_or_default();
        let scheme = if scheme == "wss" { "https" } else { "http" };
        Self::new(&format!("{scheme}://{authority}"))
    }

    /// Returns a client with the same credentials for the member with the given gossip address.
    ///
    /// # Errors
    /// See [`Client::new`], and [`Client::with_token`] if this client has a token.
    pub fn at_member(&self, address: &str) -> Result<Self, ClientError> {
        let Self { url, server, .. } = Self::of_member(address)?;
        let other = Self { url, server, idle_connections: None, ..self.clone() };
        if other.authorization.is_some() { other.require_confidentiality() } else { Ok(other) }
    }

    /// Fails if a token would be sent to another machine in plaintext.
    fn require_confidentiality(self) -> Result<Self, ClientError> {
        if self.server.is_https || is_loopback(&self.server.host) {
            Ok(self)
        } else {
            Err(ClientError::Exposed { url: self.url })
        }
    }

    /// Sets the proxy and the CA certificates.
    #[must_use]
    pub fn with_connector(self, connector: Connector) -> Self {
        Self { connector, idle_connections: None, ..self }
    }

    /// Restricts requests to the node with this name. Any other node rejects them.
    #[must_use]
    pub fn meant_for(mut self, node: &NodeId) -> Self {
        self.expected_node = Some(node.as_str().parse().expect("node names are valid in headers"));
        self
    }

    /// Uses TLS, and requires the node to have one of `keys` and the cluster name `cluster`. With an `https://` URL,
    /// the node needs its [tunnel](crate::NodeBuilder::tunnel).
    #[must_use]
    pub fn with_keys(self, keys: &Keys, cluster: &str) -> Self {
        self.with_proofs(Some(Arc::new(KeyProofs::new(keys, cluster))), Role::Admin)
    }

    /// Like [`with_keys`](Self::with_keys), but reads the keys from a file, and again for each connection. The client and its
    /// watches therefore follow a rotation of the key. The previous keys stay in use while the file is unreadable.
    ///
    /// # Errors
    /// Fails if the file cannot be read now.
    pub fn with_key_file(self, path: impl AsRef<Path>, cluster: &str) -> Result<Self, KeyFileError> {
        let path = path.as_ref();
        let client = self.with_keys(&trust::file::read(path)?, cluster);
        // A pipe can be read only once.
        Ok(Self { key_file: path.is_file().then(|| path.to_owned()), ..client })
    }

    /// Sets the keys, and limits requests to the permissions of `role`.
    pub(crate) fn with_proofs(mut self, proofs: Option<Arc<KeyProofs>>, role: Role) -> Self {
        self.proofs = proofs;
        self.key_file = None;
        self.requested_role = role;
        self.idle_connections = None;
        self
    }

    /// Returns a client that keeps its connections open for further requests, until it and its clones are dropped.
    ///
    /// Use it for a burst of requests. A request is not retried if the node closes an idle connection at the same time.
    #[doc(hidden)]
    #[must_use]
    pub fn reusing_connections(self) -> Self {
        Self { idle_connections: Some(ConnectionPool::default()), ..self }
    }

    /// Sets whether a node that lacks data responds from the data that it has.
    #[doc(hidden)]
    #[must_use]
    pub fn accepting_partial_data(self, accepts_partial_data: bool) -> Self {
        Self { accepts_partial_data, ..self }
    }

    /// Returns a client that presents neither a key nor a token.
    #[doc(hidden)]
    #[must_use]
    pub fn without_credentials(self) -> Self {
        Self { authorization: None, proofs: None, key_file: None, idle_connections: None, ..self }
    }

    /// Sends a token with every request, as `Authorization: Bearer` (RFC 6750, section 2.1). A node on another
    /// machine needs an `https://` URL.
    ///
    /// # Errors
    /// Fails if the token is empty or contains invalid characters, or if it would leave this machine in plaintext.
    pub fn with_token(mut self, token: &str) -> Result<Self, ClientError> {
        let is_token = |byte: u8| byte.is_ascii_alphanumeric() || b"-._~+/=".contains(&byte);
        if token.is_empty() || !token.bytes().all(is_token) {
            return Err(ClientError::Token);
        }
        let value = format!("Bearer {token}").parse();
        let mut value: HeaderValue = value.expect("such characters are allowed in headers");
        value.set_sensitive(true);
        self.authorization = Some(value);
        self.require_confidentiality()
    }

    /// Returns the node's URL.
    pub fn url(&self) -> &str {
        &self.url
    }

    /// Sends `GET /api/v1/{path}` and decodes the JSON response.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.send(Method::GET, path, None::<&()>).await
    }

    /// Sends `GET /api/v1/{path}` and returns the body, or `None` as soon as it exceeds `bytes_max`.
    ///
    /// # Errors
    /// See [`ClientError`].
    #[doc(hidden)]
    pub async fn get_up_to(&self, path: &str, bytes_max: usize) -> Result<Option<Bytes>, ClientError> {
        let (response, connection) = self.request(Method::GET, &format!("/api/v1/{path}"), &[], None).await?;
        let body = self.read_body_up_to(response, bytes_max).await?;
        if body.is_some() {
            self.return_to_pool(connection);
        }
        Ok(body)
    }

    /// Sends a request to `/api/v1/{path}` with an optional JSON body, and decodes the JSON response.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn send<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&impl Serialize>,
    ) -> Result<T, ClientError> {
        self.send_with(method, path, &[], body).await
    }

    /// Like [`Client::send`], but with additional headers.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn send_with<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: Option<&impl Serialize>,
    ) -> Result<T, ClientError> {
        let body = body.map(|body| serde_json::to_vec(body).expect("request bodies always encode"));
        let (response, connection) = self.request(method, &format!("/api/v1/{path}"), headers, body).await?;
        self.read_json(response, connection).await
    }

    pub(super) async fn read_json<T: DeserializeOwned>(
        &self,
        response: Response<Incoming>,
        connection: Connection,
    ) -> Result<T, ClientError> {
        let bytes = self.read_body(response).await?;
        self.return_to_pool(connection);
        serde_json::from_slice(&bytes)
            .map_err(|error| self.unexpected_response_error(format!("invalid response: {error}")))
    }

    /// Checks the node's readiness (`GET /readyz`). The inner error is the reason that it is not ready.
    ///
    /// # Errors
    /// See [`ClientError`].
    pub async fn readiness(&self) -> Result<Result<(), String>, ClientError> {
        match self.request(Method::GET, "/readyz", &[], None).await {
            Ok(_) => Ok(Ok(())),
            Err(ClientError::Refused(problem)) if problem.status == StatusCode::SERVICE_UNAVAILABLE => {
                Ok(Err(problem.detail))
            }
            Err(error) => Err(error),
        }
    }

    /// Returns the text of `GET /metrics`. This method is internal, and can change in any version.
    ///
    /// # Errors
    /// See [`ClientError`].
    #[doc(hidden)]
    pub async fn metrics(&self) -> Result<String, ClientError> {
        let (response, connection) = self.request(Method::GET, "/metrics", &[], None).await?;
        let body = self.read_body(response).await?;
        self.return_to_pool(connection);
        Ok(String::from_utf8_lossy(&body).into_owned())
    }

    /// Sends a request, and converts a response without a success status to an error.
    pub(super) async fn request(
        &self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: Option<Vec<u8>>,
    ) -> Result<(Response<Incoming>, Connection), ClientError> {
        let (response, connection) = self.exchange(method, path, headers, body).await?;
        self.check_status(response, connection).await
    }

    /// Sends a request, and returns a response with any status.
    pub(super) async fn exchange(
        &self,
        method: Method,
        path: &str,
        headers: &[(HeaderName, &str)],
        body: Option<Vec<u8>>,
    ) -> Result<(Response<Incoming>, Connection), ClientError> {
        let mut request =
            Request::builder().method(method).uri(path).header(header::HOST, self.server.host_header());
        if headers.iter().all(|(name, _)| name != header::USER_AGENT) {
            request = request.header(header::USER_AGENT, USER_AGENT);
        }
        if self.idle_connections.is_none() {
            request = request.header(header::CONNECTION, "close");
        }
        if let Some(authorization) = &self.authorization {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if let Some(node) = &self.expected_node {
            request = request.header(NODE, node);
        }
        if self.accepts_partial_data {
            request = request.header(rumormill_api::PARTIAL_DATA_HEADER, "true");
        }
        for (name, value) in headers {
            request = request.header(name, *value);
        }
        if body.is_some() {
            request = request.header(header::CONTENT_TYPE, "application/json");
        }
        let request = request
            .body(Full::new(Bytes::from(body.unwrap_or_default())))
            .map_err(|_| self.unexpected_response_error("invalid request path".to_owned()))?;
        self.with_timeout(response_timeout(&request), self.send_request(request)).await
    }

    pub(super) async fn check_status(
        &self,
        response: Response<Incoming>,
        connection: Connection,
    ) -> Result<(Response<Incoming>, Connection), ClientError> {
        if response.status().is_success() {
            return Ok((response, connection));
        }
        let error = self.read_error(response).await;
        if matches!(error, ClientError::Refused(_)) {
            self.return_to_pool(connection);
        }
        Err(error)
    }

    async fn send_request(
        &self,
        mut request: Request<Full<Bytes>>,
    ) -> Result<(Response<Incoming>, Connection), ClientError> {
        let idle = match &self.idle_connections {
            Some(pool) => pool.take().await,
            None => None,
        };
        let mut connection = match idle {
            Some(connection) => connection,
            None => self.with_timeout(RESPONSE_TIMEOUT, self.connect()).await?,
        };
        if let Some(offer) = &connection.key_proof {
            request.headers_mut().insert(KEY, offer.clone());
            request.headers_mut().insert(ROLE, HeaderValue::from_static(self.requested_role.as_str()));
        }
        let response =
            connection.sender.send_request(request).await.map_err(|error| self.protocol_error(&error))?;
        Ok((response, connection))
    }

    /// Makes a connection available for reuse. Its response must have been read completely.
    fn return_to_pool(&self, connection: Connection) {
        if let Some(idle) = &self.idle_connections {
            idle.put(connection);
        }
    }

    async fn connect(&self) -> Result<Connection, ClientError> {
        if let (Some(path), Some(proofs)) = (&self.key_file, &self.proofs)
            && let Ok(keys) = trust::file::read_again(path)
        {
            proofs.replace_keys(&keys);
        }
        let route = self
            .connector
            .route(self.server.clone(), None)
            .await
            .map_err(|error| self.connect_error(error))?;
        if self.authorization.is_some() && route.proxy.is_some() && !self.server.is_https {
            return Err(ClientError::Exposed { url: self.url.clone() });
        }
        let connected = self.connector.connect(&route, self.proofs.is_some()).await;
        let stream = connected.map_err(|error| self.connect_error(error))?.stream;
        let protocol_error = |error: hyper::Error| self.protocol_error(&error);
        let (stream, introduction) = trust::begin(stream, self.proofs.as_ref()).await.map_err(|error| {
            let no_tls = "does not use TLS, so it has no cluster key or is behind an HTTP proxy; start it with the \
                 cluster's key file, bypass the proxy or make it forward TCP, or connect with --insecure";
            if trust::is_plaintext_peer(&error) { self.untrusted_error(no_tls) } else { self.unreachable_error(&error) }
        })?;
        let (mut sender, connection) =
            http1::handshake(TokioIo::new(stream)).await.map_err(protocol_error)?;
        // Connection errors are reported through the response.
        tokio::spawn(async move { connection.await.ok() });
        let offer = introduction.client_proof_header();
        if let Some(offer) = &offer {
            let first =
                Request::get("/healthz").header(header::HOST, self.server.host_header()).header(KEY, offer);
            let first = first.body(Full::default()).expect("a host's name is allowed in a header");
            let answer = sender.send_request(first).await.map_err(protocol_error)?;
            if let Err(NoKey) = introduction.verify_server_proof(answer.headers()) {
                return Err(self.explain_rejected_key(answer, sender).await);
            }
            let body = Limited::new(answer.into_body(), HEALTH_BYTES_MAX).collect().await;
            body.map_err(|error| {
                self.unexpected_response_error(format!("failed to read the response ({error})"))
            })?;
            sender.ready().await.map_err(protocol_error)?;
        }
        Ok(Connection { sender, key_proof: offer })
    }

    /// Returns the error for a server that has not proved the cluster key. The proof covers the cluster's name, so either
    /// of them can be wrong.
    async fn explain_rejected_key(&self, rejection: Response<Incoming>, sender: Sender) -> ClientError {
        let own_cluster = self.proofs.as_deref().map(KeyProofs::cluster);
        let node_cluster = request_cluster_name(rejection, sender, &self.server).await;
        self.untrusted_error(describe_mismatch(own_cluster, node_cluster.as_deref()))
    }

    async fn read_error(&self, response: Response<Incoming>) -> ClientError {
        let status = response.status();
        let is_problem = is_problem(&response);
        let body = match self.read_body(response).await {
            Ok(body) => body,
            Err(error) => return error,
        };
        match serde_json::from_slice::<Problem>(&body) {
            Ok(problem) if is_problem => ClientError::Refused(Box::new(with_cluster_name(problem))),
            _ if self.server.is_https && status == StatusCode::NOT_FOUND => ClientError::Unreachable {
                url: self.url.clone(),
                why: "HTTP 404; check that the reverse proxy forwards /api and /readyz to a node".to_owned(),
            },
            _ if self.server.is_https && status.is_server_error() => ClientError::Unreachable {
                url: self.url.clone(),
                why: format!("the reverse proxy received no response from a node (HTTP {status})"),
            },
            _ if matches!(status, StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN) => self
                .unexpected_response_error(format!(
                    "it responded with HTTP {status}; a proxy may require a token, or a different one"
                )),
            _ => self.unexpected_response_error(format!("it responded with HTTP {status}")),
        }
    }

    async fn read_body(&self, response: Response<Incoming>) -> Result<Bytes, ClientError> {
        let body = self.read_body_up_to(response, RESPONSE_BYTES_MAX).await?;
        body.ok_or_else(|| {
            self.unexpected_response_error(format!("the response exceeds {RESPONSE_BYTES_MAX} bytes"))
        })
    }

    async fn read_body_up_to(
        &self,
        response: Response<Incoming>,
        bytes_max: usize,
    ) -> Result<Option<Bytes>, ClientError> {
        self.with_timeout(RESPONSE_TIMEOUT, async {
            match Limited::new(response.into_body(), bytes_max).collect().await {
                Ok(body) => Ok(Some(body.to_bytes())),
                Err(error) if error.is::<LengthLimitError>() => Ok(None),
                Err(error) => {
                    Err(self.unexpected_response_error(format!("failed to read the response ({error})")))
                }
            }
        })
        .await
    }

    async fn with_timeout<T>(
        &self,
        limit: Duration,
        work: impl Future<Output = Result<T, ClientError>>,
    ) -> Result<T, ClientError> {
        timeout(limit, work).await.unwrap_or_else(|_| {
            let why = format!("no response within {} s", limit.as_secs());
            Err(ClientError::Unreachable { url: self.url.clone(), why })
        })
    }

    fn connect_error(&self, error: ConnectError) -> ClientError {
        let url = self.url.clone();
        match error {
            ConnectError::Network(error) => self.unreachable_error(&error),
            error if error.is_persistent() => ClientError::Route { url, why: error.to_string() },
            error => ClientError::Unreachable { url, why: error.to_string() },
        }
    }

    fn unreachable_error(&self, error: &io::Error) -> ClientError {
        let why = match error.kind() {
            io::ErrorKind::ConnectionRefused => "connection refused (is a node running there?)".to_owned(),
            _ => error.to_string(),
        };
        ClientError::Unreachable { url: self.url.clone(), why }
    }

    fn protocol_error(&self, error: &hyper::Error) -> ClientError {
        self.unexpected_response_error(format!("HTTP protocol error ({error})"))
    }

    fn untrusted_error(&self, why: &'static str) -> ClientError {
        ClientError::Untrusted { url: self.url.clone(), why }
    }

    pub(super) fn unexpected_response_error(&self, why: String) -> ClientError {
        ClientError::UnexpectedResponse { url: self.url.clone(), why }
    }
}

/// Returns `true` if an error response is from a node, and not from a proxy.
pub(super) fn is_problem(response: &Response<Incoming>) -> bool {
    response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/problem+json")
}

/// All characters but the unreserved ones of RFC 3986.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.').remove(b'~');
const ESCAPED_IN_PATH: &AsciiSet = &ESCAPED.remove(b'/');

/// Percent-encodes a key for use in a URL path. Slashes are preserved.
pub fn key_path(key: &str) -> String {
    utf8_percent_encode(key, ESCAPED_IN_PATH).to_string()
}

/// Percent-encodes a query parameter value.
pub fn query_value(value: &str) -> String {
    utf8_percent_encode(value, ESCAPED).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn node_urls_are_normalised_or_rejected() {
        for (text, expected) in [
            ("http://127.0.0.1:7700", "http://127.0.0.1:7700"),
            ("localhost:1/", "http://localhost:1"),
            ("http://[::1]:5", "http://[::1]:5"),
        ] {
            assert_eq!(Client::new(text).expect("a valid URL").url(), expected);
        }
        for bad in ["wss://x", "ftp://x", "http://x/api", "", "http://"] {
            assert!(matches!(Client::new(bad), Err(ClientError::Url { .. })), "{bad}");
        }
    }

    #[test]
    fn key_path_escapes_everything_but_slashes() {
        assert_eq!(key_path("a/b c?#%é"), "a/b%20c%3F%23%25%C3%A9");
        assert_eq!(query_value("a/b-_.~+&="), "a%2Fb-_.~%2B%26%3D");
    }
}
