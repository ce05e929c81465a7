//! A server for the subset of Consul's HTTP API that needs no consensus: keys, the catalog, health, service
//! registration and blocking queries.
//!
//! Programs such as Traefik and Prometheus can use it to find services and read configuration. Sessions, locks and
//! transactions are rejected with an explanation. The server has its own port, and applies the node's rules for tokens,
//! host names and origins.
//!
//! ```
//! use rumormill_node::Node;
//! use rumormill_node::consul::ConsulServer;
//! use rumormill_node::trust::{Key, Keys, Role};
//! use std::time::Duration;
//!
//! # async fn run() -> Result<(), Box<dyn std::error::Error>> {
//! let consul = ConsulServer::bind("127.0.0.1:0").await?.datacenter("lab");
//! println!("CONSUL_HTTP_ADDR={}", consul.local_addr());
//! let keys = Keys::from(Key::random());
//! println!("CONSUL_HTTP_TOKEN={}", keys.token("shop", Role::Read, Duration::from_secs(3_600)));
//! let node = Node::builder().cluster("shop").keys(keys).listen("127.0.0.1:0").start_with_consul(consul).await?;
//! node.shutdown().await;
//! # Ok(())
//! # }
//! # tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(run())?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

// Requests
mod handler;
mod route;
mod params;
mod fields;
mod duration;
mod unsupported;
mod error;
// Reads and blocking queries
mod blocking;
mod query;
mod filter;
mod answer;
mod index;
// Endpoints
mod keys;
mod listing;
mod item;
mod catalog;
mod health;
mod agent;
mod registration;
mod service_body;
mod check_body;
mod objects;
mod results;
// Shared state
mod context;
mod metrics;

use crate::handle::NodeHandle;
use crate::http::frontend::{self, HttpFrontend};
use axum::Router;
use blocking::BlockingQueries;
use context::ConsulContext;
use handler::Handler;
use metrics::Metrics;
use rumormill_replica::os::sockets::ExclusiveListener;
use rumormill_replica::start::location;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::watch;
use tracing::info;

/// The default datacenter name, which is also Consul's.
pub const DEFAULT_DATACENTER: &str = "dc1";

/// Maximum number of admitted connections. Prometheus keeps one open for each service.
const CONNECTIONS_MAX: usize = 2_560;

/// A server that is bound to its port. Pass it to
/// [`NodeBuilder::start_with_consul`](crate::NodeBuilder::start_with_consul).
#[derive(Debug)]
pub struct ConsulServer {
    listener: ExclusiveListener,
    local_addr: SocketAddr,
    datacenter: String,
    allows_cas: bool,
    /// Each [`Pause`] holds a receiver.
    startup_pauses: watch::Sender<()>,
}

/// Delays the start of a [`ConsulServer`] until it is dropped.
#[derive(Debug)]
#[must_use = "dropping it ends the pause"]
pub struct Pause {
    _receiver: watch::Receiver<()>,
}

impl ConsulServer {
    /// Binds the server to `listen`, such as `127.0.0.1:8500`.
    ///
    /// # Errors
    /// Fails if the port is in use or the address is not local.
    pub async fn bind(listen: &str) -> io::Result<Self> {
        let listener = location::bind(listen).await?;
        Ok(Self {
            local_addr: listener.local_addr()?,
            listener,
            datacenter: DEFAULT_DATACENTER.to_owned(),
            allows_cas: false,
            startup_pauses: watch::Sender::default(),
        })
    }

    /// Returns the address that the server is bound to.
    pub fn local_addr(&self) -> SocketAddr {
        self.local_addr
    }

    /// Sets the datacenter name that the server reports. Requests for other datacenters are rejected. Defaults to
    /// [`DEFAULT_DATACENTER`].
    #[must_use]
    pub fn datacenter(mut self, name: impl Into<String>) -> Self {
        self.datacenter = name.into();
        self
    }

    /// Sets whether writes may use the `cas` parameter. They are rejected by default, because the condition is
    /// evaluated on this node only, so conflicting writes on two nodes can both succeed.
    #[must_use]
    pub fn cas(mut self, is_allowed: bool) -> Self {
        self.allows_cas = is_allowed;
        self
    }

    /// Makes connections wait until the result is dropped. A program can use this to publish its services after the
    /// node has started, but before any client reads the catalog.
    pub fn pause(&self) -> Pause {
        Pause { _receiver: self.startup_pauses.subscribe() }
    }

    /// Serves requests in the background until the node stops.
    pub(crate) fn spawn(self, node: NodeHandle, cluster: String, frontend: HttpFrontend) {
        let Self { listener, local_addr, datacenter, allows_cas, startup_pauses } = self;
        let metrics = Metrics::register(&frontend.metrics);
        let context = Arc::new(ConsulContext {
            catalog_build_lock: Arc::default(),
            node: node.clone(),
            cluster,
            datacenter,
            allows_cas,
            metrics,
        });
        let connections = frontend::connection_limit(CONNECTIONS_MAX);
        // The remaining connections keep writes and heartbeats working at the limit.
        let blocked_max = connections * 4 / 5;
        let blocking = BlockingQueries::new(context.clone(), blocked_max);
        let handler = Arc::new(Handler { context, frontend, blocking });
        let shared = handler.clone();
        let router = Router::new().fallback(async move |request| shared.handle(request).await);
        tokio::spawn(async move {
            tokio::select! {
                () = startup_pauses.closed() => {}
                () = node.shutdown_requested() => return,
            }
            info!(node = %node.id(), address = %local_addr, blocked_max, "serving the Consul API");
            handler.frontend.serve(&node, listener, router, connections).await;
        });
    }
}
