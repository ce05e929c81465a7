//! Runs the experiments in tests.

use super::chapter::Chapter;
use super::run::{NodeAction, Run};
use crate::draw::stage::{Look, Scene};
use rumormill_core::rng::Rng;
use std::ops::RangeInclusive;

/// The seeds for which each claim is checked.
pub(super) const SEEDS: RangeInclusive<u64> = 1..=50;

pub(super) fn finished(start: fn(u64) -> Run, seed: u64) -> Run {
    let mut run = start(seed);
    run.finish();
    run
}

pub(super) fn count(scene: &Scene, look: Look) -> usize {
    scene.nodes.iter().filter(|node| node.look == look).count()
}

/// Returns `true` if the node's store has seen the latest write.
pub(super) fn has_seen_latest(run: &Run, node: u32) -> bool {
    run.sim.latest().is_some_and(|write| write.is_seen(run.engine(node)))
}

/// Writes, crashes, revives and splits at random in each experiment, and calls `check` with the scene after each step.
pub(super) fn check_random_actions(chapter: &Chapter, check: impl Fn(&Run, &Scene)) {
    for (seed, experiment) in (1..=12).zip(chapter.experiments.iter().cycle()) {
        let mut rng = Rng::new(seed);
        let mut run = (experiment.start)(seed);
        run.advance(rng.below(4_000) as f32);
        let mut node = 0;
        for step in 0..25 {
            // Half of the clicks repeat the previous node.
            if rng.chance(500_000) {
                node = rng.below(run.sim.nodes().into()) as u32;
            }
            let actions: Vec<NodeAction> = run.actions_at(node);
            if run.rules.can_split && rng.chance(200_000) {
                run.toggle_split();
            } else {
                run.act(actions[rng.below(actions.len() as u64) as usize], node);
            }
            if rng.chance(150_000) {
                run.finish();
            } else {
                run.advance(10.0 + rng.below(1_500) as f32);
            }
            let scene = run.scene();
            println!("seed {seed}, step {step}: {} / {}", scene.headline, scene.detail);
            for node in 0..run.sim.nodes() {
                assert_eq!(scene.nodes[node as usize].look == Look::Down, !run.is_running(node));
            }
            if run.running_nodes().next().is_some() {
                check(&run, &scene);
            }
        }
    }
}
