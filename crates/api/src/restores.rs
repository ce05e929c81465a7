//! The requests with which `rumormill restore` announces itself, and writes what ordinary writes cannot.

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
