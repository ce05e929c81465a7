//! A rate limit shared by all instances of a service.
//!
//! Each instance counts its requests in a replicated counter for the current minute and reads the
//! cluster-wide sum. The counter is a CRDT, so concurrent increments on different nodes are never lost.
//!
//! `cargo run -p rumormill-node --example rate_counter`

use rumormill_node::{ChangeError, Node, NodeHandle};
use std::error::Error;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// Maximum number of requests per minute across all instances.
const LIMIT_PER_MINUTE: i64 = 50;

/// One instance's handle to the shared rate limit.
#[derive(Debug, Clone)]
struct Limit {
    node: NodeHandle,
}

impl Limit {
    /// Counts a request, and returns `true` if it is within the limit.
    ///
    /// The increment returns the new sum in one step, so concurrent requests on one instance cannot exceed the limit. Reading
    /// before the increment would admit all of them. Several instances can exceed the limit by the requests that they serve
    /// during the replication delay, and each side of a partition has the whole limit.
    async fn allow(&self, minute: u64) -> Result<bool, ChangeError> {
        let requests = self.node.increment(&format!("requests/{minute}"), 1).await?;
        Ok(requests <= LIMIT_PER_MINUTE)
    }
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    run().await
}

async fn run() -> Result<(), Box<dyn Error>> {
    let first = Node::builder().name("first").listen("127.0.0.1:0").start().await?;
    let second = Node::builder().name("second").listen("127.0.0.1:0").join(first.url()).start().await?;
    let limits = [Limit { node: first.clone() }, Limit { node: second.clone() }];

    let minute = 28_000_000;
    let mut allowed = 0;
    for request in 0..2 * LIMIT_PER_MINUTE {
        // Alternate between the instances and wait for replication, as if the requests were spread over time.
        let limit = &limits[usize::try_from(request)? % limits.len()];
        if limit.allow(minute).await? {
            allowed += 1;
            wait_until_equal(&first, &second, &format!("requests/{minute}")).await?;
        }
    }
    println!("{allowed} of {} requests were served by two instances", 2 * LIMIT_PER_MINUTE);
    if allowed != LIMIT_PER_MINUTE {
        return Err(format!("expected {LIMIT_PER_MINUTE} requests to be served, got {allowed}").into());
    }

    // Any instance can delete the counter of a past minute. A concurrent increment on another node survives.
    first.delete(&format!("requests/{minute}")).await?;
    for node in [second, first] {
        node.leave().await?;
        node.shutdown().await;
    }
    Ok(())
}

/// Waits until both nodes read the same value for `counter`.
async fn wait_until_equal(
    first: &NodeHandle,
    second: &NodeHandle,
    counter: &str,
) -> Result<(), Box<dyn Error>> {
    let equal = async {
        while first.get(counter).await? != second.get(counter).await? {
            sleep(Duration::from_millis(1)).await;
        }
        Ok(())
    };
    timeout(Duration::from_secs(30), equal).await?
}

#[cfg(test)]
mod tests {
    use super::*;
    use tokio::task::JoinSet;

    #[tokio::test]
    async fn burst_on_one_node_admits_exactly_the_limit() {
        let node = Node::builder().listen("127.0.0.1:0").start().await.expect("failed to start");
        let mut requests = JoinSet::new();
        for _ in 0..200 {
            let limit = Limit { node: node.clone() };
            requests.spawn(async move { limit.allow(0).await.expect("failed to count") });
        }
        let admitted: i64 = requests.join_all().await.into_iter().map(i64::from).sum();
        assert_eq!(admitted, LIMIT_PER_MINUTE);
    }

    #[tokio::test]
    async fn example_runs_to_completion() {
        let run = run();
        let limit = Duration::from_secs(60);
        timeout(limit, run).await.expect("example timed out").expect("example failed");
    }
}
