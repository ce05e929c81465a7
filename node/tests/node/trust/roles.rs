use super::start;
use crate::access::routes;
use crate::support::{Client as Socket, Response, check_problem, cluster, request, until};
use futures_util::StreamExt;
use rumormill_api::{
    CodeBody, CodeView, Command, OBSERVE_SUBPROTOCOL, PeerQuery, Reply, Request, Role, ServerMessage,
};
use rumormill_core::Codec;
use rumormill_node::NodeHandle;
use rumormill_node::client::Client;
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use serde_json::{Map, Value};
use std::time::Duration;
use tokio::time::timeout;

const HOUR: Duration = Duration::from_secs(3_600);

/// Two seconds, plus slack for a busy machine.
const ENDS_WITHIN: Duration = Duration::from_secs(5);

pub(super) fn token(key: &Key, role: Role) -> String {
    Keys::from(key.clone()).token(cluster_name(), role, HOUR)
}

async fn request_with(node: &NodeHandle, token: &str, method: &str, path: &str, body: &str) -> Response {
    request(node, method, path, &[("authorization", &format!("Bearer {token}"))], body).await
}

/// Opens an observer socket with a token or a login code.
pub(super) async fn observe(node: &NodeHandle, pass: &str) -> Option<Socket> {
    let offered = format!("{OBSERVE_SUBPROTOCOL}, {pass}");
    Socket::try_connect(node, "/observe", &offered, &[]).await.ok()
}

/// Returns the documented role for each route. Every new route must be added here.
fn required_role(method: &str, path: &str) -> Option<Role> {
    Some(match (method, path) {
        ("GET", "/" | "/index.html" | "/api/v1/openapi.json") => return None,
        ("GET", "/metrics") => Role::Metrics,
        (
            "GET",
            "/api/v1/status" | "/api/v1/members" | "/api/v1/services" | "/api/v1/watch" | "/api/v1/config",
        )
        | (
            "GET",
            "/api/v1/keys" | "/api/v1/keys/secret" | "/api/v1/counters/secret" | "/api/v1/sets/secret",
        )
        | (
            "GET",
            "/api/v1/owners/secret" | "/api/v1/dns" | "/api/v1/prometheus/targets" | "/api/v1/trace/facts",
        )
        | ("GET", "/api/v1/trace" | "/api/v1/minutes" | "/api/v1/incidents" | "/api/v1/seen/secret/1") => {
            Role::Read
        }
        ("PUT" | "DELETE", "/api/v1/keys/secret")
        | (
            "POST",
            "/api/v1/counters/secret" | "/api/v1/sets/secret" | "/api/v1/services" | "/api/v1/heartbeat",
        )
        | ("DELETE", "/api/v1/services/secret") => Role::Write,
        ("PATCH", "/api/v1/config")
        | ("DELETE", "/api/v1/members/secret")
        | ("POST", "/api/v1/sync/accept-loss" | "/api/v1/members/secret/leave")
        | ("POST", "/api/v1/join" | "/api/v1/leave" | "/api/v1/revocations") => Role::Admin,
        (
            "GET",
            "/api/v1/history/keys/secret"
            | "/api/v1/history/changes"
            | "/api/v1/history/diagnosis"
            | "/api/v1/history/minutes",
        )
        | ("DELETE", "/api/v1/history/keys/secret" | "/api/v1/history/changes")
        | ("POST", "/api/v1/rollback" | "/api/v1/rollback/keys/secret") => Role::Admin,
        // The tests of revisions check the write tokens that have the rollback claim.
        ("GET", "/api/v1/revisions/secret") | ("POST", "/api/v1/rollback/bundles/secret") => Role::Admin,
        ("GET", "/api/v1/rollouts" | "/api/v1/rollouts/secret" | "/api/v1/lineage")
        | ("PUT" | "DELETE", "/api/v1/consumers/secret") => Role::Read,
        ("GET", "/api/v1/deployments" | "/api/v1/deployments/secret")
        | ("POST", "/api/v1/diffs/secret")
        | ("PUT", "/api/v1/inventory") => Role::Read,
        ("POST" | "DELETE", "/api/v1/rollouts/secret" | "/api/v1/deployments/secret") => Role::Write,
        ("DELETE", "/api/v1/halts/secret" | "/api/v1/stalls/secret")
        | ("PUT", "/api/v1/restores")
        | ("POST", "/api/v1/restores" | "/api/v1/restores/secret" | "/api/v1/lineage") => Role::Write,
        ("GET", "/api/v1/chunks/secret") => Role::Read,
        ("POST", "/api/v1/chunks/secret") => Role::Write,
        ("GET", "/api/v1/leaves" | "/api/v1/leaf-records") => Role::Read,
        ("PUT" | "DELETE", "/api/v1/leaves/secret") | ("POST", "/api/v1/leaf-records") => Role::Admin,
        ("GET", "/api/v1/held" | "/api/v1/held/replaced") => Role::Read,
        ("PUT" | "DELETE", "/api/v1/held") | ("GET", "/api/v1/held/copy") => Role::Admin,
        other => panic!("{other:?} is a new route: add its required role here"),
    })
}

#[tokio::test]
async fn each_route_requires_its_documented_role() {
    let key = Key::random();
    let node = start("asked", &key).await;
    for (method, path, body) in routes(&node).await {
        // Leaving would stop the node, and watches never end.
        if path == "/api/v1/leave" || path.starts_with("/api/v1/watch") {
            continue;
        }
        if path == "/api/v1/codes" {
            let refused =
                request_with(&node, &token(&key, Role::Admin), &method, &path, r#"{"role":"read"}"#).await;
            check_problem(&refused, 403, "no-key", "--key-file");
            let wrong_method = request_with(&node, &token(&key, Role::Read), "GET", &path, "").await;
            check_problem(&wrong_method, 403, "no-key", "--key-file");
            continue;
        }
        if method == "POST" && path == "/api/v1/leaves/secret" {
            let refused = request_with(&node, &token(&key, Role::Admin), &method, &path, body).await;
            check_problem(&refused, 403, "no-key", "--key-file");
            continue;
        }
        let needed = required_role(&method, &path);
        for role in Role::ALL {
            let answer = request_with(&node, &token(&key, role), &method, &path, body).await;
            if needed.is_some_and(|needed| role < needed) {
                check_problem(&answer, 403, "role", &format!("'{role}'"));
            } else {
                assert!(![401, 403].contains(&answer.status), "{role}: {method} {path}: {answer:?}");
            }
        }
    }
}

#[tokio::test]
async fn request_without_a_handler_requires_the_role_of_similar_routes() {
    let key = Key::random();
    let node = start("a", &key).await;
    for (method, path, needed, status) in [
        ("GET", "/api/v1/nothing", Role::Read, 404),
        ("POST", "/api/v1/nothing", Role::Admin, 404),
        ("GET", "/api/v1/history/nothing", Role::Admin, 404),
        ("GET", "/api/v1/join", Role::Read, 405),
        ("POST", "/api/v1/keys/k", Role::Write, 405),
        ("POST", "/api/v1/status", Role::Admin, 405),
        ("PUT", "/metrics", Role::Metrics, 405),
    ] {
        assert_eq!(request(&node, method, path, &[], "").await.status, 401, "{method} {path}");
        for role in Role::ALL {
            let response = request_with(&node, &token(&key, role), method, path, "").await;
            let expected = if role < needed { 403 } else { status };
            assert_eq!(response.status, expected, "{role}: {method} {path}");
        }
    }
}

#[tokio::test]
async fn observer_role_applies_to_local_and_proxied_commands() {
    let key = Key::random();
    let nodes = cluster(2, |builder| builder.keys(key.clone())).await;
    let at = |node: usize| nodes[node].id().clone();
    let set = || Command::Set { key: "k".to_owned(), value: 1.into() };
    for role in Role::ALL {
        let opened = observe(&nodes[0], &token(&key, role)).await;
        assert_eq!(opened.is_some(), role >= Role::Read, "{role}");
        let Some(mut socket) = opened else { continue };
        let first = socket.json().await;
        assert_eq!(first["snapshot"]["badge"].is_string(), role >= Role::Write, "{role}: {first}");
        let look = |node| Command::Query { at: at(node), query: PeerQuery::Members };
        let tune = |node| Command::Configure {
            at: at(node),
            changes: Map::from_iter([("fanout".to_owned(), 2.into())]),
        };
        for (id, command, needed) in [
            (1, look(0), Role::Read),
            (2, look(1), Role::Read),
            (3, set(), Role::Write),
            (4, tune(0), Role::Admin),
            (5, tune(1), Role::Admin),
        ] {
            socket.text(&serde_json::to_string(&<Request>::new(id, command)).expect("it encodes")).await;
            let answer = |message: &Value| {
                if message["answer"]["id"] != id {
                    return None;
                }
                message["answer"].get("reply").cloned()
            };
            let reply: Reply = serde_json::from_value(socket.json_where(answer).await).expect("a reply");
            let refused = matches!(&reply, Reply::Refused(why) if why.contains("role"));
            assert_eq!(refused, role < needed, "{role}, {id}: {reply:?}");
        }
    }
}

#[tokio::test]
async fn revoked_or_expired_token_closes_its_connections() {
    let key = Key::random();
    let nodes = cluster(2, |builder| builder.keys(key.clone())).await;
    let revoked = token(&key, Role::Read);
    let client = Client::new(&nodes[0].url()).expect("a URL").with_token(&revoked).expect("a token");
    let mut watch = client.watch("", None).await.expect("the token allows reads");
    let mut socket = observe(&nodes[0], &revoked).await.expect("the token allows reads");
    let admin = token(&key, Role::Admin);
    let body = format!(r#"{{"token": "{revoked}"}}"#);
    let answer = request_with(&nodes[1], &admin, "POST", "/api/v1/revocations", &body).await;
    assert_eq!(answer.status, 200, "{answer:?}");
    assert!(!answer.body.contains(&revoked), "the response must not contain the token: {answer:?}");
    let ended = timeout(ENDS_WITHIN, async { while let Ok(Some(_)) = watch.next().await {} });
    ended.await.expect("the watch ends");
    let ended = timeout(ENDS_WITHIN, async { while let Some(Ok(_)) = socket.0.next().await {} });
    ended.await.expect("the socket ends");
    let answer = request_with(&nodes[0], &revoked, "GET", "/api/v1/status", "").await;
    check_problem(&answer, 401, "no-token", "revoked");
    // A revocation cannot be deleted.
    let own = request_with(&nodes[0], &admin, "GET", "/api/v1/keys?prefix=rumormill:", "").await.json();
    let path = format!("/api/v1/keys/{}", own["keys"][0]["key"].as_str().expect("the revocation is stored"));
    check_problem(
        &request_with(&nodes[0], &admin, "DELETE", &path, "").await,
        403,
        "own-key",
        "are reserved",
    );

    let short = Keys::from(key).token(cluster_name(), Role::Read, Duration::from_secs(2));
    let mut socket = observe(&nodes[0], &short).await.expect("the token allows reads");
    let ended = timeout(ENDS_WITHIN, async { while let Some(Ok(_)) = socket.0.next().await {} });
    ended.await.expect("the socket closes when the token expires");
}

#[tokio::test]
async fn login_code_is_exchanged_once_for_a_token() {
    let key = Key::random();
    let node = start("shown", &key).await;
    let client = Client::new(&node.url()).expect("a URL").with_keys(&key.clone().into(), cluster_name());
    let body = CodeBody::new(Role::Write);
    let made: CodeView =
        client.send(hyper::Method::POST, "codes", Some(&body)).await.expect("the client has the key");
    let code = made.code.expect("the cluster has a key");
    let answer = request_with(&node, &code, "GET", "/api/v1/status", "").await;
    check_problem(&answer, 401, "no-token", "rumormill token");
    assert_eq!(answer.json()["cluster"], cluster_name());
    let mut socket = observe(&node, &code).await.expect("the code is valid");
    let first: ServerMessage = serde_json::from_value(socket.json().await).expect("a message");
    let ServerMessage::Token { token, at: None } = first else { panic!("{first:?}") };
    assert!(observe(&node, &code).await.is_none(), "a code is single-use");
    assert!(observe(&node, &token).await.is_some(), "the token can be reused");
    assert_eq!(request_with(&node, &token, "PUT", "/api/v1/keys/k", r#"{"value": 1}"#).await.status, 200);
    assert_eq!(request_with(&node, &token, "POST", "/api/v1/leave", "").await.status, 403);
}

#[tokio::test]
async fn browser_client_needs_write_role_to_gossip() {
    let key = Key::random();
    let node = start("joined", &key).await;
    for role in Role::ALL {
        let offered = format!("{}, {}", Codec::Postcard.subprotocol(), token(&key, role));
        let opened = Socket::try_connect(&node, "/gossip", &offered, &[("origin", "http://127.0.0.1")]).await;
        assert_eq!(opened.is_ok(), role >= Role::Write, "{role}");
    }
    until("the node to be the only member", async || (node.members().await.ok()?.len() == 1).then_some(()))
        .await;
}
