//! The topics of the Gossip tab, and the state of the experiments that a demo runs for them.

use super::actions::Action;
use crate::facts::WriteId;
use crate::room::RUMOR_KEY;
use rumormill_core::{NodeId, Strategy};
use serde::{Deserialize, Serialize};

/// An idea that the Gossip tab shows on the nodes of a demo.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Topic {
    #[default]
    Spread,
    Bucket,
    Counter,
    Config,
    Health,
    /// The phones of `demo --room`.
    Room,
}

impl Topic {
    pub const ALL: [Self; 6] =
        [Self::Spread, Self::Bucket, Self::Counter, Self::Config, Self::Health, Self::Room];

    /// Returns the name that identifies the topic in links.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Spread => "spread",
            Self::Bucket => "bucket",
            Self::Counter => "counter",
            Self::Config => "config",
            Self::Health => "health",
            Self::Room => "room",
        }
    }

    /// Returns the key that the topic writes and shows.
    pub fn key(self) -> Option<&'static str> {
        match self {
            Self::Spread => Some(SPREAD_KEY),
            Self::Bucket => Some(BURST_KEY),
            Self::Counter => Some(COUNTER_KEY),
            Self::Config => Some(CONFIG_KEY),
            Self::Health => None,
            Self::Room => Some(RUMOR_KEY),
        }
    }

    /// Returns the topic that an experiment illustrates, or `None` if the action is not an experiment.
    pub fn of(action: Action) -> Option<Self> {
        match action {
            Action::Write | Action::Race => Some(Self::Spread),
            Action::Burst => Some(Self::Bucket),
            Action::Count => Some(Self::Counter),
            Action::Compete => Some(Self::Config),
            Action::CrashOne => Some(Self::Health),
            Action::Push
            | Action::RollOut
            | Action::Crash
            | Action::Split
            | Action::Heal
            | Action::Stop
            | Action::Restart
            | Action::Reset => None,
        }
    }

    /// Returns the dashboard's route to the topic, without `#`.
    pub fn route(self) -> String {
        format!("/live?topic={}", self.as_str())
    }
}

pub const SPREAD_KEY: &str = "demo/rumor";
pub const BURST_KEY: &str = "demo/burst";
pub const COUNTER_KEY: &str = "demo/hits";
pub const CONFIG_KEY: &str = "demo/mode";

/// Time after which an experiment stops waiting for the nodes, in milliseconds. The tree never repairs a lost write.
pub const WAIT_MAX_MS: u64 = 30_000;

/// The number of writes in a burst.
pub const BURST_WRITES: u64 = 9;

/// The values that compete for [`CONFIG_KEY`].
pub const FIRST_VALUE: &str = "A";
pub const LAST_VALUE: &str = "B";

/// The strategies that the tab compares, in display order.
pub const STRATEGIES: [Strategy; 3] = [Strategy::Random, Strategy::Tree, Strategy::Hybrid];

/// The query parameters of `POST demo/{action}`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ActionArguments {
    /// The node that writes, crashes or restarts.
    pub node: Option<NodeId>,
    /// The strategy of [`Action::Write`].
    pub strategy: Option<Strategy>,
}

/// The state of a demo that only its program knows, and not its nodes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DemoStatus {
    /// The nodes on the smaller side of the split. Empty unless the network is split.
    pub far_side: Vec<NodeId>,
    /// The nodes that are not running. The one that stopped last is at the end.
    pub stopped: Vec<NodeId>,
    /// Whether phones can join the demo.
    pub has_room: bool,
    /// The latest experiment.
    pub experiment: Option<Experiment>,
    /// Why the latest experiment, or the one that it has interrupted, did not run as planned.
    pub failure: Option<Failure>,
    /// The latest writes that experiments have made with a chosen strategy, oldest first.
    pub writes: Vec<StrategyWrite>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    pub action: Action,
    pub cause: FailureCause,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FailureCause {
    /// The nodes did not reach the result within [`WAIT_MAX_MS`].
    TimedOut,
    /// Another action has replaced the experiment.
    Interrupted,
    /// A step has failed with this message.
    Error(String),
}

/// An action that changes the nodes' settings while it runs.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Experiment {
    pub action: Action,
    /// Counts the experiments of the demo, from one.
    pub number: u32,
    pub is_running: bool,
    /// The end of the preparations, in microseconds since the Unix epoch.
    pub started_us: Option<u64>,
    /// The sum of all earlier increments, including those that are still spreading, if the topic's key is a counter.
    pub initial_sum: Option<i64>,
    /// The number of writes that the experiment makes.
    pub write_count: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StrategyWrite {
    /// The number of the experiment that has made the write.
    pub experiment: u32,
    pub strategy: Strategy,
    pub write: WriteId,
    /// The time at which the demo gave a node another strategy, in microseconds since the Unix epoch.
    pub replaced_us: Option<u64>,
}

/// Returns the number of nodes on the larger side of a split, which are the first ones.
pub const fn larger_side(node_count: usize) -> usize {
    node_count.div_ceil(2)
}
