//! Opens the connection on which a link or a client authenticates: TCP, and then as needed a forward proxy, verified TLS
//! and a tunnel.

use super::address::TUNNEL_PATH;
use super::progress::ReadProgress;
use super::proxy::{self, InvalidProxy, Proxy, ProxyError};
use super::tunnel::{self, TunnelError};
use super::{resolver, tcp};
use crate::os::small_file;
use crate::trust::https::{self, NoRoots};
use crate::trust::{self, Stream};
use hyper::Uri;
use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, ServerName};
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use tokio_rustls::TlsConnector;

/// Maximum size of a TLS record to a reverse proxy. The proxy forwards only complete records, and the hub must notice
/// progress on a slow uplink.
const RECORD_BYTES_MAX: usize = 2 * 1_024;

/// The settings for outgoing connections of a client or an outbound-only node.
///
/// By default, an `https://` URL is verified with the system's CA certificates, and reached through the proxy in the
/// environment variable `HTTPS_PROXY`. No proxy is used for the hosts in `NO_PROXY`.
#[derive(Debug, Clone, Default)]
pub struct Connector {
    #[doc(hidden)]
    pub proxy: Option<Proxy>,
    ca: Option<Arc<[CertificateDer<'static>]>>,
}

/// The error for a CA file that cannot be read, exceeds 16 MiB or contains no certificate.
#[derive(Debug, thiserror::Error)]
#[error("cannot use the CA file {}: {reason}", path.display())]
pub struct InvalidCaFile {
    path: PathBuf,
    reason: String,
}

#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    #[error("{0}")]
    Network(io::Error),
    #[error("HTTPS_PROXY: {0}")]
    Variable(#[from] InvalidProxy),
    #[error("the proxy {proxy} {error}")]
    Proxy { proxy: Proxy, error: ProxyError },
    #[error("the server {0}")]
    Untrusted(&'static str),
    #[error("the TLS handshake failed ({0})")]
    Tls(io::Error),
    #[error(transparent)]
    Tunnel(#[from] TunnelError),
}

impl ConnectError {
    /// Returns `true` if a retry cannot succeed until an operator changes a setting.
    pub fn is_persistent(&self) -> bool {
        match self {
            Self::Network(_) | Self::Tls(_) => false,
            Self::Variable(_) | Self::Untrusted(_) => true,
            Self::Proxy { error, .. } => {
                matches!(error, ProxyError::MissingCredentials | ProxyError::WrongCredentials(_))
            }
            Self::Tunnel(error) => !matches!(error, TunnelError::BadGateway(_) | TunnelError::Handshake(_)),
        }
    }
}

/// The server of a URL.
#[derive(Debug, Clone)]
pub struct Server {
    /// The host as in the URL, so an IPv6 address is in brackets.
    pub host: String,
    pub port: u16,
    pub is_https: bool,
}

impl Server {
    pub fn of(url: &Uri) -> Option<Self> {
        let is_https = matches!(url.scheme_str(), Some("https" | "wss"));
        let port = url.port_u16().unwrap_or(if is_https { 443 } else { 80 });
        Some(Self { host: url.host()?.to_owned(), port, is_https })
    }

    pub fn authority(&self) -> String {
        format!("{}:{}", self.host, self.port)
    }

    /// Returns the value of the `Host` header. Some proxies do not recognise a name that is followed by `:443`.
    pub fn host_header(&self) -> String {
        if self.is_https && self.port == 443 { self.host.clone() } else { self.authority() }
    }
}

/// The way to a server.
#[derive(Debug)]
pub struct Route {
    server: Server,
    pub proxy: Option<Proxy>,
    /// The addresses of the proxy, or else of the server.
    first_hop: Vec<SocketAddr>,
    /// The limit on the TCP segments of the first hop.
    pub segment_bytes_max: Option<u16>,
}

impl Route {
    /// Returns `true` if the first hop is the node itself.
    pub(crate) fn is_direct(&self) -> bool {
        self.proxy.is_none() && !self.server.is_https
    }
}

/// An open connection.
pub struct Transport {
    pub stream: Stream,
    pub first_hop: SocketAddr,
    pub progress: ReadProgress,
}

impl Connector {
    /// Uses this proxy for both `http://` and `https://` URLs, instead of `HTTPS_PROXY`.
    #[must_use]
    pub fn with_proxy(self, proxy: Proxy) -> Self {
        Self { proxy: Some(proxy), ..self }
    }

    /// Verifies `https://` URLs with the certificates in a PEM file, instead of the system's.
    ///
    /// # Errors
    /// Fails if the file cannot be read, exceeds 16 MiB or contains no certificate.
    pub fn with_ca_file(self, path: impl AsRef<Path>) -> Result<Self, InvalidCaFile> {
        let invalid = |reason| InvalidCaFile { path: path.as_ref().to_owned(), reason };
        let bytes = small_file::read(path.as_ref()).map_err(|error| invalid(error.to_string()))?;
        let text = String::from_utf8(bytes).map_err(|_| invalid("it is not UTF-8".to_owned()))?;
        let ca = https::parse_ca(text.trim_start_matches('\u{feff}'))
            .map_err(|reason| invalid(format!("it {reason}")))?;
        Ok(Self { ca: Some(ca.into()), ..self })
    }

    /// Selects the proxy, and resolves the first hop. `pinned_ip` replaces the lookup of the server.
    #[doc(hidden)]
    pub async fn route(&self, server: Server, pinned_ip: Option<IpAddr>) -> Result<Route, ConnectError> {
        let proxy = match &self.proxy {
            None if !server.is_https => None,
            _ if proxy::is_exempt(&server.host, server.port) => None,
            None => Proxy::from_environment(&server.host)?,
            Some(proxy) => Some(proxy.clone()),
        };
        let first_hop = match (&proxy, pinned_ip) {
            (Some(proxy), _) => resolver::look_up(&proxy.host, proxy.port).await,
            (None, Some(ip)) => Ok(vec![SocketAddr::new(ip, server.port)]),
            (None, None) => resolver::look_up(&server.host, server.port).await,
        };
        let first_hop = first_hop.map_err(|error| first_hop_error(proxy.as_ref(), error))?;
        Ok(Route { server, proxy, first_hop, segment_bytes_max: None })
    }

    /// Connects to the server. With a cluster key, an HTTPS connection continues through the node's tunnel.
    #[doc(hidden)]
    pub async fn connect(&self, route: &Route, has_key: bool) -> Result<Transport, ConnectError> {
        let unreachable = |error| first_hop_error(route.proxy.as_ref(), error);
        let socket = tcp::connect(&route.first_hop, route.segment_bytes_max).await.map_err(unreachable)?;
        // Handshakes, requests and most frames are small, so Nagle's algorithm would only delay them.
        socket.set_nodelay(true).map_err(unreachable)?;
        let first_hop = socket.peer_addr().map_err(unreachable)?;
        let progress = ReadProgress::default();
        let mut stream: Stream = Box::new(progress.observe(socket));
        // The optional steps are boxed, because their state would enlarge the task of every link.
        if let Some(proxy) = &route.proxy {
            let connected = Box::pin(proxy.connect(stream, &route.server.authority())).await;
            stream = connected.map_err(|error| ConnectError::Proxy { proxy: proxy.clone(), error })?;
        }
        if route.server.is_https {
            stream = Box::pin(self.start_tls(stream, &route.server.host)).await?;
            if has_key {
                let url = format!("wss://{}{TUNNEL_PATH}", route.server.host_header());
                stream = Box::pin(tunnel::open(stream, &url)).await?;
            }
        }
        Ok(Transport { stream, first_hop, progress })
    }

    async fn start_tls(&self, stream: Stream, host: &str) -> Result<Stream, ConnectError> {
        let mut config = https::client_config(self.ca.as_deref(), false).map_err(|NoRoots| {
            ConnectError::Untrusted("cannot be verified, because this system has no CA certificates; install them, or use --ca-file")
        })?;
        config.max_fragment_size = Some(RECORD_BYTES_MAX);
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name =
            name.map_err(|_| ConnectError::Untrusted("has a host name that is not valid in a certificate"))?;
        let stream =
            TlsConnector::from(Arc::new(config)).connect(name, stream).await.map_err(handshake_error)?;
        Ok(Box::new(stream))
    }
}

fn first_hop_error(proxy: Option<&Proxy>, error: io::Error) -> ConnectError {
    match proxy {
        Some(proxy) => ConnectError::Proxy { proxy: proxy.clone(), error: ProxyError::Unreachable(error) },
        None => ConnectError::Network(error),
    }
}

fn handshake_error(error: io::Error) -> ConnectError {
    if trust::is_plaintext_peer(&error) {
        return ConnectError::Untrusted("does not use TLS; check the port, or use http://");
    }
    let Some(rustls::Error::InvalidCertificate(flaw)) = trust::as_tls_error(&error) else {
        return ConnectError::Tls(error);
    };
    ConnectError::Untrusted(match flaw {
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => {
            "has an expired certificate; renew it, or correct this machine's clock"
        }
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "has a certificate that is not valid yet; check this machine's clock"
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "has a certificate for another name; use a host name that the certificate contains"
        }
        _ => "has a certificate that is not trusted; pass its issuer's certificate with --ca-file",
    })
}
