//! The queries of one observer that are in progress, and the limit on the large replies that they keep in memory.

use crate::read::ScopedReader;
use bytes::Bytes;
use rumormill_api::exact::{Reply, ServerMessage};
use rumormill_core::NodeId;
use rumormill_replica::trust::Credential;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, SemaphorePermit};
use tokio::task::JoinSet;

/// Maximum number of unsent large replies from this node.
const LOCAL_REPLIES_MAX: usize = 1;

/// Maximum number of unsent large replies from other members. For a recording, the dashboard requests the traces of 24
/// members and waits 4.5 s, so their round trips must overlap.
const REMOTE_REPLIES_MAX: usize = 8;

/// These limit the large replies that all observers are building, because a reply is counted only once it is encoded.
static LOCAL_BUILDERS: Semaphore = Semaphore::const_new(2);
static REMOTE_BUILDERS: Semaphore = Semaphore::const_new(2 * REMOTE_REPLIES_MAX);

pub(in crate::http) struct PendingQueries {
    reader: ScopedReader,
    tasks: JoinSet<QueryResult>,
    local_reply_permits: Arc<Semaphore>,
    remote_reply_permits: Arc<Semaphore>,
}

/// The result of a query.
pub(in crate::http) struct QueryResult {
    /// The encoded reply.
    pub(in crate::http) encoded_reply: Bytes,
    /// The caller keeps this until it has sent the reply.
    pub(in crate::http) reply_slot: ReplySlot,
}

/// A query's place in the queue for large replies. It is released when the last clone is dropped.
#[derive(Clone)]
pub(in crate::http) struct ReplySlot {
    reply_permits: Arc<Semaphore>,
    permit: Arc<OnceLock<OwnedSemaphorePermit>>,
    build_permits: &'static Semaphore,
    build_permit: Arc<Mutex<Option<SemaphorePermit<'static>>>>,
}

impl ReplySlot {
    /// Waits until the query may read a large result. A query calls this at most once.
    pub(in crate::http) async fn acquire(&self) {
        let permit = self.reply_permits.clone().acquire_owned().await.expect("the semaphore is never closed");
        self.permit.get_or_init(|| permit);
        self.set_build_permit(self.build_permits.acquire().await.ok());
    }

    fn set_build_permit(&self, permit: Option<SemaphorePermit<'static>>) {
        *self.build_permit.lock().unwrap_or_else(PoisonError::into_inner) = permit;
    }
}

impl PendingQueries {
    pub(in crate::http) fn new(reader: ScopedReader) -> Self {
        Self {
            reader,
            tasks: JoinSet::new(),
            local_reply_permits: Arc::new(Semaphore::new(LOCAL_REPLIES_MAX)),
            remote_reply_permits: Arc::new(Semaphore::new(REMOTE_REPLIES_MAX)),
        }
    }

    pub(in crate::http) fn len(&self) -> usize {
        self.tasks.len()
    }

    /// Starts the query `id` to the member `at`.
    pub(in crate::http) fn spawn<F>(&mut self, id: u64, at: &NodeId, start: impl FnOnce(ReplySlot) -> F)
    where
        F: Future<Output = Reply> + Send + 'static,
    {
        let is_local = at == self.reader.node().id();
        let turn = ReplySlot {
            reply_permits: if is_local {
                self.local_reply_permits.clone()
            } else {
                self.remote_reply_permits.clone()
            },
            permit: Arc::default(),
            build_permits: if is_local { &LOCAL_BUILDERS } else { &REMOTE_BUILDERS },
            build_permit: Arc::default(),
        };
        let query = start(turn.clone());
        let reader = self.reader.clone();
        self.tasks.spawn(async move {
            let message = encode_within_budget(id, query.await, &reader);
            turn.set_build_permit(None);
            QueryResult { encoded_reply: message, reply_slot: turn }
        });
    }

    /// Waits for a query to finish. Returns `None` if none is in progress.
    pub(in crate::http) async fn next(&mut self) -> Option<QueryResult> {
        self.tasks.join_next().await?.ok()
    }
}

/// Encodes a reply, or a refusal if the reply does not fit in the node's budget.
fn encode_within_budget(id: u64, reply: Reply, reader: &ScopedReader) -> Bytes {
    let encode = |reply| {
        let message = serde_json::to_vec(&ServerMessage::Answer { id, reply });
        Bytes::from(message.expect("a server message always encodes"))
    };
    let token = reader.credential().and_then(Credential::token_id);
    let admitted = reader.node().0.unsent_responses.admit(encode(reply), token);
    admitted.unwrap_or_else(|error| encode(Reply::Refused(error.to_string())))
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
        let node = crate::Node::test_builder().name("own").start().await.expect("the node starts");
        for (member, limit) in [("own", LOCAL_REPLIES_MAX), ("other", REMOTE_REPLIES_MAX)] {
            let mut queries = PendingQueries::new(ScopedReader::unrestricted(&node));
            for number in 0..64 {
                queries.spawn(number, &id(member), async |turn: ReplySlot| {
                    turn.acquire().await;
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
