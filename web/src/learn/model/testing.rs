//! Runs the experiments in tests.

use super::run::Run;
use crate::draw::stage::{Look, Scene};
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
