//! Executes the actions that refer to zones.

use super::{FailureKind, Observation, Sim};
use crate::act_error::ActError;
use crate::latency::Latency;
use rumormill_core::event::TraceEvent;

impl Sim {
    /// Returns the zone of a node, or `None` if there are no zones.
    pub(crate) fn zone_of(&self, node: u32) -> Option<u32> {
        self.connections.paths.zone_of(node).map(|zone| zone as u32)
    }

    pub(super) fn cut_zone(&mut self, zone: u32) -> Result<(), ActError> {
        let nodes = self.connections.paths.nodes_of_zone(zone, self.nodes())?;
        self.connections.cut_off(nodes.clone(), self.now, &mut self.queue);
        let names = nodes.clone().map(|node| self.hosts[node].id.clone()).collect();
        self.tracer.record(self.now, None, TraceEvent::Cut(names));
        self.observe(|_| Some(Observation::Failed { kind: FailureKind::CutZone, nodes: nodes.collect() }));
        Ok(())
    }

    pub(super) fn set_zone_latency(&mut self, a: u32, b: u32, latency: Latency) -> Result<(), ActError> {
        for zone in [a, b] {
            self.connections.paths.nodes_of_zone(zone, self.nodes())?;
        }
        self.connections.paths.set_zone_latency(a as usize, b as usize, latency);
        Ok(())
    }
}
