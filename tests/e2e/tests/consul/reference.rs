//! A real Consul server, and the normalisation that makes its responses comparable with those of a node.

use crate::http::Client;
use crate::outside::{command, directory};
use crate::until;
use rumormill_testkit::Guard;
use rumormill_testkit::testing::free_ports;
use serde_json::{Value, json};
use std::fs;

/// The fields that are not compared: indexes, and the fields of Consul that a node omits.
const IGNORED: [&str; 14] = [
    "CreateIndex",
    "ModifyIndex",
    "Connect",
    "ContentHash",
    "Definition",
    "Proxy",
    "ServiceConnect",
    "ServiceKind",
    "ServiceProxy",
    "consul-network-segment",
    "lan_ipv4",
    "wan_ipv4",
    "lan_ipv6",
    "wan_ipv6",
];

/// Starts a Consul server with the given node name, and waits until it is ready.
pub(crate) fn start_consul(name: &str) -> (Client, Guard) {
    let [http, server, serf] = [(); 3].map(|()| free_ports(1));
    let port = |address: &str| address.rsplit(':').next().and_then(|port| port.parse::<u16>().ok());
    let configuration = json!({
        "disable_update_check": true,
        "disable_anonymous_signature": true,
        "bind_addr": "127.0.0.1",
        "client_addr": "127.0.0.1",
        "node_name": name,
        "connect": { "enabled": false },
        "ports": {
            "http": port(&http), "server": port(&server), "serf_lan": port(&serf),
            "dns": -1, "serf_wan": -1, "grpc": -1, "https": -1,
        },
    });
    let directory = directory(&format!("{name}-consul"));
    fs::write(directory.join("consul.json"), configuration.to_string()).expect("a file");
    let program =
        Guard::start_in(command("consul").args(["agent", "-dev", "-config-file=consul.json"]), &directory);
    let client = Client::new(&http);
    until("Consul to be ready", || client.get("/v1/catalog/nodes").filter(|nodes| nodes.contains("lan")));
    (client, program)
}

/// Removes the parts of a response that always differ between Consul and a node.
pub(crate) fn normalize(value: Value) -> Value {
    match value {
        Value::Array(values) => {
            let mut values: Vec<Value> = values.into_iter().map(normalize).collect();
            values.retain(|value| value["Service"] != "consul");
            // Consul does not specify the order of checks.
            values.sort_by_key(|value| value["CheckID"].as_str().map(str::to_owned));
            values.into()
        }
        Value::Object(mut fields) => {
            fields.retain(|name, _| !IGNORED.contains(&name.as_str()) && name != "consul");
            if fields.contains_key("Datacenter") {
                // This is a node, whose ID is random in Consul.
                fields.remove("ID");
            }
            if fields.get("CheckID").is_some_and(|id| id == "serfHealth") {
                fields.remove("Output");
            }
            // Consul sends `null` for some empty maps.
            if fields.get("Meta") == Some(&Value::Null) {
                fields["Meta"] = json!({});
            }
            for value in fields.values_mut() {
                *value = normalize(value.take());
            }
            fields.retain(|name, value| !name.ends_with("TaggedAddresses") || *value != json!({}));
            fields.into()
        }
        value => value,
    }
}
