//! Converts between a type and the concurrent values of a register.
//!
//! The native node also uses these functions. They are not covered by the compatibility promise.

use super::error::MergeError;
use super::fields::find_dropped_field;
use super::function::Merge;
use crate::store::Value;
use alloc::string::ToString;
use serde_json::value::{RawValue, to_raw_value};

/// How to treat the fields of a stored value that the type lacks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UnknownFields {
    /// Fail, because the result will replace the stored value.
    Refuse,
    /// Omit them from the result.
    Discard,
}

/// Decodes a stored value, and merges it into `merged`.
pub fn merge_into<T: Merge>(
    merged: &mut T,
    stored: &RawValue,
    unknown_fields: UnknownFields,
) -> Result<(), MergeError> {
    let decode_error = |error: serde_json::Error| MergeError::Decode(error.to_string());
    let value: T = serde_json::from_str(stored.get()).map_err(decode_error)?;
    if unknown_fields == UnknownFields::Refuse {
        let stored = serde_json::from_str(stored.get()).map_err(decode_error)?;
        // Unlike `to_value`, the text form accepts 128-bit integers.
        let kept = serde_json::to_string(&value).map_err(encode_error)?;
        let kept = serde_json::from_str(&kept).map_err(encode_error)?;
        if let Some(path) = find_dropped_field(&stored, &kept) {
            return Err(MergeError::UnknownField(path));
        }
    }
    merged.merge(value);
    Ok(())
}

/// Encodes a value for the store.
pub fn encode<T: Merge>(value: &T) -> Result<Value, MergeError> {
    let json = to_raw_value(value).map_err(encode_error)?;
    let encoded = Value::raw(&json)?;
    // Some values do not survive JSON, such as NaN. Once stored, one would make every later read and update fail.
    serde_json::from_str::<T>(encoded.to_raw().get()).map_err(encode_error)?;
    Ok(encoded)
}

fn encode_error(error: serde_json::Error) -> MergeError {
    MergeError::Encode(error.to_string())
}
