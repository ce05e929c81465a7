//! The connection limits of a listener, and the place that each connection has in them.

use super::authorization::Permissions;
use crate::http::quota::{Permit, Quota};
use crate::trust::{Credential, Invalidated, LatestToken, invalidated};
use hyper::http::Extensions;
use std::collections::VecDeque;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use tokio::sync::{Notify, watch};

/// The maximum numbers of admitted connections, without the reserves that each [`Quota`] adds.
#[derive(Debug, Clone, Copy)]
pub struct ConnectionLimits {
    pub connections: usize,
    /// The part for clients without the cluster key. The remainder stays available to nodes and the CLI.
    pub token_connections: usize,
}

/// The connection pools of one listener.
#[derive(Debug)]
pub struct ConnectionPools {
    connections: Arc<Quota>,
    token_connections: Arc<Quota>,
    /// Watches are long-lived, so their limit is half of that for token connections.
    watches: Arc<Quota>,
    /// The eviction signals of unauthenticated connections, oldest first.
    unauthenticated_eviction_signals: Mutex<VecDeque<Arc<Notify>>>,
    unauthenticated_max: usize,
}

/// The admission state of a connection. It is attached to each of the connection's requests.
#[derive(Debug, Clone)]
pub struct Admission(Arc<ConnectionSlot>);

#[derive(Debug)]
struct ConnectionSlot {
    pools: Arc<ConnectionPools>,
    /// Notified when the connection is evicted.
    evicted: Arc<Notify>,
    permits: OnceLock<Vec<Permit>>,
    watch_permit: OnceLock<Permit>,
    /// The credential of the latest admitted request.
    credential: watch::Sender<Option<Credential>>,
    latest_token: LatestToken,
}

impl ConnectionPools {
    pub fn new(limits: ConnectionLimits, unauthenticated_max: usize) -> Arc<Self> {
        Arc::new(Self {
            connections: Quota::new("connections", limits.connections),
            token_connections: Quota::new("connections without the cluster key", limits.token_connections),
            watches: Quota::new("watches", limits.token_connections / 2),
            unauthenticated_eviction_signals: Mutex::default(),
            unauthenticated_max,
        })
    }

    /// Registers an unauthenticated connection, evicting the oldest one if the pool is full.
    pub(crate) fn register_connection(self: &Arc<Self>) -> Admission {
        let evicted = Arc::new(Notify::new());
        let mut unauthenticated =
            self.unauthenticated_eviction_signals.lock().unwrap_or_else(PoisonError::into_inner);
        if unauthenticated.len() >= self.unauthenticated_max
            && let Some(oldest) = unauthenticated.pop_front()
        {
            oldest.notify_one();
        }
        unauthenticated.push_back(evicted.clone());
        Admission(Arc::new(ConnectionSlot {
            pools: self.clone(),
            evicted,
            permits: OnceLock::new(),
            watch_permit: OnceLock::new(),
            credential: watch::Sender::new(None),
            latest_token: LatestToken::default(),
        }))
    }

    pub(crate) fn unauthenticated_count(&self) -> usize {
        self.unauthenticated_eviction_signals.lock().unwrap_or_else(PoisonError::into_inner).len()
    }

    /// Returns the permits for a connection of `client`, or `None` if a limit is reached.
    fn acquire(&self, client: &Permissions) -> Option<Vec<Permit>> {
        let mut permits = Vec::new();
        if !client.has_cluster_key {
            permits.push(self.token_connections.acquire(client.token_id())?);
        }
        // The reserve must not reduce the number of connections that remain for nodes and the CLI.
        if !permits.iter().any(Permit::is_from_reserve) {
            permits.push(self.connections.acquire(client.token_id())?);
        }
        Some(permits)
    }

    fn remove_unauthenticated(&self, signal: &Arc<Notify>) {
        let mut unauthenticated =
            self.unauthenticated_eviction_signals.lock().unwrap_or_else(PoisonError::into_inner);
        // Most clients authenticate immediately, so search from the back.
        if let Some(at) = unauthenticated.iter().rposition(|other| Arc::ptr_eq(other, signal)) {
            unauthenticated.remove(at);
        }
    }
}

impl Admission {
    /// Returns the admission of a request's connection.
    pub fn of(extensions: &Extensions) -> &Self {
        extensions.get().expect("the server adds the admission to every request")
    }

    pub(crate) fn latest_token(&self) -> &LatestToken {
        &self.0.latest_token
    }

    /// Checks the credential of the latest admitted request.
    pub fn check_credential(&self) -> Result<(), Invalidated> {
        self.0.credential.borrow().as_ref().map_or(Ok(()), Credential::check)
    }

    /// Ties the connection to a credential. It replaces the previous one, because a proxy can send the requests of
    /// several clients over one connection.
    fn bind_credential(&self, credential: Option<&Credential>) {
        let Some(credential) = credential else { return };
        let is_bound =
            self.0.credential.borrow().as_ref().is_some_and(|bound| bound.can_stand_for(credential));
        if !is_bound {
            self.0.credential.send_replace(Some(credential.clone()));
        }
    }

    /// Resolves when the connection's credential becomes invalid.
    pub async fn invalidated(&self) -> Invalidated {
        let mut bound = self.0.credential.subscribe();
        loop {
            let credential = bound.borrow_and_update().clone();
            tokio::select! {
                biased;
                _ = bound.changed() => {}
                reason = invalidated(credential) => return reason,
            }
        }
    }

    /// Resolves when the connection is evicted.
    pub async fn evicted(&self) {
        self.0.evicted.notified().await;
    }

    /// Admits the connection, which protects it from eviction. Returns `false` if the connection limit is reached.
    pub fn admit(&self, client: &Permissions) -> bool {
        let slot = &self.0;
        self.bind_credential(client.credential.as_ref());
        if slot.permits.get().is_none() {
            let Some(permits) = slot.pools.acquire(client) else { return false };
            slot.permits.get_or_init(|| permits);
            slot.pools.remove_unauthenticated(&slot.evicted);
        }
        true
    }

    /// Admits the connection as a watcher. Returns `false` if the connection or watcher limit is reached.
    pub fn admit_watcher(&self, client: &Permissions) -> bool {
        let slot = &self.0;
        if !self.admit(client) {
            return false;
        }
        if slot.watch_permit.get().is_none() {
            let Some(permit) = slot.pools.watches.acquire(client.token_id()) else { return false };
            slot.watch_permit.get_or_init(|| permit);
        }
        true
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.pools.remove_unauthenticated(&self.evicted);
    }
}
