//! Connects the agents to the simulated network.

use super::state::Cluster;
use crate::network::{FrameMetadata, LinkEnd};
use crate::product::site::Flaw;
use crate::queue::{CloseCause, Scheduled};
use bytes::Bytes;
use rumormill_agent::cluster::identity::REFUSAL_REASON;
use rumormill_core::engine::LinkFailure;
use rumormill_core::wire::CloseReason;
use rumormill_core::{Address, CloseCode, Codec, Input, LinkId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

impl Cluster {
    pub(super) fn dial(&mut self, node: usize, id: LinkId, target: &Address) {
        let to = self.route(node, target).map(|machine| machine as u32);
        let link = self.connections.dial(node as u32, id, to, self.now, &mut self.queue);
        self.process_mut(node).tasks.links.insert(id, (link, 0));
    }

    pub(super) fn send(&mut self, node: usize, id: LinkId, metadata: FrameMetadata, frame: Bytes) {
        self.add_to_trace(&frame);
        if let Some(end) = self.process(node).tasks.links.get(&id) {
            self.connections.send(*end, metadata, frame, self.now, &mut self.queue);
        }
    }

    pub(super) fn close(&mut self, node: usize, id: LinkId, refusal: CloseReason) {
        if refusal.code == CloseCode::Cluster {
            self.log(node, format_args!("closes a link: {refusal}"));
            let is_refusal = refusal.reason == REFUSAL_REASON;
            assert!(
                !is_refusal || self.has_several_clusters,
                "n{node} has refused a node of its own cluster"
            );
            self.has_held_node |= !is_refusal;
        }
        if let Some(end) = self.process_mut(node).tasks.links.remove(&id) {
            self.connections.close_end(end, Some(refusal), self.now, &mut self.queue);
        }
    }

    pub(super) fn add_to_trace(&mut self, bytes: &[u8]) {
        self.trace_hash = xxh3_64_with_seed(bytes, self.trace_hash ^ self.now.as_micros());
    }

    pub(super) fn on_network_event(&mut self, event: Scheduled) {
        match event {
            Scheduled::Dialed { link } => self.on_dial_arrived(link),
            Scheduled::Accepted { link } => {
                if let Some([dialler, _]) = self.connections.link(link).map(|link| link.ends)
                    && dialler.is_open
                {
                    self.connections.mark_established(link);
                    self.deliver(dialler.node, Input::LinkUp { link: dialler.id, codec: Codec::Postcard });
                }
            }
            Scheduled::Refused { link, timed_out } => {
                let failure = if timed_out { LinkFailure::NoAnswer } else { LinkFailure::Refused };
                if let Some(end) = self.connections.close_failed_dial(link) {
                    self.report_link_down(end, None, failure);
                }
            }
            Scheduled::Broken { link, end, why } => {
                let failure =
                    if why == CloseCause::Reset { LinkFailure::Reset } else { LinkFailure::NoAnswer };
                if let Some((end, refusal)) =
                    self.connections.close_broken_end((link, end, why), self.now, &mut self.queue)
                {
                    self.report_link_down(end, refusal, failure);
                }
            }
            Scheduled::Frame { flight } => {
                if let Some((flight, link)) = self.connections.take_arrived_frame(flight, &mut self.queue)
                    && flight.drop_reason.is_none()
                {
                    self.deliver(flight.to, Input::Received { link, frame: flight.frame });
                }
            }
            other => unreachable!("this driver never schedules {other:?}"),
        }
    }

    fn on_dial_arrived(&mut self, link: u64) {
        let Some([dialler, target]) = self.connections.link(link).map(|link| link.ends) else { return };
        let is_blocked = self.breaks_uplink(dialler.node as usize, Flaw::BlocksNewConnections)
            || self.breaks_uplink(target.node as usize, Flaw::BlocksIncomingConnections);
        if is_blocked {
            return self.connections.schedule_dial_timeout(link, self.now, &mut self.queue);
        }
        let host = &mut self.hosts[target.node as usize];
        match &mut host.process {
            Some(process) if !host.is_outbound_only => {
                let id = LinkId::Accepted(link);
                process.tasks.links.insert(id, (link, 1));
                self.connections.respond_to_dial(link, Some(id), self.now, &mut self.queue);
                self.deliver(target.node, Input::LinkUp { link: id, codec: Codec::Postcard });
            }
            _ => self.connections.respond_to_dial(link, None, self.now, &mut self.queue),
        }
    }

    fn report_link_down(&mut self, end: LinkEnd, refusal: Option<CloseReason>, failure: LinkFailure) {
        self.process_mut(end.node as usize).tasks.links.remove(&end.id);
        let input = match refusal {
            Some(refusal) => Input::LinkClosed { link: end.id, refusal },
            None => Input::LinkFailed { link: end.id, failure, reason: "no connection".into() },
        };
        self.deliver(end.node, input);
    }

    fn deliver(&mut self, node: u32, input: Input) {
        self.step(node as usize, |agent, now| agent.handle(input, now));
    }
}
