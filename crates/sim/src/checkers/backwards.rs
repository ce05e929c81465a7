//! Checks that member records never regress.
//!
//! Until a node restarts, its record of a member never returns to a lower incarnation, or to an earlier
//! status of the same incarnation. There are two exceptions: the record was removed (see the `forgotten`
//! module), or the node may have been partitioned when it marked the member as down. The `ledger` module
//! checks that sequence numbers and seen writes never regress.

use super::{CheckContext, Checker, Property};
use rumormill_core::{Generation, Members, Status};

/// The generation and member list of each node at the previous check.
#[derive(Default)]
pub(super) struct MemberRegressionChecker(Vec<(Generation, Members)>);

impl Checker for MemberRegressionChecker {
    fn property(&self) -> Property {
        Property::Backwards
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        self.0.resize_with(context.sim.nodes() as usize, Default::default);
        for (node, (generation, last)) in context.sim.iter().zip(&mut self.0) {
            let Some(engine) = node.engine else { continue };
            let members = engine.members();
            if *generation == node.generation {
                find_member_regression(last, members, !context.fault_history.has_only_stops_and_restarts())
                    .map_or(Ok(()), |what| Err(format!("{} {what}", node.id)))?;
            }
            *generation = node.generation;
            *last = members.clone();
        }
        Ok(())
    }
}

fn find_member_regression(last: &Members, now: &Members, may_be_wrong: bool) -> Option<String> {
    last.iter().find_map(|was| match now.member(&was.id) {
        None => None,
        Some(is) if (is.incarnation, is.status) >= (was.incarnation, was.status) => None,
        // A node that was partitioned may revoke its own decision to mark a member as down. The member's
        // status then moves backwards within one incarnation, which is allowed.
        Some(is) if may_be_wrong && was.status <= Status::Down && is.incarnation == was.incarnation => None,
        Some(is) => Some(format!(
            "changed {} from {} in incarnation {} back to {} in incarnation {}",
            was.id, was.status, was.incarnation.0, is.status, is.incarnation.0
        )),
    })
}
