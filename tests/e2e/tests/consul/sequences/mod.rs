//! Sends the same seeded random sequences of requests to Consul and to a node, and compares their effects.
//!
//! The registrations are compared after each request, and the catalog, health and keys after each sequence. A failure
//! prints its seed and the requests that are needed to reproduce it.

mod generate;
mod translate;
mod differences;

use crate::http::{Client, Response};
use crate::node::Node;
use crate::reference::{normalize, start_consul};
use crate::servers::Server;
use crate::until;
use differences::{Detail, is_network_check};
use generate::{Request, Targets, UNRUNNABLE_CHECK};
use rumormill_testkit::cluster::in_same_cluster;
use serde_json::{Value, json};
use std::thread;
use std::time::{Duration, Instant};
use tokio::net::TcpSocket;
use translate::InitialStatuses;

const SEQUENCES: u64 = 200;

/// Number of pairs of servers that share the sequences.
const PAIRS: u64 = 4;

/// Time limit for the catalogs to become equal. Both servers update them in the background.
const SETTLE_LIMIT: Duration = Duration::from_secs(10);

const FINAL_READS: [&str; 14] = [
    "health/state/any",
    "health/state/critical",
    "health/service/web",
    "health/service/db",
    "health/service/web?passing",
    "health/service/db?passing&tag=a",
    "catalog/services",
    "catalog/service/web",
    "catalog/service/db",
    "agent/health/service/id/web?format=text",
    "agent/health/service/id/db?format=text",
    "agent/health/service/name/web?format=text",
    "kv/?recurse",
    "kv/a/?keys&separator=/",
];

struct Pair<'a> {
    node: &'a Client,
    consul: &'a Client,
}

pub(crate) fn random_requests_have_the_same_effect_as_in_consul() {
    let server = Server::status_echo();
    // A socket that does not listen reserves its port and refuses connections.
    let closed = TcpSocket::new_v4().expect("a socket");
    closed.bind(([127, 0, 0, 1], 0).into()).expect("a free port");
    let targets = &Targets { open: server.address, closed: closed.local_addr().expect("an address") };
    thread::scope(|scope| {
        for number in 0..PAIRS {
            scope.spawn(in_same_cluster(move || run_pair(number, targets)));
        }
    });
}

fn run_pair(number: u64, targets: &Targets) {
    let name = format!("sequences-{number}");
    let node = Node::start(&name, json!({ "consul_cas": true, "check_networks": ["client"] }));
    let (consul, _program) = start_consul(&name);
    let pair = Pair { node: &node.consul, consul: &consul };
    for seed in (0..SEQUENCES).filter(|seed| seed % PAIRS == number) {
        let requests = generate::sequence(seed, targets);
        if let Err(mismatch) = pair.run(&requests) {
            panic!("seed {seed}:\n{}", pair.shrink(requests, mismatch));
        }
    }
}

impl Pair<'_> {
    /// Runs a sequence on empty servers, and returns the first mismatch.
    fn run(&self, requests: &[Request]) -> Result<(), String> {
        clear(self.node);
        clear(self.consul);
        let mut statuses = InitialStatuses::new();
        for request in requests {
            self.send(request, &mut statuses)?;
            self.compare("agent/services", Detail::Agent)?;
            self.compare("agent/checks", Detail::Agent)?;
        }
        wait_for_network_checks(self.consul);
        let deadline = Instant::now() + SETTLE_LIMIT;
        loop {
            let outcome = FINAL_READS.iter().try_for_each(|path| self.compare(path, Detail::Catalog));
            if outcome.is_ok() || Instant::now() > deadline {
                return outcome;
            }
            thread::sleep(Duration::from_millis(100));
        }
    }

    fn send(&self, request: &Request, statuses: &mut InitialStatuses) -> Result<(), String> {
        let actual = request.send_to(self.node);
        let is_unrunnable = request.body.contains(UNRUNNABLE_CHECK);
        if is_unrunnable {
            request.send_to(self.consul);
        }
        if is_unrunnable || translate::must_be_rejected(request) {
            return match actual.status {
                400 => Ok(()),
                _ => Err(format!("expected 400, but got {actual:?}")),
            };
        }
        let equivalents = match actual.status {
            200 | 404 => translate::for_consul(request, &read(self.consul, "agent/checks")["body"], statuses),
            _ => vec![request.clone()],
        };
        if actual.status == 200 {
            translate::record_statuses(request, statuses);
        }
        for equivalent in equivalents {
            let expected = equivalent.send_to(self.consul);
            if !differences::is_same_outcome(&actual, &expected) {
                return Err(format!("node:   {actual:?}\nConsul: {expected:?}"));
            }
        }
        Ok(())
    }

    fn compare(&self, path: &str, detail: Detail) -> Result<(), String> {
        let mut actual = read(self.node, path);
        let mut expected = read(self.consul, path);
        let services = read(self.consul, "agent/services");
        differences::adjust_node(&mut actual, detail);
        differences::adjust_consul(&mut expected, detail, &services["body"]);
        if actual == expected {
            return Ok(());
        }
        Err(format!("GET {path}\nnode:   {actual}\nConsul: {expected}"))
    }

    /// Removes each request that a failing sequence does not need. Returns the rest and their mismatch as text.
    fn shrink(&self, mut requests: Vec<Request>, mut mismatch: String) -> String {
        for position in (0..requests.len()).rev() {
            let removed = requests.remove(position);
            match self.run(&requests) {
                Ok(()) => requests.insert(position, removed),
                Err(remaining) => mismatch = remaining,
            }
        }
        let describe = |request: &Request| format!("{} {} {}", request.method, request.path, request.body);
        let lines: Vec<String> = requests.iter().map(describe).collect();
        format!("{}\n{mismatch}", lines.join("\n"))
    }
}

/// Returns the status and the normalised body of a read.
fn read(client: &Client, path: &str) -> Value {
    let Response { status, body, .. } = client.send("GET", &format!("/v1/{path}"), "").expect("a response");
    if status == 404 {
        return json!({ "status": status });
    }
    let mut body = normalize(serde_json::from_str(&body).unwrap_or(body.into()));
    if path == "catalog/services" {
        // Consul returns these tags in random order.
        for tags in body.as_object_mut().expect("a map").values_mut() {
            tags.as_array_mut().expect("a list").sort_by_key(Value::to_string);
        }
    }
    json!({ "status": status, "body": body })
}

/// Removes all services, checks and keys.
fn clear(client: &Client) {
    for kind in ["service", "check"] {
        let listing = read(client, &format!("agent/{kind}s"));
        for id in listing["body"].as_object().expect("a map").keys() {
            client.put(&format!("/v1/agent/{kind}/deregister/{id}"), "");
        }
    }
    client.send("DELETE", "/v1/kv/?recurse", "").expect("a response");
}

fn wait_for_network_checks(consul: &Client) {
    until("Consul to run each network check", || {
        let listing = read(consul, "agent/checks");
        let mut checks = listing["body"].as_object()?.values();
        checks.all(|check| !is_network_check(check) || check["Output"] != "").then_some(())
    });
}
