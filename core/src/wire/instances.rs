//! The extension that replicates [instance lists](crate::membership::instance_list).

use crate::base::record::{self, Record};
use crate::id::{Generation, NodeId};
use crate::membership::instance_list::{InstancePatch, PATCH_BYTES_MAX};
use crate::membership::list::MEMBERS_MAX;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize};

/// Patches to instance lists, and requests for them. Its presence shows that the sender supports lists.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct InstanceSync {
    /// Patches that are being broadcast or were requested.
    #[serde(deserialize_with = "read_patches")]
    pub(crate) patches: Vec<Record<InstancePatch>>,
    /// Requests for the changes after these versions. Version 0 requests the whole list.
    #[serde(deserialize_with = "record::bounded::<MEMBERS_MAX, _, _>")]
    pub(crate) requests: Vec<InstanceListVersion>,
    /// Whether the sender needs a response to learn that the receiver supports lists.
    #[serde(rename = "asks")]
    pub(crate) queries_list_support: bool,
    /// The metadata versions of the active members that have instances. Sent directly after the handshake to a
    /// node that is not synced, which must reach them before it is ready.
    #[serde(rename = "targets", deserialize_with = "record::bounded::<MEMBERS_MAX, _, _>")]
    pub(crate) first_sync_targets: Vec<InstanceListVersion>,
}

/// A version of a member's metadata and instances.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct InstanceListVersion {
    pub(crate) node: NodeId,
    pub(crate) generation: Generation,
    pub(crate) version: u64,
}

/// Deserializes patches. A sender stops adding patches far below the size of the largest one, so twice that
/// size is enough.
fn read_patches<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<Record<InstancePatch>>, D::Error> {
    record::deserialize_weighted_list(d, 2 * PATCH_BYTES_MAX, |Record(patch): &Record<InstancePatch>| {
        patch.size_bytes()
    })
}
