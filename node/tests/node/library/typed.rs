use rumormill_node::testing::Cluster;
use rumormill_node::{ChangeError, InvalidValue, Stopped, ValueError};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::BTreeMap;
use std::time::Duration;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Config {
    id: u128,
}

#[tokio::test(start_paused = true)]
async fn watch_starts_loaded_on_a_node_that_is_still_joining() {
    let cluster = Cluster::start(1).await;
    let config = Config { id: u128::MAX };
    cluster.node(0).set_as("config", &config).await.expect("set");
    cluster.set_latency(Duration::from_millis(100));
    let watched = cluster.add_node().watch_value("config").await.expect("watch");
    assert_eq!(watched.get(), Some(config));
}

#[tokio::test(start_paused = true)]
async fn watch_keeps_the_last_good_value_and_reports_an_invalid_one() {
    let cluster = Cluster::start(2).await;
    let writer = cluster.node(0);
    let mut watched = cluster.node(1).watch_value::<Config>("config").await.expect("watch");
    assert_eq!(watched.get(), None);
    writer.set("config/other", 1).await.expect("set");
    cluster.converged().await;
    writer.set_as("config", &Config { id: 1 }).await.expect("set");
    assert_eq!(watched.next().await, Some(Ok(Some(Config { id: 1 }))));

    writer.set("config", json!({ "id": "one" })).await.expect("set");
    let error = watched.next().await.expect("the node is running").expect_err("the value is invalid");
    assert!(error.to_string().contains("'config'"), "{error}");
    assert_eq!(watched.error(), Some(error.clone()));
    assert_eq!(watched.get(), Some(Config { id: 1 }));
    assert_eq!(
        writer.watch_value::<Config>("config").await.err(),
        Some(error),
        "a new watch has no good value"
    );

    let mut with_default = writer.watch_value_or("config", Config { id: 0 }).await.expect("watch");
    assert_eq!(with_default.get(), Config { id: 0 });
    assert!(matches!(with_default.next().await, Some(Err(ValueError::Deserialize { .. }))));

    writer.set_as_for("config", &Config { id: 2 }, Duration::from_secs(30)).await.expect("set");
    assert_eq!(watched.next().await, Some(Ok(Some(Config { id: 2 }))));
    assert_eq!(watched.error(), None);
    assert_eq!(with_default.next().await, Some(Ok(Config { id: 2 })));
    assert_eq!(with_default.next().await, Some(Ok(Config { id: 0 })));
    assert_eq!(watched.wait_for(Option::is_none).await, Ok(None));

    cluster.crash(1).await;
    assert_eq!(watched.next().await, None);
    assert_eq!(watched.wait_for(Option::is_some).await, Err(Stopped));
}

#[tokio::test(start_paused = true)]
async fn invalid_input_is_refused_with_its_cause() {
    let cluster = Cluster::start(1).await;
    let node = cluster.node(0);
    assert!(matches!(node.watch_value::<u8>("/config").await, Err(ValueError::Key(_))));
    let error = node.set_as("k", &BTreeMap::from([((1, 2), 3)])).await.expect_err("JSON has no such map");
    assert!(error.to_string().contains("key must be a string"), "{error}");
    let too_long = ValueError::Rejected(ChangeError::Value(InvalidValue::TooLong));
    assert_eq!(node.set_as("k", &"x".repeat(70_000)).await, Err(too_long));
    assert_eq!(node.set_as("rumormill:k", &1).await, Err(ValueError::Rejected(ChangeError::Own)));
    assert_eq!(node.keys("").await, Ok(Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn dropped_watch_ends_its_tasks() {
    let cluster = Cluster::start(1).await;
    let metrics = tokio::runtime::Handle::current().metrics();
    let before = metrics.num_alive_tasks();
    drop(cluster.node(0).watch_value::<u8>("k").await.expect("watch"));
    drop(cluster.node(0).watch_shards("api", 8).await.expect("watch"));
    cluster.converged().await;
    assert_eq!(metrics.num_alive_tasks(), before);
}
