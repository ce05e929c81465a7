use super::{Agent, check_error};
use crate::checks::node_with_check_network;
use crate::commands::data_directory;
use crate::support::node;
use rumormill_testkit::cluster::in_same_cluster;
use serde_json::{Value, json};

async fn reject(agent: &Agent, kind: &str, body: Value) {
    let response =
        agent.send("PUT", &format!("agent/{kind}/register"), &[], body.to_string().as_bytes()).await;
    check_error(&response, 400, "no checks with UDP");
}

fn udp_check() -> Value {
    json!({ "Name": "ping", "ServiceID": "web", "UDP": "127.0.0.1:9", "Interval": "1s" })
}

async fn health(agent: &Agent) -> String {
    agent.get("agent/health/service/id/web?format=text").await.body
}

#[tokio::test]
async fn instance_is_critical_until_the_check_is_corrected_or_removed() {
    let agent = Agent::start(node_with_check_network("client")).await;
    agent.register(json!({ "Name": "web" })).await;
    reject(&agent, "check", udp_check()).await;
    agent.register(json!({ "Name": "web" })).await;
    assert_eq!(health(&agent).await, "critical");
    assert!(agent.json("agent/checks").await["ping"]["Output"].to_string().contains("UDP"));
    agent.put("agent/check/deregister/ping", "").await;
    assert_eq!(health(&agent).await, "passing");

    reject(&agent, "check", udp_check()).await;
    let corrected = json!({ "Name": "ping", "ServiceID": "web", "TTL": "1h", "Status": "passing" });
    agent.put("agent/check/register", corrected.to_string()).await;
    reject(&agent, "check", udp_check()).await;
    assert_eq!(health(&agent).await, "passing", "a rejected update keeps the working check");

    reject(&agent, "service", json!({ "Name": "web", "Check": udp_check() })).await;
    assert_eq!(health(&agent).await, "critical");
    agent.register(json!({ "Name": "web" })).await;
    assert_eq!(health(&agent).await, "passing");

    let response = agent.send("PUT", "agent/service/register", &[], br#"{"Name": "my app"}"#).await;
    assert_eq!(response.status, 400);
    assert_eq!(agent.metric("rejected_registrations_total").await, 5);
}

#[tokio::test]
async fn instance_is_critical_without_check_networks_also_after_a_restart() {
    let directory = data_directory("rejected-check");
    let agent = Agent::start(node("a").data_dir(&directory)).await;
    agent.register(json!({ "Name": "web" })).await;
    reject(&agent, "check", udp_check()).await;
    agent.node.shutdown_now().await;
    let agent = Agent::start(node("a").data_dir(&directory)).await;
    assert_eq!(health(&agent).await, "critical");
    let url = agent.node.url();
    let status = tokio::task::spawn_blocking(in_same_cluster(move || {
        rumormill_testkit::testing::succeeds(&["status", "--insecure", "--url", &url])
    }));
    let status = status.await.expect("the command succeeds");
    assert!(status.contains("incident  [critical] web is down"), "{status}");
}
