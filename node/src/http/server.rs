//! The HTTP server's accept loop, connection limits and timeouts.
//!
//! Unauthenticated connections have a short timeout, and new connections can evict them. A flood of idle
//! connections therefore cannot lock out real clients. An authenticated connection closes when its credential
//! becomes invalid. Routing is handled elsewhere.

use super::authentication::{self, KeySource};
use super::requests::Remote;
use crate::observability::log::warn_once;
use crate::os::rlimit;
use crate::trust::{Credential, Invalidated, ended};
use axum::Router;
use hyper::body::Incoming;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use std::collections::VecDeque;
use std::future::Future;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};
use tokio_io_timeout::TimeoutStream;
use tower_service::Service;
use tracing::debug;

/// Maximum number of admitted HTTP connections. It is also capped at a quarter of the open file limit, to
/// leave descriptors for gossip. WebSockets have separate limits.
pub const CONNECTIONS_MAX: usize = 1_024;

/// Maximum number of unauthenticated connections. Beyond it, the oldest is closed. It is also capped at an
/// eighth of the open file limit.
///
/// At 10,000 new connections per second, each still has 50 ms, which is enough to prove a key.
#[doc(alias = "unauthenticated connections")]
pub const STRANGERS_MAX: usize = 512;

/// Time limit for a client to send the headers of its first request.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// Keep-alive timeout. It exceeds the 60 s that load balancers commonly use, because they respond with 502 if
/// a connection closes just as they reuse it.
const IDLE_TIMEOUT: Duration = Duration::from_secs(75);

/// Time limit for a write that is blocked because the client is not reading.
const WRITE_TIMEOUT: Duration = Duration::from_secs(20);

/// Time limit for requests in progress to finish when the node stops.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

/// Time limit for sending the last response on a connection whose credential has become invalid.
const LAST_RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Delay after `accept` fails, for example because no file descriptors are left.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// The connection pools of one listener.
#[derive(Debug)]
struct Pools {
    /// Permits for all admitted connections.
    known: Arc<Semaphore>,
    /// Permits for clients without the cluster key. There are fewer of these, which reserves capacity for
    /// nodes and the CLI.
    tokens: Arc<Semaphore>,
    /// Permits for watchers, whose connections are long-lived. They may use half of the permits in `tokens`.
    watching: Arc<Semaphore>,
    /// The eviction signals of unauthenticated connections, oldest first.
    unauthenticated: Mutex<VecDeque<Arc<Notify>>>,
    unauthenticated_max: usize,
}

/// The admission state of a connection. It is attached to each of the connection's requests.
#[derive(Debug, Clone)]
pub(super) struct Admission(Arc<Slot>);

#[derive(Debug)]
struct Slot {
    pools: Arc<Pools>,
    /// Notified when the connection is evicted.
    evicted: Arc<Notify>,
    permits: Mutex<Vec<OwnedSemaphorePermit>>,
    watches: OnceLock<OwnedSemaphorePermit>,
    /// The credential of the latest admitted request.
    credential: watch::Sender<Option<Credential>>,
}

impl Pools {
    /// Registers an unauthenticated connection, evicting the oldest one if the pool is full.
    fn enter(self: &Arc<Self>) -> Admission {
        let evicted = Arc::new(Notify::new());
        let mut unauthenticated = self.unauthenticated.lock().unwrap_or_else(PoisonError::into_inner);
        if unauthenticated.len() >= self.unauthenticated_max
            && let Some(oldest) = unauthenticated.pop_front()
        {
            oldest.notify_one();
        }
        unauthenticated.push_back(evicted.clone());
        Admission(Arc::new(Slot {
            pools: self.clone(),
            evicted,
            permits: Mutex::default(),
            watches: OnceLock::new(),
            credential: watch::Sender::new(None),
        }))
    }

    fn leave(&self, signal: &Arc<Notify>) {
        let mut unauthenticated = self.unauthenticated.lock().unwrap_or_else(PoisonError::into_inner);
        // Most clients authenticate immediately, so search from the back.
        if let Some(at) = unauthenticated.iter().rposition(|other| Arc::ptr_eq(other, signal)) {
            unauthenticated.remove(at);
        }
    }
}

impl Admission {
    /// Ties the connection to a credential. It replaces the previous one, because a proxy can send the requests of
    /// several clients over one connection.
    pub(super) fn bind(&self, credential: Option<&Credential>) {
        let Some(credential) = credential else { return };
        let is_bound = self.0.credential.borrow().as_ref().is_some_and(|bound| bound.is_same(credential));
        if !is_bound {
            self.0.credential.send_replace(Some(credential.clone()));
        }
    }

    /// Resolves when the connection's credential becomes invalid.
    async fn invalidated(&self) -> Invalidated {
        let mut bound = self.0.credential.subscribe();
        loop {
            let credential = bound.borrow_and_update().clone();
            tokio::select! {
                biased;
                _ = bound.changed() => {}
                reason = ended(credential) => return reason,
            }
        }
    }

    /// Admits the connection, which protects it from eviction. Returns `false` if the connection limit is
    /// reached.
    pub(super) fn admit(&self, has_key: bool) -> bool {
        let Slot { pools, evicted, permits, .. } = &*self.0;
        let mut permits = permits.lock().unwrap_or_else(PoisonError::into_inner);
        if permits.is_empty() {
            let needed = [Some(&pools.known), (!has_key).then_some(&pools.tokens)].into_iter().flatten();
            let taken: Result<Vec<_>, _> = needed.map(|pool| pool.clone().try_acquire_owned()).collect();
            *permits = taken.unwrap_or_default();
            if !permits.is_empty() {
                pools.leave(evicted);
            }
        }
        !permits.is_empty()
    }

    /// Admits the connection as a watcher. Returns `false` if the connection or watcher limit is reached.
    pub(super) fn admit_watcher(&self, has_key: bool) -> bool {
        let Slot { pools, watches, .. } = &*self.0;
        let has_room = || {
            let permit = pools.watching.clone().try_acquire_owned();
            permit.is_ok_and(|permit| watches.set(permit).is_ok())
        };
        self.admit(has_key) && (watches.get().is_some() || has_room())
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        self.pools.leave(&self.evicted);
    }
}

/// Serves connections until `stop` resolves, then drains the requests in progress. TLS is available only if
/// `lock` is given.
pub(crate) async fn serve(
    listener: TcpListener,
    router: Router,
    lock: Option<KeySource>,
    stop: impl Future<Output = ()>,
) {
    serve_up_to(connection_limit(CONNECTIONS_MAX), listener, router, lock, stop).await;
}

/// Caps a listener's limit on admitted connections at a quarter of the open file limit.
pub(super) fn connection_limit(wanted: usize) -> usize {
    wanted.min(files_max() / 4)
}

fn files_max() -> usize {
    usize::try_from(rlimit::limit().unwrap_or(u64::MAX)).unwrap_or(usize::MAX)
}

/// Like [`serve`], but admits up to `places` connections.
pub(super) async fn serve_up_to(
    places: usize,
    listener: TcpListener,
    router: Router,
    lock: Option<KeySource>,
    stop: impl Future<Output = ()>,
) {
    let [known, tokens, watching] =
        [places, places * 3 / 4, places * 3 / 8].map(|places| Arc::new(Semaphore::new(places)));
    let unauthenticated_max = STRANGERS_MAX.min(files_max() / 8).max(1);
    let pools =
        Arc::new(Pools { known, tokens, watching, unauthenticated: Mutex::default(), unauthenticated_max });
    let (draining, drain) = watch::channel(false);
    let mut connections = JoinSet::new();
    tokio::pin!(stop);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = &mut stop => break,
        };
        match accepted {
            Ok((stream, remote)) => {
                let (admission, router, mut drain) = (pools.enter(), router.clone(), drain.clone());
                let lock = lock.clone();
                let evicted = admission.0.evicted.clone();
                connections.spawn(async move {
                    tokio::select! {
                        () = connection(stream, Remote(remote), router, lock, admission, &mut drain) => {}
                        () = evicted.notified() => debug!(%remote, "evicted an unauthenticated connection"),
                    }
                });
            }
            Err(error) => {
                warn_once!(target: "rumormill_node::http::server", "accept", &error, %error, "failed to accept a connection; retrying");
                sleep(ACCEPT_PAUSE).await;
            }
        }
        while connections.try_join_next().is_some() {}
    }
    drop(listener);
    draining.send_replace(true);
    let drained = timeout(DRAIN_TIMEOUT, async { while connections.join_next().await.is_some() {} });
    if drained.await.is_err() {
        debug!("dropped requests that did not finish before shutdown");
    }
}

async fn connection(
    stream: TcpStream,
    remote: Remote,
    router: Router,
    lock: Option<KeySource>,
    admission: Admission,
    drain: &mut watch::Receiver<bool>,
) {
    let opening = async {
        stream.set_nodelay(true)?;
        authentication::open(stream, lock.as_ref()).await
    };
    let opened = tokio::select! {
        opened = opening => opened,
        _ = drain.wait_for(|drain| *drain) => return,
    };
    let (stream, extensions) = match opened {
        Ok(opened) => opened,
        Err(error) => return debug!(remote = %remote.0, %error, "connection setup failed"),
    };
    let mut stream = TimeoutStream::new(stream);
    stream.set_write_timeout(Some(WRITE_TIMEOUT));
    let begun = Notify::new();
    // A request holds a receiver until its handler has returned.
    let handlers = watch::Sender::new(());
    let service = service_fn(|mut request: hyper::Request<Incoming>| {
        begun.notify_one();
        request.extensions_mut().insert(remote);
        request.extensions_mut().insert(admission.clone());
        request.extensions_mut().extend(extensions.clone());
        let running = handlers.subscribe();
        let response = router.clone().call(request);
        async move {
            let _running = running;
            response.await
        }
    });
    let serving = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .serve_connection(TokioIo::new(Box::pin(stream)), service)
        .with_upgrades();
    tokio::pin!(serving);
    let drained = async {
        // An error means that the server is gone, which also ends the connection.
        let _ = drain.wait_for(|drain| *drain).await;
    };
    let silent = async {
        if timeout(HEADER_TIMEOUT, begun.notified()).await.is_ok() {
            std::future::pending::<()>().await;
        }
    };
    let outcome = tokio::select! {
        outcome = &mut serving => outcome,
        () = silent => return debug!(remote = %remote.0, "closed a connection that sent no request"),
        reason = admission.invalidated() => {
            debug!(remote = %remote.0, %reason, "closing a connection");
            serving.as_mut().graceful_shutdown();
            // A write that has started is completed, and its client receives the outcome.
            let deadline = async {
                handlers.closed().await;
                sleep(LAST_RESPONSE_TIMEOUT).await;
            };
            tokio::select! {
                outcome = serving => outcome,
                () = deadline => return,
            }
        }
        () = drained => {
            serving.as_mut().graceful_shutdown();
            serving.await
        }
    };
    if let Err(error) = outcome {
        debug!(remote = %remote.0, %error, "a connection failed");
    }
}
