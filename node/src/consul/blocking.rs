//! Blocking queries.
//!
//! Requests with an equal query share a [`QueryWatcher`]. Its task evaluates the query after each relevant change,
//! and wakes the requests only if the fingerprint differs. Nothing runs while nothing changes.

use super::answer::{CachedResponse, QueryResponse};
use super::context::ConsulContext;
use super::duration;
use super::error::Error;
use super::index::{BlockingIndex, StaleIndexes};
use super::params::Params;
use super::query::Query;
use crate::read::{ReadInterrupted, ScopedReader};
use crate::runtime::budget::MemoryBudget;
use axum::http::StatusCode;
use axum::response::Response;
use futures_util::StreamExt;
use futures_util::stream::BoxStream;
use prometheus::IntGauge;
use rumormill_api::access::Scope;
use rumormill_replica::http::quota::{Permit, Quota};
use rumormill_replica::trust::Credential;
use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use tokio::sync::{self, watch};
use tokio::time::{Instant, sleep, sleep_until};

/// Consul's default and maximum for the parameter `wait`.
const WAIT_DEFAULT: Duration = Duration::from_secs(5 * 60);
const WAIT_MAX: Duration = Duration::from_secs(10 * 60);

/// Minimum interval between two evaluations that changes cause. The first change is not delayed.
const WAKEUP_INTERVAL_MIN: Duration = Duration::from_millis(20);

/// Delay of the response to a request whose index is already outdated. It limits the request rate of a client that
/// alternates between nodes with different data.
const OUTDATED_DELAY: Duration = Duration::from_millis(20);

pub(super) struct BlockingQueries {
    context: Arc<ConsulContext>,
    watchers: Arc<QueryWatchers>,
    /// One permit for each request that may wait.
    blocked_request_quota: Arc<Quota>,
    blocked_requests_max: usize,
    /// The memory for the latest answers of all watchers.
    cache_budget: MemoryBudget,
    stale_indexes: Arc<StaleIndexes>,
}

#[derive(Default)]
struct QueryWatchers(Mutex<HashMap<Query, Arc<QueryWatcher>>>);

struct QueryWatcher {
    cache_budget: MemoryBudget,
    query: Query,
    /// The latest result. Each request holds a receiver.
    latest_response: watch::Sender<Option<CachedResponse>>,
    /// The start time of the evaluation that produced `latest_response`. The lock is held during an evaluation.
    evaluated_at: sync::Mutex<Option<Instant>>,
}

/// Counts a request as blocked until it is dropped.
struct BlockedRequestGuard<'a> {
    gauge: &'a IntGauge,
    _permit: Permit,
}

impl BlockingQueries {
    pub(super) fn new(context: Arc<ConsulContext>, blocked_max: usize) -> Self {
        Self {
            cache_budget: MemoryBudget::new(context.node.0.large_page_budget.bytes_max),
            context,
            watchers: Arc::default(),
            blocked_request_quota: Quota::new("blocking queries", blocked_max),
            blocked_requests_max: blocked_max,
            stale_indexes: Arc::default(),
        }
    }

    /// Responds to a read. If the request's index is current, waits for a change first.
    pub(super) async fn read(
        &self,
        query: Query,
        params: &Params,
        reader: &ScopedReader,
    ) -> Result<Response, Error> {
        let wait = params.get("wait").map(|wait| duration::parse("wait", wait)).transpose()?;
        let wait = wait.filter(|wait| !wait.is_zero()).unwrap_or(WAIT_DEFAULT).min(WAIT_MAX);
        let known = params.get("index").map(BlockingIndex::parse).transpose()?.flatten();
        if params.has("consistent") {
            if params.has("stale") {
                return Err(Error::invalid("the parameters stale and consistent cannot be combined"));
            }
            self.context.metrics.consistent_read_requests.inc();
        }
        if let Some(known) = known
            && self.stale_indexes.contains(known)
        {
            sleep(OUTDATED_DELAY).await;
            let answer = query.evaluate(&self.context, reader).await?;
            let index = known.force_next(answer.fingerprint);
            return Ok(answer.into_http_response(index, reader, &self.stale_indexes));
        }
        let answer = match known {
            Some(known) if query.can_block() => {
                self.wait_for_change(query, known.fingerprint(), wait, reader).await?
            }
            _ => query.evaluate(&self.context, reader).await?,
        };
        let index = match known {
            Some(known) => known.next(answer.fingerprint),
            None => BlockingIndex::first(answer.fingerprint),
        };
        Ok(answer.into_http_response(index, reader, &self.stale_indexes))
    }

    /// Returns the result once its fingerprint differs from `known`, `wait` has elapsed or the node has left.
    async fn wait_for_change(
        &self,
        query: Query,
        known: u32,
        wait: Duration,
        reader: &ScopedReader,
    ) -> Result<QueryResponse, Error> {
        let arrived = Instant::now();
        let (watcher, mut latest) = self.subscribe(query, reader).await?;
        // The watcher's task may lag behind, and a client must never receive data older than its last read.
        watcher.refresh(&self.context, arrived).await?;
        let differs = |answer: &Option<CachedResponse>| {
            answer.as_ref().is_some_and(|answer| answer.fingerprint != known)
        };
        if differs(&latest.borrow()) {
            sleep(OUTDATED_DELAY).await;
        }
        // If the client came from a node that was slightly ahead, this node may have caught up by now.
        if !differs(&latest.borrow()) {
            let _blocked = self.admit_blocked_request(reader)?;
            tokio::select! {
                _ = async { latest.wait_for(differs).await.map(drop) } => {}
                () = sleep_until(arrived + wait) => {}
                _ = self.context.node.exited() => {
                    // If this fails, the last result is the best one available.
                    let _ = watcher.refresh(&self.context, Instant::now()).await;
                    sleep_until(arrived + OUTDATED_DELAY).await;
                }
            }
        }
        let cached = latest.borrow().as_ref().and_then(|cached| cached.response.clone());
        match cached {
            Some(answer) => Ok(answer),
            None => watcher.query.evaluate(&self.context, reader).await,
        }
    }

    /// Returns the watcher for a query, starting it if necessary, and a receiver that keeps it running.
    async fn subscribe(
        &self,
        query: Query,
        reader: &ScopedReader,
    ) -> Result<(Arc<QueryWatcher>, watch::Receiver<Option<CachedResponse>>), ReadInterrupted> {
        if let Some(watcher) = self.watchers.lock().get(&query) {
            return Ok((watcher.clone(), watcher.latest_response.subscribe()));
        }
        let changes = query.changes(reader).await?;
        let mut watchers = self.watchers.lock();
        let watcher = watchers.entry(query.clone()).or_insert_with(|| {
            let watcher = QueryWatcher {
                cache_budget: self.cache_budget.clone(),
                query,
                latest_response: watch::Sender::new(None),
                evaluated_at: sync::Mutex::new(None),
            };
            let watcher = Arc::new(watcher);
            tokio::spawn(watcher.clone().run(changes, self.context.clone(), self.watchers.clone()));
            watcher
        });
        Ok((watcher.clone(), watcher.latest_response.subscribe()))
    }

    fn admit_blocked_request(&self, reader: &ScopedReader) -> Result<BlockedRequestGuard<'_>, Error> {
        let token = reader.credential().and_then(Credential::token_id);
        let permit = self.blocked_request_quota.acquire(token).ok_or_else(|| {
            let text = format!(
                "this node has reached its limit of {} blocking queries; retry later or use another node",
                self.blocked_requests_max
            );
            Error::new(StatusCode::TOO_MANY_REQUESTS, text)
        })?;
        let gauge = &self.context.metrics.blocked_requests;
        gauge.inc();
        Ok(BlockedRequestGuard { gauge, _permit: permit })
    }
}

impl QueryWatcher {
    /// Keeps the result current until no request needs it.
    async fn run(
        self: Arc<Self>,
        changes: BoxStream<'static, ()>,
        context: Arc<ConsulContext>,
        watchers: Arc<QueryWatchers>,
    ) {
        let mut changes = changes.fuse();
        loop {
            tokio::select! {
                Some(()) = changes.next() => {
                    context.metrics.blocking_query_wakeups.inc();
                    // If the node is leaving, or no longer mirrors the keys, the requests get the last result.
                    let _ = self.refresh(&context, Instant::now()).await;
                    sleep(WAKEUP_INTERVAL_MIN).await;
                }
                () = self.latest_response.closed() => {
                    // Requests subscribe under this lock, so none can join a watcher that is being removed.
                    let mut watchers = watchers.lock();
                    if self.latest_response.is_closed() {
                        watchers.remove(&self.query);
                        return;
                    }
                }
            }
        }
    }

    /// Evaluates the query, unless an evaluation that started after `since` has completed in the meantime.
    async fn refresh(&self, context: &Arc<ConsulContext>, since: Instant) -> Result<(), Error> {
        let mut evaluated_at = self.evaluated_at.lock().await;
        if evaluated_at.is_some_and(|at| at > since) {
            return Ok(());
        }
        let started = Instant::now();
        // Clients with different tokens share the result. The query names only keys that all of them may read.
        let reader = ScopedReader::new(context.node.clone(), Scope::ALL, None);
        let answer = self.query.evaluate(context, &reader).await?;
        *evaluated_at = Some(started);
        self.latest_response.send_if_modified(|latest| {
            let fingerprint = answer.fingerprint;
            latest
                .replace(answer.into_cached(&self.cache_budget))
                .is_none_or(|previous| previous.fingerprint != fingerprint)
        });
        Ok(())
    }
}

impl QueryWatchers {
    fn lock(&self) -> MutexGuard<'_, HashMap<Query, Arc<QueryWatcher>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for BlockedRequestGuard<'_> {
    fn drop(&mut self) {
        self.gauge.dec();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Node;
    use crate::consul::keys::KvRead;
    use crate::consul::metrics::Metrics;
    use axum::body::to_bytes;

    /// Starts a recursive read of all keys.
    async fn list(blocking: &BlockingQueries, index: u64) -> Response {
        let uri = format!("/v1/kv/?recurse&wait=1ms&index={index}").parse().expect("a URI");
        let params = Params::parse(&uri).expect("valid parameters");
        let reader = ScopedReader::unrestricted(&blocking.context.node);
        let read = KvRead::parse(String::new(), &params, &reader).expect("a valid read");
        blocking.read(Query::Keys(read), &params, &reader).await.expect("a response")
    }

    fn index(response: &Response) -> u64 {
        response.headers()["x-consul-index"].to_str().expect("text").parse().expect("a number")
    }

    async fn body(response: Response) -> String {
        let bytes = to_bytes(response.into_body(), usize::MAX).await.expect("a body");
        String::from_utf8_lossy(&bytes).into_owned()
    }

    #[tokio::test]
    async fn index_rises_if_a_change_during_a_streamed_listing_is_undone() {
        let node = Node::test_builder().start().await.expect("the node starts");
        node.ready().await.expect("the node is running");
        for number in 0..5 {
            node.set(&format!("app/{number}"), "x".repeat(60_000)).await.expect("set");
        }
        let context = ConsulContext {
            node: node.clone(),
            cluster: "test".to_owned(),
            datacenter: "dc1".to_owned(),
            allows_cas: false,
            catalog_build_lock: Arc::default(),
            metrics: Metrics::register(&prometheus::Registry::new()),
        };
        let blocking = BlockingQueries::new(Arc::new(context), 1);

        let first = list(&blocking, 0).await;
        let first_index = index(&first);
        node.set("temporary", 1).await.expect("set");
        assert!(body(first).await.contains("temporary"));
        node.delete("temporary").await.expect("delete");

        let second = list(&blocking, first_index).await;
        let second_index = index(&second);
        assert!(second_index > first_index);
        assert!(!body(second).await.contains("temporary"));
        assert_eq!(index(&list(&blocking, second_index).await), second_index);
    }
}
