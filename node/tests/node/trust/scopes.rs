use super::roles::observe;
use crate::support::{Client as Socket, LIMIT, Response, all_equal, check_problem, cluster, request, until};
use rumormill_api::{EntryView, Role};
use rumormill_core::Codec;
use rumormill_node::NodeHandle;
use rumormill_node::client::{Client, WatchStream};
use rumormill_node::trust::{Claims, Key, Keys, TokenId};
use rumormill_testkit::cluster::cluster_name;
use serde_json::{Value, json};
use std::time::Duration;
use tokio::time::timeout;
use tokio_tungstenite::tungstenite;

const HOUR: Duration = Duration::from_secs(3_600);

const PREFIXES: [&str; 2] = ["app/", "web/"];

/// Occurs in the value of every register outside the scope, and in every such name except `app`.
const SECRET: &str = "s3cret";

/// Registers that sort before, between and after the two prefixes.
const OUTSIDE: [&str; 7] =
    ["a-s3cret", "app", "app%2Fs3cret", "app0s3cret", "apple/s3cret", "other/app/s3cret", "zone/s3cret"];

pub(crate) const INSIDE: [&str; 4] = ["app/a", "app/dir/b", "web/a", "web/b"];

/// Paths of keys outside the scope, as a client sends them. The token ID is the one that [`populate`] revokes.
pub(crate) const OUTSIDE_PATHS: [&str; 14] = [
    "app",
    "%61pp",
    "app%252Fs3cret",
    "app0s3cret",
    "apple/s3cret",
    "apple%2Fs3cret",
    "other/app/s3cret",
    "APP/a",
    "s3cret-counter",
    "s3cret-set",
    "s3cret-missing",
    "rumormill:revoked:s3cretAAAAA",
    "rumormill%3Arevoked%3As3cretAAAAA",
    "%FFapp/a",
];

pub(crate) fn scoped_token(keys: &Keys, role: Role, prefixes: &[&str]) -> String {
    let claims = Claims::new(role).named("deploy-bot").expect("a valid name");
    keys.token_with(cluster_name(), &claims.scoped(prefixes.iter().copied()).expect("a valid scope"), HOUR)
}

/// Writes keys of all kinds outside the scope, a reserved key, and registers inside the scope.
pub(crate) async fn populate(node: &NodeHandle) {
    for (keys, value) in [(&OUTSIDE[..], SECRET), (&INSIDE[..], "visible")] {
        for key in keys {
            node.set(key, value).await.expect("set");
        }
    }
    node.increment("s3cret-counter", 1).await.expect("increment");
    node.set_add("s3cret-set", SECRET).await.expect("add");
    node.revoke(&"s3cretAAAAA".parse().expect("a token ID")).await.expect("revoke");
}

pub(crate) async fn entries_outside(node: &NodeHandle) -> Vec<EntryView> {
    let mut entries = node.keys("").await.expect("the node is running");
    entries.retain(|entry| !PREFIXES.iter().any(|prefix| entry.key.starts_with(prefix)));
    entries
}

/// Returns the token names in the history of a key, newest first.
pub(crate) async fn authors(node: &NodeHandle, keys: &Keys, key: &str) -> Vec<Value> {
    let client = Client::new(&node.url()).expect("a URL").with_keys(keys, cluster_name());
    let history: Value = client.get(&format!("history/keys/{key}")).await.expect("the client has the key");
    history["versions"].as_array().expect("a list").iter().map(|version| version["token"].clone()).collect()
}

#[track_caller]
pub(crate) fn assert_no_leak(text: &str) {
    for leak in [SECRET, "\"app\"", "rumormill:revoked"] {
        assert!(!text.contains(leak), "{leak} appears in {text}");
    }
}

/// Two nodes with keys inside and outside the scope of a write token.
struct Fixture {
    nodes: Vec<NodeHandle>,
    keys: Keys,
    token: String,
}

impl Fixture {
    async fn start() -> Self {
        let keys = Keys::from(Key::random());
        let nodes = cluster(2, |builder| builder.keys(keys.clone())).await;
        populate(&nodes[0]).await;
        all_equal(&nodes).await;
        Self { nodes, token: scoped_token(&keys, Role::Write, &PREFIXES), keys }
    }

    /// Sends a request with the token, and checks the response for leaks.
    async fn send(&self, method: &str, path: &str, headers: &[(&str, &str)], body: &str) -> Response {
        let bearer = format!("Bearer {}", self.token);
        let headers = [headers, &[("authorization", bearer.as_str())]].concat();
        let response = request(&self.nodes[0], method, path, &headers, body).await;
        assert_no_leak(&format!("{:?} {}", response.headers, response.body));
        response
    }

    async fn get(&self, path: &str) -> Value {
        let response = self.send("GET", &format!("/api/v1/{path}"), &[], "").await;
        assert_eq!(response.status, 200, "{path}: {response:?}");
        response.json()
    }

    async fn follow(&self, path: &str, after: Option<&str>) -> WatchStream {
        let client = Client::new(&self.nodes[0].url()).expect("a URL").with_token(&self.token);
        client.expect("a token").subscribe(path, after).await.expect("the stream opens")
    }
}

/// Returns the next event, or `None` for a reset.
async fn next_event(stream: &mut WatchStream) -> Option<Value> {
    let event = timeout(LIMIT, stream.next_as::<Value>()).await.expect("an event arrives in time");
    let event = event.expect("a valid event").expect("the stream is open");
    assert_no_leak(&format!("{event:?}"));
    event
}

async fn next_key(stream: &mut WatchStream) -> Value {
    next_event(stream).await.expect("not a reset")["key"].clone()
}

fn names(entries: &Value) -> Vec<&str> {
    entries.as_array().expect("a list").iter().map(|entry| entry["key"].as_str().expect("a key")).collect()
}

/// How a route treats a scoped token.
enum Expected {
    /// The route accepts the given key, with the given body, and refuses keys outside the scope.
    Keyed(&'static str, &'static str),
    /// The route responds with this status to an empty object for a key in the scope, and refuses other keys.
    KeyedStatus(u16),
    /// The route responds with this status.
    Status(u16),
    Stream,
    Refused,
}

/// A route that is added later must refuse scoped tokens, unless it is also added here.
fn expected_access(method: &str, route: &str) -> Expected {
    match (method, route) {
        ("GET", "keys/{key}") => Expected::Keyed("app/a", ""),
        ("PUT", "keys/{key}") => Expected::Keyed("app%2Fnew", r#"{"value": 1}"#),
        ("DELETE", "keys/{key}") => Expected::Keyed("%77eb/b", ""),
        ("GET", "counters/{name}") => Expected::Keyed("app/counter", ""),
        ("POST", "counters/{name}") => Expected::Keyed("app/counter", r#"{"by": 1}"#),
        ("GET", "sets/{name}") => Expected::Keyed("app/set", ""),
        ("POST", "sets/{name}") => Expected::Keyed("app/set", r#"{"add": 2}"#),
        ("POST", "restores/{key}") => Expected::Keyed("app/set", r#"{"kind": "set", "values": [3]}"#),
        ("GET", "keys" | "status" | "trace" | "trace/facts" | "minutes" | "incidents" | "config")
        | (
            "GET",
            "members" | "services" | "prometheus/targets" | "owners/{key}" | "seen/{node}/{generation}",
        ) => Expected::Status(200),
        ("GET", "watch/services") => Expected::Status(426),
        ("GET", "rollouts" | "deployments" | "lineage") | ("POST", "restores") => Expected::Status(200),
        ("GET" | "DELETE", "rollouts/{key}") => Expected::KeyedStatus(404),
        ("GET", "deployments/{key}") => Expected::KeyedStatus(404),
        ("DELETE", "halts/{key}" | "stalls/{key}") => Expected::KeyedStatus(409),
        ("DELETE", "deployments/{key}") | ("GET", "chunks/{key}") => Expected::KeyedStatus(400),
        ("POST", "rollouts/{key}" | "deployments/{key}" | "diffs/{key}" | "chunks/{key}") => {
            Expected::KeyedStatus(422)
        }
        // The tests of rollouts check what a consumer with a valid body receives.
        ("PUT", "consumers/{id}" | "inventory") => Expected::Status(415),
        ("DELETE", "consumers/{id}") => Expected::Status(204),
        ("GET", "dns") => Expected::Status(404),
        ("GET", "watch" | "watch/cluster" | "watch/owners/{key}") => Expected::Stream,
        _ => Expected::Refused,
    }
}

fn fill(route: &str, key: &str) -> String {
    route
        .replace("{key}", key)
        .replace("{name}", key)
        .replace("{id}", "c")
        .replace("{node}", "n02")
        .replace("{generation}", "1")
}

#[tokio::test]
async fn every_documented_route_enforces_the_scope() {
    let fixture = Fixture::start().await;
    let node = &fixture.nodes[0];
    node.increment("app/counter", 1).await.expect("increment");
    node.set_add("app/set", 1).await.expect("add");
    let before = entries_outside(node).await;
    let document = fixture.get("openapi.json").await;
    let mut walked = 0;
    for (path, methods) in document["paths"].as_object().expect("paths") {
        let route = path.strip_prefix("/api/v1/").expect("the base path");
        for method in methods.as_object().expect("methods").keys().map(|method| method.to_uppercase()) {
            walked += 1;
            match expected_access(&method, route) {
                Expected::Keyed(key, body) => {
                    let response = fixture.send(&method, &fill(path, key), &[], body).await;
                    assert_eq!(response.status, 200, "{method} {path}: {response:?}");
                    // A failed precondition would return the current entry.
                    for condition in [&[][..], &[("if-match", "\"0\"")], &[("if-none-match", "*")]] {
                        for key in OUTSIDE_PATHS.into_iter().chain(["/app/a"]) {
                            let response = fixture.send(&method, &fill(path, key), condition, body).await;
                            check_problem(&response, 403, "scope", "'app/' or 'web/'");
                        }
                    }
                }
                Expected::KeyedStatus(status) => {
                    let response = fixture.send(&method, &fill(path, "app/a"), &[], "{}").await;
                    assert_eq!(response.status, status, "{method} {path}: {response:?}");
                    for key in OUTSIDE_PATHS {
                        let response = fixture.send(&method, &fill(path, key), &[], "{}").await;
                        check_problem(&response, 403, "scope", "'app/' or 'web/'");
                    }
                }
                Expected::Status(status) => {
                    let response = fixture.send(&method, &fill(path, "apple/s3cret"), &[], "").await;
                    assert_eq!(response.status, status, "{method} {path}: {response:?}");
                }
                Expected::Stream => {
                    let mut stream = fixture.follow(&fill(route, "apple/s3cret"), Some("0")).await;
                    while next_event(&mut stream).await.is_none() {}
                }
                Expected::Refused => {
                    for key in ["app/a", "apple/s3cret"] {
                        let response = fixture.send(&method, &fill(path, key), &[], "{}").await;
                        assert_eq!(response.status, 403, "{method} {path}: {response:?}");
                    }
                }
            }
        }
    }
    assert!(walked > 30, "{walked}");
    for path in ["/metrics", "/api/v1/added-later", "/api/v1/members/added-later"] {
        check_problem(&fixture.send("GET", path, &[], "").await, 403, "scope", "without a scope");
    }
    assert_eq!(fixture.send("HEAD", "/api/v1/keys/app", &[], "").await.status, 403);
    assert_eq!(fixture.send("HEAD", "/api/v1/keys/app/a", &[], "").await.status, 200);
    assert_eq!(node.get("app/new").await, Ok(Some(json!(1))));
    assert_eq!(node.get("web/b").await, Ok(None));
    assert_eq!(node.catalog().await.expect("the node is running").instances, []);
    assert_eq!(entries_outside(node).await, before);
}

#[tokio::test]
async fn scoped_read_token_cannot_write() {
    let mut fixture = Fixture::start().await;
    fixture.token = scoped_token(&fixture.keys, Role::Read, &PREFIXES);
    assert_eq!(fixture.get("keys/app/a").await["value"], "visible");
    check_problem(&fixture.send("DELETE", "/api/v1/keys/app/a", &[], "").await, 403, "role", "'write'");
}

#[tokio::test]
async fn listings_and_cursors_depend_only_on_the_scope() {
    let fixture = Fixture::start().await;
    for (prefix, expected) in [("", &INSIDE[..]), ("app", &INSIDE[..2]), ("app/d", &INSIDE[1..2])] {
        assert_eq!(names(&fixture.get(&format!("keys?prefix={prefix}")).await["keys"]), expected);
    }
    for limit in 1..=5 {
        let mut after = "a".to_owned();
        for expected in INSIDE.chunks(limit) {
            let page = fixture.get(&format!("keys?limit={limit}&after={}", after)).await;
            assert_eq!(names(&page["keys"]), expected);
            let last = expected.last().copied();
            assert_eq!(page["next"].as_str(), last.filter(|last| *last != "web/b"), "{page}");
            after = page["next"].as_str().unwrap_or_default().to_owned();
        }
    }
    for route in ["keys", "watch"] {
        for prefix in ["apple", "rumormill:", "app%252F"] {
            let response = fixture.send("GET", &format!("/api/v1/{route}?prefix={prefix}"), &[], "").await;
            check_problem(&response, 403, "scope", "the requested keys are outside");
        }
    }
    // A long listing is streamed in batches.
    for number in 0..3_000 {
        fixture.nodes[0].set(&format!("{}n{number}", PREFIXES[number % 2]), 1).await.expect("set");
    }
    let client = Client::new(&fixture.nodes[0].url()).expect("a URL").with_token(&fixture.token);
    let all: Value = client.expect("a token").get("keys").await.expect("a listing");
    assert_no_leak(&all.to_string());
    assert_eq!(names(&all["keys"]).len(), 3_000 + INSIDE.len());
}

#[tokio::test]
async fn status_and_traces_describe_only_the_scope() {
    let fixture = Fixture::start().await;
    let status = fixture.get("status").await;
    assert_eq!([&status["store"]["keys"], &status["store"]["bytes"]], [0, 0]);
    assert_eq!((&status["scope"], &status["capacity"]), (&json!(PREFIXES), &Value::Null));
    for route in ["trace", "trace/facts"] {
        assert!(fixture.get(route).await.to_string().contains("app/dir/b"), "{route}");
    }
}

#[tokio::test]
async fn watch_is_filtered_in_snapshots_changes_and_resumptions() {
    let mut fixture = Fixture::start().await;
    let node = fixture.nodes[0].clone();
    let mut stream = fixture.follow("watch", Some("0")).await;
    assert_eq!(next_event(&mut stream).await, None);
    for key in INSIDE {
        assert_eq!(next_key(&mut stream).await, key);
        // The store's last key is outside the scope, but the end of the snapshot must still be marked.
        assert_eq!(stream.last_event_id() != Some("0"), key == "web/b", "{key}");
    }
    let position = stream.last_event_id().expect("an ID").to_owned();
    node.set("apple/s3cret", SECRET).await.expect("set");
    node.delete("app").await.expect("delete");
    node.set("web/c", 1).await.expect("set");
    assert_eq!(next_key(&mut stream).await, "web/c");
    for path in ["watch", "watch?prefix=w"] {
        assert_eq!(next_key(&mut fixture.follow(path, Some(&position)).await).await, "web/c");
    }

    fixture.token = scoped_token(&fixture.keys, Role::Read, &["é/", "è/"]);
    node.set("ê-s3cret", SECRET).await.expect("set");
    let mut stream = fixture.follow("watch", Some("0")).await;
    assert_eq!(next_event(&mut stream).await, None);
    assert_ne!(stream.last_event_id(), Some("0"), "an empty snapshot is complete at the reset");
}

/// An observer that checks every message for leaks, and keeps all of them.
struct Observer {
    socket: Socket,
    received: Vec<Value>,
}

impl Observer {
    async fn connect(node: &NodeHandle, token: &str) -> Self {
        Self { socket: observe(node, token).await.expect("the token is accepted"), received: Vec::new() }
    }

    async fn find(&mut self, pick: impl Fn(&Value) -> bool) -> Value {
        let search = async {
            while !self.received.iter().any(&pick) {
                let message = self.socket.json().await;
                assert_no_leak(&message.to_string());
                self.received.push(message);
            }
        };
        timeout(LIMIT, search).await.expect("the message arrives in time");
        self.received.iter().find(|message| pick(message)).expect("it was found").clone()
    }

    async fn execute(&mut self, command: Value) -> Value {
        self.request(json!({ "command": command })).await
    }

    async fn request(&mut self, mut request: Value) -> Value {
        let id = self.received.len();
        request["id"] = id.into();
        self.socket.text(&request.to_string()).await;
        self.find(|message| message["answer"]["id"] == id).await["answer"]["reply"].clone()
    }
}

#[tokio::test]
async fn observer_reads_and_writes_only_the_scope() {
    let fixture = Fixture::start().await;
    let mut observer = Observer::connect(&fixture.nodes[0], &fixture.token).await;
    let snapshot = &observer.find(|message| message["snapshot"].is_object()).await["snapshot"];
    assert_eq!(names(&snapshot["entries"]), INSIDE);
    assert_eq!((&snapshot["badge"], &snapshot["status"]["store"]["keys"]), (&Value::Null, &json!(0)));

    fixture.nodes[0].set("zone/s3cret", "changed s3cret").await.expect("set");
    fixture.nodes[0].delete("a-s3cret").await.expect("delete");
    fixture.nodes[0].set("web/later", 1).await.expect("set");
    for part in ["/update/entries", "/trace/records", "/trace/facts"] {
        observer
            .find(|message| {
                message.pointer(part).is_some_and(|field| field.to_string().contains("web/later"))
            })
            .await;
    }

    let before = entries_outside(&fixture.nodes[0]).await;
    let is_refused = |reply: &Value| reply["refused"].as_str().is_some_and(|why| why.contains("scope"));
    for (name, field) in [
        ("set", "value"),
        ("put", "value"),
        ("add", "element"),
        ("remove", "element"),
        ("increment", "by"),
        ("delete", ""),
    ] {
        for key in
            [format!("app/{name}").as_str(), "app", "apple/s3cret", "s3cret-set", "rumormill:revoked:x"]
        {
            let arguments =
                if field.is_empty() { json!({ "key": key }) } else { json!({ "key": key, field: 1 }) };
            let reply = observer.execute(json!({ name: arguments })).await;
            let is_inside = key.starts_with("app/");
            assert_eq!(
                (is_refused(&reply), reply["refused"].is_null()),
                (!is_inside, is_inside),
                "{name}: {reply}"
            );
        }
    }
    assert_eq!(entries_outside(&fixture.nodes[0]).await, before);
    all_equal(&fixture.nodes).await;

    // The second node receives the queries with the cluster key and knows nothing of the scope.
    for at in ["n01", "n02"] {
        let mut query =
            async |query: Value| observer.execute(json!({ "query": { "at": at, "query": query } })).await;
        for plain in ["services", "config", "incidents", "minutes"] {
            assert!(query(json!(plain)).await["shown"].is_object(), "{at}: {plain}");
        }
        assert_eq!(query(json!("members")).await["shown"]["status"]["store"]["keys"], 0);
        for trace in
            [json!("past"), json!({ "trace": { "after_us": 0 } }), json!({ "recent": { "after_us": 0 } })]
        {
            let reply = query(trace).await;
            assert!(reply["shown"].to_string().contains("app/set"), "{at}: {reply}");
        }
        for key in ["app/a", "app", "apple/s3cret"] {
            for keyed in
                [json!({ "versions": { "key": key } }), json!({ "arrival": { "key": key, "after_us": 0 } })]
            {
                let reply = query(keyed).await;
                assert_eq!(
                    (is_refused(&reply), reply["shown"].is_object()),
                    (key != "app/a", key == "app/a")
                );
            }
        }
        let inside = observer.request(json!({ "sample": at, "key": "app/a" })).await;
        assert!(inside["shown"]["entry"].is_object(), "{at}: {inside}");
        let outside = observer.request(json!({ "sample": at, "key": "apple/s3cret" })).await;
        assert!(is_refused(&outside), "{at}: {outside}");
        let reply = observer.execute(json!({ "configure": { "at": at, "changes": { "fanout": 2 } } })).await;
        assert!(reply["refused"].is_string(), "{reply}");
    }

    let failover = observer.find(|message| message["token"]["at"] == "n02").await;
    let mut observer =
        Observer::connect(&fixture.nodes[1], failover["token"]["token"].as_str().expect("a token")).await;
    let snapshot = observer.find(|message| message["snapshot"].is_object()).await;
    assert!(names(&snapshot["snapshot"]["entries"]).contains(&"web/later"));
}

#[tokio::test]
async fn history_names_the_token_of_http_and_observer_writes() {
    let fixture = Fixture::start().await;
    fixture.send("PUT", "/api/v1/keys/app/new", &[], r#"{"value": 1}"#).await;
    fixture.send("DELETE", "/api/v1/keys/app/new", &[], "").await;
    let mut observer = Observer::connect(&fixture.nodes[0], &fixture.token).await;
    observer.execute(json!({ "set": { "key": "app/new", "value": 2 } })).await;
    assert_eq!(authors(&fixture.nodes[0], &fixture.keys, "app/new").await, ["deploy-bot"; 3]);

    let failover = observer.find(|message| message["token"]["at"] == "n02").await;
    let failover = failover["token"]["token"].as_str().expect("a token");
    let mut observer = Observer::connect(&fixture.nodes[1], failover).await;
    observer.execute(json!({ "set": { "key": "web/new", "value": 1 } })).await;
    assert_eq!(authors(&fixture.nodes[1], &fixture.keys, "web/new").await, ["deploy-bot"]);
}

#[tokio::test]
async fn scoped_token_cannot_join_as_a_browser_client() {
    let fixture = Fixture::start().await;
    let named = Claims::new(Role::Write).named("ann").expect("a valid name");
    let named = fixture.keys.token_with(cluster_name(), &named, HOUR);
    for origin in ["", "http://127.0.0.1"] {
        let join = async |token: &str| {
            let offered = format!("{}, {token}", Codec::Postcard.subprotocol());
            Socket::try_connect(&fixture.nodes[0], "/gossip", &offered, &[("origin", origin)]).await.map(drop)
        };
        let refused = join(&fixture.token).await;
        assert!(
            matches!(&refused, Err(tungstenite::Error::Http(field)) if field.status() == 403),
            "{refused:?}"
        );
        join(&named).await.expect("a name alone does not limit a token");
    }
}

#[tokio::test]
async fn rejection_gives_a_reason_that_another_origin_can_read() {
    let mut fixture = Fixture::start().await;
    let client =
        Client::new(&fixture.nodes[0].url()).expect("a URL").with_keys(&fixture.keys, cluster_name());
    let post = async |route: &str, body: Value| -> Value {
        client.send(hyper::Method::POST, route, Some(&body)).await.expect("the client has the key")
    };
    let [by_token, by_id] = [(); 2].map(|()| scoped_token(&fixture.keys, Role::Read, &PREFIXES));
    post("revocations", json!({ "token": by_token })).await;
    post("revocations", json!({ "token": by_id.parse::<TokenId>().expect("an ID").to_string() })).await;
    let code = post("codes", json!({ "role": "read" })).await["code"].as_str().expect("a code").to_owned();
    for (token, reason) in [
        (fixture.token.clone(), None),
        (by_token, Some("token-revoked")),
        (by_id, Some("token-revoked")),
        (fixture.keys.token(cluster_name(), Role::Read, Duration::ZERO), Some("token-expired")),
        (fixture.keys.token("other", Role::Read, HOUR), Some("token-unknown")),
        ("rmc1.unknown".to_owned(), Some("code-invalid")),
        (code, Some("code-unredeemed")),
    ] {
        fixture.token = token;
        let is_rejected = async || {
            let response =
                fixture.send("GET", "/api/v1/status", &[("origin", "https://pages.example")], "").await;
            assert_eq!(response.headers["access-control-allow-origin"], "https://pages.example");
            let status = if reason.is_some() { 401 } else { 200 };
            (response.status == status && response.json()["reason"].as_str() == reason).then_some(())
        };
        until(&format!("the reason {reason:?}"), is_rejected).await;
    }
}

#[tokio::test]
async fn full_store_does_not_reveal_its_size() {
    let keys = Keys::from(Key::random());
    let bearer = format!("Bearer {}", scoped_token(&keys, Role::Write, &PREFIXES));
    let builder = || crate::support::node("a").keys(keys.clone());
    for limited in [builder().store_bytes_max(50_000), builder().store_memory_max(50_000)] {
        let node = limited.start().await.expect("the node starts");
        node.set("other", "x".repeat(60_000)).await.expect("set");
        let headers = [("authorization", bearer.as_str())];
        let response = request(&node, "PUT", "/api/v1/keys/app/a", &headers, r#"{"value": 1}"#).await;
        check_problem(&response, 507, "full", "the store is full");
        let detail = response.json()["detail"].to_string();
        assert!(!detail.contains(char::is_numeric), "{detail}");
    }
}
