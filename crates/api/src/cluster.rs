//! HTTP API bodies for service discovery: members with their services, key owners, and DNS status.

use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// Response to `GET owners/{key}`, and an event of `GET watch/owners/{key}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct OwnerList {
    /// Nodes that own the key, in order of preference. The list is shorter than requested if there are not
    /// enough eligible nodes.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    pub owners: Vec<NodeId>,
}

/// Response to `GET dns`: the status of the node's DNS server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DnsView {
    /// Address and port on which the DNS server listens.
    pub listen: String,
    /// Descriptions of the nodes, services and addresses that are omitted because they do not form a valid
    /// DNS name.
    pub left_out: Vec<String>,
}
