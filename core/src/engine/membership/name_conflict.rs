//! Handles a node whose name belongs to a member at another address, or to a connected member that started later.
//!
//! The handshake is suspended while the member is probed. If the member responds, it keeps the name,
//! regardless of which node started first. Otherwise the node is admitted: an open link proves nothing after a power
//! failure, and the node's clock may be behind. `membership::refutation`
//! handles conflicts between two existing members, for example after a partition.

use crate::base::record::Record;
use crate::engine::Engine;
use crate::engine::event::Event;
use crate::engine::send::OutgoingMessage;
use crate::id::{Address, Generation, Incarnation, LinkId, NodeId};
use crate::membership::member::{Member, Status};
use crate::state::State;
use crate::sync::Hashes;
use crate::time::Instant;
use crate::wire::{self, Cause, CloseCode, CloseReason, Hello, Message, MessageKind};
use alloc::vec::Vec;
use bytes::Bytes;

/// Maximum number of frames buffered for a waiting node. A node that has received no response sends fewer.
const FRAMES_MAX: usize = 16;

/// Whether this node has been admitted under its name, and the nodes that wait to be admitted under theirs.
#[derive(Debug, Clone)]
pub(in crate::engine) struct Admission {
    is_admitted: bool,
    /// The address of another node with this node's name, as reported before this node was admitted.
    conflicting_address: Option<Address>,
    claimants: Vec<NameClaimant>,
}

/// A joining node whose handshake is suspended.
#[derive(Debug, Clone)]
struct NameClaimant {
    link: LinkId,
    hello: Hello,
    hello_size_bytes: usize,
    /// The frames received since its `Hello`.
    buffered_frames: Vec<Bytes>,
    /// When the node is admitted if the member has not responded.
    admit_at: Instant,
}

impl Admission {
    /// Creates the state of a starting node. A node without seeds is admitted from the start.
    pub(in crate::engine) fn new(has_seeds: bool) -> Self {
        Self { is_admitted: !has_seeds, conflicting_address: None, claimants: Vec::new() }
    }

    pub(in crate::engine) fn is_admitted(&self) -> bool {
        self.is_admitted
    }

    pub(in crate::engine) fn conflicting_address(&self) -> Option<Address> {
        self.conflicting_address.clone()
    }

    /// Makes this node a joining node again. If its name is in use in the new cluster, it gives up the name, even if it
    /// started first.
    pub(in crate::engine) fn start_joining(&mut self) {
        self.is_admitted = false;
    }

    /// Records a message from a peer. Member records do not show that the peer has admitted this node, because it also
    /// sends them before it rejects a node whose name is in use.
    pub(in crate::engine) fn on_message(&mut self, kind: MessageKind) {
        self.is_admitted |= kind != MessageKind::Members;
    }

    /// Records a received record with this node's name.
    pub(in crate::engine) fn on_own_record(&mut self, received: &Member, own: &Member) {
        if !self.is_admitted && received.address != own.address {
            self.conflicting_address.clone_from(&received.address);
        }
    }

    /// Returns when the next waiting node is admitted.
    pub(in crate::engine) fn deadline(&self) -> Option<Instant> {
        self.claimants.iter().map(|claimant| claimant.admit_at).min()
    }
}

impl<S: State> Engine<S> {
    /// Returns `true` if the handshake must wait because a member has the same name, and probes that member.
    pub(in crate::engine) fn suspend_hello_on_name_conflict(
        &mut self,
        link: LinkId,
        hello: &Hello,
        bytes: usize,
    ) -> bool {
        let member = self.membership.list().member(&hello.node);
        let is_elsewhere = |member: &Member| match member.address {
            Some(_) => member.address != hello.address,
            None => self.links.is_outbound_only(&member.id),
        };
        let has_name = member.is_some_and(|member| {
            matches!(member.status, Status::Joining | Status::Alive | Status::Suspect)
                && is_elsewhere(member)
                && member.generation != hello.generation
        });
        let name = hello.node.clone();
        let may_contest = self.links.get(link).is_none_or(|link| link.role().may_report_on_members());
        let is_contested = (has_name && hello.features & wire::JOINS != 0)
            || self.is_linked_to_later_generation(&name, hello.generation, hello.incarnation);
        // The probe would reach the claimant itself.
        let is_admitted = self
            .links
            .preferred(&name)
            .and_then(|id| self.links.get(id))
            .is_some_and(|link| link.peer_generation == hello.generation);
        if !is_contested || is_admitted || !may_contest || name == self.config.id {
            return false;
        }
        if self.links.preferred(&name).is_some() {
            self.send_control(&name, Message::ProbeRequest { target: name.clone() }, Cause::Greeting);
        } else {
            self.outbox(&name).queue_summary(Hashes::MembersOnly, Cause::Greeting);
        }
        let until = self.now + self.config.tuning.probe_us;
        // A node can arrive on several links, for example through a seed's name and a saved address.
        self.admission.claimants.push(NameClaimant {
            link,
            hello: hello.clone(),
            hello_size_bytes: bytes,
            buffered_frames: Vec::new(),
            admit_at: until,
        });
        true
    }

    /// Returns `true` if this node has a link to a process with this name that started later, according to their clocks.
    pub(in crate::engine) fn is_linked_to_later_generation(
        &self,
        name: &NodeId,
        generation: Generation,
        incarnation: Incarnation,
    ) -> bool {
        self.membership.list().member(name).is_some_and(|known| known.generation > generation)
            && self.links.incarnation(name).is_some_and(|linked| linked > incarnation)
    }

    /// Buffers a frame from a waiting node. Returns `false` if the link is not waiting or the buffer is full.
    pub(in crate::engine) fn buffer_name_claimant_frame(&mut self, link: LinkId, frame: &Bytes) -> bool {
        let claimant = self.admission.claimants.iter_mut().find(|claimant| claimant.link == link);
        let claimant = claimant.filter(|claimant| claimant.buffered_frames.len() < FRAMES_MAX);
        claimant.map(|claimant| claimant.buffered_frames.push(frame.clone())).is_some()
    }

    /// Rejects any node that is waiting for this name, because the member has responded.
    pub(in crate::engine) fn reject_name_claimant(&mut self, name: &NodeId) {
        // A node that arrives on several links must not lose its name to itself.
        let generation = self.membership.list().member(name).map(|member| member.generation);
        let is_other = |claimant: &mut NameClaimant| {
            claimant.hello.node == *name && Some(claimant.hello.generation) != generation
        };
        for claimant in self.admission.claimants.extract_if(.., is_other).collect::<Vec<_>>() {
            let records =
                self.membership.list().member(name).map(|member| Record(self.to_member_update(member)));
            let holder = Message::Members { records: records.into_iter().collect(), compare: None };
            self.send_message(claimant.link, name, OutgoingMessage::new(holder, Cause::Greeting));
            let reason = alloc::format!("the name '{name}' is taken; start this node with another --name");
            self.close(claimant.link, CloseReason::new(CloseCode::NameTaken, reason));
        }
        self.admit_name_claimant(name);
    }

    /// Admits any node that is waiting for this name, because the member is unreachable.
    pub(in crate::engine) fn admit_name_claimant(&mut self, name: &NodeId) {
        let mut claimants = self.take_name_claimants(name);
        claimants.retain(|claimant| self.links.get(claimant.link).is_some());
        for (index, claimant) in claimants.into_iter().enumerate() {
            let NameClaimant { link, hello, hello_size_bytes, buffered_frames, .. } = claimant;
            // The others wait again if they are from another process than the first.
            let handshake = if index == 0 { Self::complete_handshake } else { Self::on_hello };
            match handshake(self, link, hello, hello_size_bytes) {
                Ok(()) => {
                    buffered_frames.iter().for_each(|frame| self.on_frame_received(link, frame, self.now))
                }
                Err(refusal) => self.close(link, refusal),
            }
        }
    }

    fn take_name_claimants(&mut self, name: &NodeId) -> Vec<NameClaimant> {
        self.admission.claimants.extract_if(.., |claimant| claimant.hello.node == *name).collect()
    }

    /// Admits the nodes whose wait has expired.
    pub(in crate::engine) fn admit_overdue_name_claimants(&mut self, now: Instant) {
        while let Some(due) = self.admission.claimants.iter().find(|claimant| now >= claimant.admit_at) {
            self.admit_name_claimant(&due.hello.node.clone());
        }
    }

    /// Handles a handshake with this node's own name, from this node itself or from another live node.
    /// Returns the reason for closing the link.
    pub(in crate::engine) fn on_own_name_hello(&mut self, greeting: Member, features: u64) -> CloseReason {
        let own = self.membership.own().clone();
        if greeting.generation == own.generation && greeting.address == own.address {
            if own.status == Status::Joining && self.seeds.are_all_self() {
                self.merge_and_broadcast_member(Member { status: Status::Alive, ..own }, None);
            }
            return CloseReason::new(CloseCode::Myself, "a node dialled itself");
        }
        if !self.lifecycle.is_running() {
            return CloseReason::new(
                CloseCode::GoingAway,
                "this node is leaving; its name will be free soon",
            );
        }
        let Member { incarnation, generation, address, .. } = greeting;
        // An admitted member keeps its name against a joining node. Otherwise the earlier generation wins.
        let gives_up = match (self.admission.is_admitted(), features & wire::JOINS != 0) {
            (true, true) => false,
            (false, false) => true,
            _ => (generation, &address) < (own.generation, &own.address),
        };
        if gives_up {
            self.give_up_name(incarnation, address);
        } else {
            self.emit(Event::NameTaken { incarnation, address, kept: true });
        }
        let reason = alloc::format!("the name '{}' is taken; start this node with another --name", own.id);
        CloseReason::new(CloseCode::NameTaken, reason)
    }

    pub(in crate::engine) fn give_up_name(&mut self, incarnation: Incarnation, address: Option<Address>) {
        self.emit(Event::NameTaken { incarnation, address, kept: false });
        // A peer would take `NameTaken` to refer to its own name.
        self.stop(CloseCode::GoingAway, "the node is stopping, because another node has its name");
    }
}
