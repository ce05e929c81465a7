//! Checks that no acknowledged write is lost.
//!
//! A node keeps every write that it has accepted or received, unless it loses its data. Eventually every node
//! has all writes that any running node has kept. A write remains readable until it is overwritten.

use super::expected::Mismatch;
use super::{CheckContext, Checker, Property};

pub(super) struct LostWriteChecker;

impl Checker for LostWriteChecker {
    fn property(&self) -> Property {
        Property::Acknowledged
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        context.fail_on_mismatch(|mismatch| match mismatch {
            Mismatch::Lost(what) => Some(what),
            _ => None,
        })?;
        if !context.has_deadline_passed(|bounds| bounds.equal) {
            return Ok(());
        }
        let up = || context.sim.iter().filter(|node| node.up);
        for keeper in up() {
            for other in up() {
                let lost = context
                    .ledger
                    .writes_to_retain(keeper.index)
                    .first_not_in(context.ledger.seen_writes(other.index));
                if let Some(write) = lost {
                    let write = context.ledger.describe_write(write, context.sim);
                    return Err(format!("{} had {write}, but it is missing on {}", keeper.id, other.id));
                }
            }
        }
        Ok(())
    }
}
