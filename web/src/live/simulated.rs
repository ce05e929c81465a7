//! Carries Live's sockets and requests to the simulated nodes of the demo. Their worker starts with the first message, and
//! runs until the page is closed.

use super::model::link::Link;
use crate::browser::{Background, Job, time::call_after};
use rumormill_api::demo::{FIRST_HOST, PageMessage, ServerEvent};
use rumormill_core::ordered::Map;
use std::cell::RefCell;
use yew::Callback;

thread_local! {
    static CLIENT: RefCell<Client> = RefCell::default();
}

#[derive(Default)]
struct Client {
    worker: Option<Background>,
    /// The receivers of the open sockets and the pending requests, by ID.
    receivers: Map<u64, Receiver>,
    last_id: u64,
}

#[derive(Clone)]
struct Receiver {
    on_event: Callback<ServerEvent>,
    is_socket: bool,
}

/// Returns the URL fragment that opens the demo.
pub fn demo_address() -> String {
    Link { node: Some(FIRST_HOST.to_owned()), ..Link::default() }.href()
}

/// The socket of an observer. Dropping it closes it and stops its events.
#[derive(Debug)]
pub(super) struct SimulatedSocket(u64);

impl SimulatedSocket {
    pub(super) fn open(host: &str, on_event: Callback<ServerEvent>) -> Self {
        let id = register(Receiver { on_event, is_socket: true });
        send(id, PageMessage::Open { host: host.to_owned() });
        Self(id)
    }

    pub(super) fn send(&self, text: &str) {
        send(self.0, PageMessage::Text(text.to_owned()));
    }
}

impl Drop for SimulatedSocket {
    fn drop(&mut self) {
        if unregister(self.0) {
            send(self.0, PageMessage::Close);
        }
    }
}

/// Sends a request, and calls `done` with the response body or an error message.
pub(super) fn request(message: PageMessage, done: Callback<Result<String, String>>) {
    let on_event = done.reform(|event| match event {
        ServerEvent::Text(body) => Ok(body),
        ServerEvent::Failed(reason) => Err(reason),
        ServerEvent::Opened => unreachable!("only a socket opens"),
    });
    send(register(Receiver { on_event, is_socket: false }), message);
}

fn register(receiver: Receiver) -> u64 {
    CLIENT.with_borrow_mut(|client| {
        client.last_id += 1;
        client.receivers.insert(client.last_id, receiver);
        client.last_id
    })
}

fn unregister(id: u64) -> bool {
    CLIENT.with_borrow_mut(|client| client.receivers.remove(&id)).is_some()
}

fn send(id: u64, message: PageMessage) {
    CLIENT.with_borrow_mut(|client| {
        if client.worker.is_none() {
            match Background::spawn(Job::Demo, on_events, on_worker_failed) {
                Ok(worker) => client.worker = Some(worker),
                Err(error) => call_after(0, || on_worker_failed(error.0)),
            }
        }
        if let Some(worker) = &client.worker {
            worker.send(&postcard::to_vec(&(id, message)).expect("a message is serialisable"));
        }
    });
}

fn on_events(bytes: Vec<u8>) {
    let events: Vec<(u64, ServerEvent)> =
        postcard::from_bytes(&bytes).expect("the worker is of the same build");
    for (id, event) in events {
        // The receiver may send a message, so the client must not stay borrowed.
        let Some(receiver) = CLIENT.with_borrow(|client| client.receivers.get(&id).cloned()) else {
            continue;
        };
        if !receiver.is_socket {
            unregister(id);
        }
        receiver.on_event.emit(event);
    }
}

/// Fails all sockets and requests. The next message starts a new cluster.
fn on_worker_failed(reason: String) {
    let receivers = CLIENT.with_borrow_mut(|client| {
        client.worker = None;
        std::mem::take(&mut client.receivers)
    });
    for receiver in receivers.values() {
        receiver.on_event.emit(ServerEvent::Failed(format!("the simulation failed ({reason})")));
    }
}
