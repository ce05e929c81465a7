use crate::support::{LIMIT, all_read, check_problem, node, node_with_default_key, request};
use rumormill_node::trust::Key;
use rumormill_node::{ExitReason, StartError};
use rumormill_testkit::testing::free_ports;
use serde_json::json;
use tokio::time::timeout;

#[track_caller]
fn assert_names_both_methods(message: &str) {
    assert!(message.contains("NodeBuilder::keys"), "{message}");
    assert!(message.contains("NodeBuilder::insecure"), "{message}");
}

#[tokio::test]
async fn nodes_of_one_process_connect_and_reject_other_clients() {
    let first = node_with_default_key("first").start().await.expect("the node starts");
    let second = node_with_default_key("second").join(first.url()).start().await.expect("the node starts");
    first.set("secret", 1).await.expect("set");
    check_problem(&request(&first, "GET", "/api/v1/keys/secret", &[], "").await, 401, "no-token", "");
    all_read(&[second], "secret", &json!(1)).await;
}

#[tokio::test]
async fn exposed_node_does_not_start() {
    let error = node_with_default_key("a").host("gossip.example").start().await.expect_err("it is exposed");
    assert_names_both_methods(&error.to_string());
}

#[tokio::test]
async fn running_seed_that_rejects_the_key_fails_the_start() {
    for seed in [node("insecure"), node("protected").keys(Key::random())] {
        let seed = seed.start().await.expect("the node starts");
        let error = node_with_default_key("a").join(seed.url()).start().await.expect_err("it is rejected");
        assert!(matches!(error, StartError::KeyRejected { .. }), "{error}");
        assert_names_both_methods(&error.to_string());
    }
}

#[tokio::test]
async fn later_seed_that_rejects_the_key_stops_the_node() {
    let address = free_ports(1);
    let joiner = node_with_default_key("a").join(&address).start().await.expect("the node starts");
    let _seed = node("seed").keys(Key::random()).listen(&address).start().await.expect("the node starts");
    let exit = timeout(LIMIT, joiner.exited()).await.expect("the node stops");
    let ExitReason::KeyRejected { reason, .. } = exit else { panic!("{exit:?}") };
    assert_names_both_methods(&reason);
}
