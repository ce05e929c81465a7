//! The request with which the dashboard's Gossip tab reads one member. This module is internal, and can change in any version.

use crate::exact::Json;
use rumormill_core::{LimiterConfig, NodeId, Status, Strategy};
use serde::{Deserialize, Serialize};

/// Maximum length of a value's JSON text in a sample, in bytes. The dashboard polls many members, and shows only one line.
pub const VALUE_BYTES_MAX: usize = 1_024;

/// A request on `/observe`, whose reply is a [`Sample`]. Nodes before version 0.6.0 reject it, but can be sampled.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SampleRequest {
    pub id: u64,
    /// The member to read, which may be the observed node.
    #[serde(rename = "sample")]
    pub member: NodeId,
    /// The key to read from the member's store.
    pub key: Option<String>,
    /// The node to look up in the member's member list.
    pub subject: Option<NodeId>,
}

/// The state of one member at one time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Sample {
    pub strategy: Strategy,
    pub limiter: LimiterConfig,
    /// The remaining tokens, or `None` if there is no limit.
    pub tokens: Option<u32>,
    /// The number of sends that the rate limiter has deferred since the member started.
    pub deferred: u64,
    /// `None` if the key has no value.
    pub entry: Option<SampledEntry>,
    /// `None` if the member does not know the subject.
    pub subject_status: Option<Status>,
}

/// The entry that a read of the key returns.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SampledEntry {
    pub value: SampledValue,
    /// Members that read the same value have the same version.
    pub version: String,
    /// The timestamp of a register's write, in microseconds since the Unix epoch.
    pub stamp_us: Option<u64>,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SampledValue {
    Json(Json),
    /// The value exceeds [`VALUE_BYTES_MAX`].
    Large {
        bytes: u64,
    },
}
