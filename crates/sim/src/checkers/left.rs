//! Checks that a member that left gracefully is marked as left, not as down, by every node that still lists
//! it. Applies only if no fault could have prevented delivery of the leave message.

use super::{CheckContext, Checker, Property};
use rumormill_core::event::{Event, TraceEvent, TraceRecord};
use rumormill_core::{NodeId, Status};
use std::collections::BTreeSet;

/// The nodes that have left and have not restarted.
#[derive(Default)]
pub(super) struct GracefulLeaveChecker(BTreeSet<NodeId>);

impl Checker for GracefulLeaveChecker {
    fn property(&self) -> Property {
        Property::Left
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        let Some(node) = &record.node else { return Ok(()) };
        match &record.event {
            TraceEvent::Node(Event::Stopped) => {
                self.0.insert(node.clone());
            }
            TraceEvent::Started { .. } | TraceEvent::Recovered { .. } => {
                self.0.remove(node);
            }
            _ => {}
        }
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if !context.fault_history.has_only_stops_and_restarts()
            || !context.has_deadline_passed(|bounds| bounds.members)
        {
            return Ok(());
        }
        for node in context.sim.iter() {
            let Some(engine) = node.engine else { continue };
            for gone in &self.0 {
                let held = engine.members().status(gone);
                if let Some(status) = held.filter(|status| *status != Status::Left) {
                    return Err(format!("{gone} has left, but {} lists it as {status}", node.id));
                }
            }
        }
        Ok(())
    }
}
