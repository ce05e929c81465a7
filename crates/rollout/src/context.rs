//! The local facts that a driver supplies: the health of a service, its consumers, the start marks and the members.

use crate::plan::RolloutId;
use alloc::string::String;
use alloc::vec::Vec;
use rumormill_core::id::{Generation, NodeId};
use rumormill_core::store::{Key, Value};
use rumormill_core::time::Instant;

/// The local inputs of the decisions about a rollout. All times are on the engine's monotonic clock.
pub trait RolloutContext {
    /// Returns the state of this node's instances of `service`, with the consumers that use `key` for it.
    fn service_state(&self, service: &str, key: &Key) -> ServiceState;

    /// Returns the state of a start mark. Marks survive a restart if the node has a data directory.
    fn start_mark(&self, id: RolloutId) -> Mark;

    /// Returns the result of [`running_generation`](super::running_generation).
    fn running_generation(&self, node: &NodeId) -> Option<Generation>;

    /// Returns `true` if the access token with this ID has been revoked.
    fn is_revoked(&self, token_id: &str) -> bool;

    /// Returns `true` if this node has all the data to which a value of `key` refers, such as the chunks of a bundle.
    fn is_complete(&self, key: &Key, value: &Value) -> bool {
        let _ = (key, value);
        true
    }
}

/// The local state of a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServiceState {
    /// `Ok` if the node has instances and all of them are up, and otherwise the explanation.
    pub health: Result<(), String>,
    /// The latest runs of the health checks.
    pub checks: Checks,
    /// The consumers, in a stable order.
    pub consumers: Vec<Consumer>,
}

/// The latest runs of a service's health checks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checks {
    /// Whether every instance has a check.
    pub covers_all_instances: bool,
    /// Every check has passed in a run that started at or after this time. `None` if a check has never passed. If
    /// there are no checks, this is the current time.
    pub passed_since: Option<Instant>,
    /// The most recent failures that reach the threshold of one check.
    pub failed: Option<FailedChecks>,
}

/// Enough failed runs of a check to fail a participant. They need not be consecutive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedChecks {
    /// All of these runs started at or after this time.
    pub since: Instant,
    /// The explanation.
    pub output: String,
}

/// The latest request of a program that configures a service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Consumer {
    /// Distinguishes this consumer from others, and from its own earlier starts.
    pub number: u64,
    /// The time of the request.
    pub polled_at: Instant,
    /// The rollout whose value the service uses.
    pub applied: Option<RolloutId>,
    /// The rollout whose value the consumer could not apply.
    pub rejection: Option<Rejection>,
}

/// A consumer's failure to apply a value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rejection {
    /// The rollout.
    pub id: RolloutId,
    /// The explanation, such as the output of a command.
    pub output: String,
}

/// The state of the mark that records that this node has started a rollout.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mark {
    /// The mark has not been saved.
    Absent,
    /// The mark has been saved.
    Saved,
    /// Saving failed for this reason.
    Failed(String),
}
