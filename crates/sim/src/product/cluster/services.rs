//! Runs the modelled service of each machine: its registration, its health check, and the requests of its consumer.

use super::host::{RunningCheck, Stop};
use super::state::Cluster;
use crate::machine::{Consumer, Machine, MachineContext, MachineEvent, Timer};
use crate::product::rollout_observer::running_members;
use crate::product::support::{BUNDLE, CONFIG, SHOP, json_text, key, shifted};
use rumormill_agent::CheckReport;
use rumormill_agent::fleet::{ConsumerDeclaration, ConsumerId, MarkUpdate, parse_offer};
use rumormill_agent::request::Register;
use rumormill_agent::services::network_checks::{CheckRequester, CheckTracker, Outcome, Schedule, Target};
use rumormill_agent::services::{
    CheckDefinition, CheckJob, CheckKind, MonitorOwner, NetworkCheck, Registration, RegistrationApi,
};
use rumormill_api::access::Scope;
use rumormill_api::rollouts::{ConsumerBody, StagedValue};
use rumormill_core::store::{Key, Value};
use rumormill_core::{Duration, Generation, Health, Instance, Instant, Service};
use rumormill_rollout::consumer::Response;
use rumormill_rollout::{self as rollout, RolloutId};
use std::collections::BTreeMap;
use std::sync::Arc;

const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The duration of a check, and of saving a start mark.
const TASK_DURATION: Duration = Duration::from_millis(20);

/// Time until a consumer reacts to a change.
const REACTION_TIME: Duration = Duration::from_millis(1);

impl Cluster {
    /// Installs the service and one consumer on a machine whose node has not started yet.
    pub(crate) fn deploy(&mut self, node: usize) {
        let mut consumer = Consumer::new(0, key(CONFIG), self.options.command_duration);
        let (machine, mut context) = self.machine(node);
        consumer.start(&mut context);
        machine.consumers.push(consumer);
        machine.health_check_interval = CHECK_INTERVAL;
    }

    /// Kills a consumer between two requests, or starts it again.
    pub(crate) fn set_consumer_running(&mut self, node: usize, is_running: bool) {
        let (machine, mut context) = self.machine(node);
        for consumer in machine.consumers.iter_mut().filter(|consumer| consumer.is_running() != is_running) {
            if is_running { consumer.start(&mut context) } else { consumer.stop(&mut context) }
        }
    }

    pub(super) fn start_service(&mut self, node: usize) {
        let (machine, mut context) = self.machine(node);
        context.cancel_timer(Timer::Restart);
        if machine.is_powered_off {
            machine.boot(&mut context);
        }
        if machine.consumers.is_empty() || self.agent(node).registry().instance(SHOP).is_some() {
            return;
        }
        let failures = self.environment.service.failures;
        let network = NetworkCheck {
            target: Target::tcp("127.0.0.1:80").expect("a valid address"),
            schedule: Schedule::new(Some(CHECK_INTERVAL.as_millis()), None, Some(failures))
                .expect("a valid schedule"),
            requester: CheckRequester::Local,
        };
        let check =
            CheckDefinition::new(SHOP.into(), CheckKind::Network(Arc::new(network)), RegistrationApi::Native);
        let mut instance = Instance::new(Service::new(SHOP));
        instance.persist = true;
        let registration = Registration { instance, checks: vec![check], keeps_omitted_checks: false };
        self.submit(node, Register { registration }, None, |_, response| {
            response.expect("a valid registration");
        });
    }

    pub(super) fn disconnect_service(&mut self, node: usize, stop: Stop) {
        let (machine, mut context) = self.machine(node);
        if matches!(stop, Stop::PowerFailure { .. }) {
            machine.power_off(&mut context);
        }
        for consumer in &mut machine.consumers {
            consumer.on_poll_failed(&mut context);
        }
    }

    pub(super) fn record(&mut self, node: usize, event: MachineEvent) {
        let (_, mut context) = self.machine(node);
        context.record(event);
    }

    pub(super) fn on_key_changed(&mut self, node: usize, key: &Key) {
        if key.as_str() == CONFIG {
            self.wake_consumers(node);
        }
    }

    pub(super) fn on_staged_changed(&mut self, node: usize, staged: &[RolloutId]) {
        let deployment = rollout::Status::read(self.store(node), &key(BUNDLE)).map(|status| status.plan.id);
        let previous = std::mem::replace(&mut self.process_mut(node).tasks.staged, staged.to_vec());
        for id in staged.iter().filter(|id| Some(**id) != deployment && !previous.contains(id)) {
            let event = MachineEvent::Staged {
                id: *id,
                consumers: vec![0],
                generation: self.agent(node).engine().config().generation,
                data_since: Generation(self.hosts[node].wipe_count),
                running_members: running_members(self.agent(node)),
            };
            self.record(node, event);
        }
        self.wake_consumers(node);
    }

    pub(super) fn save_mark(&mut self, node: usize, update: MarkUpdate) {
        self.process_mut(node).tasks.mark_updates.push(update);
        self.set_timer(node, Timer::MarksSaved, TASK_DURATION);
    }

    pub(super) fn run_checks(&mut self, node: usize, jobs: &BTreeMap<u64, CheckJob>) {
        let process = self.process_mut(node);
        process.tasks.check.take_if(|check| !jobs.contains_key(&check.job_number));
        if let Some((job_number, job)) = jobs.first_key_value()
            && process.tasks.check.is_none()
        {
            let tracker = CheckTracker::new(job.network_check.schedule);
            process.agent.add_monitor(MonitorOwner::Job(*job_number), tracker.recent_runs());
            process.tasks.check = Some(RunningCheck { job_number: *job_number, tracker, run: None });
            self.set_timer(node, Timer::CheckStart, REACTION_TIME);
        }
    }

    pub(super) fn on_machine_timer(&mut self, node: usize, timer: Timer, at: Instant) {
        let is_running = self.is_running(node);
        let (machine, mut context) = self.machine(node);
        if context.timer_at(timer) != Some(at) {
            return;
        }
        context.cancel_timer(timer);
        match timer {
            Timer::CheckStart | Timer::CheckEnd | Timer::MarksSaved if !is_running => {}
            Timer::CheckStart => self.start_check(node),
            Timer::CheckEnd => self.finish_check(node),
            Timer::MarksSaved => self.finish_saving_marks(node),
            Timer::Poll { .. } => self.poll_as_consumer(node),
            Timer::CommandEnd { .. } => machine.consumers[0].finish_reload(&mut context),
            Timer::ConsumerDeadline { .. } => machine.consumers[0].advance(&mut context),
            Timer::Symptom { consumer } => match machine.show_symptom(consumer, is_running, &mut context) {
                Some(symptom) if symptom.cuts_power() => {
                    self.stop(node, Stop::PowerFailure { kept_percent: 90 })
                }
                Some(_) => self.stop(node, Stop::Kill),
                None => {}
            },
            Timer::Restart => self.start(node),
            Timer::Decision | Timer::Deadline => unreachable!("the agent schedules its own decisions"),
        }
    }

    fn finish_saving_marks(&mut self, node: usize) {
        let files = self.hosts[node].disk.files.clone();
        let process = self.process_mut(node);
        let mut marks = process.start_marks.clone();
        for update in process.tasks.mark_updates.drain(..) {
            marks = marks.updated(update, Some(&*files));
        }
        process.start_marks = marks.clone();
        self.step(node, |agent, _| agent.set_start_marks(marks));
    }

    fn start_check(&mut self, node: usize) {
        let now = self.now;
        let health = if self.hosts[node].service.run_health_check(now) { Health::Up } else { Health::Down };
        let Some(check) = &mut self.process_mut(node).tasks.check else { return };
        check.run = Some((Outcome::new(health, health.to_string()), now));
        self.set_timer(node, Timer::CheckEnd, TASK_DURATION);
        self.set_timer(node, Timer::CheckStart, CHECK_INTERVAL);
    }

    fn finish_check(&mut self, node: usize) {
        let unix = shifted(self.now, self.hosts[node].wall_offset_us);
        let Some(check) = &mut self.process_mut(node).tasks.check else { return };
        let Some((outcome, started_at)) = check.run.take() else { return };
        let job_number = check.job_number;
        let health = outcome.health;
        let report = check.tracker.record(outcome, started_at, unix);
        if health != Health::Up {
            self.record(
                node,
                MachineEvent::CheckFailed { started_at, threshold: self.environment.service.failures },
            );
        }
        if let Some(report) = report {
            let reports = vec![CheckReport { job_number, check_id: SHOP.into(), report }];
            self.step(node, |agent, now| agent.handle_check_reports(reports, now));
        }
    }

    fn poll_as_consumer(&mut self, node: usize) {
        let is_ready = self.is_running(node) && self.agent(node).has_data();
        let (machine, mut context) = self.machine(node);
        let consumer = &mut machine.consumers[0];
        let Some(request) = consumer.next_poll_request(context.now) else { return };
        if !is_ready {
            return consumer.on_poll_failed(&mut context);
        }
        let received = consumer.received_rollout();
        let declaration = self.declare_consumer(&request, received);
        let number =
            self.step(node, |agent, now| agent.renew_consumer(declaration, now)).expect("few consumers");
        let view = self.step(node, |agent, now| agent.consumer_view(number, received, now));
        let parse_value = |staged: StagedValue| Value::raw(&staged.value.0).expect("a valid value");
        let offer = view.staged.map(|staged| parse_offer(staged, parse_value, self.now).expect("a valid ID"));
        if let Some(offer) = &offer {
            self.record(node, self.observer.observe_delivery(offer.id, self.agent(node)));
        }
        let stable = self.store(node).register(&key(CONFIG)).cloned();
        let (machine, mut context) = self.machine(node);
        machine.consumers[0].on_poll_response(
            stable,
            Response { offer, is_committed: view.committed },
            &mut context,
        );
    }

    fn declare_consumer(
        &self,
        request: &rollout::Consumer,
        received: Option<RolloutId>,
    ) -> ConsumerDeclaration {
        let mut body = ConsumerBody::default();
        body.service = SHOP.into();
        body.keys = vec![CONFIG.into()];
        body.received = received.map(|id| id.to_string());
        body.applied = request.applied.map(|id| id.to_string());
        if let Some(rejection) = &request.rejection {
            // Real commands quote the value that they reject, which a purge must erase.
            let value = json_text(&self.observer.rollouts[&rejection.id].value);
            body.failed = Some(rejection.id.to_string());
            body.output = format!("{}: {value}", rejection.output);
        }
        let id = ConsumerId { name: request.number.to_string(), token: None };
        ConsumerDeclaration::new(id, body, Scope::ALL).expect("a valid declaration")
    }

    fn wake_consumers(&mut self, node: usize) {
        let (machine, mut context) = self.machine(node);
        for consumer in &machine.consumers {
            consumer.poll_after(REACTION_TIME, &mut context);
        }
    }

    fn set_timer(&mut self, node: usize, timer: Timer, delay: Duration) {
        let (_, mut context) = self.machine(node);
        context.set_timer(timer, delay);
    }

    fn machine(&mut self, node: usize) -> (&mut Machine, MachineContext<'_>) {
        let context = MachineContext {
            node: node as u32,
            now: self.now,
            node_time: self.now,
            queue: &mut self.queue,
            environment: &mut self.environment,
        };
        (&mut self.hosts[node].service, context)
    }
}
