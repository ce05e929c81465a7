//! Receives the dashboard's actions, and performs them on nodes in this process.

use super::cluster::DemoCluster;
use rumormill_agent::observe::demo::{DemoError, Director, Machines};
use rumormill_agent::request::Session;
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{DemoStatus, larger_side};
use rumormill_node::http::{DemoControls, DemoRequest};
use rumormill_node::{NodeHandle, NodeId};
use tokio::sync::mpsc;
use tokio::time::timeout;

/// Serves the actions of a demo without a shop.
pub(super) async fn serve(cluster: &mut DemoCluster, mut requests: mpsc::Receiver<DemoRequest>) {
    let mut director = Director::default();
    while let Some(request) = next_request(&mut requests, &mut director, cluster).await {
        let DemoRequest { action, arguments, node, response } = request;
        let own = cluster.index_of(&node);
        let mut outcome = director.perform(cluster, action, arguments, own).await.map_err(Into::into);
        if action == Action::Reset && outcome.is_ok() {
            outcome = restore_tuning(cluster).await.map_err(Into::into);
        }
        // The client may have disconnected.
        let _ = response.send(outcome);
    }
}

/// Waits for the next action, and advances the running experiment in the meantime.
pub(super) async fn next_request(
    requests: &mut mpsc::Receiver<DemoRequest>,
    director: &mut Director,
    machines: &mut impl Machines,
) -> Option<DemoRequest> {
    loop {
        match timeout(director.interval(), requests.recv()).await {
            Ok(request) => return request,
            Err(_) => director.advance(machines).await,
        }
    }
}

pub(super) async fn is_running(node: &NodeHandle) -> bool {
    node.tuning().await.is_ok()
}

/// Undoes the changes of settings that users have made.
async fn restore_tuning(cluster: &DemoCluster) -> anyhow::Result<()> {
    for node in &cluster.nodes {
        node.tune(cluster.tuning).await?;
    }
    Ok(())
}

impl Machines for DemoCluster {
    fn names(&self) -> Vec<NodeId> {
        self.specs.iter().map(|spec| spec.id()).collect()
    }

    fn session(&self, index: usize) -> Option<impl Session + use<>> {
        self.nodes.get(index).map(DemoControls::session)
    }

    async fn crash(&mut self, index: usize) {
        self.nodes[index].shutdown_now().await;
    }

    async fn restart(&mut self, index: usize, seed: usize) -> Result<(), DemoError> {
        let node = self.start_node(index, seed).await;
        self.nodes[index] = node.map_err(|error| DemoError::Restart(error.into()))?;
        if let Some(room) = &self.room {
            room.replace_node(index, &self.nodes[index]);
        }
        Ok(())
    }

    fn set_split(&mut self, is_split: bool) {
        self.is_split = is_split;
        if is_split {
            let names = self.names();
            let (larger, smaller) = names.split_at(larger_side(names.len()));
            self.network.cut(larger, smaller);
        } else {
            self.network.heal();
        }
    }

    fn is_split(&self) -> bool {
        self.is_split
    }

    fn publish(&mut self, status: DemoStatus) {
        if let Some(controls) = &self.controls {
            controls.status.send_replace(status);
        }
    }
}
