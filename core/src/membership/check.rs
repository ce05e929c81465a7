//! The published result of a health check. The engine replicates results, but never runs a check.

use super::metadata::{self, Health, InvalidMetadata, TEXT_BYTES_MAX};
use crate::base::record;
use alloc::borrow::ToOwned;
use alloc::string::String;
use alloc::vec::Vec;
use serde::{Deserialize, Deserializer, Serialize};

/// Maximum number of results of one instance, and of the checks that apply to a whole member.
pub(crate) const RESULTS_MAX: usize = 64;

/// Maximum total size of the results of one member's instances.
pub(crate) const RESULTS_BYTES_MAX: usize = 2 * 1024 * 1024;

/// Maximum length of the name of a kind of check, in bytes.
const KIND_BYTES_MAX: usize = 32;

/// One of the results that determine the health of an instance, or of all instances of a member.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckResult {
    /// Identifies the check on its member. Empty for the kinds [`REPORTED`](Self::REPORTED) and
    /// [`MAINTENANCE`](Self::MAINTENANCE).
    pub id: String,
    /// The kind of check, such as `http`, `tcp` or `ttl`.
    pub kind: String,
    /// The health according to this check.
    pub health: Health,
    /// The explanation of the health. May be empty.
    pub output: String,
    /// The display name. May be empty.
    pub name: String,
    /// Notes for operators. May be empty.
    pub notes: String,
}

impl CheckResult {
    /// The kind of the result that contains the health with which an instance was registered.
    pub const REPORTED: &str = "reported";

    /// The kind of the result whose output is the reason for maintenance.
    pub const MAINTENANCE: &str = "maintenance";

    /// The kind of the result that replaces a check that the node cannot run.
    pub const REJECTED: &str = "rejected";

    /// Creates a result without an ID, a name or notes.
    pub fn new(kind: &str, health: Health, output: &str) -> Self {
        Self {
            id: String::new(),
            kind: kind.to_owned(),
            health,
            output: output.to_owned(),
            name: String::new(),
            notes: String::new(),
        }
    }

    /// Checks the result against all limits.
    pub fn check(&self) -> Result<(), InvalidMetadata> {
        if !metadata::is_valid_text(&self.id, 2 * TEXT_BYTES_MAX) {
            return Err(InvalidMetadata::CheckId);
        }
        if !metadata::is_valid_name(&self.kind, KIND_BYTES_MAX) {
            return Err(InvalidMetadata::Name("kind of check"));
        }
        metadata::check_text("a reason", &self.output)?;
        metadata::check_text("a check's name", &self.name)?;
        metadata::check_text("a check's notes", &self.notes)
    }

    /// Returns the size that counts towards the limits. It does not depend on the health or the output.
    fn size_bytes(&self) -> usize {
        KIND_BYTES_MAX + TEXT_BYTES_MAX + self.id.len() + self.name.len() + self.notes.len()
    }
}

pub(super) fn validate_results(results: &[CheckResult]) -> Result<(), InvalidMetadata> {
    if results.len() > RESULTS_MAX {
        return Err(InvalidMetadata::Limit { what: "check results", max: RESULTS_MAX });
    }
    results.iter().try_for_each(CheckResult::check)
}

pub(super) fn results_size_bytes(results: &[CheckResult]) -> usize {
    results.iter().map(CheckResult::size_bytes).sum()
}

/// Deserializes at most [`RESULTS_MAX`] results.
pub(super) fn read_results<'de, D: Deserializer<'de>>(d: D) -> Result<Vec<CheckResult>, D::Error> {
    record::list::deserialize_weighted_records(d, RESULTS_MAX, |_| 1)
}
