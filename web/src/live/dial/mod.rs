//! Connection policy: addresses, reconnect backoff, failover, access tokens and error descriptions. The
//! submodules use no browser APIs, except for `pass`, which stores the tokens.

pub mod address;
pub mod connection;
pub mod fallback;
pub mod pass;
pub mod recents;
pub mod trouble;

use address::{AddressError, NodeAddress, PageOrigin};

/// Parses a node address that the user typed or a node advertised, applying the restrictions of this
/// page's origin.
pub(super) fn read(text: &str) -> Result<NodeAddress, AddressError> {
    let origin = if crate::browser::page::is_secure() { PageOrigin::Secure } else { PageOrigin::Plain };
    NodeAddress::parse(text, origin)
}
