//! The steps with which a scenario describes services, their consumers and staged rollouts.

use super::{SLOW_MAX, ScenarioError};
use rumormill_core::Duration;
use rumormill_core::store::{Key, Value};
use rumormill_rollout::{DEADLINE_MAX, Waves};
use serde::{Deserialize, Serialize};

/// Minimum interval of a health check. It exceeds the duration of a check.
const CHECK_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// A change of the modelled services, or an operator's command. Each machine can run one service.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
pub enum RolloutStep {
    /// Adds a staged consumer to machines, and starts their service if it is their first one.
    Deploy {
        /// The machines. An empty list selects all.
        #[serde(default)]
        nodes: Vec<u32>,
        /// The register that the consumer loads into the service. It need not exist yet.
        key: String,
        /// Duration of the consumer's command, in microseconds.
        command_us: Duration,
        /// Interval of the service's health check, in microseconds.
        check_us: Duration,
    },
    /// Declares values as harmful. It applies when a service next loads one of them.
    Defect(Defect),
    /// Starts a rollout to the machines that have a consumer of the key, in index order.
    Start {
        /// The node that accepts the command.
        node: u32,
        /// The register.
        key: String,
        /// The new value.
        value: serde_json::Value,
        /// The sizes of the waves, such as `1,10%,100%`.
        waves: String,
        /// How long each participant must run the value, in microseconds.
        soak_us: Duration,
        /// The time limit of the rollout, in microseconds.
        deadline_us: Duration,
        /// Whether to exclude the machines that cannot participate. Otherwise they prevent the start.
        #[serde(default)]
        without_unavailable: bool,
    },
    /// Aborts the rollout of a key.
    Abort {
        /// The node that accepts the command.
        node: u32,
        /// The register.
        key: String,
    },
    /// Removes the value and the outputs of a key's ended rollout.
    Purge {
        /// The node that accepts the command.
        node: u32,
        /// The register.
        key: String,
    },
    /// Kills a consumer between two requests, so that its node notices only after a timeout. Its output stays in use.
    StopConsumer {
        /// The machine.
        node: u32,
        /// The consumer, counted from 0 in the order of deployment.
        consumer: u32,
    },
    /// Starts or restarts a consumer.
    StartConsumer {
        /// The machine.
        node: u32,
        /// The consumer, counted from 0 in the order of deployment.
        consumer: u32,
    },
    /// Makes a node replicate rollouts without acting on them.
    RelayOnly {
        /// The node.
        node: u32,
    },
    /// Prevents a node from saving start marks.
    FailMarks {
        /// The node.
        node: u32,
    },
    /// Makes all nodes ignore a rule of the protocol, to show what the rule prevents.
    OmitRule(RolloutRule),
    /// Sets how all services load a value, and how they are checked.
    Service(ServiceBehaviour),
    /// Sets the options of all later [`Start`](Self::Start) steps.
    Options(StartOptions),
}

/// The behaviour of the modelled services. By default they reload without an outage, and one failed check counts.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ServiceBehaviour {
    /// Whether a service is down while a command replaces its value.
    pub restarts: bool,
    /// How long a restarting service stays down after the command has returned, in microseconds.
    pub startup_us: Duration,
    /// The number of failed checks that make a service unhealthy, or fail a participant.
    pub failures: u32,
}

impl Default for ServiceBehaviour {
    fn default() -> Self {
        Self { restarts: false, startup_us: Duration::ZERO, failures: 1 }
    }
}

/// Further options of a rollout.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct StartOptions {
    /// The time for which failed checks are tolerated, in microseconds. By default, it is the duration of the command.
    pub warm_up_us: Option<Duration>,
    /// Whether unhealthy participants start.
    pub repair: bool,
}

/// The harm that some values do.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Defect {
    /// The defect applies to the JSON strings that start with this prefix.
    pub prefix: String,
    /// The effect of such a value.
    pub symptom: Symptom,
    /// Time from loading the value to the symptom, in microseconds. A rejection has no delay.
    #[serde(default)]
    pub after_us: Duration,
    /// The affected machines. An empty list selects all.
    #[serde(default)]
    pub nodes: Vec<u32>,
}

/// The effect of a harmful value.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Symptom {
    /// The consumer's command fails, and the service keeps its previous value.
    Rejected,
    /// The service fails its health checks until it loads another value.
    FailsChecks,
    /// The service fails, and the node crashes. The node restarts with its data two seconds later.
    KillsNode,
    /// The machine loses power, and boots two seconds later.
    KillsMachine,
    /// The service keeps crashing and restarting, so that every second check fails.
    CrashLoop,
    /// The machine loses power for 30 seconds, which is normally long enough for its peers to mark it as down.
    HaltsMachine,
}

/// A rule of the rollout protocol.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum RolloutRule {
    /// The soak begins when all consumers have confirmed the value.
    Confirmation,
    /// A pass needs a check that started after the soak.
    FreshCheck,
    /// An unreachable participant is never skipped.
    NoSkipping,
    /// A start mark survives a restart.
    StartMark,
    /// A consumer restores its stable output when the staged value is withdrawn.
    Restore,
    /// A node that sees all passes writes the value.
    Commit,
    /// The commit has the plan's timestamp.
    PlanTimestamp,
    /// Failed checks count even if they are not consecutive.
    AccumulatedFailures,
    /// Failed checks are tolerated during the warm-up.
    WarmUp,
    /// A node neither starts nor commits while an earlier participant is down or unknown.
    LiveParticipants,
}

impl Symptom {
    pub(crate) fn cuts_power(self) -> bool {
        matches!(self, Self::KillsMachine | Self::HaltsMachine)
    }
}

impl Defect {
    /// Creates a defect that affects all machines.
    pub fn new(prefix: &str, symptom: Symptom, after_us: Duration) -> Self {
        Self { prefix: prefix.into(), symptom, after_us, nodes: Vec::new() }
    }

    pub(crate) fn applies_to(&self, value: &Value, node: u32) -> bool {
        let affects_node = self.nodes.is_empty() || self.nodes.contains(&node);
        affects_node && value.to_json().as_str().is_some_and(|text| text.starts_with(&self.prefix))
    }
}

impl RolloutStep {
    pub(super) fn validate(&self) -> Result<(), ScenarioError> {
        match self {
            Self::Deploy { key, command_us, check_us, .. } => {
                Key::new(key).map_err(ScenarioError::Key)?;
                if *command_us > SLOW_MAX {
                    return Err(ScenarioError::Slow(*command_us));
                }
                if !(CHECK_INTERVAL_MIN..=SLOW_MAX).contains(check_us) {
                    return Err(ScenarioError::Rollout("the check interval must be 100 ms to 60 s"));
                }
            }
            Self::Start { key, value, waves, soak_us, deadline_us, .. } => {
                Key::new(key).map_err(ScenarioError::Key)?;
                Value::json(value).map_err(ScenarioError::Value)?;
                if waves.parse::<Waves>().is_err() {
                    return Err(ScenarioError::Rollout(
                        "the waves must be a list of sizes, such as 1,10%,100%",
                    ));
                }
                if deadline_us <= soak_us || *deadline_us > DEADLINE_MAX {
                    return Err(ScenarioError::Rollout(
                        "the deadline must exceed the soak, and be at most 7 days",
                    ));
                }
            }
            Self::Abort { key, .. } | Self::Purge { key, .. } => {
                Key::new(key).map_err(ScenarioError::Key)?;
            }
            Self::Service(service) if service.startup_us > SLOW_MAX => {
                return Err(ScenarioError::Slow(service.startup_us));
            }
            Self::Service(service) if service.failures == 0 => {
                return Err(ScenarioError::Rollout("the number of failures must be at least 1"));
            }
            Self::Options(options) if options.warm_up_us > Some(DEADLINE_MAX) => {
                return Err(ScenarioError::Rollout("the warm-up must be at most 7 days"));
            }
            _ => {}
        }
        Ok(())
    }

    /// Returns the nodes that the step names.
    pub(super) fn nodes_mut(&mut self) -> &mut [u32] {
        match self {
            Self::Deploy { nodes, .. } | Self::Defect(Defect { nodes, .. }) => nodes,
            Self::Start { node, .. }
            | Self::Abort { node, .. }
            | Self::Purge { node, .. }
            | Self::StopConsumer { node, .. }
            | Self::StartConsumer { node, .. }
            | Self::RelayOnly { node }
            | Self::FailMarks { node } => std::slice::from_mut(node),
            Self::OmitRule(_) | Self::Service(_) | Self::Options(_) => &mut [],
        }
    }
}
