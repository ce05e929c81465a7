//! Generates random scenarios from seeds (swarm testing).
//!
//! A scenario has a random cluster size, settings and network, random writes to a few keys, and random
//! faults. It ends with a quiet period that is long enough for all liveness deadlines to pass. A seed
//! produces the same scenario on every target. The [`checkers`](crate::checkers) verify the resulting runs.
//!
//! Name conflicts are not generated. The tests of `rumormill-core` cover them.

mod dice;
mod rolling;
mod setup;
mod trouble;
mod work;

use crate::checkers::Bounds;
use crate::scenario::{Act, Network, Scenario, Start, Timed};
use dice::Picker;
use rumormill_core::{Duration, Strategy, Tuning};

/// A scenario under construction.
struct Plan {
    /// Whether the faults are limited to stopping and restarting nodes.
    plain: bool,
    nodes: u32,
    tuning: Tuning,
    network: Network,
    /// End of the period in which faults and writes occur.
    troubled_until: Duration,
    acts: Vec<Timed>,
}

impl Plan {
    fn act(&mut self, at_us: Duration, act: Act) {
        self.acts.push(Timed { at_us, act });
    }
}

/// Generates a scenario with a few writes to a few keys.
pub fn scenario(seed: u64) -> Scenario {
    let mut dice = Picker::new("rolling", seed);
    if dice.chance(8) {
        return rolling::scenario(seed, &mut dice);
    }
    draw(seed, Picker::new("swarm", seed), false)
}

/// Generates a scenario with thousands of keys, which takes seconds to run.
pub fn large_scenario(seed: u64) -> Scenario {
    draw(seed, Picker::new("large", seed), true)
}

/// Generates a scenario in which all nodes lose power at about the same time and restart from their disks.
pub fn power_scenario(seed: u64) -> Scenario {
    let mut scenario = draw(seed, Picker::new("power", seed), false);
    trouble::power_cuts(&mut scenario, &mut Picker::new("cuts", seed));
    Scenario { name: format!("power-{seed}"), ..scenario }
}

/// Generates a scenario whose only fault is one temporary partition.
pub fn cut_scenario(seed: u64) -> Scenario {
    let mut dice = Picker::new("cut", seed);
    let nodes = dice.small(6, 50);
    let count = dice.small(1, nodes / 2);
    let (at, lasts) = (Duration::from_secs(5), Duration::from_millis(dice.between(5_000, 200_000)));
    let group = dice.sample(nodes, count);
    let acts = [(at, Act::Partition { groups: vec![group] }), (at + lasts, Act::Heal)];
    Scenario {
        name: format!("cut-{seed}"),
        seed,
        nodes,
        acts: acts.into_iter().map(|(at_us, act)| Timed { at_us, act }).collect(),
        until_us: at + lasts + Duration::from_secs(30),
        ..Scenario::default()
    }
}

fn draw(seed: u64, mut dice: Picker, is_large: bool) -> Scenario {
    let nodes = setup::nodes(&mut dice);
    let network = setup::network(&mut dice);
    let tuning = setup::tuning(&mut dice, nodes, network);
    let plain = dice.chance(15);
    let (tuning, network) = if plain { setup::plain(&mut dice, tuning) } else { (tuning, network) };
    let rounds = dice.between(8, 30);
    let troubled_until = tuning.interval_us * rounds + Duration::from_secs(dice.between(1, 12));
    let mut plan = Plan { plain, nodes, tuning, network, troubled_until, acts: Vec::new() };
    work::writes(&mut plan, &mut dice);
    if is_large {
        work::many_writes(&mut plan, &mut dice);
    }
    trouble::faults(&mut plan, &mut dice);
    trouble::zones(&mut plan, &mut Picker::new("zones", seed));
    let limits = setup::limits(&mut dice, is_large);
    let ahead = if dice.chance(15) { dice.small(1, nodes - 1) } else { 0 };
    let start = if dice.chance(30) { Start::Join } else { Start::Known };
    let quiet_from = quieten(&mut plan, &mut dice);
    work::services(&mut plan, &mut dice);
    let bounds = Bounds::of(&plan.tuning, &plan.network, nodes, quiet_from);
    let forget = plan.tuning.forget_us;
    let forget = if forget < Duration::from_secs(60) { forget } else { Duration::ZERO };
    let quiet = bounds.map_or(Duration::ZERO, |bounds| bounds.equal + forget);
    plan.acts.sort_by_key(|timed| timed.at_us);
    Scenario {
        name: format!("{}-{seed}", if is_large { "large" } else { "swarm" }),
        seed,
        nodes,
        tuning,
        network,
        limits,
        ahead,
        start,
        acts: plan.acts,
        until_us: quiet_from + quiet + Duration::from_secs(1),
        ..Scenario::default()
    }
}

/// Ends all faults and ensures that repair is enabled. Returns the time of the last action.
fn quieten(plan: &mut Plan, dice: &mut Picker) -> Duration {
    let at = plan.troubled_until;
    trouble::end(plan, dice, at);
    let tuned = plan.acts.iter().any(|timed| matches!(timed.act, Act::Tune(_)));
    if tuned || !plan.tuning.strategy.repairs() {
        // `tree` does not guarantee convergence after a loss, so switch to a strategy with repair.
        if !plan.tuning.strategy.repairs() {
            plan.tuning.strategy = Strategy::Hybrid;
        }
        plan.act(at, Act::Tune(plan.tuning));
    }
    at
}
