//! Rollouts while members are down, have left, or are out of reach.

use super::Behaviour::{Healthy, Unconfirmed};
use super::{Consumer, KEY, new_request, offer, participant_states, prepare, start, wait_for_state};
use crate::commands::data_directory;
use crate::support::{cluster, holds, metric, node, simulated, until};
use rumormill_node::rollouts::ParticipantState::{Passed, Waiting};
use rumormill_node::rollouts::{RolloutError, RolloutState};
use rumormill_node::{NodeHandle, Status};
use serde_json::json;

async fn abort_is_confirmed(node: &NodeHandle) -> bool {
    node.abort_rollout(KEY, None)
        .await
        .expect("abort")
        .abort_confirmed
        .expect("an abort reports its confirmation")
}

#[tokio::test]
async fn participant_that_dies_after_its_pass_stops_later_waves() {
    let nodes = cluster(3, |builder| builder).await;
    prepare(&nodes).await;
    let first = Consumer::start(&nodes[0], Healthy).await;
    let second = Consumer::start(&nodes[1], Unconfirmed).await;
    let third = Consumer::start(&nodes[2], Healthy).await;
    start(&nodes[2]).await;
    second.wait_for_staged(json!("new")).await;
    // The consumer outlives its node, because the node would otherwise report a failure.
    nodes[0].shutdown_now().await;
    drop(first);
    holds(&nodes[2], nodes[0].id(), Status::Down).await;

    second.behaviour.send_replace(Healthy);
    let second_has_passed =
        async || (nodes[2].rollout(KEY).await.ok()?.waves[1][0].state == Passed).then_some(());
    until("the second pass", second_has_passed).await;
    third.wait_for_polls(2).await;
    let rollout = nodes[2].rollout(KEY).await.expect("read");
    assert_eq!(participant_states(&rollout), [Passed, Passed, Waiting]);
    assert!(rollout.waves[0][0].is_down);
    assert!(!third.has_received_a_value());
}

#[tokio::test]
async fn node_that_is_cut_off_refuses_to_start_also_after_a_restart() {
    let directory = data_directory("rollout-cut-off");
    let builder = || node("a").data_dir(&directory);
    let seed = builder().start().await.expect("start");
    let peer = node("b").join(seed.url()).start().await.expect("start");
    prepare(&[seed.clone(), peer.clone()]).await;
    peer.shutdown_now().await;
    holds(&seed, peer.id(), Status::Down).await;
    let check_refusal = async |node: &NodeHandle| {
        let refusal = node.start_rollout(KEY, new_request()).await;
        let Err(RolloutError::Refused(reason)) = refusal else { panic!("{refusal:?}") };
        assert!(reason.contains("cut off"), "{reason}");
    };
    check_refusal(&seed).await;

    seed.shutdown_now().await;
    let seed = builder().start().await.expect("start");
    seed.synced().await.expect("the node is running");
    offer(&seed).await;
    let _consumer = Consumer::start(&seed, Unconfirmed).await;
    check_refusal(&seed).await;

    let mut request = new_request();
    request.alone = true;
    seed.start_rollout(KEY, request).await.expect("the rollout starts");
    assert!(!abort_is_confirmed(&seed).await);
}

#[tokio::test]
async fn cluster_that_has_shrunk_to_one_node_keeps_working() {
    let nodes = cluster(2, |builder| builder).await;
    prepare(&nodes).await;
    nodes[1].leave().await.expect("leave");
    holds(&nodes[0], nodes[1].id(), Status::Left).await;
    let _consumer = Consumer::start(&nodes[0], Unconfirmed).await;
    start(&nodes[0]).await;
    assert!(abort_is_confirmed(&nodes[0]).await);
}

#[tokio::test]
async fn hub_and_outbound_only_node_confirm_each_others_aborts() {
    let hub = node("hub").start().await.expect("start");
    let edge = node("edge").outbound_only(true).join(hub.url()).start().await.expect("start");
    let nodes = [hub, edge];
    prepare(&nodes).await;
    let _consumers =
        [Consumer::start(&nodes[0], Unconfirmed).await, Consumer::start(&nodes[1], Unconfirmed).await];
    let [hub, edge] = &nodes;
    for node in [edge, hub] {
        start(node).await;
        assert!(abort_is_confirmed(node).await, "{}", node.id());
    }
    assert_eq!(
        hub.wait_for_acks(1).await,
        Ok(0),
        "an outbound-only node does not count for an ordinary write"
    );
}

#[tokio::test(start_paused = true)]
async fn preview_names_the_members_that_it_omits() {
    let cluster = simulated(3, |builder| builder).await;
    let nodes = cluster.nodes();
    prepare(&nodes).await;
    nodes[2].leave().await.expect("leave");
    holds(&nodes[0], nodes[2].id(), Status::Left).await;
    let mut request = new_request();
    request.dry_run = true;
    request.without = vec![nodes[1].id().clone()];
    let warnings = nodes[0].start_rollout(KEY, request).await.expect("preview").warnings.expect("warnings");
    let omissions: Vec<_> =
        warnings.iter().map(|warning| format!("{} {}", warning.nodes.join(","), warning.cause)).collect();
    assert_eq!(omissions, ["n02 excluded", "n03 left"]);
}

#[tokio::test]
async fn commit_that_wins_against_an_abort_is_an_incident() {
    let directories = [data_directory("contested-a"), data_directory("contested-b")];
    let participant = node("a").data_dir(&directories[0]).start().await.expect("start");
    let operator = node("b").data_dir(&directories[1]).join(participant.url()).start().await.expect("start");
    prepare(&[participant.clone(), operator.clone()]).await;
    let consumer = Consumer::start(&participant, Unconfirmed).await;
    let mut request = new_request();
    request.without = vec![operator.id().clone()];
    operator.start_rollout(KEY, request).await.expect("the rollout starts");
    consumer.wait_for_staged(json!("new")).await;

    // The nodes run in turns, so neither receives the other's decision.
    operator.shutdown_now().await;
    consumer.behaviour.send_replace(Healthy);
    wait_for_state(&participant, RolloutState::Committed).await;
    drop(consumer);
    participant.shutdown_now().await;
    let operator = node("b").data_dir(&directories[1]).start().await.expect("start");
    wait_for_state(&operator, RolloutState::Running).await;
    operator.abort_rollout(KEY, None).await.expect("abort");

    let _participant = node("a").data_dir(&directories[0]).join(operator.url()).start().await.expect("start");
    let is_incident = async || operator.rollout(KEY).await.ok().filter(|rollout| rollout.is_incident);
    assert_eq!(until("the incident", is_incident).await.state, RolloutState::Committed);
    assert_eq!(metric(&operator, r#"rumormill_rollouts{state="failed"}"#).await, 1);
}
