//! Hints that guide the user through the Lab's default example simulation. Each hint suggests what to try
//! after the latest operation. The hints stop if the user injects a fault other than a crash or a partition.

use crate::format::hops;
use crate::lab::model::presets;
use crate::lab::model::state::Simulation;
use crate::protocol::Operation;
use crate::protocol::operation::is_fault;
use rumormill_core::Strategy;

/// Returns the hint that suggests the user's next step. Hints are shown only for the default preset with
/// unchanged settings.
pub(crate) fn guide(sim: &Simulation) -> Option<String> {
    if sim.settings.changed || sim.origin.preset != presets::initial().name {
        return None;
    }
    let done: Vec<&Operation> = sim.viewer.applied_operations().collect();
    let is_led = |operation: &&Operation| {
        !is_fault(operation) || matches!(operation, Operation::Crash(_) | Operation::Cut(_))
    };
    if !done.iter().all(is_led) {
        return None;
    }
    let has_crashed = done.iter().any(|operation| matches!(operation, Operation::Crash(_)));
    let was_cut = done.iter().any(|operation| matches!(operation, Operation::Cut(_)));
    let spread = &sim.viewer.latest.spread;
    let is_complete = sim.viewer.latest.spread.complete_us.is_some();
    Some(match done.last()? {
        Operation::Write { node: 0, .. } if done.len() == 1 && !is_complete => {
            let then = match sim.viewer.strategy() {
                Some(Strategy::Random) => "Each node periodically synchronises with a random peer.",
                _ => "It sends the write to several peers, and some of them forward it to the rest.",
            };
            format!("{} has a new write. {then}", sim.viewer.display_name(0))
        }
        Operation::Write { .. } if spread.is_partitioned => {
            "The write cannot cross the partition. Now heal the network.".to_owned()
        }
        Operation::Write { node, .. } if !is_complete => {
            format!("{} has a new write.", sim.viewer.display_name(*node))
        }
        Operation::Write { .. } => {
            let next = match (has_crashed, was_cut) {
                (false, _) => " Now crash a node.",
                (true, false) => " Now partition the network.",
                (true, true) => "",
            };
            format!("All {} nodes have the write after {}.{next}", spread.up, hops(spread.hops))
        }
        Operation::Crash(node) if was_cut => format!("{} is down.", sim.viewer.display_name(*node)),
        Operation::Crash(node) => {
            format!(
                "{} is down. Now write a value: it still reaches the other nodes.",
                sim.viewer.display_name(*node)
            )
        }
        Operation::Cut(_) => "No message crosses the partition. Now write a value.".to_owned(),
        Operation::Heal if spread.converged => "The cluster has converged.".to_owned(),
        Operation::Heal => "Anti-entropy is synchronising the two sides.".to_owned(),
        _ => return None,
    })
}
