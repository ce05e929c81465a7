//! Checks that deleted data does not reappear on a node that has seen the delete, unless a concurrent or
//! later write recreated it. Also checks that no node reads data that was never written.

use super::expected::Mismatch;
use super::{Checker, Property, View};

pub(super) struct Deleted;

impl Checker for Deleted {
    fn property(&self) -> Property {
        Property::Deleted
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        view.mismatch(|mismatch| match mismatch {
            Mismatch::Resurrected(what) => Some(what),
            _ => None,
        })
    }
}
