//! A demo cluster that serves the dashboard under test, and an asynchronous client for its HTTP API.

use crate::{server::shell, settings, timing, wait::until};
use rumormill_testkit::{Demo, testing::LIMIT};
use serde_json::Value;

/// A running `rumormill demo`. Dropping it kills the process.
#[derive(Debug)]
pub struct Cluster {
    demo: Demo,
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
        timing::start();
        let mut command = settings::node_binary();
        command.env("RUMORMILL_PAGE", settings::dist());
        let mut demo = Demo::spawn(command, nodes, arguments);
        until("all nodes to respond", LIMIT, async || demo.is_listening().then_some(())).await;
        Self { demo, http: reqwest::Client::new(), token: None }
    }

    /// Waits for a line of output that starts with `label`, such as `Dashboard: `, and returns the rest of it.
    pub async fn printed(&self, label: &str) -> String {
        until(label, LIMIT, async || {
            self.output().iter().find_map(|line| line.strip_prefix(label).map(str::to_owned))
        })
        .await
    }

    /// Makes later requests with an admin token that has this name.
    pub fn use_token_named(&mut self, name: &str) {
        self.token = Some(shell(&format!("rumormill token --role admin --name {name}")));
    }

    /// Returns the admin token, if the cluster has a key.
    pub fn token(&self) -> Option<&str> {
        self.token.as_deref()
    }

    /// Returns the number of nodes that were started.
    pub fn nodes(&self) -> u16 {
        self.demo.nodes
    }

    /// Returns the URL of a node's dashboard. Nodes are numbered from 0.
    pub fn url(&self, node: u16) -> String {
        format!("http://{}/", self.demo.address(node))
    }

    /// Returns the output of the process so far.
    pub fn output(&self) -> Vec<String> {
        self.demo.guard.lines()
    }

    /// Returns the ID of the `demo` process.
    pub fn process_id(&self) -> u32 {
        self.demo.guard.running.id()
    }

    /// Sends `GET /api/v1/{path}` to a node. Returns `None` unless the request succeeds.
    pub async fn get(&self, node: u16, path: &str) -> Option<Value> {
        let response = self.request(node, reqwest::Method::GET, path).send().await.ok()?;
        response.error_for_status().ok()?.json().await.ok()
    }

    /// Sends a request with a JSON body to `/api/v1/{path}` on a node, and returns the status and body of the
    /// response.
    ///
    /// # Panics
    /// Panics if the node does not respond.
    pub async fn send(&self, node: u16, method: reqwest::Method, path: &str, body: &Value) -> (u16, String) {
        let request = self.request(node, method, path).json(body);
        let response = request.send().await.expect("the request failed");
        let status = response.status().as_u16();
        (status, response.text().await.unwrap_or_default())
    }

    fn request(&self, node: u16, method: reqwest::Method, path: &str) -> reqwest::RequestBuilder {
        let request = self.http.request(method, format!("{}api/v1/{path}", self.url(node)));
        match &self.token {
            Some(token) => request.bearer_auth(token),
            None => request,
        }
    }
}
