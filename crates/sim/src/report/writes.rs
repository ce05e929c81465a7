//! Measures the time until all running nodes have a write.

use crate::sim::{Sim, WriteId};
use rumormill_core::{Duration, Instant};
use serde::Serialize;

/// How a write spread. A paused or partitioned node counts as running.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct WriteReport {
    /// Time of the write, since the start of the run.
    pub at_us: Duration,
    /// The node that accepted the write.
    pub node: u32,
    /// The key that was written.
    pub key: String,
    /// Time until all running nodes had the write, or `None` if that did not happen.
    pub everywhere_after_us: Option<Duration>,
    /// Time until the last of the nodes that received the write had it.
    pub last_arrival_after_us: Duration,
    /// Number of running nodes that had the write when it was everywhere, or else at the end of the run.
    pub reached: u32,
    /// Number of running nodes at the same time.
    pub running: u32,
}

#[derive(Debug)]
pub(super) struct WriteMeter {
    /// The writes of the scenario, which has a limited number of actions.
    writes: Vec<MeasuredWrite>,
    /// For each running node, the indices of the unfinished writes that it lacks.
    missing_by_node: Vec<Vec<u32>>,
    running_count: u32,
}

#[derive(Debug)]
struct MeasuredWrite {
    id: WriteId,
    /// Number of running nodes that lack the write.
    missing_count: u32,
    report: WriteReport,
}

impl WriteMeter {
    pub(super) fn new(nodes: u32) -> Self {
        Self { writes: Vec::new(), missing_by_node: vec![Vec::new(); nodes as usize], running_count: nodes }
    }

    pub(super) fn on_write(&mut self, node: u32, key: String, id: WriteId, sim: &Sim) {
        let report = WriteReport {
            at_us: sim.now().since(Instant::ZERO),
            node,
            key,
            everywhere_after_us: None,
            last_arrival_after_us: Duration::ZERO,
            reached: 0,
            running: 0,
        };
        let mut write = MeasuredWrite { id, missing_count: 0, report };
        for other in sim.iter().filter(|other| other.up && other.index != node) {
            self.missing_by_node[other.index as usize].push(self.writes.len() as u32);
            write.missing_count += 1;
        }
        write.finish_if_everywhere(self.running_count, sim.now());
        self.writes.push(write);
    }

    pub(super) fn on_received(&mut self, node: u32, sim: &Sim) {
        let Some(engine) = sim.node(node).engine else { return };
        self.missing_by_node[node as usize].retain(|index| {
            let write = &mut self.writes[*index as usize];
            if !write.id.is_seen_by(engine) {
                return true;
            }
            write.missing_count -= 1;
            write.report.last_arrival_after_us = write.age(sim.now());
            write.finish_if_everywhere(self.running_count, sim.now());
            false
        });
    }

    pub(super) fn on_started(&mut self, node: u32, sim: &Sim) {
        self.running_count += 1;
        let engine = sim.node(node).engine;
        for (index, write) in (0..).zip(&mut self.writes).filter(|(_, write)| !write.is_finished()) {
            if engine.is_some_and(|engine| write.id.is_seen_by(engine)) {
                write.finish_if_everywhere(self.running_count, sim.now());
            } else {
                self.missing_by_node[node as usize].push(index);
                write.missing_count += 1;
            }
        }
    }

    pub(super) fn on_stopped(&mut self, node: u32, now: Instant) {
        self.running_count -= 1;
        for index in std::mem::take(&mut self.missing_by_node[node as usize]) {
            let write = &mut self.writes[index as usize];
            write.missing_count -= 1;
            write.finish_if_everywhere(self.running_count, now);
        }
    }

    pub(super) fn finish(mut self) -> Vec<WriteReport> {
        for write in self.writes.iter_mut().filter(|write| !write.is_finished()) {
            write.count_nodes(self.running_count);
        }
        self.writes.into_iter().map(|write| write.report).collect()
    }
}

impl MeasuredWrite {
    fn is_finished(&self) -> bool {
        self.report.everywhere_after_us.is_some()
    }

    fn age(&self, now: Instant) -> Duration {
        now.since(Instant::ZERO + self.report.at_us)
    }

    fn finish_if_everywhere(&mut self, running_count: u32, now: Instant) {
        if self.missing_count == 0 && running_count > 0 {
            self.report.everywhere_after_us = Some(self.age(now));
            self.count_nodes(running_count);
        }
    }

    fn count_nodes(&mut self, running_count: u32) {
        self.report.running = running_count;
        self.report.reached = running_count - self.missing_count;
    }
}
