//! Starts and ends the tasks of a driver's links, and passes their events to the logic.

use super::acceptor::AcceptedConnection;
use super::logic::Logic;
use super::task::{Driver, LinkHandle};
use crate::log;
use crate::net::link::{
    self, CloseConditions, DialError, Dialler, LinkEnd, LinkEvent, OutboundConnection, QueuedFrame, Rejection,
};
use bytes::Bytes;
use rumormill_core::wire::CloseReason;
use rumormill_core::{Address, CloseCode, Input, LinkId};
use std::net::SocketAddr;
use tokio::time::timeout;
use tracing::{Instrument, debug, debug_span};

impl<L: Logic> Driver<L> {
    pub(super) fn on_link_event(&mut self, report: LinkEvent) {
        let now = self.now();
        match report {
            LinkEvent::Up { link, codec, clock_offset, peer_version } => {
                if let Some(offset) = clock_offset {
                    self.peer_clocks.record_offset(offset.remote, offset.peer_ahead_us);
                }
                if let Some(LinkHandle { dialled_address: Some(address), .. }) = self.links.get(&link) {
                    self.dial_errors.remove(address);
                }
                if let Some(version) = peer_version {
                    self.logic.on_peer_version(link, &version, now);
                }
                self.logic.handle(Input::LinkUp { link, codec }, now);
            }
            LinkEvent::Received { link, frame } => {
                let begun = std::time::Instant::now();
                self.logic.handle(Input::Received { link, frame }, now);
                self.logic.record_latency(begun.elapsed());
            }
            LinkEvent::Progress { link } => self.logic.engine_mut(now).on_link_progress(link, now),
            LinkEvent::Broke { link, refusal } => self.logic.handle(Input::Invalid { link, refusal }, now),
            LinkEvent::Sent { link, frames } => {
                for _ in 0..frames {
                    self.logic.handle(Input::Sent { link }, now);
                }
            }
            LinkEvent::Closed { link, refusal } => {
                if let Some(line) = self.links.remove(&link) {
                    log::closed_by_peer(self.logic.engine().id(), &line.remote_addr, &refusal);
                    self.record_close(&line, &refusal);
                    self.logic.handle(Input::LinkClosed { link, refusal }, now);
                }
            }
            LinkEvent::Down { link, failure, reason, rejection } => {
                // The engine no longer knows a link that it has closed in the meantime.
                if let Some(line) = self.links.remove(&link) {
                    log::link_lost(self.engine(), &line.remote_addr, &reason, rejection.is_some());
                    if rejection == Some(Rejection::Credentials)
                        && let Some(address) = &line.dialled_address
                    {
                        self.dial_errors.record_rejection(address, &reason);
                    }
                    self.record_dial_error(&line, &reason);
                    let down = match failure {
                        Some(failure) => Input::LinkFailed { link, failure, reason },
                        None => Input::LinkDown { link, reason },
                    };
                    self.logic.handle(down, now);
                }
            }
        }
    }

    fn record_close(&mut self, link: &LinkHandle, refusal: &CloseReason) {
        // Without cluster keys, only the gossip handshake compares the cluster names.
        if refusal.code == CloseCode::Cluster
            && let Some(address) = &link.dialled_address
        {
            self.dial_errors.record_rejection(address, &refusal.reason);
        }
        if !matches!(refusal.code, CloseCode::Idle | CloseCode::Superseded | CloseCode::Myself) {
            self.record_dial_error(link, &refusal.reason);
        }
    }

    fn record_dial_error(&mut self, link: &LinkHandle, reason: &str) {
        if let Some(address) = &link.dialled_address {
            self.dial_errors.record(self.logic.engine(), address, reason, self.clock.now());
        }
    }

    pub(super) fn accept(&mut self, accepted: AcceptedConnection) {
        let AcceptedConnection {
            socket,
            codec,
            progress,
            remote_addr,
            credential,
            browser_peer,
            peer_version,
        } = accepted;
        let LinkEnd { link, inbox, reports } = self.add_incoming_link(remote_addr);
        let span = debug_span!(target: log::TARGET, "link", id = %link_label(link), remote = %remote_addr);
        debug!(target: log::TARGET, parent: &span, "accepted");
        let carried = link::run_link(
            link,
            codec,
            socket,
            progress,
            inbox,
            reports,
            CloseConditions { network_path: None, credential },
        );
        self.link_tasks.spawn(carried.instrument(span));
        let now = self.now();
        if let Some(version) = peer_version {
            self.logic.on_peer_version(link, &version, now);
        }
        let up = match browser_peer {
            Some(name) => Input::GuestUp { link, codec, name },
            None => Input::LinkUp { link, codec },
        };
        self.logic.handle(up, now);
    }

    /// Adds a link that a peer has dialled. The caller reports to the logic that it is up.
    pub(crate) fn add_incoming_link(&mut self, remote_addr: SocketAddr) -> LinkEnd {
        self.accepted_link_count += 1;
        self.add_link(LinkId::Accepted(self.accepted_link_count), remote_addr.to_string(), None)
    }

    fn add_link(&mut self, link: LinkId, remote_addr: String, dialled_address: Option<Address>) -> LinkEnd {
        let (commands, inbox) = link::command_channels();
        self.links.insert(link, LinkHandle { commands, remote_addr, dialled_address });
        LinkEnd { link, inbox, reports: self.link_events.clone() }
    }

    pub(super) fn dial(&mut self, link: LinkId, address: Address) {
        let end = self.add_link(link, address.to_string(), Some(address.clone()));
        if let Some(open_link) = &self.link_opener {
            self.link_tasks.spawn(open_link(address, end));
            return;
        }
        let LinkEnd { mut inbox, reports, .. } = end;
        let network_path = self
            .faults
            .as_ref()
            .and_then(|faults| faults.network_path(self.logic.engine().id(), address.as_str()));
        let dialler = Dialler {
            connector: self.connector.clone(),
            own_address: self.engine().config().address.clone(),
            proofs: self.proofs.clone(),
            clock: self.clock,
            segment_bytes_max: self.engine().segment_bytes_max(link),
        };
        let span = debug_span!(target: log::TARGET, "link", id = %link_label(link), remote = %address);
        let dialled = async move {
            let outcome = tokio::select! {
                outcome = link::dial(&address, &dialler, network_path.as_ref()) => outcome,
                () = inbox.closed() => return,
            };
            // Sending fails only if the driver has exited.
            match outcome {
                Ok(OutboundConnection {
                    socket,
                    codec,
                    progress,
                    credential,
                    clock_offset,
                    peer_version,
                }) => {
                    debug!(target: log::TARGET, "connected");
                    if reports.send(LinkEvent::Up { link, codec, clock_offset, peer_version }).await.is_ok() {
                        link::run_link(
                            link,
                            codec,
                            socket,
                            progress,
                            inbox,
                            reports,
                            CloseConditions { network_path, credential },
                        )
                        .await;
                    }
                }
                Err(DialError { failure, reason, rejection }) => {
                    let _ = reports
                        .send(LinkEvent::Down { link, failure, reason: reason.into(), rejection })
                        .await;
                }
            }
        };
        self.link_tasks.spawn(dialled.instrument(span));
    }

    pub(super) fn send(&mut self, link: LinkId, bytes: Bytes) {
        let frame = QueuedFrame { bytes, is_urgent: self.engine().has_urgent_frame(link) };
        if let Some(line) = self.links.get(&link)
            && line.commands.outgoing_frames.try_send(frame).is_err()
        {
            // The link's task has exited, and its event is still queued for the engine.
            debug!(target: log::TARGET, remote = %line.remote_addr, "dropped a frame for a closed link");
        }
    }

    pub(super) fn close(&mut self, link: LinkId, refusal: CloseReason) {
        let Some(line) = self.links.remove(&link) else { return };
        log::link_closed(self.logic.engine().id(), link, &line.remote_addr, &refusal);
        self.record_close(&line, &refusal);
        // If the task has already exited, the link is already closed.
        let _ = line.commands.close_request.send(refusal);
    }

    /// Closes the remaining links, waiting at most `link::CLOSE_TIMEOUT`.
    pub(super) async fn close_all(mut self) {
        for line in std::mem::take(&mut self.links).into_values() {
            let refusal = CloseReason::new(CloseCode::GoingAway, "the node stops");
            let _ = line.commands.close_request.send(refusal);
        }
        drop(self.link_events);
        let ended =
            timeout(link::CLOSE_TIMEOUT, async { while self.link_tasks.join_next().await.is_some() {} });
        if ended.await.is_err() {
            debug!(target: log::TARGET, "dropped links that did not close in time");
        }
    }
}

fn link_label(link: LinkId) -> String {
    match link {
        LinkId::Dialed(number) => format!("dialed-{number}"),
        LinkId::Accepted(number) => format!("accepted-{number}"),
    }
}
