//! The errors of a client.

use hyper::StatusCode;
use rumormill_api::Problem;

/// An error from a request to a node.
#[non_exhaustive]
#[derive(Debug, thiserror::Error)]
pub enum ClientError {
    /// The URL is not a valid node URL.
    #[error("invalid node URL '{url}': {why}; use the form http://127.0.0.1:7700")]
    Url {
        /// The rejected URL.
        url: String,
        /// The reason that it is invalid.
        why: &'static str,
    },
    /// The token is empty or contains characters that are not allowed.
    #[error("the token is empty or contains characters other than letters, digits and -._~+/=")]
    Token,
    /// The token would be sent to another machine in plaintext.
    #[error(
        "refusing to send a token to {url} in plain text; on the node's machine, connect to 127.0.0.1, which needs the node \
         to listen there or on 0.0.0.0; from elsewhere, use an https:// URL, a tunnel or the cluster key"
    )]
    Exposed {
        /// The node's URL.
        url: String,
    },
    /// The connection failed or timed out.
    #[error("cannot reach {url}: {why}")]
    Unreachable {
        /// The node's URL.
        url: String,
        /// The cause of the failure.
        why: String,
    },
    /// The server is not a Rumormill node, or has an incompatible version.
    #[error("{url} is not a Rumormill node, or has an incompatible version: {why}")]
    UnexpectedResponse {
        /// The server's URL.
        url: String,
        /// A description of the unexpected response.
        why: String,
    },
    /// The server did not prove that it has a cluster key. The request was not sent.
    #[error("{url} {why}")]
    Untrusted {
        /// The server's URL.
        url: String,
        /// The cause and a suggested fix.
        why: &'static str,
    },
    /// The node rejected the request with this problem description.
    #[error("{}", .0.detail)]
    Refused(Box<Problem>),
    /// A certificate, a proxy or the node's tunnel prevents the connection. The request was not sent.
    #[non_exhaustive]
    #[error("cannot connect to {url}: {why}")]
    Route {
        /// The node's URL.
        url: String,
        /// The cause and a suggested fix.
        why: String,
    },
}

impl ClientError {
    /// Returns the HTTP status if the node rejected the request.
    pub fn status(&self) -> Option<StatusCode> {
        match self {
            Self::Refused(problem) => StatusCode::from_u16(problem.status).ok(),
            _ => None,
        }
    }
}
