//! The history of registers, and rollback.
//!
//! Values are raw JSON text, so numbers lose no precision. A binary value is a list of bytes.

use crate::json::{Json, deserialize_present};
use crate::rollouts::{AbortedRollouts, RolloutView};
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// Response to `GET history/keys/{key}`: the versions of a register that the responding node has seen.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct KeyHistory {
    /// `false` if the node records no history. `versions` is then empty.
    pub enabled: bool,
    /// The versions, newest first. The current version comes first.
    pub versions: Vec<VersionView>,
    /// Whether earlier versions of the key have been purged.
    #[serde(default)]
    pub purged: bool,
}

/// The history does not show the state of a key before a version.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UnknownPredecessor;

impl KeyHistory {
    /// Returns the version that the version `id` replaced, or `None` if the key had no value.
    ///
    /// # Errors
    /// Fails if the history does not show the earlier state.
    pub fn predecessor(&self, id: &str) -> Result<Option<&VersionView>, UnknownPredecessor> {
        let mut older = self.versions.iter().skip_while(|version| version.id != id);
        let version = older.next().ok_or(UnknownPredecessor)?;
        if version.gap_before {
            return Err(UnknownPredecessor);
        }
        if version.created {
            return Ok(None);
        }
        older.find(|version| version.state != VersionState::Lost).map(Some).ok_or(UnknownPredecessor)
    }
}

/// Response to `GET history/changes`: the recent versions of all registers.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ChangeList {
    /// `false` if the node records no history. `changes` is then empty.
    pub enabled: bool,
    /// The earliest time to which the node can roll back a prefix, in microseconds since the Unix epoch.
    pub since_us: u64,
    /// The versions, newest first.
    pub changes: Vec<VersionView>,
    /// The `before_us` of the next page of results. Null on the last page.
    pub next_before_us: Option<u64>,
}

/// Response to `GET history/minutes`: the number of versions that the history has for each minute of the last hour.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct ChangeCounts {
    /// `false` if the node records no history. `counts` is then empty.
    pub enabled: bool,
    /// The earliest time to which the node can roll back a prefix, in microseconds since the Unix epoch.
    pub since_us: u64,
    /// The start of the first minute, in microseconds since the Unix epoch.
    pub start_us: u64,
    /// One count for each minute, ending with the current one. Evicted and purged versions are not counted.
    pub counts: Vec<u32>,
}

/// Response to `GET history/diagnosis`: the rollouts and changes that may explain the current failures of a service.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Diagnosis {
    /// `false` if the node records no history. `candidates` is then empty.
    pub enabled: bool,
    /// The uncommitted rollouts whose value an instance had received when it began to fail, without their values.
    pub rollouts: Vec<RolloutView>,
    /// Up to three changes that preceded the other failures, the most likely first.
    pub candidates: Vec<Candidate>,
    /// A sentence for each of up to five hand edits on the nodes on which the service fails. An edit is a more likely cause
    /// than any candidate. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub edits: Vec<String>,
}

/// A change that may have caused a failure.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Candidate {
    /// The write that gave the key its current value. Later writes may have repeated that value.
    pub change: VersionView,
    /// `consumed` if the service consumes the key, or `named` if a segment of the key is the service's name.
    pub evidence: String,
    /// A sentence that gives the evidence.
    pub detail: String,
}

/// One version of a register: a value or a delete.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct VersionView {
    /// Key of the register.
    pub key: String,
    /// ID of the write as 16 hexadecimal digits, equal on all nodes. It is not the entry's `version` or `ETag`.
    pub id: String,
    /// The value. Absent for a delete.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub value: Option<Json>,
    /// Whether this version is a delete.
    pub deleted: bool,
    /// Whether the value is binary.
    pub binary: bool,
    /// Whether the key had no value before this version.
    pub created: bool,
    /// Time of the write on the writer's clock, in microseconds since the Unix epoch. For a delete without a
    /// timestamp, the time at which the responding node received it.
    pub at_us: u64,
    /// Time at which the responding node applied the write, on its own clock and in the same unit. A prefix rollback
    /// compares its target with this time. Null if the node has no record of it.
    #[serde(default)]
    pub local_us: Option<u64>,
    /// The node that made the write. Null for a delete that was inferred during anti-entropy repair.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub node: Option<NodeId>,
    /// Name of the access token that made the write. Empty if the writer used no named token, and null if
    /// that is unknown.
    pub token: Option<String>,
    /// Whether the version is current, was replaced, or lost a conflict.
    pub state: VersionState,
    /// Whether versions may be missing directly before this one.
    pub gap_before: bool,
}

/// The state of a version.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum VersionState {
    /// Reads return this version.
    #[default]
    Current,
    /// A later write replaced this version.
    Replaced,
    /// A concurrent write won against this version.
    Lost,
}

/// Response to `DELETE history/keys/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PurgeView {
    /// Key of the register.
    pub key: String,
    /// Number of versions that the responding node has removed.
    pub purged: u64,
    /// Number of chunks of large bundles that it has deleted.
    pub chunks: Option<u64>,
    /// Whether the key has a current value, which a purge does not remove.
    pub has_value: bool,
    /// Whether the key has a running rollout, whose value a purge does not remove.
    pub has_staged_value: Option<bool>,
}

/// Response to `DELETE history/changes`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PrefixPurgeView {
    /// The prefix of the purged keys.
    pub prefix: String,
    /// Number of versions that the responding node has removed.
    pub purged: u64,
    /// Number of chunks of large bundles that it has deleted.
    pub chunks: Option<u64>,
    /// Number of keys under the prefix that have a current value, which a purge does not remove.
    pub values: u64,
    /// The keys under the prefix that have a running rollout, whose value a purge does not remove.
    pub staged_keys: Option<Vec<String>>,
}

/// Request body of `POST rollback/keys/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct KeyRollback {
    /// ID of the version to restore. Defaults to the latest version that differs from the current one, or for a
    /// bundle to the target of `POST rollback/bundles/{key}`. Without it, the rollback of a key with a running rollout only aborts the rollout.
    pub version: Option<String>,
    /// Restore the state before `version`, which deletes the key if that version created it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub before: bool,
    /// Only report the change.
    pub dry_run: bool,
    /// The `plan` of an earlier dry run. The rollback fails if it would now make another change.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plan: Option<String>,
}

/// Request body of `POST rollback`, which restores the registers under a prefix to their state at a time.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct PrefixRollback {
    /// The prefix of the keys to restore. An empty prefix selects all keys.
    pub prefix: String,
    /// The time on the responding node's clock, in microseconds since the Unix epoch.
    pub to_us: u64,
    /// Only report the changes.
    #[serde(default)]
    pub dry_run: bool,
    /// The `plan` of an earlier dry run. The rollback fails if it would now make other changes.
    #[serde(default)]
    pub plan: Option<String>,
    /// Restore what the responding node returned at that time, even if it was behind other nodes.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub force: bool,
}

/// Response to a rollback.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RollbackView {
    /// `false` after a dry run.
    pub applied: bool,
    /// Hash of the changes, of the versions that they replace, and of the aborted rollouts.
    pub plan: String,
    /// The changes, sorted by key. Keys that already have the requested value are omitted.
    pub changes: Vec<RollbackChange>,
    /// The keys that a rollback cannot restore and leaves unchanged, sorted by key.
    pub skipped: Vec<SkippedKey>,
    /// The rollouts that the rollback aborts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub aborted: Option<AbortedRollouts>,
}

/// A write that a rollback makes.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RollbackChange {
    /// Key of the register.
    pub key: String,
    /// The restored value. Absent if the rollback deletes the key.
    #[serde(default, deserialize_with = "deserialize_present", skip_serializing_if = "Option::is_none")]
    pub value: Option<Json>,
    /// Whether the rollback deletes the key.
    pub deleted: bool,
    /// Whether the value is binary.
    pub binary: bool,
    /// Whether the key had no value before the rollback.
    pub created: bool,
    /// ID of the restored version. Null if the key did not exist yet.
    pub version: Option<String>,
    /// The value that the rollback replaces. Absent if the key has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replaced: Option<OverwrittenValue>,
}

/// The value that a key has before a rollback.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct OverwrittenValue {
    /// ID of its write.
    pub version: String,
    /// The value.
    pub value: Json,
    /// Whether the value is binary.
    pub binary: bool,
    /// Whether the value has a TTL. The history omits such a value, so the rollback cannot be undone.
    pub has_ttl: bool,
}

impl OverwrittenValue {
    /// Describes a value that is not binary and has no TTL.
    pub fn new(version: String, value: Json) -> Self {
        Self { version, value, binary: false, has_ttl: false }
    }
}

/// A key that a rollback cannot restore.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct SkippedKey {
    /// The key.
    pub key: String,
    /// `counter`, `set`, `multi-value`, `ttl` or `purged`.
    pub reason: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_predecessor_is_not_treated_as_absent() {
        let versions =
            ["4", "3", "2", "1"].map(|id| VersionView { id: id.to_owned(), ..VersionView::default() });
        let mut history = KeyHistory { versions: versions.into(), ..KeyHistory::default() };
        history.versions[0].gap_before = true;
        history.versions[2].state = VersionState::Lost;
        assert_eq!(history.predecessor("3"), Ok(Some(&history.versions[3])));
        for id in ["4", "1", "evicted"] {
            assert_eq!(history.predecessor(id), Err(UnknownPredecessor), "{id}");
        }
        history.versions[3].created = true;
        assert_eq!(history.predecessor("1"), Ok(None));
    }
}
