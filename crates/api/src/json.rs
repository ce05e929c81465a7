//! JSON values that stay unparsed, and fields for which `null` is a value.

use serde::{Deserialize, Deserializer};
use serde_json::value::{RawValue, to_raw_value};

/// Any JSON value, stored as unparsed text.
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema), schema(value_type = Object))]
#[serde(transparent)]
pub struct Json(pub Box<RawValue>);

impl PartialEq for Json {
    fn eq(&self, other: &Self) -> bool {
        self.0.get() == other.0.get()
    }
}

impl Eq for Json {}

impl From<serde_json::Value> for Json {
    fn from(value: serde_json::Value) -> Self {
        Self(to_raw_value(&value).expect("a JSON value is serializable"))
    }
}

/// Deserializes a present field as `Some` even if it is `null`, which is a valid value.
pub(crate) fn deserialize_present<'de, V: Deserialize<'de>, D: Deserializer<'de>>(
    field: D,
) -> Result<Option<V>, D::Error> {
    V::deserialize(field).map(Some)
}
