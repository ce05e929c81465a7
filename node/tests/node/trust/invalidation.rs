use super::badges;
use super::roles::observe;
use crate::connection::{Connection, Server, request_start};
use crate::support::{Client as Socket, request};
use crate::watch_socket;
use futures_util::future::join_all;
use rumormill_api::Role;
use rumormill_core::Codec;
use rumormill_node::Service;
use rumormill_testkit::cluster::cluster_name;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

const HOUR: Duration = Duration::from_secs(3_600);

/// The name of the key and of the service that are written after the token has become invalid. It sorts last.
const LATER: &str = "zz-later";

const CONSUL_BLOCKING_READS: [&str; 12] = [
    "kv/zz-later?",
    "kv/zz?recurse",
    "kv/zz?keys",
    "catalog/nodes?",
    "catalog/node/a?",
    "catalog/node-services/a?",
    "catalog/services?",
    "catalog/service/zz-later?",
    "health/service/zz-later?",
    "health/checks/zz-later?",
    "health/node/a?",
    "health/state/any?",
];

const CONSUL_READS: [&str; 9] = [
    "kv/?recurse",
    "catalog/datacenters",
    "agent/self",
    "agent/members",
    "agent/services",
    "agent/service/held",
    "agent/checks",
    "status/leader",
    "status/peers",
];

/// The method, the path and the body of each write.
const CONSUL_WRITES: [[&str; 3]; 9] = [
    ["PUT", "kv/held", "1"],
    ["DELETE", "kv/zz-later", ""],
    ["PUT", "agent/service/register", r#"{"Name": "held"}"#],
    ["PUT", "agent/service/deregister/zz-later", ""],
    ["PUT", "agent/service/maintenance/held?enable=true", ""],
    ["PUT", "agent/check/pass/held", ""],
    ["PUT", "agent/check/warn/held", ""],
    ["PUT", "agent/check/fail/held", ""],
    ["PUT", "agent/check/update/held", r#"{"Status": "passing"}"#],
];

/// A connection on which a request has been started.
struct PendingRequest {
    label: String,
    connection: Connection,
    /// The part of the request that is sent after the token has become invalid.
    rest: String,
}

/// A client with one connection for each route and socket. Its methods return `None` if the token is rejected.
struct RouteWalker<'a> {
    server: &'a Server,
    token: &'a str,
    pending: Vec<PendingRequest>,
}

impl RouteWalker<'_> {
    async fn open_all(server: &Server, token: &str) -> Option<Vec<PendingRequest>> {
        let mut walker = RouteWalker { server, token, pending: Vec::new() };
        walker.open_native_routes().await?;
        walker.open_consul_routes().await?;
        walker.open_sockets().await?;
        // If the token is still valid, it was valid for all requests.
        walker.authenticated("/").await?;
        Some(walker.pending)
    }

    async fn open_native_routes(&mut self) -> Option<()> {
        let document = request(&self.server.node, "GET", "/api/v1/openapi.json", &[], "").await.json();
        for (pattern, operations) in document["paths"].as_object().expect("paths") {
            let path = pattern.replace("{key}", "held").replace("{name}", "held").replace("{id}", "held");
            let path = path.replace("{node}", "held").replace("{generation}", "1");
            for (method, operation) in operations.as_object().expect("operations") {
                let body = match path.as_str() {
                    _ if operation["requestBody"].is_null() => "",
                    "/api/v1/keys/held" => r#"{"value": 1}"#,
                    "/api/v1/counters/held" => r#"{"by": 1}"#,
                    "/api/v1/sets/held" => r#"{"add": 1}"#,
                    "/api/v1/services" => r#"{"name": "held"}"#,
                    _ => "{}",
                };
                self.open(&method.to_uppercase(), &path, body).await?;
            }
        }
        for path in [
            "/",
            "/metrics",
            "/healthz",
            "/readyz",
            "/api/v1/openapi.json",
            "/api/v1/keys?limit=5000",
            "/api/v1/watch?last_event_id=0",
        ] {
            self.open("GET", path, "").await?;
        }
        Some(())
    }

    async fn open_consul_routes(&mut self) -> Option<()> {
        for path in CONSUL_BLOCKING_READS {
            let path = format!("/v1/{path}");
            let mut connection = self.server.connect(&path).await;
            let head = connection.get(&path, self.token).await;
            let path = format!("{path}&index={}", head.header("x-consul-index")?);
            connection.send(&(request_start("GET", &path, self.token) + "\r\n")).await;
            self.add_pending(&path, connection, "");
        }
        for path in CONSUL_READS {
            self.open("GET", &format!("/v1/{path}"), "").await?;
        }
        for [method, path, body] in CONSUL_WRITES {
            self.open(method, &format!("/v1/{path}"), body).await?;
        }
        Some(())
    }

    async fn open_sockets(&mut self) -> Option<()> {
        let node = &self.server.node;
        let other_token = self.server.keys.token(cluster_name(), Role::Write, HOUR);
        let mut issuer = observe(node, &other_token).await.expect("the token is valid");
        let badge =
            issuer.json_where(|message| message["snapshot"]["badge"].as_str().map(str::to_owned)).await;
        drop(issuer);

        let offered = format!("{}, {}, {badge}", Codec::Postcard.subprotocol(), self.token);
        let mut member = Socket::try_connect(node, "/gossip", &offered, &[]).await.ok()?;
        badges::send_handshake(&mut member, badges::name(&badge), 1).await;
        self.add_pending("/gossip", Connection(member.0.into_inner()), "");
        let observer = observe(node, self.token).await?;
        self.add_pending("/observe", Connection(observer.0.into_inner()), "");
        for path in watch_socket::PATHS {
            let watch = watch_socket::open_with_token(node, path, self.token).await.ok()?;
            self.add_pending(&format!("WebSocket {path}"), Connection(watch.0.into_inner()), "");
        }
        Some(())
    }

    /// Starts a request. The response to a read is left unread, and the end of a write is left unsent.
    async fn open(&mut self, method: &str, path: &str, body: &str) -> Option<()> {
        let mut connection = self.authenticated(path).await?;
        let start = request_start(method, path, self.token);
        let rest = if method == "GET" {
            connection.start_get(path, self.token).await;
            ""
        } else if body.is_empty() {
            connection.send(&start).await;
            "\r\n"
        } else {
            // The interim response shows that the request has been authorised.
            let headers = "content-type: application/json\r\nexpect: 100-continue\r\n";
            connection.send(&format!("{start}{headers}content-length: {}\r\n\r\n", body.len())).await;
            connection.head().await;
            body
        };
        self.add_pending(&format!("{method} {path}"), connection, rest);
        Some(())
    }

    /// Returns a connection to the port of `path` on which the token has been accepted.
    async fn authenticated(&self, path: &str) -> Option<Connection> {
        let mut connection = self.server.connect(path).await;
        let first = if path.starts_with("/v1/") { "/v1/status/leader" } else { "/api/v1/config" };
        let head = connection.get(first, self.token).await;
        (head.status() == Some(200)).then_some(connection)
    }

    fn add_pending(&mut self, label: &str, connection: Connection, rest: &str) {
        self.pending.push(PendingRequest { label: label.to_owned(), connection, rest: rest.to_owned() });
    }
}

/// Starts a node whose listings do not fit in the buffers of a connection.
async fn start_with_large_store() -> Server {
    let server = Server::start().await;
    for number in 0..800 {
        server.node.set(&format!("app/{number}"), "x".repeat(10_000)).await.expect("set");
    }
    server
}

/// Makes a write, and checks that all connections close without delivering it or changing anything.
async fn check_all_close(server: &Server, pending: Vec<PendingRequest>) {
    assert!(pending.len() > 70, "only {} routes were found", pending.len());
    server.node.set(LATER, LATER).await.expect("set");
    server.node.publish(Service::new(LATER)).await.expect("a valid service");
    let find_fault = async |mut pending: PendingRequest| {
        pending.connection.send(&pending.rest).await;
        match pending.connection.read_until_closed().await {
            None => Some(format!("{} stayed open", pending.label)),
            Some(text) if text.contains(LATER) => Some(format!("{} delivered the write", pending.label)),
            Some(_) => None,
        }
    };
    let outcomes = join_all(pending.into_iter().map(find_fault)).await;
    assert_eq!(server.node.get("held").await, Ok(None), "a delayed write took effect");
    let faults: Vec<String> = outcomes.into_iter().flatten().collect();
    assert!(faults.is_empty(), "{faults:#?}");
    assert_eq!(server.node.get(LATER).await, Ok(Some(LATER.into())));
    let services = server.node.catalog().await.expect("the node is running").instances.clone();
    let names: Vec<&str> = services.iter().map(|service| service.name.as_str()).collect();
    assert_eq!(names, [LATER]);
}

async fn revoke(server: &Server, token: &str) {
    server.node.revoke(&token.parse().expect("a token")).await.expect("the node is running");
}

#[tokio::test]
async fn revocation_closes_every_route_and_socket() {
    let server = start_with_large_store().await;
    let token = server.keys.token(cluster_name(), Role::Admin, HOUR);
    let pending = RouteWalker::open_all(&server, &token).await.expect("the token is valid");
    revoke(&server, &token).await;
    check_all_close(&server, pending).await;
}

#[tokio::test]
async fn expiry_closes_every_route_and_socket() {
    let server = start_with_large_store().await;
    // On a busy machine, the token can expire before all connections are open.
    for lifetime_s in [4, 12, 36, 108] {
        let token = server.keys.token(cluster_name(), Role::Admin, Duration::from_secs(lifetime_s));
        let Some(pending) = RouteWalker::open_all(&server, &token).await else { continue };
        let expiry_s = token.split('.').nth(4).expect("an expiry time").parse().expect("a number");
        let expiry = UNIX_EPOCH + Duration::from_secs(expiry_s);
        while let Ok(remaining) = expiry.duration_since(SystemTime::now()) {
            tokio::time::sleep(remaining).await;
        }
        return check_all_close(&server, pending).await;
    }
    panic!("every token was rejected");
}

#[tokio::test]
async fn unread_listing_omits_a_write_that_follows_the_revocation() {
    let server = start_with_large_store().await;
    let token = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut connection = server.connect("/").await;
    connection.send(&(request_start("GET", "/api/v1/keys", &token) + "connection: close\r\n\r\n")).await;
    assert_eq!(connection.head().await.status(), Some(200));
    revoke(&server, &token).await;
    server.node.set(LATER, LATER).await.expect("set");
    let body = connection.read_until_closed().await.expect("the connection closes");
    assert!(!body.contains(LATER));
    assert_eq!(body.ends_with("\r\n0\r\n\r\n"), body.contains("]}"), "a partial body must not look complete");
}

/// A reverse proxy sends the requests of many clients over one connection.
#[tokio::test]
async fn connection_belongs_to_the_latest_token_that_it_presented() {
    let server = Server::start().await;
    let earlier = server.keys.token(cluster_name(), Role::Read, HOUR);
    let latest = server.keys.token(cluster_name(), Role::Read, HOUR);
    let mut shared = server.connect("/").await;
    let mut exclusive = server.connect("/").await;
    exclusive.get("/api/v1/status", &earlier).await;
    shared.get("/api/v1/status", &earlier).await;
    shared.get("/api/v1/status", &latest).await;

    revoke(&server, &earlier).await;
    exclusive.read_until_closed().await.expect("the connection closes");
    assert_eq!(shared.get("/api/v1/status", &latest).await.status(), Some(200));

    shared.send("GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n").await;
    assert_eq!(shared.head().await.status(), Some(200));
    revoke(&server, &latest).await;
    shared.read_until_closed().await.expect("a request without a token does not release the connection");
}

#[tokio::test]
async fn token_that_revokes_itself_receives_the_response() {
    let server = Server::start().await;
    let token = server.keys.token(cluster_name(), Role::Admin, HOUR);
    let bearer = format!("Bearer {token}");
    let body = format!(r#"{{"token": "{token}"}}"#);
    let response =
        request(&server.node, "POST", "/api/v1/revocations", &[("authorization", &bearer)], &body).await;
    assert_eq!(response.status, 200, "{response:?}");
}
