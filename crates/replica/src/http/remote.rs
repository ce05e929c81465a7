//! The origin of a request's connection. The server attaches it to the request.

use std::net::{IpAddr, SocketAddr};

/// The remote address of a request's connection.
#[derive(Debug, Clone, Copy)]
pub struct RemoteAddr(pub SocketAddr);

/// Marks a request that arrived through the tunnel. Its [`RemoteAddr`] is that of a proxy.
#[derive(Debug, Clone, Copy)]
pub struct Tunnelled {
    /// The client's address according to `X-Forwarded-For`. It is not verified, and used only in the log.
    pub forwarded_for: Option<IpAddr>,
}
