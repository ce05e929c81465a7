//! Scenarios with the faults that were added after [`Scenario`] and [`Act`](super::Act) were frozen.

use super::{ACTS_MAX, RolloutStep, SLOW_MAX, Scenario, ScenarioError};
use rumormill_core::Duration;
use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize};

/// A [`Scenario`] together with changes of [`Condition`].
///
/// It is serialised as a scenario with the additional field `conditions`, which is omitted if it is empty.
#[non_exhaustive]
#[derive(Debug, Clone, Default, PartialEq, Serialize)]
pub struct ExtendedScenario {
    /// The cluster, the network and the actions.
    #[serde(flatten)]
    pub base: Scenario,
    /// The scheduled conditions. They apply in list order, before the actions of the same instant.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<TimedCondition>,
}

/// A condition with its scheduled time.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TimedCondition {
    /// When the condition applies, in microseconds since the start of the run.
    pub at_us: Duration,
    /// The condition.
    pub condition: Condition,
}

/// A change of the nodes' environment. Nodes are identified by their index.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum Condition {
    /// Makes all nodes share one processor, on which they take turns. Zero costs remove that limit.
    SharedCpu {
        /// Processor time for sending or receiving a message, and for waking a process, in microseconds.
        message_us: Duration,
        /// Processor time for each end of a new link, in microseconds.
        handshake_us: Duration,
    },
    /// Puts nodes behind one NAT router. They can dial each other and public nodes, but no other node can dial them.
    /// The links that other nodes have dialled break.
    Nat {
        /// The nodes of the site.
        nodes: Vec<u32>,
    },
    /// Lets all nodes dial a node again.
    Public {
        /// The node.
        node: u32,
    },
    /// Makes the network silently drop all frames on the present links of a node that leave its site, as a router does
    /// that has lost its mappings.
    ForgetMappings {
        /// The node.
        node: u32,
    },
    /// Makes a node outbound-only. A running node restarts with its data.
    OutboundOnly {
        /// The node.
        node: u32,
    },
    /// Changes the modelled services, or gives a rollout command.
    Rollout(RolloutStep),
    /// Limits the bandwidth that all links of a node share. Frames queue in a buffer without a limit, so that their sender
    /// notices no backpressure.
    Uplink {
        /// The node.
        node: u32,
        /// The rate towards the node, or 0 for no limit.
        down_bytes_per_s: u32,
        /// The rate from the node, or 0 for no limit.
        up_bytes_per_s: u32,
    },
    /// Sets the [heartbeat](rumormill_core::EngineConfig::heartbeat) of an outbound-only node, until it restarts.
    Heartbeat {
        /// The node.
        node: u32,
        /// The interval, in microseconds.
        interval_us: Duration,
    },
    /// Lets the repair batches of all nodes [grow](rumormill_core::config::BatchSize::Growing), as those of native nodes do.
    /// It affects the links that are established afterwards.
    GrowingBatches,
    /// Makes the network silently drop all frames on the present links of a node, as a firewall does that has forgotten them.
    /// New links work.
    ForgetLinks {
        /// The node.
        node: u32,
        /// The other end of the affected links, or `None` for all links.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        peer: Option<u32>,
    },
    /// Makes the path of a node silently drop large packets. The frame of such a packet blocks its direction of the link.
    Mtu {
        /// The node.
        node: u32,
        /// The size of the largest packet that passes, or 0 for no limit.
        bytes: u32,
    },
}

impl ExtendedScenario {
    /// Schedules a condition.
    pub fn schedule(&mut self, at_us: Duration, condition: Condition) {
        self.conditions.push(TimedCondition { at_us, condition });
    }

    /// Validates the scenario and returns the first error.
    pub fn check(&self) -> Result<(), ScenarioError> {
        self.base.check()?;
        if self.conditions.len() > ACTS_MAX {
            return Err(ScenarioError::Acts(self.conditions.len()));
        }
        self.conditions.iter().try_for_each(|timed| timed.condition.check(self.base.nodes))
    }

    pub(crate) fn rollout_steps(&self) -> impl Iterator<Item = &RolloutStep> {
        self.conditions.iter().filter_map(|timed| match &timed.condition {
            Condition::Rollout(step) => Some(step),
            _ => None,
        })
    }

    /// Returns the duration of the slowest consumer's command.
    pub(crate) fn consumer_command_duration_max(&self) -> Duration {
        let durations = self.rollout_steps().filter_map(|step| match step {
            RolloutStep::Deploy { command_us, .. } => Some(*command_us),
            _ => None,
        });
        durations.max().unwrap_or_default()
    }

    /// Returns `true` if an action or a harmful value can cut the power of a machine.
    pub(crate) fn has_power_cuts(&self) -> bool {
        self.base.has_power_cuts()
            || self
                .rollout_steps()
                .any(|step| matches!(step, RolloutStep::Defect(defect) if defect.symptom.cuts_power()))
    }
}

impl From<Scenario> for ExtendedScenario {
    fn from(base: Scenario) -> Self {
        Self { base, conditions: Vec::new() }
    }
}

// A derived implementation with `flatten` would accept unknown fields.
impl<'de> Deserialize<'de> for ExtendedScenario {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut fields = serde_json::Map::deserialize(deserializer)?;
        let conditions = match fields.remove("conditions") {
            Some(conditions) => serde_json::from_value(conditions).map_err(D::Error::custom)?,
            None => Vec::new(),
        };
        let base = serde_json::from_value(fields.into()).map_err(D::Error::custom)?;
        Ok(Self { base, conditions })
    }
}

impl Condition {
    /// Validates the condition for a cluster of `nodes` nodes.
    pub fn check(&self, nodes: u32) -> Result<(), ScenarioError> {
        let peer = if let Self::ForgetLinks { peer, .. } = self { peer.as_ref() } else { None };
        if let Some(&node) = self.referenced_nodes().iter().chain(peer).find(|node| **node >= nodes) {
            return Err(ScenarioError::NoSuchNode { node, last: nodes.saturating_sub(1) });
        }
        if let Self::Rollout(step) = self {
            step.validate()?;
        }
        if let Self::SharedCpu { message_us, handshake_us } = *self {
            let longest = message_us.max(handshake_us);
            if longest > SLOW_MAX {
                return Err(ScenarioError::Slow(longest));
            }
        }
        Ok(())
    }

    /// Returns the nodes that the condition names.
    fn referenced_nodes(&self) -> &[u32] {
        match self {
            Self::SharedCpu { .. } | Self::GrowingBatches => &[],
            Self::Nat { nodes } => nodes,
            Self::Rollout(step) => step.referenced_nodes(),
            Self::Public { node }
            | Self::ForgetMappings { node }
            | Self::ForgetLinks { node, .. }
            | Self::Mtu { node, .. }
            | Self::OutboundOnly { node }
            | Self::Uplink { node, .. }
            | Self::Heartbeat { node, .. } => std::slice::from_ref(node),
        }
    }
}
