//! The connection of one observer: sends the node's state and its changes.

use crate::handle::NodeHandle;
use crate::http::api::peers::MemberCache;
use crate::http::api::pending_queries::{PendingQueries, QueryResult};
use crate::http::api::trace;
use crate::http::scope::client_reader;
use crate::observability::subscription::Subscription;
use crate::read::{KeyScan, ReadInterrupted, ScopedReader};
use crate::runtime::events::WatchFrom;
use crate::runtime::status::brief_status;
use rumormill_api::exact::{EntryView, ServerMessage};
use rumormill_api::{Gone, MemberView, StatusView, views};
use rumormill_core::TraceRecord;
use rumormill_replica::http::observer::{CloseReason, Session, Wakeup, text_message};
use rumormill_replica::trust::while_valid;
use std::convert::Infallible;
use std::sync::Arc;
use tokio::sync::broadcast::{self, error::TryRecvError};

/// Maximum number of trace records in one message.
const TRACE_BATCH_MAX: usize = 512;

pub(super) async fn serve_observer(node: NodeHandle, mut session: Session, badge: Option<String>) {
    let credential = session.permissions.credential.clone();
    let reason = match Observer::start(node, &mut session).await {
        Ok(mut observer) => match while_valid(credential.as_ref(), observer.run(badge)).await {
            Ok(Err(reason)) => reason,
            Err(_) => CloseReason::Invalidated,
        },
        Err(error) => error.into(),
    };
    session.close(reason).await;
}

impl From<ReadInterrupted> for CloseReason {
    fn from(error: ReadInterrupted) -> Self {
        match error {
            ReadInterrupted::Stopped(_) => Self::NodeStops,
            ReadInterrupted::Invalidated(_) => Self::Invalidated,
            ReadInterrupted::Withdrawn => Self::Withdrawn,
            ReadInterrupted::Overrun => Self::Slow,
        }
    }
}

pub(super) struct Observer<'a> {
    pub(super) node: NodeHandle,
    pub(super) reader: ScopedReader,
    pub(super) session: &'a mut Session,
    subscription: Arc<Subscription>,
    trace: broadcast::Receiver<TraceRecord>,
    /// The number of the store's facts that precede those still to be sent.
    sent_fact_count: u64,
    pub(super) queries: PendingQueries,
    pub(super) member_cache: MemberCache,
}

/// The part of a snapshot or an update that describes the node and the cluster.
struct ClusterOverview {
    at_us: u64,
    status: Box<StatusView>,
    members: Vec<MemberView>,
}

impl<'a> Observer<'a> {
    async fn start(node: NodeHandle, session: &'a mut Session) -> Result<Self, ReadInterrupted> {
        let reader = client_reader(&session.permissions, &node);
        let subscription = reader.subscribe(&reader.select(""), WatchFrom::Now).await?.subscription;
        let (trace, fact_count) = node
            .call_driver(|driver| {
                let now = driver.now();
                (
                    driver.logic.events.subscribe_to_trace(driver.logic.agent.engine_mut(now), now),
                    driver.engine().state().fact_count(),
                )
            })
            .await?;
        Ok(Self {
            node: node.with_author(session.permissions.token_name()),
            reader: reader.clone(),
            session,
            subscription,
            trace,
            sent_fact_count: fact_count,
            queries: PendingQueries::new(reader),
            member_cache: MemberCache::default(),
        })
    }

    async fn run(&mut self, badge: Option<String>) -> Result<Infallible, CloseReason> {
        self.session.send_new_token().await?;
        self.send_snapshot(badge).await?;
        let node = self.node.clone();
        let stopping = node.shutdown_requested();
        tokio::pin!(stopping);
        loop {
            tokio::select! {
                wakeup = self.session.wait() => {
                    if let Wakeup::Tick = wakeup {
                        self.send_pending_updates().await?;
                        self.session.send_failover_tokens().await?;
                        self.send_trace().await?;
                        self.send_facts().await?;
                    } else if let Some(text) = self.session.handle(wakeup).await? {
                        self.handle_request(&text).await?;
                    }
                }
                Some(QueryResult { encoded_reply, reply_slot }) = self.queries.next() => {
                    self.session.send(text_message(encoded_reply)).await?;
                    drop(reply_slot);
                }
                () = &mut stopping => return Err(CloseReason::NodeStops),
            }
        }
    }

    async fn send_pending_updates(&mut self) -> Result<(), CloseReason> {
        let has_changes = self.subscription.changes().has_events;
        if !self.session.begin_update(has_changes) {
            return Ok(());
        }
        loop {
            let mut entries = Vec::new();
            let mut gone = Vec::new();
            let page = self.reader.page_of_changes(&self.subscription).await?;
            for event in page.items {
                match event.entry {
                    Some(entry) => entries.push(entry),
                    None => gone.push(Gone { key: event.key, kind: event.kind }),
                }
            }
            self.send_update(entries, gone).await?;
            if self.subscription.changes().batch_being_sent.is_empty() {
                return Ok(());
            }
        }
    }

    /// Sends the first page of entries as a snapshot, and each further page as an update.
    async fn send_snapshot(&mut self, badge: Option<String>) -> Result<(), CloseReason> {
        // The dashboard must open on a leaf that has yet to reach a hub.
        let mut scan = KeyScan::new(&self.reader, self.reader.select("").watched()).allow_unmirrored();
        let entries = scan.next_page().await?;
        let ClusterOverview { at_us, status, members } = self.read_overview().await?;
        self.session
            .send_message(&ServerMessage::Snapshot { at_us, status, members, entries, badge })
            .await?;
        while !scan.is_done() {
            let entries = scan.next_page().await?;
            self.send_update(entries, Vec::new()).await?;
        }
        Ok(())
    }

    async fn send_update(&mut self, entries: Vec<EntryView>, gone: Vec<Gone>) -> Result<(), CloseReason> {
        let ClusterOverview { at_us, status, members } = self.read_overview().await?;
        self.session.send_message(&ServerMessage::Update { at_us, status, members, entries, gone }).await
    }

    /// Reads the node's status, and the members that differ from the observer's list.
    async fn read_overview(&mut self) -> Result<ClusterOverview, ReadInterrupted> {
        let read = self.node.call_driver(|driver| ClusterOverview {
            at_us: driver.engine().state().unix(driver.now()).as_micros(),
            status: Box::new(brief_status(driver)),
            members: views::members(driver.engine(), driver.now()),
        });
        let mut overview = read.await?;
        *overview.status = self.reader.redact(*overview.status)?;
        self.session.retain_changed_members(&mut overview.members);
        Ok(overview)
    }

    async fn send_trace(&mut self) -> Result<(), CloseReason> {
        loop {
            let mut records = Vec::new();
            let mut dropped = 0;
            while records.len() < TRACE_BATCH_MAX {
                match self.trace.try_recv() {
                    Ok(record) => records.push(record),
                    // A drop count refers to the gap before a message's records, so each gap starts a new
                    // message.
                    Err(TryRecvError::Lagged(missed)) if records.is_empty() => dropped += missed,
                    Err(TryRecvError::Lagged(missed)) => {
                        self.send_records(records, dropped).await?;
                        records = Vec::new();
                        dropped = missed;
                    }
                    Err(TryRecvError::Empty | TryRecvError::Closed) => break,
                }
            }
            if records.is_empty() && dropped == 0 {
                return Ok(());
            }
            let is_last = records.len() < TRACE_BATCH_MAX;
            self.send_records(records, dropped).await?;
            if is_last {
                return Ok(());
            }
        }
    }

    async fn send_records(&mut self, records: Vec<TraceRecord>, dropped: u64) -> Result<(), CloseReason> {
        let records = self.reader.redact(records)?;
        if records.is_empty() && dropped == 0 {
            return Ok(());
        }
        self.session.send_message(&ServerMessage::Trace { facts: None, records, dropped }).await
    }

    pub(super) async fn send_facts(&mut self) -> Result<(), CloseReason> {
        let (facts, count) = trace::facts_after(&self.reader, self.sent_fact_count).await?;
        self.sent_fact_count = count;
        if facts.records.is_empty() {
            return Ok(());
        }
        self.session
            .send_message(&ServerMessage::Trace { facts: Some(facts), records: Vec::new(), dropped: 0 })
            .await
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;
    use futures_util::StreamExt;
    use rumormill_api::OBSERVE_SUBPROTOCOL;
    use rumormill_replica::http::observer::{PING_INTERVAL, SILENCE_MAX};
    use rumormill_replica::net::address::OBSERVE_PATH;
    use tokio::io::AsyncReadExt;
    use tokio::net::TcpStream;
    use tokio_tungstenite::client_async;
    use tokio_tungstenite::tungstenite::client::IntoClientRequest;

    #[tokio::test]
    async fn unresponsive_observer_is_disconnected() {
        let node = Node::test_builder().insecure().start().await.expect("the node starts");
        let mut request =
            format!("ws://{}{OBSERVE_PATH}", node.local_addr()).into_client_request().expect("a URL");
        let spoken = OBSERVE_SUBPROTOCOL.parse().expect("a header's value");
        request.headers_mut().insert("sec-websocket-protocol", spoken);
        let stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
        let (mut socket, _) = client_async(request, stream).await.expect("the handshake succeeds");
        socket.next().await.expect("a snapshot").expect("a message");
        tokio::time::pause();
        // The client does not read, so it sends no pongs.
        tokio::time::sleep(SILENCE_MAX + 2 * PING_INTERVAL).await;
        let mut received = Vec::new();
        socket.into_inner().read_to_end(&mut received).await.expect("the node closes the connection");
        assert!(
            received.ends_with(CloseReason::Silent.as_str().as_bytes()),
            "{}",
            String::from_utf8_lossy(&received)
        );
    }
}
