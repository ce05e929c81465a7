//! Checks that a rolling restart loses no write that all nodes had. A restart counts as rolling if the node leaves gracefully while
//! every other node is up and has synced with a peer, as the manual prescribes.

use super::bits::BitSet;
use super::{CheckContext, Checker, Property};
use crate::scenario::Act;
use crate::sim::NodeView;
use rumormill_core::Generation;
use rumormill_core::engine::SyncState;
use rumormill_core::event::{TraceEvent, TraceRecord};

#[derive(Default)]
pub(super) struct RollingRestartChecker {
    /// The writes that all nodes had seen when a rolling restart stopped one of them.
    fully_replicated_writes: BitSet,
    /// The node that is being restarted, and its generation before the restart.
    restart_in_progress: Option<Restart>,
    /// Whether any node has crashed, or has left while another node was not synced. The rolling restart
    /// guarantee then no longer applies.
    has_crash_or_premature_leave: bool,
}

struct Restart {
    node: u32,
    old_generation: Generation,
}

/// Returns `true` if the node has completed its first sync, so that a rolling restart may stop the next node.
fn has_synced(node: &NodeView<'_>) -> bool {
    node.engine.is_some_and(|engine| {
        let status = engine.sync_status();
        // A restarted node that found no peer also reports `synced`, because it may be the first of its
        // cluster. It has copied no data, so require a restarted node to have a sync source.
        let has_source = status.source.is_some() || engine.config().generation == Generation(1);
        status.state == SyncState::Synced && has_source
    })
}

impl Checker for RollingRestartChecker {
    fn property(&self) -> Property {
        Property::RollingRestart
    }

    fn on_act(&mut self, act: &Act, context: &CheckContext<'_>) {
        let Act::Leave { node } = act else { return };
        if !context.sim.node(*node).up {
            return;
        }
        let mut others = context.sim.iter().filter(|other| other.index != *node);
        let is_previous_done = self.restart_in_progress.is_none();
        if context.sim.nodes() > 1 && is_previous_done && others.all(|other| has_synced(&other)) {
            let is_everywhere = |at: &usize| {
                (0..context.sim.nodes()).all(|node| context.ledger.seen_writes(node).contains(*at))
            };
            self.fully_replicated_writes
                .insert_all(&(0..context.ledger.writes().len()).filter(is_everywhere).collect());
            self.restart_in_progress = context
                .sim
                .node(*node)
                .engine
                .map(|engine| Restart { node: *node, old_generation: engine.config().generation });
        } else {
            self.has_crash_or_premature_leave = true;
        }
    }

    fn on_trace_record(&mut self, record: &TraceRecord) -> Result<(), String> {
        self.has_crash_or_premature_leave |= matches!(record.event, TraceEvent::Crashed);
        Ok(())
    }

    fn after_trace_batch(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        self.restart_in_progress.take_if(|restart| {
            let node = context.sim.node(restart.node);
            node.generation > restart.old_generation && has_synced(&node)
        });
        Ok(())
    }

    fn on_periodic_check(&mut self, context: &CheckContext<'_>) -> Result<(), String> {
        if self.has_crash_or_premature_leave {
            return Ok(());
        }
        let mut remaining = BitSet::default();
        context
            .sim
            .iter()
            .filter(|node| node.up)
            .for_each(|node| remaining.insert_all(context.ledger.seen_writes(node.index)));
        match self.fully_replicated_writes.first_not_in(&remaining) {
            Some(lost) => {
                Err(format!("a rolling restart lost {}", context.ledger.describe_write(lost, context.sim)))
            }
            None => Ok(()),
        }
    }
}
