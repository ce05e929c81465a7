//! The client libraries from PyPI and npm, driven by the scripts in `e2e/clients`.

use crate::changes::{KEY, SERVICE, sees_every_change};
use crate::node::{Node, TOKEN};
use crate::outside::{command, run};
use rumormill_testkit::Guard;
use serde_json::json;
use std::env;
use std::path::Path;
use std::process::Command;

struct Library {
    name: &'static str,
    /// The environment variable in which `cargo xtask` passes the library's directory.
    variable: &'static str,
    language: Language,
}

struct Language {
    interpreter: &'static str,
    script: &'static str,
    search_path: &'static str,
}

const PYTHON: Language = Language { interpreter: "python3", script: "client.py", search_path: "PYTHONPATH" };
const JAVASCRIPT: Language = Language { interpreter: "node", script: "client.js", search_path: "NODE_PATH" };

const PY_CONSUL: Library = Library { name: "py-consul", variable: "E2E_PY_CONSUL", language: PYTHON };
const PYTHON_CONSUL2: Library =
    Library { name: "python-consul2", variable: "E2E_PYTHON_CONSUL2", language: PYTHON };
const NODE_JS: Library = Library { name: "node-js", variable: "E2E_NODE_CONSUL", language: JAVASCRIPT };

impl Library {
    fn command(&self, action: &str, address: &str) -> Command {
        let Language { interpreter, script, search_path } = self.language;
        let directory = env::var_os(self.variable).expect("run this test with `cargo xtask test clients`");
        let (_, port) = address.rsplit_once(':').expect("a port");
        let mut command = command(interpreter);
        command.arg(Path::new(env!("CARGO_MANIFEST_DIR")).join("clients").join(script));
        command.args([action, port, &TOKEN]).env(search_path, directory);
        command
    }

    fn manages_keys_and_services(&self) {
        let node = Node::start(self.name, json!({}));
        run(&mut self.command("exercise", &node.consul.address));
    }

    fn sees_every_change(&self) {
        sees_every_change(self.name, |target| {
            let client = Guard::start_in(
                self.command("watch", &target.consul).args([KEY, SERVICE]),
                &target.directory,
            );
            move |backend| {
                let output = client.output();
                assert!(!output.contains("no data"), "the client received an empty result");
                let lines = [format!("key http://{backend}\n"), format!("port {}\n", backend.port())];
                lines.iter().all(|line| output.contains(line))
            }
        });
    }
}

pub(crate) fn py_consul_manages_keys_and_services() {
    PY_CONSUL.manages_keys_and_services();
}

pub(crate) fn py_consul_sees_every_change() {
    PY_CONSUL.sees_every_change();
}

pub(crate) fn python_consul2_manages_keys_and_services() {
    PYTHON_CONSUL2.manages_keys_and_services();
}

pub(crate) fn python_consul2_sees_every_change() {
    PYTHON_CONSUL2.sees_every_change();
}

pub(crate) fn node_js_manages_keys_and_services() {
    NODE_JS.manages_keys_and_services();
}

pub(crate) fn node_js_sees_every_change() {
    NODE_JS.sees_every_change();
}
