//! A minimal gossip cluster for demonstrations. A few nodes share one string over real sockets, and gossip
//! only on request.
//!
//! It has no HTTP API, dashboard or periodic rounds.

use crate::builder::StartError;
use rumormill_api::stopped::Stopped;
use rumormill_core::config::INTERVAL_MAX;
use rumormill_core::state::text::TextTooLong;
use rumormill_core::{
    Duration, Engine, EngineConfig, Event, FirstRound, Generation, Input, Instant, Member, Members,
    MessageKind, Mode, NodeId, Output, Status, Strategy, Text, Tuning,
};
use rumormill_replica::Endpoint;
use rumormill_replica::clock::Clock;
use rumormill_replica::driver::{Driver, DriverHandle, Environment, Logic};
use rumormill_replica::http::server;
use rumormill_replica::net::address::gossip_address;
use rumormill_replica::os::sockets::ExclusiveListener;
use std::collections::VecDeque;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::timeout;

/// The cluster name.
const CLUSTER: &str = "manual";

/// Capacity of the event queue. One exchange produces about ten events.
const EVENTS_MAX: usize = 1_024;

/// Time limit for one exchange.
pub const EXCHANGE_TIMEOUT: std::time::Duration = std::time::Duration::from_secs(5);

/// A fixed set of nodes, each with a replica of one string.
#[derive(Debug)]
pub struct ManualCluster {
    nodes: Vec<ManualNode>,
    events: mpsc::Receiver<Heard>,
}

#[derive(Debug)]
struct ManualNode {
    id: NodeId,
    local_addr: SocketAddr,
    caller: DriverHandle<TextLogic>,
    server_exit: Arc<Semaphore>,
}

/// An event from one node of the cluster.
#[derive(Debug, Clone)]
#[doc(alias = "NodeEvent")]
pub struct Heard {
    /// The node that emitted the event.
    pub node: NodeId,
    /// The engine event.
    pub event: Event,
    /// The node's string at the time of the event.
    pub value: String,
}

/// The outcome of [`ManualCluster::send`].
#[derive(Debug, Clone)]
pub struct Exchange {
    /// The peer that the node chose.
    pub peer: NodeId,
    /// The events of both nodes, in order.
    pub steps: Vec<Heard>,
    /// Whether the exchange finished within [`EXCHANGE_TIMEOUT`].
    pub complete: bool,
}

/// An engine that forwards its events to the cluster's queue.
#[derive(Debug)]
struct TextLogic {
    engine: Engine<Text>,
    events: mpsc::Sender<Heard>,
}

impl Logic for TextLogic {
    type State = Text;

    fn engine(&self) -> &Engine<Text> {
        &self.engine
    }

    fn engine_mut(&mut self, _now: Instant) -> &mut Engine<Text> {
        &mut self.engine
    }

    fn handle(&mut self, input: Input, now: Instant) {
        self.engine.handle(input, now);
    }

    fn poll(&mut self, _now: Instant) -> Option<Output> {
        self.engine.poll()
    }

    fn deadline(&self) -> Option<Instant> {
        self.engine.deadline()
    }

    fn on_event(&mut self, event: Event, _now: Instant) {
        let events =
            Heard { node: self.engine.id().clone(), event, value: self.engine.state().value().to_owned() };
        // The queue is read only during an exchange, so events between exchanges may be dropped.
        let _ = self.events.try_send(events);
    }
}

impl ManualCluster {
    /// Starts one node for each name and address. The nodes start with a complete member list and the empty
    /// string.
    ///
    /// # Errors
    /// Fails if an address cannot be bound or is not a loopback address. No node is started in that case.
    pub async fn start(places: &[(NodeId, SocketAddr)]) -> Result<Self, StartError> {
        let clock = Clock::start();
        let generation = Generation(clock.start_unix_ms());
        let mut bound = Vec::new();
        for (id, listen) in places {
            let listening =
                ExclusiveListener::bind([*listen]).and_then(|socket| Ok((socket.local_addr()?, socket)));
            let (local, socket) =
                listening.map_err(|source| StartError::Listen { listen: listen.to_string(), source })?;
            if !local.ip().is_loopback() {
                return Err(StartError::NoKey(format!("listening on {local}")));
            }
            bound.push((id.clone(), local, socket));
        }
        let record = |(id, local, _): &(NodeId, SocketAddr, ExclusiveListener)| {
            Member::new(id.clone(), generation, Status::Alive, Some(gossip_address(*local)))
        };
        let members: Members = bound.iter().map(record).collect();
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let mut nodes = Vec::new();
        for (seed, (id, local, socket)) in bound.into_iter().enumerate() {
            let mut config = EngineConfig::new(CLUSTER, id.clone());
            config.address = Some(gossip_address(local));
            config.generation = generation;
            config.tuning = manual_tuning();
            config.first_round = FirstRound::After(INTERVAL_MAX);
            config.tracing = true;
            let text = Text::new(id.clone(), generation);
            let seed = generation.0.wrapping_add(seed as u64);
            let engine = Engine::with_members(config, text, members.clone(), seed, clock.now())?;
            let logic = TextLogic { engine, events: sender.clone() };
            let (driver, caller, acceptor) = Driver::new(logic, Environment::real(clock), None);
            tokio::spawn(driver.run());
            let serving = Arc::new(Semaphore::new(0));
            let stop = caller.clone();
            let done = serving.clone();
            let endpoint = Endpoint::gossip_only(id.clone(), acceptor);
            tokio::spawn(async move {
                server::serve(socket, endpoint, None, async move { stop.stop_requested().await }).await;
                done.close();
            });
            nodes.push(ManualNode { id, local_addr: local, caller, server_exit: serving });
        }
        Ok(Self { nodes, events })
    }

    /// Returns the nodes' names and listen addresses, in order.
    pub fn nodes(&self) -> impl ExactSizeIterator<Item = (&NodeId, SocketAddr)> {
        self.nodes.iter().map(|node| (&node.id, node.local_addr))
    }

    /// Returns each node's string, in order.
    ///
    /// # Errors
    /// Fails if a node has stopped.
    pub async fn values(&self) -> Result<Vec<String>, Stopped> {
        let mut values = Vec::new();
        for node in &self.nodes {
            values.push(node.call(|driver| driver.logic.engine.state().value().to_owned()).await?);
        }
        Ok(values)
    }

    /// Sets the string on the node at index `at`, without sending anything.
    ///
    /// # Errors
    /// Fails if the node has stopped. The inner error means that the string is too long and was not set.
    pub async fn set(&self, at: usize, text: &str) -> Result<Result<(), TextTooLong>, Stopped> {
        let text = text.to_owned();
        self.nodes[at]
            .call(move |driver| {
                let now = driver.now();
                driver.logic.engine.write(now, |state| state.set(&text, now).map(|merged| ((), merged)))
            })
            .await
    }

    /// Makes the node at index `at` gossip with a random peer, and waits for the exchange to finish. Returns
    /// `None` in a single-node cluster.
    ///
    /// # Errors
    /// Fails if a node has stopped.
    pub async fn send(&mut self, at: usize) -> Result<Option<Exchange>, Stopped> {
        while self.events.try_recv().is_ok() {}
        let sender = &self.nodes[at];
        let selected_peer = sender
            .call(|driver| {
                let now = driver.now();
                driver.logic.engine.gossip_once(now)
            })
            .await?;
        let Some(peer) = selected_peer else { return Ok(None) };
        let receiver = self.nodes.iter().find(|node| node.id == peer).expect("peers are in the cluster");
        let mut steps = Vec::new();
        let followed =
            timeout(EXCHANGE_TIMEOUT, collect_exchange(&mut self.events, sender, receiver, &mut steps)).await;
        let complete = match followed {
            Ok(outcome) => outcome?,
            Err(_) => false,
        };
        Ok(Some(Exchange { peer, steps, complete }))
    }

    /// Stops all nodes and waits until their ports are released.
    pub async fn shutdown(&self) {
        for node in &self.nodes {
            node.caller.stop();
        }
        for node in &self.nodes {
            node.caller.exited().await;
            // The server closes the semaphore when it exits, so the error is the expected result.
            let _ = node.server_exit.acquire().await;
        }
    }
}

impl ManualNode {
    async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Driver<TextLogic>) -> T + Send + 'static,
    ) -> Result<T, Stopped> {
        self.caller.call(call).await.ok_or(Stopped)
    }
}

/// Collects the events of both nodes until the receiver is up to date. Returns `false` if the link failed.
async fn collect_exchange(
    events: &mut mpsc::Receiver<Heard>,
    sender: &ManualNode,
    receiver: &ManualNode,
    steps: &mut Vec<Heard>,
) -> Result<bool, Stopped> {
    let mut early = VecDeque::new();
    loop {
        let next = match early.pop_front() {
            Some(step) => Some(step),
            None => events.recv().await,
        };
        let Some(step) = next else { return Ok(false) };
        let node = step.node.clone();
        let event = step.event.clone();
        steps.push(step);
        let over = match event {
            Event::Received { from, kind, .. } if node == sender.id && from == receiver.id => match kind {
                MessageKind::InSync => true,
                MessageKind::Digest => {
                    // The driver handles the digest before the next call, so any response has been sent once
                    // this call returns.
                    sender.call(|_| ()).await?;
                    early.extend(drain_events(events));
                    !early
                        .iter()
                        .any(|step| matches!(step.event, Event::Sent { kind: MessageKind::Delta, .. }))
                }
                _ => false,
            },
            Event::Received { from, kind: MessageKind::Delta, .. } => {
                node == receiver.id && from == sender.id
            }
            Event::LinkDown { .. } => return Ok(false),
            _ => false,
        };
        if over {
            receiver.call(|_| ()).await?;
            steps.extend(early);
            steps.extend(drain_events(events));
            return Ok(true);
        }
    }
}

fn drain_events(events: &mut mpsc::Receiver<Heard>) -> impl Iterator<Item = Heard> {
    std::iter::from_fn(|| events.try_recv().ok())
}

/// Returns settings that disable automatic gossip in practice, by delaying rounds and probes for an hour.
fn manual_tuning() -> Tuning {
    Tuning {
        strategy: Strategy::Random,
        mode: Mode::Push,
        interval_us: INTERVAL_MAX,
        jitter_percent: 0,
        probe_us: INTERVAL_MAX,
        link_idle_us: INTERVAL_MAX + Duration::from_secs(1),
        ..Tuning::default()
    }
}
