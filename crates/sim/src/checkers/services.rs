//! Checks service records within a bounded time after the last disturbance. Every node's record of a running
//! member must match the member's own tags and services, and all services of a stopped member must be down.

use super::{CheckContext, Checker, Property};
use crate::sim::NodeView;
use rumormill_core::membership::OUTBOUND_ONLY_TAG;
use rumormill_core::{Health, Member, Tags};

pub(super) struct ServiceChecker;

impl Checker for ServiceChecker {
    fn property(&self) -> Property {
        Property::Services
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if !context.has_deadline_passed(|bounds| bounds.members) {
            return Ok(());
        }
        let mut pairs = context.sim.iter().flat_map(|at| context.sim.iter().map(move |of| (at, of)));
        // While frames are lost, an outbound-only node can change its hubs at any time.
        let are_hubs_stable =
            context.fault_history.allowed_false_positive_duration(context.sim.nodes()).is_zero();
        pairs.find_map(|(at, of)| find_service_mismatch(&at, &of, are_hubs_stable)).map_or(Ok(()), Err)
    }
}

/// Compares the tags and services that node `at` has recorded for node `of` with the actual state of `of`.
/// Returns a description of the difference, if there is one.
fn find_service_mismatch(at: &NodeView<'_>, of: &NodeView<'_>, are_hubs_stable: bool) -> Option<String> {
    let held = member_record(at, of)?;
    let Some(own) = member_record(of, of) else {
        let instances = at.engine?.instances().filter(|(member, _)| member.id == *of.id);
        let mut services =
            instances.map(|(member, instance)| instance.service_with_effective_health(member.status));
        let up = services.find(|service| service.health != Health::Down)?;
        return Some(format!(
            "{} is not running, but {} lists its service '{}' as {}",
            of.id, at.id, up.name, up.health
        ));
    };
    let held = (comparable_tags(held, are_hubs_stable), held.services());
    let own = (comparable_tags(own, are_hubs_stable), own.services());
    (held != own).then(|| format!("{} lists the services of {} as {held:?}, expected {own:?}", at.id, of.id))
}

fn comparable_tags(member: &Member, are_hubs_stable: bool) -> Option<Tags> {
    let mut tags = member.tags()?.clone();
    if !are_hubs_stable && let Some(hubs) = tags.get_mut(OUTBOUND_ONLY_TAG) {
        hubs.clear();
    }
    Some(tags)
}

/// Returns the record of `of` in the member list of `at`, if `at` is running and has one.
fn member_record<'a>(at: &NodeView<'a>, of: &NodeView<'_>) -> Option<&'a Member> {
    at.engine?.members().member(of.id)
}
