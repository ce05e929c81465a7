//! Performs the actions of the Gossip tab on nodes in this process.

use super::cluster::DemoCluster;
use rumormill_api::demo::Action;
use rumormill_api::demo::gossip::{Effect, Planner};
use rumormill_node::NodeHandle;
use rumormill_node::http::DemoRequest;
use tokio::sync::mpsc;

/// Serves the actions of a demo without a shop.
pub(super) async fn serve(cluster: &mut DemoCluster, mut requests: mpsc::Receiver<DemoRequest>) {
    let mut planner = Planner::default();
    while let Some(DemoRequest { action, node, response }) = requests.recv().await {
        let outcome = match action {
            Action::Reset => reset(cluster, &node).await,
            _ => perform(action, &node, &cluster.nodes, &mut planner).await,
        };
        // The client may have disconnected.
        let _ = response.send(outcome.map_err(Into::into));
    }
}

/// Performs the action of a topic, which `own` has received.
pub(super) async fn perform(
    action: Action,
    own: &NodeHandle,
    nodes: &[NodeHandle],
    planner: &mut Planner,
) -> anyhow::Result<()> {
    let mut others = Vec::new();
    for node in nodes {
        if node.id() != own.id() && is_running(node).await {
            others.push(node);
        }
    }
    for effect in planner.plan(action, own, others)? {
        match effect {
            Effect::Increment { node, key } => {
                node.increment(key, 1).await?;
            }
            Effect::Set { node, key, value } => {
                node.set(key, value).await?;
            }
            Effect::Crash { node } => node.shutdown().await,
        }
    }
    Ok(())
}

pub(super) async fn is_running(node: &NodeHandle) -> bool {
    node.tuning().await.is_ok()
}

/// Restores the settings of the running nodes, and restarts the others.
async fn reset(cluster: &mut DemoCluster, own: &NodeHandle) -> anyhow::Result<()> {
    let seed =
        cluster.nodes.iter().position(|node| node.id() == own.id()).expect("the node belongs to the demo");
    for index in 0..cluster.nodes.len() {
        if is_running(&cluster.nodes[index]).await {
            cluster.nodes[index].tune(cluster.tuning).await?;
        } else {
            cluster.nodes[index] = cluster.start_node(index, seed).await?;
        }
    }
    Ok(())
}
