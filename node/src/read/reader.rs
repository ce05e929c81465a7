//! A client's access to the node's data.

use super::page::{KeySelection, Page, PageItem};
use super::redact::Redact;
use crate::handle::NodeHandle;
use crate::observability::subscription::{SubscriberKind, Subscription};
use crate::runtime::budget::UNCOUNTED_BYTES_MAX;
use crate::runtime::events::{WatchFrom, WatchStart};
use crate::runtime::logic::StoreDriver;
use crate::runtime::status::status;
use rumormill_agent::fleet::ChunkAccess;
use rumormill_api::access::Scope;
use rumormill_api::exact::WatchEvent;
use rumormill_api::stopped::Stopped;
use rumormill_api::{MinuteList, StatusView};
use rumormill_core::TraceRecord;
use rumormill_core::store::Key;
use rumormill_replica::trust::{Credential, Invalidated};
use std::sync::Arc;

/// Reads the keys in a scope for as long as a credential is valid.
#[derive(Debug, Clone)]
pub(crate) struct ScopedReader {
    node: NodeHandle,
    scope: Scope,
    credential: Option<Credential>,
    subscriber: SubscriberKind,
    chunk_access: ChunkAccess,
}

/// The reason that a read failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ReadInterrupted {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    Invalidated(#[from] Invalidated),
    #[error("the client has fallen too far behind; reconnect to resume")]
    Overrun,
    #[error("this node is a leaf, which no longer mirrors the keys")]
    Withdrawn,
}

impl ScopedReader {
    pub(crate) fn new(node: NodeHandle, scope: Scope, credential: Option<Credential>) -> Self {
        Self { node, scope, credential, subscriber: SubscriberKind::Client, chunk_access: ChunkAccess::InUse }
    }

    pub(crate) fn with_chunk_access(self, chunk_access: ChunkAccess) -> Self {
        Self { chunk_access, ..self }
    }

    pub(crate) fn chunk_access(&self) -> ChunkAccess {
        self.chunk_access
    }

    /// Returns a reader for the node itself or a library caller. It fails only if the node has stopped.
    pub(crate) fn unrestricted(node: &NodeHandle) -> Self {
        Self {
            node: node.clone(),
            scope: Scope::ALL,
            credential: None,
            subscriber: SubscriberKind::Library,
            chunk_access: ChunkAccess::Retained,
        }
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
    pub(crate) fn select(&self, prefix: &str) -> KeySelection {
        KeySelection { prefixes: self.scope.intersect_prefix(prefix).into(), is_for_watch: false }
    }

    /// Returns the entries of a key. Concurrent writes can give a key several kinds, and a register then comes first.
    pub(crate) async fn entries<T: PageItem>(&self, key: &Key) -> Result<Vec<T>, ReadInterrupted> {
        if !self.scope.contains(key.as_str()) {
            return Ok(Vec::new());
        }
        let key = key.clone();
        let chunk_access = self.chunk_access;
        let read = self.read_page(move |driver| {
            let mut page = Page::new();
            if !chunk_access.allows_key(&key, driver.engine().state()) {
                return page;
            }
            for reading in driver.engine().state().get(&key) {
                let item = T::read(&key, reading);
                page.push(item.bytes(), item);
            }
            page
        });
        Ok(read.await?.items)
    }

    /// Returns the first of the [entries](Self::entries) of a key.
    pub(crate) async fn entry<T: PageItem>(&self, key: &Key) -> Result<Option<T>, ReadInterrupted> {
        Ok(self.entries(key).await?.into_iter().next())
    }

    /// Subscribes to the changes of the selected keys. A subscription records keys, and no values.
    pub(crate) async fn subscribe(
        &self,
        selection: &KeySelection,
        start: WatchFrom,
    ) -> Result<WatchStart, ReadInterrupted> {
        let prefixes = selection.prefixes.clone();
        let subscriber = self.subscriber;
        self.call_driver(move |driver| driver.logic.events.watch_keys(&prefixes, &start, subscriber)).await
    }

    /// Removes the oldest page of changes from a subscription, and returns it with the current values.
    pub(crate) async fn page_of_changes(
        &self,
        subscription: &Arc<Subscription>,
    ) -> Result<Page<WatchEvent>, ReadInterrupted> {
        subscription.changes().begin_batch();
        let shared = subscription.clone();
        let read = self.read_page(move |driver| {
            let mut page = Page::new();
            for change in &shared.changes().batch_being_sent {
                if page.is_full() {
                    break;
                }
                let event = driver.logic.events.to_watch_event(change, driver.engine());
                page.push(event.entry.as_ref().map_or(event.key.len(), PageItem::bytes), event);
            }
            page
        });
        let page = read.await?;
        let mut changes = subscription.changes();
        if changes.is_overrun {
            return Err(ReadInterrupted::Overrun);
        }
        changes.remove_sent(page.items.len());
        Ok(page)
    }

    /// Reads a page on the driver task. If the page is large and does not fit in the node's budget, it is discarded
    /// there, and read again when the memory is available.
    pub(super) async fn read_page<T: Send + 'static>(
        &self,
        read: impl Fn(&StoreDriver) -> Page<T> + Send + 'static,
    ) -> Result<Page<T>, ReadInterrupted> {
        if self.subscriber == SubscriberKind::Library {
            // The caller may keep a page indefinitely, and must not wait for slow clients.
            return self.call_driver(move |driver| read(driver)).await;
        }
        let budget = self.node.0.large_page_budget.clone();
        let attempt = self.call_driver(move |driver| {
            let mut page = read(driver);
            if page.bytes > UNCOUNTED_BYTES_MAX {
                page.memory_reservation = budget.try_reserve(page.bytes);
                if page.memory_reservation.is_none() {
                    return Err((page.bytes, read));
                }
            }
            Ok(page)
        });
        let (bytes, read) = match attempt.await? {
            Ok(page) => return Ok(page),
            Err(retry) => retry,
        };
        let reservation = self.node.0.large_page_budget.reserve(bytes).await;
        let mut page = self.call_driver(move |driver| read(driver)).await?;
        page.memory_reservation = Some(reservation);
        Ok(page)
    }

    pub(crate) async fn status(&self) -> Result<StatusView, ReadInterrupted> {
        self.read_redacted(|driver| status(driver)).await
    }

    pub(crate) async fn minute_stats(&self) -> Result<MinuteList, ReadInterrupted> {
        self.read_redacted(|driver| MinuteList { minutes: driver.logic.events.minutes.completed_minutes() })
            .await
    }

    /// Returns the part of [`NodeHandle::trace`] that is in the scope.
    pub(crate) async fn trace(&self) -> Result<Vec<TraceRecord>, ReadInterrupted> {
        self.redact(self.node.trace().await?)
    }

    /// Runs `read` on the driver task, and returns the part of its result that is in the scope.
    pub(crate) async fn read_redacted<T: Redact + Send + 'static>(
        &self,
        read: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, ReadInterrupted> {
        let data = self.call_driver(read).await?;
        Ok(data.within(&self.scope))
    }

    /// Returns the part of `data` that is in the scope, for data from another source, such as a peer.
    pub(crate) fn redact<T: Redact>(&self, data: T) -> Result<T, ReadInterrupted> {
        self.check_credential()?;
        Ok(data.within(&self.scope))
    }

    /// Runs `read` on the driver task. The credential is checked afterwards, so a result never contains a write that
    /// followed a revocation.
    async fn call_driver<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, ReadInterrupted> {
        let result = self.node.call_driver(read).await?;
        self.check_credential()?;
        Ok(result)
    }

    /// Fails if the node is a leaf that has lost all selected keys with their prefix. Call this after a read, in which those
    /// keys would appear as deleted.
    pub(crate) fn check_mirrored(&self, selection: &KeySelection) -> Result<(), ReadInterrupted> {
        let is_withdrawn = |prefix: &String| self.node.require_mirrored_prefix(prefix).is_err();
        if !selection.is_empty() && selection.prefixes.iter().all(is_withdrawn) {
            return Err(ReadInterrupted::Withdrawn);
        }
        Ok(())
    }

    /// Fails if the credential is no longer valid.
    pub(crate) fn check_credential(&self) -> Result<(), Invalidated> {
        self.credential().map_or(Ok(()), Credential::check)
    }
}
