//! Checks that no acknowledged write is lost.
//!
//! A node keeps every write that it has accepted or received, unless it loses its data. Eventually every node
//! has all writes that any running node has kept. A write remains readable until it is overwritten.

use super::expected::Mismatch;
use super::{Checker, Property, View};

pub(super) struct Acknowledged;

impl Checker for Acknowledged {
    fn property(&self) -> Property {
        Property::Acknowledged
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        view.mismatch(|mismatch| match mismatch {
            Mismatch::Lost(what) => Some(what),
            _ => None,
        })?;
        if !view.is_due(|bounds| bounds.equal) {
            return Ok(());
        }
        let up = || view.sim.iter().filter(|node| node.up);
        for keeper in up() {
            for other in up() {
                let lost = view
                    .ledger
                    .required_writes(keeper.index)
                    .first_not_in(view.ledger.seen_writes(other.index));
                if let Some(write) = lost {
                    let write = view.ledger.describe(write, view.sim);
                    return Err(format!("{} had {write}, but it is missing on {}", keeper.id, other.id));
                }
            }
        }
        Ok(())
    }
}
