//! The bodies of the HTTP API that tell where to send work: members with their services, the owners of a key, and names.

use crate::http::{MemberView, ServiceView};
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// One event of `GET watch/cluster`: all members and services at one moment.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClusterView {
    /// The members, by name.
    pub members: Vec<MemberView>,
    /// The services, by node and name.
    pub services: Vec<ServiceView>,
}

/// `GET owners/{key}`, and one event of `GET watch/owners/{key}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct OwnerList {
    /// The nodes, first choice first. Fewer than were asked for if there are no more.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    pub owners: Vec<NodeId>,
}

/// `GET dns`: the asked node's name server.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DnsView {
    /// Its address and port.
    pub listen: String,
    /// Nodes, services and addresses that make no valid name, in words.
    pub left_out: Vec<String>,
}
