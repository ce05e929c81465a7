//! The driver for simulated engines: it turns events into engine inputs and executes the engines' outputs on
//! the network. An input is delivered immediately, or through `inbox` if the process is paused or slow.

use super::{Observation, Sim, StuckTimer};
use crate::host::{BACKLOG_MAX, QueuedInput};
use crate::network::{FrameInFlight, FrameMetadata, LinkEnd};
use crate::queue::{CloseCause, Scheduled};
use bytes::Bytes;
use rumormill_core::engine::LinkFailure;
use rumormill_core::event::{DropReason, Event, TraceEvent};
use rumormill_core::transport::PROGRESS_INTERVAL;
use rumormill_core::wire::CloseReason;
use rumormill_core::{Address, Codec, Duration, Input, LinkId, Output};

/// Minimum time between two timeouts of a node. A deadline in the past fires this much later, so that
/// simulated time always advances.
const TICK: Duration = Duration::from_micros(1);

const TIMED_OUT: (LinkFailure, &str) = (LinkFailure::NoAnswer, "connection timed out");
const REFUSED: (LinkFailure, &str) = (LinkFailure::Refused, "connection refused");
const RESET: (LinkFailure, &str) = (LinkFailure::Reset, "connection reset by peer");

impl Sim {
    pub(super) fn dispatch_event(&mut self, what: Scheduled) {
        match what {
            Scheduled::Timer { node, .. } => {
                let host = &mut self.hosts[node];
                host.engine_timer_at = None;
                host.is_timeout_input_queued = !host.handles_input_immediately();
                let due = host.engine.as_ref().and_then(|engine| engine.due());
                if let Some(due) = host.timer_loop_watchdog.on_timeout(due) {
                    self.first_stuck_timer.get_or_insert(StuckTimer { node, kind: due });
                }
                self.handle_or_queue_input(node, Input::Timeout);
            }
            Scheduled::Dialed { link } => self.on_dial_arrived(link),
            Scheduled::Accepted { link } => self.on_dial_accepted(link),
            Scheduled::Refused { link, timed_out } => {
                if let Some(end) = self.connections.close_failed_dial(link) {
                    self.report_link_down(end, None, if timed_out { TIMED_OUT } else { REFUSED });
                }
            }
            Scheduled::Broken { link, end, why } => {
                let reason = if why == CloseCause::Reset { RESET } else { TIMED_OUT };
                let notified = self.connections.close_broken_end((link, end, why), self.now, &mut self.queue);
                if let Some((end, refusal)) = notified {
                    self.report_link_down(end, refusal, reason);
                }
            }
            Scheduled::Frame { flight } => self.on_frame_arrived(flight),
            Scheduled::Progress { flight } => self.on_frame_progress(flight),
            Scheduled::Written { link, end } => self.on_frame_written(link, end),
            Scheduled::Inbox { node } => self.handle_due_inputs(node),
            Scheduled::Machine { node, timer } => self.on_machine_timer(node, timer),
            #[cfg(test)]
            Scheduled::Site { .. } | Scheduled::Uplink { .. } => {
                unreachable!("only the product swarm has these")
            }
            Scheduled::Cpu => self.run_next_cpu_turn(),
            Scheduled::Toggle { schedule } => self.toggle_flap_target(schedule),
            Scheduled::Act { index } => {
                let timed = self.scenario.acts[index as usize].clone();
                if let Err(error) = self.execute_act(&timed.act) {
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
    pub(super) fn execute_engine_outputs(&mut self, node: u32) {
        let mut metadata = None;
        let now = self.now;
        loop {
            let Some(engine) = &mut self.hosts[node].engine else { return };
            let Some(output) = engine.poll() else {
                // Otherwise one crash among ten thousand nodes would leave each with its own copy of the list.
                engine.share_member_list(&mut self.shared_member_records);
                break;
            };
            match output {
                Output::Event(Event::Stopped) => {
                    let unreplicated_keys = engine.unreplicated_keys();
                    self.hosts[node].unreplicated_keys_at_leave = unreplicated_keys;
                    self.record_trace_event(node, TraceEvent::Node(Event::Stopped));
                    return self.stop_node(node);
                }
                Output::Event(event) => {
                    match &event {
                        // Save the message's metadata for the `Output::Send` that the engine emits
                        // immediately after this event.
                        &Event::Sent { number, kind, cause, writes, .. } => {
                            metadata = Some(FrameMetadata {
                                message_number: number,
                                kind,
                                cause,
                                write_count: writes,
                            });
                        }
                        Event::Changed { key, .. } => self.on_key_changed(node, key),
                        Event::Round { .. } => self.schedule_rollout_decision(node),
                        Event::Throttled { .. } => self.totals.throttled += 1,
                        Event::Member { id, .. } => engine.share_member(id, &mut self.shared_member_records),
                        _ => {}
                    }
                    self.observe_event(node, &event);
                    self.record_trace_event(node, TraceEvent::Node(event));
                }
                Output::Dial { link, address } => self.dial(node, link, &address),
                Output::Send { link, frame } => {
                    let metadata = metadata.take().expect("a tracing engine emits Sent before each frame");
                    if self.send_frame(node, link, metadata, frame) {
                        let host = &mut self.hosts[node];
                        let local = host.clock.process_time_at(now);
                        if let Some(engine) = &mut host.engine {
                            engine.handle(Input::Sent { link }, local);
                        }
                    }
                }
                Output::Close { link, refusal } => {
                    if let Some(end) = self.hosts[node].link_ends_by_id.remove(&link) {
                        self.connections.close_end(end, Some(refusal), now, &mut self.queue);
                    }
                }
                // Notices are not part of traces.
                _ => {}
            }
        }
        self.schedule_engine_timer(node);
    }

    pub(super) fn record_trace_event(&mut self, node: u32, event: TraceEvent) {
        self.tracer.record(self.now, Some(&self.hosts[node].id), event);
    }

    /// Delivers an input to a node's engine, or queues it if the process is paused or slow.
    fn handle_or_queue_input(&mut self, node: u32, input: Input) {
        if self.hosts[node].handles_input_immediately() {
            self.handle_input(node, input);
        } else {
            self.queue_input(node, QueuedInput::Input(input));
        }
    }

    pub(super) fn handle_input(&mut self, node: u32, input: Input) {
        let host = &mut self.hosts[node];
        host.commit_to_disk_if_due(self.now);
        if let Some(engine) = &mut host.engine {
            self.cpu.charge_input(&input);
            engine.handle(input, host.clock.process_time_at(self.now));
            self.execute_engine_outputs(node);
        }
    }

    pub(super) fn schedule_engine_timer(&mut self, node: u32) {
        let host = &mut self.hosts[node];
        if host.is_timeout_input_queued {
            return;
        }
        let deadline = host.engine.as_ref().and_then(|engine| engine.deadline());
        let deadline = deadline.map(|at| host.clock.simulated_time_of(at).max(self.now + TICK));
        if host.engine_timer_at == deadline {
            return;
        }
        host.engine_timer_at = deadline;
        host.timer_generation += 1;
        if let Some(at) = deadline {
            self.queue.push(at, Scheduled::Timer { node, generation: host.timer_generation });
        }
    }

    fn dial(&mut self, node: u32, id: LinkId, address: &Address) {
        let to = self.node_at_address(address);
        let link = self.connections.dial(node, id, to, self.now, &mut self.queue);
        let host = &mut self.hosts[node];
        host.link_ends_by_id.insert(id, (link, 0));
        self.connections
            .limit_segments(link, host.engine.as_ref().and_then(|engine| engine.segment_bytes_max(id)));
    }

    /// Sends a frame on a link. Returns `true` if the engine can be notified immediately that the frame was
    /// written, and `false` if it must wait for bandwidth or buffer space.
    fn send_frame(&mut self, node: u32, link: LinkId, metadata: FrameMetadata, frame: Bytes) -> bool {
        let Some(&at) = self.hosts[node].link_ends_by_id.get(&link) else { return true };
        self.cpu.charge_message();
        self.totals.messages += 1;
        self.totals.payload_messages += u64::from(metadata.kind.is_payload());
        self.totals.bytes += frame.len() as u64;
        let traffic = &mut self.sent_by_kind_and_cause[metadata.kind as usize][metadata.cause as usize];
        traffic.messages += 1;
        traffic.bytes += frame.len() as u64;
        self.observe(|sim| {
            let to = sim.connections.link(at.0)?.ends[usize::from(1 - at.1)].node;
            Some(Observation::Sent { from: node, to, bytes: frame.len() as u64 })
        });
        let Some(sent) = self.connections.send(at, metadata, frame, self.now, &mut self.queue) else {
            return true;
        };
        self.payloads_in_flight += if metadata.kind.is_payload() { sent.copies_in_flight } else { 0 };
        match sent.fully_written_at {
            Some(written_at) if written_at <= self.now => true,
            Some(written_at) => {
                self.queue.push(written_at, Scheduled::Written { link: at.0, end: at.1 });
                false
            }
            None => false,
        }
    }

    fn on_frame_written(&mut self, link: u64, end: u8) {
        let end = self.connections.link(link).map(|connection| connection.ends[usize::from(end)]);
        if let Some(LinkEnd { node, id, .. }) = end.filter(|end| end.is_open) {
            self.handle_or_queue_input(node, Input::Sent { link: id });
        }
    }

    fn on_dial_arrived(&mut self, link: u64) {
        let Some(connection) = self.connections.link(link) else { return };
        let [from, to] = connection.ends.map(|end| end.node);
        let host = &mut self.hosts[to];
        if self.connections.paths.is_cut(from, to) || !self.connections.paths.can_dial(from, to) {
            self.connections.schedule_dial_timeout(link, self.now, &mut self.queue);
        } else if host.engine.is_none() || host.is_outbound_only {
            self.connections.respond_to_dial(link, None, self.now, &mut self.queue);
        } else if host.handles_input_immediately() {
            self.accept_dial(to, link);
        } else {
            self.connections.schedule_dial_timeout(link, self.now, &mut self.queue);
            if host.queued_dial_count < BACKLOG_MAX {
                host.queued_dial_count += 1;
                self.queue_input(to, QueuedInput::Dialed { link });
            }
        }
    }

    /// Accepts a connection request, unless the dialling end has abandoned it.
    pub(super) fn accept_dial(&mut self, node: u32, link: u64) {
        if self.connections.link(link).is_none() {
            // The node learns this only after it has begun the handshake.
            return self.cpu.charge_handshake();
        }
        let host = &mut self.hosts[node];
        let id = host.next_accepted_link_id();
        host.link_ends_by_id.insert(id, (link, 1));
        self.connections.respond_to_dial(link, Some(id), self.now, &mut self.queue);
        self.handle_input(node, Input::LinkUp { link: id, codec: Codec::Postcard });
    }

    fn on_dial_accepted(&mut self, link: u64) {
        let Some(connection) = self.connections.link(link) else { return };
        let [dialer, other] = connection.ends;
        if self.connections.paths.is_cut(other.node, dialer.node) {
            return self.connections.schedule_dial_timeout(link, self.now, &mut self.queue);
        }
        if dialer.is_open {
            self.connections.mark_established(link);
            self.handle_or_queue_input(
                dialer.node,
                Input::LinkUp { link: dialer.id, codec: Codec::Postcard },
            );
        }
    }

    /// Notifies the engine at one end of a link that the link has terminated. The engine receives the peer's
    /// close reason if there is one, and a transport error otherwise.
    fn report_link_down(
        &mut self,
        end: LinkEnd,
        refusal: Option<CloseReason>,
        (failure, reason): (LinkFailure, &'static str),
    ) {
        let link = end.id;
        self.hosts[end.node].link_ends_by_id.remove(&link);
        self.handle_or_queue_input(
            end.node,
            match refusal {
                Some(refusal) => Input::LinkClosed { link, refusal },
                None => Input::LinkFailed { link, failure, reason: reason.into() },
            },
        );
    }

    fn on_frame_progress(&mut self, id: u64) {
        let Some(flight) = self.connections.frame_in_flight(id) else { return };
        let Some(link) = self.connections.link(flight.link) else { return };
        let end = link.ends[usize::from(flight.receiving_end)];
        if flight.drop_reason.is_some() || !end.is_open {
            return;
        }
        self.queue.push(self.now + PROGRESS_INTERVAL, Scheduled::Progress { flight: id });
        let host = &mut self.hosts[end.node];
        if host.handles_input_immediately()
            && let Some(engine) = &mut host.engine
        {
            engine.on_link_progress(end.id, host.clock.process_time_at(self.now));
            self.execute_engine_outputs(end.node);
        }
    }

    fn on_frame_arrived(&mut self, id: u64) {
        let Some((flight, link)) = self.connections.take_arrived_frame(id, &mut self.queue) else { return };
        self.retain_frame_for_inspection(id, &flight);
        if let Some(fate) = flight.drop_reason {
            self.record_lost_frame(&flight, fate);
        } else if self.hosts[flight.to].handles_input_immediately() {
            self.receive_frame(flight, link);
        } else {
            self.connections.add_to_receive_buffer(flight.link, flight.receiving_end, flight.frame.len());
            self.queue_input(flight.to, QueuedInput::Frame(flight, link));
        }
    }

    /// Records a frame that did not reach its engine.
    pub(super) fn record_lost_frame(&mut self, flight: &FrameInFlight, fate: DropReason) {
        let FrameMetadata { message_number, kind, .. } = flight.metadata;
        self.payloads_in_flight -= u32::from(kind.is_payload());
        // A lost duplicate is not counted, because it is an extra copy that the network made and no node
        // sent.
        if !flight.is_duplicate {
            self.totals.lost += 1;
            let to = self.hosts[flight.to].id.clone();
            self.record_trace_event(flight.from, TraceEvent::Lost { to, number: message_number, kind, fate });
        }
    }

    pub(super) fn receive_frame(&mut self, flight: FrameInFlight, link: LinkId) {
        let FrameMetadata { message_number, kind, cause, .. } = flight.metadata;
        self.payloads_in_flight -= u32::from(kind.is_payload());
        self.totals.payload_arrived += u64::from(kind.is_payload());
        if flight.is_duplicate {
            self.totals.duplicated += 1;
            let to = self.hosts[flight.to].id.clone();
            self.record_trace_event(flight.from, TraceEvent::Duplicated { to, number: message_number, kind });
        }
        self.handle_input(flight.to, Input::Received { link, frame: flight.frame });
        if kind.is_payload() {
            self.observe(|_| Some(Observation::ReceivedWrites { node: flight.to }));
        }
        let engine = self.hosts[flight.to].engine.as_ref();
        if let (true, Some(engine)) = (kind.is_payload(), engine) {
            let mut has_latest = false;
            for watch in &mut self.tracked_writes {
                has_latest = watch.record_delivery(flight.to, flight.from, kind, cause, engine, self.now);
            }
            if has_latest {
                self.record_propagation_step();
            }
            self.record_completions();
        }
    }

    /// Returns the node that currently has the given address, if there is one.
    pub(super) fn node_at_address(&self, address: &Address) -> Option<u32> {
        let rest = address.as_str().strip_prefix("ws://n")?;
        let (digits, _) = rest.split_once(['.', '-'])?;
        let index: u32 = digits.parse().ok()?;
        self.hosts.get(index).filter(|host| host.address == *address).map(|_| index)
    }
}
