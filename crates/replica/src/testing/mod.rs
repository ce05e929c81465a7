//! A cluster in memory, for testing a state and its application under partitions, loss and crashes.
//!
//! A [`Cluster`] runs real replicas, and simulates only their links and clocks. With tokio's clock paused, a minute passes in
//! milliseconds, and the same [random seed](ClusterBuilder::random_seed) gives the same run.
//!
//! ```
//! use rumormill_replica::Text;
//! use rumormill_replica::testing::Cluster;
//!
//! # #[tokio::main(flavor = "current_thread", start_paused = true)]
//! # async fn main() -> Result<(), Box<dyn std::error::Error>> {
//! // In a function with #[tokio::test(start_paused = true)]:
//! let cluster = Cluster::start(|writer| Text::new(writer.node, writer.generation), 3).await;
//! cluster.partition(&[0], &[1, 2]);
//! cluster.node(0).write(|text, now| text.set("hello", now).unwrap()).await?;
//! cluster.converged().await;
//! assert!(cluster.node(2).read(|text| text.value().is_empty()).await?);
//!
//! cluster.heal();
//! cluster.converged().await;
//! assert!(cluster.node(2).read(|text| text.value() == "hello").await?);
//! # Ok(())
//! # }
//! ```
//!
//! This module needs the feature `testing`, which also enables tokio's `test-util`. The replicas have no port and no dashboard, and their
//! clocks start at 2030-01-01 00:00 UTC. Tokio advances a paused clock whenever all tasks wait, even for a real socket.

mod network;
mod link;
mod convergence;
#[doc(hidden)]
pub mod machines;
mod cluster;

pub use cluster::{Cluster, ClusterBuilder};
