//! Operations on a simulated cluster, their mapping to simulator actions, and partition groups.

use crate::protocol::service;
use rumormill_core::{Duration, Tuning};
use rumormill_sim::{Act, Latency, Network};
use serde::{Deserialize, Serialize};

/// A write, fault or settings change that the user or a script applies to the simulated cluster. Append new
/// variants, because shared Lab URLs encode the variant index.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Operation {
    /// Sets a register on a node. The value is parsed as JSON if possible, otherwise used as a string.
    Write {
        node: u32,
        key: String,
        value: String,
    },
    /// Writes to a multi-value register, which keeps concurrent writes.
    Put {
        node: u32,
        key: String,
        /// The value to write. It is parsed as JSON if possible, and otherwise used as a string.
        value: String,
    },
    /// Adds to a counter on a node.
    Increment {
        node: u32,
        key: String,
        by: i64,
    },
    /// Deletes a key on a node.
    Delete {
        node: u32,
        key: String,
    },
    /// Crashes a node.
    Crash(u32),
    /// Restarts a stopped node without its data.
    Restart(u32),
    /// Restarts a stopped node with its data.
    RestartWithData(u32),
    /// Suspends a node's process until it is resumed.
    Pause(u32),
    Resume(u32),
    /// Adds a processing delay to a node.
    Slow {
        node: u32,
        /// The delay in microseconds; 0 removes it.
        delay_us: u64,
    },
    /// Offsets a node's clock from the true time.
    Skew {
        node: u32,
        /// The offset in microseconds; positive is ahead.
        skew_us: i64,
    },
    /// Makes a node leave gracefully.
    Leave(u32),
    /// Partitions these nodes from the rest of the cluster. If the network is already partitioned, each side
    /// is split further.
    Cut(Vec<u32>),
    /// Blocks messages in one direction between two nodes.
    CutOneWay {
        from: u32,
        /// The node that no longer receives messages from `from`.
        to: u32,
    },
    /// Overrides the latency between two nodes.
    DelayLink {
        a: u32,
        b: u32,
        /// The latency in microseconds; `None` restores the default.
        latency_us: Option<u64>,
    },
    /// Drops the in-flight message with this ID.
    Drop(u64),
    Heal,
    /// Changes the gossip settings of all nodes.
    Tune(Tuning),
    /// Changes the network settings.
    Network(Network),
    /// Adds an element to a set on a node.
    Add {
        node: u32,
        key: String,
        /// The element, parsed like the value of [`Operation::Write`].
        element: String,
    },
    /// Assigns the nodes to zones.
    Zones {
        /// The number of nodes in each zone. Zones are filled in node order, and any remaining nodes form an
        /// additional zone.
        sizes: Vec<u32>,
        /// The latency between zones in microseconds.
        latency_us: u64,
    },
    /// Adds latency between a node and all other nodes, as if it had moved further away.
    Move {
        node: u32,
        /// The extra latency in each direction, in microseconds; 0 moves the node back.
        away_us: u64,
        /// The direction in which the node is drawn from its zone's centre, in degrees clockwise from the
        /// right.
        degrees: i16,
    },
    /// Puts a node behind its own NAT router, so that no other node can dial it.
    Nat(u32),
    /// Lets all nodes dial a node again.
    RemoveNat(u32),
    /// Restarts a node with its data as an outbound-only node.
    OutboundOnly(u32),
    /// Starts the simulated [service] on all machines.
    DeployService,
    /// Starts a rollout of a new configuration for the service.
    RollOut {
        node: u32,
        value: String,
    },
    /// Stops a node together with its machine, which then is silent.
    Halt(u32),
}

/// An operation and its time. Shared Lab URLs encode the fields in this order.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TimedOperation {
    /// The time since the start of the run, in microseconds.
    pub at_us: u64,
    pub operation: Operation,
}

impl TimedOperation {
    pub fn new(at_us: u64, operation: Operation) -> Self {
        Self { at_us, operation }
    }
}

/// The default latency between network zones, in microseconds. It is noticeably above the Lab's default latency of
/// 100 ms between nodes.
pub const ZONE_LATENCY_US: u64 = 300_000;

/// Returns an operation that splits the nodes into `count` zones of similar size.
pub fn even_zones(count: u32, nodes: u32, latency_us: u64) -> Operation {
    let sizes = (0..count).map(|zone| (zone + 1) * nodes / count - zone * nodes / count);
    Operation::Zones { sizes: sizes.filter(|size| *size > 0).collect(), latency_us }
}

/// Converts an operation to simulator actions. `groups` gives, for each node, its side of the network
/// partition after the operation.
pub(crate) fn to_acts(operation: &Operation, groups: &[u8]) -> Vec<Act> {
    let json = |value: &str| serde_json::from_str(value).unwrap_or_else(|_| value.into());
    let act = match operation {
        Operation::DeployService => return service::deployment(),
        Operation::RollOut { node, value } => service::rollout(*node, value),
        Operation::Nat(node) => Act::Nat { nodes: vec![*node] },
        Operation::RemoveNat(node) => Act::Public { node: *node },
        Operation::OutboundOnly(node) => Act::OutboundOnly { node: *node },
        Operation::Write { node, key, value } => {
            Act::Set { node: *node, key: key.clone(), value: json(value) }
        }
        Operation::Put { node, key, value } => Act::Put { node: *node, key: key.clone(), value: json(value) },
        Operation::Add { node, key, element } => {
            Act::Add { node: *node, key: key.clone(), value: json(element) }
        }
        Operation::Increment { node, key, by } => Act::Increment { node: *node, key: key.clone(), by: *by },
        Operation::Delete { node, key } => Act::Delete { node: *node, key: key.clone() },
        Operation::Crash(node) => Act::Crash { node: *node },
        Operation::Halt(node) => Act::Halt { node: *node },
        Operation::Restart(node) => Act::Restart { node: *node, data: false, moved: false },
        Operation::RestartWithData(node) => Act::Restart { node: *node, data: true, moved: false },
        Operation::Leave(node) => Act::Leave { node: *node },
        Operation::Pause(node) => Act::Pause { node: *node },
        Operation::Resume(node) => Act::Resume { node: *node },
        Operation::Slow { node, delay_us } => {
            Act::Slow { node: *node, delay_us: Duration::from_micros(*delay_us) }
        }
        Operation::Skew { node, skew_us } => Act::Clock { node: *node, skew_us: *skew_us },
        Operation::Cut(_) => Act::Partition { groups: partition_sides(groups) },
        Operation::CutOneWay { from, to } => Act::CutOneWay { from: *from, to: *to },
        Operation::DelayLink { a, b, latency_us } => {
            let latency = latency_us.map(|us| Latency::Fixed(Duration::from_micros(us)));
            Act::DelayLink { a: *a, b: *b, latency }
        }
        Operation::Drop(frame) => Act::Drop { frame: *frame },
        Operation::Zones { sizes, latency_us } => {
            Act::Zones { sizes: sizes.clone(), latency: Latency::Fixed(Duration::from_micros(*latency_us)) }
        }
        Operation::Move { node, away_us, .. } => {
            Act::Move { node: *node, away_us: Duration::from_micros(*away_us) }
        }
        Operation::Heal => Act::Heal,
        Operation::Tune(tuning) => Act::Tune(*tuning),
        Operation::Network(network) => Act::Network(*network),
    };
    vec![act]
}

/// Returns a short label for `operation`, such as "crash n07". It labels the operation in the chart, and
/// names the alternative history that starts if the operation is applied in the past.
pub fn name(operation: &Operation, display_name: &dyn Fn(u32) -> String) -> String {
    let of = |what: &str, node: u32| [what, " ", &display_name(node)].concat();
    match operation {
        Operation::Write { node, .. } => of("write", *node),
        Operation::Put { node, .. } => of("put", *node),
        Operation::Add { node, .. } => of("add", *node),
        Operation::Increment { node, .. } => of("increment", *node),
        Operation::Delete { node, .. } => of("delete", *node),
        Operation::Crash(node) => of("crash", *node),
        Operation::Restart(node) | Operation::RestartWithData(node) => of("restart", *node),
        Operation::Halt(node) => of("halt", *node),
        Operation::Leave(node) => of("leave", *node),
        Operation::Pause(node) => of("pause", *node),
        Operation::Resume(node) => of("resume", *node),
        Operation::Slow { node, .. } => of("slow", *node),
        Operation::Skew { node, .. } => of("clock", *node),
        Operation::Cut(nodes) if nodes.len() == 1 => of("isolate", nodes[0]),
        Operation::Cut(_) => "partition".to_owned(),
        Operation::CutOneWay { from, to } => format!("block {} > {}", display_name(*from), display_name(*to)),
        Operation::DelayLink { a, b, latency_us: None } => {
            format!("no delay {} - {}", display_name(*a), display_name(*b))
        }
        Operation::DelayLink { a, b, .. } => format!("delay {} - {}", display_name(*a), display_name(*b)),
        Operation::Drop(_) => "drop".to_owned(),
        Operation::Zones { .. } => "zones".to_owned(),
        Operation::Move { node, .. } => of("move", *node),
        Operation::Nat(node) => of("NAT", *node),
        Operation::RemoveNat(node) => of("no NAT", *node),
        Operation::OutboundOnly(node) => of("outbound-only", *node),
        Operation::DeployService => "service".to_owned(),
        Operation::RollOut { .. } => "rollout".to_owned(),
        Operation::Heal => "heal".to_owned(),
        Operation::Tune(_) => "settings".to_owned(),
        Operation::Network(_) => "network".to_owned(),
    }
}

/// Returns `true` if the operation injects a fault.
pub fn is_fault(operation: &Operation) -> bool {
    match operation {
        Operation::Crash(_)
        | Operation::Halt(_)
        | Operation::Leave(_)
        | Operation::Pause(_)
        | Operation::Drop(_) => true,
        Operation::Cut(_) | Operation::CutOneWay { .. } | Operation::Skew { .. } | Operation::Nat(_) => true,
        Operation::DelayLink { latency_us, .. } => latency_us.is_some(),
        Operation::Slow { delay_us, .. } => *delay_us > 0,
        _ => false,
    }
}

/// Returns `true` if the operation changes the gossip or network settings.
pub fn changes_settings(operation: &Operation) -> bool {
    matches!(operation, Operation::Tune(_) | Operation::Network(_))
}

/// Returns `true` if the operation is a write.
pub fn is_write(operation: &Operation) -> bool {
    matches!(
        operation,
        Operation::Write { .. }
            | Operation::Put { .. }
            | Operation::Add { .. }
            | Operation::Increment { .. }
            | Operation::Delete { .. }
    )
}

/// Returns `true` if `later` would replace the value or the zones that `earlier` has set.
pub(crate) fn overwrites(later: &Operation, earlier: &Operation) -> bool {
    if let (Operation::Zones { .. }, Operation::Zones { .. }) = (later, earlier) {
        return true;
    }
    assigned_key(later).is_some_and(|key| Some(key) == assigned_key(earlier))
}

/// Returns the key whose value the operation replaces.
fn assigned_key(operation: &Operation) -> Option<&str> {
    match operation {
        Operation::Write { key, .. } | Operation::Put { key, .. } | Operation::Delete { key, .. } => {
            Some(key)
        }
        Operation::RollOut { .. } => Some(service::CONFIG_KEY),
        _ => None,
    }
}

/// Returns the nodes on each side of a network partition, given the side that each node is on.
pub(crate) fn partition_sides(groups: &[u8]) -> Vec<Vec<u32>> {
    let count = groups.iter().max().map_or(0, |last| usize::from(*last) + 1);
    let mut parts = vec![Vec::new(); count];
    for (node, group) in (0..).zip(groups) {
        parts[usize::from(*group)].push(node);
    }
    parts
}

/// Returns each node's side of the partition after `operation`, or the reason for rejecting the operation.
pub(crate) fn groups_after(operation: &Operation, groups: &[u8], count: u32) -> Result<Vec<u8>, String> {
    match operation {
        Operation::Cut(nodes) => split(groups, count, nodes),
        Operation::Heal => Ok(Vec::new()),
        _ => Ok(groups.to_vec()),
    }
}

/// Splits each partition group into the nodes that are in `nodes` and those that are not, and returns each
/// node's new group. Groups are numbered in order of their first node, so equal partitions have equal
/// numbering.
pub(crate) fn split(groups: &[u8], count: u32, nodes: &[u32]) -> Result<Vec<u8>, String> {
    let mut inside = vec![false; count as usize];
    for &node in nodes {
        *inside.get_mut(node as usize).ok_or_else(|| format!("node {node} does not exist"))? = true;
    }
    let mut seen: Vec<(u8, bool)> = Vec::new();
    let mut split = Vec::with_capacity(count as usize);
    for (node, inside) in inside.into_iter().enumerate() {
        let part = (groups.get(node).copied().unwrap_or(0), inside);
        let number = seen.iter().position(|known| *known == part).unwrap_or_else(|| {
            seen.push(part);
            seen.len() - 1
        });
        split.push(u8::try_from(number).map_err(|_| "a partition can have at most 256 groups".to_owned())?);
    }
    if seen.len() < 2 {
        return Err("a partition needs nodes on both sides".to_owned());
    }
    Ok(split)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nested_partitions_create_more_groups() {
        let halves = split(&[], 4, &[2, 3]).unwrap();
        assert_eq!(halves, [0, 0, 1, 1]);
        assert_eq!(split(&halves, 4, &[1, 3]).unwrap(), [0, 1, 2, 3]);
        assert_eq!(partition_sides(&[0, 1, 0]), [vec![0, 2], vec![1]]);
        assert!(split(&[], 4, &[]).is_err(), "one side is empty");
        assert!(split(&[], 2, &[0, 1]).is_err(), "the other side is empty");
        assert!(split(&[], 2, &[2]).is_err(), "no such node");
    }
}
