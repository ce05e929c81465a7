//! The queries of one observer that are in progress, and the limit on the large replies that they keep in memory.

use rumormill_api::exact::Reply;
use rumormill_core::NodeId;
use std::sync::{Arc, OnceLock};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinSet;

/// Maximum number of unsent large replies from this node.
const LOCAL_REPLIES_MAX: usize = 1;

/// Maximum number of unsent large replies from other members. For a recording, the dashboard requests the traces of 24
/// members and waits 4.5 s, so their round trips must overlap.
const REMOTE_REPLIES_MAX: usize = 8;

pub(super) struct PendingQueries {
    own_id: NodeId,
    tasks: JoinSet<Finished>,
    local_replies: Arc<Semaphore>,
    remote_replies: Arc<Semaphore>,
}

/// The result of a query.
pub(super) struct Finished {
    pub(super) id: u64,
    pub(super) reply: Reply,
    /// The caller keeps this until it has sent the reply.
    pub(super) turn: Turn,
}

/// A query's place in the queue for large replies. It is released when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Turn {
    replies: Arc<Semaphore>,
    permit: Arc<OnceLock<OwnedSemaphorePermit>>,
}

impl Turn {
    /// Waits until the query may read a large result. A query calls this at most once.
    pub(super) async fn wait(&self) {
        let permit = self.replies.clone().acquire_owned().await.expect("the semaphore is never closed");
        self.permit.get_or_init(|| permit);
    }
}

impl PendingQueries {
    pub(super) fn new(own_id: NodeId) -> Self {
        Self {
            own_id,
            tasks: JoinSet::new(),
            local_replies: Arc::new(Semaphore::new(LOCAL_REPLIES_MAX)),
            remote_replies: Arc::new(Semaphore::new(REMOTE_REPLIES_MAX)),
        }
    }

    pub(super) fn len(&self) -> usize {
        self.tasks.len()
    }

    /// Starts the query `id` to the member `at`.
    pub(super) fn spawn<F>(&mut self, id: u64, at: &NodeId, start: impl FnOnce(Turn) -> F)
    where
        F: Future<Output = Reply> + Send + 'static,
    {
        let replies = if *at == self.own_id { &self.local_replies } else { &self.remote_replies };
        let turn = Turn { replies: replies.clone(), permit: Arc::default() };
        let query = start(turn.clone());
        self.tasks.spawn(async move { Finished { id, reply: query.await, turn } });
    }

    /// Waits for a query to finish. Returns `None` if none is in progress.
    pub(super) async fn next(&mut self) -> Option<Finished> {
        self.tasks.join_next().await?.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::time::timeout;

    /// The clock is paused, so the timeout elapses only when no query can make progress.
    #[tokio::test(start_paused = true)]
    async fn large_reply_is_built_only_after_an_earlier_one_is_sent() {
        let id = |name| NodeId::new(name).expect("a valid name");
        for (member, limit) in [("own", LOCAL_REPLIES_MAX), ("other", REMOTE_REPLIES_MAX)] {
            let mut queries = PendingQueries::new(id("own"));
            for number in 0..64 {
                queries.spawn(number, &id(member), async |turn: Turn| {
                    turn.wait().await;
                    Reply::Gone { changed: false }
                });
            }
            while queries.len() > 0 {
                let mut unsent = Vec::new();
                while let Ok(Some(finished)) = timeout(Duration::from_secs(1), queries.next()).await {
                    unsent.push(finished);
                }
                assert_eq!(unsent.len(), limit);
            }
        }
    }
}
