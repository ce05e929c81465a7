//! Checks that deleted data does not reappear on a node that has seen the delete, unless a concurrent or
//! later write recreated it. Also checks that no node reads data that was never written.

use super::expected::Mismatch;
use super::{CheckContext, Checker, Property};

pub(super) struct ResurrectionChecker;

impl Checker for ResurrectionChecker {
    fn property(&self) -> Property {
        Property::Deleted
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        context.fail_on_mismatch(|mismatch| match mismatch {
            Mismatch::Resurrected(what) => Some(what),
            _ => None,
        })
    }
}
