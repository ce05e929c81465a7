//! The product name and version, sent as `User-Agent` in requests and as `Server` in responses.
//!
//! Web application firewalls reject requests that have no `User-Agent`.

use hyper::header::HeaderValue;

pub const USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("rumormill/", env!("CARGO_PKG_VERSION")));

/// Returns the version in a peer's `User-Agent` or `Server` header, unless another product has sent that.
pub(crate) fn peer_version(header: Option<&HeaderValue>) -> Option<String> {
    Some(header?.to_str().ok()?.strip_prefix("rumormill/")?.to_owned())
}
