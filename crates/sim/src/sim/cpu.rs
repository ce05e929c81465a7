//! A processor that all nodes share, for simulating overload.
//!
//! Nodes with queued input take turns in first-in, first-out order, as under a fair scheduler. A turn ends when the node
//! has no more input or has used its time slice. The next turn begins once the cost of that work has elapsed.

use super::Sim;
use crate::queue::Scheduled;
use rumormill_core::ordered::Set;
use rumormill_core::{Duration, Input};
use std::collections::VecDeque;

/// The longest turn. It is close to the base slice of Linux's scheduler.
const SLICE: Duration = Duration::from_millis(2);

#[derive(Debug, Clone, Default)]
pub(super) struct SharedCpu {
    message_cost: Duration,
    handshake_cost: Duration,
    run_queue: VecDeque<u32>,
    /// The contents of `run_queue`.
    nodes_in_run_queue: Set<u32>,
    /// Whether the next turn is scheduled.
    is_busy: bool,
    /// The total cost of all work so far.
    total_time_used: Duration,
}

impl SharedCpu {
    pub(super) fn charge_message(&mut self) {
        self.total_time_used = self.total_time_used + self.message_cost;
    }

    pub(super) fn charge_handshake(&mut self) {
        self.total_time_used = self.total_time_used + self.handshake_cost;
    }

    pub(super) fn charge_input(&mut self, input: &Input) {
        match input {
            Input::LinkUp { .. } => self.charge_handshake(),
            _ => self.charge_message(),
        }
    }
}

impl Sim {
    /// Returns the processor time that all nodes have used under [`Act::SharedCpu`](crate::Act::SharedCpu).
    pub fn cpu_time(&self) -> Duration {
        self.cpu.total_time_used
    }

    pub(super) fn set_shared_cpu_costs(&mut self, message_cost: Duration, handshake_cost: Duration) {
        self.cpu.message_cost = message_cost;
        self.cpu.handshake_cost = handshake_cost;
        for node in 0..self.nodes() {
            self.hosts[node].shares_cpu = !(message_cost + handshake_cost).is_zero();
        }
    }

    /// Adds a node to the run queue.
    pub(super) fn add_to_cpu_run_queue(&mut self, node: u32) {
        if self.cpu.nodes_in_run_queue.insert(node) {
            self.cpu.run_queue.push_back(node);
        }
        if !self.cpu.is_busy {
            self.cpu.is_busy = true;
            self.queue.push(self.now, Scheduled::Cpu);
        }
    }

    /// Gives the next node its turn.
    pub(super) fn run_next_cpu_turn(&mut self) {
        let Some(node) = self.cpu.run_queue.pop_front() else {
            self.cpu.is_busy = false;
            return;
        };
        self.cpu.nodes_in_run_queue.remove(&node);
        let used_before = self.cpu.total_time_used;
        self.cpu.charge_message();
        while let Some(waiting) = self.hosts[node].take_due_input(self.now) {
            self.handle_queued_input(node, waiting);
            if self.cpu.total_time_used >= used_before + SLICE {
                self.add_to_cpu_run_queue(node);
                break;
            }
        }
        self.queue.push(self.now + self.cpu.total_time_used - used_before, Scheduled::Cpu);
    }
}
