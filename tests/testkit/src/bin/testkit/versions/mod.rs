//! Tests a released binary together with the current one, as local processes. `cargo xtask released` builds
//! both and runs this program once for each release.
//!
//! This file lists the checks. `nodes` starts nodes, `commands` compares the output of
//! commands, and `updates` tests upgrades.

mod acks;
mod commands;
mod deployments;
mod instances;
mod large_bundles;
mod nodes;
mod outbound_only;
mod rollout_upgrade;
mod rollouts;
mod tokens;
mod updates;

use anyhow::Context;
use nodes::{
    Node, is_before_0_2, is_before_0_3, is_before_0_4, is_before_0_5, wait_for_cluster, wait_for_same_keys,
};
use rumormill_testkit::Binary;
use std::path::PathBuf;
use std::time::Instant;

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The released binary
    released: PathBuf,
    /// The current binary
    current: PathBuf,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    let home = std::env::temp_dir().join(format!("rumormill-versions-{}", std::process::id()));
    let released = Binary::new(&options.released, &home)?;
    let current = Binary::new(&options.current, &home)?;
    check_all(&released, &current).with_context(|| format!("the nodes' logs are in {}", home.display()))?;
    std::fs::remove_dir_all(&home).context("failed to remove the nodes' directory")
}

fn check_all(released: &Binary, current: &Binary) -> anyhow::Result<()> {
    released.run("keygen").context("failed to generate the cluster key")?;
    check("a mixed cluster converges", || mixed_cluster_converges(released, current))?;
    let before =
        commands::run_all(released, released, released).context("released client with released nodes")?;
    check("released client with current nodes", || {
        before.compare(&commands::run_all(released, released, current)?)
    })?;
    check("current client with released nodes", || {
        before.compare(&commands::run_all(released, current, released)?)
    })?;
    if is_before_0_3(released)? {
        check("a rollout in a mixed cluster", || {
            rollouts::released_node_relays_a_rollout(released, current)
        })?;
    } else {
        check("rollouts during an upgrade", || rollout_upgrade::check_upgrade(released, current))?;
        check("deployments through released hubs", || {
            deployments::released_hubs_relay_deployments(released, current)
        })?;
    }
    if !is_before_0_4(released)? {
        check("a large bundle in a mixed cluster", || {
            if is_before_0_5(released)? {
                large_bundles::released_hub_relays_chunks(released, current)
            } else {
                large_bundles::versions_share_chunks(released, current)
            }
        })?;
    }
    check("acknowledgements between versions", || acks::versions_acknowledge_each_other(released, current))?;
    check("service instances in a mixed cluster", || {
        if is_before_0_2(released)? {
            instances::released_nodes_relay_instances(released, current)
        } else {
            instances::versions_share_instances(released, current)
        }
    })?;
    check("registered checks in a mixed cluster", || {
        instances::released_nodes_show_combined_health(released, current)
    })?;
    check("an outbound-only node in a mixed cluster", || {
        if is_before_0_3(released)? {
            outbound_only::released_node_receives_updates(released, current)
        } else {
            outbound_only::each_version_is_a_hub_of_the_other(released, current)
        }
    })?;
    check("new tokens on a released node", || tokens::released_node_enforces_claims(released, current))?;
    check("a restore into a mixed cluster", || restore_reaches_a_mixed_cluster(released, current))?;
    check("current node with released data", || updates::open_stored_data(released, current))?;
    [2, 3, 5].into_iter().try_for_each(|count| {
        let what = format!("{count} released nodes without data directories, rolling update");
        check(&what, || updates::rolling_update(count, released, current))
    })
}

/// Runs a check and prints its result.
fn check(what: &str, body: impl FnOnce() -> anyhow::Result<String>) -> anyhow::Result<()> {
    let started = Instant::now();
    let summary = body().with_context(|| what.to_owned())?;
    println!("ok  {what}: {summary}, after {:.1} s", started.elapsed().as_secs_f64());
    Ok(())
}

/// Starts two nodes of each version. Each joins a node of the other version, and writes before and after the
/// cluster has formed.
fn mixed_cluster_converges(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let mut nodes: Vec<Node> = Vec::new();
    for (name, program) in [("a", released), ("b", current), ("c", released), ("d", current)] {
        let join = nodes.last().map(|node| vec!["--join", node.url()]).unwrap_or_default();
        let node = Node::start(program, name, &join)?;
        node.write("early", 50)?;
        nodes.push(node);
    }
    wait_for_cluster(&nodes)?;
    nodes.iter().try_for_each(|node| node.write("late", 50))?;
    let keys = 2 * 50 * nodes.len() + 1;
    wait_for_same_keys(&nodes, keys)?;
    Ok(format!("{keys} keys on each of {} nodes", nodes.len()))
}

/// Restores a current backup with each version, and joins the nodes through the released one.
fn restore_reaches_a_mixed_cluster(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let lost = Node::start(current, "lost", &[])?;
    lost.write("restored", 10)?;
    let backup = current.home().join("lost.jsonl");
    std::fs::write(&backup, lost.backup()?)?;
    let restore = format!("restore {}", backup.display());
    let inspection = Node::start(released, "inspection", &[])?;
    inspection.run(&restore)?;
    wait_for_same_keys(&[lost, inspection], 11)?;

    let first = Node::start(current, "a", &[])?;
    first.run(&restore)?;
    let second = Node::start(released, "b", &["--join", first.url()])?;
    let nodes = [Node::start(current, "c", &["--join", second.url()])?, first, second];
    wait_for_cluster(&nodes)?;
    wait_for_same_keys(&nodes, 11)?;
    Ok("the released version restores a current backup, and joins a restored cluster".to_owned())
}
