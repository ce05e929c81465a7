//! Snapshots of members and services, and streams of values derived from them.
//!
//! Updates are not queued. A slow subscriber receives the latest state when it polls.

use crate::handle::{NodeHandle, Stopped};
use crate::runtime::convert;
use crate::runtime::store_driver::StoreDriver;
use futures_util::stream::{self, BoxStream};
use futures_util::{Stream, StreamExt};
use rumormill_api::{Catalog, ClusterView, InstanceView, ServiceView};
use std::fmt;
use std::net::IpAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep_until};

/// Minimum interval between two snapshots for one subscriber. It bounds the cost while many nodes join.
const READ_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// Maximum length of a host name in bytes, without the trailing dot (RFC 1035, section 2.3.4).
const HOST_BYTES_MAX: usize = 253;

/// Maximum length of a DNS label in bytes (RFC 1035, section 2.3.4).
const LABEL_BYTES_MAX: usize = 63;

/// A stream that yields a current value and then each change to it. Use [`Updates::next`] or the [`Stream`]
/// implementation. The stream ends when the node stops.
pub struct Updates<T>(BoxStream<'static, T>);

impl NodeHandle {
    /// Waits until the node is [ready](Self::ready), then watches the members, their tags and their services.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch_cluster(&self) -> Result<Updates<ClusterView>, Stopped> {
        self.updates(snapshot).await
    }

    /// Returns all members and their instances. This does not wait until the node is ready.
    ///
    /// All callers share one copy until a member or an instance changes, so repeated calls are cheap. The
    /// fields of a member that describe links and status reports are as of that change.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn catalog(&self) -> Result<Arc<Catalog>, Stopped> {
        self.call(catalog).await
    }

    /// Waits until the node is [ready](Self::ready), then watches the [catalog](Self::catalog). The stream
    /// yields at most ten values per second.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn watch_catalog(&self) -> Result<Updates<Arc<Catalog>>, Stopped> {
        self.updates_mut(catalog).await
    }

    /// Returns a stream that yields without delay whenever the [catalog](Self::catalog) may have changed since
    /// the previous item, or since this call. Subscribe first and then read the catalog, so that no change is
    /// missed.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn catalog_changes(&self) -> Result<Updates<()>, Stopped> {
        let changes = self.call(|driver| driver.listener.watch_cluster()).await?;
        let next = |mut changes: watch::Receiver<_>| async move {
            changes.changed().await.ok().map(|()| ((), changes))
        };
        Ok(Updates(stream::unfold(changes, next).fuse().boxed()))
    }

    /// Calls `read` after each change to the member list, and yields the results that differ from the
    /// previous one.
    pub(crate) async fn updates<T: Clone + PartialEq + Send + 'static>(
        &self,
        read: impl Fn(&StoreDriver) -> T + Clone + Send + 'static,
    ) -> Result<Updates<T>, Stopped> {
        self.updates_mut(move |driver| read(driver)).await
    }

    /// Like `updates`, for a reader that fills a cache.
    async fn updates_mut<T: Clone + PartialEq + Send + 'static>(
        &self,
        read: impl Fn(&mut StoreDriver) -> T + Clone + Send + 'static,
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
                let value = node.call(read).await.ok()?;
                Some((value, (changes, Instant::now() + READ_INTERVAL_MIN)))
            }
        });
        let mut last = None;
        let is_new = move |value: &T| std::future::ready(last.replace(value.clone()).as_ref() != Some(value));
        Ok(Updates(readings.filter(is_new).fuse().boxed()))
    }
}

/// Returns the instances of a service that should receive requests. The name is case-insensitive.
///
/// Only instances with a valid [`host`] that are on an active node and not in maintenance are considered.
/// Of these, the ones with the best health are returned, so a faulty check that fails everywhere does not
/// remove the whole service. Port 0 is treated as no port.
pub fn select(name: &str, catalog: &Catalog) -> Vec<InstanceView> {
    let named = catalog.instances.iter().filter(|instance| instance.name.eq_ignore_ascii_case(name));
    healthiest_instances(named.filter_map(usable_instance).collect(), catalog)
}

/// Like [`select`], for a [`ClusterView`]. That view does not show maintenance, so an instance in maintenance
/// counts as an ordinary instance that is down.
pub fn instances(name: &str, cluster: &ClusterView) -> Vec<ServiceView> {
    let named = cluster.services.iter().filter(|service| service.name.eq_ignore_ascii_case(name));
    healthiest(named.filter_map(usable).collect(), cluster)
}

/// Returns a warning, with the remedy, if clients may be unable to find a service at this address.
pub fn address_warning(address: &str) -> Option<String> {
    match host(address) {
        Some(host) if host.parse::<IpAddr>().is_ok() => None,
        Some(_) => Some(format!(
            "the address '{address}' is a host name, so DNS returns only an alias (CNAME) for the service, which \
             most programs cannot follow; use an IP address, or look up the SRV record `_NAME._tcp`"
        )),
        None => Some(format!(
            "the address '{address}' is not a valid host, so DNS and templates omit the instance; use an IP \
             address without a port"
        )),
    }
}

/// Returns `text` if it is a valid host name, or the IP address without brackets if it is one. Returns `None`
/// otherwise, which is possible because a service's address is free-form.
pub fn host(text: &str) -> Option<&str> {
    let bare = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')).unwrap_or(text);
    if bare.parse::<IpAddr>().is_ok() {
        return Some(bare);
    }
    let name = text.strip_suffix('.').unwrap_or(text);
    // A name of only digits and dots is a port or a mistyped IP address.
    let is_numeric = name.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.');
    (!is_numeric && name.len() <= HOST_BYTES_MAX && name.split('.').all(is_label)).then_some(text)
}

/// Returns `true` if `text` is a valid DNS label.
pub(crate) fn is_label(text: &str) -> bool {
    (1..=LABEL_BYTES_MAX).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Normalises an instance for DNS and templates. Returns `None` if its address is not a valid [`host`].
pub(crate) fn usable_instance(instance: &InstanceView) -> Option<InstanceView> {
    let address = Some(host(instance.address.as_deref()?)?.to_owned());
    let mut instance = instance.clone();
    (instance.address, instance.port) = (address, instance.port.filter(|port| *port != 0));
    Some(instance)
}

/// Keeps the instances that have the best health among those that are on active nodes and not in maintenance.
pub(crate) fn healthiest_instances(mut all: Vec<InstanceView>, catalog: &Catalog) -> Vec<InstanceView> {
    all.retain(|instance| {
        instance.maintenance.is_none()
            && catalog.member(&instance.node).is_some_and(|it| it.status.is_active())
    });
    let best = all.iter().map(|instance| instance.health).min();
    all.retain(|instance| Some(instance.health) == best);
    all
}

fn catalog(driver: &mut StoreDriver) -> Arc<Catalog> {
    let now = driver.now();
    driver.listener.catalog(&driver.engine, now)
}

/// Normalises an instance for DNS and templates. Returns `None` if its address is not a valid [`host`].
pub(crate) fn usable(service: &ServiceView) -> Option<ServiceView> {
    let address = Some(host(service.address.as_deref()?)?.to_owned());
    Some(ServiceView { address, port: service.port.filter(|port| *port != 0), ..service.clone() })
}

/// Keeps the instances that have the best health among those on active nodes.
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
