//! The `User-Agent` of outgoing requests. Web application firewalls reject requests that have none.

use hyper::header::HeaderValue;

pub(crate) const USER_AGENT: HeaderValue =
    HeaderValue::from_static(concat!("rumormill/", env!("CARGO_PKG_VERSION")));
