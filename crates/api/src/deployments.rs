//! Deployments of directories.
//!
//! An *archive* is a directory as a gzip-compressed tar file, in standard Base64. A *bundle* is the JSON value that contains
//! an archive, together with its revision and the settings of its trials. A large archive is stored in [chunks](crate::chunks).

use crate::chunks::PlannedUpload;
use crate::rollouts::RolloutView;
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// Body of `POST deployments/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DeployRequest {
    /// The directory as a gzip-compressed tar file in Base64, or the hash of an uploaded manifest.
    pub archive: String,
    /// The service whose health decides.
    pub service: String,
    /// A label of at most 64 bytes, such as a commit ID. Defaults to a hash of the files.
    pub revision: Option<String>,
    /// The sizes of the canary waves, as counts or as percentages of the eligible machines. Defaults to `1`.
    pub canaries: Option<String>,
    /// A tag that each canary's node must have, as `NAME=VALUE`.
    pub canary_tag: Option<String>,
    /// Nodes that must not be canaries.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(value_type = Vec<String>))]
    pub without: Vec<NodeId>,
    /// How long each machine must stay healthy with the bundle, in milliseconds. Defaults to 30 seconds.
    pub soak_ms: Option<u64>,
    /// How long each machine ignores its health checks before the soak, in milliseconds.
    pub warm_up_ms: Option<u64>,
    /// The time over which the machines after the canaries spread their trials, in milliseconds. By default, they only
    /// wait for the passes of others. With `no_failure_limit`, it defaults to the soak time.
    pub spread_ms: Option<u64>,
    /// Whether a machine whose service has no health check can pass.
    #[serde(default)]
    pub unchecked: bool,
    /// Whether to create the key, without canaries, if it does not exist.
    #[serde(default)]
    pub create: bool,
    /// Whether to skip the canaries and all trials.
    #[serde(default)]
    pub force: bool,
    /// Whether to deploy unchanged files as a new version. While no machine has a good bundle, it also skips the canaries.
    #[serde(default)]
    pub retry: bool,
    /// Whether to return the result without deploying.
    #[serde(default)]
    pub dry_run: bool,
    /// The `plan` of a dry run. The request fails if the key has changed since then.
    pub plan: Option<String>,
    /// Whether a machine whose service is unhealthy can be a canary.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub repair: bool,
    /// Whether to commit without canaries. Each machine still tests the bundle.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_canaries: bool,
    /// Whether a change of a register that a template reads gets a trial.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub try_keys: bool,
    /// The number of failures, from 1, after which no further machine starts a trial. That many machines start first, and each
    /// pass admits four more. Defaults to 1.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_failures: Option<u32>,
    /// Whether all machines try the bundle, however many of them fail. It excludes `max_failures`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub no_failure_limit: bool,
    /// The paths of the files that only their owner may read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub private: Vec<String>,
    /// The paths of the `.j2` files that are not templates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub literal: Vec<String>,
    /// In a dry run, the chunks of a manifest that need not have been uploaded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<PlannedUpload>,
    /// Whether that dry run succeeds although the chunks would fill the store of a member.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub ignore_capacity: bool,
}

/// Response to `POST deployments/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeployStart {
    /// The action that the node took, or would take after a dry run.
    pub action: DeployAction,
    /// The version of the bundle. A dry run does not predict the version of a new bundle.
    pub version: String,
    /// The revision of the bundle. If the files are unchanged, this is the existing revision.
    pub revision: String,
    /// Identifies the value that the bundle replaces.
    pub plan: String,
    /// The rollout among the canaries, without its value.
    pub rollout: Option<RolloutView>,
    /// Sentences about options that have no effect and about full stores.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// After a dry run with `upload`, the size of the chunks that every member will receive, in bytes. Absent if they
    /// are not needed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub transfer_bytes: Option<u64>,
}

/// The way in which a bundle reaches its key.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum DeployAction {
    /// The key already has these files, and is not written.
    Unchanged,
    /// The key is written immediately, without canaries.
    Write,
    /// The key is written after the canaries have passed.
    Rollout,
    /// An action that this version does not know.
    #[default]
    #[serde(other)]
    Unknown,
}

/// Body of `POST diffs/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct DiffRequest {
    /// The new directory as a gzip-compressed tar file in Base64, the hash of a stored manifest, or an empty string for no files.
    pub archive: String,
    /// The old directory in the same form. Defaults to the key's bundle.
    pub base: Option<String>,
    /// The paths of the files that only their owner may read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub private: Vec<String>,
    /// The paths of the `.j2` files that are not templates.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub literal: Vec<String>,
}

/// Response to `POST diffs/{key}`.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct BundleDiff {
    /// The files that differ, sorted by path.
    pub files: Vec<FileDiff>,
}

/// The change of one file or link.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct FileDiff {
    /// The path within the bundle.
    pub path: String,
    /// One of `added`, `removed` and `changed`.
    pub change: String,
    /// A unified diff with git's headers. It omits the contents of files that are binary, private or very long, and
    /// of those beyond 4 MiB of changed files.
    pub diff: String,
}
