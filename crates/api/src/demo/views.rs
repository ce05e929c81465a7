//! The responses from which the dashboard builds the controls of the demo.

use serde::{Deserialize, Serialize};

/// The tag of a member that belongs to a demo. Its value names a [`DemoKind`].
pub const TAG: &str = "rumormill-demo";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DemoKind {
    /// The shop, on native or simulated nodes.
    Shop,
    /// Nodes without a shop, in one process.
    InProcess,
    /// Ordinary nodes in processes of their own. They lack the routes `GET demo` and `POST demo/{action}`.
    Processes,
}

impl DemoKind {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Shop => "shop",
            Self::InProcess => "in-process",
            Self::Processes => "processes",
        }
    }

    pub fn parse(name: &str) -> Option<Self> {
        [Self::Shop, Self::InProcess, Self::Processes].into_iter().find(|kind| kind.as_str() == name)
    }
}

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
