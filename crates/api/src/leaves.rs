//! Leaves: machines that are not members, and mirror some keys from a hub.

use crate::inventory::MachineView;
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// The data that a leaf receives, and the services for which it may report. It is the body of `POST` and `PUT leaves/{name}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LeafGrant {
    /// The prefixes of the registers that the leaf mirrors. There must be 1 to 16.
    pub prefixes: Vec<String>,
    /// The services for which the leaf may run `sync` or `render --staged`, at most 8.
    #[serde(default)]
    pub services: Vec<String>,
}

/// Response to `POST leaves/{name}`.
#[non_exhaustive]
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NewLeaf {
    /// Distinguishes the leaf from earlier ones with the same name.
    pub id: String,
    /// The leaf's secret key. No request returns it again.
    pub key: String,
}

impl core::fmt::Debug for NewLeaf {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.debug_struct("NewLeaf").field("id", &self.id).finish_non_exhaustive()
    }
}

/// Response to `GET leaves`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LeafList {
    /// One page of the leaves.
    pub leaves: Vec<LeafView>,
    /// The value of `after` for the next page. Null on the last one.
    pub next: Option<String>,
}

/// A leaf that hubs admit.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LeafView {
    /// Name of the leaf.
    pub name: String,
    /// Distinguishes the leaf from earlier ones with the same name.
    pub id: String,
    /// The leaf's permissions.
    pub grant: LeafGrant,
    /// The hub to which the leaf is connected. Null if it is offline.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub hub: Option<NodeId>,
    /// When its connection or its reports last changed, in microseconds since the Unix epoch. Null if it has never connected.
    pub changed_us: Option<u64>,
    /// Its directories and files, each with its key.
    pub machines: Vec<(String, MachineView)>,
}

/// Response to `DELETE leaves/{name}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LeafRemoval {
    /// The hubs that have not confirmed the removal. They may serve the leaf until it reaches them.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    pub unconfirmed_hubs: Vec<NodeId>,
}

/// The grants and the removals of leaves, as a backup contains them. It is the response to `GET leaf-records`, and the body of
/// `POST leaf-records`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct LeafRecords {
    /// One page of the records.
    pub records: Vec<LeafRecord>,
    /// In a response, the value of `after` for the next page. Null on the last one.
    pub next: Option<String>,
    /// In a request, whether to return the result without changing anything.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub dry_run: bool,
}

/// The grant or the removal of one leaf. It contains no secret.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct LeafRecord {
    /// The name and the ID of the leaf, separated by a colon.
    pub leaf: String,
    /// Null if the leaf has been removed.
    pub grant: Option<LeafGrant>,
}

/// Response to `POST leaf-records`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RestoredLeaves {
    /// The names of the leaves that hubs admit because of the request.
    pub admitted: Vec<String>,
}

/// The state of a node that is a leaf.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct UplinkView {
    /// The hub to which the leaf is connected. Null if there is none.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub hub: Option<NodeId>,
    /// The permissions with which the leaf has last copied its keys. Null before the first copy.
    pub grant: Option<LeafGrant>,
    /// Why the latest connection has failed or ended. Null while the leaf is connected.
    pub error: Option<String>,
    /// The number of keys for which the leaf keeps a write that its hub has not seen.
    pub keys_ahead: u64,
}
