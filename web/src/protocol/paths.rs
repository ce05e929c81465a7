//! Types and descriptions for injected faults: blocked or slow network paths, slow processes and clock skew.

use crate::format::{group, seconds};
use rumormill_core::NodeId;
use serde::{Deserialize, Serialize};

/// Maximum number of blocked network paths, and separately of slow ones, in one report to the UI.
pub const PATHS_MAX: usize = 200;

/// Maximum number of names in a list of affected peers.
const LISTED_MAX: usize = 8;

/// A blocked or slow network path between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Path {
    /// The node at one end of the path. If only one direction is blocked, this is the sender.
    pub from: u16,
    pub to: u16,
    pub state: PathState,
}

/// The kind of fault on the network path between two nodes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum PathState {
    /// Messages from `from` to `to` are dropped; the reverse direction works.
    CutOneWay,
    Cut,
    /// The path's latency overrides the network's default latency.
    Slow,
}

/// The kinds of network fault that the cluster diagram currently shows, and that its legend must explain.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct PathSymbols {
    pub cut: bool,
    pub slow: bool,
    /// Whether the cluster diagram draws circles around nodes to show that a network partition has separated
    /// them.
    pub partition_circles: bool,
    /// Whether the cluster diagram draws a network partition as a line through the ring.
    pub border: bool,
}

impl PathSymbols {
    pub fn of(paths: &[Path]) -> Self {
        let slow = paths.iter().filter(|path| path.state == PathState::Slow).count();
        Self { cut: paths.len() > slow, slow: slow > 0, ..Self::default() }
    }
}

/// Converts blocked (sender, receiver) pairs to paths. Two nodes that are blocked in both directions produce
/// a single path.
pub(crate) fn cut_paths(
    ways: impl Iterator<Item = (u32, u32)>,
    is_cut: impl Fn(u32, u32) -> bool,
) -> impl Iterator<Item = Path> {
    ways.filter_map(move |(from, to)| {
        let state = if is_cut(to, from) { PathState::Cut } else { PathState::CutOneWay };
        // The casts cannot truncate, because the node count is below 65,536.
        (state == PathState::CutOneWay || from < to).then_some(Path {
            from: from as u16,
            to: to as u16,
            state,
        })
    })
}

/// The faults injected into a node's process, clock and network paths.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeFaults {
    /// The processing delay in microseconds.
    pub slow_us: u64,
    /// The clock offset in microseconds; positive is ahead.
    pub ahead_us: i64,
    /// Peers that cannot receive from this node.
    pub cut_to: NameList,
    /// Peers from which this node cannot receive.
    pub cut_from: NameList,
    /// Peers for which the latency to and from this node has been overridden.
    pub delayed: NameList,
    pub is_behind_nat: bool,
    pub is_outbound_only: bool,
}

/// A list of node names that is truncated for display, with the number of names omitted.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NameList {
    pub names: Vec<NodeId>,
    pub more: u32,
}

impl NameList {
    /// Keeps the first `LISTED_MAX` names in `nodes` and counts the rest.
    pub(crate) fn of(nodes: impl Iterator<Item = NodeId>) -> Self {
        let mut few = Self::default();
        for node in nodes {
            if few.names.len() < LISTED_MAX {
                few.names.push(node);
            } else {
                few.more += 1;
            }
        }
        few
    }

    fn to_text(&self) -> Option<String> {
        let names: Vec<&str> = self.names.iter().map(NodeId::as_str).collect();
        match (names.is_empty(), self.more) {
            (true, _) => None,
            (false, 0) => Some(names.join(", ")),
            (false, more) => Some(format!("{} and {} more", names.join(", "), group(u64::from(more)))),
        }
    }
}

impl NodeFaults {
    /// Returns a label and value for each fault.
    pub fn facts(&self) -> Vec<(&'static str, String)> {
        let late = (self.slow_us > 0).then(|| ("Processing delay", seconds(self.slow_us)));
        let ahead = match self.ahead_us {
            0 => None,
            us => {
                Some(format!("{}, {}", seconds(us.unsigned_abs()), if us > 0 { "ahead" } else { "behind" }))
            }
        };
        let to = self.cut_to.to_text().map(|names| format!("to {names}"));
        let from = self.cut_from.to_text().map(|names| format!("from {names}"));
        let cut: Vec<String> = to.into_iter().chain(from).collect();
        let cut = (!cut.is_empty()).then(|| ("Blocked paths", cut.join("; ")));
        let delayed = self.delayed.to_text().map(|names| ("Slow paths", format!("to and from {names}")));
        let skew = ahead.map(|words| ("Clock skew", words));
        let nat = self.is_behind_nat.then(|| ("Network", "behind NAT".to_owned()));
        let mode = self.is_outbound_only.then(|| ("Mode", "outbound-only".to_owned()));
        [late, skew, cut, delayed, nat, mode].into_iter().flatten().collect()
    }
}

/// Formats a number of blocked network paths, as in "2 paths blocked".
pub fn blocked_paths_label(count: u32) -> String {
    if count == 1 {
        "1 path blocked".to_owned()
    } else {
        format!("{} paths blocked", group(u64::from(count)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn names(count: u32) -> NameList {
        NameList::of((0..count).map(|node| NodeId::new(&format!("n{node}")).expect("a valid name")))
    }

    #[test]
    fn two_way_cut_counts_as_one_path() {
        let ways = BTreeSet::from([(0, 1), (1, 0), (2, 5), (7, 3)]);
        let paths: Vec<_> = cut_paths(ways.iter().copied(), |from, to| ways.contains(&(from, to)))
            .map(|path| (path.from, path.to, path.state))
            .collect();
        assert_eq!(
            paths,
            [(0, 1, PathState::Cut), (2, 5, PathState::CutOneWay), (7, 3, PathState::CutOneWay)]
        );
    }

    #[test]
    fn only_present_faults_are_described() {
        assert_eq!(NodeFaults::default().facts(), []);
        let trouble = NodeFaults {
            slow_us: 500_000,
            ahead_us: -60_000_000,
            cut_to: names(2),
            cut_from: names(1),
            delayed: names(10),
            ..NodeFaults::default()
        };
        let words: Vec<String> =
            trouble.facts().into_iter().map(|(name, value)| format!("{name} {value}")).collect();
        assert_eq!(
            words,
            [
                "Processing delay 0.500 s",
                "Clock skew 60.000 s, behind",
                "Blocked paths to n0, n1; from n0",
                "Slow paths to and from n0, n1, n2, n3, n4, n5, n6, n7 and 2 more"
            ]
        );
        assert_eq!([1, 1_200].map(blocked_paths_label), ["1 path blocked", "1,200 paths blocked"]);
    }
}
