//! Applies [conditions](Condition) to the simulated cluster.

use super::Sim;
use crate::network::DeadLinkEnd;
use crate::scenario::{Condition, ExtendedScenario, ScenarioError, TimedCondition};
use rumormill_core::Instant;
use rumormill_core::config::BatchSize;

/// A scheduled condition that was not applicable at its time.
#[non_exhaustive]
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RefusedCondition {
    /// The position in the scenario's conditions, counted from 0.
    pub index: u32,
    /// The reason for the refusal.
    pub error: ScenarioError,
}

impl Sim {
    /// Applies a condition at the current time, and records it for [`Sim::recorded_extended`].
    ///
    /// Returns an error if the condition is invalid, or if a node refuses a rollout step. It then has no effect.
    pub fn apply_condition(&mut self, condition: Condition) -> Result<(), ScenarioError> {
        condition.check(self.nodes())?;
        self.handle_events_due_now();
        self.execute_condition(&condition)?;
        self.totals.events += 1;
        self.drop_stale_timers();
        self.conditions.push(TimedCondition { at_us: self.now.since(Instant::ZERO), condition });
        Ok(())
    }

    /// Returns the scheduled conditions that were not applicable at their time.
    pub fn refused_conditions(&self) -> &[RefusedCondition] {
        &self.refused_conditions
    }

    /// Like [`Sim::recorded`], but includes the conditions.
    pub fn recorded_extended(&self) -> ExtendedScenario {
        ExtendedScenario { base: self.recorded(), conditions: self.conditions.clone() }
    }

    /// Returns `true` if the node is behind a NAT router.
    pub fn is_behind_nat(&self, node: u32) -> bool {
        self.connections.paths.nat_router_of(node).is_some()
    }

    /// Returns `true` if the node is outbound-only.
    pub fn is_outbound_only(&self, node: u32) -> bool {
        self.hosts[node].is_outbound_only
    }

    /// Returns `true` if the conditions allow the cluster to converge: no processor or uplink is limited, every path carries
    /// small segments, every node with an address can be dialled, and outbound-only nodes have a running seed.
    pub(crate) fn conditions_allow_convergence(&self) -> bool {
        (0..self.nodes()).all(|node| {
            let is_connected = if self.is_outbound_only(node) {
                self.seed_nodes(node)
                    .into_iter()
                    .any(|seed| self.node(seed).up && self.hosts[seed].address_change_count == 0)
            } else {
                !self.is_behind_nat(node)
            };
            is_connected
                && !self.hosts[node].shares_cpu
                && !self.connections.uplinks.is_limited(node)
                && self.connections.carries_small_segments(node)
        })
    }

    /// Returns the link ends that are still open although the network has silently dropped their probes.
    pub(crate) fn dead_link_ends(&self) -> impl Iterator<Item = DeadLinkEnd> {
        self.connections.dead_link_ends()
    }

    pub(super) fn execute_condition(&mut self, condition: &Condition) -> Result<(), ScenarioError> {
        match *condition {
            Condition::Rollout(ref step) => self.execute_rollout_step(step)?,
            Condition::SharedCpu { message_us, handshake_us } => {
                self.set_shared_cpu_costs(message_us, handshake_us)
            }
            Condition::Nat { ref nodes } => self.connections.put_behind_nat(nodes, self.now, &mut self.queue),
            Condition::Uplink { node, down_bytes_per_s, up_bytes_per_s } => {
                self.connections.uplinks.set_rates(node, down_bytes_per_s, up_bytes_per_s)
            }
            Condition::Heartbeat { node, interval_us } => {
                if let Some(engine) = &mut self.hosts[node].engine {
                    engine.set_heartbeat(interval_us);
                }
                self.execute_engine_outputs(node);
            }
            Condition::GrowingBatches => {
                self.batch_size = BatchSize::Growing;
                for node in 0..self.nodes() {
                    if let Some(engine) = &mut self.hosts[node].engine {
                        engine.set_batch_size(self.batch_size);
                    }
                }
            }
            Condition::Public { node } => self.connections.paths.remove_from_nat(node),
            Condition::ForgetMappings { node } => {
                self.connections.drop_nat_mappings(node, self.now, &mut self.queue)
            }
            Condition::ForgetLinks { node, peer } => {
                self.connections.forget_links(node, peer, self.now, &mut self.queue)
            }
            Condition::Mtu { node, bytes } => self.connections.set_mtu(node, bytes),
            Condition::OutboundOnly { node } => {
                self.hosts[node].is_outbound_only = true;
                if self.crash(node).is_ok() {
                    self.restart(node, true, false).expect("the node has just stopped");
                }
            }
        }
        Ok(())
    }
}
