//! Random choices for scenario generation, using only integer arithmetic.

use rumormill_core::hash;
use rumormill_core::rng::Rng;

pub(crate) struct Picker(Rng);

impl Picker {
    pub(crate) fn new(swarm: &str, seed: u64) -> Self {
        Self(Rng::new(hash::part(swarm, &[seed])))
    }

    /// Returns a number in the inclusive range `least..=most`.
    pub(crate) fn between(&mut self, least: u64, most: u64) -> u64 {
        least + self.0.below(most.saturating_sub(least) + 1)
    }

    pub(crate) fn between_u32(&mut self, least: u32, most: u32) -> u32 {
        self.between(least.into(), most.into()) as u32
    }

    pub(crate) fn chance(&mut self, percent: u64) -> bool {
        self.0.below(100) < percent
    }

    pub(crate) fn pick<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.0.below(of.len() as u64) as usize]
    }

    /// Returns one of the outcomes, with a probability proportional to its weight.
    pub(crate) fn pick_weighted<T: Copy>(&mut self, of: &[(u64, T)]) -> T {
        let mut draw = self.0.below(of.iter().map(|(weight, _)| weight).sum());
        for (weight, outcome) in of {
            match draw.checked_sub(*weight) {
                Some(rest) => draw = rest,
                None => return *outcome,
            }
        }
        of[of.len() - 1].1
    }

    /// Returns `count` distinct numbers below `bound`.
    pub(crate) fn distinct_numbers(&mut self, bound: u32, count: u32) -> Vec<u32> {
        self.0.sample(bound, count)
    }

    /// Returns two distinct numbers below `bound`, which must be at least 2.
    pub(crate) fn distinct_pair(&mut self, bound: u32) -> (u32, u32) {
        let a = self.between_u32(0, bound - 1);
        let b = self.between_u32(0, bound - 2);
        (a, if b >= a { b + 1 } else { b })
    }
}
