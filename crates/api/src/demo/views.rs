//! The responses from which the dashboard builds the controls of the demo.

use serde::{Deserialize, Serialize};

/// The tag of a member that has the routes `GET demo`, `GET demo/stage` and `POST demo/{action}`.
pub const TAG: &str = "rumormill-demo";

/// Response to `GET demo`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemoView {
    pub actions: Vec<ActionView>,
    /// The command that undoes the latest change of the shop's configuration.
    pub undo_command: String,
    /// `None` if the node is simulated.
    pub endpoints: Option<Endpoints>,
}

/// The additional ports of a native node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Endpoints {
    /// Base URL of the Consul-compatible API.
    pub consul_url: String,
    /// Port of the DNS server on 127.0.0.1.
    pub dns_port: u16,
}

/// One button of the demo.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ActionView {
    /// The last segment of the action's route.
    pub id: String,
    /// The command that has the same effect.
    pub command: Option<String>,
}
