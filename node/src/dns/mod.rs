//! An authoritative DNS server for `rumormill.` or other [domains](Domain), over UDP and TCP.
//!
//! `zone` builds records from the members and services, `message` answers queries from them, and this file
//! manages the connections. The server never forwards or recurses.

mod domain;
mod message;
mod udp;
mod zone;

use crate::handle::NodeHandle;
use message::Transport;
use rumormill_api::DnsView;
use rumormill_api::stopped::Stopped;
use rumormill_replica::os::sockets::ExclusiveListener;
use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream, lookup_host};
use tokio::sync::{Mutex, watch};
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::warn;
use zone::Zone;

pub use domain::{Domain, InvalidDomain};

/// The default datacenter label, which is Consul's.
const DEFAULT_DATACENTER: &str = "dc1";

/// Maximum number of TCP connections. Beyond it, the oldest is closed.
const CONNECTIONS_MAX: usize = 128;

/// Time limit for one TCP exchange, including idle time. RFC 7766, section 6.2.3, recommends a value in the
/// order of seconds.
const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(10);

/// Delay after a socket error, such as too many open files.
const ERROR_PAUSE: Duration = Duration::from_millis(10);

/// How long after startup queries wait for the node instead of failing. This covers the start of a node that has
/// little to fetch. The deadline is shared, because UDP queries are answered one at a time.
const STARTUP_WAIT: Duration = Duration::from_secs(2);

/// A DNS server that is bound to its port but not yet started.
#[derive(Debug)]
pub struct DnsServer {
    udp: udp::Socket,
    tcp: ExclusiveListener,
    local_addr: SocketAddr,
    domains: Vec<Domain>,
    datacenter: String,
}

impl DnsServer {
    /// Binds UDP and TCP sockets to `listen`. DNS has no authentication, so any client that can reach the
    /// address can query it.
    ///
    /// # Errors
    /// Fails if the port is in use or the address is not local.
    pub async fn bind(listen: &str) -> io::Result<Self> {
        let tcp = ExclusiveListener::bind(lookup_host(listen).await?)?;
        let local = tcp.local_addr()?;
        Ok(Self {
            udp: udp::Socket::bind(local).await?,
            tcp,
            local_addr: local,
            domains: vec![Domain::default()],
            datacenter: DEFAULT_DATACENTER.to_owned(),
        })
    }

    /// Sets the domains under which the server answers. The default is `rumormill`.
    #[must_use]
    pub fn domains(mut self, domains: impl IntoIterator<Item = Domain>) -> Self {
        self.domains = domains.into_iter().collect();
        self
    }

    /// Sets the label that a name may have before its domain, as in `shop.service.dc1.consul`. The default is `dc1`.
    #[must_use]
    pub fn datacenter(mut self, name: impl Into<String>) -> Self {
        self.datacenter = name.into();
        self
    }

    /// Returns the address that the server is bound to.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Serves the members and services of `node` in the background until the node stops. `ttl_s` is the TTL
    /// of the records in seconds.
    ///
    /// # Errors
    /// Fails if the node has stopped.
    pub async fn start(self, node: &NodeHandle, ttl_s: u32) -> Result<(), Stopped> {
        let shutdown_guard = node.shutdown_guard();
        let changes = node.call_driver(|driver| driver.logic.events.watch_cluster()).await?;
        let responder = Arc::new(DnsResponder {
            node: node.clone(),
            ttl_s,
            domains: self.domains,
            datacenter: self.datacenter,
            readiness_deadline: Instant::now() + STARTUP_WAIT,
            cache: Mutex::new(ZoneCache { membership_changes: changes, zones: None }),
        });
        let host = node.address().host().to_owned();
        if host.trim_matches(['[', ']']).parse::<IpAddr>().is_err() {
            warn!(
                host,
                "this node advertises a host name, so DNS returns only an alias (CNAME) for it and its services, which \
                 most programs cannot follow; set `advertise`, or each service's address, to an IP address"
            );
        }
        node.0.dns_addr.get_or_init(|| self.local_addr);
        tokio::spawn(async move {
            tokio::select! {
                () = serve_udp(&self.udp, &responder) => {}
                () = serve_tcp(&self.tcp, &responder) => {}
                () = responder.node.shutdown_requested() => {}
            }
            drop(self.udp);
            drop(self.tcp);
            drop(shutdown_guard);
        });
        Ok(())
    }
}

/// Returns the status of the node's DNS server, or `None` if it is not enabled.
pub(crate) async fn status(node: &NodeHandle) -> Result<Option<DnsView>, Stopped> {
    let Some(listen) = node.0.dns_addr.get() else { return Ok(None) };
    let zone = Zone::new(Domain::default(), DEFAULT_DATACENTER, &*node.catalog().await?);
    Ok(Some(DnsView {
        listen: listen.to_string(),
        left_out: zone.unrepresentable_names.into_iter().collect(),
    }))
}

struct DnsResponder {
    node: NodeHandle,
    ttl_s: u32,
    domains: Vec<Domain>,
    datacenter: String,
    /// Until when a query waits for the node to become ready.
    readiness_deadline: Instant,
    cache: Mutex<ZoneCache>,
}

/// The cached zones. They are rebuilt on the first query after a change, so responses are never staler than the
/// member list and an idle server does no work.
struct ZoneCache {
    membership_changes: watch::Receiver<(u64, usize)>,
    zones: Option<Vec<Zone>>,
}

impl DnsResponder {
    async fn respond(&self, query: &[u8], transport: Transport) -> Option<Vec<u8>> {
        let is_ready = timeout_at(self.readiness_deadline, self.node.wait_for_data()).await == Ok(Ok(()));
        let ZoneCache { membership_changes, zones } = &mut *self.cache.lock().await;
        if membership_changes.borrow_and_update().has_changed() {
            *zones = None;
        }
        let zones = match zones {
            Some(zones) => zones,
            None => {
                let catalog = self.node.catalog().await.ok()?;
                let build = |domain: &Domain| Zone::new(domain.clone(), &self.datacenter, &catalog);
                zones.insert(self.domains.iter().map(build).collect())
            }
        };
        message::respond(
            query,
            transport,
            &message::RecordSource { zones, ttl_s: self.ttl_s, is_node_ready: is_ready },
        )
    }
}

async fn serve_udp(socket: &udp::Socket, responder: &DnsResponder) {
    let mut buffer = vec![0; u16::MAX.into()];
    loop {
        let Ok((queries, route)) = socket.receive(&mut buffer).await else {
            sleep(ERROR_PAUSE).await;
            continue;
        };
        let is_local = route.client.ip().to_canonical().is_loopback();
        let transport = if is_local { Transport::LoopbackUdp } else { Transport::Udp };
        for query in queries {
            if let Some(response) = responder.respond(query, transport).await {
                // A client retries if it gets no response.
                let _ = socket.send(&response, route).await;
            }
        }
    }
}

async fn serve_tcp(listener: &TcpListener, responder: &Arc<DnsResponder>) {
    let mut tasks = JoinSet::new();
    let mut open = VecDeque::<AbortHandle>::new();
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
            while let Ok(Some(())) = timeout(EXCHANGE_TIMEOUT, serve_tcp_query(&mut stream, &responder)).await
            {
            }
        }));
    }
}

/// Handles one length-prefixed query (RFC 1035, section 4.2.2). Returns `None` to close the connection.
async fn serve_tcp_query(stream: &mut TcpStream, responder: &DnsResponder) -> Option<()> {
    let mut query = vec![0; stream.read_u16().await.ok()?.into()];
    stream.read_exact(&mut query).await.ok()?;
    let response = responder.respond(&query, Transport::Tcp).await?;
    let length = u16::try_from(response.len()).ok()?.to_be_bytes();
    stream.write_all(&[&length[..], &response].concat()).await.ok()
}
