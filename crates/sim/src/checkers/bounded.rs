//! Checks that collections that grow with external input stay within their limits: links, members, peers with
//! pending messages, and members with outstanding requests.

use super::{CheckContext, Checker, Property};
use rumormill_core::engine::PASSING_LINKS;

pub(super) struct SizeLimitChecker;

impl Checker for SizeLimitChecker {
    fn property(&self) -> Property {
        Property::Bounded
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        let nodes = context.sim.nodes();
        // A node dials up to `links_max` links, and keeps up to twice as many including incoming ones. It may
        // briefly exceed this total by the factor `PASSING_LINKS`, to refer joining nodes to other members.
        let links_max = context.fault_history.highest_link_limit().saturating_mul(2 * PASSING_LINKS);
        for node in context.sim.iter() {
            let Some(engine) = node.engine else { continue };
            let sizes = [
                ("links", engine.link_count(), links_max),
                ("members", engine.members().len() as u32, nodes),
                ("peers with pending messages", engine.pending_peers(), nodes),
                ("members with outstanding requests", engine.unanswered().count() as u32, nodes),
            ];
            if let Some((what, found, most)) = sizes.into_iter().find(|(_, found, most)| found > most) {
                return Err(format!("{} has {found} {what}, but the limit is {most}", node.id));
            }
        }
        Ok(())
    }
}
