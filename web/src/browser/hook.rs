//! Exposes `window.rumormill.traceHash(name)` to tests that check that the simulator behaves identically in
//! WebAssembly and in native builds. The function runs the named scenario in a Web Worker, and resolves to
//! the hash of its trace as 16 hexadecimal digits. The dashboard itself does not use it.

use super::page::window;
use js_sys::{Function, Object, Promise, Reflect};
use rumormill_core::ordered::Map;
use std::{cell::RefCell, rc::Rc};
use wasm_bindgen::{JsCast, JsValue, closure::Closure};

/// The name of the property on `window` that contains the `traceHash` function.
const OBJECT: &str = "rumormill";

/// A guard that keeps `window.rumormill.traceHash` installed until it is dropped.
#[derive(Debug)]
pub struct Hook {
    pending: Rc<RefCell<Pending>>,
    _closure: Closure<dyn FnMut(JsValue) -> Promise>,
}

#[derive(Debug, Default)]
struct Pending {
    last: u32,
    promises: Map<u32, (Function, Function)>,
}

impl Hook {
    /// Installs `window.rumormill.traceHash`. Each call from JavaScript invokes `on_request` with a request ID and
    /// the scenario name.
    pub fn new(on_request: impl Fn(u32, String) + 'static) -> Self {
        let pending = Rc::new(RefCell::new(Pending::default()));
        let pending_then = Rc::clone(&pending);
        let closure = Closure::<dyn FnMut(JsValue) -> Promise>::new(move |name: JsValue| {
            let mut id = 0;
            let promise = Promise::new(&mut |resolve, reject| {
                let mut pending = pending_then.borrow_mut();
                pending.last += 1;
                id = pending.last;
                pending.promises.insert(id, (resolve, reject));
            });
            on_request(id, name.as_string().unwrap_or_default());
            promise
        });
        let object = Object::new();
        // `Reflect::set` fails only for a frozen JavaScript object.
        let _ = Reflect::set(&object, &"traceHash".into(), closure.as_ref().unchecked_ref());
        let _ = Reflect::set(&window(), &OBJECT.into(), &object);
        Self { pending, _closure: closure }
    }

    /// Resolves or rejects the promise that was returned by the `traceHash` call with the request ID `id`.
    pub fn resolve(&self, id: u32, hash: Result<u64, String>) {
        let Some((resolve, reject)) = self.pending.borrow_mut().promises.remove(&id) else { return };
        let _ = match hash {
            Ok(hash) => resolve.call1(&JsValue::NULL, &format!("{hash:016x}").into()),
            Err(why) => reject.call1(&JsValue::NULL, &why.into()),
        };
    }
}

impl Drop for Hook {
    fn drop(&mut self) {
        let _ = Reflect::delete_property(window().as_ref(), &OBJECT.into());
    }
}
