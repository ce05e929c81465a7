//! This node's service instances and their checks.
//!
//! The registry passes each instance with its combined health to the engine, so peers need not understand checks. It is
//! saved outside the store.

pub mod network_checks;
pub mod shards;
mod host;
mod response;
mod check;
mod entry;
mod table;
mod limits;
mod registry;
pub(crate) mod evidence;
mod snapshot;
mod saved;
#[cfg(test)]
mod tests;

pub use check::{
    CHECK_PREFIX, CheckDefinition, CheckKind, INTERVAL_MS_MIN, MAINTENANCE_PREFIX, NODE_MAINTENANCE_CHECK,
    NetworkCheck, RegistrationApi, SERF_CHECK,
};
pub use host::{address_warning, host, is_dns_label};
pub use limits::network_checks_max;
pub use registry::{MonitorOwner, Registration, ServiceRegistry};
pub use response::{InstanceError, PublishError, Registered};
pub use saved::{RegistryFileUpdate, SavedInstances};
pub use table::CheckJob;
