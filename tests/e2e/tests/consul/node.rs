//! Node processes that have a cluster key, the default tuning and the Consul API.

use crate::http::Client;
use crate::outside::directory;
use crate::until;
use rumormill_testkit::Guard;
use rumormill_testkit::testing::{free_ports, rumormill, write_token};
use serde_json::{Value, json};
use std::fs;
use std::path::{Path, PathBuf};

pub(crate) struct Node {
    pub(crate) native: Client,
    pub(crate) consul: Client,
    pub(crate) program: Guard,
    directory: PathBuf,
}

impl Node {
    /// Starts a node with additional `settings`, and waits until it is ready.
    pub(crate) fn start(name: &str, mut settings: Value) -> Self {
        let directory = directory(name);
        let listen = free_ports(1);
        let consul = free_ports(1);
        let own = json!({ "name": name, "listen": listen, "consul": consul, "drain_ms": 0 });
        for (key, value) in own.as_object().expect("an object") {
            settings[key] = value.clone();
        }
        fs::write(directory.join("node.json"), settings.to_string()).expect("a file");
        let [native, consul] =
            [listen, consul].map(|address| Client::new(&address).with_token(&write_token()));
        let node = Self { native, consul, program: spawn(&directory), directory };
        node.wait_until_ready();
        node
    }

    /// Starts another node in this node's cluster.
    pub(crate) fn peer(&self, name: &str, mut settings: Value) -> Self {
        settings["join"] = json!([format!("http://{}", self.native.address)]);
        Self::start(name, settings)
    }

    /// Stops the node with SIGTERM and waits for it to exit.
    pub(crate) fn stop(&mut self) {
        self.program.running.stop().expect("the node stops");
    }

    /// Starts a stopped node again, without waiting for it.
    pub(crate) fn respawn(&mut self) {
        self.program = spawn(&self.directory);
    }

    pub(crate) fn wait_until_ready(&self) {
        until("the node to be ready", || self.native.get("/readyz"));
    }

    /// Returns the number of blocked queries.
    pub(crate) fn blocked_queries(&self) -> usize {
        let page = self.native.get("/metrics").expect("metrics");
        let value = page.lines().find_map(|line| line.strip_prefix("rumormill_consul_blocked_queries "));
        value.expect("the metric").parse().expect("a count")
    }

    pub(crate) fn wait_until_blocked(&self, count: usize) {
        until(&format!("{count} blocked queries"), || (self.blocked_queries() == count).then_some(()));
    }
}

fn spawn(directory: &Path) -> Guard {
    Guard::start_in(&mut rumormill(&["run", "--config", "node.json"]), directory)
}
