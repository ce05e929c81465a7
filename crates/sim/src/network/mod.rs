//! The simulated network: links, frames in flight (`frames`), reachability and latency (`paths`), and the
//! random number generators for latency and loss. It does not know about engines. The simulator delivers its
//! events to them.
//!
//! The model follows the behaviour of a WebSocket over TCP:
//! - Opening a link takes one round trip. A stopped host refuses the connection after that round trip. A
//!   request across a cut path, or to a process that does not handle it in time, times out after
//!   [`CONNECT_TIMEOUT`].
//! - Frames on a link stay in order in each direction. With limited bandwidth, a frame is sent after the
//!   previous one, and the sender is notified when the write completes. A sender is blocked once the receiver
//!   has [`frames::RECEIVE_BUFFER_BYTES`] of unread data.
//! - Random loss, duplication and reordering treat a frame like a datagram. They model faults of drivers,
//!   proxies and full buffers. Handshakes and link closes are exempt, so that links can be established
//!   reliably.
//! - A frame is lost if its path is cut when it is sent or while it is in flight. TCP cannot skip data, so
//!   the link then breaks at both ends after [`LINK_TIMEOUT`], or when the path is restored if that is
//!   sooner. An idle link survives a cut.
//! - If only one direction is cut, frames in the other direction arrive but cannot be acknowledged, so the
//!   link breaks too. If a connection request arrives and its response does not, the link is left half-open.
//! - A crashed host resets its links, and its unwritten frames are lost. On a cut path, the peer does not
//!   notice a reset or a close until the timeout.
//! - A host that loses power resets nothing and refuses nothing (`halts`).
//! - A link can also die without any error for many minutes (`black_holes`).

mod black_holes;
mod frames;
mod halts;
mod nat;
mod numbered;
mod paths;
mod uplinks;

pub(crate) use black_holes::DeadLinkEnd;
pub(crate) use frames::{FrameInFlight, FrameMetadata};

use crate::latency::Latency;
use crate::queue::{CloseCause, EventQueue, Scheduled};
use crate::scenario::{Act, Network};
use numbered::Numbered;
use paths::NetworkPaths;
use rumormill_core::event::DropReason;
use rumormill_core::rng::Rng;
use rumormill_core::wire::CloseReason;
use rumormill_core::{Duration, Instant, LinkId};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

/// Timeout of an unanswered connection request. It equals TCP's initial retransmission timeout (RFC 6298,
/// §2).
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Time until a link that lost frames on a cut path is reported as broken. It models the short timeouts that
/// nodes configure. TCP's default would be minutes.
pub(crate) const LINK_TIMEOUT: Duration = Duration::from_secs(3);

/// One end of a link.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LinkEnd {
    pub(crate) node: u32,
    /// The ID of the link in this end's engine.
    pub(crate) id: LinkId,
    /// Whether this end's engine considers the link open.
    pub(crate) is_open: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Link {
    /// The dialling end at index 0, and the accepting end at index 1. The accepting end has no link ID and is
    /// not open until its host accepts the connection.
    pub(crate) ends: [LinkEnd; 2],
    pub(crate) dialed_at: Instant,
    /// Whether the dialling end has learned that its connection request was accepted.
    pub(crate) is_established: bool,
    /// For each end of the link, the arrival time of the last frame sent to it. Later frames do not overtake
    /// that frame.
    last_arrival: [Instant; 2],
    /// For each end of the link, the time until which earlier frames to it occupy the bandwidth.
    transmitting_until: [Instant; 2],
    /// For each end of the link, the number of bytes that have arrived but that its process has not read.
    unread_bytes: [u64; 2],
    /// For each end of the link, the number of frames to it whose sender is blocked because its receive
    /// buffer is full.
    blocked_writes: [u32; 2],
    /// Whether the link lost a frame on a cut path and will therefore break.
    is_break_scheduled: bool,
    /// For each end of the link, whether the frames and the close towards it are dropped silently.
    is_blocked_towards: [bool; 2],
    /// For each end of the link, whether its machine has halted, so that it closed without a reset.
    is_halted_at: [bool; 2],
    /// For each end of the link, when the first of its probes was dropped in that way.
    first_lost_probe_at: [Option<Instant>; 2],
    segment_bytes_max: Option<u16>,
    /// The close reason, if an end closed the link.
    close_reason: Option<CloseReason>,
}

#[derive(Debug, Clone)]
pub(crate) struct Connections {
    pub(crate) network: Network,
    pub(crate) paths: NetworkPaths,
    pub(crate) uplinks: uplinks::Uplinks,
    mtu_by_node: BTreeMap<u32, u32>,
    /// The nodes whose machines have halted and not restarted.
    halted_nodes: BTreeSet<u32>,
    latency_rng: Rng,
    loss_rng: Rng,
    duplicate_rng: Rng,
    reorder_rng: Rng,
    links: Numbered<Link>,
    frames_in_flight: Numbered<FrameInFlight>,
}

impl Connections {
    /// Creates a network without cuts. Each kind of random decision has its own generator, so that changing
    /// the loss rate does not change the sampled latencies.
    pub(crate) fn new(network: Network, seed: u64) -> Self {
        let rng = |what| Rng::new(rumormill_core::hash::part(what, &[seed]));
        Self {
            network,
            paths: NetworkPaths::default(),
            uplinks: uplinks::Uplinks::default(),
            mtu_by_node: BTreeMap::new(),
            halted_nodes: BTreeSet::new(),
            latency_rng: rng("latency"),
            loss_rng: rng("loss"),
            duplicate_rng: rng("duplicate"),
            reorder_rng: rng("reorder"),
            links: Numbered::default(),
            frames_in_flight: Numbered::default(),
        }
    }

    pub(crate) fn link(&self, link: u64) -> Option<&Link> {
        self.links.get(link)
    }

    pub(crate) fn frames_in_flight(&self) -> impl Iterator<Item = (u64, &FrameInFlight)> {
        self.frames_in_flight.iter()
    }

    pub(crate) fn frame_in_flight(&self, id: u64) -> Option<&FrameInFlight> {
        self.frames_in_flight.get(id)
    }

    /// Sends a connection request from node `from` to node `to`, and returns the number of the new link. `to`
    /// is `None` if the dialled address belongs to no host. The request is then refused after one network
    /// latency, which models a failed name lookup.
    pub(crate) fn dial(
        &mut self,
        from: u32,
        id: LinkId,
        to: Option<u32>,
        now: Instant,
        queue: &mut EventQueue,
    ) -> u64 {
        let arrives = now + self.draw_latency(from, to.unwrap_or(from));
        let other = LinkEnd { node: to.unwrap_or(from), id: LinkId::Accepted(0), is_open: false };
        let ends = [LinkEnd { node: from, id, is_open: true }, other];
        let connection = Link {
            ends,
            dialed_at: now,
            is_established: false,
            last_arrival: [now, arrives],
            transmitting_until: [now; 2],
            unread_bytes: [0; 2],
            blocked_writes: [0; 2],
            is_break_scheduled: false,
            is_blocked_towards: [false; 2],
            is_halted_at: [false; 2],
            first_lost_probe_at: [None; 2],
            segment_bytes_max: None,
            close_reason: None,
        };
        let link = self.links.push(connection);
        match to {
            None => queue.push(arrives, Scheduled::Refused { link, timed_out: false }),
            Some(to) if self.paths.is_cut(from, to) => self.schedule_dial_timeout(link, now, queue),
            Some(_) => queue.push(arrives, Scheduled::Dialed { link }),
        }
        link
    }

    /// Responds to a connection request. `accepted` is the link ID at the accepting end, or `None` to refuse.
    /// A halted machine does not respond.
    pub(crate) fn respond_to_dial(
        &mut self,
        link: u64,
        accepted: Option<LinkId>,
        now: Instant,
        queue: &mut EventQueue,
    ) {
        let Some([dialer, other]) = self.links.get(link).map(|connection| connection.ends) else { return };
        if self.halted_nodes.contains(&other.node) {
            return self.schedule_dial_timeout(link, now, queue);
        }
        let back = now + self.draw_latency(other.node, dialer.node);
        let Some(connection) = self.links.get_mut(link) else { return };
        match accepted {
            Some(id) => {
                connection.ends[1].id = id;
                connection.ends[1].is_open = true;
                connection.last_arrival[0] = back;
                queue.push(back, Scheduled::Accepted { link });
            }
            None => queue.push(back, Scheduled::Refused { link, timed_out: false }),
        }
    }

    /// Marks a link as established, once the dialling end has learned that its request was accepted.
    pub(crate) fn mark_established(&mut self, link: u64) {
        if let Some(connection) = self.links.get_mut(link) {
            connection.is_established = true;
        }
    }

    /// Schedules the timeout of a connection request that will not be answered in time.
    pub(crate) fn schedule_dial_timeout(&mut self, link: u64, now: Instant, queue: &mut EventQueue) {
        let Some(connection) = self.links.get(link) else { return };
        let at = (connection.dialed_at + CONNECT_TIMEOUT).max(now);
        queue.push(at, Scheduled::Refused { link, timed_out: true });
    }

    /// Closes one end of a link immediately and schedules the notification of the other end. `refusal` is the
    /// close reason, or `None` if the host crashed.
    pub(crate) fn close_end(
        &mut self,
        (link, end): (u64, u8),
        refusal: Option<CloseReason>,
        now: Instant,
        queue: &mut EventQueue,
    ) {
        let other = 1 - end;
        let Some(ends) = self.links.get(link).map(|connection| connection.ends) else { return };
        let travel = self.draw_latency(ends[usize::from(end)].node, ends[usize::from(other)].node);
        let why = if refusal.is_some() { CloseCause::Closed } else { CloseCause::Reset };
        let Some(connection) = self.links.get_mut(link) else { return };
        connection.close_reason = refusal;
        if why == CloseCause::Reset {
            // A crashed host discards the frames that it had not finished writing, so the reset has to wait
            // only for frames that were fully written.
            let sent = self
                .frames_in_flight
                .values()
                .filter(|flight| flight.link == link && flight.receiving_end == other);
            let written =
                sent.filter(|flight| flight.fully_written_at <= now).map(|flight| flight.arrives_at);
            connection.last_arrival[usize::from(other)] = written.max().unwrap_or(now);
        }
        // The other end needs no notification if it has not accepted the link.
        if connection.ends[usize::from(other)].is_open && !connection.is_blocked_towards[usize::from(other)] {
            let at = self.reserve_in_order_arrival(link, other, now + travel, false);
            queue.push(at, Scheduled::Broken { link, end: other, why });
        }
        self.mark_end_closed(link, end);
    }

    /// Closes one end of a link that the peer has closed or that has broken. Returns the end, and the peer's
    /// close reason if it gave one.
    ///
    /// Returns `None` if the end is already closed, or if a cut path keeps it from noticing until the link
    /// times out.
    pub(crate) fn close_broken_end(
        &mut self,
        (link, end, why): (u64, u8, CloseCause),
        now: Instant,
        queue: &mut EventQueue,
    ) -> Option<(LinkEnd, Option<CloseReason>)> {
        let connection = self.links.get(link)?;
        let notified = connection.ends[usize::from(end)];
        let other = connection.ends[usize::from(1 - end)];
        if !notified.is_open {
            return None;
        }
        if why != CloseCause::Cut && self.paths.is_cut(other.node, notified.node) {
            queue.push(now + LINK_TIMEOUT, Scheduled::Broken { link, end, why: CloseCause::Cut });
            return None;
        }
        let refusal = if why == CloseCause::Closed { connection.close_reason.clone() } else { None };
        self.mark_end_closed(link, end);
        Some((notified, refusal))
    }

    /// Closes the dialling end of a link whose connection request failed. Returns that end if it was still
    /// open.
    pub(crate) fn close_failed_dial(&mut self, link: u64) -> Option<LinkEnd> {
        let connection = self.links.get(link).filter(|connection| !connection.is_established)?;
        let dialer = connection.ends[0];
        self.mark_end_closed(link, 0);
        dialer.is_open.then_some(dialer)
    }

    /// Marks an end as closed, and removes the link once both ends are closed.
    fn mark_end_closed(&mut self, link: u64, end: u8) {
        let Some(connection) = self.links.get_mut(link) else { return };
        connection.ends[usize::from(end)].is_open = false;
        if connection.ends.iter().all(|end| !end.is_open) {
            self.links.remove(link);
        }
    }

    /// Applies a partition or cut, and marks the frames in flight on the affected paths as lost.
    pub(crate) fn cut_paths(&mut self, act: &Act, nodes: u32, now: Instant, queue: &mut EventQueue) {
        match act {
            Act::Partition { groups } => self.paths.partition(groups, nodes),
            Act::CutLink { a, b } => {
                self.paths.cut_one_way(*a, *b);
                self.paths.cut_one_way(*b, *a);
            }
            Act::CutOneWay { from, to } => self.paths.cut_one_way(*from, *to),
            _ => {}
        }
        self.lose_frames_on_cut_paths(now, queue);
    }

    /// Cuts the paths between the nodes of a zone and all others.
    pub(crate) fn cut_off(&mut self, zone: Range<u32>, now: Instant, queue: &mut EventQueue) {
        self.paths.cut_off(zone);
        self.lose_frames_on_cut_paths(now, queue);
    }

    fn lose_frames_on_cut_paths(&mut self, now: Instant, queue: &mut EventQueue) {
        let paths = &self.paths;
        let mut will_break = Vec::new();
        for flight in self.frames_in_flight.values_mut().filter(|flight| flight.drop_reason.is_none()) {
            let there = paths.is_cut(flight.from, flight.to);
            let back = paths.is_cut(flight.to, flight.from);
            if there {
                flight.drop_reason = Some(DropReason::Cut);
            }
            if there || back {
                will_break.push(flight.link);
            }
        }
        for link in will_break {
            self.schedule_break(link, now, queue);
        }
    }

    /// Ends the partition and all cuts. A link that lost frames in the meantime cannot continue, and breaks
    /// one network latency later.
    pub(crate) fn restore_all_paths(&mut self, now: Instant, queue: &mut EventQueue) {
        self.paths.restore_all_paths();
        self.break_links_that_lost_frames(now, queue);
    }

    /// Restores the path between two nodes. A link that lost frames while the path was cut cannot continue,
    /// and breaks one network latency later.
    pub(crate) fn restore_path(&mut self, a: u32, b: u32, now: Instant, queue: &mut EventQueue) {
        self.paths.restore_path(a, b);
        self.break_links_that_lost_frames(now, queue);
    }

    /// Sets or clears the delay with which a node reads incoming frames.
    pub(crate) fn set_read_delay(&mut self, node: u32, by: Option<Latency>) {
        self.paths.set_read_delay(node, by);
    }

    /// Sets or clears the latency override between two nodes.
    pub(crate) fn set_latency_override(&mut self, a: u32, b: u32, latency: Option<Latency>) {
        self.paths.set_latency_override(a, b, latency);
    }

    fn break_links_that_lost_frames(&mut self, now: Instant, queue: &mut EventQueue) {
        let open = |link: &Link| {
            let [a, b] = link.ends.map(|end| end.node);
            !self.paths.is_cut(a, b) && !self.paths.is_cut(b, a)
        };
        let will_break = self.links.iter().filter(|(_, link)| link.is_break_scheduled && open(link));
        let will_break: Vec<_> = will_break.map(|(id, link)| (id, link.ends.map(|end| end.node))).collect();
        for (link, [a, b]) in will_break {
            let at = now + self.draw_latency(a, b);
            Self::break_both_ends_at(link, at, queue);
        }
    }

    fn schedule_break(&mut self, link: u64, now: Instant, queue: &mut EventQueue) {
        if let Some(connection) = self.links.get_mut(link)
            && !core::mem::replace(&mut connection.is_break_scheduled, true)
        {
            Self::break_both_ends_at(link, now + LINK_TIMEOUT, queue);
        }
    }

    fn break_both_ends_at(link: u64, at: Instant, queue: &mut EventQueue) {
        for end in 0..2 {
            queue.push(at, Scheduled::Broken { link, end, why: CloseCause::Cut });
        }
    }

    fn draw_latency(&mut self, a: u32, b: u32) -> Duration {
        let latency = self.paths.non_default_latency(a, b).unwrap_or(self.network.latency);
        latency.draw(&mut self.latency_rng) + self.paths.extra_latency(a) + self.paths.extra_latency(b)
    }
}
