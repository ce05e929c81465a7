//! The copies of failure output that a purge must find.

use super::Behaviour::{Healthy, Rejecting, Unconfirmed};
use super::{Consumer, KEY, prepare, start, wait_for_state};
use crate::commands::data_directory;
use crate::support::{all_equal, cluster, node, until};
use rumormill_node::NodeHandle;
use rumormill_node::rollouts::RolloutState;
use std::slice;

/// Returns `true` if the key's plan, or the report of `n01` for the rollout `id`, contains the consumer's output.
async fn has_output(node: &NodeHandle, id: &str) -> bool {
    let mut content = Vec::new();
    for register in [format!("plan:{KEY}"), format!("report:{id}:n01")] {
        let key = format!("rumormill:rollout:{register}");
        content.extend(until(&key, async || node.get_as::<Vec<u8>>(&key).await.expect("bytes")).await);
    }
    String::from_utf8_lossy(&content).contains("bad syntax")
}

async fn wait_for_no_output(nodes: &[NodeHandle], id: &str) {
    for node in nodes {
        until("the output to be erased", async || (!has_output(node, id).await).then_some(())).await;
    }
}

/// Starts a rollout that a consumer rejects, and returns its ID.
async fn fail_rollout(node: &NodeHandle) -> String {
    let id = start(node).await.id;
    wait_for_state(node, RolloutState::Failed).await;
    assert!(has_output(node, &id).await);
    id
}

#[tokio::test]
async fn purge_covers_earlier_rollouts_and_no_later_one() {
    let nodes = cluster(2, |builder| builder).await;
    prepare(&nodes).await;
    let consumer = Consumer::start(&nodes[0], Rejecting).await;
    let _second = Consumer::start(&nodes[1], Healthy).await;
    let id = fail_rollout(&nodes[0]).await;
    consumer.behaviour.send_replace(Healthy);
    start(&nodes[0]).await;
    wait_for_state(&nodes[1], RolloutState::Committed).await;
    nodes[1].purge_history(KEY).await.expect("purge");
    assert!(!has_output(&nodes[1], &id).await);
    wait_for_no_output(&nodes, &id).await;

    all_equal(&nodes).await;
    consumer.behaviour.send_replace(Rejecting);
    let id = fail_rollout(&nodes[0]).await;
    nodes[0].purge_history("app/other").await.expect("purge");
    assert!(has_output(&nodes[0], &id).await);
}

#[tokio::test]
async fn purge_covers_the_later_failure_of_a_running_rollout() {
    let nodes = cluster(1, |builder| builder.history_bytes_max(0)).await;
    prepare(&nodes).await;
    let consumer = Consumer::start(&nodes[0], Unconfirmed).await;
    let id = start(&nodes[0]).await.id;
    nodes[0].purge_history(KEY).await.expect("purge");
    consumer.behaviour.send_replace(Rejecting);
    wait_for_state(&nodes[0], RolloutState::Failed).await;
    wait_for_no_output(&nodes, &id).await;
}

#[tokio::test]
async fn purge_covers_a_later_rollout_on_a_node_that_had_not_received_it() {
    let purger = node("a").start().await.expect("start");
    purger.purge_history_prefix("app/").await.expect("purge");

    let directory = data_directory("rollout-purge");
    let isolated = node("n01").data_dir(&directory).start().await.expect("start");
    prepare(slice::from_ref(&isolated)).await;
    let consumer = Consumer::start(&isolated, Rejecting).await;
    let id = fail_rollout(&isolated).await;
    drop(consumer);
    isolated.shutdown_now().await;

    let returned = node("n01").data_dir(&directory).join(purger.url()).start().await.expect("start");
    wait_for_state(&purger, RolloutState::Failed).await;
    wait_for_no_output(&[returned, purger], &id).await;
}
