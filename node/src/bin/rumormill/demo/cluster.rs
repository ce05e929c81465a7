//! The nodes of a demo or benchmark, and API clients for them. The nodes run in this process or as child
//! processes.

use crate::args::parse::trim_and_unquote;
use crate::config::DashboardSettings;
use crate::server::start_error;
use rumormill_api::demo::{DemoKind, DemoView};
use rumormill_core::{NodeId, Tuning};
use rumormill_node::builder::DEFAULT_CLUSTER;
use rumormill_node::client::{Client, ClientError};
use rumormill_node::http::{DemoControls, DemoRequest, Room};
use rumormill_node::trust::Keys;
use rumormill_node::{Faults, Node, NodeBuilder, NodeHandle};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::{mpsc, watch};

/// The name and listen address of a demo node.
#[derive(Debug, Clone)]
pub(crate) struct NodeSpec {
    pub(crate) name: String,
    pub(crate) listen: SocketAddr,
}

impl NodeSpec {
    pub(super) fn id(&self) -> NodeId {
        NodeId::new(&self.name).expect("a demo generates valid names")
    }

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
    /// The network of the nodes that have controls.
    pub(super) network: Faults,
    pub(super) is_split: bool,
    pub(super) room: Option<Room>,
}

impl DemoCluster {
    /// Returns a cluster whose nodes have not started.
    pub(super) fn new(
        specs: Vec<NodeSpec>,
        tuning: Tuning,
        pages: DashboardSettings,
        keys: Option<Keys>,
    ) -> Self {
        let network = Faults::new();
        Self {
            specs,
            tuning,
            pages,
            keys,
            nodes: Vec::new(),
            controls: None,
            network,
            is_split: false,
            room: None,
        }
    }

    /// Lets the dashboard control the nodes that start later. Returns the receiver of its actions.
    pub(super) fn add_controls(&mut self, kind: DemoKind) -> mpsc::Receiver<DemoRequest> {
        let (sender, requests) = mpsc::channel(1);
        self.controls = Some(DemoControls {
            kind,
            view: DemoView::new(kind, None, None),
            urls: self.specs.iter().map(|spec| (spec.id(), spec.url())).collect(),
            status: watch::Sender::default(),
            requests: sender,
            stage: watch::Sender::default(),
            audience: watch::Sender::default(),
            invitation: Arc::default(),
        });
        requests
    }

    pub(super) fn index_of(&self, node: &NodeHandle) -> usize {
        let index = self.specs.iter().position(|spec| spec.name == node.id().as_str());
        index.expect("the node belongs to the demo")
    }

    pub(crate) fn clients(&self) -> Result<Vec<Client>, ClientError> {
        self.specs.iter().map(|spec| client(spec, self.keys.as_ref())).collect()
    }

    /// Starts the node at index `at` and joins it through the node at index `through`, unless the two are
    /// equal.
    pub(crate) async fn start_node(&self, at: usize, through: usize) -> anyhow::Result<NodeHandle> {
        let mut builder = self.builder(at).found_cluster(at == through);
        if at != through {
            builder = builder.join(self.specs[through].url());
        }
        if let Some(controls) = &self.controls {
            builder = builder.demo_controls(controls.clone()).faults(self.network.clone());
        }
        let node = builder.start().await.map_err(start_error::explain)?;
        tokio::spawn(stop_after_leave(node.clone()));
        Ok(node)
    }

    /// Returns the settings of the node at index `at`, without a seed.
    pub(super) fn builder(&self, at: usize) -> NodeBuilder {
        let NodeSpec { name, listen } = &self.specs[at];
        let builder = Node::builder().name(name.clone()).cluster(cluster_name()).listen(listen.to_string());
        let builder = self.pages.apply_to(builder.tuning(self.tuning));
        match &self.keys {
            Some(keys) => builder.keys(keys.clone()),
            None => builder.insecure(),
        }
    }
}

/// Returns the cluster name that the child processes use too, as do the commands that the demo suggests.
fn cluster_name() -> String {
    let value = std::env::var("RUMORMILL_CLUSTER").unwrap_or_default();
    let name = trim_and_unquote(&value);
    if name.is_empty() { DEFAULT_CLUSTER } else { name }.to_owned()
}

/// Stops a node once it is no longer a member, as its process would exit.
pub(super) async fn stop_after_leave(node: NodeHandle) {
    node.exited().await;
    node.shutdown_now().await;
}

/// Creates an API client for a demo node.
pub(crate) fn client(spec: &NodeSpec, keys: Option<&Keys>) -> Result<Client, ClientError> {
    let client = Client::new(&spec.url())?;
    Ok(match keys {
        Some(keys) => client.with_keys(keys, &cluster_name()),
        None => client,
    })
}
