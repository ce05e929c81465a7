//! The ways in which a rollout ends, and what clients see meanwhile.

use super::Behaviour::{Healthy, NoHeartbeats, Rejecting, Unconfirmed};
use super::{Consumer, KEY, SERVICE, new_request, offer, participant_states, prepare, start, wait_for_state};
use crate::checks::{Site, node_with_check_network};
use crate::commands::data_directory;
use crate::support::{all_read, cluster, metric, node, request, until};
use rumormill_api::history::PrefixRollback;
use rumormill_node::rollouts::ParticipantState::{Failed, Passed, Started, Waiting};
use rumormill_node::rollouts::{FailureView, RolloutError, RolloutState};
use rumormill_node::{Health, NodeHandle};
use serde_json::{Value, json};
use std::{fs, slice};

async fn prepared(count: usize) -> Vec<NodeHandle> {
    let nodes = cluster(count, |builder| builder).await;
    prepare(&nodes).await;
    nodes
}

async fn wait_for_failure(node: &NodeHandle) -> FailureView {
    wait_for_state(node, RolloutState::Failed).await.failure.expect("a failed rollout has a failure")
}

#[tokio::test]
async fn clients_see_only_the_commit() {
    let nodes = prepared(2).await;
    let first = Consumer::start(&nodes[0], Healthy).await;
    let second = Consumer::start(&nodes[1], Unconfirmed).await;
    let mut watch = nodes[1].watch("").await.expect("watch");
    start(&nodes[1]).await;
    second.wait_for_staged(json!("new")).await;
    second.wait_for_polls(5).await;
    assert_eq!(participant_states(&nodes[1].rollout(KEY).await.expect("read")), [Passed, Started]);
    assert_eq!(metric(&nodes[1], r#"rumormill_rollouts{state="running"}"#).await, 1);
    for node in &nodes {
        let values: Vec<Value> =
            node.keys("").await.expect("list").into_iter().map(|entry| entry.value).collect();
        assert_eq!(values, ["old"]);
    }

    second.behaviour.send_replace(Healthy);
    all_read(&nodes, KEY, &json!("new")).await;
    let event = watch.next().await.expect("the watch is open");
    assert_eq!(event.entry.expect("a value").value, "new");
    for consumer in [first, second] {
        consumer.wait_for_staged(Value::Null).await;
        assert!(consumer.responses.borrow().iter().any(|response| response["committed"] == true));
    }
    assert_eq!(wait_for_state(&nodes[1], RolloutState::Committed).await.value, None);
}

#[tokio::test]
async fn history_has_the_real_time_of_a_commit() {
    let nodes = prepared(2).await;
    let consumer = Consumer::start(&nodes[0], Unconfirmed).await;
    let mut request = new_request();
    request.without = vec![nodes[1].id().clone()];
    nodes[0].start_rollout(KEY, request).await.expect("the rollout starts");
    // After more than five seconds, the commit's timestamp alone would suggest that the other node had been behind.
    consumer.wait_for_polls(24).await;
    let during_us = nodes[0].status().await.expect("status").at_us;
    consumer.behaviour.send_replace(Healthy);
    all_read(&nodes, KEY, &json!("new")).await;

    for node in &nodes {
        assert!(node.history(KEY, 1).await.expect("history").versions[0].at_us > during_us);
    }
    let mut rollback = PrefixRollback::default();
    rollback.to_us = during_us;
    nodes[1].rollback_prefix(rollback).await.expect("the node was not behind");
    all_read(&nodes, KEY, &json!("old")).await;
}

#[tokio::test]
async fn old_health_does_not_pass_and_a_brief_failure_ends_the_rollout() {
    let nodes = prepared(2).await;
    let first = Consumer::start(&nodes[0], NoHeartbeats).await;
    let second = Consumer::start(&nodes[1], Healthy).await;
    start(&nodes[0]).await;
    first.wait_for_staged(json!("new")).await;
    first.wait_for_polls(5).await;
    nodes[0].set_health(SERVICE, Health::Down, "out of memory").await.expect("heartbeat");
    nodes[0].set_health(SERVICE, Health::Up, "").await.expect("heartbeat");

    let failure = wait_for_failure(&nodes[1]).await;
    assert_eq!(failure.detail, "the health check failed on n01");
    assert_eq!(failure.output, "'shop' is down: out of memory");
    assert_eq!(participant_states(&nodes[1].rollout(KEY).await.expect("read")), [Failed, Waiting]);
    first.wait_for_staged(Value::Null).await;
    assert!(!second.has_received_a_value());

    let failed = r#"rumormill_rollouts{state="failed"}"#;
    assert_eq!(metric(&nodes[1], failed).await, 1);
    nodes[1].set(KEY, "fixed").await.expect("set");
    assert_eq!(metric(&nodes[1], failed).await, 0);
}

#[tokio::test]
async fn check_that_fails_below_its_threshold_does_not_pass() {
    let site = Site::start(200);
    let node = node_with_check_network("client").start().await.expect("start");
    prepare(slice::from_ref(&node)).await;
    let check = json!({ "http": site.url(), "interval_ms": 1_000, "failures": 1_000 });
    let body = json!({ "name": SERVICE, "checks": [check] }).to_string();
    assert_eq!(request(&node, "POST", "/api/v1/services", &[], &body).await.status, 200);
    until("a passing check", async || {
        (node.catalog().await.ok()?.instances[0].health == Health::Up).then_some(())
    })
    .await;
    site.set_status(500);

    let consumer = Consumer::start(&node, Healthy).await;
    start(&node).await;
    consumer.wait_for_staged(json!("new")).await;
    consumer.wait_for_polls(8).await;
    assert_eq!(participant_states(&node.rollout(KEY).await.expect("read")), [Started]);
    site.set_status(200);
    wait_for_state(&node, RolloutState::Committed).await;
}

#[tokio::test]
async fn one_rejection_fails_the_rollout_and_a_purge_clears_its_output() {
    let node = prepared(1).await.remove(0);
    let _first = Consumer::start(&node, Healthy).await;
    let _second = Consumer::start_as(&node, "second", None, Rejecting).await;
    let id = start(&node).await.id;
    assert_eq!(wait_for_failure(&node).await.output, "bad syntax");

    node.purge_history_prefix("app/").await.expect("purge");
    assert_eq!(wait_for_failure(&node).await.cause, "command");
    for register in [format!("plan:{KEY}"), format!("report:{id}:n01")] {
        let bytes = node.get_as::<Vec<u8>>(&format!("rumormill:rollout:{register}")).await.expect("bytes");
        let text = String::from_utf8_lossy(&bytes.expect("the register exists")).into_owned();
        assert!(!text.contains("bad syntax"), "{text}");
        assert!(!text.contains("\"new\""), "{text}");
    }
}

#[tokio::test]
async fn lost_consumer_fails_the_rollout() {
    let node = prepared(1).await.remove(0);
    let consumer = Consumer::start(&node, NoHeartbeats).await;
    start(&node).await;
    consumer.wait_for_staged(json!("new")).await;
    drop(consumer);
    assert_eq!(wait_for_failure(&node).await.cause, "consumer");
}

#[tokio::test]
async fn abort_write_deadline_and_delete_withdraw_the_value() {
    let node = prepared(1).await.remove(0);
    let consumer = Consumer::start(&node, Unconfirmed).await;

    let id = start(&node).await.id;
    consumer.wait_for_staged(json!("new")).await;
    assert_eq!(node.abort_rollout(KEY, Some("0-0")).await, Err(RolloutError::NotFound));
    assert_eq!(node.abort_rollout(KEY, Some(&id)).await.expect("abort").state, RolloutState::Aborted);
    assert_eq!(node.abort_rollout(KEY, None).await, Err(RolloutError::Ended(RolloutState::Aborted)));
    consumer.wait_for_staged(Value::Null).await;

    start(&node).await;
    consumer.wait_for_staged(json!("new")).await;
    node.set(KEY, "old").await.expect("set");
    wait_for_state(&node, RolloutState::Cancelled).await;
    consumer.wait_for_staged(Value::Null).await;

    let mut short = new_request();
    short.deadline_ms = Some(300);
    node.start_rollout(KEY, short).await.expect("the rollout starts");
    assert_eq!(wait_for_failure(&node).await.detail, "n01 had not passed when the deadline expired");
    consumer.wait_for_staged(Value::Null).await;

    start(&node).await;
    consumer.wait_for_staged(json!("new")).await;
    node.delete(KEY).await.expect("delete");
    wait_for_state(&node, RolloutState::Cancelled).await;
    consumer.wait_for_staged(Value::Null).await;
}

#[tokio::test]
async fn start_mark_prevents_a_second_attempt_after_the_report_is_lost() {
    let directory = data_directory("rollout-marks");
    let first = node("a").start().await.expect("start");
    let builder = || node("b").join(first.url()).data_dir(&directory);
    let second = builder().start().await.expect("start");
    prepare(&[first.clone(), second.clone()]).await;
    let _blocker = Consumer::start(&first, Unconfirmed).await;
    let consumer = Consumer::start(&second, Healthy).await;
    let id = start(&first).await.id;
    drop(consumer);
    second.shutdown_now().await;

    // This is the state after a crash between saving the mark and sending the report.
    let id = rumormill_rollout::RolloutId::parse(&id).expect("a valid ID");
    let marks = json!({ "started": [{ "stamp": id.stamp.0, "origin": id.origin }] });
    fs::write(directory.join("rollouts.json"), marks.to_string()).expect("write");
    offer(&builder().start().await.expect("start")).await;
    assert_eq!(wait_for_failure(&first).await.detail, "b restarted after it had started the rollout");
}

#[tokio::test]
async fn value_is_staged_only_after_its_mark_is_on_disk() {
    let directory = data_directory("rollout-disk");
    let node = node("a").data_dir(&directory).start().await.expect("start");
    prepare(slice::from_ref(&node)).await;
    let consumer = Consumer::start(&node, Unconfirmed).await;
    let marks = directory.join("rollouts.json");
    fs::create_dir(&marks).expect("a directory blocks the file");
    start(&node).await;
    assert_eq!(wait_for_failure(&node).await.cause, "disk");
    assert!(!consumer.has_received_a_value());

    fs::remove_dir(&marks).expect("remove");
    let started_us = start(&node).await.started_us;
    consumer.wait_for_staged(json!("new")).await;
    assert!(fs::read_to_string(marks).expect("read").contains(&started_us.to_string()));
}

#[tokio::test]
async fn outbound_only_node_participates() {
    let hub = node("hub").start().await.expect("start");
    let edge = node("edge").outbound_only(true).join(hub.url()).start().await.expect("start");
    let nodes = [hub, edge];
    prepare(&nodes).await;
    let _consumers = [Consumer::start(&nodes[0], Healthy).await, Consumer::start(&nodes[1], Healthy).await];
    assert_eq!(start(&nodes[0]).await.waves[0][0].node, "edge");
    all_read(&nodes, KEY, &json!("new")).await;
}
