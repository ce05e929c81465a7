//! Protection against cross-origin requests and DNS rebinding for nodes without a cluster key.
//!
//! Such a node serves non-browser clients, its own dashboard and the origins in its configuration. The rules
//! use two headers that a web page cannot forge: `Origin`, which identifies the page, and `Host`, which is
//! the name that the browser used for the node. This module also defines the reasons for rejecting a request.

use super::problem::{Failure, problem};
use crate::handle::NodeHandle;
use crate::net::address::{GOSSIP_PATH, OBSERVE_PATH};
use crate::trust::BadToken;
use axum::http::request::Parts;
use axum::http::{HeaderName, HeaderValue, Method, StatusCode, Version, header};
use rumormill_core::{Address, NodeId, Status};
use std::collections::BTreeSet;
use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;
use std::sync::{Arc, Mutex, PoisonError};
use tracing::warn;

/// Maximum length of a host name in bytes (RFC 1035, section 2.3.4).
const NAME_BYTES_MAX: usize = 253;

/// Maximum number of distinct rejections that are logged, so that a client cannot flood the log by varying
/// its headers.
const LOGGED_MAX: usize = 64;

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");
const SEC_FETCH_DEST: HeaderName = HeaderName::from_static("sec-fetch-dest");

/// The host of a URL: an IP address, or a lowercase name without a trailing dot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Host {
    Number(IpAddr),
    Name(String),
}

impl Host {
    /// Parses `host` or `host:port` from a `Host` header or a URL.
    fn with_port(text: &str) -> Option<(Self, Option<u16>)> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (number, port) = rest.split_once(']')?;
                (Self::Number(number.parse::<Ipv6Addr>().ok()?.into()), port)
            }
            None => {
                let (host, port) = text.split_at(text.find(':').unwrap_or(text.len()));
                (Self::name(host)?, port)
            }
        };
        let port = match port {
            "" | ":" => None,
            port => {
                let digits = port.strip_prefix(':')?;
                let is_number = digits.bytes().all(|byte| byte.is_ascii_digit());
                Some(is_number.then(|| digits.parse().ok()).flatten()?)
            }
        };
        Some((host, port))
    }

    fn name(text: &str) -> Option<Self> {
        let text = text.strip_suffix('.').unwrap_or(text);
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&text.len()) || !text.bytes().all(is_name) {
            return None;
        }
        Some(text.parse().map_or_else(|_| Self::Name(text.to_ascii_lowercase()), Self::Number))
    }

    /// Returns `true` for a loopback address or `localhost`.
    fn is_loopback(&self) -> bool {
        match self {
            Self::Number(number) => number.to_canonical().is_loopback(),
            Self::Name(name) => name == "localhost",
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Number(IpAddr::V6(number)) => write!(f, "[{number}]"),
            Self::Number(number) => number.fmt(f),
            Self::Name(name) => f.write_str(name),
        }
    }
}

/// An error from parsing an origin or a host name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{text}' {why}")]
pub struct InvalidOrigin {
    text: String,
    why: &'static str,
}

/// A web origin (RFC 6454): scheme, host and port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    is_secure: bool,
    host: Host,
    port: u16,
}

impl Origin {
    /// Returns the origin of the dashboard that the node with this gossip address serves.
    pub(crate) fn of_node(address: &str) -> Option<Self> {
        let (scheme, rest) = address.split_once("://")?;
        let place = rest.split(['/', '#', '?']).next()?;
        Self::new(scheme == "wss", place)
    }

    fn new(is_secure: bool, place: &str) -> Option<Self> {
        let (host, port) = Host::with_port(place)?;
        Some(Self { is_secure, host, port: port.unwrap_or(default_port(is_secure)) })
    }
}

fn default_port(is_secure: bool) -> u16 {
    if is_secure { 443 } else { 80 }
}

impl FromStr for Origin {
    type Err = InvalidOrigin;

    fn from_str(text: &str) -> Result<Self, InvalidOrigin> {
        let (scheme, place) = text.split_once("://").unwrap_or_default();
        let is_secure = scheme.eq_ignore_ascii_case("https");
        let is_web = is_secure || scheme.eq_ignore_ascii_case("http");
        // Accept the trailing slash that a browser's address bar adds.
        let place = place.strip_suffix('/').unwrap_or(place);
        let why =
            "is not a valid origin: expected only a scheme, host and port, such as https://gossip.example";
        let origin = is_web.then(|| Self::new(is_secure, place)).flatten();
        origin.ok_or_else(|| InvalidOrigin { text: text.to_owned(), why })
    }
}

impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}://{}", if self.is_secure { "https" } else { "http" }, self.host)?;
        if self.port == default_port(self.is_secure) { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

/// A host name under which clients may reach a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HostName(Host);

impl FromStr for HostName {
    type Err = InvalidOrigin;

    fn from_str(text: &str) -> Result<Self, InvalidOrigin> {
        let why =
            "is not a valid host name: expected a name without a scheme or port, such as gossip.example";
        Host::name(text).map(Self).ok_or_else(|| InvalidOrigin { text: text.to_owned(), why })
    }
}

/// The access rules from a node's configuration.
#[derive(Debug, Clone, Default)]
pub(crate) struct Access {
    /// Allowed origins in addition to the node's own.
    origins: Vec<Origin>,
    /// Allowed host names in addition to IP addresses and `localhost`.
    names: BTreeSet<Host>,
    /// The subset of `names` that comes from the `hosts` setting.
    hosts: BTreeSet<Host>,
    logged: Arc<Mutex<BTreeSet<Refusal>>>,
}

/// The kind of client that sent an admitted request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ClientKind {
    /// A non-browser client, or a page that this node served.
    Own,
    /// A cross-origin page, with its unmodified `Origin` header.
    Page(HeaderValue),
}

/// The reason that a request was rejected.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Refusal {
    /// The `Host` header is missing, repeated or malformed.
    Host,
    /// The host name is not one of the node's names, which may indicate DNS rebinding.
    Name(String),
    /// The origin is not allowed.
    Origin(Origin),
    /// The origin is opaque or invalid, as for a sandboxed frame or a local file.
    NoOrigin,
    /// A cross-origin subresource request, such as for an image or script. Browsers send no `Origin` with
    /// these.
    Part,
    /// The client proved none of the cluster keys. The response gives no further detail.
    Key,
    /// A node that has a cluster key tried to gossip with this keyless node.
    Keyless,
    /// The token is invalid.
    Token(BadToken),
    /// The login code is unknown, expired or already used.
    Code,
    /// The login code is valid, but only `/observe` redeems it.
    UnredeemedCode,
    /// A proxy forwarded the request, and the node has no key to authenticate it with.
    Forwarded,
    /// The cluster has a key, so remote clients must use TLS.
    Plain,
}

impl Access {
    /// Creates the rules. `addresses` are the node addresses in the configuration, including this node's own.
    pub(crate) fn new(
        origins: Vec<Origin>,
        hosts: Vec<HostName>,
        addresses: impl IntoIterator<Item = Address>,
    ) -> Self {
        let own = addresses.into_iter().filter_map(|address| Origin::of_node(address.as_str()));
        let names = own.chain(origins.iter().cloned()).map(|origin| origin.host);
        let hosts: BTreeSet<Host> = hosts.into_iter().map(|HostName(host)| host).collect();
        let names = names.chain(hosts.iter().cloned()).collect();
        Self { origins, names, hosts, logged: Arc::default() }
    }

    /// Classifies the client of a request. `nodes` returns the members' addresses and is called only if they
    /// are needed.
    ///
    /// # Errors
    /// Fails if the rules do not allow the request.
    pub(crate) async fn admit(
        &self,
        request: &Parts,
        nodes: impl AsyncFnOnce() -> Vec<Address>,
    ) -> Result<ClientKind, Refusal> {
        let mut origins = request.headers.get_all(header::ORIGIN).iter();
        let Some(sent) = origins.next() else {
            // Browsers send `Origin` with every WebSocket, so this is not a browser and may use any host
            // name.
            if is_socket(request) {
                return Ok(ClientKind::Own);
            }
            self.host(request)?;
            return if is_subresource(request) { Err(Refusal::Part) } else { Ok(ClientKind::Own) };
        };
        let host = self.host(request)?;
        let origin = sent.to_str().ok().and_then(|origin| origin.parse::<Origin>().ok());
        let origin = origin.filter(|_| origins.next().is_none()).ok_or(Refusal::NoOrigin)?;
        if host.is_some_and(|host| self.is_own(&origin, &host)) {
            return Ok(ClientKind::Own);
        }
        let is_known = self.origins.contains(&origin) || is_node(&origin, nodes).await;
        if is_known { Ok(ClientKind::Page(sent.clone())) } else { Err(Refusal::Origin(origin)) }
    }

    /// Returns the target host and port of a request, and fails if the host is not this node. HTTP/1.0
    /// requests may omit it.
    fn host(&self, request: &Parts) -> Result<Option<(Host, Option<u16>)>, Refusal> {
        let mut hosts = request.headers.get_all(header::HOST).iter();
        let first = hosts.next();
        let second = hosts.next();
        let text = match (request.uri.authority(), first) {
            _ if second.is_some() => return Err(Refusal::Host),
            // The authority in the request line takes precedence (RFC 9112, section 3.2.2).
            (Some(authority), _) => authority.as_str(),
            (None, Some(host)) => host.to_str().map_err(|_| Refusal::Host)?,
            (None, None) if request.version < Version::HTTP_11 => return Ok(None),
            (None, None) => return Err(Refusal::Host),
        };
        let (host, port) = Host::with_port(text).ok_or(Refusal::Host)?;
        match &host {
            Host::Name(name) if !host.is_loopback() && !self.names.contains(&host) => {
                Err(Refusal::Name(name.clone()))
            }
            _ => Ok(Some((host, port))),
        }
    }

    /// Returns `true` if the request is addressed to a loopback host or to a name in the `hosts` setting. It
    /// then comes from this machine, a tunnel or a proxy. A client gains no permissions by forging the
    /// header.
    pub(super) fn is_for_here(&self, request: &Parts) -> bool {
        match self.host(request) {
            Ok(Some((host, _))) => host.is_loopback() || self.hosts.contains(&host),
            Ok(None) | Err(_) => false,
        }
    }

    /// Returns `true` if `origin` is that of the dashboard that the node serves at this host.
    fn is_own(&self, origin: &Origin, (host, port): &(Host, Option<u16>)) -> bool {
        // Nodes serve the dashboard over plain HTTP. Only a proxy with a configured name can add TLS.
        (!origin.is_secure || self.names.contains(host))
            && origin.host == *host
            && origin.port == port.unwrap_or(default_port(origin.is_secure))
    }

    /// Logs a rejection, unless it was logged before.
    pub(crate) fn log(&self, refusal: &Refusal, node: Option<&NodeId>) {
        let mut logged = self.logged.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.len() < LOGGED_MAX && logged.insert(refusal.clone()) {
            let node = node.map(NodeId::as_str);
            warn!(node, "rejected a request: {refusal}");
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Host => f.write_str("the request must have exactly one valid `Host` header"),
            Self::Name(name) => write!(
                f,
                "this node is not known as '{name}'; to allow that host name, add '{name}' to its setting \
                 `hosts`"
            ),
            Self::Origin(origin) => write!(
                f,
                "the origin {origin} is not allowed to access this node; to allow it, add '{origin}' to its \
                 setting `origins`"
            ),
            Self::NoOrigin => f.write_str(
                "requests from a page without an origin (a sandboxed frame or a local file) are not \
                 allowed; serve the page over HTTP and add its origin to the node's setting `origins`",
            ),
            Self::Part => f.write_str(
                "a page from another origin may not embed this node's resources; open the URL directly, or \
                 use fetch from an origin that is listed in the node's setting `origins`",
            ),
            Self::Key => f.write_str("no key matched"),
            Self::Token(why) => why.fmt(f),
            Self::Code => f.write_str(
                "this login link has expired or was already used; run `rumormill dashboard` to get a new one",
            ),
            Self::UnredeemedCode => f.write_str(
                "a login code is not a token; open its link in a browser, or create a token with `rumormill token`",
            ),
            Self::Keyless => {
                f.write_str("this node was started without a key; restart it so that it loads the key file")
            }
            Self::Forwarded => f.write_str(
                "a proxy forwarded this request, but a node without a cluster key serves only its own \
                 machine; create a key (`rumormill keygen`), or start the node with --insecure",
            ),
            Self::Plain => f.write_str(
                "this cluster has a key, so plain HTTP is allowed only from the node's own machine and for \
                 /healthz and /readyz; run nodes and commands with the cluster's key file (--key-file), or \
                 open the dashboard through a tunnel to the node's machine; if a proxy terminates TLS, add \
                 its name to the node's setting `hosts`",
            ),
        }
    }
}

impl Refusal {
    /// Returns `true` if the request was rejected for its credentials rather than its origin.
    pub(super) fn is_of_credential(&self) -> bool {
        matches!(self, Self::Key | Self::Token(_) | Self::Code | Self::UnredeemedCode | Self::Plain)
    }

    /// Returns the `reason` field of the response, which distinguishes the problems of the type `no-token`.
    fn reason(&self) -> Option<&'static str> {
        Some(match self {
            Self::Token(BadToken::Unknown) => "token-unknown",
            Self::Token(BadToken::Early) => "token-not-yet-valid",
            Self::Token(BadToken::Late) => "token-expired",
            Self::Token(BadToken::Revoked) => "token-revoked",
            Self::Code => "code-invalid",
            Self::UnredeemedCode => "code-unredeemed",
            _ => return None,
        })
    }
}

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let (status, kind, title) = match refusal {
            Refusal::Host => (StatusCode::BAD_REQUEST, "bad-host", "Invalid Host header"),
            Refusal::Name(_) => (StatusCode::FORBIDDEN, "unknown-host", "Unknown host name"),
            Refusal::Token(_) | Refusal::Code | Refusal::UnredeemedCode => {
                (StatusCode::UNAUTHORIZED, "no-token", "Authentication required")
            }
            Refusal::Keyless => (StatusCode::UNAUTHORIZED, "keyless", "Node has no cluster key"),
            Refusal::Key | Refusal::Forwarded | Refusal::Plain => {
                (StatusCode::FORBIDDEN, "no-key", "Cluster key required")
            }
            _ => (StatusCode::FORBIDDEN, "cross-origin", "Cross-origin request rejected"),
        };
        problem(status, kind, title, refusal.to_string()).with_reason(refusal.reason())
    }
}

/// Returns `true` for a WebSocket upgrade on one of the node's socket paths.
fn is_socket(request: &Parts) -> bool {
    [GOSSIP_PATH, OBSERVE_PATH].contains(&request.uri.path()) && request.headers.contains_key(header::UPGRADE)
}

/// Returns `true` if a cross-origin page loads this request as a subresource.
///
/// Top-level navigation does not count. Frames do: browsers refuse to render the response, but the embedding
/// page may still detect that there was one.
fn is_subresource(request: &Parts) -> bool {
    let is = |name, word: &str| {
        let mut values = request.headers.get_all(name).iter();
        values.next().is_some_and(|value| value == word) && values.next().is_none()
    };
    let is_from_here = is(SEC_FETCH_SITE, "same-origin") || is(SEC_FETCH_SITE, "none");
    let is_framed =
        ["iframe", "frame", "fencedframe", "object", "embed"].iter().any(|it| is(SEC_FETCH_DEST, it));
    let is_opened = request.method == Method::GET && is(SEC_FETCH_MODE, "navigate") && !is_framed;
    request.headers.contains_key(SEC_FETCH_SITE) && !is_from_here && !is_opened
}

/// Returns `true` if `origin` is the dashboard of another member on the browser's own machine.
async fn is_node(origin: &Origin, nodes: impl AsyncFnOnce() -> Vec<Address>) -> bool {
    let is_same = |node: Origin| {
        let has_name = [&origin.host, &node.host].iter().any(|host| matches!(host, Host::Name(_)));
        let is_same_host = node.host.is_loopback() && (origin.host == node.host || has_name);
        is_same_host && (origin.is_secure, origin.port) == (node.is_secure, node.port)
    };
    origin.host.is_loopback()
        && nodes().await.iter().filter_map(|address| Origin::of_node(address.as_str())).any(is_same)
}

/// Returns the addresses of all members that have not left. Down members are included, because a dashboard
/// outlives the node that served it and reconnects through the others.
pub(crate) async fn nodes(node: &NodeHandle) -> Vec<Address> {
    let nodes = node.call(|driver| {
        let members = driver.engine.members().iter().filter(|member| member.status != Status::Left);
        members.filter_map(|member| member.address.clone()).collect()
    });
    // A stopped node has no members.
    nodes.await.unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::http::Request;

    /// Returns the verdict of a node on 127.0.0.1:7700 for a request head. Another member listens on port
    /// 7701.
    async fn verdict(access: &Access, head: &str) -> Result<ClientKind, Refusal> {
        let mut lines = head.split('|').map(str::trim);
        let mut line = lines.next().expect("a first line").split(' ');
        let mut request =
            Request::builder().method(line.next().expect("a method")).uri(line.next().expect("a target"));
        if line.next() == Some("HTTP/1.0") {
            request = request.version(Version::HTTP_10);
        }
        for (name, value) in lines.map(|line| line.split_once(':').expect("a header")) {
            request = request.header(name, value.trim());
        }
        let (request, ()) = request.body(()).expect("a request").into_parts();
        let nodes = ["ws://127.0.0.1:7700/gossip", "ws://127.0.0.1:7701/gossip", "ws://10.0.0.1:7702/gossip"];
        let nodes = nodes.map(|node| Address::new(node).expect("an address")).to_vec();
        access.admit(&request, async || nodes).await
    }

    fn access(origins: &[&str], hosts: &[&str], addresses: &[&str]) -> Access {
        Access::new(
            origins.iter().map(|origin| origin.parse().expect("an origin")).collect(),
            hosts.iter().map(|host| host.parse().expect("a name")).collect(),
            addresses.iter().map(|address| Address::new(address).expect("an address")),
        )
    }

    fn page(origin: &'static str) -> Result<ClientKind, Refusal> {
        Ok(ClientKind::Page(HeaderValue::from_static(origin)))
    }

    fn foreign(origin: &str) -> Result<ClientKind, Refusal> {
        Err(Refusal::Origin(origin.parse().expect("an origin")))
    }

    fn unknown(name: &str) -> Result<ClientKind, Refusal> {
        Err(Refusal::Name(name.to_owned()))
    }

    #[tokio::test]
    async fn default_rules_reject_foreign_hosts_and_origins() {
        const OWN: Result<ClientKind, Refusal> = Ok(ClientKind::Own);
        let plain = access(&[], &[], &["ws://127.0.0.1:7700/gossip"]);
        let cases = [
            // Non-browser clients send no origin.
            ("GET / | host: 127.0.0.1:7700", OWN),
            ("PUT / | host: localhost:7700", OWN),
            ("GET / | host: LOCALHOST", OWN),
            ("GET / | host: localhost.:7700", OWN),
            ("GET / | host: [::1]:7700", OWN),
            ("GET / | host: 10.1.2.3", OWN),
            ("GET / HTTP/1.0", OWN),
            ("GET /", Err(Refusal::Host)),
            ("GET / | host: localhost | host: localhost", Err(Refusal::Host)),
            ("GET / | host: me@localhost", Err(Refusal::Host)),
            ("GET / | host: localhost:seven", Err(Refusal::Host)),
            ("GET / | host: localhost:+7", Err(Refusal::Host)),
            ("GET / | host: localhost:70000", Err(Refusal::Host)),
            ("GET / | host: localhost, evil.example", Err(Refusal::Host)),
            ("GET / | host: ", Err(Refusal::Host)),
            ("GET / | host: [localhost]", Err(Refusal::Host)),
            // DNS rebinding.
            ("GET / | host: evil.example:7700", unknown("evil.example")),
            ("GET / | host: Evil.Example.", unknown("evil.example")),
            ("GET / | host: localhost.evil.example", unknown("localhost.evil.example")),
            ("GET / | host: 127.0.0.1.evil.example", unknown("127.0.0.1.evil.example")),
            ("GET http://evil.example/ | host: localhost", unknown("evil.example")),
            ("GET http://localhost/ | host: evil.example", OWN),
            ("PUT / | host: evil.example | origin: http://evil.example", unknown("evil.example")),
            (
                "GET /gossip | upgrade: websocket | host: evil.example | origin: http://evil.example",
                unknown("evil.example"),
            ),
            // Only non-browser clients open WebSockets without an origin. They may use any host name.
            ("GET /gossip | upgrade: websocket | host: nodes.example", OWN),
            ("GET /observe | upgrade: websocket", OWN),
            ("GET /observe | host: nodes.example", unknown("nodes.example")),
            ("GET /metrics | upgrade: websocket | host: nodes.example", unknown("nodes.example")),
            // The node's own dashboard.
            ("PUT / | host: 127.0.0.1:7700 | origin: http://127.0.0.1:7700", OWN),
            ("PUT / | host: localhost | origin: http://localhost", OWN),
            ("PUT / | host: localhost:80 | origin: http://localhost", OWN),
            ("PUT / | host: localhost | origin: http://localhost:80", OWN),
            ("PUT / | host: [::1]:7700 | origin: http://[0:0::1]:7700", OWN),
            ("PUT / | host: 127.0.0.1:9 | origin: http://127.0.0.1:9", OWN),
            ("PUT / | host: localhost | origin: https://localhost", foreign("https://localhost")),
            // The dashboard of another node on this machine.
            ("PUT / | host: 127.0.0.1:7700 | origin: http://127.0.0.1:7701", page("http://127.0.0.1:7701")),
            ("PUT / | host: 127.0.0.1:7700 | origin: http://localhost:7701", page("http://localhost:7701")),
            ("PUT / | host: 127.0.0.1:7700 | origin: http://[::1]:7701", foreign("http://[::1]:7701")),
            (
                "PUT / | host: 127.0.0.1:7700 | origin: https://127.0.0.1:7701",
                foreign("https://127.0.0.1:7701"),
            ),
            (
                "PUT / | host: 127.0.0.1:7700 | origin: http://127.0.0.1:7702",
                foreign("http://127.0.0.1:7702"),
            ),
            ("PUT / | host: 127.0.0.1:7700 | origin: http://10.0.0.1:7702", foreign("http://10.0.0.1:7702")),
            // Other origins.
            ("GET / | host: 127.0.0.1 | origin: https://evil.example", foreign("https://evil.example")),
            ("GET / | host: 127.0.0.1 | origin: HTTPS://Evil.Example:443", foreign("https://evil.example")),
            ("GET / | host: 127.0.0.1 | origin: null", Err(Refusal::NoOrigin)),
            ("GET / | host: 127.0.0.1 | origin: ", Err(Refusal::NoOrigin)),
            ("GET / | host: 127.0.0.1 | origin: file://", Err(Refusal::NoOrigin)),
            ("GET / | host: 127.0.0.1 | origin: 127.0.0.1", Err(Refusal::NoOrigin)),
            (
                "GET / | host: 127.0.0.1 | origin: http://127.0.0.1 | origin: http://127.0.0.1",
                Err(Refusal::NoOrigin),
            ),
            (
                "GET / | host: 127.0.0.1 | origin: http://127.0.0.1 https://evil.example",
                Err(Refusal::NoOrigin),
            ),
            // Subresource requests, which have no origin.
            ("GET / | host: 127.0.0.1 | sec-fetch-site: same-origin", OWN),
            ("GET / | host: 127.0.0.1 | sec-fetch-site: none", OWN),
            ("GET / | host: 127.0.0.1 | sec-fetch-site: same-site", Err(Refusal::Part)),
            ("GET / | host: 127.0.0.1 | sec-fetch-site: cross-site", Err(Refusal::Part)),
            (
                "GET / | host: 127.0.0.1 | sec-fetch-site: none | sec-fetch-site: cross-site",
                Err(Refusal::Part),
            ),
            (
                "GET / | host: 127.0.0.1 | sec-fetch-site: cross-site | sec-fetch-mode: no-cors",
                Err(Refusal::Part),
            ),
            ("GET / | host: 127.0.0.1 | sec-fetch-site: cross-site | sec-fetch-mode: navigate", OWN),
            (
                "GET / | host: 127.0.0.1 | sec-fetch-site: cross-site | sec-fetch-mode: navigate | sec-fetch-dest: object",
                Err(Refusal::Part),
            ),
            (
                "PUT / | host: 127.0.0.1 | sec-fetch-site: cross-site | sec-fetch-mode: navigate",
                Err(Refusal::Part),
            ),
        ];
        for (head, expected) in cases {
            assert_eq!(verdict(&plain, head).await, expected, "{head}");
        }
    }

    #[tokio::test]
    async fn configured_hosts_and_origins_are_admitted() {
        let configured = access(
            &["https://gossip.example", "http://tools.example:8080"],
            &["Proxied.example."],
            &["ws://n1:7700/gossip", "ws://nodes.example/gossip"],
        );
        let cases = [
            ("GET / | host: n1:7700", Ok(ClientKind::Own)),
            ("GET / | host: NODES.example", Ok(ClientKind::Own)),
            ("GET / | host: gossip.example", Ok(ClientKind::Own)),
            ("GET / | host: n2:7700", unknown("n2")),
            // A proxy that preserves the host name, and one that rewrites it.
            ("PUT / | host: proxied.example | origin: https://proxied.example", Ok(ClientKind::Own)),
            ("PUT / | host: proxied.example:443 | origin: https://proxied.example", Ok(ClientKind::Own)),
            (
                "PUT / | host: proxied.example | origin: https://proxied.example:8443",
                foreign("https://proxied.example:8443"),
            ),
            ("PUT / | host: 127.0.0.1:7700 | origin: https://gossip.example", page("https://gossip.example")),
            (
                "PUT / | host: 127.0.0.1:7700 | origin: http://gossip.example",
                foreign("http://gossip.example"),
            ),
            ("PUT / | host: n1:7700 | origin: http://tools.example:8080", page("http://tools.example:8080")),
            ("PUT / | host: n1:7700 | origin: http://tools.example", foreign("http://tools.example")),
            ("PUT / | host: evil.example | origin: https://gossip.example", unknown("evil.example")),
        ];
        for (head, expected) in cases {
            assert_eq!(verdict(&configured, head).await, expected, "{head}");
        }
    }

    #[test]
    fn origins_and_host_names_are_normalised() {
        let origin = |text: &str| {
            text.parse::<Origin>().map(|origin| origin.to_string()).map_err(|error| error.to_string())
        };
        for (text, expected) in [
            ("https://gossip.example", "https://gossip.example"),
            ("HTTP://Gossip.Example.:80/", "http://gossip.example"),
            ("http://[0::1]:7700", "http://[::1]:7700"),
            ("http://127.0.0.1:443", "http://127.0.0.1:443"),
        ] {
            assert_eq!(origin(text).as_deref(), Ok(expected));
        }
        for text in [
            "",
            "*",
            "null",
            "gossip.example",
            "ws://a",
            "http://",
            "http://a/b",
            "http://a?b",
            "http://me@a",
            "http://*.a",
        ] {
            let error = origin(text).expect_err(text);
            assert!(error.starts_with(&format!("'{text}' is not a valid origin")));
            assert!(error.contains("https://gossip.example"));
        }
        for text in ["", ".", "*", "http://a", "a:80", "a b", "b\u{fc}cher.example"] {
            assert!(text.parse::<HostName>().is_err(), "{text}");
        }
        assert_eq!("127.0.0.1".parse::<HostName>(), Ok(HostName(Host::Number(IpAddr::from([127, 0, 0, 1])))));
    }

    #[test]
    fn rejection_names_the_setting_to_change() {
        let verdict = |refusal: Refusal| Failure::from(refusal).detail();
        let origin = verdict(Refusal::Origin("https://a.example".parse().expect("an origin")));
        assert!(origin.contains("add 'https://a.example' to its setting `origins`"), "{origin}");
        let name = verdict(Refusal::Name("a.example".to_owned()));
        assert!(name.contains("add 'a.example' to its setting `hosts`"), "{name}");
    }
}
