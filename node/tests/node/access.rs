//! Tests that web pages from unlisted origins cannot access a node.
//!
//! Each request carries the headers that a browser would send. A control request from a non-browser client
//! shows that the rejection has no other cause.

use crate::support::{Client, Response, all_read, check_problem, cluster, holds, node, request, until};
use rumormill_api::{OBSERVE_SUBPROTOCOL, Role};
use rumormill_core::{Codec, Status};
use rumormill_node::NodeHandle;
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use serde_json::json;
use std::time::Duration;
use tokio_tungstenite::tungstenite::Error;

/// A description of a browser context, and the headers that the browser sends from it.
type BrowserContext = (&'static str, Vec<(&'static str, String)>);

fn contexts_with_origin(node: &NodeHandle) -> Vec<BrowserContext> {
    let rebound = format!("evil.example:{}", node.local_addr().port());
    vec![
        ("a cross-origin page", vec![("origin", "https://evil.example".to_owned())]),
        ("a page of another program on this machine", vec![("origin", "http://127.0.0.1:9".to_owned())]),
        ("a sandboxed frame", vec![("origin", "null".to_owned())]),
        ("a DNS rebinding page", vec![("host", rebound.clone()), ("origin", format!("http://{rebound}"))]),
    ]
}

/// Returns browser contexts that send no `Origin`, because they only make GET requests.
fn contexts_without_origin(node: &NodeHandle) -> Vec<BrowserContext> {
    let rebound = format!("evil.example:{}", node.local_addr().port());
    let picture =
        [("sec-fetch-site", "cross-site"), ("sec-fetch-mode", "no-cors"), ("sec-fetch-dest", "image")];
    vec![
        ("a DNS rebinding page without an Origin header", vec![("host", rebound)]),
        ("an image in a cross-origin page", picture.map(|(name, value)| (name, value.to_owned())).to_vec()),
    ]
}

async fn request_as(
    node: &NodeHandle,
    visitor: &BrowserContext,
    method: &str,
    path: &str,
    body: &str,
) -> Response {
    let headers: Vec<_> = visitor.1.iter().map(|(name, value)| (*name, value.as_str())).collect();
    request(node, method, path, &headers, body).await
}

/// Returns every route in the node's OpenAPI document, each with a request body.
pub(crate) async fn routes(node: &NodeHandle) -> Vec<(String, String, &'static str)> {
    let described = request(node, "GET", "/api/v1/openapi.json", &[], "").await.json();
    let mut routes: Vec<_> = ["/", "/index.html", "/metrics", "/api/v1/openapi.json"]
        .map(|path| ("GET".to_owned(), path.to_owned(), ""))
        .to_vec();
    for (path, methods) in described["paths"].as_object().expect("paths") {
        let path = path.replace("{key}", "secret").replace("{name}", "secret").replace("{id}", "secret");
        let path = path.replace("{node}", "secret").replace("{generation}", "1");
        for method in methods.as_object().expect("methods").keys() {
            let body = match (method.as_str(), path.as_str()) {
                ("get" | "delete", _) => "",
                ("patch", _) => r#"{"fanout": 0}"#,
                (_, "/api/v1/join") => r#"{"url": "http://127.0.0.1:9"}"#,
                ("put", _) => r#"{"value": 0}"#,
                _ => "{}",
            };
            routes.push((method.to_uppercase(), path.clone(), body));
        }
    }
    assert!(routes.len() > 15, "{routes:?}");
    routes
}

#[tokio::test]
async fn foreign_origin_cannot_read_or_write() {
    let node = node("careful").start().await.expect("start");
    node.set("secret", "s3cret").await.expect("set");
    let tuning = node.tuning().await;
    let version = node.entry("secret").await.expect("the node is running");
    for (method, path, body) in routes(&node).await {
        let mut visitors = contexts_with_origin(&node);
        if method == "GET" {
            visitors.extend(contexts_without_origin(&node));
        }
        for visitor in visitors {
            let answer = request_as(&node, &visitor, &method, &path, body).await;
            assert_eq!(answer.status, 403, "{}: {method} {path}: {answer:?}", visitor.0);
            assert!(
                !answer.headers.contains_key("access-control-allow-origin"),
                "{method} {path}: {answer:?}"
            );
            assert!(!answer.body.contains("s3cret"), "{method} {path}");
        }
    }
    assert_eq!(
        (node.tuning().await, node.entry("secret").await.expect("the node is running")),
        (tuning, version)
    );

    // Control: the same requests succeed from a non-browser client.
    let read = request(&node, "GET", "/api/v1/keys/secret", &[], "").await;
    assert_eq!((read.status, &read.json()["value"]), (200, &json!("s3cret")));
    let configured = request(&node, "PATCH", "/api/v1/config", &[], r#"{"fanout": 0}"#).await;
    assert_eq!((configured.status, &configured.json()["fanout"]), (200, &json!(0)));
    assert_eq!(request(&node, "POST", "/api/v1/leave?force=true", &[], "").await.json()["status"], "left");
}

#[tokio::test]
async fn foreign_origin_cannot_open_websockets() {
    let node = node("silent").start().await.expect("start");
    for (path, protocol) in [
        ("/gossip", Codec::Postcard.subprotocol()),
        ("/gossip", Codec::Json.subprotocol()),
        ("/observe", OBSERVE_SUBPROTOCOL),
    ] {
        // A non-browser client may use any host name, and immediately receives the first message.
        let headers = [("host", "nodes.example:7700")];
        let program = Client::try_connect(&node, path, protocol, &headers).await;
        program.expect("a non-browser client is admitted").next().await;
        for (who, headers) in contexts_with_origin(&node) {
            let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
            match Client::try_connect(&node, path, protocol, &headers).await {
                Err(Error::Http(answer)) => assert_eq!(answer.status(), 403, "{who} at {path}"),
                Err(other) => panic!("{who} at {path} was not refused, it failed: {other}"),
                Ok(_) => panic!("{who} opened {path}"),
            }
        }
    }
    assert_eq!(node.status().await.map(|status| status.node), Ok(node.id().clone()));
}

#[tokio::test]
async fn local_member_origin_is_allowed_until_the_member_is_removed() {
    let nodes = cluster(2, |builder| builder).await;
    let page = nodes[0].url();
    let headers = [("origin", page.as_str())];
    let written = request(&nodes[1], "PUT", "/api/v1/keys/k", &headers, r#"{"value": 1}"#).await;
    assert_eq!(
        (written.status, written.headers["access-control-allow-origin"].as_str()),
        (200, page.as_str())
    );
    all_read(&nodes, "k", &json!(1)).await;
    let socket = Client::try_connect(&nodes[1], "/observe", OBSERVE_SUBPROTOCOL, &headers).await;
    socket.expect("a member's dashboard is admitted").next().await;

    nodes[0].shutdown_now().await;
    holds(&nodes[1], nodes[0].id(), Status::Down).await;
    let answer = request(&nodes[1], "GET", "/api/v1/keys/k", &headers, "").await;
    assert_eq!(answer.status, 200, "a page outlives its node");
    nodes[1].forget(nodes[0].id()).await.expect("it is down");
    let refused = request(&nodes[1], "GET", "/api/v1/keys/k", &headers, "").await;
    check_problem(&refused, 403, "cross-origin", &format!("add '{page}' to its setting `origins`"));
}

#[tokio::test]
async fn local_member_origin_is_allowed_after_a_graceful_leave() {
    let nodes = cluster(2, |builder| builder).await;
    let page = nodes[0].url();
    nodes[0].leave().await.expect("the node is running");
    holds(&nodes[1], nodes[0].id(), Status::Left).await;

    let headers = [("origin", page.as_str())];
    let response = request(&nodes[1], "GET", "/api/v1/status", &headers, "").await;
    assert_eq!(response.status, 200);
    let socket = Client::try_connect(&nodes[1], "/observe", OBSERVE_SUBPROTOCOL, &headers).await;
    socket.expect("the dashboard can fail over").next().await;
}

#[tokio::test]
async fn listed_origin_is_allowed() {
    let page = "https://gossip.example";
    let node = node("shown").insecure().origin(page).host("proxied.example").start().await.expect("start");
    let headers = [
        ("origin", page),
        ("access-control-request-method", "PUT"),
        ("access-control-request-headers", "content-type,if-match"),
    ];
    let answer = request(&node, "OPTIONS", "/api/v1/keys/k", &headers, "").await;
    let allowed = |name: &str| answer.headers[&format!("access-control-allow-{name}")].as_str();
    assert_eq!(
        (answer.status, allowed("origin"), allowed("methods"), allowed("headers")),
        (204, page, "PUT", "content-type,if-match")
    );
    // If the proxy preserves the host name, the request is same-origin.
    for (host, is_own) in [("127.0.0.1:7700", false), ("proxied.example", false), ("gossip.example", true)] {
        let headers = [("origin", page), ("host", host)];
        let answer = request(&node, "PUT", "/api/v1/keys/k", &headers, r#"{"value": 1}"#).await;
        assert_eq!(answer.status, 200, "{host}: {answer:?}");
        assert!(answer.headers["vary"].contains("origin"), "{answer:?}");
        let shown = answer.headers.get("access-control-expose-headers").map(String::as_str);
        assert_eq!(shown, (!is_own).then_some("etag, retry-after, rumormill-acks"), "{host}");
    }
    let foreign = [("origin", "https://evil.example"), headers[1], headers[2]];
    let answer = request(&node, "OPTIONS", "/api/v1/keys/k", &foreign, "").await;
    check_problem(&answer, 403, "cross-origin", "add 'https://evil.example' to its setting `origins`");
    let answer = request(&node, "GET", "/", &[("host", "other.example")], "").await;
    check_problem(&answer, 403, "unknown-host", "add 'other.example' to its setting `hosts`");
}

#[tokio::test]
async fn proxied_request_requires_a_cluster_key() {
    let keys = Keys::from(Key::random());
    let bearer = format!("Bearer {}", keys.token(cluster_name(), Role::Read, Duration::from_secs(60)));
    let without = node("without");
    let with = node("with").keys(keys);
    let headers = [("x-forwarded-for", "192.0.2.7"), ("authorization", &bearer)];
    let without = without.start().await.expect("start");
    let answer = request(&without, "GET", "/api/v1/status", &headers[..1], "").await;
    check_problem(&answer, 403, "no-key", "without --insecure");
    let answer = request(&without, "GET", "/api/v1/status", &headers[1..], "").await;
    check_problem(&answer, 401, "keyless", "cannot enforce a token");
    let answer = request(&with.start().await.expect("start"), "GET", "/api/v1/status", &headers, "").await;
    assert_eq!(answer.status, 200, "{answer:?}");
}

/// Without the CORS header, the browser hides the response and the page cannot detect that its token has
/// expired.
#[tokio::test]
async fn token_rejection_has_cors_headers() {
    let node = node("refuses").keys(Key::random()).start().await.expect("start");
    let headers = [("origin", "https://a.example"), ("authorization", "Bearer rmt1.x")];
    let answer = request(&node, "GET", "/api/v1/status", &headers, "").await;
    check_problem(&answer, 401, "no-token", "rumormill token");
    assert_eq!(answer.headers["access-control-allow-origin"], "https://a.example");
    assert_eq!(answer.headers["www-authenticate"], "Bearer realm=\"rumormill\"");
    assert_eq!(answer.headers["cache-control"], "no-cache");
}

#[tokio::test]
async fn probes_ignore_origin_and_responses_forbid_framing() {
    let node = node("probed").start().await.expect("start");
    until("the node to be ready", async || {
        (request(&node, "GET", "/readyz", &[], "").await.status == 200).then_some(())
    })
    .await;
    for path in ["/healthz", "/readyz"] {
        for headers in [[("host", "nodes.example")], [("origin", "https://evil.example")]] {
            let answer = request(&node, "GET", path, &headers, "").await;
            assert_eq!(answer.status, 200, "{path} {headers:?}: {answer:?}");
            assert!(!answer.headers.contains_key("access-control-allow-origin"), "{answer:?}");
        }
    }
    for (path, origin) in [("/", ""), ("/none", ""), ("/api/v1/status", ""), ("/api/v1/status", "null")] {
        let headers = [("origin", origin)];
        let answer = request(&node, "GET", path, if origin.is_empty() { &[] } else { &headers }, "").await;
        assert_eq!(answer.headers["content-security-policy"], "frame-ancestors 'none'", "{path}");
        assert_eq!(answer.headers["x-frame-options"], "DENY", "{path}");
    }
}
