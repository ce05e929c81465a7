//! The event loop, which passes inputs to the agents and performs their outputs.

use super::host::Stop;
use super::state::{Cluster, TICK};
use crate::network::FrameMetadata;
use crate::product::truth::NodeTruth;
use crate::queue::Scheduled;
use rumormill_agent::{Agent, Output};
use rumormill_core::engine::Notice;
use rumormill_core::store::Key;
use rumormill_core::{Cause, Duration, Event, Input, Instant, MessageKind, Output as EngineOutput};
use std::mem;

/// Maximum number of outputs after one input. More indicate an endless loop.
const OUTPUTS_MAX: u32 = 100_000;

/// Describes the frames that no event precedes: those of the guard against old data, and those that it has delayed.
const GUARD_FRAME: FrameMetadata =
    FrameMetadata { message_number: 0, kind: MessageKind::Members, cause: Cause::Greeting, write_count: 0 };

impl Cluster {
    /// Advances the time, with all deliveries, timers and commits on the way.
    pub(crate) fn run(&mut self, span: Duration) {
        let end = self.now + span;
        while self.queue.peek().is_some_and(|(at, _)| at <= end) {
            self.handle_next_event();
        }
        self.now = self.now.max(end);
    }

    /// Commits the changes of a node, as a durable write does.
    pub(crate) fn commit(&mut self, node: usize) {
        self.now = self.now + TICK;
        let host = &mut self.hosts[node];
        let process = host.process.as_mut().expect("the node is running");
        process.commit(&mut host.disk, false, self.now);
    }

    /// Passes one input to an agent, which receives its own monotonic time, and performs its outputs.
    pub(super) fn step<T>(&mut self, node: usize, input: impl FnOnce(&mut Agent, Instant) -> T) -> T {
        self.now = self.now + TICK;
        let now = self.engine_time(node);
        let result = input(&mut self.process_mut(node).agent, now);
        self.perform_outputs(node);
        result
    }

    pub(super) fn handle_next_event(&mut self) {
        let (at, event) = self.queue.pop().expect("a running node has a timer");
        self.now = self.now.max(at);
        match event {
            Scheduled::Timer { node, .. } => self.on_timer(node as usize, at),
            Scheduled::Machine { node, timer } => self.on_machine_timer(node as usize, timer, at),
            Scheduled::Site { node } => self.advance_site(node as usize),
            Scheduled::Uplink { number } => self.advance_uplink(number, at),
            _ => self.on_network_event(event),
        }
        self.resume_requests();
        for record in mem::take(self.environment.records.get_or_insert_default()) {
            self.log(record.node as usize, format_args!("{:?}", record.event));
            self.observer.check_record(&record);
        }
    }

    fn on_timer(&mut self, node: usize, at: Instant) {
        let Some(process) = &mut self.hosts[node].process else { return };
        if process.tasks.timer_at.take_if(|timer_at| *timer_at == at).is_none() {
            return;
        }
        if process.agent.engine().is_stopped() {
            return self.stop(node, Stop::Shutdown);
        }
        let engine_time = process.engine_time(self.now);
        process.tasks.wakeups.retain(|at| *at > engine_time);
        let is_due = process.agent.deadline().is_some_and(|at| at <= engine_time);
        if process.tasks.next_commit_at <= self.now {
            self.commit(node);
            self.refresh_seeds_if_due(node);
        }
        if is_due {
            self.step(node, |agent, now| agent.handle(Input::Timeout, now));
        } else {
            self.schedule_timer(node);
        }
    }

    pub(super) fn schedule_timer(&mut self, node: usize) {
        let at = self.process(node).deadline().max(self.now);
        let tasks = &mut self.process_mut(node).tasks;
        if tasks.timer_at.is_none_or(|timer_at| at < timer_at) {
            tasks.timer_at = Some(at);
            self.queue.push(at, Scheduled::Timer { node: node as u32, generation: 0 });
        }
    }

    pub(super) fn perform_outputs(&mut self, node: usize) {
        let now = self.engine_time(node);
        let mut metadata = None;
        let mut has_changed = false;
        let mut count = 0;
        while let Some(output) = self.process_mut(node).agent.poll(now) {
            count += 1;
            assert!(count < OUTPUTS_MAX, "the outputs of n{node} do not end");
            match output {
                Output::Engine(EngineOutput::Event(Event::Sent { number, kind, cause, writes, .. })) => {
                    metadata =
                        Some(FrameMetadata { message_number: number, kind, cause, write_count: writes });
                }
                Output::Engine(EngineOutput::Event(Event::Changed { key, from, .. })) => {
                    // Reading a large set after each of its changes would take quadratic time.
                    if self.is_verbose {
                        let state =
                            if self.store(node).get(&key).next().is_some() { "written" } else { "deleted" };
                        self.log(node, format_args!("has {key} {state}, from {from:?}"));
                    }
                    has_changed = true;
                    self.on_key_changed(node, &key);
                    self.observe_key_of_leaf(node, &key);
                }
                Output::Engine(EngineOutput::Event(
                    event @ (Event::Member { .. } | Event::Service { .. } | Event::NameTaken { .. }),
                )) => {
                    self.log(node, format_args!("{event:?}"));
                }
                Output::Engine(EngineOutput::Event(Event::LinkUp { .. })) => {
                    self.hosts[node].disk.has_only_waited = false;
                }
                Output::Engine(EngineOutput::Dial { link, address }) => self.dial(node, link, &address),
                Output::Engine(EngineOutput::Send { link, frame }) => {
                    self.send(node, link, metadata.take().unwrap_or(GUARD_FRAME), frame);
                    self.process_mut(node).agent.handle(Input::Sent { link }, now);
                }
                Output::Engine(EngineOutput::Close { link, refusal }) => self.close(node, link, refusal),
                Output::Engine(EngineOutput::Notice(Notice::Acks { id, acks, .. })) => {
                    self.process_mut(node).tasks.finished_acks.push((id, acks));
                }
                Output::Hub(output) => self.perform_hub_output(node, output),
                Output::Uplink(output) => self.perform_uplink_output(node, output),
                Output::RunChecks(jobs) => self.run_checks(node, &jobs),
                Output::SaveMark(update) => self.save_mark(node, update),
                Output::StagedChanged(staged) => self.on_staged_changed(node, &staged),
                Output::Engine(_) | Output::Trace(_) | Output::Revoked(_) => {}
            }
        }
        if has_changed {
            self.observe_store(node);
        }
        let is_guessing = self.hosts[node].disk.has_only_waited && self.agent(node).has_data();
        assert!(!is_guessing, "n{node} responds for a cluster that it has never reached");
        let process = self.hosts[node].process.as_mut().expect("the node is running");
        let engine = process.agent.engine();
        if self.options.tracks_writes {
            self.truth.observe_writes(node, engine.state(), self.now);
        }
        self.truth.observe_progress(node, engine.state(), process.is_synced(), self.now);
        self.schedule_timer(node);
    }

    /// Records that a client has replaced the consumers' value.
    pub(crate) fn observe_override(&mut self, node: usize) {
        let process = self.hosts[node].process.as_ref().expect("the node is running");
        self.observer.observe_override(process.agent.engine().state());
    }

    fn observe_key_of_leaf(&mut self, node: usize, key: &Key) {
        let host = &self.hosts[node];
        let Some(process) = host.process.as_ref().filter(|_| host.leaf.is_some()) else { return };
        if let Some(grant) = process.agent.uplink_view().and_then(|view| view.grant) {
            self.leaf_observer.check_grant(node, &grant);
        }
        let scope = process.agent.mirrored_scope();
        let is_granted = |key: &Key| scope.is_some_and(|scope| scope.contains(key.as_str()));
        self.leaf_observer.check_key(node, key, is_granted(key), process.agent.engine().state());
        self.leaf_observer.forget_withdrawn_keys(node, is_granted);
    }

    pub(super) fn observe_store(&mut self, node: usize) {
        let agent = &self.hosts[node].process.as_ref().expect("the node is running").agent;
        self.truth.observe_reads(node, agent.engine().state(), self.now);
        if !self.truth.nodes.iter().any(NodeTruth::has_had_wrong_clock) {
            self.observer.check_overrides(agent.engine().state());
        }
        if let Some(event) = self.observer.observe_writes(agent, self.now) {
            self.record(node, event);
        }
    }
}
