//! A client's access to the node's data.

use super::page::{PageItem, PageSize, Selection};
use super::redact::Redact;
use crate::handle::{NodeHandle, Stopped};
use crate::observability::events::{Change, Start, WatchStart};
use crate::runtime::convert::KeyEvent;
use crate::runtime::store_driver::{StoreDriver, extended_status};
use crate::trust::{Credential, Invalidated, Scope};
use rumormill_api::{ExtendedStatus, MinuteList};
use rumormill_core::TraceRecord;
use rumormill_core::store::Key;
use std::collections::VecDeque;
use std::mem;

/// Reads the keys in a scope for as long as a credential is valid.
#[derive(Debug, Clone)]
pub(crate) struct Reader {
    node: NodeHandle,
    scope: Scope,
    credential: Option<Credential>,
}

/// The reason that a read failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Interrupted {
    #[error(transparent)]
    Stopped(#[from] Stopped),
    #[error(transparent)]
    Invalidated(#[from] Invalidated),
}

impl Reader {
    pub(crate) fn new(node: NodeHandle, scope: Scope, credential: Option<Credential>) -> Self {
        Self { node, scope, credential }
    }

    /// Returns a reader for the node itself or a library caller. It fails only if the node has stopped.
    pub(crate) fn unrestricted(node: &NodeHandle) -> Self {
        Self::new(node.clone(), Scope::ALL, None)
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
        self.call(move |driver| {
            let readings = driver.engine.state().get(&key);
            readings.map(|reading| T::read(&driver.engine, &key, reading)).collect()
        })
        .await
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
        self.call(move |driver| driver.listener.watch(&prefixes, &start, &driver.engine)).await
    }

    /// Removes one page from the front of a subscription's `changes`, and returns it with the current values.
    pub(crate) async fn page_of_changes(
        &self,
        changes: &mut VecDeque<Change>,
    ) -> Result<Vec<KeyEvent>, Interrupted> {
        let mut pending = mem::take(changes);
        let read = self.call(move |driver| {
            let mut events = Vec::new();
            let mut size = PageSize::default();
            while !size.is_full()
                && let Some(change) = pending.pop_front()
            {
                let event = driver.listener.watch_event(&change, &driver.engine);
                size.add(event.entry.as_ref().map_or(event.key.len(), PageItem::bytes));
                events.push(event);
            }
            (events, pending)
        });
        let (events, remaining) = read.await?;
        *changes = remaining;
        Ok(events)
    }

    pub(crate) async fn status(&self) -> Result<ExtendedStatus, Interrupted> {
        self.view(|driver| extended_status(driver)).await
    }

    pub(crate) async fn minutes(&self) -> Result<MinuteList, Interrupted> {
        self.view(|driver| MinuteList { minutes: driver.listener.minutes.all() }).await
    }

    /// Returns the part of [`NodeHandle::trace`] that is in the scope.
    pub(crate) async fn trace(&self) -> Result<Vec<TraceRecord>, Interrupted> {
        self.view(|driver| {
            let now = driver.now();
            driver.listener.recent(&mut driver.engine, now)
        })
        .await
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
    pub(super) async fn call<T: Send + 'static>(
        &self,
        read: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Result<T, Interrupted> {
        let result = self.node.call(read).await?;
        self.check()?;
        Ok(result)
    }

    fn check(&self) -> Result<(), Invalidated> {
        self.credential().map_or(Ok(()), Credential::check)
    }
}
