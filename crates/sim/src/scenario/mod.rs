//! Scenarios: serializable descriptions of a run, shared by tests, the command line and the dashboard. This
//! module defines and validates them, and [`Sim`](crate::Sim) executes them.

mod act;
mod error;
mod file;
mod rollout;
pub(crate) mod zones;

pub use act::{Act, DRIFT_PPM_MAX, SKEW_MAX, SLOW_MAX, TURN_MIN};
pub use error::ScenarioError;
pub use rollout::{Defect, RolloutRule, RolloutStep, ServiceBehaviour, StartOptions, Symptom};

use crate::latency::Latency;
use rumormill_core::config::{FirstRound, Mode, Strategy, Tuning};
use rumormill_core::event::{TRACE_VERSION, TraceHeader};
use rumormill_core::store::Limits;
use rumormill_core::{Address, Duration, NodeId};
use serde::{Deserialize, Serialize};

/// Maximum number of nodes in a scenario. At this size, one browser tab can still simulate the propagation of
/// a write.
pub const NODES_MAX: u32 = 10_000;

/// Maximum number of actions in a scenario, far more than an interactive session produces. A file of the earlier
/// format can have half as many in each of its two lists.
pub const ACTS_MAX: usize = 20_000;

/// A probability of 100%, in parts per million.
pub const PPM: u32 = 1_000_000;

/// A complete description of a simulation run.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(from = "file::ScenarioFile")]
pub struct Scenario {
    /// Name of the scenario.
    pub name: String,
    /// Seed for all random decisions of the run.
    pub seed: u64,
    /// Number of nodes, including stopped ones.
    pub nodes: u32,
    /// Node names, in ascending order. If the list is empty, nodes are named `n` followed by their index.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub names: Vec<NodeId>,
    /// Gossip settings of all nodes.
    pub tuning: Tuning,
    /// Turns random gossip by push into rumor mongering: a node stops spreading its writes after this many contacts that
    /// deliver nothing new. Such a run is not checked for convergence. With 0, which is the default, no node ever stops.
    #[serde(skip_serializing_if = "is_zero")]
    pub interest: u32,
    /// Timing of a node's first gossip round after it starts.
    pub first_round: FirstRound,
    /// Batch sizes and retention limits of the stores.
    pub limits: Limits,
    /// Number of nodes, starting at index 0, that imitate a newer protocol version in order to test rolling
    /// upgrades.
    pub ahead: u32,
    /// Initial network conditions.
    pub network: Network,
    /// How the cluster is formed.
    pub start: Start,
    /// The scheduled actions. Actions with the same time run in list order, after all other events of that
    /// instant.
    pub acts: Vec<Timed>,
    /// Duration of the scenario, in microseconds. A simulation can continue beyond it.
    pub until_us: Duration,
}

impl Default for Scenario {
    /// Returns a scenario with five nodes that know each other, a lossless network and a duration of 30
    /// seconds.
    fn default() -> Self {
        Self {
            name: String::new(),
            seed: 1,
            nodes: 5,
            names: Vec::new(),
            tuning: Tuning::default(),
            interest: 0,
            first_round: FirstRound::default(),
            limits: Limits::default(),
            ahead: 0,
            network: Network::default(),
            start: Start::default(),
            acts: Vec::new(),
            until_us: Duration::from_secs(30),
        }
    }
}

/// How the cluster is formed at the start of a run.
#[non_exhaustive]
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Start {
    /// All nodes start with the complete member list.
    #[default]
    Known,
    /// Every node except node 0 joins the cluster through node 0, all at the same time.
    Join,
}

/// The conditions of the simulated network. It cannot gain a field, because the links of the dashboard encode it by position.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Network {
    /// One-way latency of a frame.
    pub latency: Latency,
    /// Probability that a frame is lost, in parts per million. Does not apply to handshakes, or to opening
    /// and closing links.
    pub loss_ppm: u32,
    /// Probability that a frame is delivered twice, in parts per million. Does not apply to handshakes.
    pub duplicate_ppm: u32,
    /// Probability that a frame is delayed so that later frames can overtake it, in parts per million. Does
    /// not apply to handshakes.
    pub reorder_ppm: u32,
    /// Bandwidth of each link in each direction, in bytes per second. 0 means unlimited.
    pub bandwidth_bytes_per_s: u64,
}

/// An action with its scheduled time.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Timed {
    /// Time of the action, in microseconds since the start of the run.
    pub at_us: Duration,
    /// The action to apply.
    pub act: Act,
}

impl Scenario {
    /// Returns the [default](Self::default) scenario with `nodes` nodes.
    pub fn new(nodes: u32) -> Self {
        Self { nodes, ..Self::default() }
    }

    /// Replaces [`name`](Self::name).
    pub fn with_name(self, name: impl Into<String>) -> Self {
        Self { name: name.into(), ..self }
    }

    /// Replaces [`seed`](Self::seed).
    pub fn with_seed(self, seed: u64) -> Self {
        Self { seed, ..self }
    }

    /// Replaces [`nodes`](Self::nodes).
    pub fn with_nodes(self, nodes: u32) -> Self {
        Self { nodes, ..self }
    }

    /// Replaces [`names`](Self::names).
    pub fn with_names(self, names: Vec<NodeId>) -> Self {
        Self { names, ..self }
    }

    /// Replaces [`tuning`](Self::tuning).
    pub fn with_tuning(self, tuning: Tuning) -> Self {
        Self { tuning, ..self }
    }

    /// Replaces [`interest`](Self::interest).
    pub fn with_interest(self, interest: u32) -> Self {
        Self { interest, ..self }
    }

    /// Replaces [`limits`](Self::limits).
    pub fn with_limits(self, limits: Limits) -> Self {
        Self { limits, ..self }
    }

    /// Replaces [`network`](Self::network).
    pub fn with_network(self, network: Network) -> Self {
        Self { network, ..self }
    }

    /// Replaces [`start`](Self::start).
    pub fn with_start(self, start: Start) -> Self {
        Self { start, ..self }
    }

    /// Replaces [`acts`](Self::acts).
    pub fn with_acts(self, acts: Vec<Timed>) -> Self {
        Self { acts, ..self }
    }

    /// Replaces [`until_us`](Self::until_us).
    pub fn with_until(self, until_us: Duration) -> Self {
        Self { until_us, ..self }
    }

    /// Adds an action. It runs after the other actions with the same time.
    pub fn schedule(&mut self, at_us: Duration, act: Act) {
        self.acts.push(Timed { at_us, act });
    }

    /// Returns the header line for a trace file of this scenario. `what` describes the run.
    pub fn trace_header(&self, what: &str) -> TraceHeader {
        TraceHeader {
            rumormill_trace: TRACE_VERSION,
            of: format!("{what}, {} nodes, seed {}", self.nodes, self.seed),
            known: self.start == Start::Known,
            live: false,
        }
    }

    /// Validates the scenario and returns the first error.
    pub fn check(&self) -> Result<(), ScenarioError> {
        if !(1..=NODES_MAX).contains(&self.nodes) {
            return Err(ScenarioError::Nodes(self.nodes));
        }
        if !self.names.is_empty() && !self.has_all_names() {
            return Err(ScenarioError::Names(self.nodes));
        }
        self.tuning.check().map_err(ScenarioError::Tuning)?;
        let is_random_push = self.tuning.strategy == Strategy::Random && self.tuning.mode == Mode::Push;
        if self.interest > 0 && !is_random_push {
            return Err(ScenarioError::Interest);
        }
        self.network.check()?;
        if self.acts.len() > ACTS_MAX {
            return Err(ScenarioError::Acts(self.acts.len()));
        }
        for (index, timed) in self.acts.iter().enumerate() {
            let outcome = timed.act.check(self.nodes);
            outcome.map_err(|why| ScenarioError::Act { index, why: Box::new(why) })?;
        }
        zones::check_zones_exist(&self.acts, self.nodes)
    }

    /// Returns `true` if `names` has one name per node, in strictly ascending order.
    pub fn has_all_names(&self) -> bool {
        self.names.len() == self.nodes as usize && self.names.windows(2).all(|pair| pair[0] < pair[1])
    }

    /// Returns the name of a node. The default name is `n` followed by the zero-padded index, so that names
    /// always sort in index order.
    pub fn node_id(&self, index: u32) -> NodeId {
        if let Some(name) = self.names.get(index as usize) {
            return name.clone();
        }
        NodeId::new(&self.host_name(index)).expect("generated node names are valid")
    }

    /// Returns the initial address of a node.
    pub fn address(&self, index: u32) -> Address {
        self.address_after_moves(index, 0)
    }

    /// Returns the address of a node after `moves` restarts at a new address.
    pub(crate) fn address_after_moves(&self, index: u32, moves: u32) -> Address {
        let host = self.host_name(index);
        let url = match moves {
            0 => format!("ws://{host}.sim/gossip"),
            _ => format!("ws://{host}-{}.sim/gossip", moves + 1),
        };
        Address::new(&url).expect("generated addresses are valid")
    }

    pub(crate) fn rollout_steps(&self) -> impl Iterator<Item = &RolloutStep> {
        self.acts.iter().filter_map(|timed| match &timed.act {
            Act::Rollout(step) => Some(step),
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
        self.acts.iter().any(|timed| match &timed.act {
            Act::PowerCut { .. } => true,
            Act::Rollout(RolloutStep::Defect(defect)) => defect.symptom.cuts_power(),
            _ => false,
        })
    }

    fn host_name(&self, index: u32) -> String {
        let last = self.nodes.saturating_sub(1);
        let width = last.checked_ilog10().map_or(1, |log| log as usize + 1);
        format!("n{index:0width$}")
    }
}

impl Network {
    /// Checks that the probabilities and the latency are within their limits.
    pub fn check(&self) -> Result<(), ScenarioError> {
        let chances =
            [("loss", self.loss_ppm), ("duplication", self.duplicate_ppm), ("reordering", self.reorder_ppm)];
        if let Some((what, ppm)) = chances.into_iter().find(|(_, ppm)| *ppm > PPM) {
            return Err(ScenarioError::Chance { what, ppm });
        }
        self.latency.validation_error().map_or(Ok(()), |why| Err(ScenarioError::Latency(why)))
    }
}

fn is_zero(count: &u32) -> bool {
    *count == 0
}
