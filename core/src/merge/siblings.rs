//! Converts between a type and the concurrent values of a register.
//!
//! The native node also uses these functions. They are not covered by the compatibility promise.

use super::error::MergeError;
use super::fields::find_dropped_field;
use super::function::Merge;
use super::unchanged::is_unchanged;
use crate::store::Value;
use alloc::boxed::Box;
use alloc::string::ToString;
use serde::de::DeserializeOwned;
use serde_json::value::{RawValue, to_raw_value};

/// How to treat the fields of a stored value that the type lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnknownFields {
    /// Fail, because the result will replace the stored value.
    Refuse,
    /// Omit them from the result.
    Discard,
}

/// Returns the merge of the stored values, for a read.
pub fn merge_all<T: Merge>(stored: &[Box<RawValue>]) -> Result<T, MergeError> {
    let mut merged = T::default();
    for sibling in stored {
        merged.merge(decode(sibling)?);
    }
    Ok(merged)
}

/// Applies `change` to the merge of the stored values. Returns its result, and the value that must replace them, if any.
///
/// Concurrent values alone cause no write. Nodes that update after each change would otherwise keep each other busy.
pub fn apply_update<T: Merge, R>(
    stored: &[Box<RawValue>],
    unknown_fields: UnknownFields,
    change: impl FnOnce(&mut T) -> R,
) -> Result<(R, Option<T>), MergeError> {
    let mut value = T::default();
    let mut has_dropped_field = false;
    for sibling in stored {
        has_dropped_field |= merge_for_update(&mut value, sibling, unknown_fields)?;
    }
    if stored.is_empty() || has_dropped_field {
        return Ok((change(&mut value), Some(value)));
    }
    let before = to_raw_value(&value).map_err(encode_error)?;
    let result = change(&mut value);
    let after = to_raw_value(&value).map_err(encode_error)?;
    if is_unchanged::<T>(&before, &after) { Ok((result, None)) } else { Ok((result, Some(value))) }
}

/// Merges a stored value into one that will replace it. Returns `true` if that drops a field.
pub fn merge_for_update<T: Merge>(
    merged: &mut T,
    stored: &RawValue,
    unknown_fields: UnknownFields,
) -> Result<bool, MergeError> {
    let value: T = decode(stored)?;
    // Unlike `to_value`, the text form accepts 128-bit integers.
    let kept = serde_json::to_string(&value).map_err(encode_error)?;
    let kept = serde_json::from_str(&kept).map_err(encode_error)?;
    match find_dropped_field(&decode(stored)?, &kept) {
        Some(path) if unknown_fields == UnknownFields::Refuse => Err(MergeError::UnknownField(path)),
        dropped => {
            merged.merge(value);
            Ok(dropped.is_some())
        }
    }
}

/// Encodes a value for the store.
pub fn encode<T: Merge>(value: &T) -> Result<Value, MergeError> {
    let json = to_raw_value(value).map_err(encode_error)?;
    let encoded = Value::raw_as_written(&json)?;
    // Some values do not survive JSON, such as NaN. Once stored, one would make every later read and update fail.
    serde_json::from_str::<T>(encoded.to_raw().get()).map_err(encode_error)?;
    Ok(encoded)
}

fn decode<T: DeserializeOwned>(stored: &RawValue) -> Result<T, MergeError> {
    serde_json::from_str(stored.get()).map_err(|error| MergeError::Decode(error.to_string()))
}

fn encode_error(error: serde_json::Error) -> MergeError {
    MergeError::Encode(error.to_string())
}
