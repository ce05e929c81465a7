//! HTTP's Basic authentication.

use data_encoding::BASE64;
use percent_encoding::percent_decode_str;

/// Converts the percent-encoded `USER:PASSWORD` in a URL's authority to a header value (RFC 7617).
pub fn basic_authorization(authority: &str) -> Option<String> {
    let (credentials, _) = authority.rsplit_once('@')?;
    let mut decoded: Vec<u8> = percent_decode_str(credentials).collect();
    if !credentials.contains(':') {
        decoded.push(b':');
    }
    Some(format!("Basic {}", BASE64.encode(&decoded)))
}
