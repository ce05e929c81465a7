//! Members and services as one snapshot, and following whatever is computed from them. Nothing is queued: a slow follower
//! gets the newest state when it asks.

use crate::convert;
use crate::handle::{NodeHandle, Stopped};
use crate::store_driver::StoreDriver;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use rumormill_api::{ClusterView, ServiceView};
use std::fmt;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::time::{Instant, sleep_until};

/// Least time between two readings for one follower. A guess: while a thousand nodes join, it costs a few percent.
const READ_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Longest host name, without a dot at its end. RFC 1035, section 2.3.4.
const HOST_BYTES_MAX: usize = 253;

/// Longest label of a name. From the same section.
const LABEL_BYTES_MAX: usize = 63;

/// A value as it is now, and again whenever it has changed: [`Updates::next`], or as a [`Stream`]. Ends with the node.
pub struct Updates<T>(BoxStream<'static, T>);

impl NodeHandle {
    /// Waits until the node is [ready](Self::ready), then watches the members, their tags and their services.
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
        self.gate_opened().await?;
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

/// The instances of a service to send work to; upper and lower case in its name are the same. Among those that have a
/// [`host`] and a node that takes part, these are the ones with the best health: so a check that fails everywhere, perhaps
/// by mistake, does not take the whole service away. Port 0 counts as none.
pub fn instances(name: &str, cluster: &ClusterView) -> Vec<ServiceView> {
    let named = cluster.services.iter().filter(|service| service.name.eq_ignore_ascii_case(name));
    healthiest(named.filter_map(usable).collect(), cluster)
}

/// The IP address, without brackets, or the host name that a text is. None for any other text, which the address of a
/// service may be.
pub fn host(text: &str) -> Option<&str> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    if bare.parse::<IpAddr>().is_ok() {
        return Some(bare);
    }
    let name = text.strip_suffix('.').unwrap_or(text);
    // That is a port or a mistyped IP address.
    let is_numeric = name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    (!is_numeric && name.len() <= HOST_BYTES_MAX && name.split('.').all(is_label)).then_some(text)
}

/// Can this stand between two dots of a name?
pub(crate) fn is_label(text: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// An instance as DNS and templates give it out; none if its address is no [`host`].
pub(crate) fn usable(service: &ServiceView) -> Option<ServiceView> {
    let address = Some(host(service.address.as_deref()?)?.to_owned());
    Some(ServiceView { address, port: service.port.filter(|port| *port != 0), ..service.clone() })
}

/// Of the instances on nodes that take part, those with the best health.
pub(crate) fn healthiest(mut all: Vec<ServiceView>, cluster: &ClusterView) -> Vec<ServiceView> {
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
