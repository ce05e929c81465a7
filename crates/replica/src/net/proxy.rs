//! Forward proxies, which open a connection with `CONNECT` (RFC 9110, section 9.3.6) and resolve its host name.

use super::address::is_loopback;
use super::user_agent::USER_AGENT;
use crate::trust::Stream;
use bytes::Bytes;
use http_body_util::Full;
use hyper::client::conn::http1;
use hyper::header::{self, HeaderValue};
use hyper::{Request, StatusCode, Uri};
use hyper_util::rt::TokioIo;
use ipnet::IpNet;
use rumormill_api::access::basic_authorization;
use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

/// An HTTP proxy, parsed from `http://[USER:PASSWORD@]HOST:PORT`. It is displayed without its credentials.
#[derive(Debug, Clone)]
pub struct Proxy {
    pub(super) host: String,
    pub(super) port: u16,
    authorization: Option<HeaderValue>,
}

/// The error for an invalid proxy URL. It does not repeat the URL, which may contain a password.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid or unsupported proxy URL; use the form http://USER:PASSWORD@HOST:PORT, and percent-encode special characters in the credentials"
)]
pub struct InvalidProxy;

#[derive(Debug, thiserror::Error)]
pub enum ProxyError {
    #[error("is unreachable: {0}")]
    Unreachable(std::io::Error),
    #[error("requires authentication (HTTP 407); add USER:PASSWORD@ to its URL")]
    MissingCredentials,
    #[error("rejected the user name or password (HTTP {})", .0.as_u16())]
    WrongCredentials(StatusCode),
    #[error("refused the connection (HTTP {0}); check that it allows and can reach this host and port")]
    Refused(StatusCode),
    #[error("sent no valid response ({0})")]
    Protocol(#[from] hyper::Error),
}

impl FromStr for Proxy {
    type Err = InvalidProxy;

    fn from_str(url: &str) -> Result<Self, InvalidProxy> {
        // The user of a Windows domain is written as `CORP\user`.
        let url = url.trim().replace('\\', "%5C");
        // An unescaped slash would turn a part of the password into the host.
        let parsed: Uri = url.parse().map_err(|_| InvalidProxy)?;
        if !matches!(parsed.path(), "" | "/") || url.contains(['?', '#']) {
            return Err(InvalidProxy);
        }
        if !matches!(parsed.scheme_str(), None | Some("http")) {
            return Err(InvalidProxy);
        }
        let authority = parsed.authority().ok_or(InvalidProxy)?;
        let address = authority.as_str().split_once('@').map_or(authority.as_str(), |(_, address)| address);
        let authorization = basic_authorization(authority.as_str()).map(sensitive_header);
        if address.contains('@') || authority.host().is_empty() {
            return Err(InvalidProxy);
        }
        let has_port = address != authority.host();
        let port = if has_port { authority.port_u16().ok_or(InvalidProxy)? } else { 80 };
        Ok(Self { host: authority.host().to_owned(), port, authorization })
    }
}

fn sensitive_header(text: String) -> HeaderValue {
    let mut value = HeaderValue::try_from(text).expect("Base64 is valid in a header");
    value.set_sensitive(true);
    value
}

impl fmt::Display for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "http://{}:{}", self.host, self.port)
    }
}

impl Proxy {
    /// Returns the proxy in `HTTPS_PROXY`, which never applies to a loopback host.
    pub(super) fn from_environment(host: &str) -> Result<Option<Self>, InvalidProxy> {
        if is_loopback(host) {
            return Ok(None);
        }
        read_variable("HTTPS_PROXY").map(|url| url.parse()).transpose()
    }

    /// Turns a connection to this proxy into one to `authority`.
    pub(super) async fn connect(&self, stream: Stream, authority: &str) -> Result<Stream, ProxyError> {
        let mut request = Request::connect(authority)
            .header(header::HOST, authority)
            .header(header::USER_AGENT, USER_AGENT);
        if let Some(authorization) = &self.authorization {
            request = request.header(header::PROXY_AUTHORIZATION, authorization);
        }
        let request = request.body(Full::<Bytes>::default()).expect("the authority is from a valid URL");
        let (mut sender, connection) = http1::handshake(TokioIo::new(stream)).await?;
        // Connection errors are reported through the response.
        tokio::spawn(async move { connection.with_upgrades().await.ok() });
        let response = sender.send_request(request).await?;
        match response.status() {
            status if status.is_success() => Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await?))),
            StatusCode::PROXY_AUTHENTICATION_REQUIRED if self.authorization.is_none() => {
                Err(ProxyError::MissingCredentials)
            }
            // tinyproxy responds to a wrong password with 401.
            status @ (StatusCode::PROXY_AUTHENTICATION_REQUIRED | StatusCode::UNAUTHORIZED) => {
                Err(ProxyError::WrongCredentials(status))
            }
            status => Err(ProxyError::Refused(status)),
        }
    }
}

/// Returns `true` if `NO_PROXY` contains the host.
pub(super) fn is_exempt(host: &str, port: u16) -> bool {
    read_variable("NO_PROXY").is_some_and(|list| is_listed(host, port, &list))
}

fn is_listed(host: &str, port: u16, list: &str) -> bool {
    let host = host.to_lowercase();
    let port_suffix = format!(":{port}");
    list.to_lowercase().split(',').map(str::trim).any(|entry| {
        let pattern = entry.strip_suffix(&port_suffix).unwrap_or(entry);
        pattern == "*" || matches_host(pattern, &host)
    })
}

/// Matches an address against an address or network, and a name against a domain and its subdomains.
fn matches_host(pattern: &str, host: &str) -> bool {
    let parse_address = |text: &str| text.trim_matches(['[', ']']).parse::<IpAddr>().ok();
    if let Some(address) = parse_address(host) {
        let is_in_network = pattern.parse::<IpNet>().is_ok_and(|network| network.contains(&address));
        return is_in_network || parse_address(pattern) == Some(address);
    }
    let domain = pattern.trim_start_matches(['*', '.']);
    !domain.is_empty() && (host == domain || host.ends_with(&format!(".{domain}")))
}

/// Reads an environment variable in upper or lower case.
fn read_variable(name: &str) -> Option<String> {
    let values = [std::env::var(name), std::env::var(name.to_lowercase())];
    values.into_iter().flatten().find(|value| !value.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_decoded_and_never_displayed() {
        let proxy: Proxy = "http://user:p%40ss@proxy.test:3128/".parse().unwrap();
        assert_eq!(proxy.to_string(), "http://proxy.test:3128");
        assert!(!format!("{proxy:?}").contains("Basic"));
        assert_eq!(proxy.authorization.unwrap(), "Basic dXNlcjpwQHNz");
    }

    #[test]
    fn user_of_a_windows_domain_needs_no_escape() {
        let proxy: Proxy = r"http://CORP\user:pass@proxy.test:3128".parse().unwrap();
        assert_eq!(proxy.authorization.unwrap(), "Basic Q09SUFx1c2VyOnBhc3M=");
    }

    #[test]
    fn unsupported_and_ambiguous_urls_are_rejected() {
        for url in [
            "",
            "socks5://proxy:1",
            "https://proxy",
            "http://proxy:x",
            "http://u:1/2@proxy",
            "http://u:p@ss@proxy",
        ] {
            assert!(url.parse::<Proxy>().is_err(), "{url}");
        }
    }

    #[test]
    fn exemptions_match_domains_and_networks() {
        let list = "corp.test, 10.0.0.0/8";
        assert!(is_listed("hub.corp.test", 443, list));
        assert!(is_listed("10.1.2.3", 443, list));
        assert!(!is_listed("notcorp.test", 443, list));
        assert!(is_listed("192.0.2.1", 443, "*"));
        assert!(is_listed("[2001:db8::1]", 443, "2001:db8::1"));
        assert!(!is_listed("192.0.2.1", 443, "2.1,"));
        assert!(is_listed("hub.corp.test", 443, "*.corp.test:443"));
        assert!(!is_listed("hub.corp.test", 443, "corp.test:8443"));
    }
}
