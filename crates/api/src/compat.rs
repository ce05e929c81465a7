//! The service types of version 0.1, which describe an instance without its ID and its later fields.
//!
//! Nodes and the dashboard use the types in `instances`, and convert them only for callers of the 0.1 API.

use crate::http::MemberView;
use crate::instances::{Catalog, InstanceView};
use rumormill_core::{Health, NodeId, Tags};
use serde::{Deserialize, Serialize};

/// A service of a member as seen by this node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ServiceView {
    /// The member that publishes the service.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub node: NodeId,
    /// Name of the service.
    pub name: String,
    /// `up`, `degraded` or `down`, as published by the member. A service is also `down` if its member is
    /// down.
    #[cfg_attr(feature = "openapi", schema(schema_with = crate::instances::schema::health))]
    pub health: Health,
    /// Explanation of the health status. Empty if none was given.
    pub reason: String,
    /// Host of the service, which defaults to the host of its member. Null if neither has an address.
    pub address: Option<String>,
    /// Port of the service. Null if none was given.
    pub port: Option<u16>,
    /// Tags of the service.
    pub tags: Tags,
    /// Time for which the health status stays valid unless it is published again, in milliseconds. Null if it
    /// does not expire.
    pub ttl_ms: Option<u64>,
}

/// Response to `GET services`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ServiceList {
    /// The services of all members, sorted by node and service name.
    pub services: Vec<ServiceView>,
}

/// Request body of `POST services`, which publishes a service of this node or updates its health.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct ServiceBody {
    /// Name of the service: 1 to 64 letters, digits, `-`, `_`, `.` or `/`.
    pub name: String,
    /// `up` (the default), `degraded` or `down`.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(schema_with = crate::instances::schema::health))]
    pub health: Health,
    /// Explanation of the health status, at most 256 bytes.
    #[serde(default)]
    pub reason: String,
    /// Host of the service. Defaults to the host of the node.
    #[serde(default)]
    pub address: Option<String>,
    /// Port of the service.
    #[serde(default)]
    pub port: Option<u16>,
    /// Tags of the service, for example `{"version": "2"}`.
    #[serde(default)]
    pub tags: Tags,
    /// TTL of the health status in milliseconds, at most 30 days. The service is marked as down unless it is
    /// published again within this time.
    #[serde(default)]
    pub ttl_ms: Option<u64>,
}

/// An event of `GET watch/cluster`: a snapshot of all members and services.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ClusterView {
    /// All known members, sorted by name.
    pub members: Vec<MemberView>,
    /// All known services, sorted by node and service name.
    pub services: Vec<ServiceView>,
}

impl From<InstanceView> for ServiceView {
    fn from(
        InstanceView { node, name, health, reason, address, port, tags, ttl_ms, .. }: InstanceView,
    ) -> Self {
        Self { node, name, health, reason, address, port, tags, ttl_ms }
    }
}

impl From<ClusterView> for Catalog {
    fn from(ClusterView { members, services }: ClusterView) -> Self {
        Self::new(members, services.into_iter().map(Into::into).collect())
    }
}

impl From<Catalog> for ClusterView {
    fn from(Catalog { members, instances, .. }: Catalog) -> Self {
        Self { members, services: instances.into_iter().map(Into::into).collect() }
    }
}
