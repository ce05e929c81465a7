//! The driver for simulated engines: it turns events into engine inputs and executes the engines' outputs on
//! the network. An input is delivered immediately, or through `inbox` if the process is paused or slow.

use super::{RefusedCondition, Sim, TimerLoop};
use crate::host::{BACKLOG_MAX, QueuedInput};
use crate::network::{End, Flight, FrameMetadata};
use crate::queue::{CloseReason, Scheduled};
use bytes::Bytes;
use rumormill_core::engine::LinkFailure;
use rumormill_core::event::{Event, Fate, TraceEvent};
use rumormill_core::wire::Refusal;
use rumormill_core::{Address, Codec, Duration, Input, LinkId, Output};

/// Minimum time between two timeouts of a node. A deadline in the past fires this much later, so that
/// simulated time always advances.
const TICK: Duration = Duration::from_micros(1);

const TIMED_OUT: (LinkFailure, &str) = (LinkFailure::NoAnswer, "connection timed out");
const REFUSED: (LinkFailure, &str) = (LinkFailure::Refused, "connection refused");
const RESET: (LinkFailure, &str) = (LinkFailure::Reset, "connection reset by peer");

impl Sim {
    pub(super) fn dispatch(&mut self, what: Scheduled) {
        match what {
            Scheduled::Timer { node, .. } => {
                let host = &mut self.hosts[node];
                host.timer_at = None;
                host.timed_out = !host.handles_input_immediately();
                let due = host.engine.as_ref().and_then(|engine| engine.due());
                if let Some(due) = host.watchdog.on_timeout(due) {
                    self.timer_loop.get_or_insert(TimerLoop { node, due });
                }
                self.deliver(node, Input::Timeout);
            }
            Scheduled::Dialed { link } => self.on_dialed(link),
            Scheduled::Accepted { link } => self.on_accepted(link),
            Scheduled::Refused { link, timed_out } => {
                if let Some(end) = self.connections.refuse(link) {
                    self.report_link_down(end, None, if timed_out { TIMED_OUT } else { REFUSED });
                }
            }
            Scheduled::Broken { link, end, why } => {
                let reason = if why == CloseReason::Reset { RESET } else { TIMED_OUT };
                let notified = self.connections.break_end((link, end, why), self.now, &mut self.queue);
                if let Some((end, refusal)) = notified {
                    self.report_link_down(end, refusal, reason);
                }
            }
            Scheduled::Frame { flight } => self.on_frame(flight),
            Scheduled::Written { link, end } => self.on_written(link, end),
            Scheduled::Inbox { node } => self.handle_due(node),
            Scheduled::Machine { node, timer } => self.on_machine_timer(node, timer),
            Scheduled::Cpu => self.run_next_node(),
            Scheduled::Condition { index } => {
                let condition = self.conditions[index as usize].condition.clone();
                if let Err(error) = self.execute_condition(&condition) {
                    self.refused_conditions.push(RefusedCondition { index, error });
                }
            }
            Scheduled::Toggle { plan } => self.toggle(plan),
            Scheduled::Act { index } => {
                let timed = self.scenario.acts[index as usize].clone();
                if let Err(error) = self.perform(&timed.act) {
                    self.acts_refused.push((timed, error));
                }
            }
        }
    }

    /// Removes superseded timers from the front of the queue, so that they do not count as events.
    pub(super) fn drop_stale_timers(&mut self) {
        while let Some((_, Scheduled::Timer { node, generation })) = self.queue.peek()
            && self.hosts[node].timer_generation != generation
        {
            self.queue.pop();
        }
    }

    /// Executes all pending outputs of a node's engine and updates its timer.
    pub(super) fn drive(&mut self, node: u32) {
        let mut tag = None;
        let now = self.now;
        loop {
            let Some(engine) = &mut self.hosts[node].engine else { return };
            let Some(output) = engine.poll() else { break };
            match output {
                Output::Event(Event::Stopped) => {
                    let left_behind = engine.left_behind();
                    self.hosts[node].left_behind = left_behind;
                    self.record(node, TraceEvent::Node(Event::Stopped));
                    return self.stop(node);
                }
                Output::Event(event) => {
                    match &event {
                        // Save the message's metadata for the `Output::Send` that the engine emits
                        // immediately after this event.
                        &Event::Sent { number, kind, cause, writes, .. } => {
                            tag = Some(FrameMetadata { number, kind, cause, writes });
                        }
                        Event::Changed { key, .. } => self.on_key_changed(node, key),
                        Event::Round { .. } => self.schedule_decision(node),
                        Event::Throttled { .. } => self.totals.throttled += 1,
                        Event::Member { id, .. } => engine.share_member(id, &mut self.records),
                        _ => {}
                    }
                    self.record(node, TraceEvent::Node(event));
                }
                Output::Dial { link, address } => self.dial(node, link, &address),
                Output::Send { link, frame } => {
                    let tag = tag.take().expect("a tracing engine emits Sent before each frame");
                    if self.send(node, link, tag, frame) {
                        let host = &mut self.hosts[node];
                        let local = host.clock.now(now);
                        if let Some(engine) = &mut host.engine {
                            engine.handle(Input::Sent { link }, local);
                        }
                    }
                }
                Output::Close { link, refusal } => {
                    if let Some(end) = self.hosts[node].links.remove(&link) {
                        self.connections.close_end(end, Some(refusal), now, &mut self.queue);
                    }
                }
            }
        }
        self.set_timer(node);
    }

    pub(super) fn record(&mut self, node: u32, event: TraceEvent) {
        self.tracer.record(self.now, Some(&self.hosts[node].id), event);
    }

    /// Delivers an input to a node's engine, or queues it if the process is paused or slow.
    fn deliver(&mut self, node: u32, input: Input) {
        if self.hosts[node].handles_input_immediately() {
            self.handle(node, input);
        } else {
            self.queue_input(node, QueuedInput::Input(input));
        }
    }

    pub(super) fn handle(&mut self, node: u32, input: Input) {
        let host = &mut self.hosts[node];
        host.commit_if_due(self.now);
        if let Some(engine) = &mut host.engine {
            self.cpu.charge_input(&input);
            engine.handle(input, host.clock.now(self.now));
            self.drive(node);
        }
    }

    pub(super) fn set_timer(&mut self, node: u32) {
        let host = &mut self.hosts[node];
        if host.timed_out {
            return;
        }
        let deadline = host.engine.as_ref().and_then(|engine| engine.deadline());
        let deadline = deadline.map(|at| host.clock.simulated_time_of(at).max(self.now + TICK));
        if host.timer_at == deadline {
            return;
        }
        host.timer_at = deadline;
        host.timer_generation += 1;
        if let Some(at) = deadline {
            self.queue.push(at, Scheduled::Timer { node, generation: host.timer_generation });
        }
    }

    fn dial(&mut self, node: u32, id: LinkId, address: &Address) {
        let to = self.resolve(address);
        let link = self.connections.dial(node, id, to, self.now, &mut self.queue);
        self.hosts[node].links.insert(id, (link, 0));
    }

    /// Sends a frame on a link. Returns `true` if the engine can be notified immediately that the frame was
    /// written, and `false` if it must wait for bandwidth or buffer space.
    fn send(&mut self, node: u32, link: LinkId, tag: FrameMetadata, frame: Bytes) -> bool {
        let Some(&at) = self.hosts[node].links.get(&link) else { return true };
        self.cpu.charge_message();
        self.totals.messages += 1;
        self.totals.payload_messages += u64::from(tag.kind.is_payload());
        self.totals.bytes += frame.len() as u64;
        let tally = &mut self.sent[tag.kind as usize][tag.cause as usize];
        tally.messages += 1;
        tally.bytes += frame.len() as u64;
        let Some(sent) = self.connections.send(at, tag, frame, self.now, &mut self.queue) else {
            return true;
        };
        self.payloads_in_flight += if tag.kind.is_payload() { sent.copies } else { 0 };
        match sent.written_at {
            Some(written_at) if written_at <= self.now => true,
            Some(written_at) => {
                self.queue.push(written_at, Scheduled::Written { link: at.0, end: at.1 });
                false
            }
            None => false,
        }
    }

    fn on_written(&mut self, link: u64, end: u8) {
        let end = self.connections.link(link).map(|connection| connection.ends[usize::from(end)]);
        if let Some(End { node, id, .. }) = end.filter(|end| end.open) {
            self.deliver(node, Input::Sent { link: id });
        }
    }

    fn on_dialed(&mut self, link: u64) {
        let Some(connection) = self.connections.link(link) else { return };
        let [from, to] = connection.ends.map(|end| end.node);
        let host = &mut self.hosts[to];
        if self.connections.paths.is_cut(from, to) || !self.connections.paths.can_dial(from, to) {
            self.connections.time_out(link, self.now, &mut self.queue);
        } else if host.engine.is_none() || host.is_outbound_only {
            self.connections.respond_to_dial(link, None, self.now, &mut self.queue);
        } else if host.handles_input_immediately() {
            self.accept(to, link);
        } else {
            self.connections.time_out(link, self.now, &mut self.queue);
            if host.backlog < BACKLOG_MAX {
                host.backlog += 1;
                self.queue_input(to, QueuedInput::Dialed { link });
            }
        }
    }

    /// Accepts a connection request, unless the dialling end has abandoned it.
    pub(super) fn accept(&mut self, node: u32, link: u64) {
        if self.connections.link(link).is_none() {
            // The node learns this only after it has begun the handshake.
            return self.cpu.charge_handshake();
        }
        let host = &mut self.hosts[node];
        let id = host.next_accepted();
        host.links.insert(id, (link, 1));
        self.connections.respond_to_dial(link, Some(id), self.now, &mut self.queue);
        self.handle(node, Input::LinkUp { link: id, codec: Codec::Postcard });
    }

    fn on_accepted(&mut self, link: u64) {
        let Some(connection) = self.connections.link(link) else { return };
        let [dialer, other] = connection.ends;
        if self.connections.paths.is_cut(other.node, dialer.node) {
            return self.connections.time_out(link, self.now, &mut self.queue);
        }
        if dialer.open {
            self.connections.accept(link);
            self.deliver(dialer.node, Input::LinkUp { link: dialer.id, codec: Codec::Postcard });
        }
    }

    /// Notifies the engine at one end of a link that the link has terminated. The engine receives the peer's
    /// close reason if there is one, and a transport error otherwise.
    fn report_link_down(
        &mut self,
        end: End,
        refusal: Option<Refusal>,
        (failure, reason): (LinkFailure, &'static str),
    ) {
        let link = end.id;
        self.hosts[end.node].links.remove(&link);
        self.deliver(
            end.node,
            match refusal {
                Some(refusal) => Input::LinkClosed { link, refusal },
                None => Input::LinkFailed { link, failure, reason: reason.into() },
            },
        );
    }

    fn on_frame(&mut self, id: u64) {
        let Some((flight, link)) = self.connections.take_arrived_frame(id) else { return };
        self.retain_frame(id, &flight);
        if let Some(fate) = flight.lost {
            self.record_lost_frame(&flight, fate);
        } else if self.hosts[flight.to].handles_input_immediately() {
            self.receive(flight, link);
        } else {
            self.connections.leave_unread(flight.link, flight.end, flight.frame.len());
            self.queue_input(flight.to, QueuedInput::Frame(flight, link));
        }
    }

    /// Records a frame that did not reach its engine.
    pub(super) fn record_lost_frame(&mut self, flight: &Flight, fate: Fate) {
        let FrameMetadata { number, kind, .. } = flight.tag;
        self.payloads_in_flight -= u32::from(kind.is_payload());
        // A lost duplicate is not counted, because it is an extra copy that the network made and no node
        // sent.
        if !flight.copy {
            self.totals.lost += 1;
            let to = self.hosts[flight.to].id.clone();
            self.record(flight.from, TraceEvent::Lost { to, number, kind, fate });
        }
    }

    pub(super) fn receive(&mut self, flight: Flight, link: LinkId) {
        let FrameMetadata { number, kind, cause, .. } = flight.tag;
        self.payloads_in_flight -= u32::from(kind.is_payload());
        self.totals.payload_arrived += u64::from(kind.is_payload());
        if flight.copy {
            self.totals.duplicated += 1;
            let to = self.hosts[flight.to].id.clone();
            self.record(flight.from, TraceEvent::Duplicated { to, number, kind });
        }
        self.handle(flight.to, Input::Received { link, frame: flight.frame });
        let engine = self.hosts[flight.to].engine.as_ref();
        if let (true, Some(engine)) = (kind.is_payload(), engine) {
            let mut has_latest = false;
            for watch in &mut self.watches {
                has_latest = watch.record_delivery(flight.to, flight.from, kind, cause, engine, self.now);
            }
            if has_latest {
                self.note_step();
            }
        }
    }

    /// Returns the node that currently has the given address, if there is one.
    pub(super) fn resolve(&self, address: &Address) -> Option<u32> {
        let rest = address.as_str().strip_prefix("ws://n")?;
        let (digits, _) = rest.split_once(['.', '-'])?;
        let index: u32 = digits.parse().ok()?;
        self.hosts.get(index).filter(|host| host.address == *address).map(|_| index)
    }
}
