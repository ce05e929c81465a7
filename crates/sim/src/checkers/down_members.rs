//! Checks that all running nodes agree about the members that are down, and about their instances, once
//! `Bounds::members` has passed since the last disturbance. That includes nodes that started after the failure.
//!
//! Nodes purge a member at slightly different times, so a member is no longer compared once its purge is near.

use super::{CheckContext, Checker, Property};
use crate::scenario::Act;
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Engine, Instance, Instant, NodeId, Status, Store};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct DownMemberChecker {
    /// When each member was first marked as inactive by any node.
    first_marked_inactive_at: BTreeMap<NodeId, Instant>,
    last_clock_jump_at: Instant,
}

impl Checker for DownMemberChecker {
    fn property(&self) -> Property {
        Property::DownMembers
    }

    fn on_act(&mut self, act: &Act, context: &CheckContext<'_>) {
        if matches!(act, Act::Clock { .. }) {
            self.last_clock_jump_at = context.sim.now();
        }
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        if let TraceEvent::Node(Event::Member { id, status, .. }) = &record.event
            && !status.is_active()
        {
            self.first_marked_inactive_at.entry(id.clone()).or_insert(record.at);
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if !context.has_deadline_passed(|bounds| bounds.members) {
            return Ok(());
        }
        let engines: Vec<&Engine<Store>> = context.sim.iter().filter_map(|node| node.engine).collect();
        for stopped in context.sim.iter().filter(|node| !node.up) {
            let Some(since) = self.first_marked_inactive_at.get(stopped.id) else { continue };
            let mut inactive_for = context.sim.now().since(*since);
            if self.last_clock_jump_at >= *since {
                inactive_for = inactive_for + context.fault_history.clock_skew_max();
            }
            // The factor allows for clocks that run fast, or that jump from a negative offset to a positive one.
            if inactive_for * 2 < context.fault_history.inactive_member_retention() {
                check_agreement_on_down_member(stopped.id, &engines)?;
            }
        }
        Ok(())
    }
}

/// Fails if one of the `engines` lists the member as down, and another one disagrees.
fn check_agreement_on_down_member(id: &NodeId, engines: &[&Engine<Store>]) -> Result<(), String> {
    let Some(witness) = engines.iter().find(|engine| engine.members().status(id) == Some(Status::Down))
    else {
        return Ok(());
    };
    let expected = service_instances_of(witness, id);
    for engine in engines {
        let status = engine.members().status(id);
        if status != Some(Status::Down) {
            let status = status.map_or("unknown", Status::as_str);
            return Err(format!("{id} is down on {}, but {status} on {}", witness.id(), engine.id()));
        }
        if service_instances_of(engine, id) != expected {
            return Err(format!(
                "{id} is down, and has different instances on {} and {}",
                witness.id(),
                engine.id()
            ));
        }
    }
    Ok(())
}

fn service_instances_of(engine: &Engine<Store>, id: &NodeId) -> Vec<Arc<Instance>> {
    engine.instances().filter(|(member, _)| member.id == *id).map(|(_, instance)| instance).collect()
}
