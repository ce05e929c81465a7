//! The part of a node that makes it a [leaf](crate::fleet::leaf_hub).
//!
//! The node's engine has no peers. The *uplink* keeps one connection to a hub, copies the granted registers into the local
//! store, and sends the reports of the local consumers. All other features of the node then work unchanged.

mod mirror;
mod chunks;
mod redial;
mod heartbeat;
mod connection;
mod reports;
mod state;

pub(crate) use heartbeat::Heartbeat;
pub use redial::Redial;
pub(crate) use state::Uplink;
pub use state::{ConnectionId, UplinkInput, UplinkOutput};
