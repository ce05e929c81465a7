//! Checks that on every node, at all times, a counter equals the sum of the increments that the node has seen
//! and that no delete has covered. Eventually every node has seen all increments that were not permanently
//! lost.

use super::expected::Mismatch;
use super::{Checker, Property, View};

pub(super) struct Counters;

impl Checker for Counters {
    fn property(&self) -> Property {
        Property::Counters
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        view.mismatch(|mismatch| match mismatch {
            Mismatch::Miscounted(what) => Some(what),
            _ => None,
        })
    }
}
