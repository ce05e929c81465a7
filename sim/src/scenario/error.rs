//! Validation errors for scenarios and actions.

use super::act::{DRIFT_PPM_MAX, SKEW_MAX, SLOW_MAX, TURN_MIN};
use super::{ACTS_MAX, NODES_MAX, PPM};
use rumormill_core::Duration;
use rumormill_core::InvalidMetadata;
use rumormill_core::config::ConfigError;
use rumormill_core::store::{InvalidKey, InvalidValue};

/// The error returned for an invalid scenario or action. Its message states the allowed values.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ScenarioError {
    /// The number of nodes is zero or too large.
    #[error("a cluster of {0} nodes: 1 to {NODES_MAX} are allowed")]
    Nodes(u32),
    /// The node names are not unique, not sorted, or do not match the number of nodes.
    #[error("there are {0} nodes: give as many names, each once and in order, or none")]
    Names(u32),
    /// A probability exceeds 100%.
    #[error("a {what} of {ppm} parts per million: 0 to {PPM} (100 %) are allowed")]
    Chance {
        /// The kind of fault: loss, duplication or reordering.
        what: &'static str,
        /// The given probability, in parts per million.
        ppm: u32,
    },
    /// A latency is out of range.
    #[error("{0}")]
    Latency(&'static str),
    /// The gossip settings are invalid.
    #[error("{0}")]
    Tuning(ConfigError),
    /// The scenario has too many actions.
    #[error("{0} acts: at most {ACTS_MAX} are allowed")]
    Acts(usize),
    /// An action refers to a node that does not exist.
    #[error("node {node} is not there: nodes are numbered 0 to {last}")]
    NoSuchNode {
        /// The given index.
        node: u32,
        /// The highest valid index.
        last: u32,
    },
    /// A partition lists a node more than once.
    #[error("node {0} is twice in the partition: each node may be in one group")]
    TwiceInPartition(u32),
    /// Both ends of a link are the same node.
    #[error("there is no link from node {0} to itself: name two different nodes")]
    LinkToItself(u32),
    /// The delay of a slow node is out of range.
    #[error("a node that is {0} late: at most {SLOW_MAX} are allowed")]
    Slow(Duration),
    /// A clock offset is out of range.
    #[error("a clock that is {0} us off: at most {SKEW_MAX} either way are allowed")]
    Skew(i64),
    /// A clock drift is out of range.
    #[error("a drift of {0} parts per million: -{DRIFT_PPM_MAX} to {DRIFT_PPM_MAX} are allowed")]
    Drift(i32),
    /// The up or down phase of flapping or churn is too short.
    #[error("up and down must each last at least {TURN_MIN} on average")]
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
        /// Position of the action in the list, counted from 0.
        index: usize,
        /// The reason why it is invalid.
        why: Box<ScenarioError>,
    },
}
