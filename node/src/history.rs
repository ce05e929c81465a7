//! The history of registers, and rollback.
//!
//! Each node records the versions that it sees: values, deletes, and values that lost a conflict. The history is
//! bounded by [size](crate::NodeBuilder::history_bytes_max) and by [age](crate::NodeBuilder::history_retention),
//! and anti-entropy repair skips overwritten versions, so it is not a complete audit log. Counters, sets,
//! multi-value registers and values with a TTL have no history.
//!
//! ```
//! # use rumormill_node::Node;
//! use rumormill_node::history::KeyRollback;
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! # let node = Node::builder().listen("127.0.0.1:0").start().await?;
//! node.set("pool", 20).await?;
//! node.set("pool", 0).await?;
//! assert_eq!(node.history("pool", 10).await?.versions.len(), 2);
//! node.rollback("pool", KeyRollback::default()).await?;
//! assert_eq!(node.get("pool").await?, Some(20.into()));
//! # Ok(())
//! # }
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

#[doc(hidden)]
pub use rumormill_agent::history::format_time;
pub use rumormill_agent::history::{HistoryError, UsableTimes};
pub use rumormill_api::history::{
    ChangeList, KeyHistory, KeyRollback, PrefixPurgeView, PrefixRollback, PurgeView, RollbackChange,
    RollbackView, SkippedKey, VersionState, VersionView,
};
