//! The product name and version, sent as `User-Agent` in requests and as `Server` in responses.
//!
//! Web application firewalls reject requests that have no `User-Agent`.

use hyper::header::HeaderValue;

pub(crate) const USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("rumormill/", env!("CARGO_PKG_VERSION")));
