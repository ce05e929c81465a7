//! The requests with which `rumormill restore` announces itself, and writes what ordinary writes cannot.

use crate::Problem;
use crate::json::Json;
use rumormill_core::Kind;
use serde::{Deserialize, Serialize};

/// The header with which `PUT keys/{key}` keeps the order of a value's fields, and the digits of its integers. Its value is
/// `true`.
pub const AS_WRITTEN_HEADER: &str = "rumormill-as-written";

/// The response of `POST restores`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreStart {
    /// Whether this request has begun an epoch, so that the cluster now holds back nodes with older data.
    pub began_epoch: bool,
}

/// Request body of `POST restores/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct AppendBody {
    /// `set`, `multi-value` or `counter`.
    #[cfg_attr(feature = "openapi", schema(value_type = String))]
    pub kind: Kind,
    /// At most 250 elements or values, or the sum of a counter.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>))]
    pub values: Vec<Json>,
    /// The number of values that a multi-value register must have. Otherwise the request changes nothing.
    #[serde(default)]
    pub offset: usize,
}

impl AppendBody {
    /// Creates a body.
    pub fn new(kind: Kind, values: Vec<Json>, offset: usize) -> Self {
        Self { kind, values, offset }
    }
}

/// Maximum number of registers in a [`RegisterBatch`].
pub const BATCH_REGISTERS_MAX: usize = 500;

/// Request body of `PUT restores`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RegisterBatch {
    /// At most 500 writes.
    pub registers: Vec<RestoredRegister>,
}

/// A conditional write of a register.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RestoredRegister {
    /// Key of the register.
    pub key: String,
    /// The new value, whose fields keep their order.
    #[cfg_attr(feature = "openapi", schema(value_type = Value))]
    pub value: Json,
    /// TTL in milliseconds. Without it the value does not expire.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ttl_ms: Option<u64>,
    /// True if `value` lists raw bytes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub binary: bool,
    /// The version that the key must have. Without it, the key must not exist.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
}

impl RestoredRegister {
    /// Creates the write of a new key without a TTL.
    pub fn new(key: String, value: Json) -> Self {
        Self { key, value, ttl_ms: None, binary: false, version: None }
    }
}

/// The response of `PUT restores`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct BatchResults {
    /// For each write, null if it has succeeded, or else the error that `PUT keys/{key}` would return.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<Value>))]
    pub errors: Vec<Option<Box<Problem>>>,
}

/// One of the IDs of a cluster. Two lists of IDs name the same cluster if they have one in common.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct ClusterId(pub u32);

/// The response of `GET lineage`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Lineage {
    /// The IDs of this cluster. Empty until it has data or a second member.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<u32>))]
    pub own: Vec<ClusterId>,
    /// The IDs of the other clusters from whose backups this one was restored.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<u32>))]
    pub restored_from: Vec<ClusterId>,
}

impl Lineage {
    /// Returns `true` if `cluster` is this one, or one from which it was restored.
    pub fn continues(&self, cluster: &[ClusterId]) -> bool {
        cluster.iter().any(|id| self.own.contains(id) || self.restored_from.contains(id))
    }
}

/// Request body of `POST lineage`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RestoreSource {
    /// The IDs on the first line of the backup. For a backup of some prefixes, `restore` sends IDs that it derives from those.
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<u32>))]
    pub cluster: Vec<ClusterId>,
}
