//! How the page comes to a node and stays with one: addresses, waits, passes, troubles. Pure but for what a pass stores.

pub mod address;
pub mod connection;
pub mod fallback;
pub mod pass;
pub mod recents;
pub mod trouble;

use address::{AddressError, NodeAddress, PageOrigin};

/// An address as a person or a node wrote it, for this page.
pub(super) fn read(text: &str) -> Result<NodeAddress, AddressError> {
    let origin = if crate::browser::page::is_secure() { PageOrigin::Secure } else { PageOrigin::Plain };
    NodeAddress::parse(text, origin)
}
