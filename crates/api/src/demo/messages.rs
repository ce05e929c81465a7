//! The messages that replace WebSockets and HTTP for simulated nodes.
//!
//! Each has the ID that the page has chosen for its socket or request.

use serde::{Deserialize, Serialize};

/// The end of every simulated node's host name. RFC 2606 reserves it, so no real node can have it.
pub const DOMAIN: &str = ".demo.invalid";

/// The host to which a visitor connects first.
pub const FIRST_HOST: &str = "n1.demo.invalid";

#[derive(Debug, Serialize, Deserialize)]
pub enum PageMessage {
    /// Opens the socket of an observer.
    Open {
        host: String,
    },
    /// A frame on that socket.
    Text(String),
    Close,
    /// A request for a route below `/api/v1/`.
    Request {
        host: String,
        method: String,
        route: String,
        body: String,
    },
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ServerEvent {
    Opened,
    /// A frame on a socket, or the body of a successful response.
    Text(String),
    /// The socket has closed or the request has failed, for this reason.
    Failed(String),
}
