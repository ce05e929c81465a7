//! Actions that can be applied to a cluster: client writes, faults and recoveries. This module defines and
//! validates them, and `sim::acts` executes them.

use super::{Network, RolloutStep, ScenarioError};
use crate::latency::Latency;
use rumormill_core::Duration;
use rumormill_core::config::Tuning;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Health, Service};
use serde::{Deserialize, Serialize};

/// Maximum processing delay of a slow node. It equals the maximum network latency, `LATENCY_MAX`.
pub const SLOW_MAX: Duration = Duration::from_secs(60);

/// Maximum clock offset in either direction: ten years. A dead clock battery can cause larger errors, but ten
/// years already exceed every time limit of the protocol.
pub const SKEW_MAX: Duration = Duration::from_secs(10 * 365 * 24 * 3_600);

/// Maximum clock drift in either direction, in parts per million (50%). Real oscillators stay below 500 ppm
/// (the limit of NTP, RFC 5905). Larger values model virtual machines that are starved of CPU time.
pub const DRIFT_PPM_MAX: u32 = 500_000;

/// Minimum mean time for which a flapping link or a node under churn stays up or down. It limits the number
/// of state changes, and is shorter than any timeout.
pub const TURN_MIN: Duration = Duration::from_millis(1);

/// An action applied to the cluster from outside, such as a write or a fault. Nodes are identified by their
/// index.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case", deny_unknown_fields)]
#[doc(alias = "action", alias = "fault")]
pub enum Act {
    /// Sets a last-writer-wins register.
    Set {
        /// The node that accepts the write.
        node: u32,
        /// Key of the register.
        key: String,
        /// The new value.
        value: serde_json::Value,
    },
    /// Sets a last-writer-wins register with a TTL.
    SetFor {
        /// The node that accepts the write.
        node: u32,
        /// Key of the register.
        key: String,
        /// The new value.
        value: serde_json::Value,
        /// TTL of the value, in microseconds.
        ttl_us: Duration,
    },
    /// Writes to a multi-value register, replacing all values that the node has seen.
    Put {
        /// The node that accepts the write.
        node: u32,
        /// Key of the register.
        key: String,
        /// The new value.
        value: serde_json::Value,
    },
    /// Adds to a counter.
    Increment {
        /// The node that accepts the write.
        node: u32,
        /// Key of the counter.
        key: String,
        /// Amount to add. A negative amount subtracts.
        by: i64,
    },
    /// Adds an element to a set.
    Add {
        /// The node that accepts the write.
        node: u32,
        /// Key of the set.
        key: String,
        /// The element to add.
        value: serde_json::Value,
    },
    /// Removes an element from a set.
    Remove {
        /// The node that accepts the write.
        node: u32,
        /// Key of the set.
        key: String,
        /// The element to remove.
        value: serde_json::Value,
    },
    /// Deletes a key, whether it contains a register, a counter or a set.
    Delete {
        /// The node that accepts the write.
        node: u32,
        /// The key to delete.
        key: String,
    },
    /// Kills a node's process. Its machine resets its links and refuses new ones, so its peers notice quickly. Its data stays
    /// on disk.
    Crash {
        /// The node to crash.
        node: u32,
    },
    /// Restarts a stopped node with a new generation. It rejoins through the nodes with the lowest indices.
    Restart {
        /// The node to restart.
        node: u32,
        /// Whether the node keeps the data on its disk. Otherwise that data is discarded.
        #[serde(default)]
        data: bool,
        /// Whether the node restarts at a new address.
        #[serde(default)]
        moved: bool,
    },
    /// Takes a backup of the data of a running node.
    Backup {
        /// The node to back up.
        node: u32,
    },
    /// Replaces the disk of a stopped node with its latest backup, regardless of the backup's age.
    Restore {
        /// The node to restore.
        node: u32,
    },
    /// Makes a node leave the cluster gracefully and stop.
    Leave {
        /// The node that leaves.
        node: u32,
    },
    /// Pauses a node's process. It handles no input until it is resumed.
    Pause {
        /// The node to pause.
        node: u32,
    },
    /// Resumes a paused node, which then handles its queued input.
    Resume {
        /// The node to resume.
        node: u32,
    },
    /// Delays all input of a node, including its timers.
    Slow {
        /// The node to slow down.
        node: u32,
        /// Time for which each input of the node is delayed, in microseconds. 0 restores normal speed.
        delay_us: Duration,
    },
    /// Delays the incoming frames of a node but not its timers. This models a process that is starved of CPU
    /// time.
    ReadLate {
        /// The affected node.
        node: u32,
        /// Distribution of the delay with which the node reads each frame. `None` removes the delay.
        #[serde(default)]
        by: Option<Latency>,
    },
    /// Sets a machine's clock to the true time plus an offset. The time of a running engine never decreases,
    /// so a backward jump takes effect only after a restart.
    Clock {
        /// The node whose clock is set.
        node: u32,
        /// Offset from the true time, in microseconds. Positive if the clock is ahead.
        skew_us: i64,
    },
    /// Changes the drift of a machine's clock.
    Drift {
        /// The node whose clock drifts.
        node: u32,
        /// Drift in parts per million. Positive if the clock runs fast.
        ppm: i32,
    },
    /// Partitions the network, replacing any earlier partition. Nodes that are not listed form one further
    /// group.
    Partition {
        /// Groups of nodes that can reach only each other.
        groups: Vec<Vec<u32>>,
    },
    /// Blocks the traffic between two nodes in both directions.
    CutLink {
        /// Index of the first of the two nodes whose traffic is blocked.
        a: u32,
        /// Index of the second of the two nodes whose traffic is blocked.
        b: u32,
    },
    /// Blocks the traffic between two nodes in one direction.
    CutOneWay {
        /// Index of the node whose frames to `to` are blocked.
        from: u32,
        /// Index of the node that no longer receives frames from `from`.
        to: u32,
    },
    /// Ends any network partition, restores all cut paths, and stops links from flapping.
    Heal,
    /// Overrides the latency between two nodes for subsequent frames.
    DelayLink {
        /// Index of the first of the two nodes whose latency is overridden.
        a: u32,
        /// Index of the second of the two nodes whose latency is overridden.
        b: u32,
        /// The new latency. `None` removes the override.
        #[serde(default)]
        latency: Option<Latency>,
    },
    /// Divides the nodes into zones, in index order. Each node advertises its zone in the tag `zone`.
    Zones {
        /// Number of nodes in each zone. Any nodes beyond the sum of these sizes form one more zone.
        sizes: Vec<u32>,
        /// Latency between different zones.
        latency: Latency,
    },
    /// Gives each pair of nodes a constant latency, drawn from a uniform distribution.
    Distances {
        /// Lowest latency that a pair of nodes can be given, in microseconds.
        min_us: Duration,
        /// Highest latency that a pair of nodes can be given, in microseconds.
        max_us: Duration,
    },
    /// Repeatedly cuts and restores the path between two nodes, at random intervals.
    Flap {
        /// Index of the node at one end of the flapping path.
        a: u32,
        /// Index of the node at the other end of the flapping path.
        b: u32,
        /// Mean time for which the path is open, in microseconds.
        up_us: Duration,
        /// Mean time for which the path is cut, in microseconds.
        down_us: Duration,
        /// Time at which the flapping ends, in microseconds since the start of the run. The path is open
        /// afterwards.
        until_us: Duration,
    },
    /// Repeatedly crashes and restarts nodes, at independent random intervals.
    Churn {
        /// Indices of the nodes that crash and restart. An empty list selects all nodes.
        #[serde(default)]
        nodes: Vec<u32>,
        /// Mean time for which a node runs before it crashes, in microseconds.
        up_us: Duration,
        /// Mean time between the crash of a node and its restart, in microseconds.
        down_us: Duration,
        /// Whether the nodes keep their data across restarts.
        #[serde(default)]
        data: bool,
        /// Time at which the churn ends, in microseconds since the start of the run. Nodes that are down
        /// because of the churn are restarted at that time.
        until_us: Duration,
    },
    /// Drops a frame that is in flight.
    Drop {
        /// ID of the frame. Frames are numbered from 1 in the order in which they are sent.
        frame: u64,
    },
    /// Changes the gossip settings of all nodes.
    Tune(Tuning),
    /// Changes the network conditions for subsequent frames.
    Network(Network),
    /// Publishes a service of a node, or updates it.
    Publish {
        /// The node that provides the service.
        node: u32,
        /// Name of the service.
        service: String,
        /// Health status of the service.
        health: Health,
        /// Explanation of the health status.
        #[serde(default)]
        reason: String,
        /// TTL of the health status, in milliseconds. `None` if it does not expire.
        #[serde(default)]
        ttl_ms: Option<u64>,
    },
    /// Withdraws a service of a node.
    Withdraw {
        /// The node that provides the service.
        node: u32,
        /// Name of the service.
        service: String,
    },
    /// Cuts the power of a node's machine, which is then silent as after a halt. Only committed data stays on its disk.
    PowerCut {
        /// The node that loses power.
        node: u32,
    },
    /// Adds latency to all frames to and from a node.
    Move {
        /// Index of the node whose frames take longer.
        node: u32,
        /// Latency added to each frame to or from the node, in microseconds. 0 restores the normal latency.
        away_us: Duration,
    },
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
    /// Stops a node together with its machine, which is silent until the node restarts: frames to it vanish, and dials to it
    /// time out. Its data stays on disk.
    Halt {
        /// The node that stops.
        node: u32,
    },
    /// Cuts off a zone from all other nodes, in addition to any other cuts, until the network is healed.
    CutZone {
        /// The zone, counted from 0.
        zone: u32,
    },
    /// Sets the latency between two zones, or inside one, until the nodes are divided into zones again.
    ZoneLatency {
        /// One zone, counted from 0.
        a: u32,
        /// The other zone, or the same one.
        b: u32,
        /// The one-way latency in both directions.
        latency: Latency,
    },
}

impl Act {
    /// Validates the action for a cluster of `nodes` nodes. Conditions that depend on the state of a run,
    /// such as whether a node is running, are checked when the action is applied.
    pub fn check(&self, nodes: u32) -> Result<(), ScenarioError> {
        self.referenced_nodes().into_iter().try_for_each(|node| {
            let last = nodes.saturating_sub(1);
            if node < nodes { Ok(()) } else { Err(ScenarioError::NoSuchNode { node, last }) }
        })?;
        match self {
            Self::Set { key, value, .. }
            | Self::SetFor { key, value, .. }
            | Self::Put { key, value, .. }
            | Self::Add { key, value, .. }
            | Self::Remove { key, value, .. } => {
                check_key(key)?;
                Value::json(value).map(drop).map_err(ScenarioError::Value)
            }
            Self::Increment { key, .. } | Self::Delete { key, .. } => check_key(key),
            Self::Slow { delay_us, .. } if *delay_us > SLOW_MAX => Err(ScenarioError::Slow(*delay_us)),
            Self::Clock { skew_us, .. } if skew_us.unsigned_abs() > SKEW_MAX.as_micros() => {
                Err(ScenarioError::Skew(*skew_us))
            }
            Self::Drift { ppm, .. } if ppm.unsigned_abs() > DRIFT_PPM_MAX => Err(ScenarioError::Drift(*ppm)),
            Self::Partition { groups } => {
                let mut seen = vec![false; nodes as usize];
                let twice = |&&node: &&u32| core::mem::replace(&mut seen[node as usize], true);
                let twice = groups.iter().flatten().find(twice);
                twice.map_or(Ok(()), |node| Err(ScenarioError::TwiceInPartition(*node)))
            }
            Self::CutLink { a, b } | Self::CutOneWay { from: a, to: b } => check_link_ends_differ(*a, *b),
            Self::DelayLink { a, b, latency } => {
                check_link_ends_differ(*a, *b)?;
                check_latency(*latency)
            }
            Self::Move { away_us, .. } => {
                check_latency((*away_us > Duration::ZERO).then_some(Latency::Fixed(*away_us)))
            }
            Self::ReadLate { by, .. } => check_latency(*by),
            Self::Zones { latency, .. } | Self::ZoneLatency { latency, .. } => check_latency(Some(*latency)),
            Self::Distances { min_us, max_us } => {
                check_latency(Some(Latency::Uniform { min_us: *min_us, max_us: *max_us }))
            }
            Self::Flap { a, b, up_us, down_us, .. } => {
                check_link_ends_differ(*a, *b)?;
                check_up_and_down_times(*up_us, *down_us)
            }
            Self::Churn { up_us, down_us, .. } => check_up_and_down_times(*up_us, *down_us),
            Self::SharedCpu { message_us, handshake_us } => {
                let longest = *message_us.max(handshake_us);
                if longest > SLOW_MAX { Err(ScenarioError::Slow(longest)) } else { Ok(()) }
            }
            Self::Rollout(step) => step.validate(),
            Self::Tune(tuning) => tuning.check().map_err(ScenarioError::Tuning),
            Self::Network(network) => network.check(),
            Self::Publish { service, health, reason, ttl_ms, .. } => {
                let service = Service { ttl_ms: *ttl_ms, ..Service::new(service) };
                service.with_health(*health, reason).check().map_err(ScenarioError::Service)
            }
            _ => Ok(()),
        }
    }

    /// Returns the nodes that the action refers to.
    fn referenced_nodes(&self) -> Vec<u32> {
        let mut named = Vec::new();
        self.clone().for_each_node(|node| named.push(*node));
        named
    }

    /// Returns the node and the key if the action is a write.
    pub(crate) fn write_target(&self) -> Option<(u32, &str)> {
        match self {
            Self::Set { node, key, .. }
            | Self::SetFor { node, key, .. }
            | Self::Put { node, key, .. }
            | Self::Increment { node, key, .. }
            | Self::Add { node, key, .. }
            | Self::Remove { node, key, .. }
            | Self::Delete { node, key } => Some((*node, key)),
            _ => None,
        }
    }

    /// Calls `each` with every node index in the action, so that the caller can renumber them.
    pub(crate) fn for_each_node(&mut self, mut each: impl FnMut(&mut u32)) {
        match self {
            Self::Set { node, .. }
            | Self::SetFor { node, .. }
            | Self::Put { node, .. }
            | Self::Increment { node, .. }
            | Self::Add { node, .. }
            | Self::Remove { node, .. }
            | Self::Delete { node, .. }
            | Self::Crash { node }
            | Self::Restart { node, .. }
            | Self::Backup { node }
            | Self::Restore { node }
            | Self::Leave { node }
            | Self::Pause { node }
            | Self::Resume { node }
            | Self::Slow { node, .. }
            | Self::ReadLate { node, .. }
            | Self::Move { node, .. }
            | Self::Clock { node, .. }
            | Self::Drift { node, .. }
            | Self::Publish { node, .. }
            | Self::Withdraw { node, .. }
            | Self::Public { node }
            | Self::ForgetMappings { node }
            | Self::OutboundOnly { node }
            | Self::Uplink { node, .. }
            | Self::Heartbeat { node, .. }
            | Self::Mtu { node, .. }
            | Self::Halt { node }
            | Self::PowerCut { node } => each(node),
            Self::ForgetLinks { node, peer } => {
                each(node);
                peer.iter_mut().for_each(each);
            }
            Self::Rollout(step) => step.nodes_mut().iter_mut().for_each(each),
            Self::CutLink { a, b }
            | Self::CutOneWay { from: a, to: b }
            | Self::DelayLink { a, b, .. }
            | Self::Flap { a, b, .. } => {
                each(a);
                each(b);
            }
            Self::Partition { groups } => groups.iter_mut().flatten().for_each(each),
            Self::Churn { nodes, .. } | Self::Nat { nodes } => nodes.iter_mut().for_each(each),
            Self::Heal
            | Self::Zones { .. }
            | Self::CutZone { .. }
            | Self::ZoneLatency { .. }
            | Self::Distances { .. }
            | Self::Drop { .. }
            | Self::SharedCpu { .. }
            | Self::GrowingBatches
            | Self::Tune(_)
            | Self::Network(_) => {}
        }
    }
}

fn check_latency(latency: Option<Latency>) -> Result<(), ScenarioError> {
    let validation_error = latency.and_then(Latency::validation_error);
    validation_error.map_or(Ok(()), |why| Err(ScenarioError::Latency(why)))
}

fn check_key(key: &str) -> Result<(), ScenarioError> {
    Key::new(key).map(drop).map_err(ScenarioError::Key)
}

fn check_link_ends_differ(a: u32, b: u32) -> Result<(), ScenarioError> {
    if a == b { Err(ScenarioError::LinkToItself(a)) } else { Ok(()) }
}

fn check_up_and_down_times(up_us: Duration, down_us: Duration) -> Result<(), ScenarioError> {
    if up_us.min(down_us) < TURN_MIN { Err(ScenarioError::Turn) } else { Ok(()) }
}
