//! Checks the laws of a Bloom filter, tests it under a partition, and then runs it on five nodes with a dashboard.
//!
//! Run it with `cargo run -p rumormill-replica --example bloom`.

mod filter;

use filter::Bloom;
use rumormill_replica::testing::Cluster;
use rumormill_replica::{Replica, State, assert_state_laws};
use std::error::Error;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};

const NODE_COUNT: usize = 5;

fn main() -> Result<(), Box<dyn Error>> {
    check_laws();
    println!("The filter obeys the laws of a state.");
    Builder::new_current_thread().enable_time().start_paused(true).build()?.block_on(test_partition())?;
    println!("Both sides of a partition accepted insertions, and converged after it.");
    Runtime::new()?.block_on(run_nodes())
}

fn check_laws() {
    assert_state_laws(
        Bloom::new,
        |filter, number, _now| filter.insert(&number.to_string()),
        |filter| filter.contents().clone(),
    );
}

async fn test_partition() -> Result<(), Box<dyn Error>> {
    let builder = Cluster::builder(Bloom::new).compare_contents(|filter| filter.contents().clone());
    let cluster = builder.start(NODE_COUNT).await;
    cluster.partition(&[0, 1], &[2, 3, 4]);
    cluster.node(0).write(|filter, _now| filter.insert("left")).await?;
    cluster.node(4).write(|filter, _now| filter.insert("right")).await?;
    cluster.converged().await;
    assert!(cluster.node(1).read(|filter| filter.may_contain("left") && !filter.may_contain("right")).await?);

    cluster.heal();
    cluster.converged().await;
    for node in cluster.nodes() {
        assert!(node.read(|filter| filter.may_contain("left") && filter.may_contain("right")).await?);
    }
    Ok(())
}

async fn run_nodes() -> Result<(), Box<dyn Error>> {
    let mut nodes: Vec<Replica<Bloom>> = Vec::new();
    for number in 1..=NODE_COUNT {
        let mut builder = Replica::builder("bloom-v1", Bloom::new)
            .name(format!("node-{number}"))
            .listen("127.0.0.1:0")
            .describe(|filter| filter.version().writes.to_string());
        if let Some(first) = nodes.first() {
            builder = builder.join(first.url());
        }
        nodes.push(builder.start().await?);
    }
    println!(
        "{NODE_COUNT} nodes take turns to insert an item. Press Ctrl-C to stop. Watch them at\n{}",
        nodes[0].dashboard_url()
    );
    for (number, node) in nodes.iter().cycle().enumerate() {
        tokio::time::sleep(Duration::from_secs(5)).await;
        node.write(move |filter, _now| filter.insert(&format!("item-{number}"))).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use rumormill_replica::MessageKind;

    #[test]
    fn filter_obeys_the_laws() {
        check_laws();
    }

    #[tokio::test(start_paused = true)]
    async fn sides_of_a_partition_converge() {
        test_partition().await.expect("the nodes are running");
    }

    #[tokio::test(start_paused = true)]
    async fn insertion_sends_under_200_bytes_to_each_node() {
        let cluster = Cluster::start(Bloom::new, NODE_COUNT).await;
        let received_bytes = async |node: Replica<Bloom>| {
            let stats = node.stats().await.expect("the node is running");
            let kinds = [MessageKind::Rumor, MessageKind::Announce, MessageKind::Digest, MessageKind::Delta];
            kinds.iter().map(|kind| stats.received(*kind).bytes).sum::<u64>()
        };
        for number in 0..20 {
            let before =
                futures_util::future::join_all(cluster.nodes().into_iter().map(received_bytes)).await;
            let writer = number % NODE_COUNT;
            cluster
                .node(writer)
                .write(move |filter, _| filter.insert(&number.to_string()))
                .await
                .expect("the node is running");
            cluster.converged().await;
            for (index, node) in cluster.nodes().into_iter().enumerate().filter(|(index, _)| *index != writer)
            {
                let bytes = received_bytes(node).await - before[index];
                assert!(
                    (1..200).contains(&bytes),
                    "node {index} received {bytes} bytes for insertion {number}"
                );
            }
        }
    }

    #[tokio::test(start_paused = true)]
    async fn node_that_has_missed_many_insertions_receives_the_whole_filter() {
        let cluster = Cluster::start(Bloom::new, 2).await;
        for number in 0..2_000 {
            cluster
                .node(0)
                .write(move |filter, _| filter.insert(&number.to_string()))
                .await
                .expect("the node is running");
        }
        let late = cluster.add_node();
        assert_eq!(
            late.read(|filter| (0..2_000).all(|number| filter.may_contain(&number.to_string()))).await,
            Ok(true)
        );
    }
}
