//! `/leaf`: the only route that accepts the credential of a leaf. It accepts no other credential.

use super::policy::{RoutePolicy, ScopeRule};
use super::problem::{Failure, problem};
use super::routes::Routes;
use crate::handle::NodeHandle;
use crate::leaf_uplink::{LEAF_PATH, REFUSAL, receive_frame, send_frame, socket_config};
use crate::runtime::gate::SyncRequirement;
use crate::runtime::logic::StoreDriver;
use crate::trust::leaf::LEAF_PROOF;
use axum::extract::{Request, State};
use axum::http::{HeaderValue, StatusCode};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use rumormill_agent::fleet::leaf_protocol::{HubMessage, LEAF_MESSAGE_BYTES_MAX, SILENCE_MAX, SUBPROTOCOL};
use rumormill_agent::fleet::{LeafIdentity, LeafRefusal, SessionId};
use rumormill_core::{NodeId, record};
use rumormill_replica::http::auth::authorization::AllowedClients;
use rumormill_replica::http::quota::{Permit, Quota};
use rumormill_replica::http::remote::{RemoteAddr, Tunnelled};
use rumormill_replica::http::upgrade::{Socket, validate_upgrade};
use rumormill_replica::log;
use rumormill_replica::os::rlimit;
use rumormill_replica::trust::tls::ChannelBinding;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio::time::{Instant, sleep_until, timeout};

/// The number of files that a hub leaves to gossip, clients and checks, unless that is most of its limit.
const OTHER_FILES: u64 = 8_192;

/// The number of further connections that a full hub accepts, without a session. Its leaves need them to test the network.
const SPARE_CONNECTIONS: usize = 32;

const HELLO_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum number of queued messages. A leaf that reads its responses has at most four.
const QUEUED_MAX: usize = 8;

/// Maximum number of calls that leaves have in the driver's queue. The requests of clients wait behind them.
const CALLS_MAX: usize = 16;

/// Maximum number of connections of one leaf: its session, a test, and two that it has abandoned.
const CONNECTIONS_PER_LEAF: usize = 4;

#[derive(Clone)]
struct Limits {
    connections: Arc<Quota>,
    spare_connections: Arc<Quota>,
    /// The permits of each leaf that has ever been admitted.
    by_leaf: Arc<Mutex<BTreeMap<NodeId, Arc<Semaphore>>>>,
    calls: Arc<Semaphore>,
}

/// A connection whose leaf has been admitted.
struct LeafConnection {
    node: NodeHandle,
    calls: Arc<Semaphore>,
    is_spare: bool,
    _permits: (Permit, OwnedSemaphorePermit),
}

pub(super) fn routes() -> Routes {
    let files = rlimit::open_file_limit().unwrap_or(u64::MAX);
    let connections =
        usize::try_from((files / 8).max(files.saturating_sub(OTHER_FILES))).unwrap_or(usize::MAX);
    let limits = Limits {
        connections: Quota::new("leaves", connections),
        spare_connections: Quota::new("spare connections for leaves", SPARE_CONNECTIONS.min(connections)),
        by_leaf: Arc::default(),
        calls: Arc::new(Semaphore::new(CALLS_MAX)),
    };
    let policy = RoutePolicy {
        clients: AllowedClients::Leaves,
        scope: ScopeRule::Refused,
        sync: SyncRequirement::Nothing,
    };
    let handler = async move |State(node), request| accept(node, limits, request).await.into_response();
    Routes::new().get(LEAF_PATH, handler, policy)
}

async fn accept(node: NodeHandle, limits: Limits, request: Request) -> Response {
    let Some(fleet_keys) = &node.0.fleet_keys else {
        return refuse(StatusCode::NOT_FOUND, LeafRefusal::NotAHub);
    };
    let binding = request.extensions().get::<ChannelBinding>();
    let Some((identity, proof)) =
        binding.and_then(|binding| fleet_keys.authenticate(request.headers(), binding))
    else {
        let remote = request.extensions().get().map(|RemoteAddr(remote)| remote.ip());
        let forwarded_for =
            request.extensions().get::<Tunnelled>().and_then(|tunnelled| tunnelled.forwarded_for);
        log::leaf_key_rejected(node.id(), remote, forwarded_for);
        return refuse(
            StatusCode::UNAUTHORIZED,
            "the leaf's credential does not match; give all hubs the fleet key and the cluster name from which its file was made",
        );
    };
    let upgrade = match validate_upgrade(request, "the endpoint for leaves", &[SUBPROTOCOL]) {
        Ok(upgrade) => upgrade,
        Err(failure) => return Failure::from(failure).into_response(),
    };
    let candidate = identity.clone();
    let decision = node.call_agent(move |agent, now| agent.admit_leaf(&candidate, now)).await;
    match decision.unwrap_or(Err(LeafRefusal::NotSynced)) {
        Ok(()) => {}
        Err(refusal @ (LeafRefusal::NotSynced | LeafRefusal::Superseded)) => {
            return refuse(StatusCode::SERVICE_UNAVAILABLE, refusal);
        }
        Err(refusal @ LeafRefusal::TooFast) => return refuse(StatusCode::TOO_MANY_REQUESTS, refusal),
        Err(refusal) => return refuse(StatusCode::FORBIDDEN, refusal),
    }
    let Some(own_permit) = limits.acquire_for(&identity.name) else {
        return refuse(StatusCode::TOO_MANY_REQUESTS, LeafRefusal::TooFast);
    };
    let permit = limits.connections.acquire(None);
    let is_spare = permit.is_none();
    let Some(permit) = permit.or_else(|| limits.spare_connections.acquire(None)) else {
        return refuse(StatusCode::SERVICE_UNAVAILABLE, LeafRefusal::Full);
    };
    let connection = LeafConnection { node, calls: limits.calls, is_spare, _permits: (permit, own_permit) };
    let config = socket_config(LEAF_MESSAGE_BYTES_MAX);
    let mut response = upgrade.open(config, async move |socket| {
        connection.serve(identity, socket).await;
    });
    response.headers_mut().insert(LEAF_PROOF, proof);
    response
}

fn refuse(status: StatusCode, reason: impl ToString) -> Response {
    let reason = reason.to_string();
    let header = HeaderValue::from_str(&reason).expect("the reasons are ASCII");
    ([(REFUSAL, header)], problem(status, "leaf-refused", "Leaf not admitted", reason)).into_response()
}

impl Limits {
    fn acquire_for(&self, leaf: &NodeId) -> Option<OwnedSemaphorePermit> {
        let mut by_leaf = self.by_leaf.lock().unwrap_or_else(PoisonError::into_inner);
        let permits =
            by_leaf.entry(leaf.clone()).or_insert_with(|| Arc::new(Semaphore::new(CONNECTIONS_PER_LEAF)));
        permits.clone().try_acquire_owned().ok()
    }
}

impl LeafConnection {
    async fn serve(self, identity: LeafIdentity, mut socket: Socket) -> Option<()> {
        let hello = timeout(HELLO_TIMEOUT, receive_frame(&mut socket)).await.ok()?.ok()?;
        if self.is_spare {
            return send_refusal(&mut socket, LeafRefusal::Full).await;
        }
        let (sender, queue) = mpsc::channel(QUEUED_MAX);
        let opened = self.call(move |driver| {
            let session = driver.logic.agent.open_leaf_session(identity, &hello)?;
            driver.logic.leaf_queues.insert(session, sender);
            Ok::<_, LeafRefusal>(session)
        });
        let session = match opened.await? {
            Ok(session) => session,
            Err(refusal) => return send_refusal(&mut socket, refusal).await,
        };
        self.exchange(session, socket, queue).await;
        let closed = self.call(move |driver| {
            driver.logic.leaf_queues.remove(&session);
            driver.logic.agent.close_leaf_session(session, driver.clock.now());
        });
        closed.await
    }

    /// Runs until either end closes the connection.
    async fn exchange(
        &self,
        session: SessionId,
        mut socket: Socket,
        mut queue: mpsc::Receiver<Bytes>,
    ) -> Option<()> {
        let mut read_at = Instant::now();
        loop {
            let received = async {
                if read_at > Instant::now() {
                    sleep_until(read_at).await;
                }
                receive_frame(&mut socket).await
            };
            tokio::select! {
                // A leaf must read its responses before the hub reads further requests.
                biased;
                frame = queue.recv() => send(&mut socket, frame?).await?,
                frame = received => {
                    let frame = frame.ok()?;
                    let pause = self.call(move |driver| driver.logic.agent.handle_leaf_frame(session, &frame, driver.clock.now()));
                    let pause = pause.await?;
                    read_at = Instant::now() + to_std_duration(pause);
                }
                () = sleep_until(read_at + to_std_duration(SILENCE_MAX)) => return None,
            }
        }
    }

    async fn call<T: Send + 'static>(
        &self,
        call: impl FnOnce(&mut StoreDriver) -> T + Send + 'static,
    ) -> Option<T> {
        let _turn = self.calls.acquire().await;
        self.node.call_driver(call).await.ok()
    }
}

async fn send_refusal(socket: &mut Socket, refusal: LeafRefusal) -> Option<()> {
    let frame = record::encode(&HubMessage::Refused { reason: refusal.to_string() });
    send(socket, frame.into()).await
}

async fn send(socket: &mut Socket, frame: Bytes) -> Option<()> {
    timeout(to_std_duration(SILENCE_MAX), send_frame(socket, frame)).await.ok()?.ok()
}

fn to_std_duration(duration: rumormill_core::Duration) -> Duration {
    Duration::from_micros(duration.as_micros())
}
