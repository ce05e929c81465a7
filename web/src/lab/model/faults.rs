//! The table of node faults, from which their buttons, shortcuts and help entries are generated.

use crate::protocol::{NodeState, Operation};
use crate::ui::IconName;

/// A fault or recovery action for a node.
#[derive(Debug)]
pub struct Fault {
    /// The `data-testid` by which browser tests find the button that applies this fault.
    pub name: &'static str,
    pub label: &'static str,
    /// A one-sentence description of the fault, shown as its button's tooltip.
    pub description: &'static str,
    /// The shortcut key. Faults that never apply to the same node state can share a key.
    pub key: &'static str,
    /// The button's icon. Faults with an icon are always visible in the inspector and the node table. The
    /// others are under "More actions".
    pub icon: Option<IconName>,
    /// Returns `true` if the fault applies to a node in this state.
    pub applies: fn(NodeState) -> bool,
    /// Builds the cluster operations that simulate the fault.
    pub effect: Effect,
}

/// A function that builds the cluster operations for a fault.
#[derive(Clone, Copy, Debug)]
pub enum Effect {
    Node(fn(u32) -> Vec<Operation>),
    /// A fault between two nodes. The arguments are the selected node and a second node that the user names.
    Link(fn(u32, u32) -> Vec<Operation>),
}

/// All faults that the user can apply to a node, in the order in which their buttons are shown.
pub const FAULTS: &[Fault] = &[
    fault(
        "node-crash",
        "Crash",
        "k",
        "Stop the node without notifying its peers",
        Effect::Node(|node| vec![Operation::Crash(node)]),
    )
    .with(IconName::Crash),
    fault(
        "node-restart",
        "Restart",
        "k",
        "Restart the node with an empty store",
        Effect::Node(|node| vec![Operation::Restart(node)]),
    )
    .with(IconName::Restart)
    .when(|state| !state.is_up()),
    fault(
        "node-restart-data",
        "Restart with data",
        "r",
        "Restart the node with its previous store",
        Effect::Node(|node| vec![Operation::RestartWithData(node)]),
    )
    .with(IconName::Save)
    .when(|state| !state.is_up()),
    fault(
        "node-cut-off",
        "Isolate",
        "p",
        "Partition the node from all others",
        Effect::Node(|node| vec![Operation::Cut(vec![node])]),
    )
    .with(IconName::Cut),
    fault(
        "node-leave",
        "Leave",
        "q",
        "Leave the cluster gracefully and stop",
        Effect::Node(|node| vec![Operation::Leave(node)]),
    ),
    fault(
        "node-pause",
        "Pause",
        "z",
        "Suspend the node's process",
        Effect::Node(|node| vec![Operation::Pause(node)]),
    )
    .when(|state| state.is_up() && state != NodeState::Paused),
    fault(
        "node-resume",
        "Resume",
        "z",
        "Resume the process and deliver its queued messages",
        Effect::Node(|node| vec![Operation::Resume(node)]),
    )
    .when(|state| state == NodeState::Paused),
    fault(
        "node-slow",
        "Slow down",
        "s",
        "Add a processing delay of 500 ms",
        Effect::Node(|node| vec![Operation::Slow { node, delay_us: 500_000 }]),
    ),
    fault(
        "node-skew",
        "Skew clock",
        "t",
        "Set the node's clock one minute ahead",
        Effect::Node(|node| vec![Operation::Skew { node, skew_us: 60_000_000 }]),
    ),
    fault(
        "node-well",
        "Reset timing",
        "a",
        "Remove the processing delay and the clock skew",
        Effect::Node(|node| {
            vec![Operation::Slow { node, delay_us: 0 }, Operation::Skew { node, skew_us: 0 }]
        }),
    ),
    fault(
        "node-away",
        "Add latency",
        "e",
        "Add 300 ms to all messages to and from the node",
        Effect::Node(|node| {
            vec![Operation::Move { node, away_us: 300_000, degrees: (node * 137 % 360) as i16 }]
        }),
    ),
    fault(
        "node-near",
        "Remove latency",
        "E",
        "Remove the node's extra latency",
        Effect::Node(|node| vec![Operation::Move { node, away_us: 0, degrees: 0 }]),
    ),
    fault(
        "node-nat",
        "Add NAT",
        "n",
        "Prevent other nodes from dialling the node",
        Effect::Node(|node| vec![Operation::Nat(node)]),
    ),
    fault(
        "node-remove-nat",
        "Remove NAT",
        "N",
        "Let other nodes dial the node again",
        Effect::Node(|node| vec![Operation::RemoveNat(node)]),
    ),
    fault(
        "node-outbound-only",
        "Use hubs",
        "b",
        "Restart the node as an outbound-only node with two hubs",
        Effect::Node(|node| vec![Operation::OutboundOnly(node)]),
    ),
    fault(
        "cut-one-way",
        "Block one way",
        "o",
        "Drop all messages from this node to the other one",
        Effect::Link(|from, to| vec![Operation::CutOneWay { from, to }]),
    ),
    fault(
        "delay-link",
        "Delay link",
        "l",
        "Set the latency between the two nodes to 1 s",
        Effect::Link(|a, b| vec![Operation::DelayLink { a, b, latency_us: Some(1_000_000) }]),
    ),
    fault(
        "end-delay",
        "Reset link",
        "L",
        "Restore the default latency between the two nodes",
        Effect::Link(|a, b| vec![Operation::DelayLink { a, b, latency_us: None }]),
    ),
    fault(
        "conflict",
        "Conflict",
        "v",
        "Write one multi-value key on both nodes concurrently",
        Effect::Link(|a, b| vec![put(a, "tea"), put(b, "coffee")]),
    ),
];

/// Returns the fault for a shortcut key, preferring one that applies in `state`.
pub fn of_key(key: &str, state: Option<NodeState>) -> Option<&'static Fault> {
    let of_key = FAULTS.iter().filter(|fault| fault.key == key);
    of_key.min_by_key(|fault| !state.is_none_or(fault.applies))
}

impl Fault {
    /// Returns `true` if the fault needs a second node.
    pub fn is_of_link(&self) -> bool {
        matches!(self.effect, Effect::Link(_))
    }

    const fn with(self, icon: IconName) -> Self {
        Self { icon: Some(icon), ..self }
    }

    const fn when(self, applies: fn(NodeState) -> bool) -> Self {
        Self { applies, ..self }
    }
}

impl PartialEq for Fault {
    fn eq(&self, other: &Self) -> bool {
        self.name == other.name
    }
}

const fn fault(
    name: &'static str,
    label: &'static str,
    key: &'static str,
    about: &'static str,
    effect: Effect,
) -> Fault {
    Fault { name, label, description: about, key, icon: None, applies: NodeState::is_up, effect }
}

fn put(node: u32, value: &str) -> Operation {
    Operation::Put { node, key: "choice".into(), value: value.into() }
}

#[cfg(test)]
pub(crate) fn named(name: &str) -> &'static Fault {
    FAULTS.iter().find(|fault| fault.name == name).expect("unknown fault")
}
