//! The client libraries from PyPI and npm, driven by the scripts in `tests/e2e/clients`.

use crate::changes::{KEY, SERVICE, sees_every_change};
use crate::node::Node;
use crate::outside::{command, directory, run};
use crate::until;
use base64::prelude::{BASE64_STANDARD, Engine};
use rumormill_testkit::Guard;
use rumormill_testkit::testing::free_ports;
use rumormill_testkit::testing::write_token;
use serde_json::{Value, json};
use std::path::Path;
use std::process::Command;
use std::{env, fs};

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
        command.args([action, port, &write_token()]).env(search_path, directory);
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

pub(crate) fn grpc_server_is_up_only_while_it_is_serving() {
    let directory = directory("grpc-server");
    let key = rcgen::KeyPair::generate().expect("a key");
    let certificate = rcgen::CertificateParams::new(["localhost".to_owned()])
        .expect("a name")
        .self_signed(&key)
        .expect("a certificate");
    for (file, label, der) in
        [("key.pem", "PRIVATE KEY", key.serialized_der()), ("cert.pem", "CERTIFICATE", certificate.der())]
    {
        let text =
            format!("-----BEGIN {label}-----\n{}\n-----END {label}-----\n", BASE64_STANDARD.encode(der));
        fs::write(directory.join(file), text).expect("a file");
    }
    let [plain, secure] = [(); 2].map(|()| free_ports(1));
    let mut python = command("python3");
    python.arg(concat!(env!("CARGO_MANIFEST_DIR"), "/clients/grpc_server.py")).args([&plain, &secure]);
    python
        .env("PYTHONPATH", env::var_os("E2E_GRPCIO").expect("run this test with `cargo xtask test clients`"));
    let mut server = Guard::start_in(&mut python, &directory);
    let declared =
        json!({ "grpc": secure, "tls": true, "ca": directory.join("cert.pem"), "interval_ms": 500 });
    let node = Node::start(
        "grpc",
        json!({ "check_networks": ["client"], "services": [{ "name": "declared", "check": declared }] }),
    );
    let wait_for_result = |name: &str, status: &str, output: &str| {
        until(&format!("{name} to be {status} with {output:?}"), || {
            let checks: Value = serde_json::from_str(&node.consul.get("/v1/agent/checks")?).ok()?;
            let check = &checks[format!("service:{name}")];
            (check["Status"] == status && check["Output"].as_str()?.contains(output)).then_some(())
        });
    };
    wait_for_result("declared", "passing", "gRPC SERVING");
    for (name, mut check, status, output) in [
        ("server", json!({ "GRPC": plain }), "passing", "gRPC SERVING"),
        ("long", json!({ "GRPC": format!("{plain}/{}", "long".repeat(50)) }), "passing", "gRPC SERVING"),
        (
            "tls",
            json!({ "GRPC": secure, "GRPCUseTLS": true, "TLSSkipVerify": true }),
            "passing",
            "gRPC SERVING",
        ),
        ("untrusted", json!({ "GRPC": secure, "GRPCUseTLS": true }), "critical", "certificate"),
        ("stopped", json!({ "GRPC": format!("{plain}/stopped") }), "critical", "NOT_SERVING"),
        ("starting", json!({ "GRPC": format!("{plain}/starting") }), "critical", "UNKNOWN"),
        ("absent", json!({ "GRPC": format!("{plain}/absent") }), "critical", "does not know the service"),
        (
            "hanging",
            json!({ "GRPC": format!("{plain}/hanging"), "Timeout": "1s" }),
            "critical",
            "no result within",
        ),
    ] {
        check["Interval"] = "1s".into();
        node.consul.register(&json!({ "Name": name, "Check": check }));
        wait_for_result(name, status, output);
    }
    server.running.kill();
    wait_for_result("server", "critical", "cannot connect");
}
