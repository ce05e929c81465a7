//! Links in memory, which behave like TCP connections.
//!
//! Frames arrive in order or not at all. A partition is silent, so nodes detect it by their own timeouts, while the links of a
//! crashed node are reset.

use super::network::{Host, Network, Process, node_at, socket_address};
use crate::net::link::{CONNECT_TIMEOUT, LinkEnd, LinkEvent, LinkInbox, LinkOpener};
use bytes::Bytes;
use futures_util::FutureExt;
use rumormill_core::engine::LinkFailure;
use rumormill_core::wire::CloseReason;
use rumormill_core::{Address, Codec, LinkId};
use std::time::Duration;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

/// Time for which TCP on Linux retransmits a packet before it abandons the connection.
const RETRANSMIT_TIMEOUT: Duration = Duration::from_secs(15 * 60);

enum Payload {
    Frame(Bytes),
    Close(CloseReason),
    Reset,
}

struct Packet {
    payload: Payload,
    sent_at: Instant,
}

/// One end of a link, without its inbox.
#[derive(Clone)]
struct Endpoint {
    process: Process,
    link: LinkId,
    reports: mpsc::Sender<LinkEvent>,
}

/// Returns the function with which `process` dials.
pub(super) fn opener(network: Network, process: Process) -> LinkOpener {
    Box::new(move |address, end| dial(network.clone(), process, address, end).boxed())
}

async fn dial(network: Network, process: Process, address: Address, end: LinkEnd) {
    let LinkEnd { link, mut inbox, reports } = end;
    let local = Endpoint { process, link, reports };
    let reached = tokio::select! {
        biased;
        () = inbox.closed() => return,
        reached = timeout(CONNECT_TIMEOUT, reach(&network, process.node, &address)) => reached,
    };
    let Ok(host) = reached else { return local.report_down(LinkFailure::NoAnswer, "no response").await };
    let accepted = match host {
        Some(host) if network.is_running(process) => accept(host, process).await,
        _ => None,
    };
    let Some((remote, remote_inbox)) = accepted else {
        return local.report_down(LinkFailure::Refused, "connection refused").await;
    };
    for end in [&remote, &local] {
        end.report(LinkEvent::Up {
            link: end.link,
            codec: Codec::Postcard,
            clock_offset: None,
            peer_version: None,
        })
        .await;
    }
    // These tasks outlive both drivers, as packets in transit outlive their sender.
    tokio::spawn(carry(network.clone(), inbox, local.clone(), remote.clone()));
    tokio::spawn(carry(network, remote_inbox, remote, local));
}

/// Waits for one round trip to `address`, and returns the process there.
async fn reach(network: &Network, from: usize, address: &Address) -> Option<Host> {
    let to = node_at(address)?;
    network.transmit(from, to, Instant::now()).await;
    network.transmit(to, from, Instant::now()).await;
    network.state().hosts.get(&to).cloned()
}

async fn accept(host: Host, dialler: Process) -> Option<(Endpoint, LinkInbox)> {
    let remote_addr = socket_address(dialler.node);
    let end = host.listener?(remote_addr).await?;
    let LinkEnd { link, inbox, reports } = end;
    Some((Endpoint { process: host.process, link, reports }, inbox))
}

/// Carries one direction of a link.
async fn carry(network: Network, inbox: LinkInbox, from: Endpoint, to: Endpoint) {
    let (sender, mut in_transit) = mpsc::unbounded_channel();
    let deliver = async {
        while let Some(Packet { payload, sent_at }) = in_transit.recv().await {
            let arrival = network.transmit(from.process.node, to.process.node, sent_at);
            if timeout(RETRANSMIT_TIMEOUT, arrival).await.is_err() {
                return from.report_down(LinkFailure::NoAnswer, "connection timed out").await;
            }
            let link = to.link;
            match payload {
                Payload::Frame(frame) => to.report(LinkEvent::Received { link, frame }).await,
                Payload::Close(refusal) => to.report(LinkEvent::Closed { link, refusal }).await,
                Payload::Reset => to.report_down(LinkFailure::Reset, "connection reset").await,
            }
        }
    };
    futures_util::future::join(send(&network, inbox, &from, sender), deliver).await;
}

/// Passes the frames of `from` to the network, until it closes the link or crashes.
async fn send(
    network: &Network,
    mut inbox: LinkInbox,
    from: &Endpoint,
    sender: mpsc::UnboundedSender<Packet>,
) {
    loop {
        // The driver drops the queue when it requests a close.
        let mut payload = match inbox.outgoing_frames.recv().await {
            Some(frame) => Payload::Frame(frame.bytes),
            None => inbox.close_request.try_recv().map_or(Payload::Reset, Payload::Close),
        };
        if !network.is_running(from.process) {
            payload = Payload::Reset;
        }
        let is_last = !matches!(payload, Payload::Frame(_));
        if sender.send(Packet { payload, sent_at: Instant::now() }).is_err() || is_last {
            return;
        }
        from.report(LinkEvent::Sent { link: from.link, frames: 1 }).await;
    }
}

impl Endpoint {
    async fn report(&self, event: LinkEvent) {
        // Sending fails only if the driver has stopped.
        let _ = self.reports.send(event).await;
    }

    async fn report_down(&self, failure: LinkFailure, reason: &'static str) {
        let failure = Some(failure);
        self.report(LinkEvent::Down { link: self.link, failure, reason: reason.into(), rejection: None })
            .await;
    }
}
