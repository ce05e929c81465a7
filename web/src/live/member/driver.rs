//! The Web Worker driver for this tab's member. It provides `Machine` with sockets, a timer and a clock, and
//! makes no gossip decisions.

use super::{
    clock::Clock,
    machine::{Action, Machine, MachineInput},
};
use crate::browser::{
    scope,
    socket::{Socket, SocketEvent},
    time::{Timeout, date_ms},
};
use rumormill_core::{Codec, LinkId, ordered::Map};
use std::{cell::RefCell, rc::Rc};

/// A socket with more than this many buffered bytes (a few messages) is full, and is given no further frames
/// until it drains.
const WAITING_MOST: u32 = 65_536;

/// Interval at which a full socket is polled, in milliseconds.
const LOOK_AGAIN_MS: u32 = 50;

/// Maximum duration of the timer, in milliseconds. Waking before the deadline is harmless.
const SLEEP_MOST_MS: u64 = 60_000;

struct Driver {
    machine: Machine,
    clock: Clock,
    sockets: Map<LinkId, Socket>,
    /// The link of each frame that was passed to a socket but has not been reported to the engine as sent.
    unsent: Vec<LinkId>,
    timer: Option<Timeout>,
}

type Shared = Rc<RefCell<Driver>>;

/// Runs this tab's member for the lifetime of the worker.
///
/// # Panics
/// Panics if called outside a dedicated worker.
pub fn run() {
    let driver = Driver {
        machine: Machine::default(),
        clock: Clock::default(),
        sockets: Map::new(),
        unsent: Vec::new(),
        timer: None,
    };
    let driver = Rc::new(RefCell::new(driver));
    scope::listen(move |bytes| handle_input(&driver, MachineInput::Message(bytes)));
}

fn handle_input(shared: &Shared, input: MachineInput) {
    let driver = &mut *shared.borrow_mut();
    let now = driver.clock.at(date_ms());
    if let MachineInput::Closed { link, .. } = &input {
        driver.sockets.remove(link);
    }
    driver.machine.handle(input, now);
    loop {
        while let Some(action) = driver.machine.poll() {
            driver.perform(shared, action);
        }
        let written = driver.take_flushed_links();
        if written.is_empty() {
            break;
        }
        for link in written {
            driver.machine.handle(MachineInput::Sent(link), now);
        }
    }
    let sleep_ms =
        driver.machine.deadline().map(|at| (at.since(now).as_micros().div_ceil(1_000)).min(SLEEP_MOST_MS));
    let look_ms = (!driver.unsent.is_empty()).then_some(LOOK_AGAIN_MS.into());
    driver.timer = sleep_ms.into_iter().chain(look_ms).min().map(|ms| {
        let shared = Rc::clone(shared);
        Timeout::new(ms as u32, move || handle_input(&shared, MachineInput::Timeout))
    });
}

impl Driver {
    fn perform(&mut self, shared: &Shared, action: Action) {
        match action {
            Action::Report(bytes) => scope::post(&bytes),
            Action::Dial(link, url, shown) => self.dial(shared, link, &url, &shown),
            Action::Send(link, frame) => {
                if let Some(socket) = self.sockets.get(&link)
                    && socket.send_bytes(&frame)
                {
                    self.unsent.push(link);
                }
            }
            Action::Close(link, refusal) => {
                if let Some(socket) = self.sockets.remove(&link) {
                    socket.close(refusal.code.number(), &refusal.reason);
                }
            }
        }
    }

    fn dial(&mut self, shared: &Shared, link: LinkId, url: &str, shown: &[String]) {
        let then = Rc::clone(shared);
        let on_event = move |event| {
            let input = match event {
                SocketEvent::Opened => MachineInput::Opened(link),
                SocketEvent::Binary(frame) => MachineInput::Frame(link, frame),
                SocketEvent::Text(_) => MachineInput::TextFrame(link),
                SocketEvent::Closed { code, reason } => MachineInput::Closed { link, code, reason },
            };
            handle_input(&then, input);
        };
        match Socket::open(url, Codec::Postcard.subprotocol(), shown, on_event) {
            Ok(socket) => {
                self.sockets.insert(link, socket);
            }
            Err(reason) => {
                let now = self.clock.at(date_ms());
                self.machine.handle(MachineInput::Closed { link, code: 3_000, reason }, now);
            }
        }
    }

    /// Removes and returns the links in `unsent` whose frames count as sent, because the socket is no longer
    /// full or has closed.
    fn take_flushed_links(&mut self) -> Vec<LinkId> {
        let sockets = &self.sockets;
        let is_full =
            |link: &LinkId| sockets.get(link).is_some_and(|socket| socket.waiting_bytes() > WAITING_MOST);
        let (unsent, written) = std::mem::take(&mut self.unsent).into_iter().partition(is_full);
        self.unsent = unsent;
        written
    }
}
