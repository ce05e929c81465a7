//! The entry point of the Web Worker that runs the demo in real time. `web/src/live/simulated.rs` is the page's side.

use js_sys::{Date, Uint8Array};
use rumormill_core::{Duration, Instant};
use rumormill_demo::Server;
use std::{cell::RefCell, mem, rc::Rc};
use wasm_bindgen::{JsCast, JsValue, closure::Closure};
use web_sys::{DedicatedWorkerGlobalScope, MessageEvent};

/// The interval at which the cluster advances, in milliseconds. A native node updates its observers as often.
const TICK_MS: i32 = 100;

fn main() {
    let server = Rc::new(RefCell::new(Server::new(Instant::from_micros(Date::now() as u64 * 1_000))));
    start_timer(Rc::clone(&server));
    listen(server);
    // The page queues its messages until it receives one that is not binary.
    scope().post_message(&JsValue::NULL).expect("null is cloneable");
}

fn start_timer(server: Rc<RefCell<Server>>) {
    let clock = scope().performance().expect("a worker has a clock");
    let mut ticked_ms = clock.now() as u64;
    let tick = Closure::<dyn FnMut()>::new(move || {
        let passed_ms = (clock.now() as u64).saturating_sub(ticked_ms);
        ticked_ms += passed_ms;
        let mut server = server.borrow_mut();
        server.advance(Duration::from_millis(passed_ms));
        post_events(&mut server);
    });
    scope()
        .set_interval_with_callback_and_timeout_and_arguments_0(tick.into_js_value().unchecked_ref(), TICK_MS)
        .expect("a worker can set a timer");
}

fn listen(server: Rc<RefCell<Server>>) {
    let mut is_first = true;
    let listener = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
        // The first message selects the worker's job, and this module has only one.
        if mem::take(&mut is_first) {
            return;
        }
        let bytes = Uint8Array::new(&event.data()).to_vec();
        let (id, message) = postcard::from_bytes(&bytes).expect("the page is of the same build");
        let mut server = server.borrow_mut();
        server.handle(id, message);
        post_events(&mut server);
    });
    scope().set_onmessage(Some(listener.into_js_value().unchecked_ref()));
}

fn post_events(server: &mut Server) {
    let events = server.take_events();
    if !events.is_empty() {
        let bytes = postcard::to_vec(&events).expect("events are serialisable");
        scope().post_message(&Uint8Array::from(&bytes[..])).expect("bytes are cloneable");
    }
}

fn scope() -> DedicatedWorkerGlobalScope {
    js_sys::global().unchecked_into()
}
