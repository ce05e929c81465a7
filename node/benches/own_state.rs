//! Compares the propagation of an insertion into the example's Bloom filter with that of a key, on five nodes each.
//!
//! `cargo bench -p rumormill-node --no-default-features --bench own_state`

#[allow(dead_code, reason = "the example has more methods")]
#[path = "../../crates/replica/examples/bloom/filter.rs"]
mod filter;

use filter::Bloom;
use futures_util::future::try_join_all;
use rumormill_node::{Node, NodeHandle};
use rumormill_replica::Replica;
use std::error::Error;
use std::time::{Duration, Instant};
use tokio::time::sleep;

const NODE_COUNT: usize = 5;
const WRITES: usize = 501;

/// The pause between two writes, which keeps them below the default rate limit.
const PAUSE: Duration = Duration::from_millis(30);

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let mut nodes: Vec<NodeHandle> = Vec::new();
    let mut replicas: Vec<Replica<Bloom>> = Vec::new();
    for number in 0..NODE_COUNT {
        let name = format!("node-{number}");
        let mut node = Node::builder().name(&name).listen("127.0.0.1:0");
        let mut replica = Replica::builder("bloom-v1", Bloom::new).name(&name).listen("127.0.0.1:0");
        if number > 0 {
            node = node.join(nodes[0].url());
            replica = replica.join(replicas[0].url());
        }
        nodes.push(node.start().await?);
        replicas.push(replica.start().await?);
    }
    let mut watches = try_join_all(nodes.iter().map(|node| node.watch_value::<usize>("key"))).await?;
    sleep(Duration::from_secs(3)).await;

    let mut key_times = Vec::new();
    let mut insertion_times = Vec::new();
    for number in 0..WRITES {
        let started = Instant::now();
        nodes[number % NODE_COUNT].set_as("key", &number).await?;
        try_join_all(watches.iter_mut().map(|watch| watch.wait_for(|value| *value == Some(number)))).await?;
        key_times.push(started.elapsed());
        sleep(PAUSE).await;

        let started = Instant::now();
        replicas[number % NODE_COUNT].write(move |filter, _| filter.insert(&number.to_string())).await?;
        try_join_all(
            replicas
                .iter()
                .map(|replica| replica.wait_for(move |filter| filter.may_contain(&number.to_string()))),
        )
        .await?;
        insertion_times.push(started.elapsed());
        sleep(PAUSE).await;
    }
    for (subject, mut times) in [("a key", key_times), ("an insertion", insertion_times)] {
        times.sort();
        println!("{subject}: median {:?}, 99th percentile {:?}", times[WRITES / 2], times[WRITES * 99 / 100]);
    }
    Ok(())
}
