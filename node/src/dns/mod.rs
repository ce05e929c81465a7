//! An authoritative name server for the zone `rumormill.`, over UDP and TCP. `zone` makes records of members and services,
//! and `message` answers from them; this file has the sockets. It never asks another server.

mod message;
mod zone;

use crate::cluster::snapshot;
use crate::handle::{NodeHandle, Stopped};
use message::Transport;
use rumormill_api::DnsView;
use std::collections::VecDeque;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, UdpSocket};
use tokio::sync::{Mutex, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use zone::Zone;

/// Most TCP connections; a new one closes the oldest. A guess.
const CONNECTIONS_MAX: usize = 128;

/// How long one exchange over TCP may take, waiting included. RFC 7766, section 6.2.3, asks for some seconds.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The pause after a socket's error, such as too many open files. A guess.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// How long after startup queries wait for the node instead of failing. This covers the start of a node that has
/// little to fetch. The deadline is shared, because UDP queries are answered one at a time.
const STARTUP_WAIT: Duration = Duration::from_secs(2);

/// Longest query over UDP. As RFC 6891, section 6.2.5, suggests.
const QUERY_BYTES_MAX: usize = 4_096;

/// A name server that has its port, and does not answer yet.
#[derive(Debug)]
pub struct DnsServer {
    udp: UdpSocket,
    tcp: TcpListener,
    local: SocketAddr,
}

impl DnsServer {
    /// Takes an address and port, for UDP and TCP. Whoever reaches it may ask: DNS knows no key.
    ///
    /// # Errors
    /// When the port is in use, or the address is not this machine's.
    pub async fn bind(listen: &str) -> io::Result<Self> {
        let tcp = TcpListener::bind(listen).await?;
        let local = tcp.local_addr()?;
        Ok(Self { udp: UdpSocket::bind(local).await?, tcp, local })
    }

    /// Where it listens.
    pub fn local_addr(&self) -> SocketAddr {
        self.local
    }

    /// Answers from what the node knows, until that stops. Answers may be cached for `ttl_s` seconds.
    ///
    /// # Errors
    /// When the node has stopped.
    pub async fn start(self, node: &NodeHandle, ttl_s: u32) -> Result<(), Stopped> {
        let changes = node.call(|driver| driver.listener.watch_cluster()).await?;
        let responder = Arc::new(Responder {
            node: node.clone(),
            ttl_s,
            wait_until: Instant::now() + STARTUP_WAIT,
            cache: Mutex::new(Cache { changes, zone: None }),
        });
        node.0.dns.get_or_init(|| self.local);
        tokio::spawn(async move {
            tokio::select! {
                () = serve_udp(&self.udp, &responder) => {}
                () = serve_tcp(&self.tcp, &responder) => {}
                () = responder.node.stopping() => {}
            }
        });
        Ok(())
    }
}

/// How the node's name server does; none if it has none.
pub(crate) async fn status(node: &NodeHandle) -> Result<Option<DnsView>, Stopped> {
    let Some(listen) = node.0.dns.get() else { return Ok(None) };
    let zone = Zone::new(&node.call(|driver| snapshot(driver)).await?);
    Ok(Some(DnsView { listen: listen.to_string(), left_out: zone.left_out.into_iter().collect() }))
}

struct Responder {
    node: NodeHandle,
    ttl_s: u32,
    /// Until when a query waits for the node to become ready.
    wait_until: Instant,
    cache: Mutex<Cache>,
}

/// The zone is built at the first query after a change. So no answer is older than the member list, and a server that
/// nobody asks does no work.
struct Cache {
    changes: watch::Receiver<(u64, usize)>,
    zone: Option<Zone>,
}

impl Responder {
    async fn respond(&self, query: &[u8], transport: Transport) -> Option<Vec<u8>> {
        let is_ready = timeout_at(self.wait_until, self.node.gate_opened()).await == Ok(Ok(()));
        let Cache { changes, zone } = &mut *self.cache.lock().await;
        if changes.borrow_and_update().has_changed() {
            *zone = None;
        }
        let zone = match zone {
            Some(zone) => zone,
            None => zone.insert(Zone::new(&self.node.call(|driver| snapshot(driver)).await.ok()?)),
        };
        message::respond(query, transport, &message::Source { zone, ttl_s: self.ttl_s, is_ready })
    }
}

async fn serve_udp(socket: &UdpSocket, responder: &Responder) {
    let mut query = vec![0; QUERY_BYTES_MAX];
    loop {
        let Ok((length, client)) = socket.recv_from(&mut query).await else {
            sleep(ERROR_PAUSE).await;
            continue;
        };
        if let Some(response) = responder.respond(&query[..length], Transport::Udp).await {
            // A client that gets nothing asks again.
            let _ = socket.send_to(&response, client).await;
        }
    }
}

async fn serve_tcp(listener: &TcpListener, responder: &Arc<Responder>) {
    let (mut tasks, mut open) = (JoinSet::new(), VecDeque::<AbortHandle>::new());
    loop {
        let Ok((mut stream, _)) = listener.accept().await else {
            sleep(ERROR_PAUSE).await;
            continue;
        };
        while tasks.try_join_next().is_some() {}
        open.retain(|task| !task.is_finished());
        if open.len() == CONNECTIONS_MAX {
            open.pop_front().inspect(AbortHandle::abort);
        }
        let responder = responder.clone();
        open.push_back(tasks.spawn(async move {
            while let Ok(Some(())) = timeout(EXCHANGE_TIMEOUT, exchange(&mut stream, &responder)).await {}
        }));
    }
}

/// One query and its response, each after its length (RFC 1035, section 4.2.2). None ends the connection.
async fn exchange(stream: &mut TcpStream, responder: &Responder) -> Option<()> {
    let mut query = vec![0; stream.read_u16().await.ok()?.into()];
    stream.read_exact(&mut query).await.ok()?;
    let response = responder.respond(&query, Transport::Tcp).await?;
    let length = u16::try_from(response.len()).ok()?.to_be_bytes();
    stream.write_all(&[&length[..], &response].concat()).await.ok()
}
