//! Service discovery: each instance publishes its address and health through its node, and clients choose
//! among the healthy instances.
//!
//! Entries need no TTL. If an instance dies, the cluster detects the failure of its node and reports its
//! services as down.
//!
//! `cargo run -p rumormill-node --example service_registry`

use rumormill_node::{Duration, Health, Node, NodeBuilder, NodeHandle, Service, Tuning};
use std::error::Error;
use tokio::time::{sleep, timeout};

/// One node's view of the services in the cluster.
#[derive(Debug, Clone)]
struct Registry {
    node: NodeHandle,
}

impl Registry {
    /// Publishes the address and health of this node's instance of the service `name`.
    async fn register(&self, name: &str, address: &str, health: Health) -> Result<(), Box<dyn Error>> {
        let service = Service { address: Some(address.to_owned()), port: Some(8080), ..Service::new(name) };
        Ok(self.node.publish(service.with_health(health, "")).await?)
    }

    /// Returns the addresses of the instances that are up or, if there are none, of the degraded instances.
    async fn instances(&self, name: &str) -> Result<Vec<String>, Box<dyn Error>> {
        let found = self.node.services().await?;
        let of = |health: Health| -> Vec<String> {
            let some = found.iter().filter(|service| service.name == name && service.health == health);
            some.filter_map(|service| service.address.clone()).collect()
        };
        let up = of(Health::Up);
        Ok(if up.is_empty() { of(Health::Degraded) } else { up })
    }

    /// Waits until the service resolves to exactly `expected`. A real client would use the current result
    /// instead.
    async fn wait_for(&self, service: &str, expected: &[&str]) -> Result<(), Box<dyn Error>> {
        let same = async {
            while self.instances(service).await? != expected {
                sleep(std::time::Duration::from_millis(5)).await;
            }
            Ok(())
        };
        timeout(std::time::Duration::from_secs(60), same).await?
    }
}

/// Returns a builder for a node that detects failed peers within a few seconds.
fn builder(name: &str) -> NodeBuilder {
    let tuning = Tuning { probe_us: Duration::from_millis(200), ..Tuning::default() };
    Node::builder().name(name).listen("127.0.0.1:0").tuning(tuning)
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    run().await
}

async fn run() -> Result<(), Box<dyn Error>> {
    let shop = builder("shop").start().await?;
    let first = builder("pay-1").join(shop.url()).start().await?;
    let second = builder("pay-2").join(shop.url()).start().await?;
    let registry = |node: &NodeHandle| Registry { node: node.clone() };

    registry(&first).register("pay", "10.0.0.1", Health::Up).await?;
    registry(&second).register("pay", "10.0.0.2", Health::Up).await?;
    let registry_of_shop = registry(&shop);
    registry_of_shop.wait_for("pay", &["10.0.0.1", "10.0.0.2"]).await?;
    println!("the shop discovered two instances");

    registry(&first).register("pay", "10.0.0.1", Health::Degraded).await?;
    registry_of_shop.wait_for("pay", &["10.0.0.2"]).await?;
    println!("the degraded instance is skipped");

    // Stop without leaving the cluster, as if the process had been killed.
    second.shutdown().await;
    registry_of_shop.wait_for("pay", &["10.0.0.1"]).await?;
    println!("the healthy instance failed, so the shop falls back to the degraded one");

    registry(&first).register("pay", "10.0.0.1", Health::Up).await?;
    let back = builder("pay-2").join(shop.url()).start().await?;
    registry(&back).register("pay", "10.0.0.3", Health::Up).await?;
    registry_of_shop.wait_for("pay", &["10.0.0.1", "10.0.0.3"]).await?;
    println!("the failed instance restarted at a new address");

    for node in [back, first, shop] {
        node.leave().await?;
        node.shutdown().await;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    #[tokio::test]
    async fn example_runs_to_completion() {
        let run = super::run();
        let limit = std::time::Duration::from_secs(120);
        tokio::time::timeout(limit, run).await.expect("example timed out").expect("example failed");
    }
}
