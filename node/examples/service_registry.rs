//! Instances that publish their health, and divide shards among those that are healthy. Kill one to see its shards move.
//!
//! Run it in two terminals:
//!
//! ```sh
//! cargo run --example service_registry -- example.key 127.0.0.1:7801
//! cargo run --example service_registry -- example.key 127.0.0.1:7802 127.0.0.1:7801
//! ```

mod support;

use rumormill_node::{Health, Service};
use std::error::Error;

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let node = support::start_node().await?;
    // The instance needs no heartbeat. If this process dies, the other nodes detect that and report it as down.
    node.register_service(Service::new("worker")).await?;

    let mut catalogs = node.watch_catalog().await?;
    tokio::spawn(async move {
        while let Some(catalog) = catalogs.next().await {
            println!("{} instances:", catalog.instances.len());
            for instance in &catalog.instances {
                println!("  {} is {} {}", instance.node, instance.health.as_str(), instance.reason);
            }
        }
    });

    let mut shards = node.watch_shards("worker", 64).await?;
    tokio::spawn(async move {
        loop {
            println!("this instance owns {} of 64 shards", shards.get().local().len());
            if shards.next().await.is_none() {
                return;
            }
        }
    });

    let mut lines = support::prompt("the health of this instance: up, degraded or down");
    while let Some(line) = lines.next_line().await? {
        match line.trim() {
            "up" => node.set_health("worker", Health::Up, "").await?,
            "degraded" => node.set_health("worker", Health::Degraded, "(set by hand)").await?,
            "down" => node.set_health("worker", Health::Down, "(set by hand)").await?,
            _ => println!("expected up, degraded or down"),
        }
    }
    node.leave().await?;
    Ok(())
}
