//! Checks that on every node, at all times, a counter equals the sum of the increments that the node has seen
//! and that no delete has covered. Eventually every node has seen all increments that were not permanently
//! lost.

use super::expected::Mismatch;
use super::{CheckContext, Checker, Property};

pub(super) struct CounterChecker;

impl Checker for CounterChecker {
    fn property(&self) -> Property {
        Property::Counters
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        context.fail_on_mismatch(|mismatch| match mismatch {
            Mismatch::Miscounted(what) => Some(what),
            _ => None,
        })
    }
}
