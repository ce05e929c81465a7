//! The address that a check connects to, and the request that it sends there.

use http::header::{self, HeaderName, HeaderValue};
use http::{Method, Request, Uri};
use percent_encoding::{AsciiSet, utf8_percent_encode};
use rumormill_api::access::basic_authorization;
use rustls_pki_types::{CertificateDer, ServerName};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Maximum total size of the URL and the headers of a registered check, in bytes. Common servers accept no more.
const REQUEST_BYTES_MAX: usize = 8 * 1024;

/// Maximum number of configured headers of a check.
const HEADERS_MAX: usize = 32;

/// Headers that would make a request more than a GET or HEAD without a body.
const FORBIDDEN_HEADERS: [&str; 6] = [
    "content-length",
    "transfer-encoding",
    "upgrade",
    "x-http-method-override",
    "x-http-method",
    "x-method-override",
];

/// The client that registered a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum CheckRequester {
    /// A client on the node's machine.
    Local,
    Remote(IpAddr),
    /// A client behind a proxy, whose address is unknown.
    Forwarded,
}

/// The subject of a network check. It is displayed without credentials or a query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    /// A host name, or an IP address without brackets.
    pub host: String,
    pub port: u16,
    /// `None` for a TCP check.
    pub http: Option<HttpTarget>,
}

/// The request of an HTTP, HTTPS or gRPC check.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct HttpTarget {
    url: String,
    /// The name to send as `Host` and to expect in the certificate, instead of the URL's host.
    pub server_name: Option<String>,
    /// The trusted certificates, or `None` to trust the system's. Only declared checks have them.
    #[serde(skip)]
    pub ca: Option<Vec<CertificateDer<'static>>>,
    pub skip_verify: bool,
    #[serde(rename = "is_head")]
    pub uses_head_method: bool,
    headers: Vec<Header>,
    /// By default, a check follows the redirects on its own origin. With `true`, every other one is a failure.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub follows_redirects: Option<bool>,
    /// The service whose health a gRPC check requests, which is empty for the whole server. `None` for an HTTP check.
    #[serde(default)]
    pub grpc_service: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct Header {
    name: String,
    value: String,
}

impl Target {
    /// Creates a TCP check of `HOST:PORT`.
    pub fn tcp(address: &str) -> Result<Self, String> {
        if let Some((host, port)) = address.rsplit_once(':')
            && !host.is_empty()
            && let Ok(port) = port.parse()
        {
            return Ok(Self { host: without_brackets(host).to_owned(), port, http: None });
        }
        Err("expected an address and a port, like 127.0.0.1:8080 or [::1]:8080".to_owned())
    }

    /// Creates an HTTP or HTTPS check.
    pub fn http(http: HttpTarget) -> Result<Self, String> {
        let url = http.uri()?;
        let authority = host_and_port(&url);
        let mut target = if url.host() == Some(authority) {
            let port = if http.is_tls() { 443 } else { 80 };
            Self::tcp(&format!("{authority}:{port}"))
        } else {
            Self::tcp(authority)
        }
        .map_err(|_| INVALID_URL)?;
        if http.is_tls() || http.server_name.is_some() {
            http.tls_name(&target.host)?;
        }
        http.build_request()?;
        target.http = Some(http);
        Ok(target)
    }

    /// Checks the additional limits of a target that a client supplied.
    pub fn check_limits(&self) -> Result<(), String> {
        if ServerName::try_from(self.host.as_str()).is_err() {
            return Err("the host must be an IP address or a host name".to_owned());
        }
        let Some(http) = &self.http else { return Ok(()) };
        let header_bytes: usize =
            http.headers.iter().map(|header| header.name.len() + header.value.len()).sum();
        let service_bytes = http.grpc_service.as_ref().map_or(0, String::len);
        if http.url.len() + header_bytes + service_bytes > REQUEST_BYTES_MAX {
            return Err(format!("the URL and the headers may total at most {REQUEST_BYTES_MAX} bytes"));
        }
        Ok(())
    }

    /// Replaces an unspecified address with loopback, as a connection to it would.
    pub fn resolve_unspecified_address(&mut self) {
        match self.host.parse::<IpAddr>().map(|address| address.to_canonical()) {
            Ok(IpAddr::V4(Ipv4Addr::UNSPECIFIED)) => self.host = Ipv4Addr::LOCALHOST.to_string(),
            Ok(IpAddr::V6(Ipv6Addr::UNSPECIFIED)) => self.host = Ipv6Addr::LOCALHOST.to_string(),
            _ => {}
        }
    }

    pub(crate) fn protocol(&self) -> &'static str {
        match &self.http {
            None => "tcp",
            Some(http) if http.grpc_service.is_some() => "grpc",
            Some(_) => "http",
        }
    }

    /// Returns `HOST:PORT`.
    pub fn address(&self) -> String {
        format!("{}:{}", with_brackets(&self.host), self.port)
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.http.as_ref().map(HttpTarget::uri) {
            Some(Ok(url)) => {
                write!(f, "{}://{}{}", url.scheme_str().unwrap_or_default(), host_and_port(&url), url.path())
            }
            _ => f.write_str(&self.address()),
        }
    }
}

const INVALID_URL: &str = "it must be a URL like http://127.0.0.1:8080/health";

impl HttpTarget {
    /// Creates a GET request. Credentials in the URL are sent with basic authentication.
    pub fn new(url: &str) -> Self {
        Self { url: escape_url(url), ..Self::default() }
    }

    /// Creates a call of gRPC's standard health method, from `HOST:PORT` or `HOST:PORT/SERVICE`.
    pub fn grpc(target: &str, uses_tls: bool) -> Result<Self, String> {
        let (address, service) = target.split_once('/').unwrap_or((target, ""));
        // Other characters in the address could select another method.
        Target::tcp(address)?.check_limits()?;
        let scheme = if uses_tls { "https" } else { "http" };
        let url = format!("{scheme}://{address}/grpc.health.v1.Health/Check");
        Ok(Self { grpc_service: Some(service.to_owned()), ..Self::new(&url) })
    }

    /// Returns `true` if the URL's scheme is `https`.
    pub fn is_tls(&self) -> bool {
        self.url.get(..6).is_some_and(|scheme| scheme.eq_ignore_ascii_case("https:"))
    }

    /// Adds a header to the request.
    pub fn add_header(&mut self, name: &str, value: &str) -> Result<(), String> {
        // CGI and its successors do not distinguish `_` from `-`.
        if FORBIDDEN_HEADERS.contains(&name.to_ascii_lowercase().replace('_', "-").as_str()) {
            return Err(format!("a check sends only GET or HEAD without a body; remove the header {name}"));
        }
        if self.headers.len() == HEADERS_MAX {
            return Err(format!("a check may have at most {HEADERS_MAX} headers"));
        }
        self.headers.push(Header { name: name.to_owned(), value: value.to_owned() });
        Ok(())
    }

    /// Returns the name that the server's certificate must have.
    pub fn tls_name(&self, host: &str) -> Result<ServerName<'static>, String> {
        let name = without_brackets(self.server_name.as_deref().unwrap_or(host));
        ServerName::try_from(name.to_owned()).map_err(|_| {
            format!("'{name}' cannot be a name in a certificate; set 'server_name' to a host name or an IP address")
        })
    }

    pub fn build_request(&self) -> Result<Request<String>, String> {
        let url = self.uri()?;
        let mut builder = Request::builder()
            .method(if self.uses_head_method { Method::HEAD } else { Method::GET })
            .uri(url.path_and_query().map_or_else(|| "/".to_owned(), ToString::to_string))
            .header(header::HOST, self.host_header(&url))
            .header(header::USER_AGENT, "rumormill-check")
            .header(header::ACCEPT, "*/*")
            .header(header::CONNECTION, "close");
        if let Some(authorization) =
            url.authority().and_then(|authority| basic_authorization(authority.as_str()))
        {
            builder = builder.header(header::AUTHORIZATION, authorization);
        }
        let mut request = builder.body(String::new()).map_err(|_| INVALID_URL)?;
        let mut configured = header::HeaderMap::new();
        for Header { name, value } in &self.headers {
            let invalid = || format!("the header '{name}' has an invalid name or value");
            let value = HeaderValue::from_str(value).map_err(|_| invalid())?;
            configured.append(HeaderName::try_from(name).map_err(|_| invalid())?, value);
        }
        // A configured header replaces the default in its position. `Host` thus stays first, which lets servers of
        // line protocols such as Redis recognise the request and close the connection.
        request.headers_mut().extend(configured);
        Ok(request)
    }

    fn host_header(&self, url: &Uri) -> String {
        let Some(name) = &self.server_name else { return host_and_port(url).to_owned() };
        let name = with_brackets(without_brackets(name));
        match url.port() {
            Some(port) => format!("{name}:{port}"),
            None => name,
        }
    }

    pub fn uri(&self) -> Result<Uri, String> {
        match self.url.parse::<Uri>() {
            Ok(url) if matches!(url.scheme_str(), Some("http" | "https")) => Ok(url),
            _ => Err(INVALID_URL.to_owned()),
        }
    }
}

/// Percent-encodes spaces and characters outside ASCII.
pub fn escape_url(url: &str) -> String {
    const SPACE: &AsciiSet = &AsciiSet::EMPTY.add(b' ');
    utf8_percent_encode(url, SPACE).to_string()
}

/// Returns the URL's authority without credentials.
fn host_and_port(url: &Uri) -> &str {
    let authority = url.authority().map_or("", |authority| authority.as_str());
    authority.rsplit_once('@').map_or(authority, |(_, rest)| rest)
}

fn without_brackets(host: &str) -> &str {
    host.trim_matches(['[', ']'])
}

fn with_brackets(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
