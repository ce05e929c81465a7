//! The file of a leaf, and its connection to a hub. The rules are in the agent's modules `leaf_hub` and `leaf_uplink`.
//!
//! This module is internal, and not covered by the compatibility promise.

mod file;
mod socket;
mod dial;

pub use dial::{HubConnection, HubDialError, dial_hub};
pub use file::{LeafFile, LeafFileError};
pub(crate) use socket::{LEAF_PATH, REFUSAL, receive_frame, send_frame, socket_config};
