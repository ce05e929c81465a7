//! The errors of rollout commands.

use crate::keys::write::ChangeError;
use rumormill_api::rollouts::{Obstacle, RolloutState};
use rumormill_api::stopped::Stopped;
use rumormill_core::store::InvalidKey;

/// Maximum number of obstacles in a message.
const OBSTACLES_SHOWN_MAX: usize = 10;

/// An error from starting, reading or aborting a rollout. No rollout was changed.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub enum RolloutError {
    /// The request is invalid for this reason.
    #[error("{0}")]
    Invalid(String),
    /// The state of the key, the service or this node prevents the start, for this reason.
    #[error("{0}")]
    Refused(String),
    /// These participants are not ready.
    #[error("{}", describe_obstacles(.0))]
    Obstacles(Vec<Obstacle>),
    /// The key or the participants have changed since the dry run, or during the request.
    #[error("the key or the participants have changed; review the rollout and start it again")]
    PlanChanged,
    /// This node knows no such rollout.
    #[error(
        "this node knows no such rollout; it keeps only the latest one of each key (see `rumormill rollout list`)"
    )]
    NotFound,
    /// The rollout has already ended in this state.
    #[error("the rollout has already ended ({}){}", .0.as_str(), advice_after(*.0))]
    Ended(RolloutState),
    /// The key or the value is invalid, or the node does not accept the write.
    #[error(transparent)]
    Change(#[from] ChangeError),
}

impl From<Stopped> for RolloutError {
    fn from(stopped: Stopped) -> Self {
        Self::Change(stopped.into())
    }
}

impl From<InvalidKey> for RolloutError {
    fn from(error: InvalidKey) -> Self {
        Self::Change(error.into())
    }
}

fn describe_obstacles(obstacles: &[Obstacle]) -> String {
    let shown = obstacles.iter().take(OBSTACLES_SHOWN_MAX);
    let mut sentences: Vec<String> = shown.map(|obstacle| obstacle.detail.clone()).collect();
    if obstacles.len() > OBSTACLES_SHOWN_MAX {
        sentences.push(format!("A dry run lists all {} obstacles", obstacles.len()));
    }
    sentences.join(". ")
}

fn advice_after(state: RolloutState) -> &'static str {
    match state {
        RolloutState::Committed => "; to undo it, run `rumormill rollback KEY`",
        RolloutState::Aborted => "; if no other node has confirmed that abort, repeat it on another node",
        _ => "",
    }
}
