//! Validation errors for scenarios and actions.

use super::act::{DRIFT_PPM_MAX, SKEW_MAX, SLOW_MAX, TURN_MIN};
use super::{ACTS_MAX, NODES_MAX, PPM};
use rumormill_core::Duration;
use rumormill_core::InvalidMetadata;
use rumormill_core::config::ConfigError;
use rumormill_core::store::{InvalidKey, InvalidValue};

/// The error returned for an invalid scenario or action. Its message states the allowed values.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScenarioError {
    /// The number of nodes is zero or too large.
    #[error("invalid cluster size of {0} nodes: 1 to {NODES_MAX} are allowed")]
    Nodes(u32),
    /// The node names are not unique, not sorted, or do not match the number of nodes.
    #[error("invalid node names: expected none, or {0} unique names in ascending order")]
    Names(u32),
    /// A probability exceeds 100%.
    #[error("invalid {what} rate of {ppm} ppm: expected 0 to {PPM} (100 %)")]
    Chance {
        /// The kind of fault: loss, duplication or reordering.
        what: &'static str,
        /// The rejected probability, in parts per million.
        ppm: u32,
    },
    /// A latency is out of range.
    #[error("{0}")]
    Latency(&'static str),
    /// A rollout step is invalid.
    #[error("{0}")]
    Rollout(&'static str),
    /// The gossip settings are invalid.
    #[error("{0}")]
    Tuning(ConfigError),
    /// The scenario has too many actions.
    #[error("too many acts ({0}): at most {ACTS_MAX} are allowed")]
    Acts(usize),
    /// An action refers to a node that does not exist.
    #[error("node {node} does not exist: nodes are numbered 0 to {last}")]
    NoSuchNode {
        /// The node index that is out of range.
        node: u32,
        /// The highest valid node index.
        last: u32,
    },
    /// A partition lists a node more than once.
    #[error("node {0} appears twice in the partition: list each node at most once")]
    TwiceInPartition(u32),
    /// Both ends of a link are the same node.
    #[error("both ends of the link are node {0}: specify two different nodes")]
    LinkToItself(u32),
    /// The delay of a slow node is out of range.
    #[error("invalid delay of {0}: expected at most {SLOW_MAX}")]
    Slow(Duration),
    /// A clock offset is out of range.
    #[error("invalid clock offset of {0} us: expected at most {SKEW_MAX} either way")]
    Skew(i64),
    /// A clock drift is out of range.
    #[error("invalid clock drift of {0} ppm: expected -{DRIFT_PPM_MAX} to {DRIFT_PPM_MAX}")]
    Drift(i32),
    /// A `Flap` or `Churn` action has a mean up time or down time below `TURN_MIN`.
    #[error("the mean up and down times must each be at least {TURN_MIN}")]
    Turn,
    /// A key is invalid.
    #[error("{0}")]
    Key(InvalidKey),
    /// A service is invalid.
    #[error("{0}")]
    Service(InvalidMetadata),
    /// A value is invalid.
    #[error("{0}")]
    Value(InvalidValue),
    /// An action of the scenario is invalid.
    #[error("act {index}: {why}")]
    Act {
        /// Position of the invalid action in `Scenario::acts`, counted from 0.
        index: usize,
        /// The reason why the action is invalid.
        why: Box<ScenarioError>,
    },
    /// Nodes are to lose interest, but do not use random gossip by push.
    #[error("only nodes that push at random can lose interest: choose the strategy random and the mode push")]
    Interest,
    /// An action refers to a zone before the nodes are divided into zones.
    #[error("there are no zones yet: put a `zones` action before this one")]
    NoZones,
    /// An action refers to a zone without nodes.
    #[error("zone {zone} has no nodes: zones are numbered 0 to {last}")]
    NoSuchZone {
        /// The rejected zone.
        zone: u32,
        /// The highest zone that has nodes.
        last: u32,
    },
}
