//! Traefik's providers `consulCatalog` and `consul`.

use crate::changes::{TAGS, sees_every_change};
use crate::http::Client;
use crate::node::Node;
use crate::outside::{command, directory};
use crate::servers::Server;
use crate::until;
use rumormill_testkit::Guard;
use rumormill_testkit::testing::free_ports;
use rumormill_testkit::testing::write_token;
use serde_json::{Value, json};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;

struct Traefik {
    front: Client,
    _program: Guard,
}

impl Traefik {
    fn start(directory: &Path, mut providers: Value) -> Self {
        let front = free_ports(1);
        providers["providersThrottleDuration"] = "100ms".into();
        let configuration = json!({
            "global": { "checkNewVersion": false, "sendAnonymousUsage": false },
            "entryPoints": { "web": { "address": front } },
            "providers": providers,
        });
        // JSON is valid YAML.
        fs::write(directory.join("traefik.yml"), configuration.to_string()).expect("a file");
        let program = Guard::start_in(command("traefik").arg("--configFile=traefik.yml"), directory);
        Self { front: Client::new(&front).with_host("app.test"), _program: program }
    }

    /// Returns `true` if the next request reaches `backend`.
    fn routes_to(&self, backend: SocketAddr) -> bool {
        self.front.get("/") == Some(Server::body(backend))
    }
}

/// Returns the settings of a catalog provider that does not poll, so that only a blocking query can update it.
fn catalog(address: &str) -> Value {
    let endpoint = json!({ "address": address, "token": write_token() });
    json!({ "consulCatalog": { "exposedByDefault": false, "watch": true, "refreshInterval": "1h", "endpoint": endpoint } })
}

pub(crate) fn catalog_provider_sees_every_change_of_the_port() {
    sees_every_change("traefik-catalog", |target| {
        let traefik = Traefik::start(&target.directory, catalog(&target.consul));
        move |backend| traefik.routes_to(backend)
    });
}

pub(crate) fn key_provider_sees_every_change() {
    sees_every_change("traefik-keys", |target| {
        let providers = json!({ "consul": { "endpoints": [target.consul], "token": write_token() } });
        let traefik = Traefik::start(&target.directory, providers);
        move |backend| traefik.routes_to(backend)
    });
}

pub(crate) fn two_instances_on_one_node_get_traffic_before_and_after_a_restart() {
    let mut node = Node::start("instances", json!({ "data_dir": "data" }));
    let backends = [(); 2].map(|()| Server::backend("127.0.0.1:0"));
    for port in backends.iter().map(|backend| backend.address.port()) {
        node.consul
            .register(&json!({ "Name": "app", "ID": format!("app-{port}"), "Port": port, "Tags": TAGS }));
    }
    for phase in ["before", "after"] {
        // A new Traefik has no routes from the previous phase.
        let traefik =
            Traefik::start(&directory(&format!("instances-{phase}")), catalog(&node.consul.address));
        for backend in &backends {
            until(&format!("traffic {phase} the restart"), || {
                traefik.routes_to(backend.address).then_some(())
            });
        }
        node.program.running.kill();
        node.respawn();
        node.wait_until_ready();
    }
}
