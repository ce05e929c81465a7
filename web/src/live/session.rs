//! A session with the observed node. It connects the connection state machine to the socket, and applies the
//! node's messages to the model. It contains no connection policy and renders nothing.

use super::dial::address::NodeAddress;
use super::dial::connection::{Connection, Happened, Todo};
use super::dial::pass;
use super::dial::read;
use super::dial::trouble::Finding;
use super::model::around::Wants;
use super::model::history::History;
use super::model::message::{Looked, Message};
use super::model::state::{Flash, View};
use crate::browser::{
    socket::{Seen, Socket, SocketEvent, look_at},
    time::{date_ms, now_ms, random_u32},
};
use rumormill_api::OBSERVE_SUBPROTOCOL;
use rumormill_api::exact::{Command, Reply, Request, ServerMessage, TimedRequest};
use rumormill_core::NodeId;
use serde_json::{Map, Value};
use std::{cell::RefCell, collections::VecDeque, rc::Rc};
use yew::{Callback, platform::spawn_local};

/// Deadline for a write to reach the node, in microseconds. A later write is rejected, because the dashboard
/// may have failed over by then and the user may have written a newer value.
const WRITE_WITHIN_US: u64 = 5_000_000;

/// Longest normal interval between two ticks, in milliseconds. Any excess counts as time for which the tab
/// was suspended. A background tab ticks once per second, and later only once per minute.
const SEEN_MOST_MS: u64 = 1_000;

/// Maximum number of messages queued for animation. More would obscure the diagram.
const FLASHES_MAX: usize = 600;

/// An event from a socket or an HTTP probe, which must be passed to [`Session::hear`].
#[derive(Debug)]
pub enum Word {
    Socket(SocketEvent),
    /// The result of probing the address over HTTP.
    Found(Finding),
}

/// A shared handle to the data that the components display.
#[derive(Debug, Clone, Default)]
pub(super) struct Model {
    /// The known state of the cluster.
    pub view: Rc<RefCell<View>>,
    /// The messages that are waiting to be animated, each with its time in milliseconds on the
    /// browser's clock.
    pub flashes: Rc<RefCell<VecDeque<(f64, Flash)>>>,
    /// For a model of the past, its time in milliseconds on the browser's clock and in microseconds on the
    /// observed node's clock.
    then: Option<(u64, u64)>,
}

impl Model {
    /// Creates a model of a past moment, which is `now_ms` on the browser's clock and `at_us` on the observed
    /// node's clock.
    pub(super) fn of(view: View, now_ms: u64, at_us: u64) -> Self {
        Self { view: Rc::new(RefCell::new(view)), then: Some((now_ms, at_us)), ..Self::default() }
    }

    /// Returns the model's time on the browser's clock, which is the current time unless the model is of
    /// the past.
    pub(super) fn now_ms(&self) -> u64 {
        self.then.map_or_else(clock_ms, |(now_ms, _)| now_ms)
    }

    /// Returns the model's time on the observed node's clock, if the model is of the past.
    pub(super) fn past_us(&self) -> Option<u64> {
        self.then.map(|(_, at_us)| at_us)
    }
}

/// Compares models by identity. Components detect changes to the contents through the view's
/// revision counters.
impl PartialEq for Model {
    fn eq(&self, other: &Self) -> bool {
        Rc::ptr_eq(&self.view, &other.view)
    }
}

/// The connection to the observed node, and the data received through it.
#[derive(Debug, Default)]
pub(super) struct Session {
    connection: Connection,
    model: Model,
    history: History,
    socket: Option<Socket>,
    /// Sequence number of the current socket or probe, used to discard late events from earlier ones.
    turn: u64,
    on_word: Callback<(u64, Word)>,
    /// Time of the last tick in milliseconds, on the browser's monotonic clock and on the wall clock.
    ticked_ms: Option<[u64; 2]>,
    /// The name of the cluster at the current address. `cluster_before` is the name of a different cluster
    /// that responded there earlier.
    cluster: Option<String>,
    cluster_before: Option<String>,
}

impl Session {
    /// Creates a disconnected session. Socket and probe events go to `on_word`, which must pass them
    /// to [`Session::hear`].
    pub(super) fn new(on_word: Callback<(u64, Word)>) -> Self {
        Self { on_word, ..Self::default() }
    }

    pub(super) fn connection(&self) -> &Connection {
        &self.connection
    }

    pub(super) fn model(&self) -> &Model {
        &self.model
    }

    /// Returns the history of the last few minutes.
    pub(super) fn history(&self) -> &History {
        &self.history
    }

    /// Adds a snapshot of the current view to the history. Does nothing before the node has sent any data.
    pub(super) fn keep_moment(&mut self) {
        let view = self.model.view.borrow();
        if view.status.is_some() {
            self.history.keep(&view);
        }
    }

    /// Connects to the node at `address`, replacing any current connection.
    pub(super) fn connect(&mut self, address: NodeAddress) {
        (self.cluster, self.cluster_before) = (None, None);
        self.handle(Happened::Wanted(address));
    }

    /// Returns the name of the cluster that previously responded at the current address, if a different one
    /// responds now.
    pub(super) fn cluster_before(&self) -> Option<&str> {
        self.cluster_before.as_deref()
    }

    /// Dismisses the notice that a different cluster responds at the address.
    pub(super) fn accept_cluster(&mut self) {
        self.cluster_before = None;
    }

    /// Retries the connection immediately.
    pub(super) fn now(&mut self) {
        self.handle(Happened::Now);
    }

    /// Disconnects, keeping the data received so far.
    pub(super) fn end(&mut self) {
        self.handle(Happened::Ended);
    }

    /// Advances the connection's timers. Returns the time for which the tab was suspended since the last
    /// tick, in milliseconds.
    pub(super) fn tick(&mut self) -> u64 {
        // Check the wall clock too, because on most systems the monotonic clock stops while the
        // machine sleeps.
        let now_ms = [clock_ms(), date_ms() as u64];
        let before_ms = self.ticked_ms.replace(now_ms).unwrap_or(now_ms);
        let passed_ms =
            now_ms.iter().zip(before_ms).map(|(now_ms, before_ms)| now_ms.saturating_sub(before_ms));
        let missed_ms = passed_ms.max().unwrap_or_default().saturating_sub(SEEN_MOST_MS);
        if missed_ms > 0 {
            if let Some(past) = &mut self.model.view.borrow_mut().around.past {
                past.on_missed(missed_ms);
            }
            self.handle(Happened::Missed(missed_ms));
        }
        self.handle(Happened::Tick);
        missed_ms
    }

    /// Sends a write to the observed node. Returns `false` if there is no connection.
    pub(super) fn ask(&mut self, ask: Command, ttl_ms: Option<u64>) -> bool {
        let Some(socket) = self.socket.as_ref().filter(|_| self.connection.is_live()) else { return false };
        let mut view = self.model.view.borrow_mut();
        let now_ms = clock_ms();
        let request = view.requests.ask(ask, now_ms);
        view.revisions.requests += 1;
        let clock_us = view.node_clock_us(now_ms);
        if let Some(own) = view.node().cloned() {
            view.around.prepare(&request, &own, clock_us, now_ms);
        }
        let takes_deadline = view.status.as_ref().is_some_and(|status| status.version != "0.1.0");
        if !send(socket, request, ttl_ms, takes_deadline.then_some(clock_us + WRITE_WITHIN_US)) {
            view.requests.interrupt();
        } else if let Some(status) = view.status.clone() {
            // Query the node's write count immediately, because the node may fail right after it acknowledges
            // the write.
            send(socket, view.around.ask_made(&status, now_ms), None, None);
        }
        true
    }

    /// Sends the queries that are due for the displayed data, through the observed node.
    pub(super) fn look_around(&mut self, wants: Wants) {
        self.question(|view, now_ms| {
            let mut around = std::mem::take(&mut view.around);
            let mut due = around.due(view, wants, now_ms);
            due.extend(around.due_remembered(view, wants, now_ms));
            view.around = around;
            due
        });
    }

    /// Sets or clears the tracked key, whose versions are queried from the members.
    pub(super) fn seek(&mut self, key: Option<&str>) {
        let mut view = self.model.view.borrow_mut();
        if view.around.seek(key) {
            view.revisions.around += 1;
            view.revisions.members += 1;
        }
    }

    /// Queries the observed node's configuration.
    pub(super) fn ask_config(&mut self) {
        self.question(|view, now_ms| {
            let own = view.node().cloned();
            own.map(|own| view.around.ask_config(&own, now_ms)).into_iter().collect()
        });
    }

    /// Requests the full trace of each of `members`, for a recording.
    pub(super) fn ask_past(&mut self, members: &[NodeId]) {
        self.question(|view, now_ms| {
            let own = view.node().cloned();
            own.map(|own| view.around.ask_past(members, &own, now_ms)).unwrap_or_default()
        });
    }

    /// Opens a gossip message and queries the node at its other end, or closes the message if it is `None`.
    pub(super) fn look_at(&mut self, message: Option<Message>) {
        if !self.connection.is_live() {
            // Without a connection the other end cannot be queried, so show only the known record.
            let mut view = self.model.view.borrow_mut();
            let told = Some(Err("there is no connection to ask through".to_owned()));
            view.around.message = message.map(|message| Looked { message, told });
            view.revisions.around += 1;
            return;
        }
        self.question(|view, now_ms| {
            view.revisions.around += 1;
            let own = view.node().cloned();
            own.and_then(|own| view.around.look_at(message, &own, now_ms)).into_iter().collect()
        });
    }

    /// Returns the recording, or the reason why it could not be created, once the members' traces have
    /// been collected.
    pub(super) fn take_past(&mut self) -> Option<Result<String, String>> {
        let mut view = self.model.view.borrow_mut();
        let past = view.around.past.take_if(|past| past.is_done(clock_ms()))?;
        let through = view.status.as_ref().zip(view.node());
        let lost = || "the node that was asked is not observed any more".to_owned();
        Some(through.ok_or_else(lost).and_then(|(status, through)| past.recording(&status.cluster, through)))
    }

    /// Sends configuration `changes` to each of `members`.
    pub(super) fn tune(&mut self, members: Vec<NodeId>, changes: &Map<String, Value>) {
        self.question(|view, now_ms| view.around.tune(members, changes, now_ms));
    }

    fn question(&mut self, questions: impl FnOnce(&mut View, u64) -> Vec<Request>) {
        let Some(socket) = self.socket.as_ref().filter(|_| self.connection.is_live()) else { return };
        let mut view = self.model.view.borrow_mut();
        for request in questions(&mut view, clock_ms()) {
            view.revisions.around += u64::from(matches!(request.command, Command::Configure { .. }));
            // A send fails only if the connection is lost, which the socket reports separately.
            send(socket, request, None, None);
        }
    }

    /// Records a write that goes to this tab's member instead of the observed node. Returns its request ID.
    pub(super) fn note(&mut self, ask: Command) -> u64 {
        let mut view = self.model.view.borrow_mut();
        view.revisions.requests += 1;
        view.requests.ask(ask, clock_ms()).id
    }

    /// Records the outcome of a write that went to this tab's member.
    pub(super) fn noted(&mut self, id: u64, outcome: Reply) {
        let mut view = self.model.view.borrow_mut();
        view.revisions.requests += 1;
        view.requests.answer(id, outcome, clock_ms());
    }

    /// Processes an event from the current socket or probe. Events from earlier ones are discarded.
    pub(super) fn hear(&mut self, turn: u64, word: Word) {
        if turn != self.turn {
            return;
        }
        match word {
            Word::Found(finding) => self.handle(Happened::Found(finding)),
            Word::Socket(SocketEvent::Opened) => self.handle(Happened::Opened),
            Word::Socket(SocketEvent::Closed { code, reason }) => {
                self.handle(Happened::Closed { code, reason })
            }
            Word::Socket(SocketEvent::Binary(_)) => {
                self.handle(Happened::Garbled("a binary frame".to_owned()))
            }
            Word::Socket(SocketEvent::Text(text)) => match serde_json::from_str::<ServerMessage>(&text) {
                Ok(notice) => self.on_notice(notice),
                Err(error) => self.handle(Happened::Garbled(error.to_string())),
            },
        }
    }

    fn on_notice(&mut self, notice: ServerMessage) {
        self.handle(Happened::Heard);
        if let ServerMessage::Token { token, at } = notice {
            return self.keep_pass(token, at);
        }
        if let ServerMessage::Snapshot { status, badge, .. } = &notice {
            pass::keep_badge(badge.clone());
            let before = self.cluster.replace(status.cluster.clone());
            self.cluster_before =
                before.filter(|before| *before != status.cluster).or(self.cluster_before.take());
        }
        let news = self.model.view.borrow_mut().apply(notice, clock_ms());
        self.history.note(&self.model.view.borrow());
        let mut flashes = self.model.flashes.borrow_mut();
        for flash in news.flashes {
            if flashes.len() == FLASHES_MAX {
                flashes.pop_front();
            }
            flashes.push_back((now_ms() - flash.before_us as f64 / 1_000.0, flash));
        }
        drop(flashes);
        if let Some(reason) = news.goodbye {
            self.handle(Happened::Goodbye(reason));
        }
    }

    fn keep_pass(&self, pass: String, at: Option<NodeId>) {
        let Some(id) = at else { return pass::keep(pass) };
        let view = self.model.view.borrow();
        let address = view.members.get(&id).and_then(|member| member.view.address.as_ref());
        if let Some(address) = address.and_then(|address| read(address).ok()) {
            pass::keep_for(&address.observe_url(), &pass);
        }
    }

    fn handle(&mut self, happened: Happened) {
        self.note_choice(&happened, clock_ms());
        let luck = u64::from(random_u32() % 100);
        match self.connection.handle(happened, luck, clock_ms()) {
            None => {}
            Some(Todo::HangUp) => self.hang_up(),
            Some(Todo::Dial(address)) => self.dial(&address),
            Some(Todo::Probe(address)) => self.probe(&address),
        }
    }

    /// Marks a deliberate disconnect in the event feed if the node was still responsive, so that it is not
    /// listed as a lost connection.
    fn note_choice(&self, happened: &Happened, now_ms: u64) {
        let speaks = self.connection.is_live() && self.connection.late_ms(now_ms).is_none();
        if speaks && matches!(happened, Happened::Wanted(_) | Happened::Ended) {
            self.model.view.borrow_mut().feed.close();
        }
    }

    fn hang_up(&mut self) {
        self.turn += 1;
        self.socket = None;
        self.model.view.borrow_mut().interrupt();
        self.history.note(&self.model.view.borrow());
    }

    fn dial(&mut self, address: &NodeAddress) {
        self.hang_up();
        let (turn, on_word) = (self.turn, self.on_word.clone());
        let heard = move |event| on_word.emit((turn, Word::Socket(event)));
        let url = address.observe_url();
        match Socket::open(&url, OBSERVE_SUBPROTOCOL, pass::for_socket(&url).as_slice(), heard) {
            Ok(socket) => self.socket = Some(socket),
            Err(words) => self.handle(Happened::Forbidden(words)),
        }
    }

    fn probe(&mut self, address: &NodeAddress) {
        self.turn += 1;
        self.socket = None;
        let (turn, on_word, url) = (self.turn, self.on_word.clone(), address.status_url());
        spawn_local(async move {
            let finding = match look_at(&url).await {
                Seen::Nothing => Finding::Nothing,
                Seen::Hidden => Finding::Stranger(None),
                Seen::Answer { status, body } => Finding::from_answer(status, &body),
            };
            on_word.emit((turn, Word::Found(finding)));
        });
    }
}

fn send(
    socket: &Socket,
    Request { id, command }: Request,
    ttl_ms: Option<u64>,
    deadline_us: Option<u64>,
) -> bool {
    let request = TimedRequest { id, command, ttl_ms, deadline_us };
    socket.send(&serde_json::to_string(&request).expect("serialising a request should not fail"))
}

/// Returns the time on the browser's monotonic clock, in whole milliseconds.
pub(super) fn clock_ms() -> u64 {
    now_ms() as u64
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::live::dial::address::PageOrigin;
    use crate::live::fixtures::{own, snapshot, status};
    use crate::live::model::feed::What;

    #[test]
    fn feed_distinguishes_deliberate_disconnects_from_lost_connections() {
        let wanted =
            || Happened::Wanted(NodeAddress::parse("h:1", PageOrigin::Plain).expect("a valid address"));
        let check = |happened, now_ms, expected| {
            let mut session = Session::new(Callback::noop());
            for before in [wanted(), Happened::Opened, Happened::Heard] {
                session.connection.handle(before, 0, 0);
            }
            let view = Rc::clone(&session.model.view);
            view.borrow_mut().apply(snapshot(0, status("a", 1), vec![own("a")]), 0);
            view.borrow_mut().feed.add(Vec::new(), 1);
            session.note_choice(&happened, now_ms);
            session.hang_up();
            let listed: Vec<_> = view.borrow().feed.lines().skip(1).map(|line| line.what.clone()).collect();
            assert_eq!(listed, [expected], "{happened:?} at {now_ms}");
        };
        check(wanted(), 100, What::Closed);
        check(Happened::Ended, 100, What::Closed);
        check(wanted(), 5_000, What::Gap);
        check(Happened::Closed { code: 1006, reason: String::new() }, 100, What::Gap);
    }

    #[test]
    fn no_snapshot_is_kept_before_the_first_message() {
        let mut session = Session::new(Callback::noop());
        session.keep_moment();
        assert!(session.history().at(u64::MAX).is_none());
    }
}
