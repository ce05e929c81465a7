//! Sends the same requests to Consul and to a node, and compares the responses.

use crate::LIMIT;
use crate::http::Client;
use crate::node::Node;
use crate::reference::{normalize, start_consul};
use serde_json::{Value, json};
use std::thread;
use std::time::{Duration, Instant};

/// The requests, one per line: a method, a path below `/v1/` and an optional body.
const SCRIPT: &str = include_str!("oracle.txt");

pub(crate) fn responses_equal_those_of_consul() {
    let node = Node::start("oracle", json!({ "consul_cas": true }));
    let (consul, _program) = start_consul("oracle");
    for line in SCRIPT.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.splitn(3, ' ');
        let [method, path, body] = [(); 3].map(|()| words.next().unwrap_or_default());
        let send = |client: &Client| outcome(client, method, path, body);
        let actual = send(&node.consul);
        let mut expected = send(&consul);
        let started = Instant::now();
        // Consul's agent updates the catalog in the background.
        while method == "GET" && actual != expected && started.elapsed() < LIMIT / 6 {
            thread::sleep(Duration::from_millis(50));
            expected = send(&consul);
        }
        assert_eq!(actual.to_string(), expected.to_string(), "{line}");
    }
}

/// Returns the status, whether there is an index, and the normalised body. The text of errors differs by design.
fn outcome(client: &Client, method: &str, path: &str, body: &str) -> Value {
    let response = client.send(method, &format!("/v1/{path}"), body).expect("a response");
    let body = match response.status {
        200 => normalize(serde_json::from_str(&response.body).unwrap_or(response.body.into())),
        _ => Value::Null,
    };
    // Consul sends no index for the list of datacenters.
    json!([response.status, response.index.is_some() && path != "catalog/datacenters", body])
}
