//! A node's one statement about itself. The command, the 503 responses and the dashboard show it, and derive none of their own.

use serde::{Deserialize, Serialize};
use std::fmt;

/// Whether a node can be relied on. If it cannot, this has the reason and the remedy.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NodeCondition {
    /// Treat a kind that you do not know as `unknown`.
    pub kind: ConditionKind,
    /// Absent if the node is well. The wording can change in any version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The steps that an operator can take. Absent if the node is well. The wording can change in any version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub remedy: Option<String>,
}

/// The conditions of a node. If several apply, the node states the first.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub enum ConditionKind {
    /// Its data is older than a restore, so its cluster holds it back.
    Held,
    /// Its seed belongs to another cluster.
    Refused,
    /// It has found no source of its cluster's data yet.
    Waiting,
    /// It is copying its cluster's data.
    Syncing,
    /// Data is missing, and no peer supplies it.
    Incomplete,
    /// It does not receive the writes of peers that it knows.
    CutOff,
    /// None of the other conditions applies.
    Well,
    /// The node has stated no condition, or one of a later version.
    #[serde(other)]
    Unknown,
}

impl NodeCondition {
    /// The condition of a node that has stated none.
    pub const UNKNOWN: Self = Self { kind: ConditionKind::Unknown, reason: None, remedy: None };

    pub(crate) const WELL: Self = Self { kind: ConditionKind::Well, reason: None, remedy: None };

    pub(crate) fn new(kind: ConditionKind, reason: impl Into<String>, remedy: &str) -> Self {
        Self { kind, reason: Some(reason.into()), remedy: Some(remedy.to_owned()) }
    }

    /// Returns `true` only if the node is known to be well. Any other node may lack keys, or have outdated values.
    pub fn is_well(&self) -> bool {
        self.kind == ConditionKind::Well
    }

    /// Returns the kind with its reason, followed by the remedy.
    pub fn statement(&self) -> String {
        match &self.remedy {
            Some(remedy) => format!("{self}; {remedy}"),
            None => self.to_string(),
        }
    }
}

/// Formats the kind with its reason, as in `syncing (26 of 1500 entries)`.
impl fmt::Display for NodeCondition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.reason {
            Some(reason) => write!(f, "{} ({reason})", self.kind),
            None => write!(f, "{}", self.kind),
        }
    }
}

/// Formats the words that follow "the node is".
impl fmt::Display for ConditionKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Held => "held back",
            Self::Refused => "refused",
            Self::Waiting => "waiting",
            Self::Syncing => "syncing",
            Self::Incomplete => "incomplete",
            Self::CutOff => "cut off",
            Self::Well => "well",
            Self::Unknown => "in an unknown condition",
        })
    }
}
