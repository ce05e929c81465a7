//! The HTTP server's accept loop and timeouts. `admission` counts the connections.
//!
//! Unauthenticated connections have a short timeout, and new connections can evict them. A flood of idle
//! connections therefore cannot lock out real clients. An authenticated connection closes when its credential
//! becomes invalid. Routing is handled elsewhere.

mod backpressure;
pub mod request_body;

use super::auth::admission::{Admission, ConnectionLimits, ConnectionPools};
use super::auth::authentication::{self, KeySource};
use super::remote::{RemoteAddr, Tunnelled};
use crate::log;
use crate::log::warn_once;
use crate::net::progress::ReadProgress;
use crate::os::rlimit;
use crate::os::sockets::limit_send_queue;
use crate::trust::turns::HandshakeTurns;
use crate::trust::{Invalidated, Stream};
use backpressure::{BackpressureBody, FlushTrackingSocket, SendBacklog};
use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use hyper::Response;
use hyper::body::{Body, Incoming};
use hyper::http::request::Parts;
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use request_body::RequestBody;
use std::convert::Infallible;
use std::error::Error;
use std::future::Future;
use std::net::SocketAddr;
use std::ops::Deref;
use std::sync::Arc;
use std::time::Duration;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Notify, mpsc, watch};
use tokio::task::{JoinSet, yield_now};
use tokio::time::{sleep, timeout};
use tokio_io_timeout::TimeoutStream;
use tracing::debug;

/// Maximum number of admitted HTTP connections. It is also capped at a quarter of the open file limit, to
/// leave descriptors for gossip. WebSockets have separate limits. A small reserve beyond the limit admits
/// tokens that have few connections.
pub const CONNECTIONS_MAX: usize = 1_024;

/// Maximum number of unauthenticated connections. Beyond it, the oldest is closed. It is also capped at an
/// eighth of the open file limit.
///
/// At 10,000 new connections per second, each still has 50 ms, which is enough to prove a key.
#[doc(alias = "unauthenticated connections")]
pub const STRANGERS_MAX: usize = 512;

/// How many turns the other tasks get before newer connections can evict an unauthenticated one.
///
/// Accepting a connection takes one turn, but serving a request takes several. When half of the places are taken, the accept loop
/// therefore fills the others in this many batches. Otherwise it would evict clients that are only waiting for the node.
const TURNS_BEFORE_EVICTION: usize = 32;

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

/// The handlers of a listener.
pub trait App: Clone + Send + Sync + 'static {
    type Body: Body<Data = Bytes, Error: Into<Box<dyn Error + Send + Sync>>> + Send + Unpin + 'static;

    /// Responds to a request. `body` is `None` if the request has none.
    fn respond(
        &self,
        head: Parts,
        body: Option<RequestBody>,
    ) -> impl Future<Output = Response<Self::Body>> + Send + 'static;
}

/// A connection from the listener or from the tunnel.
pub struct NewConnection {
    pub stream: Stream,
    pub remote: SocketAddr,
    pub progress: ReadProgress,
    pub tunnelled: Option<Tunnelled>,
}

impl NewConnection {
    fn direct(socket: TcpStream, mut remote: SocketAddr) -> Self {
        // A listener on `[::]` reports an IPv4 client as `::ffff:a.b.c.d`.
        remote.set_ip(remote.ip().to_canonical());
        // This fails only on a broken connection, which the first read reports.
        let _ = socket.set_nodelay(true);
        limit_send_queue(&socket);
        let progress = ReadProgress::default();
        Self { stream: Box::new(progress.observe(socket)), remote, progress, tunnelled: None }
    }
}

/// Passes tunnelled connections to the accept loop. It is attached to each upgrade request.
#[derive(Clone)]
pub struct TunnelQueue(pub mpsc::Sender<NewConnection>);

/// Serves connections until `stop` resolves, then drains the requests in progress. TLS is available only if
/// `key_source` is given.
pub async fn serve(
    listener: impl Deref<Target = TcpListener>,
    app: impl App,
    key_source: Option<KeySource>,
    stop: impl Future<Output = ()>,
) {
    let connections = connection_limit(CONNECTIONS_MAX);
    let limits = ConnectionLimits { connections, token_connections: connections * 3 / 4 };
    serve_with_limits(limits, listener, app, key_source, stop).await;
}

/// Caps a listener's limit on admitted connections at a quarter of the open file limit.
pub fn connection_limit(wanted: usize) -> usize {
    wanted.min(open_files_max() / 4)
}

fn open_files_max() -> usize {
    usize::try_from(rlimit::open_file_limit().unwrap_or(u64::MAX)).unwrap_or(usize::MAX)
}

/// Like [`serve`], but with the given limits.
pub async fn serve_with_limits(
    limits: ConnectionLimits,
    listener: impl Deref<Target = TcpListener>,
    app: impl App,
    key_source: Option<KeySource>,
    stop: impl Future<Output = ()>,
) {
    let unauthenticated_max = STRANGERS_MAX.min(open_files_max() / 8).max(1);
    let pools = ConnectionPools::new(limits, unauthenticated_max);
    let (draining, drain) = watch::channel(false);
    let handshake_turns = Arc::new(HandshakeTurns::new());
    let mut connections = JoinSet::new();
    let (tunnel_queue, mut new_tunnels) = mpsc::channel(unauthenticated_max);
    let half_of_places = unauthenticated_max / 2;
    let batch_size = half_of_places.div_ceil(TURNS_BEFORE_EVICTION);
    let mut accepted_in_batch = 0;
    tokio::pin!(stop);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted.map(|(socket, remote)| NewConnection::direct(socket, remote)),
            Some(connection) = new_tunnels.recv() => Ok(connection),
            () = &mut stop => break,
        };
        match accepted {
            Ok(connection) => {
                let remote = connection.remote;
                let tunnels = TunnelQueue(tunnel_queue.clone());
                let admission = pools.register_connection();
                let app = app.clone();
                let mut drain = drain.clone();
                let key_source = key_source.clone();
                let turns = handshake_turns.clone();
                connections.spawn(async move {
                    tokio::select! {
                        () = serve_connection(connection, tunnels, app, key_source, &turns, &admission, &mut drain) => {}
                        () = poll_only_when_woken(admission.evicted()) => debug!(target: log::TARGET, %remote, "evicted an unauthenticated connection"),
                    }
                });
            }
            Err(error) => {
                warn_once!("accept", &error, %error, "failed to accept a connection; retrying");
                sleep(ACCEPT_PAUSE).await;
            }
        }
        while connections.try_join_next().is_some() {}
        accepted_in_batch += 1;
        if accepted_in_batch >= batch_size && pools.unauthenticated_count() >= half_of_places {
            accepted_in_batch = 0;
            yield_now().await;
        }
    }
    drop(listener);
    draining.send_replace(true);
    let drained = timeout(DRAIN_TIMEOUT, async { while connections.join_next().await.is_some() {} });
    if drained.await.is_err() {
        debug!(target: log::TARGET, "dropped requests that did not finish before shutdown");
    }
}

async fn serve_connection(
    connection: NewConnection,
    tunnels: TunnelQueue,
    app: impl App,
    key_source: Option<KeySource>,
    handshake_turns: &HandshakeTurns,
    admission: &Admission,
    drain: &mut watch::Receiver<bool>,
) {
    let NewConnection { stream, remote, progress, tunnelled } = connection;
    let remote = RemoteAddr(remote);
    let opening = authentication::set_up_connection(stream, key_source.as_ref(), tunnelled, handshake_turns);
    let opened = tokio::select! {
        opened = opening => opened,
        _ = drain.wait_for(|drain| *drain) => return,
    };
    let (stream, extensions) = match opened {
        Ok(opened) => opened,
        Err(error) => {
            return debug!(target: log::TARGET, remote = %remote.0, %error, "connection setup failed");
        }
    };
    let mut stream = TimeoutStream::new(stream);
    stream.set_write_timeout(Some(WRITE_TIMEOUT));
    let backlog = Arc::new(SendBacklog::default());
    let socket = FlushTrackingSocket { socket: Box::pin(stream), backlog: backlog.clone() };
    let begun = Notify::new();
    // A request holds a receiver until its handler has returned.
    let handlers = watch::Sender::new(());
    let service = service_fn(|mut request: hyper::Request<Incoming>| {
        begun.notify_one();
        request.extensions_mut().insert(remote);
        request.extensions_mut().insert(admission.clone());
        request.extensions_mut().extend(extensions.clone());
        if request.headers().contains_key(hyper::header::UPGRADE) {
            request.extensions_mut().insert(progress.clone());
            request.extensions_mut().insert(tunnels.clone());
        }
        let running = handlers.subscribe();
        let (head, request_body) = RequestBody::track(request);
        let response = app.respond(head, request_body.clone());
        let backlog = backlog.clone();
        async move {
            let _running = running;
            let mut response = response.await;
            if let Some(request_body) = request_body {
                request_body.finish(&mut response).await;
            }
            Ok::<_, Infallible>(response.map(|body| BackpressureBody { body, backlog }))
        }
    });
    let serving = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(IDLE_TIMEOUT)
        .serve_connection(TokioIo::new(socket), service)
        .with_upgrades();
    tokio::pin!(serving);
    let interruption = tokio::select! {
        outcome = &mut serving => return log_failure(outcome, remote),
        interruption = poll_only_when_woken(wait_for_interruption(&begun, admission, drain)) => interruption,
    };
    let outcome = match interruption {
        Interruption::NoRequest => {
            return debug!(target: log::TARGET, remote = %remote.0, "closed a connection that sent no request");
        }
        Interruption::Invalidated(reason) => {
            debug!(target: log::TARGET, remote = %remote.0, %reason, "closing a connection");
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
        Interruption::Shutdown => {
            serving.as_mut().graceful_shutdown();
            serving.await
        }
    };
    log_failure(outcome, remote);
}

/// The reason that the server closes a connection.
enum Interruption {
    NoRequest,
    Invalidated(Invalidated),
    Shutdown,
}

async fn wait_for_interruption(
    request_begun: &Notify,
    admission: &Admission,
    drain: &mut watch::Receiver<bool>,
) -> Interruption {
    tokio::select! {
        Err(_) = timeout(HEADER_TIMEOUT, request_begun.notified()) => Interruption::NoRequest,
        reason = admission.invalidated() => Interruption::Invalidated(reason),
        // An error means that the server is gone, which also ends the connection.
        _ = drain.wait_for(|drain| *drain) => Interruption::Shutdown,
    }
}

/// Waits for a rare event. A plain `select!` would poll it several times for each request of the connection.
async fn poll_only_when_woken<F: Future>(event: F) -> F::Output {
    let mut events = FuturesUnordered::from_iter([event]);
    events.next().await.expect("the set has one future")
}

fn log_failure(outcome: hyper::Result<()>, remote: RemoteAddr) {
    if let Err(error) = outcome {
        debug!(target: log::TARGET, remote = %remote.0, %error, "a connection failed");
    }
}
