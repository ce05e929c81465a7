//! Rollbacks of keys that have a rollout.

use super::Behaviour::{Healthy, Unconfirmed};
use super::{Consumer, KEY, new_request, prepare, start, wait_for_state};
use crate::support::{check_problem, cluster, request};
use rumormill_node::history::{HistoryError, KeyRollback, PrefixRollback};
use rumormill_node::rollouts::RolloutState;
use serde_json::json;

#[tokio::test]
async fn rollback_to_a_version_aborts_unless_it_is_refused() {
    let nodes = cluster(1, |builder| builder).await;
    let node = &nodes[0];
    node.set(KEY, "ancient").await.expect("set");
    prepare(&nodes).await;
    let _consumer = Consumer::start(node, Unconfirmed).await;
    let versions = node.history(KEY, 2).await.expect("history").versions;
    for (version, value) in versions.into_iter().zip(["old", "ancient"]) {
        let id = start(node).await.id;
        let mut rollback = KeyRollback::default();
        rollback.version = Some("0".to_owned());
        node.rollback(KEY, rollback.clone()).await.expect_err("no such version");

        rollback.version = Some(version.id);
        let aborted = node.rollback(KEY, rollback).await.expect("rollback").aborted.expect("a list");
        assert_eq!(aborted.rollouts[0].id, id);
        assert!(!aborted.unconfirmed, "a cluster of one needs no confirmation");
        wait_for_state(node, RolloutState::Aborted).await;
        assert_eq!(node.get(KEY).await, Ok(Some(json!(value))));
    }
}

#[tokio::test]
async fn prefix_rollback_does_not_abort_a_rollout_that_its_preview_omitted() {
    let nodes = cluster(1, |builder| builder).await;
    prepare(&nodes).await;
    let node = &nodes[0];
    let _consumer = Consumer::start(node, Unconfirmed).await;
    let mut rollback = PrefixRollback::default();
    rollback.to_us = node.status().await.expect("status").at_us;
    let mut preview = rollback.clone();
    preview.dry_run = true;
    rollback.plan = Some(node.rollback_prefix(preview.clone()).await.expect("preview").plan);
    start(node).await;
    assert_eq!(node.rollback_prefix(rollback.clone()).await, Err(HistoryError::PlanChanged));
    assert_eq!(node.rollout(KEY).await.expect("read").state, RolloutState::Running);

    rollback.plan = Some(node.rollback_prefix(preview).await.expect("preview").plan);
    node.rollback_prefix(rollback).await.expect("rollback");
    wait_for_state(node, RolloutState::Aborted).await;
}

#[tokio::test]
async fn node_without_a_history_aborts_the_rollout_of_another_node() {
    let nodes = cluster(2, |builder| builder.history_bytes_max(0)).await;
    prepare(&nodes).await;
    let _consumer = Consumer::start(&nodes[0], Unconfirmed).await;
    let mut rollout = new_request();
    rollout.without = vec![nodes[1].id().clone()];
    nodes[0].start_rollout(KEY, rollout).await.expect("the rollout starts");
    wait_for_state(&nodes[1], RolloutState::Running).await;

    let path = format!("/api/v1/rollback/keys/{KEY}");
    let response = request(&nodes[1], "POST", &path, &[], "{}").await.json();
    assert_eq!(response["changes"], json!([]));
    assert_eq!(response["aborted"]["rollouts"][0]["state"], "aborted");
    wait_for_state(&nodes[0], RolloutState::Aborted).await;
    check_problem(&request(&nodes[0], "POST", &path, &[], "{}").await, 409, "rollout-ended", "stable value");
}

#[tokio::test]
async fn rollback_after_a_cancelling_write_goes_no_further_than_the_stable_value() {
    let nodes = cluster(1, |builder| builder).await;
    let node = &nodes[0];
    node.set(KEY, "ancient").await.expect("set");
    prepare(&nodes).await;
    let _consumer = Consumer::start(node, Unconfirmed).await;
    for (value, is_accepted) in [("old", false), ("emergency", true)] {
        start(node).await;
        node.set(KEY, value).await.expect("set");
        assert_eq!(node.rollback(KEY, KeyRollback::default()).await.is_ok(), is_accepted, "{value}");
        assert_eq!(node.get(KEY).await, Ok(Some(json!("old"))));
    }
}

#[tokio::test]
async fn rollback_of_a_repair_needs_a_target() {
    let nodes = cluster(1, |builder| builder).await;
    prepare(&nodes).await;
    let node = &nodes[0];
    let _consumer = Consumer::start(node, Healthy).await;
    let mut repair = new_request();
    repair.repair = true;
    node.start_rollout(KEY, repair).await.expect("the rollout starts");
    wait_for_state(node, RolloutState::Committed).await;

    let mut rollback = KeyRollback::default();
    let refusal = node.rollback(KEY, rollback.clone()).await;
    let Err(HistoryError::Repaired { older_version, .. }) = refusal else { panic!("{refusal:?}") };
    rollback.version = older_version;
    node.rollback(KEY, rollback).await.expect("rollback");
    assert_eq!(node.get(KEY).await, Ok(Some(json!("old"))));
}
