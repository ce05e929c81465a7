//! Checks that the scenario file repeats a run of random operations, steps, seeks and branches.

use super::tests::run_of;
use super::*;
use crate::lab::model::presets;
use crate::protocol::Operation;
use crate::protocol::operation::even_zones;
use rumormill_core::rng::Rng;
use rumormill_core::{Strategy, Tuning};
use rumormill_sim::Network;
use rumormill_sim::checkers::check_and_trace;
use std::collections::HashSet;
use std::mem::discriminant;

const NODES: u32 = 6;

/// Values that need care in YAML.
const VALUES: [&str; 6] = ["red", "{\"a\": [1, null]}", "a\u{7f}b", "\u{85}\u{2028}\u{ffff}", "no", "# é: '"];

fn pick<T: Clone>(rng: &mut Rng, items: &[T]) -> T {
    items[rng.below(items.len() as u64) as usize].clone()
}

/// Returns one random operation of each kind.
fn operations(rng: &mut Rng, timeline: &Timeline) -> Vec<Operation> {
    let node = rng.below(NODES.into()) as u32;
    let other = (node + 1) % NODES;
    let key = || "color".to_owned();
    let value = pick(rng, &VALUES).to_owned();
    let strategy = pick(rng, &[Strategy::Random, Strategy::Tree, Strategy::Hybrid, Strategy::Plumtree]);
    let flight = timeline.run.sim.in_flight().next().map_or(0, |flight| flight.id);
    let stopped = timeline.run.sim.iter().find(|view| !view.up).map_or(node, |view| view.index);
    let paused = timeline.run.sim.iter().find(|view| view.paused).map_or(node, |view| view.index);
    vec![
        Operation::Write { node, key: key(), value: value.clone() },
        Operation::Put { node, key: "owner".into(), value: value.clone() },
        Operation::Increment { node, key: "visits".into(), by: 1 },
        Operation::Delete { node, key: key() },
        Operation::Add { node, key: "tags".into(), element: value.clone() },
        Operation::Crash(node),
        Operation::Halt(node),
        Operation::Restart(stopped),
        Operation::RestartWithData(stopped),
        Operation::Pause(node),
        Operation::Resume(paused),
        Operation::Slow { node, delay_us: 200_000 },
        Operation::Skew { node, skew_us: 60_000_000 },
        Operation::Leave(node),
        Operation::Cut(vec![node, other]),
        Operation::CutOneWay { from: node, to: other },
        Operation::DelayLink { a: node, b: other, latency_us: pick(rng, &[None, Some(400_000)]) },
        Operation::Drop(flight),
        Operation::Heal,
        Operation::Tune(Tuning { strategy, ..Tuning::default() }),
        Operation::Network(Network { loss_ppm: 100_000, ..Network::default() }),
        even_zones(2, NODES, 40_000),
        Operation::Move { node, away_us: 300_000, degrees: 0 },
        Operation::Nat(node),
        Operation::RemoveNat(node),
        Operation::OutboundOnly(node),
        Operation::DeployService,
        Operation::RollOut { node, value },
    ]
}

/// Does one thing that a user can do.
fn act(rng: &mut Rng, timeline: &mut Timeline) {
    match rng.below(12) {
        0..=2 => drop(timeline.advance(timeline.run.now_us() + rng.below(8) * 100_000, u32::MAX, || false)),
        3 => timeline.step(),
        4 => timeline.step_back(),
        5 => drop(timeline.seek(rng.below(timeline.end_us() / 100_000 + 1) * 100_000, || false)),
        6 => timeline.fork(),
        7 => drop(timeline.switch(rng.below(timeline.branches().len() as u64) as usize, || false)),
        _ => {
            for _ in 0..=rng.below(3) {
                let operations = operations(rng, timeline);
                timeline.apply(pick(rng, &operations));
            }
        }
    }
}

fn check_export(scenario: &Scenario, timeline: &Timeline, context: &str) {
    let exported = record(timeline);
    let replayed = rerun(scenario.clone(), exported.applied_operations(), exported.now_us, false);
    let from_file = check_and_trace(&run_of(&exported.scenario), &mut |_| ()).expect("a valid scenario").sim;
    assert_eq!(Ok(from_file.trace_hash()), replayed.map(|replayed| replayed.hash), "{context}");

    // The run on the screen computes no hash. A file ends after the last event of its instant.
    let mut on_screen = timeline.run.clone();
    play(&mut on_screen, exported.now_us);
    assert_eq!(from_file.totals(), on_screen.sim.totals(), "{context}");
}

#[test]
fn scenario_file_of_a_random_run_has_the_hash_of_the_page() {
    let mut applied_kinds = HashSet::new();
    let mut kind_count = 0;
    for seed in 0..40 {
        let mut rng = Rng::new(seed);
        let preset =
            presets::find(pick(&mut rng, &["first-rumor", "partition", "rollout"])).expect("a preset");
        let scenario = Scenario::new(NODES).with_seed(seed);
        let script = presets::script_for(&preset.script, NODES);
        let mut timeline = Timeline::new(1, scenario.clone(), script).expect("the run starts");
        for step in 0..=30 {
            if step % 6 == 0 {
                check_export(&scenario, &timeline, &format!("seed {seed}, step {step}"));
                applied_kinds.extend(
                    timeline.series().operations().iter().map(|timed| discriminant(&timed.operation)),
                );
            }
            act(&mut rng, &mut timeline);
        }
        kind_count = operations(&mut rng, &timeline).len();
    }
    assert_eq!(applied_kinds.len(), kind_count, "each kind of operation was accepted at least once");
}
