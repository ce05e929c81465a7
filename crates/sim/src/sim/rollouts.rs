//! Drives each node's rollout state machine. It is called on the same occasions as on a native node.

use super::Sim;
use crate::machine::{LocalFacts, MachineEvent, Timer};
use crate::scenario::RolloutRule;
use rumormill_core::engine::Readiness;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Hlc, NodeId, Store, record};
use rumormill_rollout::{Action, PREFIX, Report, RolloutId, Status, ValueVersion, Write};

/// Time until a task or a local client reacts to a change.
const REACTION_TIME: Duration = Duration::from_millis(1);

/// Time to write and flush a start mark.
const MARK_DURATION: Duration = Duration::from_millis(20);

/// Interval at which a decision is retried while the node is paused or not ready.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);

/// Maximum number of consecutive decisions with actions. More indicate an endless loop.
const DECISIONS_MAX: u32 = 100;

impl Sim {
    /// Returns the store of a node that is a ready member and is not paused.
    pub(crate) fn store_if_ready(&self, node: u32) -> Option<&Store> {
        let host = &self.hosts[node];
        let engine = host.engine.as_ref()?;
        let uptime = host.clock.process_time_at(self.now).since(host.started_at);
        if host.paused || Readiness::default().check(engine, uptime).is_err() {
            return None;
        }
        Some(engine.state())
    }

    pub(super) fn on_key_changed(&mut self, node: u32, key: &Key) {
        if self.hosts[node].rollout_machine.is_none() {
            return;
        }

        let (machine, mut context) = self.machine_mut(node);
        let is_planned = machine.agent.rollouts.active_plans().any(|plan| plan.key == *key);

        for consumer in machine.consumers.iter().filter(|consumer| consumer.key == *key) {
            consumer.poll_after(REACTION_TIME, &mut context);
        }
        if is_planned || key.as_str().starts_with(PREFIX) {
            self.schedule_rollout_decision(node);
        }
    }

    pub(super) fn schedule_rollout_decision(&mut self, node: u32) {
        if self.hosts[node].rollout_machine.is_none() {
            return;
        }
        let delay = REACTION_TIME + self.hosts[node].input_delay;
        let (_, mut context) = self.machine_mut(node);
        if context.timer_at(Timer::Decision).is_none() {
            context.set_timer(Timer::Decision, delay);
        }
    }

    pub(super) fn record_client_write(&mut self, node: u32, key: &Key) {
        let host = &self.hosts[node];
        if host.rollout_machine.is_some()
            && let Some(engine) = &host.engine
        {
            let version = ValueVersion::current(engine.state(), key);
            let known = latest_rollout_id(engine.state(), key);
            self.record_machine_event(node, MachineEvent::ClientWrote { key: key.clone(), version, known });
        }
    }

    pub(super) fn decide_rollouts_unless_idle(&mut self, node: u32) {
        if self.rollout_machine(node).is_some_and(|machine| !machine.agent.rollouts.is_idle()) {
            self.decide_rollouts(node);
        }
    }

    pub(super) fn decide_rollouts(&mut self, node: u32) {
        let is_up = self.hosts[node].engine.is_some();
        let is_ready = self.store_if_ready(node).is_some();
        let (machine, mut context) = self.machine_mut(node);
        if !is_up || machine.only_relays_rollouts {
            return;
        }
        if !is_ready {
            return context.set_timer(Timer::Deadline, RETRY_INTERVAL);
        }
        machine.agent.expire_sessions(context.node_time);
        if self.environment.omitted_rules.contains(&RolloutRule::NoSkipping)
            && let Some(write) = self.forge_pass_for_unreachable_participant(node)
        {
            self.apply_rollout_write(node, write);
        }
        for _ in 0..DECISIONS_MAX {
            let actions = self.next_rollout_actions(node);
            self.notify_consumers_of_staged_value(node);
            if actions.is_empty() {
                return self.schedule_rollout_timer(node);
            }
            for action in actions {
                self.perform_rollout_action(node, action);
            }
        }
        panic!("seed {}: the rollout decisions of node {node} do not end", self.scenario.seed);
    }

    pub(super) fn apply_rollout_write(&mut self, node: u32, write: Write) {
        let now = self.hosts[node].clock.process_time_at(self.now);
        let engine = self.engine_mut(node).expect("the node is ready");
        // A write fails only if the scenario has stored another kind of value under a reserved key.
        if engine.write(now, |store| write.apply(store, now)).is_ok() {
            self.record_machine_event(node, MachineEvent::ProtocolWrote);
        }
        self.execute_engine_outputs(node);
    }

    fn next_rollout_actions(&mut self, node: u32) -> Vec<Action> {
        let host = &mut self.hosts[node];
        let engine = host.engine.as_ref().expect("the node is ready");
        let machine = host.rollout_machine.as_mut().expect("the run has machines");
        let mut rollouts = std::mem::take(&mut machine.agent.rollouts);
        let facts = LocalFacts {
            engine,
            agent: &machine.agent,
            saved_start_marks: &machine.saved_start_marks,
            fails_to_save_start_marks: machine.fails_to_save_start_marks,
            omitted_rules: &self.environment.omitted_rules,
            now: host.clock.process_time_at(self.now),
        };
        let actions = rollouts.decide(engine.state(), &facts, facts.now);
        machine.agent.rollouts = rollouts;
        actions
    }

    fn perform_rollout_action(&mut self, node: u32, action: Action) {
        match action {
            Action::SaveMark(id) => {
                let (machine, mut context) = self.machine_mut(node);
                machine.agent.unsaved_start_marks.push(id);
                context.set_timer(Timer::MarksSaved, MARK_DURATION);
            }
            Action::Write(write) => self.apply_rollout_write(node, write),
            Action::Commit { .. } if self.environment.omitted_rules.contains(&RolloutRule::Commit) => {}
            Action::Commit { id, mut write, .. } => {
                if self.environment.omitted_rules.contains(&RolloutRule::PlanTimestamp) {
                    write.stamp = None;
                }
                let (writes, _) =
                    self.store_if_ready(node).expect("the node is ready").register_writes(&write.key);
                let superseded = writes.iter().map(|write| Hlc(write.stamp_us)).collect();
                let key = write.key.clone();
                let running_members = self.running_members(node);
                self.apply_rollout_write(node, write);
                let (_, write_id) =
                    self.store_if_ready(node).expect("the node is ready").register_writes(&key);
                self.record_machine_event(
                    node,
                    MachineEvent::Committed { id, write_id, superseded, running_members },
                );
            }
        }
    }

    /// Completes the consumers' pending requests if the staged value has changed.
    fn notify_consumers_of_staged_value(&mut self, node: u32) {
        let generation = self.hosts[node].generation;
        let data_since = self.hosts[node].data_kept_since;
        let running_members = self.running_members(node);
        let (machine, mut context) = self.machine_mut(node);
        let staged = machine.agent.rollouts.staged().next();
        let staged_id = staged.map(|staged| staged.plan.id);
        if staged_id == machine.agent.staged_id {
            return;
        }
        if let Some(staged) = staged {
            let consumers = machine.agent.connected_consumers(&staged.plan.key);
            context.record(MachineEvent::Staged {
                id: staged.plan.id,
                consumers,
                generation,
                data_since,
                running_members,
            });
        }
        machine.agent.staged_id = staged_id;
        for consumer in &machine.consumers {
            consumer.poll_after(REACTION_TIME, &mut context);
        }
    }

    fn running_members(&self, node: u32) -> Vec<NodeId> {
        let engine = self.hosts[node].engine.as_ref().expect("the node is ready");
        let running = engine.members().iter().filter(|member| !member.status.is_inactive());
        running.map(|member| member.id.clone()).collect()
    }

    pub(super) fn schedule_rollout_timer(&mut self, node: u32) {
        let Some(machine) = self.rollout_machine(node) else { return };
        let Some(deadline) = machine.agent.rollouts.deadline() else { return };
        let delay = self.hosts[node].clock.simulated_time_of(deadline).since(self.now);
        let (_, mut context) = self.machine_mut(node);
        context.set_timer(Timer::Deadline, delay.max(REACTION_TIME));
    }

    /// Returns a false report that skips an unreachable participant.
    fn forge_pass_for_unreachable_participant(&self, node: u32) -> Option<Write> {
        let plan = self.rollout_machine(node)?.agent.rollouts.active_plans().next()?;
        let status = Status::read(self.store_if_ready(node)?, &plan.key)?;
        let pending = status.first_pending()?;
        if !status.is_running() || self.can_reach(node, self.index_of(pending)?) {
            return None;
        }
        let key = Key::new(&format!("{PREFIX}report:{}:{pending}", status.plan.id)).ok()?;
        let value = Value::bytes(&record::encode(&Report::Passed)).ok()?;
        Some(Write { key, value, ttl: None, stamp: None })
    }

    pub(super) fn can_reach(&self, node: u32, other: u32) -> bool {
        self.store_if_ready(other).is_some() && !self.is_cut(node, other)
    }
}

/// Returns the latest rollout of `key` in a replica.
pub(super) fn latest_rollout_id(store: &Store, key: &Key) -> Option<RolloutId> {
    Status::read(store, key).map(|status| status.plan.id)
}
