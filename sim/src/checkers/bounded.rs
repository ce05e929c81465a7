//! Checks that collections that grow with external input stay within their limits: links, members, peers with
//! pending messages, and members with outstanding requests.

use super::{Checker, Property, View};
use rumormill_core::engine::PASSING_LINKS;

pub(super) struct Bounded;

impl Checker for Bounded {
    fn property(&self) -> Property {
        Property::Bounded
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        let nodes = view.sim.nodes();
        // A node dials up to `links_max` links, and keeps up to twice as many including incoming ones. It may
        // briefly exceed this total by the factor `PASSING_LINKS`, to refer joining nodes to other members.
        let links_max = view.fault_history.links_max().saturating_mul(2 * PASSING_LINKS);
        for node in view.sim.iter() {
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
