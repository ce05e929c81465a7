//! The domains for which the server is authoritative.

use crate::cluster::is_dns_label;
use hickory_proto::rr::Name;
use std::str::FromStr;

/// Maximum length of a domain. It leaves room for a service name and a datacenter.
const DOMAIN_BYTES_MAX: usize = 100;

/// A domain under which the server answers queries, such as `rumormill` or `consul`.
///
/// A domain whose last label is `consul` follows Consul: it returns all instances that are not down. Other domains return
/// the [healthiest instances](crate::cluster::select).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Domain {
    pub(super) apex: Name,
}

/// The error from parsing a [`Domain`].
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error(
    "'{0}' is not a domain; use up to {DOMAIN_BYTES_MAX} letters, digits, '-', '_' and dots, such as consul"
)]
pub struct InvalidDomain(String);

impl Domain {
    pub(super) fn uses_consul_conventions(&self) -> bool {
        self.apex.iter().next_back().is_some_and(|label| label.eq_ignore_ascii_case(b"consul"))
    }

    /// Returns a name in this domain, or `None` if a label is invalid or the name is too long.
    pub(super) fn subdomain(&self, labels: &[&str]) -> Option<Name> {
        absolute_name(labels)?.append_domain(&self.apex).ok()
    }
}

impl Default for Domain {
    fn default() -> Self {
        "rumormill".parse().expect("it is a valid label")
    }
}

impl FromStr for Domain {
    type Err = InvalidDomain;

    fn from_str(text: &str) -> Result<Self, InvalidDomain> {
        match parse_name(text) {
            Some(apex) if text.len() <= DOMAIN_BYTES_MAX => Ok(Self { apex }),
            _ => Err(InvalidDomain(text.to_owned())),
        }
    }
}

/// Parses an absolute name, whose trailing dot is optional.
pub(super) fn parse_name(text: &str) -> Option<Name> {
    let labels: Vec<&str> = text.strip_suffix('.').unwrap_or(text).split('.').collect();
    absolute_name(&labels)
}

fn absolute_name(labels: &[&str]) -> Option<Name> {
    if !labels.iter().all(|label| is_dns_label(label)) {
        return None;
    }
    Name::from_labels(labels.iter().map(|label| label.as_bytes())).ok()
}
