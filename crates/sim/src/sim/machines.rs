//! Runs the modelled machines: their checks, their consumers' requests, and the symptoms of harmful values.

use super::{FailureKind, Sim};
use crate::machine::{
    Machine, MachineContext, MachineEvent, MachineRecord, MachineView, RolloutAgent, Timer,
};
use crate::scenario::RolloutRule;
use rumormill_core::Duration;
use rumormill_core::store::Value;
use rumormill_rollout::consumer::{Offer, Response};
use rumormill_rollout::{Status, ValueVersion};

const CHECK_DURATION: Duration = Duration::from_millis(20);

impl Sim {
    /// Returns the state of a machine's modelled service, or `None` if it has none.
    pub fn machine(&self, node: u32) -> Option<MachineView<'_>> {
        self.rollout_machine(node)?.view()
    }

    pub(crate) fn rollout_machine(&self, node: u32) -> Option<&Machine> {
        self.hosts.get(node)?.rollout_machine.as_deref()
    }

    /// Removes and returns the machines' log. The first call enables it.
    pub(crate) fn take_machine_records(&mut self) -> Vec<MachineRecord> {
        self.environment.records.replace(Vec::new()).unwrap_or_default()
    }

    /// Creates the models of all machines, unless they exist. A run without rollouts has none.
    pub(super) fn create_rollout_machines(&mut self) {
        if self.environment.timers_by_node.is_empty() {
            for node in 0..self.nodes() {
                self.hosts[node].rollout_machine = Some(Box::default());
                self.environment.timers_by_node.push(Default::default());
            }
        }
    }

    pub(super) fn machine_mut(&mut self, node: u32) -> (&mut Machine, MachineContext<'_>) {
        let host = &mut self.hosts[node];
        let node_time = host.clock.process_time_at(self.now);
        let context = MachineContext {
            node,
            now: self.now,
            node_time,
            queue: &mut self.queue,
            environment: &mut self.environment,
        };
        (host.rollout_machine.as_mut().expect("the first rollout step creates all machines"), context)
    }

    pub(super) fn record_machine_event(&mut self, node: u32, event: MachineEvent) {
        let (_, mut context) = self.machine_mut(node);
        context.record(event);
    }

    pub(super) fn on_node_started(&mut self, node: u32) {
        let host = &self.hosts[node];
        if host.rollout_machine.is_none() {
            return;
        }
        let has_lost_disk = host.data_kept_since == host.generation;
        let (machine, mut context) = self.machine_mut(node);
        if has_lost_disk || context.environment.omitted_rules.contains(&RolloutRule::StartMark) {
            machine.saved_start_marks.clear();
        }
        if machine.is_powered_off {
            machine.boot(&mut context);
        }
        context.cancel_timer(Timer::Restart);
        context.set_timer(Timer::Decision, Duration::ZERO);
    }

    pub(super) fn on_node_stopped(&mut self, node: u32) {
        if self.hosts[node].rollout_machine.is_none() {
            return;
        }
        let (machine, mut context) = self.machine_mut(node);
        machine.agent = RolloutAgent::default();
        for consumer in &mut machine.consumers {
            consumer.on_poll_failed(&mut context);
        }
    }

    pub(super) fn power_off_machine(&mut self, node: u32) {
        if self.hosts[node].rollout_machine.is_some() {
            let (machine, mut context) = self.machine_mut(node);
            machine.power_off(&mut context);
        }
    }

    pub(super) fn on_machine_timer(&mut self, node: u32, timer: Timer) {
        let is_node_running = self.hosts[node].engine.is_some() && !self.hosts[node].paused;
        let (machine, mut context) = self.machine_mut(node);
        if context.timer_at(timer) != Some(context.now) {
            return;
        }
        context.cancel_timer(timer);
        match timer {
            Timer::Decision | Timer::Deadline => self.decide_rollouts(node),
            Timer::CheckStart => {
                context.set_timer(Timer::CheckStart, machine.health_check_interval);
                if is_node_running {
                    let has_passed = machine.run_health_check(context.now);
                    machine.agent.start_health_check(has_passed, context.node_time);
                    context.set_timer(Timer::CheckEnd, CHECK_DURATION);
                }
            }
            Timer::CheckEnd => {
                if is_node_running {
                    let was_healthy = machine.agent.is_healthy();
                    machine.agent.finish_health_check(&mut context);
                    if machine.agent.is_healthy() != was_healthy {
                        self.decide_rollouts_unless_idle(node);
                    }
                }
            }
            Timer::MarksSaved => {
                if !machine.fails_to_save_start_marks {
                    machine.saved_start_marks.append(&mut machine.agent.unsaved_start_marks);
                }
                self.decide_rollouts_unless_idle(node);
            }
            Timer::Poll { consumer } => self.handle_consumer_poll(node, consumer),
            Timer::CommandEnd { consumer } => {
                machine.consumers[consumer as usize].finish_reload(&mut context)
            }
            Timer::ConsumerDeadline { consumer } => {
                machine.consumers[consumer as usize].advance(&mut context)
            }
            Timer::Symptom { consumer } => self.trigger_defect_symptom(node, consumer),
            Timer::Restart => {
                self.restart(node, true, false).expect("a start of the node cancels this timer")
            }
        }
    }

    fn handle_consumer_poll(&mut self, node: u32, index: u32) {
        let is_paused = self.hosts[node].paused;
        let is_ready = self.store_if_ready(node).is_some();
        let (machine, mut context) = self.machine_mut(node);
        let consumer = &mut machine.consumers[index as usize];
        let Some(request) = consumer.next_poll_request(context.node_time) else { return };
        if is_paused {
            return consumer.on_poll_unanswered(&mut context);
        }
        if !is_ready {
            return consumer.on_poll_failed(&mut context);
        }
        let key = consumer.key.clone();
        let number = request.number;
        let received = consumer.received_rollout();
        machine.agent.on_consumer_poll(index, key.clone(), request);
        self.decide_rollouts_unless_idle(node);

        let store = self.store_if_ready(node).expect("a decision does not stop the node");
        let stable = store.register(&key).cloned();
        let is_committed = received.is_some_and(|id| {
            Status::read(store, &key).is_some_and(|status| status.plan.id == id && status.key_has_target())
        });
        let offer = self.offer(node, number);
        if let Some(offer) = &offer {
            let current = ValueVersion::current(store, &key);
            self.record_machine_event(node, MachineEvent::Served { id: offer.id, current });
        }
        let (machine, mut context) = self.machine_mut(node);
        machine.consumers[index as usize].on_poll_response(
            stable,
            Response { offer, is_committed },
            &mut context,
        );
    }

    fn offer(&self, node: u32, consumer_number: u64) -> Option<Offer<Value>> {
        let rollouts = &self.rollout_machine(node)?.agent.rollouts;
        let staged = rollouts.staged().find(|staged| staged.consumers.contains(&consumer_number))?;
        let expires_at = self.hosts[node].clock.simulated_time_of(staged.expires_at);
        Some(Offer {
            id: staged.plan.id,
            value: staged.value.clone(),
            expires_at,
            is_repair: staged.plan.options.repairs,
        })
    }

    fn trigger_defect_symptom(&mut self, node: u32, index: u32) {
        let is_node_up = self.hosts[node].engine.is_some();
        let (machine, mut context) = self.machine_mut(node);
        let Some(symptom) = machine.show_symptom(index, is_node_up, &mut context) else { return };
        let has_disk = self.hosts[node].disk_journal.is_some();
        let stopped = match symptom.cuts_power() {
            true if has_disk => self.cut_power(node),
            true => self.halt(node, FailureKind::PowerCut),
            false => self.crash(node),
        };
        stopped.expect("the node is running");
    }
}
