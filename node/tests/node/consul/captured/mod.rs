//! Replays requests that were captured from Vault 2.0.1, Nomad 1.11.3 and HAProxy 2.6.

use super::Agent;
use crate::support::{LIMIT, node, until};
use axum::Router;
use axum::routing::get;
use hickory_proto::op::{Message, ResponseCode};
use rumormill_node::dns::DnsServer;
use serde_json::{Value, json};
use std::net::SocketAddr;
use tokio::net::{TcpListener, UdpSocket};
use tokio::time::timeout;

/// HAProxy's query for `server-template web 3 _web._tcp.service.consul`, with `accepted_payload_size 8192`.
const HAPROXY_QUERY: &[u8] = b"\x49\xe1\x01\x00\x00\x01\x00\x00\x00\x00\x00\x01\
    \x04_web\x04_tcp\x07service\x06consul\x00\x00\x21\x00\x01\
    \x00\x00\x29\x20\x00\x00\x00\x00\x00\x00\x00";

#[tokio::test]
async fn vault_passes_only_while_it_is_unsealed() {
    let agent = Agent::start(node("a")).await;
    replay(&agent, include_str!("vault.txt")).await;
}

#[tokio::test]
async fn nomad_and_its_job_become_healthy() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let target = listener.local_addr().expect("an address").to_string();
    let routes = Router::new().route("/v1/agent/health", get("ok"));
    tokio::spawn(axum::serve(listener, routes).into_future());
    let agent = Agent::start(node("a").check_network("client".parse().expect("a network"))).await;

    // Nomad places no job with a service if the version is older.
    assert_eq!(agent.json("agent/self").await["Config"]["Version"], "1.8.0");
    replay(&agent, &include_str!("nomad.txt").replace("TARGET", &target)).await;
}

#[tokio::test]
async fn nomad_with_default_addresses_passes_only_while_it_runs() {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let port = listener.local_addr().expect("an address").port().to_string();
    let routes = Router::new().route("/v1/agent/health", get("ok"));
    let nomad = tokio::spawn(axum::serve(listener, routes).into_future());
    let agent = Agent::start(node("a").check_network("client".parse().expect("a network"))).await;
    let script = include_str!("nomad-default-addresses.txt").replace("PORT", &port);
    replay(&agent, &script.replace(r#""Interval":"10s""#, r#""Interval":"1s""#)).await;

    nomad.abort();
    replay(&agent, r#"EXPECT nomad ["critical", "critical", "critical"]"#).await;
    replay(&agent, r#"EXPECT nomad-client ["critical"]"#).await;
}

#[tokio::test]
async fn nomad_job_without_a_port_keeps_its_health() {
    let agent = Agent::start(node("a")).await;
    replay(&agent, include_str!("nomad-job-without-port.txt")).await;
}

#[tokio::test]
async fn haproxy_receives_the_port_and_address_of_passing_instances() {
    let agent = Agent::start(node("a")).await;
    let check = json!({ "TTL": "1h", "Status": "passing" });
    agent.register(json!({ "Name": "web", "Address": "127.0.0.2", "Port": 9002, "Check": check })).await;
    let server = DnsServer::bind("127.0.0.1:0").await.expect("a free port");
    let address = server.local_addr();
    let server = server.domains(["consul".parse().expect("a domain")]);
    server.start(&agent.node, 0).await.expect("the node is running");

    let response = resolve_until(address, ResponseCode::NoError).await;
    assert_eq!(response.answers[0].data.to_string(), "1 1 9002 7f000002.addr.consul.");
    assert_eq!(response.additionals[0].name.to_string(), "7f000002.addr.consul.");
    assert_eq!(response.additionals[0].data.to_string(), "127.0.0.2");

    agent.put("agent/check/fail/service:web", "").await;
    resolve_until(address, ResponseCode::NXDomain).await;
}

/// Runs a script. A line is either a request that must succeed, or `EXPECT`, a service and the statuses of its checks.
async fn replay(agent: &Agent, script: &str) {
    for line in script.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        let (verb, rest) = line.split_once(' ').expect("a verb");
        let (subject, body) = rest.split_once(' ').unwrap_or((rest, ""));
        if verb == "EXPECT" {
            let statuses: Value = serde_json::from_str(body).expect("a list of statuses");
            agent.wait_for_field(&format!("health/checks/{subject}"), "/Status", statuses).await;
        } else {
            agent.write(verb, subject, body).await;
        }
    }
}

/// Repeats HAProxy's query until the response has the given code.
async fn resolve_until(server: SocketAddr, code: ResponseCode) -> Message {
    let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a free port");
    let resolve = async || {
        socket.send_to(HAPROXY_QUERY, server).await.expect("send the query");
        let mut buffer = [0; 8_192];
        let length =
            timeout(LIMIT, socket.recv(&mut buffer)).await.expect("a response in time").expect("a datagram");
        let response = Message::from_vec(&buffer[..length]).expect("a DNS message");
        (response.metadata.response_code == code).then_some(response)
    };
    until(&format!("the response code {code}"), resolve).await
}
