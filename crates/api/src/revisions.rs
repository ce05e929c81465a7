//! The history of a key that contains [bundles](crate::deployments), and its rollback.
//!
//! A rollback *withdraws* the files that it replaces. Later rollbacks skip those files, until they are deployed again.

use crate::rollouts::AbortedRollouts;
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// Response to `GET revisions/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RevisionList {
    /// The writes of the key that the responding node has seen, newest first.
    pub revisions: Vec<RevisionView>,
}

/// One write of a key. It never contains the value.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct RevisionView {
    /// The label of the bundle. Null for a delete, or for a value that is not a bundle.
    pub revision: Option<String>,
    /// The version of the bundle, as machines report it. A rollback repeats it.
    pub version: Option<String>,
    /// A hash of the bundle's files.
    pub digest: Option<String>,
    /// Whether the write deleted the key.
    pub deleted: bool,
    /// Whether the write returned to an earlier version in the responding node's history.
    pub is_rollback: bool,
    /// Whether the write is current, was replaced, was withdrawn, or lost a conflict.
    pub state: RevisionState,
    /// Time of the write on the writer's clock, in microseconds since the Unix epoch.
    pub at_us: u64,
    /// The node that made the write. Null if that is unknown.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>))]
    pub node: Option<NodeId>,
    /// Name of the access token that made the write. Empty if the writer used no named token, and null if that is unknown.
    pub token: Option<String>,
    /// Whether writes may be missing directly before this one.
    pub gap_before: bool,
    /// Whether the responding node has the bundle's files, so that a rollback can restore it. The chunks of a large bundle are
    /// removed before its history is.
    #[serde(default)]
    pub is_restorable: bool,
}

/// The state of a write of a bundle's key.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum RevisionState {
    /// Reads return this write.
    Current,
    /// A later write replaced this one.
    Replaced,
    /// A rollback replaced these files, and they have not been deployed since. Or rollbacks skip this version, because no
    /// machine had passed it.
    Withdrawn,
    /// A concurrent write won against this one.
    Lost,
    /// A state that this version does not know.
    #[default]
    #[serde(other)]
    Unknown,
}

/// Body of `POST rollback/bundles/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct BundleRollback {
    /// The revision or the version to restore. Defaults to the latest earlier bundle whose files differ and were not withdrawn.
    /// Without it, the rollback of a key with a running rollout only aborts the rollout.
    pub to: Option<String>,
    /// Whether to return the result without changing anything.
    pub dry_run: bool,
    /// The `plan` of a dry run. The request fails if it would now make other changes.
    pub plan: Option<String>,
}

/// Response to `POST rollback/bundles/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct BundleRollbackView {
    /// `false` after a dry run.
    pub applied: bool,
    /// Hash of the replaced and the restored write, of the aborted rollout, and of `modified`.
    pub plan: String,
    /// The key's revision before the rollback. Null if the key had no bundle.
    pub from: Option<String>,
    /// The write that the rollback restores, in its state before the rollback. Null if the key keeps its value.
    pub to: Option<RevisionView>,
    /// The archive of that write, which `POST diffs/{key}` accepts. Only a dry run returns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub archive: Option<String>,
    /// The machines whose hand edits the rollback replaces.
    pub modified: Vec<MachinePath>,
    /// The machines whose last report says that they have rejected the restored version. They keep their files.
    pub rejected: Vec<MachinePath>,
    /// The rollout that the rollback aborts, if any.
    pub aborted: AbortedRollouts,
    /// Whether the restored version was replaced before it had reached all machines. The others try it under its limit on failures.
    /// Absent if false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unfinished: bool,
}

/// A directory on a machine.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct MachinePath {
    /// Name of the node.
    pub node: String,
    /// The path on the machine.
    pub path: String,
}
