use crate::support::plain_node;
use crate::support::{
    all_read, check_problem, cluster, metric, node, node_with_default_key, quick, request, skip_seconds,
};
use rumormill_api::{MemberList, Protection, StatusView};
use rumormill_core::store::VALUE_BYTES_MAX;
use rumormill_core::{Status, Strategy, Tuning};
use rumormill_node::client::{Client, ClientError};
use rumormill_node::trust::Key;
use rumormill_node::{NodeBuilder, StartError};
use rumormill_testkit::testing::free_ports;
use serde_json::{Value, json};
use std::io::ErrorKind;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

#[tokio::test]
async fn status_and_members_routes_report_cluster_state() {
    let nodes = cluster(2, |builder| builder).await;
    let answer = request(&nodes[0], "GET", "/api/v1/status", &[], "").await;
    assert_eq!(answer.headers["content-type"], "application/json");
    let status: StatusView = serde_json::from_value(answer.json()).expect("a status");
    assert_eq!((status.node, status.status), (nodes[0].id().clone(), Status::Alive));
    assert_eq!(status.members[&Status::Alive], 2);
    assert_eq!(status.tuning, quick());
    let list: MemberList =
        serde_json::from_value(request(&nodes[0], "GET", "/api/v1/members", &[], "").await.json())
            .expect("members");
    assert_eq!(list.members.iter().map(|member| member.is_self).collect::<Vec<_>>(), [true, false]);
    assert_eq!(list.members[1].address.as_deref(), Some(nodes[1].address().as_str()));
    assert_eq!(request(&nodes[0], "GET", "/healthz", &[], "").await.body, "ok\n");
}

/// HAProxy sends `OPTIONS` without a `Host` header, and with the path `/` unless another is configured.
#[tokio::test]
async fn options_requests_reach_the_probes() {
    let node = node("probed").start().await.expect("the node starts");
    node.ready().await.expect("the node is running");
    let status = async |path: &str| {
        let mut stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
        stream
            .write_all(format!("OPTIONS {path} HTTP/1.0\r\n\r\n").as_bytes())
            .await
            .expect("the node reads");
        let mut response = String::new();
        stream.read_to_string(&mut response).await.expect("the node responds");
        response[9..12].to_owned()
    };
    assert_eq!([status("/healthz").await, status("/readyz").await, status("/").await], ["200"; 3]);
    node.drain().await.expect("the node is running");
    assert_eq!(
        [status("/healthz").await, status("/readyz/").await, status("/").await],
        ["200", "503", "503"]
    );
}

#[tokio::test]
async fn trailing_slash_is_ignored_except_in_a_key() {
    let node = node("slash").start().await.expect("the node starts");
    for path in
        ["/healthz/", "/metrics/", "/api/v1/status/", "/api/v1/openapi.json/", "/api/v1/seen/slash/1/"]
    {
        assert_eq!(request(&node, "GET", path, &[], "").await.status, 200, "{path}");
    }
    for path in ["keys/a", "keys/a/"] {
        assert_eq!(
            request(&node, "PUT", &format!("/api/v1/{path}"), &[], r#"{"value": 1}"#).await.status,
            200
        );
    }
    assert_eq!(request(&node, "POST", "/api/v1/counters/c/", &[], "{}").await.json()["name"], "c/");
    let keys = async |path| {
        let list = request(&node, "GET", path, &[], "").await.json();
        list["keys"].as_array().expect("a list").iter().map(|entry| entry["key"].clone()).collect::<Vec<_>>()
    };
    assert_eq!(keys("/api/v1/keys/").await, ["a", "a/", "c/"]);
    assert_eq!(keys("/api/v1/keys/?prefix=a").await, ["a", "a/"]);
    assert_eq!(request(&node, "DELETE", "/api/v1/keys/", &[], "").await.status, 405);
}

#[tokio::test]
async fn keys_and_counters_are_written_and_read() {
    let nodes = cluster(2, |builder| builder).await;
    let put = request(&nodes[0], "PUT", "/api/v1/keys/app/title%20one", &[], r#"{"value": "x"}"#).await;
    assert_eq!((put.status, put.json()["key"].as_str()), (200, Some("app/title one")), "{put:?}");
    let post = request(&nodes[0], "POST", "/api/v1/counters/hits", &[], r#"{"by": 41}"#).await;
    assert_eq!(post.json(), json!({ "name": "hits", "value": 41 }));
    let one = request(&nodes[0], "POST", "/api/v1/counters/hits", &[], "{}").await;
    assert_eq!(one.json()["value"], 42);
    all_read(&nodes, "hits", &json!(42)).await;
    all_read(&nodes, "app/title one", &json!("x")).await;
    let read = request(&nodes[1], "GET", "/api/v1/counters/hits", &[], "").await;
    assert_eq!(read.json(), json!({ "name": "hits", "value": 42 }));
    let read = request(&nodes[1], "GET", "/api/v1/keys/app%2Ftitle%20one", &[], "").await;
    assert_eq!((&read.json()["value"], &read.json()["author"]), (&json!("x"), &json!("n01")));
    let listed = request(&nodes[1], "GET", "/api/v1/keys?prefix=app/", &[], "").await.json();
    assert_eq!(listed["keys"].as_array().map(Vec::len), Some(1));
    let all = request(&nodes[1], "GET", "/api/v1/keys", &[], "").await.json();
    assert_eq!(all["keys"].as_array().map(Vec::len), Some(2));
}

#[tokio::test]
async fn invalid_requests_return_specific_problems() {
    let node = node("strict").start().await.expect("start");
    node.set("text", "x").await.expect("set");
    node.increment("max", i64::MAX).await.expect("increment");
    let long = format!("/api/v1/keys/{}", "k".repeat(257));
    let large = json!({ "value": "v".repeat(VALUE_BYTES_MAX) }).to_string();
    let huge = format!("{{\"value\": \"{}\"}}", "v".repeat(9 * VALUE_BYTES_MAX));
    let deep = format!("{{\"value\": {}{}}}", "[".repeat(101), "]".repeat(101));
    let cases = [
        ("GET", "/api/v1/keys/none", "", 404, "no-such-key", "'none'"),
        ("GET", "/api/v1/counters/none", "", 404, "no-such-key", "'none'"),
        ("GET", "/api/v1/counters/text", "", 409, "wrong-kind", "'text' is a register"),
        ("GET", long.as_str(), "", 400, "invalid-key", "256 bytes"),
        ("PUT", long.as_str(), r#"{"value": 1}"#, 400, "invalid-key", "256 bytes"),
        ("PUT", "/api/v1/keys/a%00b", r#"{"value": 1}"#, 400, "invalid-key", "control characters"),
        ("PUT", "/api/v1/keys/a%2F..%2Fb", r#"{"value": 1}"#, 400, "invalid-key", "URLs normalise them"),
        ("PUT", "/api/v1/keys/deep", deep.as_str(), 422, "invalid-value", "100 lists and objects"),
        ("PUT", "/api/v1/keys/a%FFb", r#"{"value": 1}"#, 400, "invalid-path", "UTF-8"),
        ("PUT", "/api/v1/keys/max", r#"{"value": 1}"#, 409, "wrong-kind", "'max' is a counter"),
        ("PUT", "/api/v1/keys/k", "{", 400, "invalid-body", "EOF"),
        ("PUT", "/api/v1/keys/k", r#"{"valeu": 1}"#, 422, "invalid-body", "unknown field `valeu`"),
        ("PUT", "/api/v1/keys/k", "{}", 422, "invalid-body", "missing field `value`"),
        ("PUT", "/api/v1/keys/k", large.as_str(), 413, "value-too-large", "65536 bytes"),
        ("PUT", "/api/v1/keys/k", huge.as_str(), 413, "value-too-large", "must not exceed 524288 bytes"),
        ("POST", "/api/v1/counters/text", "{}", 409, "wrong-kind", "'text' is a register"),
        ("POST", "/api/v1/counters/max", "{}", 409, "counter-overflow", "would overflow"),
        ("POST", "/api/v1/counters/c", r#"{"by": 1.5}"#, 422, "invalid-body", "expected i64"),
        ("POST", "/api/v1/join", r#"{"url": "wss://x"}"#, 400, "invalid-address", "TLS"),
        ("POST", "/api/v1/join", r#"{"url": "ftp://x"}"#, 400, "invalid-address", "http://127.0.0.1:7700"),
        ("GET", "/api/v1/keys?prefxi=a", "", 400, "invalid-query", "prefxi"),
        ("PATCH", "/api/v1/config", r#"{"fanuot": 2}"#, 422, "unknown-field", "did you mean 'fanout'?"),
        ("PATCH", "/api/v1/config", r#"{"log": "info"}"#, 422, "unknown-field", "unknown setting 'log'"),
        (
            "PATCH",
            "/api/v1/config",
            r#"{"fanout": "two"}"#,
            422,
            "invalid-value",
            "invalid value \"two\" for 'fanout'",
        ),
        ("PATCH", "/api/v1/config", r#"{"fanout": 65}"#, 422, "out-of-range", "0 to 64"),
        ("PATCH", "/api/v1/config", r#"{"strategy": "plum"}"#, 422, "invalid-value", "hybrid"),
        ("POST", "/api/v1/counters/c", "[1]", 422, "invalid-body", "expected an object"),
        ("PATCH", "/api/v1/config", "[]", 422, "invalid-body", "expected an object"),
        ("GET", "/api/v1/nothing", "", 404, "no-such-route", "/api/v1/status"),
        ("GET", "/api/v2/status", "", 404, "no-such-route", "/api/v1/status"),
        ("POST", "/anything", "", 404, "no-such-route", "/anything"),
        ("POST", "/api/v1/status", "", 405, "method-not-allowed", "POST does not apply"),
        ("PUT", "/metrics", "", 405, "method-not-allowed", "PUT does not apply"),
    ];
    for (method, path, body, status, kind, detail) in cases {
        let answer = request(&node, method, path, &[], body).await;
        check_problem(&answer, status, kind, detail);
    }
    let answer = request(&node, "PUT", "/api/v1/keys/k", &[("content-type", "text/plain")], "{}").await;
    check_problem(&answer, 415, "not-json", "application/json");
    let answer = request(&node, "POST", "/api/v1/status", &[], "").await;
    assert_eq!(answer.headers["allow"], "GET,HEAD");
    assert_eq!(node.get("k").await, Ok(None), "no rejected request wrote anything");
    assert_eq!(node.tuning().await, Ok(quick()));
}

#[tokio::test]
async fn the_configuration_is_patched_field_by_field() {
    let node = node("patched").start().await.expect("start");
    let patch =
        r#"{"strategy": "tree", "limiter": {"window": {"tokens": 9, "period_us": 1000000, "reserve": 1}}}"#;
    let answer = request(&node, "PATCH", "/api/v1/config", &[], patch).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    let tuning: Tuning = serde_json::from_value(answer.json()).expect("a tuning");
    assert_eq!(
        (tuning.strategy, tuning.fanout, tuning.interval_us),
        (Strategy::Tree, 1, quick().interval_us)
    );
    assert_eq!(node.tuning().await, Ok(tuning));
    let read = request(&node, "GET", "/api/v1/config", &[], "").await.json();
    assert_eq!(read["limiter"]["window"]["tokens"], 9);
}

#[tokio::test]
async fn join_and_leave_routes_change_membership() {
    let here = node("here").start().await.expect("start");
    let there = node("there").start().await.expect("start");
    let body = json!({ "url": there.url() }).to_string();
    let answer = request(&here, "POST", "/api/v1/join", &[], &body).await;
    assert_eq!((answer.status, answer.json()), (200, json!({ "found": "there" })));
    crate::support::holds(&there, here.id(), Status::Alive).await;
    let left = request(&here, "POST", "/api/v1/leave", &[], "").await;
    assert_eq!((left.status, &left.json()["status"]), (200, &json!("left")), "{left:?}");
    crate::support::holds(&there, here.id(), Status::Left).await;
    let answer = request(&here, "PUT", "/api/v1/keys/k", &[], r#"{"value": 1}"#).await;
    check_problem(&answer, 503, "left", "leaving the cluster");
    assert_eq!(answer.headers["retry-after"], "1");
}

#[tokio::test]
async fn the_trace_can_be_fetched() {
    let node = node("traced").start().await.expect("start");
    node.set("k", 1).await.expect("set");
    let trace = request(&node, "GET", "/api/v1/trace", &[], "").await.json();
    let events: Vec<_> = trace.as_array().expect("records").iter().map(|record| &record["event"]).collect();
    assert!(events[0].get("started").is_some(), "{trace}");
    assert!(events.iter().any(|event| event["wrote"] == json!({ "key": "k", "what": "set" })), "{trace}");
    for _ in 0..rumormill_node::events::RECENT_MAX {
        node.set("k", 2).await.expect("set");
    }
    let trace = request(&node, "GET", "/api/v1/trace", &[], "").await.json();
    assert!(trace[0]["event"]["skipped"].as_u64().is_some_and(|skipped| skipped > 0), "{}", trace[0]);
    assert_eq!(trace.as_array().map(Vec::len), Some(rumormill_node::events::RECENT_MAX + 1));

    // `after_us` returns only the newer records.
    let times = |trace: &Value| -> Vec<u64> {
        trace
            .as_array()
            .expect("records")
            .iter()
            .map(|record| record["at"].as_u64().expect("a time"))
            .collect()
    };
    let known = times(&trace)[rumormill_node::events::RECENT_MAX - 20];
    let rest = request(&node, "GET", &format!("/api/v1/trace?after_us={known}"), &[], "").await.json();
    let rest = times(&rest);
    assert!((1..=1_000).contains(&rest.len()), "{known}: {rest:?}");
    assert!(rest.iter().all(|at| *at > known), "{known}: {rest:?}");
    assert_eq!(request(&node, "GET", "/api/v1/trace?after=1", &[], "").await.status, 400);
}

#[tokio::test]
async fn metrics_reflect_writes_and_membership() {
    let nodes = cluster(2, |builder| builder).await;
    nodes[0].set("k", 1).await.expect("set");
    all_read(&nodes, "k", &json!(1)).await;
    let answer = request(&nodes[0], "GET", "/metrics", &[], "").await;
    assert_eq!(answer.headers["content-type"], "text/plain; version=0.0.4; charset=utf-8");
    for line in [
        "rumormill_members{status=\"alive\"} 2",
        "rumormill_members{status=\"down\"} 0",
        "rumormill_store_keys 1",
        "rumormill_store_version 1",
        "rumormill_messages_total{direction=\"sent\",kind=\"rumor\"} 1",
        "# TYPE rumormill_message_bytes_total counter",
        "rumormill_links_closed_total{code=\"malformed\"} 0",
    ] {
        assert!(answer.body.contains(&format!("{line}\n")), "no {line} in\n{}", answer.body);
    }
    let described = answer.body.lines().filter(|line| line.starts_with("# HELP rumormill_")).count();
    let typed = answer.body.lines().filter(|line| line.starts_with("# TYPE rumormill_")).count();
    assert_eq!(described, typed);
    let ours = |line: &str| ["rumormill_", "process_", "# "].iter().any(|start| line.starts_with(start));
    assert!(answer.body.lines().all(ours));
    // The receiving node records the propagation time.
    assert_eq!(metric(&nodes[1], "rumormill_propagation_seconds_count").await, 1);
    assert_eq!(metric(&nodes[0], "rumormill_propagation_seconds_count").await, 0, "its own write");
    assert!(metric(&nodes[1], "rumormill_merge_seconds_count").await > 0);
}

#[tokio::test]
async fn port_in_use_or_invalid_settings_fail_startup() {
    let taken = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let listen = taken.local_addr().expect("bound").to_string();
    match plain_node().listen(&listen).start().await {
        Err(StartError::Listen { listen: named, source }) => {
            assert_eq!((named, source.kind()), (listen, ErrorKind::AddrInUse));
        }
        other => panic!("{other:?}"),
    }
    let start = |builder: NodeBuilder| async { builder.start().await.expect_err("the settings are invalid") };
    assert!(matches!(start(node("a b")).await, StartError::Name { .. }));
    assert!(matches!(start(node("a").cluster("")).await, StartError::Config(_)));
    assert!(matches!(start(node("a").join("ftp://x")).await, StartError::Address(_)));
    assert!(matches!(start(node("a").listen("0.0.0.0:0")).await, StartError::Advertise(_)));
    assert!(matches!(start(node("a").tuning(Tuning { fanout: 99, ..quick() })).await, StartError::Config(_)));
    let local = || node_with_default_key("a");
    let open = || local().listen("0.0.0.0:0").advertise("http://192.0.2.7:1");
    for reached in [open(), local().origin("https://gossip.example"), local().host("gossip.example")] {
        let protection = async |node: NodeBuilder| {
            let node = node.start().await.expect("start");
            node.status().await.expect("the node is running").protection
        };
        assert_eq!(protection(reached.clone().insecure()).await, Protection::None);
        assert_eq!(protection(reached.clone().keys(Key::random())).await, Protection::Key);
        assert!(matches!(start(reached).await, StartError::NoKey(_)));
    }
    let told = open().insecure().start().await.expect("start");
    assert_eq!(told.address().as_str(), "ws://192.0.2.7:1/gossip");
}

#[tokio::test]
async fn client_detects_servers_that_are_not_nodes() {
    let address = free_ports(1);
    let client = Client::new(&format!("http://{address}")).expect("a URL");
    let error = client.get::<StatusView>("status").await.expect_err("nothing is listening");
    assert!(matches!(error, ClientError::Unreachable { .. }), "{error}");

    let stranger = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let client = Client::new(&format!("http://{}", stranger.local_addr().expect("bound"))).expect("a URL");
    for said in [
        "HTTP/1.1 200 OK\r\ncontent-length: 2\r\n\r\nhi",
        "HTTP/1.1 404 No\r\ncontent-length: 0\r\n\r\n",
        "HTTP/1.1 401 Unauthorized\r\ncontent-length: 0\r\n\r\n",
        "220 smtp\r\n",
    ] {
        let (asked, _) = tokio::join!(client.get::<StatusView>("status"), answer_once(&stranger, said));
        let error = asked.expect_err("not a node");
        assert!(matches!(error, ClientError::UnexpectedResponse { .. }), "{said}: {error}");
        assert_eq!(error.to_string().contains("token"), said.contains("401"), "{error}");
    }

    let client = client.with_token("s3cret~").expect("a token");
    let answer = "HTTP/1.1 403 Forbidden\r\ncontent-length: 0\r\n\r\n";
    let (_, request) = tokio::join!(client.get::<StatusView>("status"), answer_once(&stranger, answer));
    assert!(request.to_lowercase().contains("\r\nauthorization: bearer s3cret~\r\n"), "{request}");
    assert!(!format!("{client:?}").contains("s3cret"), "Debug output omits the token");
}

/// Accepts one connection, sends `answer` and returns the request.
async fn answer_once(listener: &TcpListener, answer: &str) -> String {
    let (mut stream, _): (TcpStream, _) = listener.accept().await.expect("a client connects");
    let mut request = [0; 1024];
    let read = stream.read(&mut request).await.expect("a request");
    stream.write_all(answer.as_bytes()).await.expect("the answer is read");
    String::from_utf8_lossy(&request[..read]).into_owned()
}

#[tokio::test]
async fn library_waits_for_acks_without_polling() {
    let nodes = cluster(3, |builder| builder).await;
    let write = async |number: u32| {
        nodes[0].set(&format!("k{number}"), number).await.expect("set");
        nodes[0].wait_for_acks(2).await.expect("the node is running")
    };
    assert_eq!(write(0).await, 2);
    for number in 1..20 {
        assert_eq!(write(number).await, 2);
        assert_eq!(nodes[2].get(&format!("k{number}")).await.expect("get"), Some(json!(number)));
    }
    let metrics = request(&nodes[1], "GET", "/metrics", &[], "").await.body;
    assert!(!metrics.contains(r#"http_request_seconds_count{code="200""#), "the peer was polled: {metrics}");
    let metrics = request(&nodes[1], "GET", "/metrics", &[], "").await.body;
    assert!(metrics.contains(r#"http_request_seconds_count{code="200""#), "requests are counted: {metrics}");
}

#[tokio::test]
async fn write_waits_for_requested_acks() {
    let nodes = cluster(3, |builder| builder).await;
    let put = async |path: &str| request(&nodes[0], "PUT", path, &[], r#"{"value": 1}"#).await;
    let two = put("/api/v1/keys/k?acks=2").await;
    assert_eq!((two.status, two.headers["rumormill-acks"].as_str()), (200, "2"), "{two:?}");
    for node in &nodes[1..] {
        assert_eq!(
            node.get("k").await.expect("the node is running"),
            Some(json!(1)),
            "the write is replicated before the response"
        );
    }
    let added = request(&nodes[0], "POST", "/api/v1/counters/c?acks=1", &[], "{}").await;
    assert_eq!((added.status, added.headers["rumormill-acks"].as_str()), (200, "1"));

    nodes[2].shutdown_now().await;
    let few = put("/api/v1/keys/k2?acks=2").await;
    assert_eq!((few.status, few.headers["rumormill-acks"].as_str()), (202, "1"), "{few:?}");
    assert_eq!(few.json()["value"], 1);
    check_problem(&request(&nodes[0], "GET", "/api/v1/seen/a/x", &[], "").await, 400, "invalid-path", "x");
    check_problem(&put("/api/v1/keys/k?acks=17").await, 400, "invalid-query", "acks must be 1 to 16");
    check_problem(&put("/api/v1/keys/k3?durable=true").await, 409, "no-disk", "has no data directory");
    assert_eq!(
        nodes[0].get("k3").await.expect("the node is running"),
        None,
        "a write that cannot be made durable is not applied"
    );
}

/// Proxies keep connections open for a minute, and respond with 502 if the node closes one just as they reuse
/// it.
#[tokio::test]
async fn keep_alive_connection_outlives_header_timeout() {
    let node = node("patient").start().await.expect("the node starts");
    let mut stream = TcpStream::connect(node.local_addr()).await.expect("the node listens");
    for pause in [0, 7] {
        skip_seconds(pause).await;
        // Another request gives the node time to act on its expired timers.
        request(&node, "GET", "/healthz", &[], "").await;
        stream.write_all(b"GET /healthz HTTP/1.1\r\nhost: localhost\r\n\r\n").await.expect("the peer reads");
        let mut answer = [0; 512];
        let length = stream.read(&mut answer).await.expect("the node responds");
        assert!(answer[..length].starts_with(b"HTTP/1.1 200"), "after {pause} s");
    }
}

/// RFC 6455, section 4.2.2, and RFC 9110, section 15.5.22.
#[tokio::test]
async fn invalid_upgrade_gets_426_with_upgrade_headers() {
    let node = node("sockets").start().await.expect("the node starts");
    for headers in
        [&[][..], &[("connection", "upgrade"), ("upgrade", "websocket"), ("sec-websocket-version", "8")]]
    {
        let answer = request(&node, "GET", "/gossip", headers, "").await;
        assert_eq!((answer.status, answer.headers["upgrade"].as_str()), (426, "websocket"), "{answer:?}");
        assert_eq!(answer.headers["sec-websocket-version"], "13");
    }
}

#[tokio::test]
async fn response_to_an_unknown_path_lists_every_route() {
    let node = node("a").start().await.expect("the node starts");
    let document = request(&node, "GET", "/api/v1/openapi.json", &[], "").await.json();
    let response = request(&node, "GET", "/api/v1/nothing", &[], "").await;
    for path in document["paths"].as_object().expect("paths").keys() {
        check_problem(&response, 404, "no-such-route", path);
    }
}
