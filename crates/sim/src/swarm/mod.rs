//! Generates random scenarios from seeds (swarm testing).
//!
//! A scenario has a random cluster size, settings and network, random writes to a few keys, and random
//! faults. It ends with a quiet period that is long enough for all liveness deadlines to pass. A seed
//! produces the same scenario on every target. The [`checkers`](crate::checkers) verify the resulting runs.
//!
//! About 8 % of the seeds are rolling restarts over slow links with stalls, and about 5 % vary link limits, zones and
//! paused nodes. About 3 % restart nodes after others have crashed permanently.
//!
//! Name conflicts are not generated. The tests of `rumormill-core` cover them.

pub(crate) mod picker;
mod broadcast;
mod infrastructure;
mod rolling;
mod outage;
mod rollouts;
mod races;
mod setup;
mod faults;
mod work;

use crate::checkers::Bounds;
use crate::scenario::{Act, Network, Scenario, Start, Timed};
use picker::Picker;
use rumormill_core::{Duration, Strategy, Tuning};

/// A scenario under construction.
struct ScenarioDraft {
    /// Whether the faults are limited to stopping and restarting nodes.
    has_only_restart_faults: bool,
    node_count: u32,
    tuning: Tuning,
    network: Network,
    /// End of the period in which faults and writes occur.
    faults_until: Duration,
    acts: Vec<Timed>,
}

impl ScenarioDraft {
    fn add_act(&mut self, at_us: Duration, act: Act) {
        self.acts.push(Timed { at_us, act });
    }
}

/// Adds actions to a scenario, so that they run before its other actions with the same time.
fn insert_first(scenario: &mut Scenario, acts: Vec<Timed>) {
    scenario.acts.splice(..0, acts);
    scenario.acts.sort_by_key(|timed| timed.at_us);
}

/// Generates a scenario with a few writes to a few keys.
pub fn scenario(seed: u64) -> Scenario {
    let mut picker = Picker::new("rolling", seed);
    if picker.chance(8) {
        return rolling::generate_rolling_restart_scenario(seed, &mut picker);
    }
    if picker.chance(5) {
        return broadcast_scenario(seed);
    }
    if picker.chance(4) {
        return outage::generate_outage_scenario(seed, &mut picker);
    }
    generate_scenario(seed, Picker::new("swarm", seed), false)
}

/// Like [`scenario`], but about half of the seeds also have overload, NAT routers, outbound-only nodes or links that die silently.
/// Some crashes are replaced by halts.
pub fn infrastructure_scenario(seed: u64) -> Scenario {
    let mut scenario = scenario(seed);
    let mut acts = infrastructure::random_limits(&scenario, &mut Picker::new("conditions", seed));
    acts.extend(infrastructure::random_black_holes(&scenario, &mut Picker::new("black holes", seed)));
    insert_first(&mut scenario, acts);
    faults::add_halts(&mut scenario, &mut Picker::new("halts", seed));
    scenario
}

/// Generates a scenario with staged rollouts.
pub fn rollout_scenario(seed: u64) -> Scenario {
    rollouts::generate_rollout_scenario(seed)
}

/// Generates a scenario that tests the broadcast of writes with various link limits, zones and paused nodes.
pub(crate) fn broadcast_scenario(seed: u64) -> Scenario {
    broadcast::generate_broadcast_scenario(seed, &mut Picker::new("broadcast", seed))
}

/// Generates a scenario with thousands of keys, which takes seconds to run.
pub fn large_scenario(seed: u64) -> Scenario {
    generate_scenario(seed, Picker::new("large", seed), true)
}

/// Generates a scenario in which all nodes lose power at about the same time and restart from their disks.
pub fn power_scenario(seed: u64) -> Scenario {
    let mut scenario = generate_scenario(seed, Picker::new("power", seed), false);
    faults::add_power_cuts(&mut scenario, &mut Picker::new("cuts", seed));
    Scenario { name: format!("power-{seed}"), ..scenario }
}

/// Generates a scenario whose only fault is one temporary partition.
pub fn cut_scenario(seed: u64) -> Scenario {
    let mut picker = Picker::new("cut", seed);
    let nodes = picker.between_u32(6, 50);
    let count = picker.between_u32(1, nodes / 2);
    let at = Duration::from_secs(5);
    let lasts = Duration::from_millis(picker.between(5_000, 200_000));
    let group = picker.distinct_numbers(nodes, count);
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

fn generate_scenario(seed: u64, mut picker: Picker, is_large: bool) -> Scenario {
    let nodes = setup::random_node_count(&mut picker);
    let network = setup::random_network(&mut picker);
    let tuning = setup::random_tuning(&mut picker, nodes, network);
    let has_only_restart_faults = picker.chance(15);
    let (tuning, network) =
        if has_only_restart_faults { setup::lossless_setup(&mut picker, tuning) } else { (tuning, network) };
    let rounds = picker.between(8, 30);
    let faults_until = tuning.interval_us * rounds + Duration::from_secs(picker.between(1, 12));
    let mut draft = ScenarioDraft {
        has_only_restart_faults,
        node_count: nodes,
        tuning,
        network,
        faults_until,
        acts: Vec::new(),
    };
    work::add_conflicting_writes(&mut draft, &mut picker);
    if is_large {
        work::add_writes_to_many_keys(&mut draft, &mut picker);
    }
    faults::add_random_faults(&mut draft, &mut picker);
    faults::maybe_add_zones(&mut draft, &mut Picker::new("zones", seed));
    let limits = setup::random_store_limits(&mut picker, is_large);
    let ahead = if picker.chance(15) { picker.between_u32(1, nodes - 1) } else { 0 };
    let start = if picker.chance(30) { Start::Join } else { Start::Known };
    let quiet_from = end_faults_and_enable_repair(&mut draft, &mut picker);
    work::maybe_add_service_updates(&mut draft, &mut picker);
    let bounds = Bounds::of(&draft.tuning, &draft.network, nodes, quiet_from);
    let forget = draft.tuning.forget_us;
    let forget = if forget < Duration::from_secs(60) { forget } else { Duration::ZERO };
    let quiet = bounds.map_or(Duration::ZERO, |bounds| bounds.equal + forget);
    draft.acts.sort_by_key(|timed| timed.at_us);
    Scenario {
        name: format!("{}-{seed}", if is_large { "large" } else { "swarm" }),
        seed,
        nodes,
        tuning,
        network,
        limits,
        ahead,
        start,
        acts: draft.acts,
        until_us: quiet_from + quiet + Duration::from_secs(1),
        ..Scenario::default()
    }
}

/// Adds actions that end all faults and enable anti-entropy repair, so that the cluster can converge. Returns
/// the time of the last action.
fn end_faults_and_enable_repair(draft: &mut ScenarioDraft, picker: &mut Picker) -> Duration {
    let at = draft.faults_until;
    faults::end_active_faults(draft, picker, at);
    let tuned = draft.acts.iter().any(|timed| matches!(timed.act, Act::Tune(_)));
    if tuned || !draft.tuning.strategy.repairs() {
        // The `tree` strategy has no anti-entropy repair and may never converge after a lost message, so
        // switch to `hybrid`.
        if !draft.tuning.strategy.repairs() {
            draft.tuning.strategy = Strategy::Hybrid;
        }
        draft.add_act(at, Act::Tune(draft.tuning));
    }
    at
}
