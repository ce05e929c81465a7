//! The worker's end: hear bytes, post bytes. It never looks into a message.

use super::Job;
use js_sys::{Array, Uint8Array};
use wasm_bindgen::{JsCast, closure::Closure};
use web_sys::{DedicatedWorkerGlobalScope, MessageEvent};

/// Waits for the first message, which says what this worker does, and begins with that. Tells the page that from now on
/// it listens.
///
/// # Panics
/// When called anywhere but in a dedicated worker, or when the first message is none of this page's.
pub fn begin(start: impl FnOnce(Job) + 'static) {
    let mut start = Some(start);
    hear(move |bytes| {
        let job = Job::from_message(&bytes).expect("the page says first what its worker does");
        // It listens to what follows by a listener of its own, which takes the place of this one.
        start.take().expect("only the first message comes here")(job);
    });
    scope().post_message(&wasm_bindgen::JsValue::NULL).expect("null can always be cloned");
}

/// Answers every message of the page with what `handle` returns, for as long as the worker lives.
///
/// # Panics
/// When called anywhere but in a dedicated worker.
pub fn serve(mut handle: impl FnMut(Vec<u8>) -> Vec<u8> + 'static) {
    hear(move |bytes| post(&handle(bytes)));
}

/// Hands every message of the page from now on to `heard`.
///
/// # Panics
/// When called anywhere but in a dedicated worker.
pub fn hear(mut heard: impl FnMut(Vec<u8>) + 'static) {
    let listener = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
        if let Ok(bytes) = event.data().dyn_into::<Uint8Array>() {
            heard(bytes.to_vec());
        }
    });
    scope().set_onmessage(Some(listener.as_ref().unchecked_ref()));
    // It may be called until the worker ends, and nobody here outlives that.
    listener.forget();
}

/// Posts bytes to the page.
pub fn post(bytes: &[u8]) {
    let bytes = Uint8Array::from(bytes);
    scope()
        .post_message_with_transfer(&bytes, &Array::of1(&bytes.buffer()))
        .expect("a fresh buffer can always be transferred");
}

fn scope() -> DedicatedWorkerGlobalScope {
    js_sys::global().dyn_into().expect("only a dedicated worker calls this")
}
