//! The reasons that a merged value cannot be read or updated.

use crate::store::{InvalidValue, WriteError};
use alloc::string::String;

/// An error from reading or updating a [`Merge`](crate::merge::Merge) value. The stored value is unchanged.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MergeError {
    /// A stored value is not of this type. The field is the deserialiser's message.
    #[error("a stored value is not of this type: {0}; upgrade this program, or delete the key")]
    Decode(String),
    /// A stored value has a field or a variant that this type would discard, usually because a newer program wrote it. The field is its path.
    #[error(
        "a stored value has an unknown field or variant at '{0}', which an update would lose; upgrade this program, or use `discard_unknown_fields`"
    )]
    UnknownField(String),
    /// The updated value cannot be written as JSON and read again. The field is the serialiser's or the deserialiser's message.
    #[error("the updated value cannot be stored as JSON: {0}")]
    Encode(String),
    /// The updated value is too large or too deeply nested.
    #[error("{0}; remove data in the same update, or use several keys")]
    Value(#[from] InvalidValue),
    /// The key contains another kind of value.
    #[error(transparent)]
    Write(#[from] WriteError),
}
