//! The one task that owns an engine: it hands in what links, people and the
//! clock did, performs what the engine wants, and sleeps until the engine's
//! deadline. It decides nothing about gossip.

use crate::capacity::Capacity;
use crate::clock::{self, Clock, PeerClocks};
use crate::faults::Faults;
use crate::link::{self, Cuts, Dialled, LinkCommands, LinkEvent, Undialled};
use crate::log;
use crate::trust::{Bond, Proofs};
use bytes::Bytes;
use hyper_util::rt::TokioIo;
use rumormill_api::Protection;
use rumormill_core::engine::{Notice, Stats, Watchdog};
use rumormill_core::wire::Refusal;
use rumormill_core::{
    Address, CloseCode, Codec, Engine, Event, Input, Instant, LinkId, NodeId, Output, State,
};
use std::collections::HashMap;
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep_until, timeout};
use tokio_tungstenite::WebSocketStream;
use tracing::{Instrument, debug, debug_span};

/// Most reports of links that wait for the driver; a full mailbox slows the
/// links' reading down. A guess.
pub(crate) const REPORTS_MAX: usize = 256;

/// Most calls of handles that wait for the driver. A guess.
pub(crate) const CALLS_MAX: usize = 256;

/// Most accepted connections that wait for the driver. A guess.
pub(crate) const ACCEPTED_MAX: usize = 64;

/// By how much the machine's clock may be off before stamps follow it. A guess: far above what reading two clocks takes.
const CLOCK_STEP_MAX_US: u64 = 50_000;

/// Reports taken in before the engine's wishes are performed.
const BATCH: usize = 32;

/// Whoever hears of everything that happens in an engine.
pub(crate) trait Listener<S: State>: Send + 'static {
    /// Something happened. Called in order, before the next input.
    fn on_event(&mut self, event: Event, engine: &Engine<S>, now: Instant);

    /// Handles a notice. Called after the events that preceded it.
    fn on_notice(&mut self, _notice: Notice, _engine: &Engine<S>, _now: Instant) {}

    /// All events so far were told. Some changes, such as those of tags, have none.
    fn on_drained(&mut self, _engine: &Engine<S>) {}

    /// The engine took this long to take in a message.
    fn record_latency(&mut self, _span: std::time::Duration) {}

    /// The machine's clock was set: it says this now.
    fn clock_set(&mut self, _engine: &mut Engine<S>, _unix: Instant, _now: Instant) {}

    /// When `tick` wants to be called.
    fn deadline(&self) -> Option<Instant> {
        None
    }

    /// The deadline has passed.
    fn tick(&mut self, _engine: &mut Engine<S>, _now: Instant) {}
}

/// A socket that was accepted and speaks one of Rumormill's subprotocols.
pub(crate) struct Accepted {
    pub(crate) socket: WebSocketStream<TokioIo<hyper::upgrade::Upgraded>>,
    pub(crate) codec: Codec,
    pub(crate) remote: SocketAddr,
    /// The key that let it in, if it needed one.
    pub(crate) bond: Option<Bond>,
    /// The name of a page, which may speak for itself only.
    pub(crate) guest: Option<NodeId>,
}

/// Hands accepted sockets to a driver.
#[derive(Debug, Clone)]
pub(crate) struct Acceptor(mpsc::Sender<Accepted>);

impl Acceptor {
    /// Is the node gone?
    pub(crate) fn is_closed(&self) -> bool {
        self.0.is_closed()
    }

    /// False if the node is gone.
    pub(crate) async fn accept(&self, accepted: Accepted) -> bool {
        self.0.send(accepted).await.is_ok()
    }
}

type Call<S, L> = Box<dyn FnOnce(&mut Driver<S, L>) + Send>;

/// Whoever wants something of a driver. Cheap to clone.
pub(crate) struct Caller<S: State, L> {
    calls: mpsc::Sender<Call<S, L>>,
    stop: watch::Sender<bool>,
}

impl<S: State, L> Clone for Caller<S, L> {
    fn clone(&self) -> Self {
        Self { calls: self.calls.clone(), stop: self.stop.clone() }
    }
}

impl<S: State, L> fmt::Debug for Caller<S, L> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Caller").finish_non_exhaustive()
    }
}

impl<S: State + 'static, L: Listener<S>> Caller<S, L> {
    /// Runs something on the driver's task and brings its result back. None if the node has stopped.
    pub(crate) async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut Driver<S, L>) -> T + Send + 'static,
    ) -> Option<T> {
        let (answer, answered) = tokio::sync::oneshot::channel();
        let call: Call<S, L> = Box::new(move |driver| {
            // A caller that has given up does not need the answer.
            let _ = answer.send(call(driver));
        });
        self.calls.send(call).await.ok()?;
        answered.await.ok()
    }

    /// Tells the driver to stop. It closes its links and ends.
    pub(crate) fn stop(&self) {
        self.stop.send_replace(true);
    }

    /// Comes back when the driver was told to stop.
    pub(crate) async fn stopping(&self) {
        // The sender is in `self`, so waiting cannot fail.
        let _ = self.stop.subscribe().wait_for(|stop| *stop).await;
    }

    /// Comes back when the driver's task has ended.
    pub(crate) async fn ended(&self) {
        self.calls.closed().await;
    }
}

/// How a node's life in its cluster ended.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum ExitReason {
    /// It said goodbye.
    Left,
    /// Another node has its name, so it gave way.
    NameTaken {
        /// Where that node can be reached, if it can.
        other: Option<Address>,
    },
    /// It was shut down.
    ShutDown,
    /// Its engine failed, which is a defect of this library: what it was stands on stderr.
    Failed,
}

/// An engine with its clock and its links.
pub(crate) struct Driver<S: State, L> {
    pub(crate) engine: Engine<S>,
    pub(crate) clock: Clock,
    /// What the machine's clock says. A value, so that a test can set it.
    pub(crate) machine_clock: fn() -> Instant,
    /// How far that is ahead of the engine's, in microseconds.
    unix_ahead: i64,
    peer_clocks: PeerClocks,
    /// Should nobody send anything new from now on? What comes is still answered.
    pub(crate) is_draining: bool,
    pub(crate) listener: L,
    /// How the engine's life in the cluster ended, once it has.
    pub(crate) ending: watch::Sender<Option<ExitReason>>,
    /// What it proves itself with where the cluster has a key.
    pub(crate) proofs: Option<Arc<Proofs>>,
    /// What it says of that.
    pub(crate) protection: Protection,
    pub(crate) capacity: Capacity,
    /// Called whenever the engine's outputs have been performed.
    pub(crate) after_outputs: fn(&mut Self),
    watchdog: Watchdog,
    faults: Option<Faults>,
    links: HashMap<LinkId, LinkHandle>,
    accepted: u64,
    tasks: JoinSet<()>,
    reports: mpsc::Sender<LinkEvent>,
    mail: Option<Mail<S, L>>,
}

struct Mail<S: State, L> {
    reports: mpsc::Receiver<LinkEvent>,
    accepted: mpsc::Receiver<Accepted>,
    calls: mpsc::Receiver<Call<S, L>>,
    stop: watch::Receiver<bool>,
}

/// A link as its driver knows it.
#[derive(Debug)]
struct LinkHandle {
    orders: LinkCommands,
    /// Who is at the other end, as far as the transport knows.
    remote: String,
}

impl<S, L> Driver<S, L>
where
    S: State + Send + 'static,
    S::Digest: Send,
    S::Delta: Send,
    L: Listener<S>,
{
    /// A driver that is ready to run, and how to reach it.
    pub(crate) fn new(
        engine: Engine<S>,
        clock: Clock,
        listener: L,
        faults: Option<Faults>,
    ) -> (Self, Caller<S, L>, Acceptor) {
        let (reports, reports_end) = mpsc::channel(REPORTS_MAX);
        let (calls, calls_end) = mpsc::channel(CALLS_MAX);
        let (accepted, accepted_end) = mpsc::channel(ACCEPTED_MAX);
        let (stop, stop_end) = watch::channel(false);
        let mail = Mail { reports: reports_end, accepted: accepted_end, calls: calls_end, stop: stop_end };
        let driver = Self {
            engine,
            clock,
            machine_clock: clock::unix,
            unix_ahead: 0,
            peer_clocks: PeerClocks::default(),
            is_draining: false,
            listener,
            ending: watch::Sender::new(None),
            proofs: None,
            protection: Protection::Loopback,
            capacity: Capacity::UNLIMITED,
            after_outputs: |_| {},
            watchdog: Watchdog::default(),
            faults,
            links: HashMap::new(),
            accepted: 0,
            tasks: JoinSet::new(),
            reports,
            mail: Some(mail),
        };
        (driver, Caller { calls, stop }, Acceptor(accepted))
    }

    /// Runs until it is told to stop.
    pub(crate) async fn run(mut self) {
        let Some(mut mail) = self.mail.take() else { return };
        let mut batch = Vec::with_capacity(BATCH);
        loop {
            self.follow_clock();
            self.perform();
            let deadline = self.deadline();
            let is_due = deadline.is_some_and(|at| at <= self.now());
            if is_due {
                // There is more to do at once, such as a hundred thousand values that end together: others have their turn.
                tokio::task::yield_now().await;
            }
            let sleep = async {
                match deadline {
                    // Even the shortest sleep takes a millisecond, and whoever asks again and again would always be sooner.
                    Some(_) if is_due => {}
                    Some(at) => sleep_until(self.clock.runtime_instant(at)).await,
                    None => std::future::pending().await,
                }
            };
            tokio::select! {
                _ = mail.reports.recv_many(&mut batch, BATCH) => {
                    batch.drain(..).for_each(|event| self.on_link_event(event));
                }
                Some(accepted) = mail.accepted.recv() => self.accept(accepted),
                Some(call) = mail.calls.recv() => call(&mut self),
                () = sleep => {
                    // What has come but was not looked at yet is nobody's silence.
                    let waiting = mail.reports.len();
                    batch.extend(std::iter::from_fn(|| mail.reports.try_recv().ok()).take(waiting));
                    batch.drain(..).for_each(|event| self.on_link_event(event));
                    self.tick();
                }
                _ = mail.stop.wait_for(|stop| *stop) => break,
            }
            while self.tasks.try_join_next().is_some() {}
        }
        self.end(ExitReason::ShutDown);
        self.close_all().await;
    }

    /// The engine's time.
    pub(crate) fn now(&self) -> Instant {
        self.clock.now()
    }

    /// How far the machine's clock is ahead of those of other nodes, in seconds, as the clocks stood when links to them were
    /// made. None if no node has said what its clock says.
    pub(crate) fn ahead_of_peers(&self) -> Option<f64> {
        let peers_ahead = self.peer_clocks.median()?;
        Some(self.unix_ahead.saturating_sub(peers_ahead) as f64 / 1e6)
    }

    /// Counts since the start.
    pub(crate) fn stats(&self) -> &Stats {
        self.engine.stats()
    }

    /// The machine's clock may be set while the node runs.
    fn follow_clock(&mut self) {
        let (unix, now) = ((self.machine_clock)(), self.now());
        let ahead = unix.as_micros().wrapping_sub(now.as_micros()).cast_signed();
        if ahead.abs_diff(self.unix_ahead) > CLOCK_STEP_MAX_US {
            log::clock_set(self.engine.id(), ahead.saturating_sub(self.unix_ahead));
            self.unix_ahead = ahead;
            self.listener.clock_set(&mut self.engine, unix, now);
        }
    }

    fn deadline(&self) -> Option<Instant> {
        [self.engine.deadline(), self.listener.deadline()].into_iter().flatten().min()
    }

    fn tick(&mut self) {
        let now = self.now();
        if let Some(due) = self.watchdog.on_timeout(self.engine.due()) {
            log::stuck(self.engine.id(), due);
        }
        self.engine.handle(Input::Timeout, now);
        if self.listener.deadline().is_some_and(|at| at <= now) {
            self.listener.tick(&mut self.engine, now);
        }
    }

    fn on_link_event(&mut self, report: LinkEvent) {
        let now = self.now();
        match report {
            LinkEvent::Up { link, codec, ahead } => {
                if let Some((remote, ahead_us)) = ahead {
                    self.peer_clocks.note(remote, ahead_us);
                }
                self.engine.handle(Input::LinkUp { link, codec }, now);
            }
            LinkEvent::Received { link, frame } => {
                let begun = std::time::Instant::now();
                self.engine.handle(Input::Received { link, frame }, now);
                self.listener.record_latency(begun.elapsed());
            }
            LinkEvent::Broke { link, refusal } => self.engine.handle(Input::Invalid { link, refusal }, now),
            LinkEvent::Sent { link, frames } => {
                for _ in 0..frames {
                    self.engine.handle(Input::Sent { link }, now);
                }
            }
            LinkEvent::Closed { link, refusal } => {
                if let Some(line) = self.links.remove(&link) {
                    log::closed_by_peer(self.engine.id(), &line.remote, &refusal);
                    self.engine.handle(Input::LinkClosed { link, refusal }, now);
                }
            }
            LinkEvent::Down { link, failure, reason, is_refused } => {
                // A link that was closed meanwhile is not the engine's any more.
                if let Some(line) = self.links.remove(&link) {
                    log::lost(&self.engine, &line.remote, &reason, is_refused);
                    let down = match failure {
                        Some(failure) => Input::LinkFailed { link, failure, reason },
                        None => Input::LinkDown { link, reason },
                    };
                    self.engine.handle(down, now);
                }
            }
        }
    }

    fn accept(&mut self, Accepted { socket, codec, remote, bond, guest }: Accepted) {
        self.accepted += 1;
        let link = LinkId::Accepted(self.accepted);
        let (orders, inbox) = link::orders();
        self.links.insert(link, LinkHandle { orders, remote: remote.to_string() });
        let span = debug_span!("link", id = %label(link), remote = %remote);
        debug!(parent: &span, "accepted");
        let carried =
            link::run_link(link, codec, socket, inbox, self.reports.clone(), Cuts { wire: None, bond });
        self.tasks.spawn(carried.instrument(span));
        let now = self.now();
        let up = match guest {
            Some(name) => Input::GuestUp { link, codec, name },
            None => Input::LinkUp { link, codec },
        };
        self.engine.handle(up, now);
    }

    fn dial(&mut self, link: LinkId, address: Address) {
        let (orders, mut inbox) = link::orders();
        self.links.insert(link, LinkHandle { orders, remote: address.to_string() });
        let wire = self.faults.as_ref().and_then(|faults| faults.wire(self.engine.id(), address.as_str()));
        let (reports, proofs, clock) = (self.reports.clone(), self.proofs.clone(), self.clock);
        let own = self.engine.members().member(self.engine.id()).and_then(|own| own.address.clone());
        let span = debug_span!("link", id = %label(link), remote = %address);
        let dialled = async move {
            let outcome = tokio::select! {
                outcome = link::dial(&address, own.as_ref(), proofs.as_ref(), wire.as_ref(), &clock) => outcome,
                () = inbox.closed() => return,
            };
            // The driver may be gone; then nobody needs to know.
            match outcome {
                Ok(Dialled { socket, codec, bond, ahead }) => {
                    debug!("connected");
                    if reports.send(LinkEvent::Up { link, codec, ahead }).await.is_ok() {
                        link::run_link(link, codec, socket, inbox, reports, Cuts { wire, bond }).await;
                    }
                }
                Err(Undialled { failure, reason, is_refused }) => {
                    let _ = reports
                        .send(LinkEvent::Down { link, failure, reason: reason.into(), is_refused })
                        .await;
                }
            }
        };
        self.tasks.spawn(dialled.instrument(span));
    }

    /// Does what the engine wants done.
    fn perform(&mut self) {
        while let Some(output) = self.engine.poll() {
            match output {
                Output::Dial { link, address } => self.dial(link, address),
                Output::Send { link, frame } => self.send(link, frame),
                Output::Close { link, refusal } => self.close(link, refusal),
                Output::Event(event) => {
                    log::event(self.engine.id(), &event);
                    self.note_end(&event);
                    let now = self.now();
                    self.listener.on_event(event, &self.engine, now);
                }
            }
        }
        while let Some(notice) = self.engine.poll_notice() {
            log::notice(self.engine.id(), &notice);
            let now = self.now();
            self.listener.on_notice(notice, &self.engine, now);
        }
        self.listener.on_drained(&self.engine);
        (self.after_outputs)(self);
    }

    fn note_end(&self, event: &Event) {
        match event {
            Event::NameTaken { kept: false, address, .. } => {
                self.ending.send_replace(Some(ExitReason::NameTaken { other: address.clone() }));
            }
            // Whoever gave up its name stops as well; the reason is what counts.
            Event::Stopped => self.end(ExitReason::Left),
            _ => {}
        }
    }

    /// Notes how it ended, unless it had already.
    fn end(&self, how: ExitReason) {
        self.ending.send_if_modified(|ending| {
            let is_first = ending.is_none();
            ending.get_or_insert(how);
            is_first
        });
    }

    fn send(&mut self, link: LinkId, frame: Bytes) {
        if let Some(line) = self.links.get(&link)
            && line.orders.frames.try_send(frame).is_err()
        {
            // The task has ended and its report is on the way: the engine will hear of it.
            debug!(remote = %line.remote, "a frame for a link that has just ended");
        }
    }

    fn close(&mut self, link: LinkId, refusal: Refusal) {
        let Some(line) = self.links.remove(&link) else { return };
        log::closed(self.engine.id(), link, &line.remote, &refusal);
        // If the task has ended already, the link is closed.
        let _ = line.orders.close.send(refusal);
    }

    /// Closes what is left, within the time that closing may take.
    async fn close_all(mut self) {
        for (_, line) in self.links.drain() {
            let refusal = Refusal::new(CloseCode::GoingAway, "the node stops");
            let _ = line.orders.close.send(refusal);
        }
        drop(self.reports);
        let ended = timeout(link::CLOSE_TIMEOUT, async { while self.tasks.join_next().await.is_some() {} });
        if ended.await.is_err() {
            debug!("links that did not close in time were dropped");
        }
    }
}

fn label(link: LinkId) -> String {
    match link {
        LinkId::Dialed(number) => format!("dialed-{number}"),
        LinkId::Accepted(number) => format!("accepted-{number}"),
    }
}
