//! A session with the connected node. It joins the connection state machine to the socket, and applies the
//! node's messages to the model. It contains no connection policy and renders nothing.

use super::api::Api;
use super::dial::connection::{Action, Connection, Input};
use super::dial::failure::Probe;
use super::dial::{credentials, parse_address, token};
use super::model::overview_tab::recorded_incidents;
use super::model::sources::queries::{Demand, Outgoing, Queries};
use super::model::state::View;
use super::simulated::SimulatedSocket;
use crate::address::NodeAddress;
use crate::browser::http;
use crate::browser::socket::{Socket, SocketEvent};
use crate::browser::time::{date_ms, now_ms, random_u32};
use crate::format::listed;
use rumormill_api::OBSERVE_SUBPROTOCOL;
use rumormill_api::demo::ServerEvent;
use rumormill_api::exact::{Command, Request, ServerMessage};
use rumormill_core::NodeId;
use rumormill_core::engine::SyncState;
use serde_json::{Map, Value};
use std::{cell::RefCell, rc::Rc};
use yew::{Callback, platform::spawn_local};

/// Deadline for a write to reach the node, in microseconds. A later write is rejected, because the dashboard
/// may have failed over by then and the user may have written a newer value.
const WRITE_DEADLINE_US: u64 = 5_000_000;

/// Longest normal interval between two ticks, in milliseconds. Any excess counts as time for which the tab
/// was suspended. A background tab ticks once per second, and later only once per minute.
const TICK_MAX_MS: u64 = 1_000;

/// An event from a socket or an HTTP request, which must be passed to [`Session::on_event`].
#[derive(Debug)]
pub enum SessionEvent {
    Socket(SocketEvent),
    /// A simulated node has closed or refused the socket, for this reason.
    Stopped(String),
    Probed(Probe),
    /// The body of the response to `GET rollouts`, or an error message.
    Rollouts(Result<String, String>),
    /// The body of the response to `GET deployments`, or an error message.
    Inventory(Result<String, String>),
}

impl From<ServerEvent> for SessionEvent {
    fn from(event: ServerEvent) -> Self {
        match event {
            ServerEvent::Opened => Self::Socket(SocketEvent::Opened),
            ServerEvent::Text(text) => Self::Socket(SocketEvent::Text(text)),
            ServerEvent::Failed(reason) => Self::Stopped(reason),
        }
    }
}

#[derive(Debug)]
enum Transport {
    Network(Socket),
    Simulated(SimulatedSocket),
}

impl Transport {
    /// Sends a frame. Returns `false` if the socket is not open.
    fn send(&self, text: &str) -> bool {
        match self {
            Self::Network(socket) => socket.send(text),
            Self::Simulated(socket) => {
                socket.send(text);
                true
            }
        }
    }
}

/// A shared handle to the known state of the cluster.
pub(super) type Model = Rc<RefCell<View>>;

/// The connection to the node, and the data received through it.
#[derive(Debug, Default)]
pub(super) struct Session {
    pub model: Model,
    /// The name of the cluster that previously responded at the current address, if a different one responds now.
    pub previous_cluster: Option<String>,
    connection: Connection,
    socket: Option<Transport>,
    /// Sequence number of the current socket or probe, used to discard late events from earlier ones.
    attempt: u64,
    on_event: Callback<(u64, SessionEvent)>,
    /// Time of the last tick in milliseconds, on the browser's monotonic clock and on the wall clock.
    ticked_ms: Option<[u64; 2]>,
    /// The name of the cluster at the current address.
    cluster: Option<String>,
    /// Whether a node has rejected the credential since [`Session::take_rejection`] was last called.
    is_rejected: bool,
}

impl Session {
    /// Creates a disconnected session. Socket and probe events go to `on_event`, which must pass them
    /// to [`Session::on_event`].
    pub(super) fn new(on_event: Callback<(u64, SessionEvent)>) -> Self {
        Self { on_event, ..Self::default() }
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    /// Returns the credential for the current address.
    pub(super) fn credential(&self) -> Option<String> {
        credentials::get(&self.connection.address()?.observe_url())
    }

    /// Returns the node's HTTP API while the session is connected.
    pub(super) fn api(&self) -> Option<Api> {
        if !self.connection.is_live() {
            return None;
        }
        let address = self.connection.address()?.clone();
        Some(Api { address, token: self.credential() })
    }

    /// Connects to the node at `address`, replacing any current connection.
    pub(super) fn connect(&mut self, address: NodeAddress) {
        self.cluster = None;
        self.previous_cluster = None;
        self.handle(Input::Connect(address));
    }

    /// Disconnects, and discards the address and all data.
    pub(super) fn close(&mut self) {
        self.handle(Input::Disconnect);
        self.connection = Connection::default();
        self.model.take();
    }

    /// Discards all data and connects again, because the credentials have changed.
    pub(super) fn restart(&mut self) {
        self.model.take();
        if let Some(address) = self.connection.address().cloned() {
            self.connect(address);
        }
    }

    /// Returns `true` if a node has rejected the credential since the last call, as after its expiry or revocation.
    pub(super) fn take_rejection(&mut self) -> bool {
        std::mem::take(&mut self.is_rejected)
    }

    /// Advances the connection's timers. Returns the time for which the tab was suspended since the last
    /// tick, in milliseconds.
    pub(super) fn tick(&mut self) -> u64 {
        // Check the wall clock too, because on most systems the monotonic clock stops while the machine sleeps.
        let now_ms = [clock_ms(), date_ms() as u64];
        let before_ms = self.ticked_ms.replace(now_ms).unwrap_or(now_ms);
        let passed_ms =
            now_ms.iter().zip(before_ms).map(|(now_ms, before_ms)| now_ms.saturating_sub(before_ms));
        let suspended_ms = passed_ms.max().unwrap_or_default().saturating_sub(TICK_MAX_MS);
        if suspended_ms > 0 {
            if let Some(recording) = &mut self.model.borrow_mut().queries.recording {
                recording.on_missed(suspended_ms);
            }
            self.handle(Input::Suspended(suspended_ms));
        }
        self.handle(Input::Tick);
        suspended_ms
    }

    /// Sends a write to the connected node. Does nothing if there is no connection.
    pub(super) fn write(&mut self, command: Command, ttl_ms: Option<u64>) {
        if !self.connection.is_live() {
            return;
        }
        let Some(socket) = self.socket.as_ref() else { return };
        let mut view = self.model.borrow_mut();
        let now_ms = clock_ms();
        let request = view.requests.add(command, now_ms);
        let deadline_us = view.status.is_some().then(|| view.node_clock_us(now_ms) + WRITE_DEADLINE_US);
        if !socket.send(&encode(request, ttl_ms, deadline_us)) {
            view.requests.interrupt();
        }
    }

    /// Sends the queries that are due for the displayed data.
    pub(super) fn poll(&mut self, demand: Demand<'_>) {
        let due = self.connection.is_live().then(|| self.model.borrow_mut().due_queries(demand, clock_ms()));
        self.send(due.unwrap_or_default());
        self.poll_http();
    }

    /// Queries the connected node's configuration.
    pub(super) fn request_config(&mut self) {
        self.query(&|queries, own, now_ms| queries.request_config(own, now_ms));
    }

    /// Sends configuration `changes` to each of `members`.
    pub(super) fn configure(&mut self, members: &[NodeId], changes: &Map<String, Value>) {
        self.query(&|queries, _, now_ms| queries.configure(members.to_vec(), changes, now_ms));
    }

    /// Requests the full trace of each of `members`, for a recording.
    pub(super) fn request_traces(&mut self, members: &[NodeId]) {
        self.query(&|queries, own, now_ms| queries.request_traces(members, own, now_ms));
    }

    /// Returns the recording, or the reason that it could not be created, once the members' traces have
    /// been collected.
    pub(super) fn take_recording(&mut self) -> Option<Result<String, String>> {
        let mut view = self.model.borrow_mut();
        let traces = view.queries.recording.take_if(|traces| traces.is_done(clock_ms()))?;
        view.queries.missing_from_recording =
            listed(&traces.missing().iter().map(NodeId::as_str).collect::<Vec<_>>());
        let status = view.status.as_ref()?;
        Some(
            traces.recording(&status.cluster, &status.node, |start_us| {
                recorded_incidents::since(&view, start_us)
            }),
        )
    }

    /// Processes an event from the current socket or probe. Events from earlier ones are discarded.
    pub(super) fn on_event(&mut self, attempt: u64, event: SessionEvent) {
        match event {
            _ if attempt != self.attempt => {}
            SessionEvent::Rollouts(response) => {
                self.model.borrow_mut().queries.rollouts.on_response(response, clock_ms())
            }
            SessionEvent::Inventory(response) => {
                self.model.borrow_mut().queries.inventory.on_response(response, clock_ms())
            }
            SessionEvent::Stopped(reason) => self.handle(Input::Shutdown(reason)),
            SessionEvent::Probed(probe) => self.on_probe(probe),
            SessionEvent::Socket(SocketEvent::Opened) => self.handle(Input::Opened),
            SessionEvent::Socket(SocketEvent::Closed { code, reason }) => {
                self.handle(Input::Closed { code, reason })
            }
            SessionEvent::Socket(SocketEvent::Binary(_)) => {
                self.handle(Input::Malformed("a binary frame".to_owned()))
            }
            SessionEvent::Socket(SocketEvent::Text(text)) => match serde_json::from_str(&text) {
                Ok(message) => self.on_message(message),
                Err(error) => self.handle(Input::Malformed(error.to_string())),
            },
        }
    }

    /// Passes an input to the connection state machine, and performs the resulting action.
    pub(super) fn handle(&mut self, input: Input) {
        let Some(action) = self.connection.handle(input, u64::from(random_u32() % 100), clock_ms()) else {
            return;
        };
        self.attempt += 1;
        self.socket = None;
        self.model.borrow_mut().interrupt();
        let attempt = self.attempt;
        let on_event = self.on_event.reform(move |event| (attempt, event));
        match action {
            Action::Close => {}
            Action::Dial(ref address) if let Some(host) = address.simulated_host() => {
                self.socket = Some(Transport::Simulated(SimulatedSocket::open(
                    host,
                    on_event.reform(SessionEvent::from),
                )));
            }
            Action::Dial(address) => {
                let on_socket = move |event| on_event.emit(SessionEvent::Socket(event));
                match Socket::open(
                    &address.observe_url(),
                    OBSERVE_SUBPROTOCOL,
                    self.credential().as_slice(),
                    on_socket,
                ) {
                    Ok(socket) => self.socket = Some(Transport::Network(socket)),
                    Err(error) => self.handle(Input::Blocked(error)),
                }
            }
            Action::Probe(address) => {
                let credential = self.credential();
                spawn_local(
                    async move { on_event.emit(SessionEvent::Probed(probe(&address, credential).await)) },
                );
            }
        }
    }

    fn poll_http(&self) {
        let mut view = self.model.borrow_mut();
        // A node that lacks data would only repeat its condition.
        let has_data = view.sync().is_some_and(|sync| sync.state == SyncState::Synced);
        if !view.is_current() || view.state_kind().is_some() || !has_data {
            return;
        }
        let writes = view.writes_at(u64::MAX);
        if view.queries.rollouts.start_request(writes, clock_ms()) {
            self.fetch("rollouts", SessionEvent::Rollouts);
        }
        if view.supports_deployments() && view.queries.inventory.start_request(writes, clock_ms()) {
            self.fetch("deployments", SessionEvent::Inventory);
        }
    }

    fn fetch(&self, route: &str, to_event: fn(Result<String, String>) -> SessionEvent) {
        let Some(api) = self.api() else { return };
        let attempt = self.attempt;
        api.send("GET", route, None, self.on_event.reform(move |response| (attempt, to_event(response))));
    }

    fn on_probe(&mut self, probe: Probe) {
        self.handle(Input::Probed(probe));
        if let Some(address) = self.connection.address()
            && self.connection.challenge().is_some()
        {
            credentials::set(&address.observe_url(), None);
            self.model.take();
            self.is_rejected = true;
        }
    }

    fn on_message(&mut self, message: ServerMessage) {
        self.handle(Input::Received);
        match &message {
            ServerMessage::Token { token, at } => self.store_token(token, at.as_ref()),
            ServerMessage::Goodbye { reason, .. } => self.handle(Input::Shutdown(reason.clone())),
            ServerMessage::Snapshot { status, badge, .. } => {
                credentials::set_badge(badge.clone());
                let before = self.cluster.replace(status.cluster.clone());
                self.previous_cluster =
                    before.filter(|before| *before != status.cluster).or(self.previous_cluster.take());
            }
            _ => {}
        }
        self.model.borrow_mut().apply(message, clock_ms());
    }

    /// Stores a token that the node has issued for itself, or for the member `at`.
    fn store_token(&self, text: &str, at: Option<&NodeId>) {
        let view = self.model.borrow();
        let address = match at {
            Some(id) => {
                view.members.get(id).and_then(|member| parse_address(member.view.address.as_ref()?).ok())
            }
            None => self.connection.address().cloned(),
        };
        if let Some((address, token)) = address.zip(token::credential(text)) {
            credentials::set(&address.observe_url(), Some(token));
        }
    }

    fn query(&self, requests: &dyn Fn(&mut Queries, &NodeId, u64) -> Vec<Outgoing>) {
        if !self.connection.is_live() {
            return;
        }
        let mut view = self.model.borrow_mut();
        if let Some(own) = view.node().cloned() {
            self.send(requests(&mut view.queries, &own, clock_ms()));
        }
    }

    fn send(&self, requests: Vec<Outgoing>) {
        let Some(socket) = &self.socket else { return };
        for request in requests {
            // A send fails only if the connection is lost, which the socket reports separately.
            socket.send(&serde_json::to_string(&request).expect("a request is serialisable"));
        }
    }
}

/// Finds out over HTTP why the WebSocket failed to open. The credential is sent only if a node demands one.
async fn probe(address: &NodeAddress, credential: Option<String>) -> Probe {
    let url = address.api_url("status");
    if !http::is_reachable(&url).await {
        return Probe::NoResponse;
    }
    let request = async |credential: Option<&str>| match http::request("GET", &url, credential, None).await {
        Some(response) => Probe::from_response(response.status, &response.body, credential.is_some()),
        None => Probe::Opaque,
    };
    match request(None).await {
        Probe::SignIn(_) if credential.is_some() => request(credential.as_deref()).await,
        probe => probe,
    }
}

fn encode(mut request: Request, ttl_ms: Option<u64>, deadline_us: Option<u64>) -> String {
    request.ttl_ms = ttl_ms;
    request.deadline_us = deadline_us;
    serde_json::to_string(&request).expect("a request is serialisable")
}

/// Returns the time on the browser's monotonic clock, in whole milliseconds.
pub(super) fn clock_ms() -> u64 {
    now_ms() as u64
}
