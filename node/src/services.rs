//! The service discovery methods of [`NodeHandle`](crate::NodeHandle), modelled on Riak Core's node watcher.
//!
//! A node publishes its own tags and service instances, and can list those of the whole cluster. The caller decides
//! how health affects its choice of a service instance.

pub use rumormill_agent::services::{InstanceError, PublishError, Registered};
