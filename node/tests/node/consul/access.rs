use super::{Agent, check_error, column};
use crate::support::{node, node_with_default_key};
use crate::trust::certificates::{Authority, in_days};
use crate::trust::tls::provider;
use rumormill_api::Role;
use rumormill_node::StartError;
use rumormill_node::consul::ConsulServer;
use rumormill_node::trust::{Key, Keys};
use rumormill_testkit::cluster::cluster_name;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;
use rustls::{ClientConfig, RootCertStore};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;

const HOUR: Duration = Duration::from_secs(3_600);

const READS: [&str; 5] = ["kv/?keys", "catalog/services", "health/state/any", "agent/self", "status/leader"];

const WRITES: [(&str, &str); 6] = [
    ("PUT", "kv/k"),
    ("DELETE", "kv/k"),
    ("PUT", "agent/service/register"),
    ("PUT", "agent/check/pass/service:web"),
    ("PUT", "agent/service/maintenance/web?enable=true"),
    ("PUT", "agent/service/deregister/web"),
];

async fn with_key() -> (Agent, Keys) {
    let keys = Keys::from(Key::random());
    (Agent::start(node("a").keys(keys.clone())).await, keys)
}

#[tokio::test]
async fn reads_need_the_read_role_and_writes_the_write_role() {
    let (agent, keys) = with_key().await;
    let foreign = Keys::from(Key::random()).token(cluster_name(), Role::Admin, HOUR);
    let tokens = Role::ALL.map(|role| (Some(role), keys.token(cluster_name(), role, HOUR)));
    let invalid = [String::new(), "nonsense".to_owned(), foreign].map(|token| (None, token));
    let body = json!({ "Name": "web", "Check": { "TTL": "1h" } }).to_string();
    for (role, token) in invalid.into_iter().chain(tokens) {
        let reads = READS.map(|path| (Role::Read, "GET", path));
        for (needed, method, path) in
            reads.into_iter().chain(WRITES.map(|(method, path)| (Role::Write, method, path)))
        {
            let body = if method == "PUT" { body.as_bytes() } else { b"" };
            let response = agent.with_token(&token).send(method, path, &[], body).await;
            if role >= Some(needed) {
                assert_eq!(response.status, 200, "{role:?}: {method} {path}: {response:?}");
            } else {
                check_error(&response, 403, "token");
                assert_eq!(agent.node.keys("").await, Ok(Vec::new()));
                assert_eq!(agent.node.catalog().await.expect("the node is running").instances, []);
            }
        }
    }
}

#[tokio::test]
async fn token_header_takes_precedence_over_bearer_and_parameter() {
    let (agent, keys) = with_key().await;
    let valid = keys.token(cluster_name(), Role::Read, HOUR);
    let valid = valid.as_str();
    let bearer = format!("Bearer {valid}");
    for (header, authorization, parameter, status) in [
        (valid, "Bearer wrong", "wrong", 200),
        ("wrong", bearer.as_str(), valid, 403),
        ("", bearer.as_str(), "wrong", 200),
        ("", "Bearer wrong", valid, 403),
        ("", "Basic dXNlcg==", valid, 200),
        ("", "", "%0A", 403),
    ] {
        let headers = [("x-consul-token", header), ("authorization", authorization)];
        let response = agent.send("GET", &format!("catalog/nodes?token={parameter}"), &headers, b"").await;
        assert_eq!(response.status, status, "{headers:?} {parameter}");
    }
}

#[tokio::test]
async fn blocked_request_ends_when_its_token_is_revoked_or_expires() {
    let (agent, keys) = with_key().await;
    let token = keys.token(cluster_name(), Role::Read, HOUR);
    let query = agent.with_token(&token).start_blocking_query("kv/k").await;
    agent.node.revoke(&token.parse().expect("a token")).await.expect("the node is running");
    check_error(&query.await.expect("a response"), 403, "revoked");

    let index =
        super::index(&agent.with_token(&keys.token(cluster_name(), Role::Read, HOUR)).get("kv/k").await);
    let brief = agent.with_token(&keys.token(cluster_name(), Role::Read, Duration::from_secs(2)));
    check_error(&brief.spawn_query("kv/k", index).await.expect("a response"), 403, "expired");
}

#[tokio::test]
async fn node_with_a_key_accepts_plain_http_only_for_local_names() {
    let keys = Keys::from(Key::random());
    let agent = Agent::start(node("a").keys(keys.clone()).host("proxy.example")).await;
    let agent = agent.with_token(&keys.token(cluster_name(), Role::Read, HOUR));
    for (host, status) in [("localhost:8500", 200), ("proxy.example", 200), ("192.0.2.1:8500", 403)] {
        assert_eq!(agent.send("GET", "catalog/nodes", &[("host", host)], b"").await.status, status, "{host}");
    }
}

#[tokio::test]
async fn client_on_another_machine_is_served_over_tls() {
    let keys = Keys::from(Key::random());
    let files = Authority::new("consul").sign("a", in_days(30));
    let mut roots = RootCertStore::empty();
    roots.add(CertificateDer::from_pem_file(files.ca.as_ref().expect("a CA")).expect("PEM")).expect("a CA");
    let config = ClientConfig::builder_with_provider(provider());
    let config = config.with_safe_default_protocol_versions().expect("supported versions");
    let connector = TlsConnector::from(Arc::new(config.with_root_certificates(roots).with_no_client_auth()));
    let agent = Agent::start(node("a").keys(keys.clone()).certificate(files)).await;
    for (token, status) in [(keys.token(cluster_name(), Role::Read, HOUR), 200), (String::new(), 403)] {
        let stream = TcpStream::connect(agent.address).await.expect("the node listens");
        let name = "localhost".try_into().expect("a name");
        let mut stream = connector.connect(name, stream).await.expect("the certificate is valid");
        let request =
            format!("GET /v1/catalog/nodes HTTP/1.0\r\nhost: a.example\r\nx-consul-token: {token}\r\n\r\n");
        stream.write_all(request.as_bytes()).await.expect("the node reads");
        let mut received = Vec::new();
        stream.read_to_end(&mut received).await.expect("the node responds");
        assert_eq!(super::parse(&received).status, status);
    }
}

#[tokio::test]
async fn node_without_a_key_ignores_tokens_but_checks_host_and_origin() {
    let agent = Agent::start(node("a")).await;
    for (header, status, part) in [
        (("host", "rebound.example"), 403, "`hosts`"),
        (("host", "a b"), 400, "`Host`"),
        (("origin", "https://other.example"), 403, "`origins`"),
        (("sec-fetch-site", "cross-site"), 403, "another origin"),
        (("x-forwarded-for", "192.0.2.1"), 403, "proxy"),
    ] {
        check_error(&agent.send("PUT", "kv/k", &[header], b"v").await, status, part);
    }
    assert_eq!(agent.node.get("k").await, Ok(None));
    assert_eq!(agent.with_token("nonsense").put("kv/k", "v").await, "true");
    let token = Keys::from(Key::random()).token(cluster_name(), Role::Read, HOUR);
    let response = agent.with_token(&token).get("kv/k").await;
    assert_eq!(response.status, 403, "{response:?}");
    assert!(response.body.contains("cannot enforce a token"), "{response:?}");
}

#[tokio::test]
async fn node_without_a_key_does_not_start_with_an_exposed_consul_port() {
    let server = ConsulServer::bind("0.0.0.0:0").await.expect("a free port");
    let address = server.local_addr().to_string();
    let error = node_with_default_key("a").start_with_consul(server).await.expect_err("the port is exposed");
    assert!(matches!(&error, StartError::NoKey(why) if why.contains(&address)), "{error}");
}

#[tokio::test]
async fn data_endpoints_respond_with_503_until_the_node_is_ready() {
    // A node whose seed is unresponsive stays unready for longer than a request waits.
    let seed = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let builder = node("a").join(format!("http://{}", seed.local_addr().expect("an address")));
    let agent = Agent::launch(builder, |server| server).await;
    assert_eq!((agent.json("status/leader").await, agent.json("status/peers").await), (json!(""), json!([])));
    agent.register(json!({ "Name": "web" })).await;
    let (key, services, health) =
        tokio::join!(agent.get("kv/k"), agent.get("catalog/services"), agent.get("health/service/web"));
    for response in [key, services, health] {
        check_error(&response, 503, "has never synchronised");
        assert_eq!(response.headers["retry-after"], "1");
    }
}

#[tokio::test]
async fn first_response_of_a_new_node_contains_the_clusters_data() {
    let first = Agent::start(node("a")).await;
    first.register(json!({ "Name": "web", "ID": "web-1" })).await;
    first.register(json!({ "Name": "web", "ID": "web-2" })).await;
    first.put("kv/k", "v").await;
    for name in ["b", "c", "d"] {
        let new = Agent::launch(node(name).join(first.node.url()), |server| server).await;
        let (key, health) = tokio::join!(new.get("kv/k?raw"), new.json("health/service/web"));
        assert_eq!((key.body.as_str(), column(&health, "/Service/ID")), ("v", json!(["web-1", "web-2"])));
    }
}

#[tokio::test]
async fn paused_server_responds_only_after_the_pause_and_shutdown_releases_its_port() {
    let server = ConsulServer::bind("127.0.0.1:0").await.expect("a free port");
    let address = server.local_addr();
    let pause = server.pause();
    let node = node("a").start_with_consul(server).await.expect("the node starts");
    let agent = Agent { node, address, token: String::new() };
    let early = agent.spawn_query("catalog/services", 0);
    agent.node.ready().await.expect("the node is running");
    agent.node.publish(rumormill_node::Service::new("web")).await.expect("a valid service");
    drop(pause);
    assert_eq!(early.await.expect("a response").json(), json!({ "web": [] }));
    agent.node.shutdown_now().await;
    assert!(TcpStream::connect(address).await.is_err());
}
