//! Scenarios out of a number: a random cluster, a random network, random writes
//! on a few keys, random faults, and then a quiet time that is long enough for
//! everything to be due. The same seed is the same scenario on every target.
//! What must hold of it is the checkers' business. Two nodes of one name are not drawn; the
//! tests of core have them.

mod dice;
mod rolling;
mod setup;
mod trouble;
mod work;

use crate::checkers::Bounds;
use crate::scenario::{Act, Network, Scenario, Start, Timed};
use dice::Dice;
use rumormill_core::{Duration, Strategy, Tuning};

/// What is drawn before the acts, and where they fall.
struct Plan {
    /// Is nothing done to the cluster but that nodes stop and start?
    plain: bool,
    nodes: u32,
    tuning: Tuning,
    network: Network,
    /// Faults and writes happen before this.
    troubled_until: Duration,
    acts: Vec<Timed>,
}

impl Plan {
    fn act(&mut self, at_us: Duration, act: Act) {
        self.acts.push(Timed { at_us, act });
    }
}

/// The scenario of a seed: few writes on few keys.
pub fn scenario(seed: u64) -> Scenario {
    let mut dice = Dice::new("rolling", seed);
    if dice.chance(8) {
        return rolling::scenario(seed, &mut dice);
    }
    draw(seed, Dice::new("swarm", seed), false)
}

/// The scenario of a seed with thousands of keys, whose run takes seconds.
pub fn large_scenario(seed: u64) -> Scenario {
    draw(seed, Dice::new("large", seed), true)
}

/// The scenario of a seed in which all nodes lose power, most of them at once, and come back with what is on their disks.
pub fn power_scenario(seed: u64) -> Scenario {
    let mut scenario = draw(seed, Dice::new("power", seed), false);
    trouble::power_cuts(&mut scenario, &mut Dice::new("cuts", seed));
    Scenario { name: format!("power-{seed}"), ..scenario }
}

/// The scenario of a seed in which some nodes are cut off from the others for a while, and nothing else happens.
pub fn cut_scenario(seed: u64) -> Scenario {
    let mut dice = Dice::new("cut", seed);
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

fn draw(seed: u64, mut dice: Dice, is_large: bool) -> Scenario {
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
    trouble::zones(&mut plan, &mut Dice::new("zones", seed));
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

/// Ends every fault, and has everyone repair. Returns when the last act is.
fn quieten(plan: &mut Plan, dice: &mut Dice) -> Duration {
    let at = plan.troubled_until;
    trouble::end(plan, dice, at);
    let tuned = plan.acts.iter().any(|timed| matches!(timed.act, Act::Tune(_)));
    if tuned || !plan.tuning.strategy.repairs() {
        // A tree alone promises nothing after a loss: it gets repair for the end.
        if !plan.tuning.strategy.repairs() {
            plan.tuning.strategy = Strategy::Hybrid;
        }
        plan.act(at, Act::Tune(plan.tuning));
    }
    at
}
