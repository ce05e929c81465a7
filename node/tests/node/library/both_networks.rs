use crate::support::{node, until};
use rumormill_node::testing::Cluster;
use rumormill_node::{ChangeError, Condition, Merge, NodeHandle, Service};
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::collections::HashSet;

/// Starts nodes, and returns each while it is still starting.
enum Network {
    Simulated(Cluster),
    Sockets(Vec<NodeHandle>),
}

impl Network {
    async fn start_node(&mut self) -> NodeHandle {
        let nodes = match self {
            Self::Simulated(cluster) => return cluster.add_node(),
            Self::Sockets(nodes) => nodes,
        };
        let mut builder = node(&format!("node-{}", nodes.len()));
        if let Some(latest) = nodes.last() {
            builder = builder.join(latest.url());
        }
        let started = builder.start().await.expect("the node starts");
        nodes.push(started.clone());
        started
    }
}

macro_rules! test_on_both_networks {
    ($($name:ident,)*) => {$(
        mod $name {
            use super::{Cluster, Network};

            #[tokio::test(start_paused = true)]
            async fn simulated() {
                super::$name(Network::Simulated(Cluster::builder().start_without_waiting(0))).await;
            }

            #[tokio::test(flavor = "multi_thread")]
            async fn sockets() {
                super::$name(Network::Sockets(Vec::new())).await;
            }
        }
    )*};
}

test_on_both_networks! {
    first_call_on_a_new_node_sees_the_existing_keys,
    rolling_replacement_keeps_values_and_moves_shards,
    update_writes_only_after_a_change,
    node_that_has_left_reads_and_a_stopped_one_fails,
}

async fn first_call_on_a_new_node_sees_the_existing_keys(mut network: Network) {
    let first = network.start_node().await;
    assert_eq!(first.get("pool").await, Ok(None));
    first.set_if("pool", 50, Condition::Absent).await.expect("the key is absent");

    assert_eq!(network.start_node().await.get("pool").await, Ok(Some(json!(50))));
    assert_eq!(network.start_node().await.keys("").await.expect("keys").len(), 1);
    let default = network.start_node().await.set_if("pool", 10, Condition::Absent).await;
    assert!(matches!(default, Err(ChangeError::PreconditionFailed { .. })), "{default:?}");
    assert_eq!(network.start_node().await.watch_value_or("pool", 10).await.expect("watch").get(), 50);
    assert_eq!(network.start_node().await.delete("pool").await, Ok(true));
}

async fn rolling_replacement_keeps_values_and_moves_shards(mut network: Network) {
    let mut old = network.start_node().await;
    old.set_as("config", &7).await.expect("set");
    for _ in 0..5 {
        let new = network.start_node().await;
        assert_eq!(new.get_as("config").await.expect("a number"), Some(7));
        new.register_service(Service::new("worker")).await.expect("register");
        let shards = new.watch_shards("worker", 8).await.expect("watch");
        old.leave().await.expect("leave");
        old.shutdown_now().await;
        until("all shards", async || (shards.get().local().len() == 8).then_some(())).await;
        old = new;
    }
}

/// The same users in the order of their arrival, and in no order.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Queue(Vec<u32>, HashSet<u32>);

impl Queue {
    fn add(&mut self, user: u32) {
        if self.1.insert(user) {
            self.0.push(user);
        }
    }
}

impl Merge for Queue {
    fn merge(&mut self, other: Self) {
        other.0.into_iter().for_each(|user| self.add(user));
    }
}

async fn update_writes_only_after_a_change(mut network: Network) {
    let node = network.start_node().await;
    let queue = node.shared::<Queue>("queue");
    let write_count = async || node.status().await.expect("status").store.version;
    queue.update(|_| ()).await.expect("update");
    assert_eq!(write_count().await, 1, "an absent key is written");
    // A full hash set grows, and so changes its order, before it finds the duplicate.
    for user in 0..30 {
        queue.update(|queue| queue.add(user)).await.expect("update");
        queue.update(|queue| queue.add(user)).await.expect("update");
    }
    assert_eq!(write_count().await, 31);
    queue.update(|queue| queue.0.reverse()).await.expect("update");
    assert_eq!(queue.get().await.expect("get").0[0], 29);
}

async fn node_that_has_left_reads_and_a_stopped_one_fails(mut network: Network) {
    let node = network.start_node().await;
    node.set("color", "blue").await.expect("set");
    node.synced().await.expect("the node runs");
    node.leave().await.expect("leave");
    assert_eq!(node.get("color").await, Ok(Some(json!("blue"))));
    assert_eq!(node.get("absent").await, Ok(None));
    assert_eq!(node.set("color", "red").await, Err(ChangeError::Left));
    node.shutdown_now().await;
    assert!(node.get("color").await.is_err());
}
