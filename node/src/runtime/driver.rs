//! The task that owns a state machine and its links.
//!
//! The driver passes link events, calls from handles and timeouts to the logic, performs its outputs, and sleeps until
//! the next deadline. It makes no decisions.

use super::dial_errors::DialErrors;
use super::scheduling::{Scheduling, select_by};
use crate::clock::{Clock, PeerClocks};
use crate::net::connector::Connector;
use crate::net::faults::Faults;
use crate::net::link::{
    self, CloseConditions, DialError, Dialler, LinkCommands, LinkEnd, LinkEvent, LinkOpener,
    OutboundConnection, QueuedFrame, Rejection,
};
use crate::net::progress::ReadProgress;
use crate::observability::floods::LogThrottle;
use crate::observability::log;
use crate::trust::{Credential, KeyProofs};
use bytes::Bytes;
use hyper_util::rt::TokioIo;
use rumormill_core::engine::Watchdog;
use rumormill_core::wire::CloseReason;
use rumormill_core::{
    Address, CloseCode, Codec, Duration, Engine, Event, Input, Instant, LinkId, NodeId, Output, State,
};
use std::collections::BTreeMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tracing::{Instrument, debug, debug_span};

/// Capacity of the queue of link events. When it is full, links stop reading from their sockets.
pub(crate) const REPORTS_MAX: usize = 256;

/// Capacity of the queue of calls from handles.
pub(crate) const CALLS_MAX: usize = 256;

/// Capacity of the queue of accepted connections.
pub(crate) const ACCEPTED_MAX: usize = 64;

/// Drift of the system clock, in microseconds, above which timestamps follow it. This is far more than the
/// time that it takes to read both clocks.
const CLOCK_STEP_MAX_US: u64 = 50_000;

/// Maximum time between two clock readings that count as simultaneous, in microseconds.
const CLOCK_READ_MAX_US: u64 = 1_000;

/// Maximum number of link events handled before the engine's outputs are performed.
const BATCH: usize = 32;

/// Time after which a batch of calls ends, so that links and timers are not delayed.
const CALL_BATCH_DURATION: Duration = Duration::from_micros(200);

/// The logic that a driver runs: a state machine that contains an engine.
pub(crate) trait Logic: Send + 'static {
    type State: State;

    fn engine(&self) -> &Engine<Self::State>;

    fn handle(&mut self, input: Input, now: Instant);

    /// See [`Engine::on_link_progress`].
    fn on_link_progress(&mut self, link: LinkId, now: Instant);

    /// Returns the next output of the engine. The logic performs all other work itself.
    fn poll(&mut self, now: Instant) -> Option<Output>;

    fn deadline(&self) -> Option<Instant>;

    /// Publishes an event that the driver has logged.
    fn on_event(&mut self, event: Event, now: Instant);

    /// Receives the version of Rumormill that the peer of a new link runs.
    fn on_peer_version(&mut self, _link: LinkId, _version: &str, _now: Instant) {}

    /// Records how long the logic took to process a message.
    fn record_latency(&mut self, _span: std::time::Duration) {}

    /// Called when the system clock has been stepped. `unix` is its new time.
    fn on_clock_step(&mut self, _unix: Instant, _now: Instant) {}
}

/// An accepted WebSocket connection that has negotiated a Rumormill subprotocol.
pub(crate) struct AcceptedConnection {
    pub(crate) socket: WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>,
    pub(crate) codec: Codec,
    pub(crate) progress: ReadProgress,
    pub(crate) remote_addr: SocketAddr,
    /// The key that authenticated the connection, if authentication is required.
    pub(crate) credential: Option<Credential>,
    /// The name of a browser client, which may send only its own updates.
    pub(crate) browser_peer: Option<NodeId>,
    /// `None` if the peer did not report its version.
    pub(crate) peer_version: Option<String>,
}

/// Passes accepted connections to a driver.
#[derive(Debug, Clone)]
pub(crate) struct Acceptor(mpsc::Sender<AcceptedConnection>);

impl Acceptor {
    /// Returns `true` if the node has stopped.
    pub(crate) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// Queues a connection. Returns `false` if the node has stopped.
    pub(crate) async fn accept(&self, accepted: AcceptedConnection) -> bool {
        self.0.send(accepted).await.is_ok()
    }
}

type Call<L> = Box<dyn FnOnce(&mut Driver<L>) + Send>;

/// A handle for running closures on the driver's task. Cloning is cheap.
pub(crate) struct DriverHandle<L> {
    calls: mpsc::Sender<Call<L>>,
    stop: watch::Sender<bool>,
}

impl<L> Clone for DriverHandle<L> {
    fn clone(&self) -> Self {
        Self { calls: self.calls.clone(), stop: self.stop.clone() }
    }
}

impl<L> fmt::Debug for DriverHandle<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").finish_non_exhaustive()
    }
}

impl<L: Logic> DriverHandle<L> {
    /// Runs `call` on the driver's task and returns its result, or `None` if the node has stopped.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Driver<L>) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, answered) = tokio::sync::oneshot::channel();
        let call: Call<L> = Box::new(move |driver| {
            // The caller may have been cancelled.
            let _ = answer.send(call(driver));
        });
        self.calls.send(call).await.ok()?;
        answered.await.ok()
    }

    /// Requests the driver to close its links and exit.
    pub(crate) fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until a stop has been requested.
    pub(crate) async fn stop_requested(&self) {
        // The sender is in `self`, so waiting cannot fail.
        let _ = self.stop.subscribe().wait_for(|stop| *stop).await;
    }

    /// Waits until the driver's task has exited.
    pub(crate) async fn exited(&self) {
        self.calls.closed().await;
    }
}

/// The reason that a node is no longer a member of its cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExitReason {
    /// The node left gracefully.
    Left,
    /// The node left because another node has the same name.
    NameTaken {
        /// The other node's address, if it has one.
        other: Option<Address>,
    },
    /// The node was shut down without leaving.
    ShutDown,
    /// The engine panicked, which is a bug in this library. The panic message is on standard error.
    Failed,
    /// The node stopped for the cause of [`StartError::KeyRejected`](crate::StartError::KeyRejected), after its start.
    #[non_exhaustive]
    KeyRejected {
        /// The cause, with a remedy.
        reason: String,
    },
}

/// A state machine together with its clock and its links.
pub(crate) struct Driver<L> {
    pub(crate) logic: L,
    pub(crate) clock: Clock,
    /// Reads the system clock. Tests replace this function.
    pub(crate) read_system_clock: fn(&Clock) -> Instant,
    /// Offset of the system clock from the engine's clock, in microseconds.
    system_clock_ahead_us: i64,
    peer_clocks: PeerClocks,
    /// Set once the node is no longer a member of its cluster.
    pub(crate) exit_reason: watch::Sender<Option<ExitReason>>,
    /// The calls that run as soon as the engine has stopped, before the driver can exit.
    pub(crate) calls_after_leave: Vec<Call<L>>,
    /// The node's credentials, if the cluster has a key.
    pub(crate) proofs: Option<Arc<KeyProofs>>,
    pub(crate) connector: Connector,
    /// `None` if links use the network.
    pub(crate) link_opener: Option<LinkOpener>,
    pub(crate) scheduling: Scheduling,
    pub(crate) dial_errors: DialErrors,
    stuck_timer_watchdog: Watchdog,
    log_throttle: LogThrottle,
    faults: Option<Faults>,
    links: BTreeMap<LinkId, LinkHandle>,
    accepted_link_count: u64,
    link_tasks: JoinSet<()>,
    link_events: mpsc::Sender<LinkEvent>,
    mailbox: Option<Mailbox<L>>,
}

struct Mailbox<L> {
    link_events: mpsc::Receiver<LinkEvent>,
    accepted_connections: mpsc::Receiver<AcceptedConnection>,
    calls: mpsc::Receiver<Call<L>>,
    stop: watch::Receiver<bool>,
}

/// The driver's handle to the task of a link.
#[derive(Debug)]
struct LinkHandle {
    commands: LinkCommands,
    /// The remote address, for logging.
    remote_addr: String,
    /// `None` for an incoming link.
    dialled_address: Option<Address>,
}

impl<L: Logic> Driver<L> {
    /// Creates a driver, and the handles for calling it and for passing connections to it.
    pub(crate) fn new(logic: L, clock: Clock, faults: Option<Faults>) -> (Self, DriverHandle<L>, Acceptor) {
        let (reports, reports_end) = mpsc::channel(REPORTS_MAX);
        let (calls, calls_end) = mpsc::channel(CALLS_MAX);
        let (accepted, accepted_end) = mpsc::channel(ACCEPTED_MAX);
        let (stop, stop_end) = watch::channel(false);
        let mailbox = Mailbox {
            link_events: reports_end,
            accepted_connections: accepted_end,
            calls: calls_end,
            stop: stop_end,
        };
        let driver = Self {
            logic,
            clock,
            read_system_clock: Clock::unix_now,
            system_clock_ahead_us: 0,
            peer_clocks: PeerClocks::default(),
            exit_reason: watch::Sender::new(None),
            calls_after_leave: Vec::new(),
            proofs: None,
            connector: Connector::default(),
            link_opener: None,
            scheduling: Scheduling::default(),
            dial_errors: DialErrors::default(),
            stuck_timer_watchdog: Watchdog::default(),
            log_throttle: LogThrottle::default(),
            faults,
            links: BTreeMap::new(),
            accepted_link_count: 0,
            link_tasks: JoinSet::new(),
            link_events: reports,
            mailbox: Some(mailbox),
        };
        (driver, DriverHandle { calls, stop }, Acceptor(accepted))
    }

    /// Runs until a stop is requested.
    pub(crate) async fn run(mut self) {
        let Some(mut mailbox) = self.mailbox.take() else { return };
        let mut batch = Vec::with_capacity(BATCH);
        loop {
            self.handle_outputs();
            let deadline = self.logic.deadline();
            let is_due = deadline.is_some_and(|at| at <= self.now());
            if is_due {
                // More work is already due, for example because many values expire together. Let other tasks
                // run first.
                tokio::task::yield_now().await;
            }
            let sleep = async {
                match deadline {
                    // Even the shortest sleep takes a millisecond, so a steady stream of calls would starve
                    // the timer.
                    Some(_) if is_due => {}
                    Some(at) => sleep_until(self.clock.to_tokio_instant(at)).await,
                    None => std::future::pending().await,
                }
            };
            select_by!(self.scheduling, {
                _ = mailbox.link_events.recv_many(&mut batch, BATCH) => {
                    self.detect_clock_step();
                    batch.drain(..).for_each(|event| self.on_link_event(event));
                }
                Some(accepted) = mailbox.accepted_connections.recv() => {
                    self.detect_clock_step();
                    self.accept(accepted);
                }
                Some(call) = mailbox.calls.recv() => self.run_calls(call, &mut mailbox.calls),
                () = sleep => {
                    self.detect_clock_step();
                    // Handle queued messages first, so that a peer whose response has arrived does not time
                    // out.
                    let waiting = mailbox.link_events.len();
                    batch.extend(std::iter::from_fn(|| mailbox.link_events.try_recv().ok()).take(waiting));
                    batch.drain(..).for_each(|event| self.on_link_event(event));
                    self.tick();
                }
                _ = mailbox.stop.wait_for(|stop| *stop) => break,
            });
            while self.link_tasks.try_join_next().is_some() {}
        }
        self.log_throttle.log_summary(self.logic.engine().id());
        self.set_exit_reason_once(ExitReason::ShutDown);
        self.close_all().await;
    }

    /// Returns the engine's monotonic time.
    pub(crate) fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Returns how far the system clock is ahead of the median of the peers' clocks, in seconds, as measured
    /// when the links were established. Returns `None` if no peer has reported its time.
    pub(crate) fn clock_ahead_of_peers_s(&self) -> Option<f64> {
        let peers_ahead = self.peer_clocks.median_offset_us()?;
        Some(self.system_clock_ahead_us.saturating_sub(peers_ahead) as f64 / 1e6)
    }

    pub(crate) fn engine(&self) -> &Engine<L::State> {
        self.logic.engine()
    }

    /// Runs `call` and the calls that are queued behind it. They share one update of the timer.
    fn run_calls(&mut self, mut call: Call<L>, queued: &mut mpsc::Receiver<Call<L>>) {
        let batch_ends_at = self.now() + CALL_BATCH_DURATION;
        loop {
            self.detect_clock_step();
            call(self);
            if self.now() >= batch_ends_at {
                return;
            }
            let Ok(next) = queued.try_recv() else { return };
            self.handle_outputs();
            call = next;
        }
    }

    /// Detects a step of the system clock and reports it to the logic. This precedes each input, so that the
    /// history records the input after the step.
    fn detect_clock_step(&mut self) {
        let now = self.now();
        let unix = (self.read_system_clock)(&self.clock);
        let ahead = unix.as_micros().wrapping_sub(now.as_micros()).cast_signed();
        if ahead.abs_diff(self.system_clock_ahead_us) <= CLOCK_STEP_MAX_US {
            return;
        }
        // A thread that was preempted between the two readings has measured its pause.
        if self.now().since(now).as_micros() > CLOCK_READ_MAX_US {
            return;
        }
        log::clock_stepped(self.logic.engine().id(), ahead.saturating_sub(self.system_clock_ahead_us));
        self.system_clock_ahead_us = ahead;
        self.logic.on_clock_step(unix, now);
    }

    fn tick(&mut self) {
        let now = self.now();
        // The watchdog covers only the engine's timers, and another timer may have caused this timeout.
        let due = self.engine().due().filter(|(at, _)| *at <= now);
        if let Some(due) = self.stuck_timer_watchdog.on_timeout(due) {
            log::timer_stuck(self.engine().id(), due);
        }
        self.logic.handle(Input::Timeout, now);
    }

    fn on_link_event(&mut self, report: LinkEvent) {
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
            LinkEvent::Progress { link } => self.logic.on_link_progress(link, now),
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

    fn accept(&mut self, accepted: AcceptedConnection) {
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
        let span = debug_span!("link", id = %link_label(link), remote = %remote_addr);
        debug!(parent: &span, "accepted");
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

    fn dial(&mut self, link: LinkId, address: Address) {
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
        let span = debug_span!("link", id = %link_label(link), remote = %address);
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
                    debug!("connected");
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

    /// Performs all pending outputs.
    fn handle_outputs(&mut self) {
        let now = self.now();
        while let Some(output) = self.logic.poll(now) {
            match output {
                Output::Dial { link, address } => self.dial(link, address),
                Output::Send { link, frame } => self.send(link, frame),
                Output::Close { link, refusal } => self.close(link, refusal),
                Output::Event(event) => {
                    let node = self.logic.engine().id();
                    if self.log_throttle.add_to_summary(node, &event, now) {
                        debug!(target: log::TARGET, %node, ?event, "a member or a service changed");
                    } else {
                        log::engine_event(node, &event);
                    }
                    if matches!(&event, Event::Member { id, .. } if id != node) {
                        self.dial_errors.on_accepted_by_peer();
                    }
                    self.record_exit_reason(&event);
                    self.logic.on_event(event, now);
                }
                Output::Notice(notice) => log::engine_notice(self.logic.engine().id(), &notice),
                _ => {}
            }
        }
        if self.engine().is_stopped() {
            for call in std::mem::take(&mut self.calls_after_leave) {
                call(self);
            }
        }
    }

    fn record_exit_reason(&self, event: &Event) {
        match event {
            Event::NameTaken { kept: false, address, .. } => {
                self.exit_reason.send_replace(Some(ExitReason::NameTaken { other: address.clone() }));
            }
            // A node that lost a name conflict also emits `Stopped`. The first reason is kept.
            Event::Stopped => self.set_exit_reason_once(ExitReason::Left),
            _ => {}
        }
    }

    /// Records the exit reason, unless one has already been recorded.
    fn set_exit_reason_once(&self, how: ExitReason) {
        self.exit_reason.send_if_modified(|ending| {
            let is_first = ending.is_none();
            ending.get_or_insert(how);
            is_first
        });
    }

    fn send(&mut self, link: LinkId, bytes: Bytes) {
        let frame = QueuedFrame { bytes, is_urgent: self.engine().has_urgent_frame(link) };
        if let Some(line) = self.links.get(&link)
            && line.commands.outgoing_frames.try_send(frame).is_err()
        {
            // The link's task has exited, and its event is still queued for the engine.
            debug!(remote = %line.remote_addr, "dropped a frame for a closed link");
        }
    }

    fn close(&mut self, link: LinkId, refusal: CloseReason) {
        let Some(line) = self.links.remove(&link) else { return };
        log::link_closed(self.logic.engine().id(), link, &line.remote_addr, &refusal);
        self.record_close(&line, &refusal);
        // If the task has already exited, the link is already closed.
        let _ = line.commands.close_request.send(refusal);
    }

    /// Closes the remaining links, waiting at most `link::CLOSE_TIMEOUT`.
    async fn close_all(mut self) {
        for line in std::mem::take(&mut self.links).into_values() {
            let refusal = CloseReason::new(CloseCode::GoingAway, "the node stops");
            let _ = line.commands.close_request.send(refusal);
        }
        drop(self.link_events);
        let ended =
            timeout(link::CLOSE_TIMEOUT, async { while self.link_tasks.join_next().await.is_some() {} });
        if ended.await.is_err() {
            debug!("dropped links that did not close in time");
        }
    }
}

fn link_label(link: LinkId) -> String {
    match link {
        LinkId::Dialed(number) => format!("dialed-{number}"),
        LinkId::Accepted(number) => format!("accepted-{number}"),
    }
}
