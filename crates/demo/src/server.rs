//! Accepts the page's messages, and runs the cluster and its tasks.

use crate::handle::{Failure, NodeHandle, SharedCluster};
use crate::observer::Observer;
use crate::text::{self, encode};
use crate::{actions, commands, routes, shop};
use rumormill_api::demo::gossip::ActionArguments;
use rumormill_api::demo::shop::MACHINE_COUNT;
use rumormill_api::demo::stage::SAMPLE_INTERVAL_MS;
use rumormill_api::demo::{Action, PageMessage, ServerEvent};
use rumormill_api::views::{SURVEY_INTERVAL, SURVEYED};
use rumormill_core::ordered::Map;
use rumormill_core::{Duration, Engine, Instant, Store};
use std::pin::Pin;
use std::task::{Context, Waker};
use std::{fmt, mem};

/// The interval at which tasks are polled.
const TICK: Duration = Duration::from_millis(25);

/// The age of the cluster when the page connects. All shops are healthy by then.
const WARM_UP: Duration = Duration::from_secs(10);

/// Maximum time that one call simulates. After a longer suspension of the tab, the cluster continues where it was.
const CATCH_UP_MAX: Duration = Duration::from_secs(60);

/// Five simulated machines, and their API.
pub struct Server {
    cluster: SharedCluster,
    /// The node of each open socket.
    sockets: Map<u64, NodeHandle>,
    tasks: Vec<Pin<Box<dyn Future<Output = ()>>>>,
    /// The time up to which the caller has advanced the cluster.
    advanced_to: Instant,
    next_survey_at: Instant,
    next_sample_at: Instant,
}

impl Server {
    /// Starts a healthy cluster whose wall clock shows `now`.
    pub fn new(now: Instant) -> Self {
        let started_at = now - WARM_UP;
        let cluster = SharedCluster::default();
        cluster.lock().now = started_at;
        cluster.lock().start_missing_nodes();
        let first = cluster.node(0).expect("the node has just started");
        let mut server = Self {
            cluster,
            sockets: Map::new(),
            tasks: Vec::new(),
            advanced_to: started_at,
            next_survey_at: now,
            next_sample_at: now,
        };
        for index in 0..MACHINE_COUNT {
            server.spawn(shop::supervise(server.cluster.clone(), index));
        }
        server.spawn(async move {
            let reset = actions::request(Action::Reset, ActionArguments::default(), &first);
            reset.await.expect("a new cluster has no faults")
        });
        server.spawn(actions::serve(server.cluster.clone()));
        server.advance(WARM_UP);
        server
    }

    /// Handles a message for the socket or the request `id`.
    pub fn handle(&mut self, id: u64, message: PageMessage) {
        if let Err(error) = self.try_handle(id, message) {
            self.cluster.lock().events.push((id, ServerEvent::Failed(error.to_string())));
        }
        self.poll_tasks();
    }

    /// Advances the time, and updates the observers.
    pub fn advance(&mut self, span: Duration) {
        let end = self.advanced_to + span.min(CATCH_UP_MAX);
        while self.advanced_to < end {
            self.advanced_to = end.min(self.advanced_to + TICK);
            self.cluster.lock().run_until(self.advanced_to);
            self.poll_tasks();
            if self.next_sample_at <= self.advanced_to {
                self.next_sample_at = self.advanced_to + Duration::from_millis(SAMPLE_INTERVAL_MS);
                self.cluster.lock().sample_machines();
            }
        }
        let is_survey_due = self.next_survey_at <= end;
        self.cluster.lock().update_observers(is_survey_due);
        if is_survey_due {
            self.next_survey_at = end + SURVEY_INTERVAL;
            self.sockets.retain(|_, node| {
                node.call_agent(|agent, now| agent.engine_mut(now).request_status(SURVEYED, now)).is_ok()
            });
        }
    }

    /// Returns the events since the last call, with the IDs of their sockets and requests.
    pub fn take_events(&mut self) -> Vec<(u64, ServerEvent)> {
        mem::take(&mut self.cluster.lock().events)
    }

    /// Reads the engine of the node at `index`, so that a test can compare a picture with it. Returns `None` if the node has stopped.
    pub fn read_engine<T>(&self, index: usize, read: impl FnOnce(&Engine<Store>) -> T) -> Option<T> {
        self.cluster.node(index).ok()?.call_agent(|agent, _| read(agent.engine())).ok()
    }

    fn try_handle(&mut self, id: u64, message: PageMessage) -> Result<(), Failure> {
        match message {
            PageMessage::Open { host } => self.open_socket(id, self.resolve(&host)?)?,
            PageMessage::Text(frame) => {
                let node = self.sockets.get(&id).ok_or("the socket is closed")?.clone();
                self.spawn_response(id, async move { Ok(encode(&commands::respond(&node, &frame).await?)) });
            }
            PageMessage::Close => {
                if let Some(node) = self.sockets.remove(&id) {
                    node.call(|node, _| node.observers.remove(&id))?;
                }
            }
            PageMessage::Request { host, method, route, body } => {
                let node = self.resolve(&host)?;
                self.spawn_response(id, async move { routes::respond(&node, &method, &route, &body).await });
            }
        }
        Ok(())
    }

    fn resolve(&self, host: &str) -> Result<NodeHandle, Failure> {
        let index = (0..MACHINE_COUNT).find(|index| text::host(*index) == host);
        Ok(self.cluster.node(index.ok_or("the demo has no such node")?)?)
    }

    fn open_socket(&mut self, id: u64, node: NodeHandle) -> Result<(), Failure> {
        let snapshot = node.call(|node, now| {
            let (observer, snapshot) = Observer::start(node.agent.engine(), node.status(now), now);
            node.observers.insert(id, observer);
            snapshot
        })?;
        self.cluster.lock().events.extend([(id, ServerEvent::Opened), (id, ServerEvent::Text(snapshot))]);
        self.sockets.insert(id, node);
        Ok(())
    }

    fn spawn_response(&mut self, id: u64, response: impl Future<Output = Result<String, Failure>> + 'static) {
        let cluster = self.cluster.clone();
        self.spawn(async move {
            let event = match response.await {
                Ok(text) => ServerEvent::Text(text),
                Err(error) => ServerEvent::Failed(error.to_string()),
            };
            let mut cluster = cluster.lock();
            // An observer that has the response to a write also knows the write's identity.
            cluster.update_observers(false);
            cluster.events.push((id, event));
        });
    }

    fn spawn(&mut self, task: impl Future<Output = ()> + 'static) {
        self.tasks.push(Box::pin(task));
    }

    fn poll_tasks(&mut self) {
        self.tasks
            .retain_mut(|task| task.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
    }
}

impl fmt::Debug for Server {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}
