//! The nodes of a demo or benchmark, and API clients for them. The nodes run in this process or as child
//! processes.

use crate::config::DashboardSettings;
use crate::server::start_error;
use rumormill_core::Tuning;
use rumormill_node::builder::DEFAULT_CLUSTER;
use rumormill_node::client::{Client, ClientError};
use rumormill_node::http::DemoControls;
use rumormill_node::trust::Keys;
use rumormill_node::{Node, NodeBuilder, NodeHandle};
use std::net::SocketAddr;

/// The name and listen address of a demo node.
#[derive(Debug, Clone)]
pub(crate) struct NodeSpec {
    pub(crate) name: String,
    pub(crate) listen: SocketAddr,
}

impl NodeSpec {
    pub(crate) fn url(&self) -> String {
        format!("http://{}", self.listen)
    }
}

/// The cluster on which a scenario runs.
#[derive(Debug)]
pub(crate) struct DemoCluster {
    pub(crate) specs: Vec<NodeSpec>,
    pub(crate) tuning: Tuning,
    pub(crate) pages: DashboardSettings,
    /// The cluster keys, or `None` for an insecure cluster.
    pub(crate) keys: Option<Keys>,
    /// The in-process nodes, in the same order as `specs`. Empty if the nodes are child processes.
    pub(crate) nodes: Vec<NodeHandle>,
    /// The controls that [`DemoCluster::start_node`] gives to each node.
    pub(crate) controls: Option<DemoControls>,
}

impl DemoCluster {
    pub(crate) fn clients(&self) -> Result<Vec<Client>, ClientError> {
        self.specs.iter().map(|spec| client(spec, self.keys.as_ref())).collect()
    }

    /// Starts the node at index `at` and joins it through the node at index `through`, unless the two are
    /// equal.
    pub(crate) async fn start_node(&self, at: usize, through: usize) -> anyhow::Result<NodeHandle> {
        let mut builder = self.builder(at);
        if at != through {
            builder = builder.join(self.specs[through].url());
        }
        if let Some(controls) = &self.controls {
            builder = builder.demo_controls(controls.clone());
        }
        let node = builder.start().await.map_err(start_error::explain)?;
        tokio::spawn(stop_after_leave(node.clone()));
        Ok(node)
    }

    /// Returns the settings of the node at index `at`, without a seed.
    pub(super) fn builder(&self, at: usize) -> NodeBuilder {
        let NodeSpec { name, listen } = &self.specs[at];
        let builder = Node::builder().name(name.clone()).listen(listen.to_string());
        let builder = self.pages.apply_to(builder.tuning(self.tuning));
        match &self.keys {
            Some(keys) => builder.keys(keys.clone()),
            None => builder.insecure(),
        }
    }
}

/// Stops a node once it is no longer a member, as its process would exit.
pub(super) async fn stop_after_leave(node: NodeHandle) {
    node.left().await;
    node.shutdown().await;
}

/// Creates an API client for a demo node.
pub(crate) fn client(spec: &NodeSpec, keys: Option<&Keys>) -> Result<Client, ClientError> {
    let client = Client::new(&spec.url())?;
    Ok(match keys {
        Some(keys) => client.with_keys(keys, DEFAULT_CLUSTER),
        None => client,
    })
}
