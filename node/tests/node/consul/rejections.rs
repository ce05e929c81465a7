use super::{Agent, check_error};
use crate::support::node;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;

/// Starts a node that has the key `k` and the service `web`.
async fn start() -> Agent {
    let agent = Agent::start(node("a")).await;
    agent.put("kv/k", "v").await;
    agent.register(json!({ "Name": "web", "Port": 80, "Check": { "TTL": "1h" } })).await;
    agent
}

async fn state(agent: &Agent) -> [Value; 2] {
    let mut checks = agent.json("health/state/any").await;
    // The module `rejected_checks` covers the stand-ins.
    checks.as_array_mut().expect("a list").retain(|check| check["Type"] != "rejected");
    [agent.json("kv/?recurse").await, checks]
}

/// Asserts that a request fails and changes nothing.
async fn rejects(agent: &Agent, request: &str, body: &[u8], status: u16, part: &str) {
    let before = state(agent).await;
    let (method, path) = request.split_once(' ').expect("a method and a path");
    let response = agent.send(method, path, &[], body).await;
    assert_eq!(response.status, status, "{request}: {}", response.body);
    check_error(&response, status, part);
    assert_eq!(state(agent).await, before, "{request}");
}

/// Asserts that a registration of `web` with these additional fields fails with 400 and changes nothing.
async fn rejects_registration(agent: &Agent, mut fields: Value, part: &str) {
    fields.as_object_mut().expect("an object").entry("Name").or_insert("web".into());
    rejects(agent, "PUT agent/service/register", fields.to_string().as_bytes(), 400, part).await;
}

#[tokio::test]
async fn sessions_locks_and_transactions_get_501_and_are_counted() {
    let agent = start().await;
    for request in ["PUT session/create", "GET session/list", "PUT kv/k?acquire=s", "PUT kv/k?release=s"] {
        rejects(&agent, request, b"", 501, "no sessions or locks").await;
    }
    rejects(&agent, "PUT txn", b"[]", 501, "no transactions").await;
    assert_eq!(agent.metric(r#"unsupported_total{feature="sessions"}"#).await, 4);
    assert_eq!(agent.metric(r#"requests_total{code="501"}"#).await, 5);
}

#[tokio::test]
async fn cas_gets_501_unless_it_is_enabled() {
    let agent = start().await;
    for request in ["PUT kv/new?cas=0", "PUT kv/k?cas=5", "DELETE kv/k?cas=5", "PUT kv/k?cas"] {
        rejects(&agent, request, b"x", 501, "consul_cas").await;
    }
}

#[tokio::test]
async fn flags_other_than_0_get_400() {
    let agent = start().await;
    for request in ["PUT kv/k?flags=1", "PUT kv/k?flags=x"] {
        rejects(&agent, request, b"x", 400, "no flags").await;
    }
    assert_eq!(agent.put("kv/k?flags=0", "x").await, "true");
}

#[tokio::test]
async fn other_scopes_get_400() {
    let agent = start().await;
    for request in ["GET catalog/services", "GET health/service/web", "GET agent/services", "DELETE kv/k"] {
        for (parameter, part) in [
            ("dc=dc2", "consul_datacenter"),
            ("dc=a%0Ab", "'a b'"),
            ("ns=team", "no namespaces"),
            ("partition=team", "no namespaces"),
            ("peer=other", "no cluster peering"),
            ("sameness-group=other", "no cluster peering"),
        ] {
            rejects(&agent, &format!("{request}?{parameter}"), b"", 400, part).await;
        }
    }
    rejects_registration(&agent, json!({ "Namespace": "team" }), "no namespaces").await;
    let ignored = "catalog/services?filter=&dc=dc1&ns=default&partition=&near=_agent&cached&pretty&unknown=1";
    assert_eq!(agent.json(ignored).await, json!({ "web": [] }));
}

#[tokio::test]
async fn network_checks_get_400_without_check_networks() {
    let agent = start().await;
    for (kind, target) in [("HTTP", agent.node.url()), ("tcp", format!("localhost:{}", agent.address.port()))]
    {
        let check = json!({ "Name": "c", kind: target, "Interval": "1s" });
        rejects_registration(&agent, json!({ "checks": [{ "TTL": "1s" }, check] }), "set check_networks")
            .await;
        rejects(&agent, "PUT agent/check/register", check.to_string().as_bytes(), 400, "set check_networks")
            .await;
    }
    assert_eq!(agent.metric(r#"unsupported_total{feature="network-checks"}"#).await, 4);
}

#[tokio::test]
async fn check_that_is_not_fully_understood_gets_400() {
    let agent = start().await;
    let url = agent.node.url();
    let address = agent.address.to_string();
    for (mut check, part) in [
        (json!({ "TLL": "1s" }), "unknown field 'TLL'"),
        (json!({ "TTL": "1s", "Statuss": null }), "unknown field 'Statuss'"),
        (json!({ "TTL": "1s", "ttl": "2s" }), "two spellings"),
        (json!({ "Interval": "1s", "HTTP": "" }), "exactly one"),
        (json!({ "Status": "passing" }), "exactly one"),
        (json!({ "TTL": "1s", "TCP": address }), "exactly one"),
        (json!({ "HTTP": url, "TCP": address, "Interval": "1s" }), "exactly one"),
        (json!({ "HTTP": url }), "Interval"),
        (json!({ "HTTP": address, "Interval": "1s" }), "must be a URL"),
        (json!({ "TCP": url, "Interval": "1s" }), "host name"),
        (json!({ "HTTP": url, "Method": "POST" }), "only GET or HEAD"),
        (json!({ "HTTP": url, "Body": "x" }), "only GET or HEAD"),
        (json!({ "HTTP": url, "Header": { "X-HTTP-Method-Override": ["PUT"] } }), "only GET or HEAD"),
        (json!({ "HTTP": url, "Header": { "A": ["b\r\nC: d"] } }), "invalid name or value"),
        (json!({ "TCP": address, "TCPUseTLS": true }), "no checks with TCPUseTLS"),
        (json!({ "UDP": address }), "no checks with UDP"),
        (json!({ "grpc": "localhost" }), "invalid field GRPC"),
        (json!({ "H2PING": address }), "no checks with H2PING"),
        (json!({ "AliasService": "db" }), "no alias checks"),
        (json!({ "TTL": "1s", "Namespace": "team" }), "no namespaces"),
        (json!({ "TTL": "1s", "CheckID": "serfHealth" }), "reserved"),
    ] {
        rejects_registration(&agent, json!({ "Check": check }), part).await;
        check["Name"] = "c".into();
        rejects(&agent, "PUT agent/check/register", check.to_string().as_bytes(), 400, part).await;
    }
    rejects(&agent, "PUT agent/check/register", br#"{"TTL": "1s"}"#, 400, "Name").await;
    rejects(
        &agent,
        "PUT agent/check/register",
        br#"{"Name": "c", "TTL": "1s", "ServiceID": "db"}"#,
        404,
        "db",
    )
    .await;
}

#[tokio::test]
async fn registration_that_would_lose_input_gets_400() {
    let agent = start().await;
    let ttl = json!({ "TTL": "1s" });
    let named = json!({ "TTL": "1s", "CheckID": "c" });
    for (fields, part) in [
        (json!({ "Chek": ttl }), "unknown field 'Chek'"),
        (json!({ "Weights": { "Pasing": 2 } }), "unknown field 'Pasing'"),
        (json!({ "TaggedAddresses": { "wan": { "Adress": "a" } } }), "unknown field 'Adress'"),
        (json!({ "Ports": [{ "Name": "http", "Port": 80 }] }), "does not store Ports"),
        (json!({ "SocketPath": "/run/web" }), "does not store SocketPath"),
        (json!({ "Checks": [named, named] }), "has this ID"),
        (json!({ "Checks": vec![ttl; 32] }), "the limit is 32"),
    ] {
        rejects_registration(&agent, fields, part).await;
    }
}

#[tokio::test]
async fn namespace_in_a_header_gets_400() {
    let agent = start().await;
    for name in ["x-consul-namespace", "x-consul-partition"] {
        check_error(&agent.send("PUT", "kv/k", &[(name, "team")], b"x").await, 400, "no namespaces");
        assert_eq!(agent.send("GET", "kv/k?raw", &[(name, "default")], b"").await.body, "v");
    }
}

#[tokio::test]
async fn blocking_on_a_content_hash_gets_400() {
    let agent = start().await;
    let hash = &agent.get("agent/service/web").await.headers["x-consul-contenthash"];
    let path = format!("agent/service/web?hash={hash}");
    check_error(&agent.get(&path).await, 400, "parameter index");
    agent.register(json!({ "Name": "web", "Port": 81 })).await;
    assert_eq!(agent.json(&path).await["Port"], 81);
}

#[tokio::test]
async fn agent_operations_name_their_alternative() {
    let agent = start().await;
    for (operation, part) in
        [("leave", "SIGTERM"), ("reload", "SIGHUP"), ("force-leave/b", "rumormill forget")]
    {
        rejects(&agent, &format!("PUT agent/{operation}"), b"", 501, part).await;
    }
}

#[tokio::test]
async fn command_and_docker_checks_get_400() {
    let agent = start().await;
    for check in [
        json!({ "Args": ["true"] }),
        json!({ "script_args": ["true"] }),
        json!({ "script": "true" }),
        json!({ "docker_container_id": "abc", "Shell": "sh" }),
    ] {
        rejects_registration(&agent, json!({ "Check": check }), "run a program").await;
    }
}

#[tokio::test]
async fn mesh_registrations_get_400() {
    let agent = start().await;
    for fields in [
        json!({ "Kind": "connect-proxy" }),
        json!({ "Proxy": { "DestinationServiceName": "db" } }),
        json!({ "Connect": { "Native": true } }),
        json!({ "connect": { "sidecar_service": {} } }),
    ] {
        rejects_registration(&agent, fields, "no service mesh").await;
    }
}

#[tokio::test]
async fn catalog_writes_get_501() {
    let agent = start().await;
    let body = br#"{"Node": "a", "ServiceID": "web", "Name": "c", "TTL": "1s"}"#;
    for request in ["PUT catalog/register", "PUT catalog/deregister"] {
        rejects(&agent, request, body, 501, "/v1/agent/service/register").await;
    }
}

#[tokio::test]
async fn other_paths_get_501() {
    let agent = start().await;
    rejects(&agent, "GET acl/tokens", b"", 501, "rumormill token").await;
    for path in ["connect/ca/roots", "health/connect/web"] {
        rejects(&agent, &format!("GET {path}"), b"", 501, "no service mesh").await;
    }
    for path in
        ["config/x", "query", "event/list", "snapshot", "operator/raft", "coordinate/nodes", "kvx", ""]
    {
        rejects(&agent, &format!("GET {path}"), b"", 501, &format!("does not implement /v1/{path}")).await;
    }
}

#[tokio::test]
async fn wrong_method_gets_405_with_the_allowed_ones() {
    let agent = start().await;
    for (method, path, allow) in [
        ("POST", "kv/k", "GET, PUT, DELETE"),
        ("PUT", "catalog/services", "GET"),
        ("DELETE", "agent/service/web", "GET"),
        ("GET", "agent/service/deregister/web", "PUT"),
        ("GET", "agent/check/pass/service:web", "PUT"),
    ] {
        rejects(&agent, &format!("{method} {path}"), b"", 405, allow).await;
        assert_eq!(agent.send(method, path, &[], b"").await.headers["allow"], allow);
    }
}

#[tokio::test]
async fn malformed_paths_and_parameters_get_400() {
    let agent = start().await;
    let long = format!("PUT kv/{}", "k".repeat(257));
    for (request, part) in [
        ("GET kv/", "empty"),
        ("PUT kv/", "empty"),
        ("DELETE kv", "empty"),
        (long.as_str(), "256 bytes"),
        ("PUT kv/a//b", "'//'"),
        ("PUT kv/a%0Ab", "control"),
        ("PUT kv/%FF", "UTF-8"),
        ("GET kv/k?index=x", "invalid index"),
        ("GET kv/k?wait=5", "with a unit"),
        ("GET kv/k?stale&consistent", "cannot be combined"),
        ("GET health/service/", "followed by a name"),
        ("GET health/service/web?passing=maybe", "true or false"),
        ("GET health/state/fine", "invalid state"),
        ("PUT agent/service/maintenance/web", "enable"),
        ("PUT agent/check/update/service:web", "JSON object"),
    ] {
        rejects(&agent, request, b"", 400, part).await;
    }
    rejects(&agent, "PUT agent/check/update/service:web", br#"{"Status": "ok"}"#, 400, "Status").await;
}

#[tokio::test]
async fn malformed_registrations_get_400() {
    let agent = start().await;
    for body in [&b""[..], b"{", b"[]", b"null", b"\xff", &[b'['; 10_000]] {
        rejects(&agent, "PUT agent/service/register", body, 400, "JSON object").await;
    }
    for (fields, part) in [
        (json!({ "Name": null }), "Name is missing"),
        (json!({ "Name": "a b" }), "name"),
        (json!({ "ID": "i".repeat(257) }), "256"),
        (json!({ "Port": 65_536 }), "field Port"),
        (json!({ "Port": "80" }), "field Port"),
        (json!({ "Tags": "a" }), "field Tags"),
        (json!({ "Tags": ["t".repeat(2_000)] }), "label"),
        (json!({ "Meta": { "a": 1 } }), "field Meta"),
        (json!({ "Address": "127.0.0.1:80" }), "field Address"),
        (json!({ "Check": [] }), "field Check"),
        (json!({ "Check": { "TTL": "10" } }), "with a unit"),
        (json!({ "Check": { "TTL": "1s", "Status": "ok" } }), "field Status"),
    ] {
        rejects_registration(&agent, fields, part).await;
    }
}

#[tokio::test]
async fn oversized_and_truncated_bodies_change_nothing() {
    let agent = start().await;
    rejects(&agent, "PUT kv/k", &vec![b'x'; 65_537], 413, "65536 bytes").await;
    for request in ["PUT kv/k", "PUT agent/service/register", "PUT agent/check/update/service:web"] {
        rejects(&agent, request, &vec![b' '; 524_289], 413, "524288 bytes").await;
    }
    let mut stream = TcpStream::connect(agent.address).await.expect("the node listens");
    let request = b"PUT /v1/kv/k HTTP/1.1\r\nhost: localhost\r\ncontent-length: 10\r\n\r\nshort";
    stream.write_all(request).await.expect("the node reads");
    stream.shutdown().await.expect("the connection is open");
    // The node closes the connection, with or without a response.
    let _ = stream.read_to_end(&mut Vec::new()).await;
    assert_eq!(agent.get("kv/k?raw").await.body, "v");
}

#[tokio::test]
async fn number_of_parameters_is_limited() {
    let agent = Agent::start(node("a")).await;
    agent.register(json!({ "Name": "shop", "Tags": ["A"] })).await;
    let at_limit = agent.json(&format!("health/service/shop?{}", "tag=a&".repeat(256))).await;
    assert_eq!(at_limit[0]["Service"]["ID"], "shop");
    for parameter in ["tag=a&", "node-meta=a:b&"] {
        let response = agent.get(&format!("health/service/shop?{}", parameter.repeat(257))).await;
        check_error(&response, 400, "at most 256 parameters");
    }
}
