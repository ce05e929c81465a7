//! Starts a cluster of real nodes on loopback with `rumormill demo`.

use crate::{child::Guard, server::shell, settings, timing, wait::until};
use serde_json::Value;
use std::{
    net::{Ipv4Addr, TcpListener},
    sync::atomic::{AtomicU16, Ordering},
    time::Duration,
};

/// Maximum startup time of a node. It allows for a machine that is also compiling.
pub(crate) const START_LIMIT: Duration = Duration::from_secs(30);

/// The range of ports that nodes listen on, as its first port and its length.
const PORT_LEAST: u16 = 12_000;
const PORTS: u16 = 8_000;

/// The distance between the first ports of clusters. It exceeds the size of any test cluster.
const PORTS_APART: u16 = 32;

/// A running `rumormill demo`. Dropping it kills the process.
#[derive(Debug)]
pub struct Cluster {
    guard: Guard,
    first_port: u16,
    nodes: u16,
    http: reqwest::Client,
    /// The admin token for the requests of the test, if the cluster has a key.
    token: Option<String>,
}

impl Cluster {
    /// Starts `rumormill demo --nodes N` with `arguments` and waits until every node responds. The cluster
    /// has no key, so tests and other origins need no token.
    ///
    /// # Panics
    /// Panics if the process cannot be started, exits, or does not respond in time.
    pub async fn demo(nodes: u16, arguments: &[&str]) -> Self {
        Self::start(nodes, &[arguments, &["--insecure"]].concat()).await
    }

    /// Like [`Cluster::demo`], but with a cluster key, which is the default for users.
    ///
    /// # Panics
    /// See [`Cluster::demo`].
    pub async fn with_key(nodes: u16, arguments: &[&str]) -> Self {
        let cluster = Self::start(nodes, arguments).await;
        Self { token: Some(shell("rumormill token --role admin")), ..cluster }
    }

    async fn start(nodes: u16, arguments: &[&str]) -> Self {
        timing::count();
        let first_port = consecutive_ports(nodes);
        let listen = format!("127.0.0.1:{first_port}");
        let mut command = settings::node_binary();
        command.args(["demo", "--no-open", "--nodes", &nodes.to_string(), "--listen", &listen]);
        command.env("RUMORMILL_PAGE", settings::dist());
        let guard = Guard::start("rumormill demo", command.args(arguments));
        let mut cluster = Self { guard, first_port, nodes, http: reqwest::Client::new(), token: None };
        for node in 0..nodes {
            let healthz = format!("{}healthz", cluster.url(node));
            let http = cluster.http.clone();
            until(&format!("node {node} to respond"), START_LIMIT, async || {
                cluster.guard.assert_running();
                let answer = http.get(&healthz).send().await.ok()?;
                answer.status().is_success().then_some(())
            })
            .await;
        }
        cluster
    }

    /// Makes later requests with an admin token that has this name.
    pub fn use_token_named(&mut self, name: &str) {
        self.token = Some(shell(&format!("rumormill token --role admin --name {name}")));
    }

    /// Returns the number of nodes that were started.
    pub fn nodes(&self) -> u16 {
        self.nodes
    }

    /// Returns the URL of a node's dashboard. Nodes are numbered from 0.
    pub fn url(&self, node: u16) -> String {
        format!("http://127.0.0.1:{}/", self.first_port + node)
    }

    /// Returns the output of the process so far.
    pub fn output(&self) -> Vec<String> {
        self.guard.lines()
    }

    /// Returns the ID of the `demo` process.
    pub fn process_id(&self) -> u32 {
        self.guard.id()
    }

    /// Sends `GET /api/v1/{path}` to a node. Returns `None` unless the request succeeds.
    pub async fn get(&self, node: u16, path: &str) -> Option<Value> {
        let answer = self.request(node, reqwest::Method::GET, path).send().await.ok()?;
        answer.error_for_status().ok()?.json().await.ok()
    }

    /// Sends a request with a JSON body to `/api/v1/{path}` on a node, and returns the status and body of the
    /// response.
    ///
    /// # Panics
    /// Panics if the node does not respond.
    pub async fn send(&self, node: u16, method: reqwest::Method, path: &str, body: &Value) -> (u16, String) {
        let request = self.request(node, method, path).json(body);
        let answer = request.send().await.expect("the request failed");
        let status = answer.status().as_u16();
        (status, answer.text().await.unwrap_or_default())
    }

    fn request(&self, node: u16, method: reqwest::Method, path: &str) -> reqwest::RequestBuilder {
        let request = self.http.request(method, format!("{}api/v1/{path}", self.url(node)));
        match &self.token {
            Some(token) => request.bearer_auth(token),
            None => request,
        }
    }
}

/// Returns the first of `count` consecutive free ports. They are below the ephemeral range (from 32768 on
/// Linux and 49152 elsewhere), where an outgoing connection could take a port at any time.
pub(crate) fn consecutive_ports(count: u16) -> u16 {
    let bind = |port| TcpListener::bind((Ipv4Addr::LOCALHOST, port));
    // Concurrent tests start their search at different ports.
    static BEGUN: AtomicU16 = AtomicU16::new(0);
    let start = BEGUN.fetch_add(PORTS_APART, Ordering::Relaxed);
    let mut firsts = (0..PORTS).step_by(count.into()).map(|at| PORT_LEAST + start.wrapping_add(at) % PORTS);
    let first =
        firsts.find(|first| (*first..*first + count).map(bind).collect::<Result<Vec<_>, _>>().is_ok());
    first.unwrap_or_else(|| panic!("failed to find {count} consecutive free ports"))
}
