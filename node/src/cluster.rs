//! Members and services as one snapshot, and following whatever is computed from them. Nothing is queued: a slow follower
//! gets the newest state when it asks.

use crate::convert;
use crate::handle::{NodeHandle, Stopped};
use crate::store_driver::StoreDriver;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use rumormill_api::{ClusterView, ServiceView};
use std::fmt;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Least time between two readings for one follower. A guess: while a thousand nodes join, it costs a few percent.
const READ_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// A value as it is now, and again whenever it has changed: [`Updates::next`], or as a [`Stream`]. Ends with the node.
pub struct Updates<T>(BoxStream<'static, T>);

impl NodeHandle {
    /// Follows members, their tags and their services.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn watch_cluster(&self) -> Result<Updates<ClusterView>, Stopped> {
        self.updates(snapshot).await
    }

    /// Follows what `read` makes of the member list.
    pub(crate) async fn updates<T: Clone + PartialEq + Send + 'static>(
        &self,
        read: impl Fn(&StoreDriver) -> T + Clone + Send + 'static,
    ) -> Result<Updates<T>, Stopped> {
        let mut changes = self.call(|driver| driver.listener.watch_cluster()).await?;
        changes.mark_changed();
        let node = self.clone();
        let readings = stream::unfold((changes, Instant::now()), move |(mut changes, earliest)| {
            let (node, read) = (node.clone(), read.clone());
            async move {
                sleep_until(earliest).await;
                changes.changed().await.ok()?;
                let value = node.call(move |driver| read(driver)).await.ok()?;
                Some((value, (changes, Instant::now() + READ_INTERVAL_MIN)))
            }
        });
        let mut last = None;
        let is_new = move |value: &T| std::future::ready(last.replace(value.clone()).as_ref() != Some(value));
        Ok(Updates(readings.filter(is_new).fuse().boxed()))
    }
}

/// The instances of a service to send work to. Among those on nodes that take part, these are the ones with the best
/// health: so a check that fails everywhere, perhaps by mistake, does not take the whole service away.
pub fn instances<'a>(name: &str, cluster: &'a ClusterView) -> Vec<&'a ServiceView> {
    healthiest(cluster.services.iter().filter(|service| service.name == name).collect(), cluster)
}

/// The rule of [`instances`].
pub(crate) fn healthiest<'a>(mut all: Vec<&'a ServiceView>, cluster: &ClusterView) -> Vec<&'a ServiceView> {
    all.retain(|service| {
        let found = cluster.members.binary_search_by(|member| member.id.cmp(&service.node));
        found.is_ok_and(|at| cluster.members[at].status.is_active())
    });
    let best = all.iter().map(|service| service.health).min();
    all.retain(|service| Some(service.health) == best);
    all
}

pub(crate) fn snapshot(driver: &StoreDriver) -> ClusterView {
    let engine = &driver.engine;
    ClusterView { members: convert::members(engine, driver.now()), services: convert::services(engine) }
}

impl<T> Updates<T> {
    /// The next value; none when the node has stopped.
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
