//! The main thread's side of a Web Worker: spawns it and exchanges opaque byte messages with it.

use super::modules::{Module, Outcome};
use super::page;
use js_sys::{Array, Uint8Array};
use std::{cell::RefCell, rc::Rc};
use wasm_bindgen::{JsCast, closure::Closure};
use web_sys::{ErrorEvent, Event, MessageEvent, Worker, WorkerOptions, WorkerType};

/// The kind of work that a Web Worker does. The first message sent to the worker selects it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Job {
    /// The worker runs cluster simulations.
    Simulate,
    /// The worker plays a recorded trace file.
    Replay,
    /// The worker joins a live cluster as a browser client.
    Join,
    /// The worker runs the nodes of the shop demo.
    Demo,
}

impl Job {
    const ALL: [Self; 4] = [Self::Simulate, Self::Replay, Self::Join, Self::Demo];

    /// Returns the module that contains the worker.
    fn module(self) -> Module {
        match self {
            Self::Simulate => Module::Lab,
            Self::Join | Self::Replay => Module::Jobs,
            Self::Demo => Module::Demo,
        }
    }

    /// Encodes this kind of job as the first message to send to a new worker.
    fn message(self) -> [u8; 1] {
        [self as u8]
    }

    /// Decodes the job from the first message that a worker receives, or returns `None` if the message is
    /// invalid.
    pub(super) fn from_message(message: &[u8]) -> Option<Self> {
        Self::ALL.into_iter().find(|job| job.message() == message)
    }
}

/// The browser's error message after it failed to start a worker.
#[derive(Debug)]
pub struct SpawnError(pub String);

/// A running Web Worker. Dropping it terminates the worker and removes its listeners.
#[derive(Debug)]
pub struct Background {
    worker: Worker,
    outbox: Rc<RefCell<Outbox>>,
    _on_message: Closure<dyn FnMut(MessageEvent)>,
    _on_error: Closure<dyn FnMut(Event)>,
}

/// Queues messages until the worker reports that it is ready. A module worker drops messages that arrive
/// before its WebAssembly has loaded and installed a listener.
#[derive(Debug)]
enum Outbox {
    Waiting(Vec<Uint8Array>),
    Open,
}

impl Background {
    /// Spawns a worker. Its messages go to `on_bytes`; uncaught errors and script load failures go to
    /// `on_error`.
    ///
    /// # Errors
    /// Fails if the browser rejects the worker, for example because of a content security policy.
    pub fn spawn(
        job: Job,
        mut on_bytes: impl FnMut(Vec<u8>) + 'static,
        mut on_error: impl FnMut(String) + 'static,
    ) -> Result<Self, SpawnError> {
        let options = WorkerOptions::new();
        options.set_type(WorkerType::Module);
        let refused = |error| SpawnError(format!("{error:?}"));
        let module = job.module();
        let script = page::link(&format!("{}-module", module.as_str()))
            .ok_or_else(|| SpawnError("the worker script is missing from the page".to_owned()))?;
        let worker = Worker::new_with_options(&script, &options).map_err(refused)?;
        let outbox = Rc::new(RefCell::new(Outbox::Waiting(vec![Uint8Array::from(&job.message()[..])])));
        let on_message = {
            let worker = worker.clone();
            let outbox = Rc::clone(&outbox);
            Closure::new(move |event: MessageEvent| match event.data().dyn_into::<Uint8Array>() {
                Ok(bytes) => on_bytes(bytes.to_vec()),
                // The worker signals that it is ready by posting a message that is not binary.
                Err(_) => {
                    if let Outbox::Waiting(waiting) = outbox.replace(Outbox::Open) {
                        waiting.iter().for_each(|bytes| transfer(&worker, bytes));
                        module.report(Outcome::Started);
                    }
                }
            })
        };
        let outbox_on_error = Rc::clone(&outbox);
        // If the worker's script fails to load, the browser fires an error event that has no message text.
        let on_error = Closure::new(move |event: Event| {
            if matches!(*outbox_on_error.borrow(), Outbox::Waiting(_)) {
                module.report(Outcome::Missing);
            }
            let message = event.dyn_ref::<ErrorEvent>().map(ErrorEvent::message);
            on_error(message.unwrap_or_else(|| format!("failed to load {script}")));
        });
        worker.set_onmessage(Some(on_message.as_ref().unchecked_ref()));
        worker.set_onerror(Some(on_error.as_ref().unchecked_ref()));
        Ok(Self { worker, outbox, _on_message: on_message, _on_error: on_error })
    }

    /// Sends bytes to the worker. They are copied once out of WebAssembly memory, and the copy is
    /// transferred.
    pub fn send(&self, bytes: &[u8]) {
        let bytes = Uint8Array::from(bytes);
        match &mut *self.outbox.borrow_mut() {
            Outbox::Waiting(waiting) => waiting.push(bytes),
            Outbox::Open => transfer(&self.worker, &bytes),
        }
    }
}

impl Drop for Background {
    fn drop(&mut self) {
        self.worker.set_onmessage(None);
        self.worker.set_onerror(None);
        self.worker.terminate();
    }
}

fn transfer(worker: &Worker, bytes: &Uint8Array) {
    worker
        .post_message_with_transfer(bytes, &Array::of1(&bytes.buffer()))
        .expect("a new buffer is transferable");
}
