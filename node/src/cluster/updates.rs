//! Snapshots of members and services, and streams of values derived from them.
//!
//! Updates are not queued. A slow subscriber receives the latest state when it polls.

use crate::handle::NodeHandle;
use crate::runtime::logic::StoreDriver;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use rumormill_api::Catalog;
use rumormill_api::stopped::Stopped;
use std::fmt;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Minimum interval between two snapshots for one subscriber. It bounds the cost while many nodes join.
const READ_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// A stream that yields a current value and then each change to it. Use [`Updates::next`] or the [`Stream`]
/// implementation. The stream ends when the node stops.
pub struct Updates<T>(BoxStream<'static, T>);

impl NodeHandle {
    /// Returns all members and their instances. This does not wait until the node is ready.
    ///
    /// All callers share one copy until a member or an instance changes, so repeated calls are cheap. The
    /// fields of a member that describe links and status reports are as of that change.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn catalog(&self) -> Result<Arc<Catalog>, Stopped> {
        self.call_driver(catalog).await
    }

    /// Waits until the node is [synced](Self::synced), then watches the [catalog](Self::catalog). The stream
    /// yields at most ten values per second.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch_catalog(&self) -> Result<Updates<Arc<Catalog>>, Stopped> {
        self.membership_updates_mut(catalog).await
    }

    /// Returns a stream that yields without delay whenever the [catalog](Self::catalog) may have changed since
    /// the previous item, or since this call. Subscribe first and then read the catalog, so that no change is
    /// missed.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn catalog_changes(&self) -> Result<Updates<()>, Stopped> {
        let changes = self.call_driver(|driver| driver.logic.events.watch_cluster()).await?;
        Ok(to_updates(changes))
    }

    /// Like [`catalog_changes`](Self::catalog_changes), for one part of the catalog.
    #[cfg(feature = "consul")]
    pub(crate) async fn catalog_part_changes(
        &self,
        part: rumormill_agent::observe::CatalogPart,
    ) -> Result<Updates<()>, Stopped> {
        let watch = |driver: &mut StoreDriver| {
            let now = driver.now();
            driver.logic.events.catalog_watchers.watch(part, driver.logic.agent.engine(), now)
        };
        Ok(to_updates(self.call_driver(watch).await?))
    }

    /// Calls `read` after each change to the member list, and yields the results that differ from the
    /// previous one.
    pub(crate) async fn membership_updates<T: Clone + PartialEq + Send + 'static>(
        &self,
        read: impl Fn(&StoreDriver) -> T + Clone + Send + 'static,
    ) -> Result<Updates<T>, Stopped> {
        self.membership_updates_mut(move |driver| read(driver)).await
    }

    /// Like `updates`, for a reader that fills a cache.
    async fn membership_updates_mut<T: Clone + PartialEq + Send + 'static>(
        &self,
        read: impl Fn(&mut StoreDriver) -> T + Clone + Send + 'static,
    ) -> Result<Updates<T>, Stopped> {
        self.wait_for_data().await?;
        let mut changes = self.call_driver(|driver| driver.logic.events.watch_cluster()).await?;
        changes.mark_changed();
        let node = self.clone();
        let readings = stream::unfold((changes, Instant::now()), move |(mut changes, earliest)| {
            let node = node.clone();
            let read = read.clone();
            async move {
                sleep_until(earliest).await;
                changes.changed().await.ok()?;
                let value = node.call_driver(read).await.ok()?;
                Some((value, (changes, Instant::now() + READ_INTERVAL_MIN)))
            }
        });
        let mut last = None;
        let is_new = move |value: &T| std::future::ready(last.replace(value.clone()).as_ref() != Some(value));
        Ok(Updates(readings.filter(is_new).fuse().boxed()))
    }
}

fn to_updates<T: Send + Sync + 'static>(changes: watch::Receiver<T>) -> Updates<()> {
    let next =
        |mut changes: watch::Receiver<T>| async move { changes.changed().await.ok().map(|()| ((), changes)) };
    Updates(stream::unfold(changes, next).fuse().boxed())
}

fn catalog(driver: &mut StoreDriver) -> Arc<Catalog> {
    let now = driver.now();
    driver.logic.events.catalog(driver.logic.agent.engine(), now)
}

impl<T> Updates<T> {
    /// Waits for the next value. Returns `None` when the node has stopped.
    pub async fn next(&mut self) -> Option<T> {
        self.0.next().await
    }
}

impl<T> Stream for Updates<T> {
    type Item = T;

    fn poll_next(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Option<T>> {
        self.0.poll_next_unpin(cx)
    }
}

impl<T> fmt::Debug for Updates<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Updates").finish_non_exhaustive()
    }
}
