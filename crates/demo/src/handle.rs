//! The access of tasks to the cluster. The server polls every task after each tick, so a wait needs no waker.

use crate::cluster::Cluster;
use crate::node::Node;
use crate::text::node_id;
use rumormill_agent::keys::write::{ChangeError, Condition, ValidatedChange, to_engine_duration};
use rumormill_agent::observe::{QueryError, member_address};
use rumormill_agent::request::{Request, Session, WriteKey};
use rumormill_agent::services::InstanceError;
use rumormill_agent::{Agent, FlushError};
use rumormill_api::demo::shop::{MACHINE_COUNT, machine_index};
use rumormill_api::stopped::Stopped;
use rumormill_core::engine::AckId;
use rumormill_core::{Engine, Instant, NodeId, Store};
use std::future::poll_fn;
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::Poll;
use std::time::Duration;

/// The error of a task. The page receives its text.
pub(crate) type Failure = Box<dyn std::error::Error>;

#[derive(Clone, Default)]
pub(crate) struct SharedCluster(Arc<Mutex<Cluster>>);

impl SharedCluster {
    pub(crate) fn lock(&self) -> MutexGuard<'_, Cluster> {
        self.0.lock().expect("a panic ends the worker")
    }

    pub(crate) fn node(&self, index: usize) -> Result<NodeHandle, Stopped> {
        let started_at = self.lock().nodes.get(&index).ok_or(Stopped)?.started_at;
        Ok(NodeHandle { cluster: self.clone(), index, started_at })
    }
}

/// A handle to one run of a node. Its calls fail after that run has ended.
#[derive(Clone)]
pub(crate) struct NodeHandle {
    pub(crate) cluster: SharedCluster,
    pub(crate) index: usize,
    started_at: Instant,
}

impl NodeHandle {
    pub(crate) fn call<T>(&self, call: impl FnOnce(&mut Node, Instant) -> T) -> Result<T, Stopped> {
        let mut cluster = self.cluster.lock();
        match cluster.nodes.get(&self.index) {
            Some(node) if node.started_at == self.started_at => Ok(cluster.step(self.index, call)),
            _ => Err(Stopped),
        }
    }

    pub(crate) fn call_agent<T>(&self, call: impl FnOnce(&mut Agent, Instant) -> T) -> Result<T, Stopped> {
        self.call(|node, now| call(&mut node.agent, now))
    }

    pub(crate) async fn request<R: Request>(&self, request: R) -> Result<R::Response, R::Error> {
        request.run(self.clone()).await
    }

    pub(crate) async fn write(
        &self,
        key: &str,
        change: ValidatedChange,
    ) -> Result<<WriteKey as Request>::Response, ChangeError> {
        self.request(WriteKey { key: key.to_owned(), change, condition: Condition::Always }).await
    }

    /// Returns a member to which this node can send requests.
    pub(crate) fn member(&self, id: &NodeId) -> Result<Self, QueryError> {
        if *id != node_id(self.index) {
            self.call_agent(|agent, _| member_address(agent.engine(), id))??;
        }
        match (0..MACHINE_COUNT).find(|index| node_id(*index) == *id) {
            Some(index) if self.cluster.lock().network.can_reach(self.index, index) => {
                Ok(self.cluster.node(index)?)
            }
            _ => Err(QueryError(format!("{id} is unreachable"))),
        }
    }

    /// Returns the node of any running machine, even if it is outbound-only or beyond a split.
    pub(crate) fn machine(&self, id: &NodeId) -> Result<Self, QueryError> {
        let index =
            machine_index(id).ok_or_else(|| QueryError(format!("{id} is not a machine of the demo")))?;
        Ok(self.cluster.node(index)?)
    }

    /// Waits until `is_done`. Returns `false` after `limit`.
    pub(crate) async fn wait_for(
        &self,
        is_done: fn(&Node) -> bool,
        limit: Duration,
    ) -> Result<bool, Stopped> {
        let deadline = self.cluster.lock().now + to_engine_duration(limit);
        let check = |node: &mut Node, now| {
            let is_done = is_done(node);
            (is_done || now >= deadline).then_some(is_done)
        };
        until(|| self.call(check).transpose()).await
    }
}

impl Session for NodeHandle {
    fn token_name(&self) -> Option<Arc<str>> {
        None
    }

    fn is_durable(&self) -> bool {
        false
    }

    fn has_disk(&self) -> bool {
        false
    }

    fn check_unreserved(&self, _instance_id: &str) -> Result<(), InstanceError> {
        // The nodes have no configuration file.
        Ok(())
    }

    async fn with_agent<T, F>(&self, step: F) -> Result<T, Stopped>
    where
        F: FnOnce(&mut Agent, Instant) -> T + Send,
    {
        self.call_agent(step)
    }

    async fn run_to_end<F: Future + Send>(&self, work: F) -> Result<F::Output, Stopped> {
        // The server never cancels a task.
        Ok(work.await)
    }

    async fn sleep(&self, duration: Duration) {
        let deadline = self.cluster.lock().now + to_engine_duration(duration);
        until(|| (self.cluster.lock().now >= deadline).then_some(())).await;
    }

    async fn wait_for_data(&self, limit: Duration) -> Result<bool, Stopped> {
        self.wait_for(|node| node.agent.has_data(), limit).await
    }

    async fn wait_for_acks(
        &self,
        start: impl FnOnce(&mut Engine<Store>, Instant) -> AckId + Send + 'static,
    ) -> Result<u32, Stopped> {
        let id = self.call_agent(|agent, now| start(agent.engine_mut(now), now))?;
        until(|| self.call(|node, _| node.finished_acks.remove(&id)).transpose()).await
    }

    async fn flush(&self) -> Result<(), FlushError> {
        Err(FlushError::NoDisk)
    }

    async fn wait_for_history_rewrite(&self, _removal_count: u64) -> Result<(), FlushError> {
        // The history has no file.
        Ok(())
    }
}

/// Waits until `check` returns a value.
pub(crate) async fn until<T>(mut check: impl FnMut() -> Option<T>) -> T {
    poll_fn(|_| check().map_or(Poll::Pending, Poll::Ready)).await
}
