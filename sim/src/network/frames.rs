//! Frame transmission on the simulated network: departure and arrival times, loss, duplication, reordering
//! and backpressure.

use super::Connections;
use crate::queue::{Queue, Scheduled};
use crate::sim::ActError;
use bytes::Bytes;
use rumormill_core::event::Fate;
use rumormill_core::rng::Rng;
use rumormill_core::{Cause, Duration, Instant, LinkId, MessageKind};

/// Number of unread bytes at which a sender is blocked. This is the initial size of a socket's receive buffer
/// on Linux (`tcp_rmem`).
pub(crate) const RECEIVE_BUFFER_BYTES: u64 = 128 * 1024;

/// A frame in flight.
#[derive(Debug, Clone)]
pub(crate) struct Flight {
    pub(crate) link: u64,
    pub(crate) from: u32,
    pub(crate) to: u32,
    /// The end of the link that receives the frame: 0 for the dialling end, 1 for the accepting end.
    pub(crate) end: u8,
    pub(crate) tag: FrameMetadata,
    pub(crate) sent_at: Instant,
    pub(super) written_at: Instant,
    pub(crate) arrives_at: Instant,
    pub(crate) lost: Option<Fate>,
    /// Whether this is the second copy of a duplicated frame.
    pub(crate) copy: bool,
    pub(crate) frame: Bytes,
}

/// The result of sending a frame.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Sent {
    /// Number of copies of the frame that are in flight: 2 if the network duplicated it, otherwise 1.
    pub(crate) copies: u32,
    /// Time at which the sender finishes writing the frame to the link. `None` if the sender is blocked until
    /// the receiver reads from its full buffer.
    pub(crate) written_at: Option<Instant>,
}

/// Metadata of a frame, as reported by the sending engine.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FrameMetadata {
    pub(crate) number: u64,
    pub(crate) kind: MessageKind,
    pub(crate) cause: Cause,
    pub(crate) writes: u32,
}

impl Connections {
    /// Sends a frame from one end of a link. Returns `None` if the link does not exist.
    pub(crate) fn send(
        &mut self,
        (link, from_end): (u64, u8),
        tag: FrameMetadata,
        frame: Bytes,
        now: Instant,
        queue: &mut Queue,
    ) -> Option<Sent> {
        let end = 1 - from_end;
        let ends = self.links.get(&link)?.ends;
        let from = ends[usize::from(from_end)].node;
        let to = ends[usize::from(end)].node;
        let read_delay = self.paths.read_delay(to).map(|by| by.draw(&mut self.latency_rng));
        let travel = self.latency(from, to) + read_delay.unwrap_or_default();
        let is_gossip = tag.kind != MessageKind::Hello;
        let happens = |rng: &mut Rng, ppm: u32| ppm > 0 && is_gossip && rng.chance(ppm);
        let unlucky = happens(&mut self.loss_rng, self.network.loss_ppm);
        let read_delay = happens(&mut self.reorder_rng, self.network.reorder_ppm);
        let twice = happens(&mut self.duplicate_rng, self.network.duplicate_ppm);
        let lost = match (self.paths.is_cut(from, to), unlucky || self.links.get(&link)?.is_unmapped) {
            (true, _) => Some(Fate::Cut),
            (false, true) => Some(Fate::Loss),
            (false, false) => None,
        };
        let (leaves_at, written_at) = self.write(link, end, frame.len() as u64, now);
        let arrives_at = if read_delay {
            let network = self.network.latency;
            leaves_at + travel + network.draw(&mut self.reorder_rng) + network.draw(&mut self.reorder_rng)
        } else {
            self.arrival(link, end, leaves_at + travel, lost.is_some())
        };
        let flight = Flight {
            link,
            from,
            to,
            end,
            tag,
            sent_at: now,
            written_at: leaves_at,
            arrives_at,
            lost,
            copy: false,
            frame,
        };
        if twice && lost.is_none() {
            let arrives_at = arrives_at + self.network.latency.draw(&mut self.duplicate_rng);
            let frame = flight.frame.clone();
            self.schedule_arrival(Flight { frame, ..flight }, queue);
            self.schedule_arrival(Flight { arrives_at, copy: true, ..flight }, queue);
        } else {
            self.schedule_arrival(flight, queue);
        }
        if lost == Some(Fate::Cut) || self.paths.is_cut(to, from) {
            self.schedule_break(link, now, queue);
        }
        Some(Sent { copies: if twice && lost.is_none() { 2 } else { 1 }, written_at })
    }

    fn schedule_arrival(&mut self, flight: Flight, queue: &mut Queue) {
        self.flight_count += 1;
        queue.push(flight.arrives_at, Scheduled::Frame { flight: self.flight_count });
        self.flights.insert(self.flight_count, flight);
    }

    /// Reserves bandwidth for a frame towards `end`. Returns the time at which the frame departs and the time
    /// at which the sender's write completes. The second time is `None` if a full receive buffer blocks the
    /// write.
    fn write(&mut self, link: u64, end: u8, bytes: u64, now: Instant) -> (Instant, Option<Instant>) {
        let bandwidth = self.network.bandwidth_bytes_per_s;
        let Some(connection) = self.links.get_mut(&link) else { return (now, Some(now)) };
        let end = usize::from(end);
        let start = now.max(connection.busy_until[end]);
        let takes_us = match bandwidth {
            0 => 0,
            _ => (bytes * 1_000_000).div_ceil(bandwidth),
        };
        let leaves_at = start + Duration::from_micros(takes_us);
        connection.busy_until[end] = leaves_at;
        let blocked_writes = connection.unread_bytes[end] >= RECEIVE_BUFFER_BYTES;
        connection.blocked_writes[end] += u32::from(blocked_writes);
        (leaves_at, (!blocked_writes).then_some(leaves_at))
    }

    /// Adds `bytes` to the receive buffer at one end of a link, for a frame that the process has not read
    /// yet.
    pub(crate) fn leave_unread(&mut self, link: u64, end: u8, bytes: usize) {
        if let Some(connection) = self.links.get_mut(&link) {
            connection.unread_bytes[usize::from(end)] += bytes as u64;
        }
    }

    /// Removes `bytes` from the receive buffer at one end of a link. If the buffer is then no longer full,
    /// the sender's blocked writes complete.
    pub(crate) fn read(&mut self, link: u64, end: u8, bytes: usize, now: Instant, queue: &mut Queue) {
        let Some(connection) = self.links.get_mut(&link) else { return };
        let at = usize::from(end);
        connection.unread_bytes[at] = connection.unread_bytes[at].saturating_sub(bytes as u64);
        if connection.unread_bytes[at] < RECEIVE_BUFFER_BYTES {
            for _ in 0..core::mem::take(&mut connection.blocked_writes[at]) {
                queue.push(now.max(connection.busy_until[at]), Scheduled::Written { link, end: 1 - end });
            }
        }
    }

    /// Returns the time at which a frame reaches one end of a link. This is `at`, or later if the frame would
    /// otherwise overtake an earlier one.
    pub(super) fn arrival(&mut self, link: u64, end: u8, at: Instant, lost: bool) -> Instant {
        let Some(connection) = self.links.get_mut(&link) else { return at };
        let last = &mut connection.last_arrival[usize::from(end)];
        let arrives = at.max(*last);
        if !lost {
            *last = arrives;
        }
        arrives
    }

    /// Removes an arriving frame from the network. The frame is marked as lost if its receiving end is
    /// closed.
    pub(crate) fn take_arrived_frame(&mut self, flight: u64) -> Option<(Flight, LinkId)> {
        let mut flight = self.flights.remove(&flight)?;
        let end = self.links.get(&flight.link).map(|link| link.ends[usize::from(flight.end)]);
        let listening = end.filter(|end| end.open);
        if listening.is_none() && flight.lost.is_none() {
            flight.lost = Some(Fate::Gone);
        }
        Some((flight, end.map_or(LinkId::Accepted(0), |end| end.id)))
    }

    /// Marks a frame in flight as dropped. It remains in the list of frames in flight until it would have
    /// arrived.
    pub(crate) fn drop_frame(&mut self, frame: u64) -> Result<(), ActError> {
        let flight = self.flights.get_mut(&frame).filter(|flight| flight.lost.is_none());
        let flight = flight.ok_or(ActError::NotUnderWay(frame))?;
        if flight.tag.kind == MessageKind::Hello {
            return Err(ActError::Greeting(frame));
        }
        flight.lost = Some(Fate::Dropped);
        Ok(())
    }

    /// Marks as lost all frames to a crashed host, and the frames from it that were not fully written.
    pub(crate) fn lose_frames_of(&mut self, node: u32, now: Instant) {
        let gone =
            |flight: &&mut Flight| flight.to == node || (flight.from == node && flight.written_at > now);
        for flight in self.flights.values_mut().filter(gone) {
            flight.lost.get_or_insert(Fate::Gone);
        }
    }
}
