//! Response fields that were added after their response struct was frozen.
//!
//! Callers can construct the released structs, so those cannot gain fields. A new field goes into a
//! non-exhaustive extension struct, and [`Extended`] serialises both as one flat JSON object. Every extension
//! field is optional, because an older node omits it.

use serde::{Deserialize, Serialize};

/// A released response struct and its extension, serialised as a single JSON object.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Extended<B, E> {
    /// The fields that all released versions send.
    #[serde(flatten)]
    pub base: B,
    /// The fields that were added later.
    #[serde(flatten)]
    pub extension: E,
}

impl<B, E> Extended<B, E> {
    /// Combines a response with its extension.
    pub fn new(base: B, extension: E) -> Self {
        Self { base, extension }
    }
}

/// The complete response of `GET status`.
pub type ExtendedStatus = Extended<crate::StatusView, StatusExtension>;

/// The fields of `GET status` that [`StatusView`](crate::StatusView) does not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct StatusExtension {
    /// The state of the node's first sync.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync: Option<crate::SyncView>,
}

/// The fields of an error response that [`Problem`](crate::Problem) does not contain.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ProblemExtension {
    /// The state of the node's first sync, if the problem type is `not-ready`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sync: Option<Box<crate::SyncView>>,
}
