//! A client's access to the node's data.

use super::page::{Page, PageItem, Selection};
use super::redact::Redact;
use crate::handle::{NodeHandle, Stopped};
use crate::observability::events::{Start, WatchStart};
use crate::observability::subscription::{Subscriber, Subscription};
use crate::runtime::budget::UNCOUNTED_BYTES_MAX;
use crate::runtime::convert::KeyEvent;
use crate::runtime::store_driver::{StoreDriver, extended_status};
use crate::trust::{Credential, Invalidated, Scope};
use rumormill_api::{ExtendedStatus, MinuteList};
use rumormill_core::TraceRecord;
use rumormill_core::store::Key;
use std::sync::Arc;

/// Reads the keys in a scope for as long as a credential is valid.
#[derive(Debug, Clone)]
pub(crate) struct Reader {
    node: NodeHandle,
    scope: Scope,
    credential: Option<Credential>,
    subscriber: Subscriber,
}

/// The reason that a read failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Interrupted {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    Invalidated(#[from] Invalidated),
    #[error("the client has fallen too far behind; reconnect to resume")]
    Overrun,
}

impl Reader {
    pub(crate) fn new(node: NodeHandle, scope: Scope, credential: Option<Credential>) -> Self {
        Self { node, scope, credential, subscriber: Subscriber::Client }
    }

    /// Returns a reader for the node itself or a library caller. It fails only if the node has stopped.
    pub(crate) fn unrestricted(node: &NodeHandle) -> Self {
        Self { node: node.clone(), scope: Scope::ALL, credential: None, subscriber: Subscriber::Library }
    }

    /// Returns the node, for data to which scopes do not apply, such as members and services.
    pub(crate) fn node(&self) -> &NodeHandle {
        &self.node
    }

    pub(crate) fn scope(&self) -> &Scope {
        &self.scope
    }

    pub(crate) fn credential(&self) -> Option<&Credential> {
        self.credential.as_ref()
    }

    /// Returns the keys in the scope that start with `prefix`.
    pub(crate) fn select(&self, prefix: &str) -> Selection {
        Selection { prefixes: self.scope.narrow(prefix).into() }
    }

    /// Returns the entries of a key. Concurrent writes can give a key several kinds, and a register then comes first.
    pub(crate) async fn entries<T: PageItem>(&self, key: &Key) -> Result<Vec<T>, Interrupted> {
        if !self.scope.contains(key.as_str()) {
            return Ok(Vec::new());
        }
        let key = key.clone();
        let read = self.read_page(move |driver| {
            let mut page = Page::new();
            for reading in driver.engine.state().get(&key) {
                let item = T::read(&driver.engine, &key, reading);
                page.push(item.bytes(), item);
            }
            page
        });
        Ok(read.await?.items)
    }

    /// Returns the first of the [entries](Self::entries) of a key.
    pub(crate) async fn entry<T: PageItem>(&self, key: &Key) -> Result<Option<T>, Interrupted> {
        Ok(self.entries(key).await?.into_iter().next())
    }

    /// Subscribes to the changes of the selected keys. A subscription records keys, and no values.
    pub(crate) async fn subscribe(
        &self,
        selection: &Selection,
        start: Start,
    ) -> Result<WatchStart, Interrupted> {
        let prefixes = selection.prefixes.clone();
        let subscriber = self.subscriber;
        self.call(move |driver| driver.listener.watch(&prefixes, &start, subscriber)).await
    }

    /// Removes the oldest page of changes from a subscription, and returns it with the current values.
    pub(crate) async fn page_of_changes(
        &self,
        subscription: &Arc<Subscription>,
    ) -> Result<Page<KeyEvent>, Interrupted> {
        subscription.changes().begin_batch();
        let shared = subscription.clone();
        let read = self.read_page(move |driver| {
            let mut page = Page::new();
            for change in &shared.changes().batch {
                if page.is_full() {
                    break;
                }
                let event = driver.listener.watch_event(change, &driver.engine);
                page.push(event.entry.as_ref().map_or(event.key.len(), PageItem::bytes), event);
            }
            page
        });
        let page = read.await?;
        let mut changes = subscription.changes();
        if changes.is_overrun {
            return Err(Interrupted::Overrun);
        }
        changes.advance(page.items.len());
        Ok(page)
    }

    /// Reads a page on the driver task. If the page is large and does not fit in the node's budget, it is discarded
    /// there, and read again when the memory is available.
    pub(super) async fn read_page<T: Send + 'static>(
        &self,
        read: impl Fn(&StoreDriver) -> Page<T> + Send + 'static,
    ) -> Result<Page<T>, Interrupted> {
        if self.subscriber == Subscriber::Library {
            // The caller may keep a page indefinitely, and must not wait for slow clients.
            return self.call(move |driver| read(driver)).await;
        }
        let budget = self.node.0.large_pages.clone();
        let attempt = self.call(move |driver| {
            let mut page = read(driver);
            if page.bytes > UNCOUNTED_BYTES_MAX {
                page.reservation = budget.try_reserve(page.bytes);
                if page.reservation.is_none() {
                    return Err((page.bytes, read));
                }
            }
            Ok(page)
        });
        let (bytes, read) = match attempt.await? {
            Ok(page) => return Ok(page),
            Err(retry) => retry,
        };
        let reservation = self.node.0.large_pages.reserve(bytes).await;
        let mut page = self.call(move |driver| read(driver)).await?;
        page.reservation = Some(reservation);
        Ok(page)
    }

    pub(crate) async fn status(&self) -> Result<ExtendedStatus, Interrupted> {
        self.view(|driver| extended_status(driver)).await
    }

    pub(crate) async fn minutes(&self) -> Result<MinuteList, Interrupted> {
        self.view(|driver| MinuteList { minutes: driver.listener.minutes.all() }).await
    }

    /// Returns the part of [`NodeHandle::trace`] that is in the scope.
    pub(crate) async fn trace(&self) -> Result<Vec<TraceRecord>, Interrupted> {
        self.redact(self.node.trace().await?)
    }

    /// Runs `read` on the driver task, and returns the part of its result that is in the scope.
    pub(crate) async fn view<T: Redact + Send + 'static>(
        &self,
        read: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, Interrupted> {
        let data = self.call(read).await?;
        Ok(data.within(&self.scope))
    }

    /// Returns the part of `data` that is in the scope, for data from another source, such as a peer.
    pub(crate) fn redact<T: Redact>(&self, data: T) -> Result<T, Interrupted> {
        self.check()?;
        Ok(data.within(&self.scope))
    }

    /// Runs `read` on the driver task. The credential is checked afterwards, so a result never contains a write that
    /// followed a revocation.
    async fn call<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, Interrupted> {
        let result = self.node.call(read).await?;
        self.check()?;
        Ok(result)
    }

    /// Fails if the credential is no longer valid.
    pub(crate) fn check(&self) -> Result<(), Invalidated> {
        self.credential().map_or(Ok(()), Credential::check)
    }
}
