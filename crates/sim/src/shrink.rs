//! Minimises a failing scenario.
//!
//! The shrinker removes actions and nodes, resets network conditions and settings to their defaults, and
//! shortens the run, as long as the same property is still violated. Shrinking is deterministic.

use crate::checkers::{Violation, check};
use crate::scenario::{Act, Defect, Network, RolloutStep, Scenario, Start};
use rumormill_core::{Duration, Tuning};

/// Default limit on the number of simulations used to shrink one scenario. It is intended to reduce a
/// generated scenario to a few actions within seconds.
pub const RUNS_MAX: u32 = 1_000;

/// The result of shrinking a failing scenario.
#[non_exhaustive]
#[derive(Debug, Clone)]
pub struct Shrunken {
    /// The smallest failing scenario that was found.
    pub scenario: Scenario,
    /// The property violation that the shrunken scenario causes.
    pub violation: Violation,
    /// Number of simulations that were run to shrink the scenario.
    pub runs: u32,
}

/// Shrinks a scenario using at most `runs_max` runs. Returns `None` if the scenario is invalid or violates no
/// property.
pub fn shrink(scenario: &Scenario, runs_max: u32) -> Option<Shrunken> {
    shrink_with(scenario, runs_max, |scenario| check(scenario).ok()?.violation)
}

/// Like [`shrink`], but uses `find` to detect violations.
fn shrink_with(
    scenario: &Scenario,
    runs_max: u32,
    find: impl Fn(&Scenario) -> Option<Violation>,
) -> Option<Shrunken> {
    let violation = find(scenario)?;
    // Shortening the gaps between actions needs them in order. A stable sort keeps the run.
    let mut smallest_failing = scenario.clone();
    smallest_failing.acts.sort_by_key(|timed| timed.at_us);
    let mut shrinker = Shrinker { smallest_failing, violation, run_count: 1, runs_max, find_violation: find };
    loop {
        let before = shrinker.smallest_failing.clone();
        shrinker.try_ending_at_violation();
        shrinker.try_removing_acts();
        shrinker.try_removing_nodes();
        shrinker.try_default_settings();
        shrinker.try_halving_gaps_between_acts();
        if shrinker.smallest_failing == before || shrinker.run_count >= runs_max {
            return Some(Shrunken {
                scenario: shrinker.smallest_failing,
                violation: shrinker.violation,
                runs: shrinker.run_count,
            });
        }
    }
}

struct Shrinker<F> {
    smallest_failing: Scenario,
    violation: Violation,
    run_count: u32,
    runs_max: u32,
    find_violation: F,
}

impl<F: Fn(&Scenario) -> Option<Violation>> Shrinker<F> {
    /// Runs a candidate scenario. If it violates the same property as the original scenario, keeps it as the
    /// best result so far and returns `true`.
    fn try_candidate(&mut self, candidate: Scenario) -> bool {
        if candidate == self.smallest_failing || self.run_count >= self.runs_max {
            return false;
        }
        self.run_count += 1;
        let found = (self.find_violation)(&candidate);
        let Some(violation) = found.filter(|found| found.property == self.violation.property) else {
            return false;
        };
        self.smallest_failing = candidate;
        self.violation = violation;
        true
    }

    /// Tries to end the scenario at the time of the violation.
    fn try_ending_at_violation(&mut self) {
        let until_us = self.violation.at_us;
        let mut candidate = Scenario { until_us, ..self.smallest_failing.clone() };
        candidate.acts.retain(|timed| timed.at_us <= until_us);
        self.try_candidate(candidate);
    }

    /// Tries to remove actions in chunks of decreasing size.
    fn try_removing_acts(&mut self) {
        let mut chunk = self.smallest_failing.acts.len().div_ceil(2);
        while chunk > 0 {
            let mut from = 0;
            while from < self.smallest_failing.acts.len() {
                let mut candidate = self.smallest_failing.clone();
                let upto = (from + chunk).min(candidate.acts.len());
                candidate.acts.drain(from..upto);
                if !self.try_candidate(candidate) {
                    from += chunk;
                }
            }
            chunk /= 2;
        }
    }

    /// Tries to remove each node together with its actions, starting with the highest index.
    fn try_removing_nodes(&mut self) {
        for node in (0..self.smallest_failing.nodes).rev() {
            if self.smallest_failing.nodes > 1 {
                self.try_candidate(without_node(&self.smallest_failing, node));
            }
        }
    }

    fn try_default_settings(&mut self) {
        let plain = Network::default();
        let parts: [fn(&mut Network, Network); 5] = [
            |network, plain| network.latency = plain.latency,
            |network, plain| network.loss_ppm = plain.loss_ppm,
            |network, plain| network.duplicate_ppm = plain.duplicate_ppm,
            |network, plain| network.reorder_ppm = plain.reorder_ppm,
            |network, plain| network.bandwidth_bytes_per_s = plain.bandwidth_bytes_per_s,
        ];
        for set in parts {
            let mut candidate = self.smallest_failing.clone();
            set(&mut candidate.network, plain);
            for timed in &mut candidate.acts {
                if let Act::Network(network) = &mut timed.act {
                    set(network, plain);
                }
            }
            self.try_candidate(candidate);
        }
        self.try_candidate(Scenario { start: Start::Known, ..self.smallest_failing.clone() });
        let defaults = Tuning::default();
        let settings: [fn(&mut Tuning, Tuning); 10] = [
            |tuning, defaults| tuning.limiter = defaults.limiter,
            |tuning, defaults| tuning.mode = defaults.mode,
            |tuning, defaults| tuning.fanout = defaults.fanout,
            |tuning, defaults| tuning.jitter_percent = defaults.jitter_percent,
            |tuning, defaults| {
                tuning.arity = defaults.arity;
                tuning.cycles = defaults.cycles;
            },
            |tuning, defaults| tuning.links_max = defaults.links_max,
            |tuning, defaults| tuning.link_idle_us = defaults.link_idle_us,
            |tuning, defaults| {
                tuning.interval_us = defaults.interval_us;
                tuning.probe_us = defaults.probe_us;
                tuning.forget_us = defaults.forget_us;
            },
            |tuning, defaults| {
                tuning.indirect_probes = defaults.indirect_probes;
                tuning.suspicion_mult = defaults.suspicion_mult;
                tuning.suspicion_max_mult = defaults.suspicion_max_mult;
                tuning.local_health_max = defaults.local_health_max;
            },
            |tuning, defaults| tuning.strategy = defaults.strategy,
        ];
        for set in settings {
            let mut candidate = self.smallest_failing.clone();
            set(&mut candidate.tuning, defaults);
            for timed in &mut candidate.acts {
                if let Act::Tune(tuning) = &mut timed.act {
                    set(tuning, defaults);
                }
            }
            self.try_candidate(candidate);
        }
    }

    /// Tries to halve each gap of more than 200 ms between actions.
    fn try_halving_gaps_between_acts(&mut self) {
        for from in 0..self.smallest_failing.acts.len() {
            let Some(at) = self.smallest_failing.acts.get(from).map(|timed| timed.at_us) else { return };
            let before =
                from.checked_sub(1).map_or(Duration::ZERO, |at| self.smallest_failing.acts[at].at_us);
            let pause = at.as_micros().saturating_sub(before.as_micros());
            if pause > 200_000 {
                let cut = pause / 2;
                let mut candidate = self.smallest_failing.clone();
                for timed in &mut candidate.acts[from..] {
                    timed.at_us = Duration::from_micros(timed.at_us.as_micros() - cut);
                }
                candidate.until_us = Duration::from_micros(candidate.until_us.as_micros() - cut);
                self.try_candidate(candidate);
            }
        }
    }
}

/// Returns the scenario without the node `removed` and its actions. Higher node indices are decremented.
fn without_node(scenario: &Scenario, removed: u32) -> Scenario {
    let mut smaller = scenario.clone();
    smaller.nodes -= 1;
    smaller.acts.retain_mut(|timed| renumber_for_removed_node(&mut timed.act, removed));
    smaller
}

/// Adjusts an action for the removal of the node `removed`. Returns `false` if the action must be removed too.
fn renumber_for_removed_node(act: &mut Act, removed: u32) -> bool {
    if let Act::Partition { groups } = act {
        groups.iter_mut().for_each(|group| group.retain(|node| *node != removed));
        groups.retain(|group| !group.is_empty());
    }
    if let Act::Churn { nodes, .. }
    | Act::Nat { nodes }
    | Act::Rollout(RolloutStep::Deploy { nodes, .. } | RolloutStep::Defect(Defect { nodes, .. })) = act
    {
        let all = nodes.is_empty();
        nodes.retain(|node| *node != removed);
        if nodes.is_empty() && !all {
            return false;
        }
    }
    let mut stays = true;
    act.for_each_node(|node| {
        stays &= *node != removed;
        *node -= u32::from(*node > removed);
    });
    stays
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checkers::Property;
    use crate::swarm;

    /// Reports a violation if a crash follows a partition in a cluster of at least two nodes.
    fn find(scenario: &Scenario) -> Option<Violation> {
        scenario.check().ok()?;
        let crash = |timed: &&crate::scenario::Timed| matches!(timed.act, Act::Crash { .. });
        let parted = scenario.acts.iter().position(|timed| matches!(timed.act, Act::Partition { .. }))?;
        let last = scenario.acts[parted..].iter().find(crash)?;
        (last.at_us <= scenario.until_us && scenario.nodes >= 2).then(|| Violation {
            property: Property::Live,
            at_us: last.at_us,
            what: String::new(),
        })
    }

    #[test]
    #[ignore = "second tier"]
    fn shrinking_keeps_only_the_cause_of_the_violation() {
        let mut shrunk = 0;
        for seed in 0..200 {
            let scenario = swarm::scenario(seed);
            let Some(smaller) = shrink_with(&scenario, RUNS_MAX, find) else { continue };
            let Shrunken { scenario, violation, runs } = smaller;
            assert_eq!((scenario.acts.len(), scenario.nodes), (2, 2), "seed {seed}: {scenario:?}");
            assert_eq!(scenario.network, Network::default());
            assert_eq!(scenario.tuning, Tuning::default());
            assert!(find(&scenario) == Some(violation));
            assert!(runs <= RUNS_MAX);
            shrunk += 1;
        }
        assert!(shrunk > 10, "{shrunk}");
    }

    #[test]
    fn removing_a_node_drops_its_actions_and_renumbers_the_rest() {
        let crash = |node| Act::Crash { node };
        for (mut act, expected) in [
            (crash(1), Some(crash(1))),
            (crash(2), None),
            (crash(3), Some(crash(2))),
            (Act::CutLink { a: 0, b: 2 }, None),
            (Act::CutLink { a: 0, b: 4 }, Some(Act::CutLink { a: 0, b: 3 })),
            (
                Act::Partition { groups: vec![vec![2], vec![1, 2, 3]] },
                Some(Act::Partition { groups: vec![vec![1, 2]] }),
            ),
            (Act::Nat { nodes: vec![1, 2, 3] }, Some(Act::Nat { nodes: vec![1, 2] })),
            (Act::Nat { nodes: vec![2] }, None),
            (Act::ForgetLinks { node: 0, peer: Some(2) }, None),
            (
                Act::Rollout(RolloutStep::FailMarks { node: 3 }),
                Some(Act::Rollout(RolloutStep::FailMarks { node: 2 })),
            ),
            (Act::Heal, Some(Act::Heal)),
        ] {
            let stays = renumber_for_removed_node(&mut act, 2);
            assert_eq!(stays.then_some(act), expected);
        }
    }
}
