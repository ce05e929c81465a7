//! Checks that all running nodes agree about the members that are down, and about their instances, once
//! `Bounds::members` has passed since the last disturbance. That includes nodes that started after the failure.
//!
//! Nodes purge a member at slightly different times, so a member is no longer compared once its purge is near.

use super::{Checker, Property, View};
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{Engine, Instance, Instant, NodeId, Status, Store};
use std::collections::BTreeMap;
use std::sync::Arc;

#[derive(Default)]
pub(super) struct DownMembers {
    /// When each member was first marked as inactive by any node.
    inactive_since: BTreeMap<NodeId, Instant>,
}

impl Checker for DownMembers {
    fn property(&self) -> Property {
        Property::Dead
    }

    fn on_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        if let TraceEvent::Node(Event::Member { id, status, .. }) = &record.event
            && !status.is_active()
        {
            self.inactive_since.entry(id.clone()).or_insert(record.at);
        }
        Ok(())
    }

    fn on_check(&mut self, view: &View<'_>) -> Result<(), String> {
        if !view.is_due(|bounds| bounds.members) {
            return Ok(());
        }
        let engines: Vec<&Engine<Store>> = view.sim.iter().filter_map(|node| node.engine).collect();
        for stopped in view.sim.iter().filter(|node| !node.up) {
            let Some(since) = self.inactive_since.get(stopped.id) else { continue };
            // The factor allows for clocks that run fast.
            if view.sim.now().since(*since) * 2 < view.fault_history.member_retention() {
                compare(stopped.id, &engines)?;
            }
        }
        Ok(())
    }
}

/// Fails if one of the `engines` lists the member as down, and another one disagrees.
fn compare(id: &NodeId, engines: &[&Engine<Store>]) -> Result<(), String> {
    let Some(witness) = engines.iter().find(|engine| engine.members().status(id) == Some(Status::Down))
    else {
        return Ok(());
    };
    let expected = instances(witness, id);
    for engine in engines {
        let status = engine.members().status(id);
        if status != Some(Status::Down) {
            let status = status.map_or("unknown", Status::as_str);
            return Err(format!("{id} is down on {}, but {status} on {}", witness.id(), engine.id()));
        }
        if instances(engine, id) != expected {
            return Err(format!(
                "{id} is down, and has different instances on {} and {}",
                witness.id(),
                engine.id()
            ));
        }
    }
    Ok(())
}

fn instances(engine: &Engine<Store>, id: &NodeId) -> Vec<Arc<Instance>> {
    engine.instances().filter(|(member, _)| member.id == *id).map(|(_, instance)| instance).collect()
}
