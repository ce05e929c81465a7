//! Connection policy: addresses, credentials, reconnect backoff, failover and error descriptions. The
//! submodules use no browser APIs, except for `credentials`, which stores the tokens.

pub mod connection;
pub mod credentials;
pub mod failover;
pub mod failure;
pub mod hints;
pub mod recents;
pub mod token;

use crate::address::{AddressError, NodeAddress, PageOrigin};

/// Parses a node address that the user typed or a node advertised, applying the restrictions of this
/// page's origin.
pub(super) fn parse_address(text: &str) -> Result<NodeAddress, AddressError> {
    let origin = if crate::browser::page::is_secure() { PageOrigin::Secure } else { PageOrigin::Plain };
    NodeAddress::parse(text, origin)
}
