//! Frame transmission on the simulated network: departure and arrival times, loss, duplication, reordering
//! and backpressure.

use super::Connections;
use crate::act_error::ActError;
use crate::queue::{EventQueue, Scheduled};
use bytes::Bytes;
use rumormill_core::event::DropReason;
use rumormill_core::rng::Rng;
use rumormill_core::transport::PROGRESS_INTERVAL;
use rumormill_core::{Cause, Duration, Instant, LinkId, MessageKind};

/// Number of unread bytes at which a sender is blocked. This is the initial size of a socket's receive buffer
/// on Linux (`tcp_rmem`).
pub(crate) const RECEIVE_BUFFER_BYTES: u64 = 128 * 1024;

/// A frame in flight.
#[derive(Debug, Clone)]
pub(crate) struct FrameInFlight {
    pub(crate) link: u64,
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// The end of the link that receives the frame: 0 for the dialling end, 1 for the accepting end.
    pub(crate) receiving_end: u8,
    pub(crate) metadata: FrameMetadata,
    pub(crate) sent_at: Instant,
    pub(super) fully_written_at: Instant,
    pub(crate) arrives_at: Instant,
    pub(crate) drop_reason: Option<DropReason>,
    /// Whether this is the second copy of a duplicated frame.
    pub(crate) is_duplicate: bool,
    pub(crate) frame: Bytes,
}

/// The result of sending a frame.
#[derive(Debug, Clone, Copy)]
pub(crate) struct SendOutcome {
    /// Number of copies of the frame that are in flight: 2 if the network duplicated it, otherwise 1.
    pub(crate) copies_in_flight: u32,
    /// Time at which the sender finishes writing the frame to the link. `None` if the sender is blocked until
    /// the receiver reads from its full buffer.
    pub(crate) fully_written_at: Option<Instant>,
}

/// Metadata of a frame, as reported by the sending engine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FrameMetadata {
    pub(crate) message_number: u64,
    pub(crate) kind: MessageKind,
    pub(crate) cause: Cause,
    pub(crate) write_count: u32,
}

impl Connections {
    /// Sends a frame from one end of a link. Returns `None` if the link does not exist.
    pub(crate) fn send(
        &mut self,
        (link, from_end): (u64, u8),
        metadata: FrameMetadata,
        frame: Bytes,
        now: Instant,
        queue: &mut EventQueue,
    ) -> Option<SendOutcome> {
        let end = 1 - from_end;
        let ends = self.links.get(link)?.ends;
        let from = ends[usize::from(from_end)].node;
        let to = ends[usize::from(end)].node;
        let read_delay = self.paths.read_delay(to).map(|by| by.draw(&mut self.latency_rng));
        let travel = self.draw_latency(from, to) + read_delay.unwrap_or_default();
        let is_gossip = metadata.kind != MessageKind::Hello;
        let happens = |rng: &mut Rng, ppm: u32| ppm > 0 && is_gossip && rng.chance(ppm);
        let unlucky = happens(&mut self.loss_rng, self.network.loss_ppm);
        let is_reordered = happens(&mut self.reorder_rng, self.network.reorder_ppm);
        let twice = happens(&mut self.duplicate_rng, self.network.duplicate_ppm);
        let is_blocked = self.drops_silently((link, end), metadata.kind, frame.len(), now, queue);
        let lost = match (self.paths.is_cut(from, to), unlucky || is_blocked) {
            (true, _) => Some(DropReason::Cut),
            (false, true) => Some(DropReason::Loss),
            (false, false) => None,
        };
        let (leaves_at, written_at) = self.reserve_bandwidth(link, end, frame.len() as u64, now);
        let passage = self.uplinks.transmit(from, to, frame.len() as u64, leaves_at);
        if passage.end.since(passage.start) > PROGRESS_INTERVAL {
            queue.push(
                passage.start + travel + PROGRESS_INTERVAL,
                Scheduled::Progress { flight: self.frames_in_flight.next_number() },
            );
        }
        let arrives_at = if is_reordered {
            let network = self.network.latency;
            passage.end + travel + network.draw(&mut self.reorder_rng) + network.draw(&mut self.reorder_rng)
        } else {
            self.reserve_in_order_arrival(link, end, passage.end + travel, lost.is_some())
        };
        let flight = FrameInFlight {
            link,
            from,
            to,
            receiving_end: end,
            metadata,
            sent_at: now,
            fully_written_at: leaves_at,
            arrives_at,
            drop_reason: lost,
            is_duplicate: false,
            frame,
        };
        if twice && lost.is_none() {
            let arrives_at = arrives_at + self.network.latency.draw(&mut self.duplicate_rng);
            let frame = flight.frame.clone();
            self.schedule_arrival(FrameInFlight { frame, ..flight }, queue);
            self.schedule_arrival(FrameInFlight { arrives_at, is_duplicate: true, ..flight }, queue);
        } else {
            self.schedule_arrival(flight, queue);
        }
        if lost == Some(DropReason::Cut) || self.paths.is_cut(to, from) {
            self.schedule_break(link, now, queue);
        }
        Some(SendOutcome {
            copies_in_flight: if twice && lost.is_none() { 2 } else { 1 },
            fully_written_at: written_at,
        })
    }

    fn schedule_arrival(&mut self, flight: FrameInFlight, queue: &mut EventQueue) {
        let arrives_at = flight.arrives_at;
        let number = self.frames_in_flight.push(flight);
        queue.push(arrives_at, Scheduled::Frame { flight: number });
    }

    /// Reserves bandwidth for a frame towards `end`. Returns the time at which the frame departs and the time
    /// at which the sender's write completes. The second time is `None` if a full receive buffer blocks the
    /// write.
    fn reserve_bandwidth(
        &mut self,
        link: u64,
        end: u8,
        bytes: u64,
        now: Instant,
    ) -> (Instant, Option<Instant>) {
        let bandwidth = self.network.bandwidth_bytes_per_s;
        let Some(connection) = self.links.get_mut(link) else { return (now, Some(now)) };
        let end = usize::from(end);
        let start = now.max(connection.transmitting_until[end]);
        let takes_us = match bandwidth {
            0 => 0,
            _ => (bytes * 1_000_000).div_ceil(bandwidth),
        };
        let leaves_at = start + Duration::from_micros(takes_us);
        connection.transmitting_until[end] = leaves_at;
        let is_blocked = connection.unread_bytes[end] >= RECEIVE_BUFFER_BYTES;
        connection.blocked_writes[end] += u32::from(is_blocked);
        (leaves_at, (!is_blocked).then_some(leaves_at))
    }

    /// Adds `bytes` to the receive buffer at one end of a link, for a frame that the process has not read
    /// yet.
    pub(crate) fn add_to_receive_buffer(&mut self, link: u64, end: u8, bytes: usize) {
        if let Some(connection) = self.links.get_mut(link) {
            connection.unread_bytes[usize::from(end)] += bytes as u64;
        }
    }

    /// Removes `bytes` from the receive buffer at one end of a link. If the buffer is then no longer full,
    /// the sender's blocked writes complete.
    pub(crate) fn drain_receive_buffer(
        &mut self,
        link: u64,
        end: u8,
        bytes: usize,
        now: Instant,
        queue: &mut EventQueue,
    ) {
        let Some(connection) = self.links.get_mut(link) else { return };
        let at = usize::from(end);
        connection.unread_bytes[at] = connection.unread_bytes[at].saturating_sub(bytes as u64);
        if connection.unread_bytes[at] < RECEIVE_BUFFER_BYTES {
            for _ in 0..core::mem::take(&mut connection.blocked_writes[at]) {
                queue.push(
                    now.max(connection.transmitting_until[at]),
                    Scheduled::Written { link, end: 1 - end },
                );
            }
        }
    }

    /// Returns the time at which a frame reaches one end of a link. This is `at`, or later if the frame would
    /// otherwise overtake an earlier one.
    pub(super) fn reserve_in_order_arrival(
        &mut self,
        link: u64,
        end: u8,
        at: Instant,
        lost: bool,
    ) -> Instant {
        let Some(connection) = self.links.get_mut(link) else { return at };
        let last = &mut connection.last_arrival[usize::from(end)];
        let arrives = at.max(*last);
        if !lost {
            *last = arrives;
        }
        arrives
    }

    /// Removes an arriving frame from the network. The frame is marked as lost if its receiving end is
    /// closed.
    pub(crate) fn take_arrived_frame(
        &mut self,
        flight: u64,
        queue: &mut EventQueue,
    ) -> Option<(FrameInFlight, LinkId)> {
        let mut flight = self.frames_in_flight.remove(flight)?;
        let end = self.links.get(flight.link).map(|link| link.ends[usize::from(flight.receiving_end)]);
        let listening = end.filter(|end| end.is_open);
        if listening.is_none() && flight.drop_reason.is_none() {
            flight.drop_reason = Some(DropReason::Gone);
            self.respond_from_halted_end((flight.link, flight.receiving_end), flight.arrives_at, queue);
        }
        Some((flight, end.map_or(LinkId::Accepted(0), |end| end.id)))
    }

    /// Marks a frame in flight as dropped. It remains in the list of frames in flight until it would have
    /// arrived.
    pub(crate) fn drop_frame(&mut self, frame: u64) -> Result<(), ActError> {
        let flight = self.frames_in_flight.get_mut(frame).filter(|flight| flight.drop_reason.is_none());
        let flight = flight.ok_or(ActError::NotUnderWay(frame))?;
        if flight.metadata.kind == MessageKind::Hello {
            return Err(ActError::Greeting(frame));
        }
        flight.drop_reason = Some(DropReason::Dropped);
        Ok(())
    }

    /// Marks as lost all frames to a crashed host, and the frames from it that were not fully written.
    pub(crate) fn lose_frames_of_stopped_node(&mut self, node: u32, now: Instant) {
        let gone = |flight: &&mut FrameInFlight| {
            flight.to == node || (flight.from == node && flight.fully_written_at > now)
        };
        for flight in self.frames_in_flight.values_mut().filter(gone) {
            flight.drop_reason.get_or_insert(DropReason::Gone);
        }
    }
}
