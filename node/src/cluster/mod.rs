//! The catalog of members and service instances, and the selection of the instances that receive requests.

mod selection;
mod updates;

pub use rumormill_agent::services::{address_warning, host};
pub use selection::select;
pub use updates::Updates;

#[cfg(feature = "dns")]
pub(crate) use rumormill_agent::services::is_dns_label;
pub(crate) use selection::{is_eligible_for_traffic, labels, retain_healthiest, usable_instance};
