//! Parses the node address that a user types, and builds the node's URLs from it. This module performs no
//! name resolution or other I/O.

use std::{fmt, net::Ipv4Addr};

/// The default port of `rumormill run` and `rumormill demo`.
pub const PORT_DEFAULT: u16 = 7700;

/// Endpoint paths that are stripped from a typed URL to obtain the node's base path.
const ENDPOINTS: [&str; 3] = ["/observe", "/gossip", "/api/v1/status"];

/// Maximum length of a typed address, in bytes.
const TEXT_BYTES_MAX: usize = 512;

/// How the dashboard was loaded, which determines the connections that the browser allows.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PageOrigin {
    /// The dashboard was loaded over plain HTTP or from a file, and can use any scheme.
    Plain,
    /// The dashboard was loaded over HTTPS, so the browser allows only `wss://`, except to
    /// loopback addresses.
    Secure,
}

/// The address at which the dashboard can reach a node.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct NodeAddress {
    secure: bool,
    host: String,
    port: Option<u16>,
    /// The node's base path. It is either empty, or starts with a slash and does not end with one.
    mount: String,
}

/// The reason why a string is not a valid node address. The [`fmt::Display`] text says what to type instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum AddressError {
    Empty,
    /// The input exceeds `TEXT_BYTES_MAX`.
    TooLong,
    /// The URL scheme is not supported.
    Scheme(String),
    /// The host is missing, as in `:7700`.
    NoHost,
    /// The host or the path is malformed.
    Host(String),
    /// The port is not a number from 1 to 65535.
    Port(String),
    /// The URL contains a user name or password, which browsers do not support for WebSocket connections.
    Login,
    /// The address is a plain `ws://` URL on another machine, but the dashboard was loaded over HTTPS.
    Mixed(String),
}

impl fmt::Display for AddressError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("Enter the address of a node, such as 127.0.0.1:7700."),
            Self::TooLong => {
                f.write_str("The address is too long. Enter a host and a port, such as 127.0.0.1:7700.")
            }
            Self::Scheme(scheme) => write!(
                f,
                "The scheme {scheme}:// is not supported. Use http://, https://, ws:// or wss://, or omit the scheme."
            ),
            Self::NoHost => {
                f.write_str("The host is missing. Enter it before the port, as in 127.0.0.1:7700.")
            }
            Self::Host(host) => write!(
                f,
                "“{host}” is not a valid host. Enter a name or an IP address with a port, such as 127.0.0.1:7700 or [::1]:7700."
            ),
            Self::Port(port) => write!(f, "“{port}” is not a valid port. Enter a number from 1 to 65535."),
            Self::Login => {
                f.write_str("Remove the user name and password. Browsers do not send them on a WebSocket.")
            }
            Self::Mixed(label) => write!(
                f,
                "The browser blocks unencrypted connections from an HTTPS page to {label} (mixed content). Connect through a TLS proxy with https://, or through a tunnel on 127.0.0.1."
            ),
        }
    }
}

impl std::error::Error for AddressError {}

impl NodeAddress {
    /// Parses `host`, `host:port`, or the URL of a node's dashboard, API or WebSocket endpoints. Without a
    /// scheme, the port defaults to [`PORT_DEFAULT`], and the address uses TLS only if the browser requires it.
    ///
    /// # Errors
    /// Fails if `text` is not a valid address, or if the browser would block the connection from this origin.
    pub fn parse(text: &str, page: PageOrigin) -> Result<Self, AddressError> {
        let text = text.trim();
        if text.is_empty() {
            return Err(AddressError::Empty);
        }
        if text.len() > TEXT_BYTES_MAX {
            return Err(AddressError::TooLong);
        }
        let (scheme, rest) = match text.split_once("://") {
            Some((scheme, rest)) => (Some(scheme.to_ascii_lowercase()), rest),
            None => (None, text),
        };
        let secure = match scheme.as_deref() {
            None | Some("http" | "ws") => false,
            Some("https" | "wss") => true,
            Some(other) => return Err(AddressError::Scheme(other.to_owned())),
        };
        let end = rest.find(['/', '?', '#']).unwrap_or(rest.len());
        let (authority, path) = rest.split_at(end);
        if authority.contains('@') {
            return Err(AddressError::Login);
        }
        let (host, port) = host_and_port(authority)?;
        let default = if scheme.is_none() { Some(PORT_DEFAULT) } else { None };
        let mut address = Self { secure, host, port: port.or(default), mount: mount(path)? };
        let needs_tls =
            page == PageOrigin::Secure && !address.is_loopback() && address.simulated_host().is_none();
        address.secure |= needs_tls && scheme.is_none();
        address.port = address.port.filter(|port| *port != scheme_port(address.secure));
        if needs_tls && !address.secure {
            return Err(AddressError::Mixed(address.label()));
        }
        Ok(address)
    }

    /// Returns the address at which to try a member that this node lists as `advertised`. A node with a certificate serves TLS on
    /// its usual port, so if this address uses TLS, another machine is expected to do so too.
    pub fn address_of_peer(&self, advertised: &str) -> String {
        match Self::parse(advertised, PageOrigin::Plain) {
            Ok(peer) if self.secure && !peer.is_loopback() => {
                let port = peer.port.or(Some(scheme_port(peer.secure)));
                Self { secure: true, port, ..peer }.label()
            }
            _ => advertised.to_owned(),
        }
    }

    /// Returns the URL of the WebSocket endpoint for observers.
    pub fn observe_url(&self) -> String {
        format!("{}://{}/observe", if self.secure { "wss" } else { "ws" }, self.base())
    }

    /// Returns the URL of the WebSocket endpoint for members.
    pub fn gossip_url(&self) -> String {
        format!("{}://{}/gossip", if self.secure { "wss" } else { "ws" }, self.base())
    }

    /// Returns the URL of a route of the node's HTTP API.
    pub fn api_url(&self, route: &str) -> String {
        format!("{}api/v1/{route}", self.page_url())
    }

    /// Returns the host if it is a node of the demo in this tab, which no request to the network can reach.
    pub fn simulated_host(&self) -> Option<&str> {
        self.host.ends_with(rumormill_api::demo::DOMAIN).then_some(&self.host)
    }

    /// Returns `true` if the connection uses TLS.
    pub fn is_secure(&self) -> bool {
        self.secure
    }

    /// Returns the value for a node's `--listen` flag, if this address reaches the node without a proxy.
    pub fn listen_address(&self) -> Option<String> {
        if self.secure || !self.mount.is_empty() {
            return None;
        }
        self.port.map(|port| format!("{}:{port}", self.host))
    }

    /// Returns the URL of the dashboard that the node serves.
    pub fn page_url(&self) -> String {
        format!("{}://{}/", if self.secure { "https" } else { "http" }, self.base())
    }

    /// Returns a short form of the address for display, which [`NodeAddress::parse`] accepts. The scheme is
    /// omitted for a plain connection with an explicit port.
    pub fn label(&self) -> String {
        match (self.secure, self.port) {
            (false, Some(_)) => self.base(),
            (false, None) => format!("http://{}", self.base()),
            (true, _) => format!("https://{}", self.base()),
        }
    }

    /// Returns `true` if the host is a loopback address or name. Most browsers allow plain connections to such
    /// hosts even from an HTTPS page. WebKit does not.
    pub fn is_loopback(&self) -> bool {
        let host = self.host.as_str();
        let is_number = host.parse().is_ok_and(|number: Ipv4Addr| number.is_loopback());
        is_number || host == "localhost" || host.ends_with(".localhost") || host == "[::1]"
    }

    fn base(&self) -> String {
        match self.port {
            Some(port) => format!("{}:{port}{}", self.host, self.mount),
            None => format!("{}{}", self.host, self.mount),
        }
    }
}

fn scheme_port(secure: bool) -> u16 {
    if secure { 443 } else { 80 }
}

fn host_and_port(authority: &str) -> Result<(String, Option<u16>), AddressError> {
    let bad = || AddressError::Host(authority.to_owned());
    let (host, port) = if authority.starts_with('[') {
        let end = authority.find(']').ok_or_else(bad)?;
        let (host, rest) = authority.split_at(end + 1);
        match rest.strip_prefix(':') {
            Some(port) => (host, Some(port)),
            None if rest.is_empty() => (host, None),
            None => return Err(bad()),
        }
    } else if authority.matches(':').count() > 1 {
        // In an IPv6 address without brackets, the port cannot be distinguished from the last group.
        return Err(bad());
    } else {
        authority.split_once(':').map_or((authority, None), |(host, port)| (host, Some(port)))
    };
    if host.is_empty() {
        return Err(AddressError::NoHost);
    }
    if !is_host(host) {
        return Err(AddressError::Host(host.to_owned()));
    }
    let port = match port {
        None => None,
        Some(text) => match text.parse::<u16>() {
            Ok(port) if port > 0 && text.bytes().all(|byte| byte.is_ascii_digit()) => Some(port),
            _ => return Err(AddressError::Port(text.to_owned())),
        },
    };
    Ok((host.to_ascii_lowercase(), port))
}

fn is_host(host: &str) -> bool {
    if let Some(inner) = host.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return inner.parse::<std::net::Ipv6Addr>().is_ok();
    }
    let names = host.strip_suffix('.').unwrap_or(host);
    // A host that has only digits and dots must be a valid IPv4 address, which rejects typos such as
    // `127.0.0` and `1.2.3.4.5`.
    if names.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        return names.parse::<Ipv4Addr>().is_ok();
    }
    names.split('.').all(|label| {
        !label.is_empty()
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.chars().all(|char| char.is_alphanumeric() || char == '-' || char == '_')
    })
}

/// Extracts the node's base path from a URL path. It is non-empty for a node that a reverse proxy serves
/// under a prefix.
fn mount(path: &str) -> Result<String, AddressError> {
    let path = path.split(['?', '#']).next().unwrap_or_default();
    if path.chars().any(|char| char.is_whitespace() || char.is_control()) {
        return Err(AddressError::Host(path.to_owned()));
    }
    let path = path.trim_end_matches('/');
    let path = path.strip_suffix("/index.html").unwrap_or(path);
    let known = ENDPOINTS.iter().find_map(|end| path.strip_suffix(end));
    Ok(known.unwrap_or(path).trim_end_matches('/').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(typed: &str, page: PageOrigin, expected: Result<&str, AddressError>) {
        let read = NodeAddress::parse(typed, page).map(|address| address.observe_url());
        assert_eq!(read, expected.map(str::to_owned), "{typed:?} on {page:?}");
    }

    #[test]
    fn typed_addresses_are_converted_to_observe_urls() {
        use PageOrigin::{Plain, Secure};
        let cases = [
            ("127.0.0.1", Plain, "ws://127.0.0.1:7700/observe"),
            ("  localhost ", Plain, "ws://localhost:7700/observe"),
            ("127.0.0.1:7701", Plain, "ws://127.0.0.1:7701/observe"),
            ("Node-3.lan:9000", Plain, "ws://node-3.lan:9000/observe"),
            ("[::1]:7700", Plain, "ws://[::1]:7700/observe"),
            ("[::1]", Plain, "ws://[::1]:7700/observe"),
            ("http://127.0.0.1:7700", Plain, "ws://127.0.0.1:7700/observe"),
            ("http://127.0.0.1:7700/", Plain, "ws://127.0.0.1:7700/observe"),
            ("http://127.0.0.1:7700/#/live?node=x", Plain, "ws://127.0.0.1:7700/observe"),
            ("http://127.0.0.1:7700/index.html?a=b", Plain, "ws://127.0.0.1:7700/observe"),
            ("http://127.0.0.1:7700/api/v1/status", Plain, "ws://127.0.0.1:7700/observe"),
            ("ws://127.0.0.1:7701/gossip", Plain, "ws://127.0.0.1:7701/observe"),
            ("ws://127.0.0.1:7701/observe", Plain, "ws://127.0.0.1:7701/observe"),
            ("WSS://Example.org/observe", Plain, "wss://example.org/observe"),
            ("http://example.org", Plain, "ws://example.org/observe"),
            ("http://example.org:80", Plain, "ws://example.org/observe"),
            ("https://example.org:443/proxy/a/", Plain, "wss://example.org/proxy/a/observe"),
            ("https://example.org/proxy/a/gossip", Secure, "wss://example.org/proxy/a/observe"),
            ("example.org", Secure, "wss://example.org:7700/observe"),
            ("127.0.0.1:7700", Secure, "ws://127.0.0.1:7700/observe"),
            ("ws://127.0.0.1:7700", Secure, "ws://127.0.0.1:7700/observe"),
            ("http://localhost:7700", Secure, "ws://localhost:7700/observe"),
            ("bücher.example:7700", Plain, "ws://bücher.example:7700/observe"),
        ];
        for (typed, page, expected) in cases {
            check(typed, page, Ok(expected));
        }
    }

    #[test]
    fn invalid_addresses_return_the_matching_error() {
        use AddressError as E;
        let owned = str::to_owned;
        let cases = [
            ("", E::Empty),
            ("   ", E::Empty),
            ("ftp://host", E::Scheme(owned("ftp"))),
            ("file:///etc/hosts", E::Scheme(owned("file"))),
            (":7700", E::NoHost),
            ("http://", E::NoHost),
            ("http:///observe", E::NoHost),
            ("two words", E::Host(owned("two words"))),
            ("127.0.0", E::Host(owned("127.0.0"))),
            ("300.0.0.1:7700", E::Host(owned("300.0.0.1"))),
            ("7700", E::Host(owned("7700"))),
            ("::1:7700", E::Host(owned("::1:7700"))),
            ("[::1", E::Host(owned("[::1"))),
            ("[::x]:7700", E::Host(owned("[::x]"))),
            ("-a.b:1", E::Host(owned("-a.b"))),
            ("a..b", E::Host(owned("a..b"))),
            ("host:", E::Port(String::new())),
            ("host:0", E::Port(owned("0"))),
            ("host:+1", E::Port(owned("+1"))),
            ("host:65536", E::Port(owned("65536"))),
            ("host:port", E::Port(owned("port"))),
            ("user:secret@host:7700", E::Login),
        ];
        for (typed, expected) in cases {
            check(typed, PageOrigin::Plain, Err(expected));
        }
        check(&"a".repeat(1_000), PageOrigin::Plain, Err(E::TooLong));
        check("ws://node-3.lan:7700", PageOrigin::Secure, Err(E::Mixed(owned("node-3.lan:7700"))));
        check("http://example.org", PageOrigin::Secure, Err(E::Mixed(owned("http://example.org"))));
    }

    #[test]
    fn label_parses_to_the_same_address() {
        for typed in
            ["127.0.0.1", "http://example.org", "wss://example.org/p", "[::1]:9", "http://h:81/p/q", "h:80"]
        {
            let address = NodeAddress::parse(typed, PageOrigin::Plain).expect("a valid address");
            let label = address.label();
            assert_eq!(NodeAddress::parse(&label, PageOrigin::Plain), Ok(address), "{typed} gave {label}");
        }
        let plain = NodeAddress::parse("ws://127.0.0.1:7700", PageOrigin::Secure).expect("a valid address");
        assert_eq!(NodeAddress::parse(&plain.label(), PageOrigin::Secure), Ok(plain));
    }

    #[test]
    fn status_url_page_url_and_label_are_derived_from_the_address() {
        let address =
            NodeAddress::parse("ws://127.0.0.1:7703/gossip", PageOrigin::Plain).expect("a valid address");
        assert_eq!(address.api_url("status"), "http://127.0.0.1:7703/api/v1/status");
        assert_eq!(address.page_url(), "http://127.0.0.1:7703/");
        assert_eq!(address.label(), "127.0.0.1:7703");
    }
}
