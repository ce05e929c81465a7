//! A rate limit for each user and a counter of requests, which all instances of a service share.
//!
//! Run it in two terminals:
//!
//! ```sh
//! cargo run --example rate_counter -- example.key 127.0.0.1:7801
//! cargo run --example rate_counter -- example.key 127.0.0.1:7802 127.0.0.1:7801
//! ```

mod support;

use std::error::Error;
use std::time::Duration;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = support::start_node().await?;
    let limit = node.rate_limit("requests", 5, Duration::from_secs(60)).await?;

    let mut served = node.watch_value::<i64>("served").await?;
    tokio::spawn(async move {
        while let Some(Ok(count)) = served.next().await {
            println!("served by all instances: {}", count.unwrap_or(0));
        }
    });

    let mut users = support::prompt("a user's name to make a request; each user has five per minute");
    while let Some(user) = users.next_line().await? {
        if let Some(wait) = limit.check(&user).retry_after() {
            println!("denied; retry in {} s", wait.as_secs() + 1);
            continue;
        }
        // Increments on different nodes add up, also after a partition.
        node.increment("served", 1).await?;
    }
    node.leave().await?;
    Ok(())
}
