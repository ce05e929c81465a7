//! Executes the [rollout steps](RolloutStep) of a scenario.

use super::Sim;
use super::rollouts::latest_rollout_id;
use crate::act_error::ActError;
use crate::machine::{Consumer, MachineEvent, Timer};
use crate::scenario::RolloutStep;
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, NodeId, Store, hash};
use rumormill_rollout::{self as rollout, Options, Proposal, StartError, Starter, Waves};

/// The name of the modelled service.
const SERVICE: &str = "app";

impl Sim {
    /// Executes a validated step. After an error, the step has had no effect.
    pub(super) fn execute_rollout_step(&mut self, step: &RolloutStep) -> Result<(), ActError> {
        self.create_rollout_machines();
        match *step {
            RolloutStep::Deploy { ref nodes, ref key, command_us, check_us } => {
                for node in (0..self.nodes()).filter(|node| nodes.is_empty() || nodes.contains(node)) {
                    self.deploy_consumer(node, parse_key(key), command_us, check_us);
                }
            }
            RolloutStep::Defect(ref defect) => self.environment.value_defects.push(defect.clone()),
            RolloutStep::Start {
                node,
                ref key,
                ref value,
                ref waves,
                soak_us,
                deadline_us,
                without_unavailable,
            } => {
                let key = parse_key(key);
                let participants = self.rollout_participants(node, &key, without_unavailable)?;
                let waves: Waves = waves.parse().expect("the step was validated");
                let proposal = Proposal {
                    key,
                    value: Value::json(value).expect("the step was validated"),
                    service: SERVICE.into(),
                    waves: waves.assign(&participants),
                    soak: soak_us,
                    deadline: deadline_us,
                    allows_unchecked: false,
                    token: String::new(),
                    options: Options {
                        starter: Starter::NoToken,
                        warm_up: self.environment.start_options.warm_up_us,
                        repairs: self.environment.start_options.repair,
                        ..Options::default()
                    },
                };
                self.start_rollout(node, proposal)?;
            }
            RolloutStep::Abort { node, ref key } => {
                let write = rollout::abort(
                    &parse_key(key),
                    "",
                    self.store_for_rollout_command(node)?,
                    self.node(node).clock,
                );
                let write = write.ok_or(ActError::Rollout("no rollout of the key is running"))?;
                self.apply_rollout_write(node, write);
            }
            RolloutStep::Purge { node, ref key } => {
                for write in rollout::purge(
                    &parse_key(key),
                    self.store_for_rollout_command(node)?,
                    self.node(node).clock,
                ) {
                    self.apply_rollout_write(node, write);
                }
            }
            RolloutStep::StopConsumer { node, consumer } => {
                self.require_consumer(node, consumer)?;
                let (machine, mut context) = self.machine_mut(node);
                machine.consumers[consumer as usize].stop(&mut context);
            }
            RolloutStep::StartConsumer { node, consumer } => {
                self.require_consumer(node, consumer)?;
                let (machine, mut context) = self.machine_mut(node);
                if machine.consumers[consumer as usize].is_running() {
                    machine.agent.disconnect(consumer);
                }
                machine.consumers[consumer as usize].start(&mut context);
            }
            RolloutStep::RelayOnly { node } => {
                let (machine, _) = self.machine_mut(node);
                machine.only_relays_rollouts = true;
                machine.agent = Default::default();
            }
            RolloutStep::FailMarks { node } => {
                let (machine, _) = self.machine_mut(node);
                machine.fails_to_save_start_marks = true;
            }
            RolloutStep::OmitRule(rule) => self.environment.omitted_rules.push(rule),
            RolloutStep::Service(service) => self.environment.service = service,
            RolloutStep::Options(options) => self.environment.start_options = options,
        }
        Ok(())
    }

    fn deploy_consumer(&mut self, node: u32, key: Key, command_duration: Duration, check_interval: Duration) {
        let first_check_us =
            hash::part("check", &[self.scenario.seed, node.into()]) % check_interval.as_micros();
        let (machine, mut context) = self.machine_mut(node);
        let mut consumer = Consumer::new(machine.consumers.len() as u32, key, command_duration);
        if !machine.is_powered_off {
            consumer.start(&mut context);
        }
        machine.consumers.push(consumer);
        machine.health_check_interval = check_interval;
        context.set_timer(Timer::CheckStart, Duration::from_micros(first_check_us));
    }

    fn require_consumer(&self, node: u32, consumer: u32) -> Result<(), ActError> {
        match self.rollout_machine(node) {
            Some(machine) if machine.is_powered_off => {
                Err(ActError::Rollout("the machine has no power; restart it first"))
            }
            Some(machine) if (consumer as usize) < machine.consumers.len() => Ok(()),
            _ => Err(ActError::Rollout("the machine has no such consumer; deploy it first")),
        }
    }

    /// Returns the store of a node that accepts rollout commands.
    fn store_for_rollout_command(&self, node: u32) -> Result<&Store, ActError> {
        if self.rollout_machine(node).is_some_and(|machine| machine.only_relays_rollouts) {
            return Err(ActError::Rollout("the node only relays rollouts; use another node"));
        }
        self.store_if_ready(node).ok_or(ActError::Rollout("the node is not ready; wait, or use another node"))
    }

    fn rollout_participants(
        &self,
        node: u32,
        key: &Key,
        without_unavailable: bool,
    ) -> Result<Vec<NodeId>, ActError> {
        self.store_for_rollout_command(node)?;
        let mut participants = Vec::new();
        for (index, host) in (0..).zip(self.hosts.iter()) {
            let Some(machine) = &host.rollout_machine else { continue };
            if machine.consumers.iter().all(|consumer| consumer.key != *key) {
                continue;
            }
            let has_consumer =
                machine.consumers.iter().any(|consumer| consumer.key == *key && consumer.is_running());
            if has_consumer && !machine.only_relays_rollouts && self.can_reach(node, index) {
                participants.push(host.id.clone());
            } else if !without_unavailable {
                return Err(ActError::Rollout(
                    "a participant is unavailable; restart it, or heal the network",
                ));
            }
        }
        Ok(participants)
    }

    fn start_rollout(&mut self, node: u32, proposal: Proposal) -> Result<(), ActError> {
        let store = self.store_for_rollout_command(node)?;
        let known = latest_rollout_id(store, &proposal.key);
        let value = proposal.value.clone();
        let (plan, writes) =
            rollout::start(proposal, store, self.node(node).clock).map_err(describe_refusal)?;
        self.record_machine_event(node, MachineEvent::Planned { plan: Box::new(plan), value, known });
        for write in writes {
            self.apply_rollout_write(node, write);
        }
        Ok(())
    }
}

fn parse_key(key: &str) -> Key {
    Key::new(key).expect("the step was validated")
}

fn describe_refusal(error: StartError) -> ActError {
    ActError::Rollout(match error {
        StartError::Absent => "the node does not have the key; set a first value",
        StartError::Ineligible => "only a register without a TTL can be rolled out",
        StartError::KeyTooLong | StartError::TooLarge => "the key or the plan is too large for a rollout",
        StartError::NoParticipants => "no machine has a consumer of the key; deploy one first",
        StartError::Deadline(_) => "the deadline must exceed the soak and warm-up time of all waves",
        StartError::Running(_) => "a rollout is running; wait until it ends, or abort it",
        StartError::FutureTimestamp => "the key's timestamp is in the future; correct the clocks",
    })
}
