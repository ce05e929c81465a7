//! Sends the same requests to Consul and to a node, and compares the responses.

use crate::LIMIT;
use crate::http::Client;
use crate::node::Node;
use crate::outside::{Program, command, directory};
use crate::process::{free_ports, until};
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use std::{fs, thread};

/// The requests, one per line: a method, a path below `/v1/` and an optional body.
const SCRIPT: &str = include_str!("oracle.txt");

/// The fields that are not compared: indexes, and the fields of Consul that a node omits.
const IGNORED: [&str; 13] = [
    "CreateIndex",
    "ModifyIndex",
    "Connect",
    "ContentHash",
    "Definition",
    "Proxy",
    "ServiceConnect",
    "ServiceKind",
    "ServiceProxy",
    "ServiceTaggedAddresses",
    "consul-network-segment",
    "lan_ipv4",
    "wan_ipv4",
];

pub(crate) fn responses_equal_those_of_consul() {
    let node = Node::start("oracle", json!({ "consul_cas": true }));
    let (consul, _program) = start_consul();
    for line in SCRIPT.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let mut words = line.splitn(3, ' ');
        let [method, path, body] = [(); 3].map(|()| words.next().unwrap_or_default());
        let send = |client: &Client| outcome(client, method, path, body);
        let (actual, mut expected, started) = (send(&node.consul), send(&consul), Instant::now());
        // Consul's agent updates the catalog in the background.
        while method == "GET" && actual != expected && started.elapsed() < LIMIT / 6 {
            thread::sleep(Duration::from_millis(50));
            expected = send(&consul);
        }
        assert_eq!(actual.to_string(), expected.to_string(), "{line}");
    }
}

fn start_consul() -> (Client, Program) {
    let [http, server, serf] = [(); 3].map(|()| free_ports(1));
    let port = |address: &str| address.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
    let configuration = json!({
        "disable_update_check": true,
        "disable_anonymous_signature": true,
        "bind_addr": "127.0.0.1",
        "client_addr": "127.0.0.1",
        "node_name": "oracle",
        "connect": { "enabled": false },
        "ports": {
            "http": port(&http), "server": port(&server), "serf_lan": port(&serf),
            "dns": -1, "serf_wan": -1, "grpc": -1, "https": -1,
        },
    });
    let directory = directory("oracle-consul");
    fs::write(directory.join("consul.json"), configuration.to_string()).expect("a file");
    let program =
        Program::start(command("consul").args(["agent", "-dev", "-config-file=consul.json"]), &directory);
    let client = Client::new(&http);
    until("Consul to be ready", || client.get("/v1/catalog/nodes").filter(|nodes| nodes.contains("lan")));
    (client, program)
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

fn normalize(value: Value) -> Value {
    match value {
        Value::Array(values) => {
            let mut values: Vec<Value> = values.into_iter().map(normalize).collect();
            // Consul does not specify the order of checks.
            values.sort_by_key(|value| value["CheckID"].as_str().map(str::to_owned));
            values.into()
        }
        Value::Object(mut fields) => {
            fields.retain(|name, _| !IGNORED.contains(&name.as_str()) && name != "consul");
            if fields.contains_key("Datacenter") {
                // This is a node, whose ID is random in Consul.
                fields.remove("ID");
            } else {
                fields.remove("TaggedAddresses");
            }
            if fields.get("CheckID").is_some_and(|id| id == "serfHealth") {
                fields.remove("Output");
            }
            // Consul sends `null` for some empty maps.
            if fields.get("Meta") == Some(&Value::Null) {
                fields["Meta"] = json!({});
            }
            fields.into_iter().map(|(name, value)| (name, normalize(value))).collect()
        }
        value => value,
    }
}
