//! Waiting until other nodes have received this node's writes.
//!
//! The engine collects the acknowledgements on the gossip links. Releases before 0.2.0 send none, and 0.2.0
//! sends none for the writes of other nodes on which a delete depends. This module polls the HTTP API of such a
//! peer, with one task for each writer. Concurrent waits share these tasks.

use super::node_handle::NodeHandle;
use crate::runtime::acks::AckQuery;
use rumormill_agent::Stopped;
use rumormill_api::{Role, SeenView};
use rumormill_core::engine::{ACKS_TIMEOUT, AckId};
use rumormill_core::{Engine, Instant, NodeId, Store, Writer};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Interval between requests to a peer that does not have the writes yet. It is a few times the usual
/// propagation delay.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Maximum number of concurrent requests to one peer. A delete can depend on hundreds of writers.
const REQUESTS_MAX: usize = 8;

impl NodeHandle {
    /// Waits until `count` other nodes have all writes in memory that this node has made so far. Returns the
    /// number of nodes that acknowledged them, at most `count`.
    ///
    /// This includes the outcome of a delete or a removal that changed nothing, because another node had already
    /// removed the data. A node then counts only if it has that earlier removal.
    ///
    /// The result is lower if the cluster has too few members, or if too few respond within 2 s. The writes
    /// take effect and are replicated in either case. Concurrent calls share their messages.
    ///
    /// ```no_run
    /// # async fn run(node: rumormill_node::NodeHandle) -> Result<(), Box<dyn std::error::Error>> {
    /// node.set("orders/17", "paid").await?;
    /// // Wait for this node's disk and for another node concurrently.
    /// let (flushed, acks) = tokio::join!(node.flush(), node.wait_for_acks(1));
    /// flushed?;
    /// if acks? == 0 {
    ///     eprintln!("no other node has acknowledged the write");
    /// }
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// Fails if the node has stopped.
    #[doc(alias = "replicate")]
    pub async fn wait_for_acks(&self, count: u32) -> Result<u32, Stopped> {
        self.start_ack_wait(move |engine, now| engine.request_acks(count, now)).await
    }

    /// Starts a wait with `start`, and returns the number of acknowledgements when it ends.
    pub(super) async fn start_ack_wait(
        &self,
        start: impl FnOnce(&mut Engine<Store>, Instant) -> AckId + Send + 'static,
    ) -> Result<u32, Stopped> {
        let done = self.call_driver(|driver| {
            let now = driver.now();
            let id = start(driver.logic.agent.engine_mut(now), now);
            driver.logic.acks.subscribe(id)
        });
        done.await?.await.map_err(|_| Stopped)
    }
}

/// The tasks that poll one peer.
struct PolledPeer {
    /// The sequence number that each writer's task waits for.
    awaited_sequences: HashMap<Writer, watch::Sender<u32>>,
    request_permits: Arc<Semaphore>,
}

impl Default for PolledPeer {
    fn default() -> Self {
        Self { awaited_sequences: HashMap::new(), request_permits: Arc::new(Semaphore::new(REQUESTS_MAX)) }
    }
}

/// Serves the engine's queries until the node stops.
pub(crate) async fn serve_ack_queries_for_old_peers(
    node: NodeHandle,
    mut queries: mpsc::UnboundedReceiver<AckQuery>,
) {
    let mut peers: HashMap<NodeId, PolledPeer> = HashMap::new();
    let mut tasks = JoinSet::new();
    while let Some(AckQuery { peer, writer, sequence }) = queries.recv().await {
        while tasks.try_join_next().is_some() {
            peers.retain(|_, polled| {
                polled.awaited_sequences.retain(|_, task| !task.is_closed());
                !polled.awaited_sequences.is_empty()
            });
        }
        let polled = peers.entry(peer.clone()).or_default();
        if polled.awaited_sequences.get(&writer).is_none_or(|task| task.send(sequence).is_err()) {
            let (sender, receiver) = watch::channel(sequence);
            polled.awaited_sequences.insert(writer.clone(), sender);
            tasks.spawn(poll_peer_for_acks(
                node.clone(),
                peer,
                writer,
                receiver,
                polled.request_permits.clone(),
            ));
        }
    }
}

/// Polls `peer` until it has the wanted writes, and reports its progress to the engine. Returns when no further
/// writes have been wanted for [`ACKS_TIMEOUT`].
async fn poll_peer_for_acks(
    node: NodeHandle,
    peer: NodeId,
    writer: Writer,
    mut wanted: watch::Receiver<u32>,
    permits: Arc<Semaphore>,
) {
    let Ok(client) = node.member_client(&peer, Role::Read).await else { return };
    let limit = Duration::from_micros(ACKS_TIMEOUT.as_micros());
    loop {
        let sequence = *wanted.borrow_and_update();
        let path = format!("seen/{}/{}", writer.node, writer.generation.0);
        let received = async {
            loop {
                let permit = permits.acquire().await;
                let response = client.get(&path).await;
                drop(permit);
                if let Ok(SeenView { writes }) = response
                    && writes >= sequence
                {
                    return writes;
                }
                sleep(POLL_INTERVAL).await;
            }
        };
        if let Ok(writes) = timeout(limit, received).await {
            let peer = peer.clone();
            let writer = writer.clone();
            // If the node has stopped, this task is about to be aborted.
            let _ = node
                .call_agent(move |agent, now| agent.engine_mut(now).report_ack(&peer, &writer, writes, now))
                .await;
        }
        if !matches!(timeout(limit, wanted.changed()).await, Ok(Ok(()))) {
            return;
        }
    }
}
