//! Permanent crashes of nodes that offer a service, followed by restarts of the survivors. A restarted node can
//! learn of the crashed members only from its peers.

use super::picker::Picker;
use crate::checkers::Bounds;
use crate::scenario::{Act, Scenario, Timed};
use rumormill_core::{Duration, Health};

/// When the nodes publish their services, in seconds.
const PUBLISHED_AT: u64 = 1;

/// When the nodes crash, in seconds. Their services have been replicated by then.
const CRASHED_AT: u64 = 3;

pub(super) fn generate_outage_scenario(seed: u64, picker: &mut Picker) -> Scenario {
    // In a small cluster, a restart leaves a node alone. In a large one, member lists are compared in parts.
    let nodes = picker.pick(&[3, 3, 4, 5, 8, 20]);
    let survivors = picker.between_u32(2, (nodes - 1).min(4));
    let mut scenario = Scenario { name: format!("swarm-{seed}"), seed, nodes, ..Scenario::default() };
    let mut act = |at_s, act| scenario.acts.push(Timed { at_us: Duration::from_secs(at_s), act });
    for node in survivors..nodes {
        let service = "web".to_owned();
        act(
            PUBLISHED_AT,
            Act::Publish { node, service, health: Health::Up, reason: String::new(), ttl_ms: None },
        );
    }
    for node in survivors..nodes {
        act(CRASHED_AT, Act::Crash { node });
    }
    let mut at_s = CRASHED_AT;
    for _ in 0..picker.between(1, 3) {
        let node = picker.between_u32(0, survivors - 1);
        at_s += picker.between(1, 30);
        act(at_s, if picker.chance(50) { Act::Leave { node } } else { Act::Crash { node } });
        at_s += picker.between(1, 15);
        act(at_s, Act::Restart { node, data: picker.chance(50), moved: false });
    }
    let quiet_from = Duration::from_secs(at_s);
    let bounds = Bounds::of(&scenario.tuning, &scenario.network, nodes, quiet_from);
    let bounds = bounds.expect("the default settings guarantee convergence");
    scenario.until_us = quiet_from + bounds.equal + Duration::from_secs(1);
    scenario
}
