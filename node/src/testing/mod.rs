//! A cluster in memory, for testing an application under partitions and crashes.
//!
//! A [`Cluster`] runs real nodes, and gives the application an ordinary [`NodeHandle`](crate::NodeHandle) for each. Only their
//! links, clocks and disks are simulated. With tokio's clock paused, a minute passes in milliseconds.
//!
//! ```
//! use rumormill_node::testing::Cluster;
//! use std::time::Duration;
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // In a function with #[tokio::test(start_paused = true)]:
//! let cluster = Cluster::start(3).await;
//! cluster.partition(&[0], &[1, 2]);
//! cluster.node(0).increment("visits", 1).await?;
//! cluster.node(1).increment("visits", 2).await?;
//! tokio::time::sleep(Duration::from_secs(60)).await;
//! cluster.heal();
//! cluster.converged().await;
//! assert_eq!(cluster.node(2).get_as("visits").await?, Some(3));
//! # Ok(())
//! # }
//! ```
//!
//! This module needs the `testing` feature, which also enables tokio's `test-util`.
//!
//! # Repeating a run
//!
//! With a paused clock, the same [random seed](ClusterBuilder::random_seed) gives the same faults and the same final state. The application's
//! own sources of randomness can still change a run: an unbiased `select!`, the order of a `HashMap`, or two tasks that write
//! in response to the same event.
//!
//! # Limitations
//!
//! The nodes have no HTTP API, dashboard or TLS, and their addresses are placeholders. Network health checks would use the real
//! network, so call [`set_health`](crate::NodeHandle::set_health) instead. The nodes' wall clocks start at 2030-01-01 00:00 UTC,
//! while [`SystemTime`](std::time::SystemTime) keeps the real time.
//!
//! Tokio advances a paused clock whenever all tasks wait, even for a real socket. Call the application's handlers directly, or
//! leave the clock running.

mod settings;
mod cluster;

pub use cluster::Cluster;
pub use rumormill_core::merge::assert_merge_laws;
pub use settings::ClusterBuilder;
