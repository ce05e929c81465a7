//! Values that the page's WebAssembly modules share. Each module has its own memory, so the values are properties of the window.

use super::listener::Listener;
use super::page::window;
use js_sys::{Reflect, Uint8Array};
use serde::{Serialize, de::DeserializeOwned};
use std::marker::PhantomData;
use wasm_bindgen::{JsCast, JsValue};
use web_sys::{Event, File};

/// A named value. It remains readable, so a module that is loaded later also receives it.
#[derive(Debug)]
pub struct Shared<T> {
    name: &'static str,
    value: PhantomData<T>,
}

impl<T> Shared<T> {
    pub const fn new(name: &'static str) -> Self {
        Self { name, value: PhantomData }
    }

    /// Calls `changed` during each assignment, so the listener can read every value.
    pub fn on_change(&self, mut changed: impl FnMut() + 'static) -> Listener {
        Listener::new(&window(), self.name, move |_| changed())
    }
}

impl<T: Serialize> Shared<T> {
    pub fn set(&self, value: &T) {
        let bytes = postcard::to_vec(value).expect("serialising to memory cannot fail");
        assign(self.name, &Uint8Array::from(&bytes[..]));
    }
}

impl<T: DeserializeOwned> Shared<T> {
    pub fn get(&self) -> Option<T> {
        postcard::from_bytes(&read::<Uint8Array>(self.name)?.to_vec()).ok()
    }
}

impl Shared<File> {
    pub fn set_file(&self, file: &File) {
        assign(self.name, file);
    }

    /// Removes the file, without notifying the listeners.
    pub fn clear(&self) {
        Reflect::set(&window(), &self.name.into(), &JsValue::UNDEFINED).expect("the window is an object");
    }

    pub fn file(&self) -> Option<File> {
        read(self.name)
    }
}

/// Returns the window's property `name` if it has type `T`.
pub(super) fn read<T: JsCast>(name: &str) -> Option<T> {
    Reflect::get(&window(), &name.into()).ok()?.dyn_into().ok()
}

fn assign(name: &str, value: &JsValue) {
    Reflect::set(&window(), &name.into(), value).expect("the window is an object");
    let event = Event::new(name).expect("any name is a valid event type");
    window().dispatch_event(&event).expect("the event is new");
}
