//! The conditions under which a rollout does not start.

use super::Behaviour::{Healthy, NoHeartbeats, Unconfirmed};
use super::{Consumer, KEY, SERVICE, new_request, prepare, start, wait_for_state};
use crate::support::{check_problem, cluster, holds, request};
use rumormill_node::rollouts::{RolloutError, RolloutState};
use rumormill_node::{Health, Service, Status};
use serde_json::{Value, json};
use std::time::Duration;

#[tokio::test]
async fn each_unready_participant_is_named_and_can_be_overridden() {
    let nodes = cluster(4, |builder| builder).await;
    prepare(&nodes).await;
    nodes[0].publish(Service::new(SERVICE)).await.expect("publish without a check");
    let _unchecked = Consumer::start(&nodes[0], NoHeartbeats).await;
    nodes[2].set_maintenance(SERVICE, Some("")).await.expect("maintenance");
    let excluded = Consumer::start(&nodes[2], NoHeartbeats).await;
    nodes[3].shutdown_now().await;
    holds(&nodes[0], nodes[3].id(), Status::Down).await;

    let refusal = nodes[0].start_rollout(KEY, new_request()).await;
    let Err(RolloutError::Obstacles(obstacles)) = refusal else { panic!("{refusal:?}") };
    let causes: Vec<_> =
        obstacles.iter().map(|obstacle| format!("{} {}", obstacle.node, obstacle.cause)).collect();
    assert_eq!(causes, ["n01 no-check", "n02 no-consumer", "n03 unhealthy", "n04 down"]);
    assert_eq!(nodes[0].rollout(KEY).await, Err(RolloutError::NotFound));

    let mut request = new_request();
    request.unchecked = true;
    request.without = nodes[1..].iter().map(|node| node.id().clone()).collect();
    nodes[0].start_rollout(KEY, request).await.expect("the rollout starts");
    wait_for_state(&nodes[2], RolloutState::Committed).await;
    assert!(!excluded.has_received_a_value());
}

#[tokio::test]
async fn invalid_requests_change_nothing() {
    let nodes = cluster(1, |builder| builder).await;
    prepare(&nodes).await;
    let node = &nodes[0];
    node.increment("counter", 1).await.expect("increment");
    node.set_for("lease", 1, Duration::from_secs(600)).await.expect("set");
    node.set("other", 1).await.expect("set");
    let _consumer = Consumer::start(node, Unconfirmed).await;
    let post = async |key: &str, field: &str, value: Value| {
        let mut body = json!({ "service": SERVICE, "value": 1 });
        body[field] = value;
        request(node, "POST", &format!("/api/v1/rollouts/{key}"), &[], &body.to_string()).await
    };

    for (field, value, detail) in [
        ("waves", json!("1,0"), "such as"),
        ("deadline_ms", json!(30_000), "must exceed the soak"),
        ("soak_ms", json!(u64::MAX), "must exceed the soak"),
        ("warm_up_ms", json!(u64::MAX), "must exceed the soak"),
        ("without", json!(["n1"]), "no member has that name"),
        ("binary", json!(true), "list of numbers"),
        ("value", json!("x".repeat(64_000)), "must fit in"),
    ] {
        check_problem(&post(KEY, field, value).await, 400, "invalid-rollout", detail);
    }
    check_problem(&post(&"k".repeat(234), "value", json!(1)).await, 400, "invalid-rollout", "233 bytes");
    for (key, detail) in
        [("absent", "does not exist"), ("counter", "only a register"), ("lease", "without a TTL")]
    {
        check_problem(&post(key, "value", json!(1)).await, 409, "rollout-refused", detail);
    }
    let misspelt = post(KEY, "service", json!("typo")).await;
    check_problem(&misspelt, 409, "rollout-refused", "no node offers the service 'typo'");
    check_problem(&misspelt, 409, "rollout-refused", "`rumormill service list`");
    check_problem(&post(KEY, "without", json!(["n01"])).await, 409, "rollout-refused", "is excluded");

    let preview = post(KEY, "dry_run", json!(true)).await.json();
    assert_eq!(preview["stable"], "old");
    node.set(KEY, "changed").await.expect("set");
    check_problem(&post(KEY, "plan", preview["plan"].clone()).await, 409, "plan-changed", "review");
    assert_eq!(node.rollouts().await.expect("list").rollouts, []);

    start(node).await;
    check_problem(&post(KEY, "value", json!(2)).await, 409, "rollout-refused", "'app/config' is running");
    let same_service = post("other", "value", json!(2)).await;
    check_problem(&same_service, 409, "rollout-refused", "another key");
    check_problem(&same_service, 409, "rollout-refused", "`rumormill rollout list`");
}

#[tokio::test]
async fn unhealthy_participant_starts_only_in_a_repair() {
    let nodes = cluster(1, |builder| builder).await;
    prepare(&nodes).await;
    let node = &nodes[0];
    node.set_health(SERVICE, Health::Down, "bad port").await.expect("heartbeat");
    let consumer = Consumer::start(node, NoHeartbeats).await;
    let refusal = node.start_rollout(KEY, new_request()).await.expect_err("the service is down");
    assert!(refusal.to_string().contains("pass the field `repair`"), "{refusal}");

    let mut request = new_request();
    request.repair = true;
    node.start_rollout(KEY, request).await.expect("the rollout starts");
    consumer.wait_for_staged(json!("new")).await;
    consumer.wait_for_polls(3).await;
    assert_eq!(consumer.responses.borrow().last().expect("a response")["staged"]["repair"], true);
    assert_eq!(node.rollout(KEY).await.expect("read").state, RolloutState::Running);
    consumer.behaviour.send_replace(Healthy);
    wait_for_state(node, RolloutState::Committed).await;
}
