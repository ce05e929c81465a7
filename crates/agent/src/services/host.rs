//! Validates the addresses of service instances.

use std::net::IpAddr;

/// Maximum length of a host name in bytes, without the trailing dot (RFC 1035, section 2.3.4).
const HOST_BYTES_MAX: usize = 253;

/// Maximum length of a DNS label in bytes (RFC 1035, section 2.3.4).
const LABEL_BYTES_MAX: usize = 63;

/// Returns a warning, with the remedy, if clients may be unable to find a service at this address.
pub fn address_warning(address: &str) -> Option<String> {
    match host(address) {
        Some(host) if host.parse::<IpAddr>().is_ok() => None,
        Some(_) => Some(format!(
            "the address '{address}' is a host name, so DNS returns only an alias (CNAME) for the service, which \
             most programs cannot follow; use an IP address, or look up the SRV record `_NAME._tcp`"
        )),
        None => Some(format!(
            "the address '{address}' is not a valid host, so DNS and templates omit the instance; use an IP \
             address without a port"
        )),
    }
}

/// Returns `text` if it is a valid host name, or the IP address without brackets if it is one. Returns `None`
/// otherwise, which is possible because a service's address is free-form.
pub fn host(text: &str) -> Option<&str> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    if bare.parse::<IpAddr>().is_ok() {
        return Some(bare);
    }
    let name = text.strip_suffix('.').unwrap_or(text);
    // A name of only digits and dots is a port or a mistyped IP address.
    let is_numeric = name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    if is_numeric || name.len() > HOST_BYTES_MAX {
        return None;
    }
    name.split('.').all(is_dns_label).then_some(text)
}

/// Returns `true` if `text` is a valid DNS label.
pub fn is_dns_label(text: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}
