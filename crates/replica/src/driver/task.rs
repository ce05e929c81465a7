//! The loop of a driver, and the handle through which other tasks call it.

use super::acceptor::{AcceptedConnection, Acceptor};
use super::dial_errors::DialErrors;
use super::logic::{ExitReason, Logic};
use super::scheduling::{Scheduling, select_by};
use crate::clock::{Clock, PeerClocks};
use crate::log;
use crate::log::floods::LogThrottle;
use crate::net::connector::Connector;
use crate::net::faults::Faults;
use crate::net::link::{LinkCommands, LinkEvent, LinkOpener};
use crate::trust::KeyProofs;
use rumormill_core::engine::Watchdog;
use rumormill_core::{Address, Duration, Engine, Event, Input, Instant, LinkId, Output};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::sleep_until;
use tracing::debug;

/// Capacity of the queue of link events. When it is full, links stop reading from their sockets.
const REPORTS_MAX: usize = 256;

/// Capacity of the queue of calls from handles.
const CALLS_MAX: usize = 256;

/// Capacity of the queue of accepted connections.
const ACCEPTED_MAX: usize = 64;

/// Drift of the system clock, in microseconds, above which timestamps follow it. This is far more than the
/// time that it takes to read both clocks.
const CLOCK_STEP_MAX_US: u64 = 50_000;

/// Maximum time between two clock readings that count as simultaneous, in microseconds.
const CLOCK_READ_MAX_US: u64 = 1_000;

/// Maximum number of link events handled before the engine's outputs are performed.
const BATCH: usize = 32;

/// Time after which a batch of calls ends, so that links and timers are not delayed.
const CALL_BATCH_DURATION: Duration = Duration::from_micros(200);

/// The parts of a node that a test cluster replaces.
pub struct Environment {
    pub clock: Clock,
    pub scheduling: Scheduling,
    pub link_opener: Option<LinkOpener>,
}

impl Environment {
    /// Returns the environment of a node on a real network.
    pub fn real(clock: Clock) -> Self {
        Self { clock, scheduling: Scheduling::Fair, link_opener: None }
    }
}

/// A state machine together with its clock and its links.
pub struct Driver<L> {
    pub logic: L,
    pub clock: Clock,
    /// Reads the system clock. Tests replace this function.
    pub read_system_clock: fn(&Clock) -> Instant,
    /// Offset of the system clock from the engine's clock, in microseconds.
    system_clock_ahead_us: i64,
    pub(super) peer_clocks: PeerClocks,
    /// Set once the node is no longer a member of its cluster.
    pub exit_reason: watch::Sender<Option<ExitReason>>,
    /// The calls that run as soon as the engine has stopped, before the driver can exit.
    pub calls_after_leave: Vec<Call<L>>,
    /// The node's credentials, if the cluster has a key.
    pub proofs: Option<Arc<KeyProofs>>,
    pub connector: Connector,
    /// `None` if links use the network.
    pub(super) link_opener: Option<LinkOpener>,
    scheduling: Scheduling,
    pub dial_errors: DialErrors,
    stuck_timer_watchdog: Watchdog,
    log_throttle: LogThrottle,
    pub(super) faults: Option<Faults>,
    pub(super) links: BTreeMap<LinkId, LinkHandle>,
    pub(super) accepted_link_count: u64,
    pub(super) link_tasks: JoinSet<()>,
    pub(super) link_events: mpsc::Sender<LinkEvent>,
    mailbox: Option<Mailbox<L>>,
}

type Call<L> = Box<dyn FnOnce(&mut Driver<L>) + Send>;

/// A handle for running closures on the driver's task. Cloning is cheap.
pub struct DriverHandle<L> {
    calls: mpsc::Sender<Call<L>>,
    stop: watch::Sender<bool>,
    exit_reason: watch::Receiver<Option<ExitReason>>,
}

impl<L> Clone for DriverHandle<L> {
    fn clone(&self) -> Self {
        Self { calls: self.calls.clone(), stop: self.stop.clone(), exit_reason: self.exit_reason.clone() }
    }
}

impl<L> fmt::Debug for DriverHandle<L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").finish_non_exhaustive()
    }
}

impl<L: Logic> DriverHandle<L> {
    /// Runs `call` on the driver's task and returns its result, or `None` if the node has stopped.
    pub async fn call<T: Send + 'static>(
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
    pub fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Waits until a stop has been requested.
    pub async fn stop_requested(&self) {
        // The sender is in `self`, so waiting cannot fail.
        let _ = self.stop.subscribe().wait_for(|stop| *stop).await;
    }

    /// Returns `true` if the node is no longer a member of its cluster.
    pub(crate) fn has_exit_reason(&self) -> bool {
        self.exit_reason.borrow().is_some()
    }

    /// Waits until the node is no longer a member of its cluster, and returns the reason.
    pub async fn exit_reason(&self) -> ExitReason {
        let mut receiver = self.exit_reason.clone();
        let reason = receiver.wait_for(Option::is_some).await;
        // An orderly exit always sets a reason, so a missing one means a failure.
        reason.ok().and_then(|reason| reason.clone()).unwrap_or(ExitReason::Failed)
    }

    /// Waits until the driver's task has exited.
    pub async fn exited(&self) {
        self.calls.closed().await;
    }
}

/// The driver's handle to the task of a link.
#[derive(Debug)]
pub(super) struct LinkHandle {
    pub(super) commands: LinkCommands,
    /// The remote address, for logging.
    pub(super) remote_addr: String,
    /// `None` for an incoming link.
    pub(super) dialled_address: Option<Address>,
}

struct Mailbox<L> {
    link_events: mpsc::Receiver<LinkEvent>,
    accepted_connections: mpsc::Receiver<AcceptedConnection>,
    calls: mpsc::Receiver<Call<L>>,
    stop: watch::Receiver<bool>,
}

impl<L: Logic> Driver<L> {
    /// Creates a driver, and the handles for calling it and for passing connections to it.
    pub fn new(
        logic: L,
        environment: Environment,
        faults: Option<Faults>,
    ) -> (Self, DriverHandle<L>, Acceptor) {
        let Environment { clock, scheduling, link_opener } = environment;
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
            link_opener,
            scheduling,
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
        let exit_reason = driver.exit_reason.subscribe();
        (driver, DriverHandle { calls, stop, exit_reason }, Acceptor(accepted))
    }

    /// Runs until a stop is requested.
    pub async fn run(mut self) {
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
    pub fn now(&self) -> Instant {
        self.clock.now()
    }

    /// Returns how far the system clock is ahead of the median of the peers' clocks, in seconds, as measured
    /// when the links were established. Returns `None` if no peer has reported its time.
    pub fn clock_ahead_of_peers_s(&self) -> Option<f64> {
        let peers_ahead = self.peer_clocks.median_offset_us()?;
        Some(self.system_clock_ahead_us.saturating_sub(peers_ahead) as f64 / 1e6)
    }

    pub fn engine(&self) -> &Engine<L::State> {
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
                        self.dial_errors.ignore_rejections();
                    }
                    self.record_exit_reason(&event);
                    self.logic.on_event(event, now);
                }
                Output::Notice(notice) => log::engine_notice(self.logic.engine().id(), &notice),
                _ => {}
            }
        }
        self.logic.on_idle(&self.dial_errors);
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
}
