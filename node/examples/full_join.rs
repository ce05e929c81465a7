//! Measures how long a node takes to join a cluster with a large store.
//!
//! Two nodes each write half of the values. A third node then joins while the first keeps writing. Membership
//! changes during the join, including suspicions, are also printed. The results depend on the machine.
//!
//! `cargo run --release -p rumormill-node --example full_join [KEYS] [WRITES_PER_SECOND]`

use rumormill_node::{Node, NodeHandle};
use std::error::Error;
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

/// Timeout for each phase.
const TIMEOUT: Duration = Duration::from_secs(300);

/// Returns a builder for a node whose name is as long as is typical on a container platform.
fn builder(name: &str) -> rumormill_node::NodeBuilder {
    Node::builder().name(format!("{name}.service.namespace.example")).listen("127.0.0.1:0")
}

fn key(n: u32) -> String {
    format!("service/{n:012}")
}

/// Waits until `node` has `keys` keys, printing progress. Returns the elapsed time.
async fn wait_for(node: &NodeHandle, keys: u32) -> Result<Duration> {
    let started = Instant::now();
    let mut reported = started;
    loop {
        let here = node.status().await?.store.keys;
        if here >= keys {
            return Ok(started.elapsed());
        }
        if started.elapsed() > TIMEOUT {
            return Err(format!("{} has only {here} of {keys} keys", node.id()).into());
        }
        if reported.elapsed() > Duration::from_secs(5) {
            reported = Instant::now();
            println!("  {here} of {keys} keys");
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    let mut numbers = std::env::args().skip(1).map(|text| text.parse::<u32>());
    let keys = numbers.next().unwrap_or(Ok(1_000_000))?;
    let writes_per_s = numbers.next().unwrap_or(Ok(1_000))?;

    let first = builder("first").start().await?;
    for n in 0..keys {
        first.set(&key(n), "sixteen bytes..").await?;
    }
    let second = builder("second").join(first.url()).start().await?;
    println!("the second node has {keys} keys after {:.1?}", wait_for(&second, keys).await?);
    for n in (0..keys).step_by(2) {
        second.set(&key(n), "other 16 bytes.").await?;
    }

    let mut events = first.member_events().await?;
    let writer = first.clone();
    let writing = tokio::spawn(async move {
        let mut tick = tokio::time::interval(Duration::from_millis(10));
        for n in 0_u32.. {
            if n.is_multiple_of((writes_per_s / 100).max(1)) {
                tick.tick().await;
            }
            if writer.set(&key(n.wrapping_mul(7_919) % keys), "written meanwhile").await.is_err() {
                return;
            }
        }
    });
    let third = builder("third").join(first.url()).start().await?;
    let took = wait_for(&third, keys).await?;
    println!("the third node has all keys after {took:.1?}, at {writes_per_s} writes per second");
    writing.abort();

    let stopped = Instant::now();
    while first.status().await?.store.hash != third.status().await?.store.hash {
        if stopped.elapsed() > TIMEOUT {
            return Err("the nodes did not converge".into());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    println!("the nodes converged {:.1?} after the last write", stopped.elapsed());
    while let Ok(Some(event)) = tokio::time::timeout(Duration::from_millis(10), events.next()).await {
        println!("membership change: {} is {}", event.id, event.status);
    }
    Ok(())
}
