//! Loads and caches the WebAssembly modules that the shell fetches on demand, through the functions in `index.html`.

use super::shared::{self, Shared};
use js_sys::{Function, Promise};
use serde::{Deserialize, Serialize};
use wasm_bindgen::JsValue;
use wasm_bindgen_futures::{JsFuture, spawn_local};

/// The outcome of the latest attempt to load a module, in the window or in a Web Worker.
pub const LATEST_LOAD: Shared<(Module, Outcome)> = Shared::new("rumormill.load");

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Module {
    /// The start screen, the Lab, Compare, the interface of Replay, and the simulator's worker.
    Lab,
    /// Live and audience mode.
    Live,
    /// The workers that play a recording or join a cluster.
    Jobs,
    /// The worker that runs the shop demo.
    Demo,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Started,
    Missing,
}

impl Module {
    pub const COUNT: usize = Self::Demo as usize + 1;

    /// Returns the word with which the names of the module's files start.
    pub fn as_str(self) -> &'static str {
        ["lab", "live", "jobs", "demo"][self as usize]
    }

    /// Starts the module in the window, and reports the outcome in [`LATEST_LOAD`].
    pub fn load(self) {
        let loading = Promise::resolve(&self.call("loadModule"));
        spawn_local(async move {
            self.report(match JsFuture::from(loading).await {
                Ok(_) => Outcome::Started,
                Err(_) => Outcome::Missing,
            });
        });
    }

    /// Starts the module in the window. The script in `index.html` displays a failure.
    pub fn load_instead_of_shell(self) {
        self.call("loadModule");
    }

    /// Caches the module for offline use, if the browser allows it.
    pub fn cache(self) {
        self.call("cacheModule");
    }

    pub(super) fn report(self, outcome: Outcome) {
        LATEST_LOAD.set(&(self, outcome));
    }

    fn call(self, name: &str) -> JsValue {
        let function: Function = shared::read(name).expect("index.html defines the function");
        function.call1(&JsValue::NULL, &self.as_str().into()).expect("an async function does not throw")
    }
}
