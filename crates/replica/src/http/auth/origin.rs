//! Parses and normalises web origins and host names.

use std::fmt;
use std::net::{IpAddr, Ipv6Addr};
use std::str::FromStr;

/// Maximum length of a host name in bytes (RFC 1035, section 2.3.4).
const NAME_BYTES_MAX: usize = 253;

/// The host of a URL: an IP address, or a lowercase name without a trailing dot.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Host {
    Ip(IpAddr),
    Name(String),
}

impl Host {
    /// Parses `host` or `host:port` from a `Host` header or a URL.
    pub(super) fn parse_with_port(text: &str) -> Option<(Self, Option<u16>)> {
        let (host, port) = match text.strip_prefix('[') {
            Some(rest) => {
                let (ip, port) = rest.split_once(']')?;
                (Self::Ip(ip.parse::<Ipv6Addr>().ok()?.into()), port)
            }
            None => {
                let (host, port) = text.split_at(text.find(':').unwrap_or(text.len()));
                (Self::parse(host)?, port)
            }
        };
        let port = match port {
            "" | ":" => None,
            port => {
                let digits = port.strip_prefix(':')?;
                if !digits.bytes().all(|byte| byte.is_ascii_digit()) {
                    return None;
                }
                Some(digits.parse().ok()?)
            }
        };
        Some((host, port))
    }

    fn parse(text: &str) -> Option<Self> {
        let text = text.strip_suffix('.').unwrap_or(text);
        let is_name = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte);
        if !(1..=NAME_BYTES_MAX).contains(&text.len()) || !text.bytes().all(is_name) {
            return None;
        }
        Some(text.parse().map_or_else(|_| Self::Name(text.to_ascii_lowercase()), Self::Ip))
    }

    /// Returns `true` for a loopback address or `localhost`.
    pub(super) fn is_loopback(&self) -> bool {
        match self {
            Self::Ip(ip) => ip.to_canonical().is_loopback(),
            Self::Name(name) => name == "localhost",
        }
    }
}

impl fmt::Display for Host {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Ip(IpAddr::V6(ip)) => write!(f, "[{ip}]"),
            Self::Ip(ip) => ip.fmt(f),
            Self::Name(name) => f.write_str(name),
        }
    }
}

/// An error from parsing an origin or a host name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("'{text}' {reason}")]
pub struct InvalidOrigin {
    text: String,
    reason: &'static str,
}

/// A web origin (RFC 6454): scheme, host and port.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Origin {
    pub(super) is_secure: bool,
    pub(super) host: Host,
    pub(super) port: u16,
}

impl Origin {
    /// Returns the origin of the dashboard that the node with this gossip address serves.
    pub(super) fn of_node(address: &str) -> Option<Self> {
        let (scheme, rest) = address.split_once("://")?;
        let authority = rest.split(['/', '#', '?']).next()?;
        Self::new(scheme == "wss", authority)
    }

    fn new(is_secure: bool, authority: &str) -> Option<Self> {
        let (host, port) = Host::parse_with_port(authority)?;
        Some(Self { is_secure, host, port: port.unwrap_or(default_port(is_secure)) })
    }
}

pub(super) fn default_port(is_secure: bool) -> u16 {
    if is_secure { 443 } else { 80 }
}

impl FromStr for Origin {
    type Err = InvalidOrigin;

    fn from_str(text: &str) -> Result<Self, InvalidOrigin> {
        let (scheme, authority) = text.split_once("://").unwrap_or_default();
        let is_secure = scheme.eq_ignore_ascii_case("https");
        let is_web = is_secure || scheme.eq_ignore_ascii_case("http");
        // Accept the trailing slash that a browser's address bar adds.
        let authority = authority.strip_suffix('/').unwrap_or(authority);
        let why =
            "is not a valid origin: expected only a scheme, host and port, such as https://gossip.example";
        let origin = if is_web { Self::new(is_secure, authority) } else { None };
        origin.ok_or_else(|| InvalidOrigin { text: text.to_owned(), reason: why })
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
pub struct HostName(pub(super) Host);

impl FromStr for HostName {
    type Err = InvalidOrigin;

    fn from_str(text: &str) -> Result<Self, InvalidOrigin> {
        let why =
            "is not a valid host name: expected a name without a scheme or port, such as gossip.example";
        Host::parse(text).map(Self).ok_or_else(|| InvalidOrigin { text: text.to_owned(), reason: why })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!("127.0.0.1".parse::<HostName>(), Ok(HostName(Host::Ip(IpAddr::from([127, 0, 0, 1])))));
    }
}
