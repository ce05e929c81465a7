//! Protection against cross-origin requests and DNS rebinding for nodes without a cluster key.
//!
//! Such a node serves non-browser clients, its own dashboard and the origins in its configuration. The rules
//! use two headers that a web page cannot forge: `Origin`, which identifies the page, and `Host`, which is
//! the name that the browser used for the node.

use super::origin::{Host, HostName, Origin, default_port};
use super::refusal::Refusal;
use crate::http::remote::{RemoteAddr, Tunnelled};
use crate::log;
use crate::net::address::{GOSSIP_PATH, OBSERVE_PATH};
use hyper::http::request::Parts;
use hyper::http::{Extensions, HeaderName, HeaderValue, Method, Version, header};
use rumormill_core::{Address, Duration, Engine, Instant, NodeId, State, Status};
use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};
use tracing::warn;

/// Maximum number of distinct rejections that are logged, so that a client cannot flood the log by varying
/// its headers.
const LOGGED_MAX: usize = 64;

/// Time for which a member's origin stays allowed after the member has left. It is limited, because another program may
/// reuse the port.
const LEFT_ORIGIN_MAX: Duration = Duration::from_secs(60 * 60);

const SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");
const SEC_FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");
const SEC_FETCH_DEST: HeaderName = HeaderName::from_static("sec-fetch-dest");

/// The access rules from a node's configuration.
#[derive(Debug, Clone, Default)]
pub struct AccessRules {
    /// Allowed origins in addition to the node's own.
    allowed_origins: Vec<Origin>,
    /// Allowed host names in addition to IP addresses and `localhost`.
    allowed_hosts: BTreeSet<Host>,
    /// The subset of `allowed_hosts` that comes from the `hosts` setting.
    configured_hosts: BTreeSet<Host>,
    logged_refusals: Arc<Mutex<BTreeSet<Refusal>>>,
}

/// The kind of client that sent an admitted request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientKind {
    /// A non-browser client, or a page that this node served.
    Own,
    /// A cross-origin page, with its unmodified `Origin` header.
    Page(HeaderValue),
}

impl AccessRules {
    /// Creates the rules. `addresses` are the node addresses in the configuration, including this node's own.
    pub fn new(
        origins: Vec<Origin>,
        hosts: Vec<HostName>,
        addresses: impl IntoIterator<Item = Address>,
    ) -> Self {
        let own = addresses.into_iter().filter_map(|address| Origin::of_node(address.as_str()));
        let names = own.chain(origins.iter().cloned()).map(|origin| origin.host);
        let hosts: BTreeSet<Host> = hosts.into_iter().map(|HostName(host)| host).collect();
        let names = names.chain(hosts.iter().cloned()).collect();
        Self {
            allowed_origins: origins,
            allowed_hosts: names,
            configured_hosts: hosts,
            logged_refusals: Arc::default(),
        }
    }

    /// Classifies the client of a request. `nodes` returns the members' addresses and is called only if they
    /// are needed.
    ///
    /// # Errors
    /// Fails if the rules do not allow the request.
    pub async fn admit(
        &self,
        request: &Parts,
        nodes: impl AsyncFnOnce() -> Vec<Address>,
    ) -> Result<ClientKind, Refusal> {
        let mut origins = request.headers.get_all(header::ORIGIN).iter();
        let Some(sent) = origins.next() else {
            // Browsers send `Origin` with every WebSocket, so this is not a browser and may use any host
            // name.
            if is_websocket_upgrade(request) {
                return Ok(ClientKind::Own);
            }
            self.validated_host(request)?;
            return if is_subresource(request) { Err(Refusal::Part) } else { Ok(ClientKind::Own) };
        };
        let host = self.validated_host(request)?;
        if origins.next().is_some() {
            return Err(Refusal::NoOrigin);
        }
        let origin = sent.to_str().ok().and_then(|origin| origin.parse::<Origin>().ok());
        let origin = origin.ok_or(Refusal::NoOrigin)?;
        if host.is_some_and(|host| self.is_own_origin(&origin, &host)) {
            return Ok(ClientKind::Own);
        }
        let is_known = self.allowed_origins.contains(&origin) || is_member_dashboard(&origin, nodes).await;
        if is_known { Ok(ClientKind::Page(sent.clone())) } else { Err(Refusal::Origin(origin)) }
    }

    /// Returns the target host and port of a request, and fails if the host is not this node. HTTP/1.0
    /// requests may omit it.
    fn validated_host(&self, request: &Parts) -> Result<Option<(Host, Option<u16>)>, Refusal> {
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
        let (host, port) = Host::parse_with_port(text).ok_or(Refusal::Host)?;
        match &host {
            Host::Name(name) if !host.is_loopback() && !self.allowed_hosts.contains(&host) => {
                Err(Refusal::Name(name.clone()))
            }
            _ => Ok(Some((host, port))),
        }
    }

    /// Returns `true` if the request is addressed to a loopback host or to a name in the `hosts` setting. It
    /// then comes from this machine, a tunnel or a proxy. A client gains no permissions by forging the
    /// header.
    pub(crate) fn is_for_loopback_or_configured_host(&self, request: &Parts) -> bool {
        match self.validated_host(request) {
            Ok(Some((host, _))) => host.is_loopback() || self.configured_hosts.contains(&host),
            Ok(None) | Err(_) => false,
        }
    }

    /// Returns `true` if `origin` is that of the dashboard that the node serves at this host.
    fn is_own_origin(&self, origin: &Origin, (host, port): &(Host, Option<u16>)) -> bool {
        // Nodes serve the dashboard over plain HTTP. Only a proxy with a configured name can add TLS.
        (!origin.is_secure || self.allowed_hosts.contains(host))
            && origin.host == *host
            && origin.port == port.unwrap_or(default_port(origin.is_secure))
    }

    /// Logs the rejection of a request, unless a similar one was logged recently.
    pub fn log_refusal(&self, refusal: &Refusal, request: &Extensions, node: &NodeId) {
        if *refusal == Refusal::Key {
            let remote = request.get().map(|RemoteAddr(remote)| remote.ip());
            let forwarded_for = request.get::<Tunnelled>().and_then(|tunnelled| tunnelled.forwarded_for);
            log::key_rejected(node, remote, forwarded_for);
        } else {
            self.log_refusal_once(refusal, node);
        }
    }

    /// Logs a rejection, unless it was logged before.
    pub fn log_refusal_once(&self, refusal: &Refusal, node: &NodeId) {
        let mut logged = self.logged_refusals.lock().unwrap_or_else(PoisonError::into_inner);
        if logged.len() < LOGGED_MAX && logged.insert(refusal.clone()) {
            let node = node.as_str();
            warn!(target: log::TARGET, node, "rejected a request: {refusal}");
        }
    }
}

/// Returns `true` for a WebSocket upgrade on one of the node's socket paths.
fn is_websocket_upgrade(request: &Parts) -> bool {
    [GOSSIP_PATH, OBSERVE_PATH].contains(&request.uri.path()) && request.headers.contains_key(header::UPGRADE)
}

/// Returns `true` if a cross-origin page loads this request as a subresource.
///
/// Top-level navigation does not count. Frames do: browsers refuse to render the response, but the embedding
/// page may still detect that there was one.
fn is_subresource(request: &Parts) -> bool {
    let has_header = |name, word: &str| {
        let mut values = request.headers.get_all(name).iter();
        values.next().is_some_and(|value| value == word) && values.next().is_none()
    };
    let is_from_here = has_header(SEC_FETCH_SITE, "same-origin") || has_header(SEC_FETCH_SITE, "none");
    let is_framed = ["iframe", "frame", "fencedframe", "object", "embed"]
        .iter()
        .any(|destination| has_header(SEC_FETCH_DEST, destination));
    let is_opened = request.method == Method::GET && has_header(SEC_FETCH_MODE, "navigate") && !is_framed;
    request.headers.contains_key(SEC_FETCH_SITE) && !is_from_here && !is_opened
}

/// Returns `true` if `origin` is the dashboard of another member on the browser's own machine.
async fn is_member_dashboard(origin: &Origin, nodes: impl AsyncFnOnce() -> Vec<Address>) -> bool {
    let is_same = |node: Origin| {
        let has_name = [&origin.host, &node.host].iter().any(|host| matches!(host, Host::Name(_)));
        let is_same_host = node.host.is_loopback() && (origin.host == node.host || has_name);
        is_same_host && (origin.is_secure, origin.port) == (node.is_secure, node.port)
    };
    origin.host.is_loopback()
        && nodes().await.iter().filter_map(|address| Origin::of_node(address.as_str())).any(is_same)
}

/// Returns the addresses of the members whose dashboards are allowed.
pub fn member_addresses(engine: &Engine<impl State>, now: Instant) -> Vec<Address> {
    let allowed = engine
        .members()
        .iter()
        .filter(|member| keeps_origin(member.status, engine.inactive_for(&member.id, now)));
    allowed.filter_map(|member| member.address.clone()).collect()
}

/// Returns `true` if the origin of a member with this status is allowed. A dashboard outlives the node that served it, and
/// reconnects through the others.
fn keeps_origin(status: Status, inactive_for: Duration) -> bool {
    status != Status::Left || inactive_for < LEFT_ORIGIN_MAX
}

#[cfg(test)]
mod tests {
    use super::*;
    use hyper::http::Request;

    /// Returns the verdict of a node on 127.0.0.1:7700 for a request head. Another member listens on port
    /// 7701.
    async fn verdict(access: &AccessRules, head: &str) -> Result<ClientKind, Refusal> {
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

    fn access(origins: &[&str], hosts: &[&str], addresses: &[&str]) -> AccessRules {
        AccessRules::new(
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

    #[test]
    fn origin_expires_only_for_a_member_that_has_left() {
        assert!(keeps_origin(Status::Left, Duration::ZERO));
        assert!(!keeps_origin(Status::Left, LEFT_ORIGIN_MAX));
        assert!(keeps_origin(Status::Down, LEFT_ORIGIN_MAX));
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
}
