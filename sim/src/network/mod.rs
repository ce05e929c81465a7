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

mod frames;
mod nat;
mod paths;

pub(crate) use frames::{Flight, FrameMetadata};

use crate::latency::Latency;
use crate::queue::{CloseReason, Queue, Scheduled};
use crate::scenario::{Act, Network};
use paths::Paths;
use rumormill_core::event::Fate;
use rumormill_core::rng::Rng;
use rumormill_core::wire::Refusal;
use rumormill_core::{Duration, Instant, LinkId};
use std::collections::BTreeMap;

/// Timeout of an unanswered connection request. It equals TCP's initial retransmission timeout (RFC 6298,
/// §2).
pub(crate) const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);

/// Time until a link that lost frames on a cut path is reported as broken. It models the short timeouts that
/// nodes configure. TCP's default would be minutes.
pub(crate) const LINK_TIMEOUT: Duration = Duration::from_secs(3);

/// One end of a link.
#[derive(Debug, Clone, Copy)]
pub(crate) struct End {
    pub(crate) node: u32,
    /// The ID of the link in this end's engine.
    pub(crate) id: LinkId,
    /// Whether this end's engine considers the link open.
    pub(crate) open: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct Link {
    /// The dialling end at index 0, and the accepting end at index 1. The accepting end has no link ID and is
    /// not open until its host accepts the connection.
    pub(crate) ends: [End; 2],
    pub(crate) dialed_at: Instant,
    /// Whether the dialling end has learned that its connection request was accepted.
    pub(crate) up: bool,
    /// For each end of the link, the arrival time of the last frame sent to it. Later frames do not overtake
    /// that frame.
    last_arrival: [Instant; 2],
    /// For each end of the link, the time until which earlier frames to it occupy the bandwidth.
    busy_until: [Instant; 2],
    /// For each end of the link, the number of bytes that have arrived but that its process has not read.
    unread_bytes: [u64; 2],
    /// For each end of the link, the number of frames to it whose sender is blocked because its receive
    /// buffer is full.
    blocked_writes: [u32; 2],
    /// Whether the link lost a frame on a cut path and will therefore break.
    will_break: bool,
    /// Whether a NAT router has lost the mapping of the link, and drops its frames and its close.
    is_unmapped: bool,
    /// The close reason, if an end closed the link.
    closed: Option<Refusal>,
}

#[derive(Debug, Clone)]
pub(crate) struct Connections {
    pub(crate) network: Network,
    pub(crate) paths: Paths,
    latency_rng: Rng,
    loss_rng: Rng,
    duplicate_rng: Rng,
    reorder_rng: Rng,
    links: BTreeMap<u64, Link>,
    link_count: u64,
    flights: BTreeMap<u64, Flight>,
    flight_count: u64,
}

impl Connections {
    /// Creates a network without cuts. Each kind of random decision has its own generator, so that changing
    /// the loss rate does not change the sampled latencies.
    pub(crate) fn new(network: Network, seed: u64) -> Self {
        let rng = |what| Rng::new(rumormill_core::hash::part(what, &[seed]));
        Self {
            network,
            paths: Paths::default(),
            latency_rng: rng("latency"),
            loss_rng: rng("loss"),
            duplicate_rng: rng("duplicate"),
            reorder_rng: rng("reorder"),
            links: BTreeMap::new(),
            link_count: 0,
            flights: BTreeMap::new(),
            flight_count: 0,
        }
    }

    pub(crate) fn link(&self, link: u64) -> Option<&Link> {
        self.links.get(&link)
    }

    pub(crate) fn flights(&self) -> impl Iterator<Item = (u64, &Flight)> {
        self.flights.iter().map(|(id, flight)| (*id, flight))
    }

    pub(crate) fn flight(&self, id: u64) -> Option<&Flight> {
        self.flights.get(&id)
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
        queue: &mut Queue,
    ) -> u64 {
        self.link_count += 1;
        let link = self.link_count;
        let arrives = now + self.latency(from, to.unwrap_or(from));
        let other = End { node: to.unwrap_or(from), id: LinkId::Accepted(0), open: false };
        let ends = [End { node: from, id, open: true }, other];
        let connection = Link {
            ends,
            dialed_at: now,
            up: false,
            last_arrival: [now, arrives],
            busy_until: [now; 2],
            unread_bytes: [0; 2],
            blocked_writes: [0; 2],
            will_break: false,
            is_unmapped: false,
            closed: None,
        };
        self.links.insert(link, connection);
        match to {
            None => queue.push(arrives, Scheduled::Refused { link, timed_out: false }),
            Some(to) if self.paths.is_cut(from, to) => self.time_out(link, now, queue),
            Some(_) => queue.push(arrives, Scheduled::Dialed { link }),
        }
        link
    }

    /// Responds to a connection request. `accepted` is the link ID at the accepting end, or `None` to refuse.
    pub(crate) fn respond_to_dial(
        &mut self,
        link: u64,
        accepted: Option<LinkId>,
        now: Instant,
        queue: &mut Queue,
    ) {
        let Some([dialer, other]) = self.links.get(&link).map(|connection| connection.ends) else { return };
        let back = now + self.latency(other.node, dialer.node);
        let Some(connection) = self.links.get_mut(&link) else { return };
        match accepted {
            Some(id) => {
                connection.ends[1].id = id;
                connection.ends[1].open = true;
                connection.last_arrival[0] = back;
                queue.push(back, Scheduled::Accepted { link });
            }
            None => queue.push(back, Scheduled::Refused { link, timed_out: false }),
        }
    }

    /// Marks a link as established, once the dialling end has learned that its request was accepted.
    pub(crate) fn accept(&mut self, link: u64) {
        if let Some(connection) = self.links.get_mut(&link) {
            connection.up = true;
        }
    }

    /// Schedules the timeout of a connection request that will not be answered in time.
    pub(crate) fn time_out(&mut self, link: u64, now: Instant, queue: &mut Queue) {
        let Some(connection) = self.links.get(&link) else { return };
        let at = (connection.dialed_at + CONNECT_TIMEOUT).max(now);
        queue.push(at, Scheduled::Refused { link, timed_out: true });
    }

    /// Closes one end of a link immediately and schedules the notification of the other end. `refusal` is the
    /// close reason, or `None` if the host crashed.
    pub(crate) fn close_end(
        &mut self,
        (link, end): (u64, u8),
        refusal: Option<Refusal>,
        now: Instant,
        queue: &mut Queue,
    ) {
        let other = 1 - end;
        let Some(ends) = self.links.get(&link).map(|connection| connection.ends) else { return };
        let travel = self.latency(ends[usize::from(end)].node, ends[usize::from(other)].node);
        let why = if refusal.is_some() { CloseReason::Closed } else { CloseReason::Reset };
        let Some(connection) = self.links.get_mut(&link) else { return };
        connection.closed = refusal;
        if why == CloseReason::Reset {
            // A crashed host discards the frames that it had not finished writing, so the reset has to wait
            // only for frames that were fully written.
            let sent = self.flights.values().filter(|flight| flight.link == link && flight.end == other);
            let written = sent.filter(|flight| flight.written_at <= now).map(|flight| flight.arrives_at);
            connection.last_arrival[usize::from(other)] = written.max().unwrap_or(now);
        }
        // The other end needs no notification if it has not accepted the link.
        if connection.ends[usize::from(other)].open && !connection.is_unmapped {
            let at = self.arrival(link, other, now + travel, false);
            queue.push(at, Scheduled::Broken { link, end: other, why });
        }
        self.end(link, end);
    }

    /// Closes one end of a link that the peer has closed or that has broken. Returns the end, and the peer's
    /// close reason if it gave one.
    ///
    /// Returns `None` if the end is already closed, or if a cut path keeps it from noticing until the link
    /// times out.
    pub(crate) fn break_end(
        &mut self,
        (link, end, why): (u64, u8, CloseReason),
        now: Instant,
        queue: &mut Queue,
    ) -> Option<(End, Option<Refusal>)> {
        let connection = self.links.get(&link)?;
        let notified = connection.ends[usize::from(end)];
        let other = connection.ends[usize::from(1 - end)];
        if !notified.open {
            return None;
        }
        if why != CloseReason::Cut && self.paths.is_cut(other.node, notified.node) {
            queue.push(now + LINK_TIMEOUT, Scheduled::Broken { link, end, why: CloseReason::Cut });
            return None;
        }
        let refusal = if why == CloseReason::Closed { connection.closed.clone() } else { None };
        self.end(link, end);
        Some((notified, refusal))
    }

    /// Closes the dialling end of a link whose connection request failed. Returns that end if it was still
    /// open.
    pub(crate) fn refuse(&mut self, link: u64) -> Option<End> {
        let connection = self.links.get(&link).filter(|connection| !connection.up)?;
        let dialer = connection.ends[0];
        self.end(link, 0);
        dialer.open.then_some(dialer)
    }

    /// Marks an end as closed, and removes the link once both ends are closed.
    fn end(&mut self, link: u64, end: u8) {
        let Some(connection) = self.links.get_mut(&link) else { return };
        connection.ends[usize::from(end)].open = false;
        if connection.ends.iter().all(|end| !end.open) {
            self.links.remove(&link);
        }
    }

    /// Applies a partition or cut, and marks the frames in flight on the affected paths as lost.
    pub(crate) fn cut(&mut self, act: &Act, nodes: u32, now: Instant, queue: &mut Queue) {
        match act {
            Act::Partition { groups } => self.paths.partition(groups, nodes),
            Act::CutLink { a, b } => {
                self.paths.cut(*a, *b);
                self.paths.cut(*b, *a);
            }
            Act::CutOneWay { from, to } => self.paths.cut(*from, *to),
            _ => {}
        }
        let paths = &self.paths;
        let mut will_break = Vec::new();
        for flight in self.flights.values_mut().filter(|flight| flight.lost.is_none()) {
            let there = paths.is_cut(flight.from, flight.to);
            let back = paths.is_cut(flight.to, flight.from);
            if there {
                flight.lost = Some(Fate::Cut);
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
    pub(crate) fn heal(&mut self, now: Instant, queue: &mut Queue) {
        self.paths.heal();
        self.break_lossy_links(now, queue);
    }

    /// Restores the path between two nodes. A link that lost frames while the path was cut cannot continue,
    /// and breaks one network latency later.
    pub(crate) fn restore(&mut self, a: u32, b: u32, now: Instant, queue: &mut Queue) {
        self.paths.restore(a, b);
        self.break_lossy_links(now, queue);
    }

    /// Sets or clears the delay with which a node reads incoming frames.
    pub(crate) fn read_late(&mut self, node: u32, by: Option<Latency>) {
        self.paths.read_late(node, by);
    }

    /// Sets or clears the latency override between two nodes.
    pub(crate) fn delay(&mut self, a: u32, b: u32, latency: Option<Latency>) {
        self.paths.delay(a, b, latency);
    }

    fn break_lossy_links(&mut self, now: Instant, queue: &mut Queue) {
        let open = |link: &Link| {
            let [a, b] = link.ends.map(|end| end.node);
            !self.paths.is_cut(a, b) && !self.paths.is_cut(b, a)
        };
        let will_break = self.links.iter().filter(|(_, link)| link.will_break && open(link));
        let will_break: Vec<_> = will_break.map(|(id, link)| (*id, link.ends.map(|end| end.node))).collect();
        for (link, [a, b]) in will_break {
            let at = now + self.latency(a, b);
            Self::break_both(link, at, queue);
        }
    }

    fn schedule_break(&mut self, link: u64, now: Instant, queue: &mut Queue) {
        if let Some(connection) = self.links.get_mut(&link)
            && !core::mem::replace(&mut connection.will_break, true)
        {
            Self::break_both(link, now + LINK_TIMEOUT, queue);
        }
    }

    fn break_both(link: u64, at: Instant, queue: &mut Queue) {
        for end in 0..2 {
            queue.push(at, Scheduled::Broken { link, end, why: CloseReason::Cut });
        }
    }

    fn latency(&mut self, a: u32, b: u32) -> Duration {
        let latency = self.paths.latency(a, b).unwrap_or(self.network.latency);
        latency.draw(&mut self.latency_rng) + self.paths.extra_latency(a) + self.paths.extra_latency(b)
    }
}
