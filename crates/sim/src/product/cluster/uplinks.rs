//! Connects leaves to their hubs. A connection keeps the order of its messages, and delays them while its path is cut.

use super::host::Stop;
use super::state::Cluster;
use super::uplink_table::{HubEnd, LeafEnd, Segment, Uplink};
use crate::product::site::Flaw;
use crate::product::support::SECRET;
use crate::queue::Scheduled;
use rumormill_agent::fleet::leaf_protocol::SILENCE_MAX;
use rumormill_agent::fleet::{ConnectionId, HubOutput, UplinkInput, UplinkOutput};
use rumormill_core::{Duration, Instant};
use std::collections::VecDeque;

const DIAL_TIMEOUT: Duration = Duration::from_secs(10);

const RETRANSMISSION_DELAY: Duration = Duration::from_secs(1);

impl Cluster {
    pub(super) fn perform_uplink_output(&mut self, leaf: usize, output: UplinkOutput) {
        let (id, segment) = match output {
            UplinkOutput::Dial { connection, hub } => return self.dial_hub(leaf, connection, hub),
            UplinkOutput::Send { connection, frame } => (connection, Segment::Message(frame)),
            UplinkOutput::Close { connection } => (connection, Segment::Close(String::new())),
        };
        let is_match =
            |uplink: &Uplink| uplink.leaf == leaf && uplink.id == id && uplink.leaf_end == LeafEnd::Open;
        if let Some(number) = self.uplinks.find(is_match) {
            self.send_to_hub(number, segment);
        }
    }

    pub(super) fn perform_hub_output(&mut self, hub: usize, output: HubOutput) {
        let (session, segment) = match output {
            HubOutput::Send { session, frame } => {
                let has_secret = frame.windows(SECRET.len()).any(|window| window == SECRET.as_bytes());
                assert!(!has_secret, "S1: n{hub} has sent {frame:?}");
                (session, Segment::Message(frame))
            }
            HubOutput::Close { session } => (session, Segment::Close("closed".into())),
        };
        let is_match = |uplink: &Uplink| uplink.hub == hub && uplink.hub_end == HubEnd::Session(session);
        if let Some(number) = self.uplinks.find(is_match) {
            self.send_to_leaf(number, segment);
        }
    }

    /// Closes the connections of a process that has ended. After a power failure, their other ends do not learn that.
    pub(super) fn disconnect_uplinks(&mut self, node: usize, stop: Stop) {
        let is_silent = matches!(stop, Stop::PowerFailure { .. } | Stop::Wipe);
        for number in self.uplinks.connections.keys().copied().collect::<Vec<_>>() {
            let uplink = self.uplinks.get(number);
            match (uplink.leaf == node, uplink.hub == node) {
                (true, _) if is_silent => uplink.leaf_end = LeafEnd::Closed,
                (_, true) if is_silent => uplink.hub_end = HubEnd::Closed,
                (true, _) => self.send_to_hub(number, Segment::Close(String::new())),
                (_, true) => self.send_to_leaf(number, Segment::Close("reset".into())),
                _ => {}
            }
        }
    }

    pub(super) fn advance_uplink(&mut self, number: u64, at: Instant) {
        let now = self.now;
        let Some(uplink) = self.uplinks.connections.get_mut(&number) else { return };
        if uplink.timer_at.take_if(|timer_at| *timer_at == at).is_none() {
            return;
        }
        if uplink.leaf_end == LeafEnd::Closed && uplink.hub_end == HubEnd::Closed {
            self.uplinks.connections.remove(&number);
            return;
        }
        if self.connections.paths.is_cut(uplink.leaf as u32, uplink.hub as u32) {
            for (at, _) in uplink.to_hub.front_mut().into_iter().chain(uplink.to_leaf.front_mut()) {
                *at = now + RETRANSMISSION_DELAY;
            }
        }
        if matches!(uplink.leaf_end, LeafEnd::Dialling { deadline } if deadline <= now) {
            self.receive_on_leaf(number, Segment::Close("timed out".into()));
            self.send_to_hub(number, Segment::Close(String::new()));
        } else if uplink.hub_end != HubEnd::Closed && uplink.read_at + SILENCE_MAX <= now {
            self.receive_on_hub(number, Segment::Close(String::new()));
            self.send_to_leaf(number, Segment::Close("silent".into()));
        } else if let Some((_, segment)) = uplink.to_leaf.pop_front_if(|(at, _)| *at <= now) {
            self.receive_on_leaf(number, segment);
        } else if let Some((_, segment)) =
            uplink.to_hub.pop_front_if(|(at, _)| uplink.paused_until.max(*at) <= now)
        {
            self.receive_on_hub(number, segment);
        }
        self.schedule_uplink(number);
    }

    fn dial_hub(&mut self, leaf: usize, id: ConnectionId, hub: usize) {
        let now = self.now;
        self.uplinks.last_number += 1;
        let number = self.uplinks.last_number;
        let uplink = Uplink {
            leaf,
            hub,
            id,
            identity: self.hosts[leaf].leaf.clone().expect("only a leaf dials a hub"),
            leaf_end: LeafEnd::Dialling { deadline: now + DIAL_TIMEOUT },
            hub_end: HubEnd::Closed,
            to_hub: VecDeque::new(),
            to_leaf: VecDeque::new(),
            read_at: now,
            paused_until: now,
            timer_at: None,
        };
        self.uplinks.connections.insert(number, uplink);
        if !self.breaks_uplink(leaf, Flaw::BlocksNewConnections) {
            self.send_to_hub(number, Segment::Open);
        }
        self.schedule_uplink(number);
    }

    fn receive_on_hub(&mut self, number: u64, segment: Segment) {
        let now = self.now;
        let uplink = self.uplinks.get(number);
        uplink.read_at = now;
        let hub = uplink.hub;
        let identity = uplink.identity.clone();
        let hub_end = uplink.hub_end;
        let refusal = match (segment, hub_end) {
            _ if !self.is_running(hub) => return,
            (Segment::Open, _) => match self.step(hub, |agent, now| agent.admit_leaf(&identity, now)) {
                Ok(()) => {
                    self.uplinks.get(number).hub_end = HubEnd::Admitted;
                    return self.send_to_leaf(number, Segment::Open);
                }
                Err(refusal) => refusal.to_string(),
            },
            (Segment::Message(frame), HubEnd::Admitted) => {
                match self.process_mut(hub).agent.open_leaf_session(identity, &frame) {
                    Ok(session) => {
                        self.uplinks.get(number).hub_end = HubEnd::Session(session);
                        return self.step(hub, |_, _| ());
                    }
                    Err(refusal) => refusal.to_string(),
                }
            }
            (Segment::Message(frame), HubEnd::Session(session)) => {
                let pause = self.step(hub, |agent, now| agent.handle_leaf_frame(session, &frame, now));
                self.uplinks.get(number).paused_until = now + pause;
                return;
            }
            (Segment::Message(_), HubEnd::Closed) => "reset".to_owned(),
            (Segment::Close(_), _) => {
                self.uplinks.get(number).hub_end = HubEnd::Closed;
                if let HubEnd::Session(session) = hub_end {
                    self.step(hub, |agent, now| agent.close_leaf_session(session, now));
                }
                return;
            }
        };
        self.send_to_leaf(number, Segment::Close(refusal));
    }

    fn receive_on_leaf(&mut self, number: u64, segment: Segment) {
        let uplink = self.uplinks.get(number);
        if uplink.leaf_end == LeafEnd::Closed {
            return;
        }
        let input = match segment {
            Segment::Open => {
                uplink.leaf_end = LeafEnd::Open;
                UplinkInput::Up
            }
            Segment::Message(frame) => UplinkInput::Received(frame),
            Segment::Close(reason) => {
                uplink.leaf_end = LeafEnd::Closed;
                UplinkInput::Down(reason)
            }
        };
        let Uplink { leaf, hub, id, .. } = *uplink;
        if !matches!(input, UplinkInput::Received(_)) {
            self.log(leaf, format_args!("uplink {id} to n{hub}: {input:?}"));
        }
        self.step(leaf, |agent, now| agent.handle_uplink(id, input, now));
    }

    fn send_to_hub(&mut self, number: u64, segment: Segment) {
        let arrival = self.arrival_of(&segment);
        let uplink = self.uplinks.get(number);
        if matches!(segment, Segment::Close(_)) {
            uplink.leaf_end = LeafEnd::Closed;
        }
        uplink.to_hub.push_back((arrival, segment));
        self.schedule_uplink(number);
    }

    fn send_to_leaf(&mut self, number: u64, segment: Segment) {
        let arrival = self.arrival_of(&segment);
        let uplink = self.uplinks.get(number);
        if matches!(segment, Segment::Close(_)) {
            uplink.hub_end = HubEnd::Closed;
        }
        uplink.to_leaf.push_back((arrival, segment));
        self.schedule_uplink(number);
    }

    /// The hash of the trace varies the latency between 1 and 60 ms.
    fn arrival_of(&mut self, segment: &Segment) -> Instant {
        self.add_to_trace(if let Segment::Message(frame) = segment { frame } else { b"" });
        self.now + Duration::from_micros(1_000 + self.trace_hash % 59_000)
    }

    fn schedule_uplink(&mut self, number: u64) {
        let uplink = self.uplinks.get(number);
        let Some(at) = uplink.deadline().map(|at| at.max(self.now)) else { return };
        if uplink.timer_at.is_none_or(|timer_at| at < timer_at) {
            uplink.timer_at = Some(at);
            self.queue.push(at, Scheduled::Uplink { number });
        }
    }
}
