//! The bodies of the HTTP API that tell where to send work: members with their services, and the owners of a key.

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
