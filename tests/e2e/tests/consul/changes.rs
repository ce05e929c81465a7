//! The scenario that every watching client must pass: it sees ten of ten changes on a stable node, through a proxy that
//! alternates among three nodes, and on a node that restarts halfway.

use crate::node::Node;
use crate::outside::directory;
use crate::servers::Server;
use crate::until;
use serde_json::json;
use std::net::SocketAddr;
use std::path::PathBuf;

/// The key that holds the current backend's URL. Traefik's key provider understands its name.
pub(crate) const KEY: &str = "traefik/http/services/kv/loadbalancer/servers/0/url";

/// The service whose only instance has the current backend's port.
pub(crate) const SERVICE: &str = "app";

/// The tags that make Traefik route requests for `app.test` to an instance.
pub(crate) const TAGS: [&str; 2] = ["traefik.enable=true", "traefik.http.routers.app.rule=Host(`app.test`)"];

/// The addresses that a client connects to, and a directory for its files.
pub(crate) struct Target {
    pub(crate) consul: String,
    pub(crate) native: String,
    pub(crate) directory: PathBuf,
}

/// Runs the scenario. `start` starts a client, and returns a function that tests whether it has seen a backend.
pub(crate) fn sees_every_change<F: Fn(SocketAddr) -> bool>(name: &str, start: impl Fn(&Target) -> F) {
    let writer = Node::start(&format!("{name}-writer"), json!({}));
    let backends: Vec<Server> = (0..=10).map(|_| Server::backend("127.0.0.1:0")).collect();
    let change = |backend: SocketAddr| {
        writer.consul.put(&format!("/v1/kv/{KEY}"), &format!("http://{backend}"));
        writer.consul.register(&json!({ "Name": SERVICE, "Port": backend.port(), "Tags": TAGS }));
    };
    writer.consul.put("/v1/kv/traefik/http/routers/kv/rule", "Host(`app.test`)");
    writer.consul.put("/v1/kv/traefik/http/routers/kv/service", "kv");
    change(backends[0].address);
    let stable = writer.peer(&format!("{name}-stable"), json!({}));
    let mut restarted = writer.peer(&format!("{name}-restarted"), json!({}));

    let nodes = [&writer, &stable, &restarted];
    let consul_proxy = Server::alternating(nodes.map(|node| node.consul.address.clone()).into());
    let native_proxy = Server::alternating(nodes.map(|node| node.native.address.clone()).into());
    let clients = [
        ("stable", stable.consul.address.clone(), stable.native.address.clone()),
        ("proxy", consul_proxy.address.to_string(), native_proxy.address.to_string()),
        ("restarted", restarted.consul.address.clone(), restarted.native.address.clone()),
    ];
    let clients = clients.map(|(role, consul, native)| {
        (role, start(&Target { consul, native, directory: directory(&format!("{name}-client-{role}")) }))
    });

    for (number, backend) in backends.iter().enumerate() {
        // This change happens while the node is down, so its client learns of it only from the new process.
        let restarts = number == 6;
        if restarts {
            restarted.stop();
        }
        change(backend.address);
        if restarts {
            restarted.respawn();
        }
        for (role, sees) in &clients {
            let what = format!("the client of the target '{role}' to see change {number}");
            until(&what, || sees(backend.address).then_some(()));
        }
    }
}
