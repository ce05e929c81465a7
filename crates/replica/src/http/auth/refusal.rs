//! The reasons for rejecting the origin or the credentials of a request, and their responses.

use super::origin::Origin;
use crate::http::problem::problem;
use crate::trust::BadToken;
use hyper::http::StatusCode;
use rumormill_api::Problem;
use std::fmt;

/// The reason that a request was rejected.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Refusal {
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
    /// The request carries a token, whose limits a node without a cluster key cannot enforce.
    UnenforceableToken,
    /// The login code is unknown, expired or already used.
    Code,
    /// The login code is valid, but only `/observe` redeems it.
    UnredeemedCode,
    /// A proxy forwarded the request, and the node has no key to authenticate it with.
    Forwarded,
    /// The cluster has a key, so remote clients must use TLS.
    Plain,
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
            Self::Keyless => f.write_str("this node runs without a cluster key; restart it without --insecure"),
            Self::UnenforceableToken => f.write_str(
                "this node runs without a cluster key, so it cannot enforce a token; restart it without --insecure, or send \
                 no token",
            ),
            Self::Forwarded => f.write_str(
                "a proxy forwarded this request, but a node without a cluster key serves only its own \
                 machine; restart it without --insecure, or add the proxy's name to its setting `hosts`",
            ),
            Self::Plain => f.write_str(
                "this node has a cluster key, so plain HTTP is allowed only through a loopback address, and for /healthz and \
                 /readyz; on the node's machine, connect to 127.0.0.1, which needs the node to listen there or on 0.0.0.0; \
                 from elsewhere, use the cluster key (--key-file) or a tunnel; if a proxy terminates TLS, add its name to \
                 the node's setting `hosts`",
            ),
        }
    }
}

impl Refusal {
    /// Returns `true` if the request was rejected for its credentials rather than its origin.
    pub fn is_credential_error(&self) -> bool {
        matches!(
            self,
            Self::Key
                | Self::Token(_)
                | Self::UnenforceableToken
                | Self::Code
                | Self::UnredeemedCode
                | Self::Plain
        )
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

impl From<Refusal> for Box<Problem> {
    fn from(refusal: Refusal) -> Self {
        let (status, kind, title) = match refusal {
            Refusal::Host => (StatusCode::BAD_REQUEST, "bad-host", "Invalid Host header"),
            Refusal::Name(_) => (StatusCode::FORBIDDEN, "unknown-host", "Unknown host name"),
            Refusal::Token(_) | Refusal::Code | Refusal::UnredeemedCode => {
                (StatusCode::UNAUTHORIZED, "no-token", "Authentication required")
            }
            Refusal::Keyless | Refusal::UnenforceableToken => {
                (StatusCode::UNAUTHORIZED, "keyless", "Node has no cluster key")
            }
            Refusal::Key | Refusal::Forwarded | Refusal::Plain => {
                (StatusCode::FORBIDDEN, "no-key", "Cluster key required")
            }
            _ => (StatusCode::FORBIDDEN, "cross-origin", "Cross-origin request rejected"),
        };
        let mut problem = problem(status, kind, title, refusal.to_string());
        problem.reason = refusal.reason().map(Into::into);
        problem
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rejection_names_the_setting_to_change() {
        let verdict = |refusal: Refusal| Box::<Problem>::from(refusal).detail;
        let origin = verdict(Refusal::Origin("https://a.example".parse().expect("an origin")));
        assert!(origin.contains("add 'https://a.example' to its setting `origins`"), "{origin}");
        let name = verdict(Refusal::Name("a.example".to_owned()));
        assert!(name.contains("add 'a.example' to its setting `hosts`"), "{name}");
    }
}
