//! The swarm, and fixed sequences of faults.

mod swarm;
mod rollbacks;
mod determinism;
mod diagnosis;
mod clocks;
mod holds;
mod connections;
mod leaves;
mod admission;

use super::cluster::Cluster;
use super::site::Files;
use super::support::{BUNDLE, SITE};
use rumormill_agent::request::Deploy;
use rumormill_api::deployments::DeployRequest;

/// Deploys through the first node, without canaries and with the other options of `body`.
fn start_deployment(cluster: &mut Cluster, revision: &str, files: &Files, mut body: DeployRequest) {
    body.service = SITE.into();
    body.create = true;
    body.no_canaries = true;
    body.soak_ms.get_or_insert(1_000);
    body.archive = serde_json::to_string(files).expect("the files encode");
    let request = Deploy { key: BUNDLE.into(), body, digest: revision.into(), chunked: None, token: None };
    let start = cluster.request(0, request).expect("the hub runs").expect("the bundle is valid");
    cluster.deploy_observer.observe_start(start);
}
