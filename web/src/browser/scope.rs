//! The Web Worker's side of its connection to the main thread: receives and posts opaque byte messages.

use super::Job;
use js_sys::{Array, Uint8Array};
use wasm_bindgen::{JsCast, closure::Closure};
use web_sys::{DedicatedWorkerGlobalScope, MessageEvent};

/// Signals readiness to the main thread, then calls `start` with the job given in the first message.
///
/// # Panics
/// Panics outside a dedicated worker, or if the first message is not a valid job.
pub fn await_job(start: impl FnOnce(Job) + 'static) {
    let mut start = Some(start);
    listen(move |bytes| {
        let job = Job::from_message(&bytes).expect("the first message specifies the worker's job");
        // `start` installs the message listener for the job, which replaces this closure.
        start.take().expect("the start handler runs only once")(job);
    });
    scope().post_message(&wasm_bindgen::JsValue::NULL).expect("null is cloneable");
}

/// Replies to each message with the result of `handle`.
///
/// # Panics
/// Panics outside a dedicated worker.
pub fn serve(mut handle: impl FnMut(Vec<u8>) -> Vec<u8> + 'static) {
    listen(move |bytes| post(&handle(bytes)));
}

/// Passes all further messages to `on_message`.
///
/// # Panics
/// Panics outside a dedicated worker.
pub fn listen(mut on_message: impl FnMut(Vec<u8>) + 'static) {
    let listener = Closure::<dyn FnMut(MessageEvent)>::new(move |event: MessageEvent| {
        if let Ok(bytes) = event.data().dyn_into::<Uint8Array>() {
            on_message(bytes.to_vec());
        }
    });
    scope().set_onmessage(Some(listener.as_ref().unchecked_ref()));
    // Leak the listener, because it must live as long as the worker.
    listener.forget();
}

/// Posts bytes to the main thread.
pub fn post(bytes: &[u8]) {
    let bytes = Uint8Array::from(bytes);
    scope()
        .post_message_with_transfer(&bytes, &Array::of1(&bytes.buffer()))
        .expect("a new buffer is transferable");
}

fn scope() -> DedicatedWorkerGlobalScope {
    js_sys::global().dyn_into().expect("must be called in a dedicated worker")
}
