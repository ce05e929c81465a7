//! Tests the latest release's binary together with the current one, as local processes. `cargo xtask released` builds
//! both and runs this program.
//!
//! This file lists the checks. `nodes` starts nodes, `commands` compares the output of commands, and `updates` tests upgrades.

mod acks;
mod commands;
mod deployments;
mod instances;
mod large_bundles;
mod nodes;
mod outbound_only;
mod rollout_upgrade;
mod tokens;
mod updates;
mod writer;

use anyhow::{Context, Result, ensure};
use nodes::{Node, wait_for_cluster, wait_for_same_keys};
use rumormill_testkit::Binary;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::Instant;
use tempfile::TempDir;

/// A check, which takes the released and the current binary and returns a summary.
type Check = fn(&Binary, &Binary) -> Result<String>;

const CHECKS: &[(&str, Check)] = &[
    ("a mixed cluster converges", mixed_cluster_converges),
    ("commands between versions", commands::versions_give_the_same_results),
    ("rollouts during an upgrade", rollout_upgrade::check_upgrade),
    ("deployments through released hubs", deployments::released_hubs_relay_deployments),
    ("a large bundle in a mixed cluster", large_bundles::versions_share_chunks),
    ("acknowledgements between versions", acks::versions_acknowledge_each_other),
    ("service instances in a mixed cluster", instances::versions_share_instances),
    ("registered checks in a mixed cluster", instances::released_nodes_show_combined_health),
    ("an outbound-only node in a mixed cluster", outbound_only::each_version_is_a_hub_of_the_other),
    ("new tokens on a released node", tokens::released_node_enforces_claims),
    ("a restore into a mixed cluster", restore_reaches_a_mixed_cluster),
    ("current node with released data", updates::open_stored_data),
    ("rolling update with data directories", updates::with_data_directories),
    ("rolling update with default directories", updates::with_default_directories),
    ("rolling update that stays in memory", updates::in_memory),
    ("rolling update without a cluster key", updates::without_a_key),
];

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The released binary
    released: PathBuf,
    /// The current binary
    current: PathBuf,
    /// Run only the checks whose names contain this text
    filter: Option<String>,
}

/// Runs the checks. A failed check does not prevent the others from running.
pub(crate) fn run(options: &Options) -> Result<()> {
    let filter = options.filter.as_deref().unwrap_or_default();
    let selected: Vec<_> = CHECKS.iter().filter(|(name, _)| name.contains(filter)).collect();
    ensure!(!selected.is_empty(), "no check has `{filter}` in its name");
    let mut failed = Vec::new();
    for (name, check) in selected {
        let home = TempDir::with_prefix("rumormill-versions-")?.keep();
        let started = Instant::now();
        match run_check(*check, options, &home) {
            Ok(summary) => println!("ok  {name}: {summary}, after {:.1} s", started.elapsed().as_secs_f64()),
            Err(error) => {
                println!("FAILED  {name}: {error:#}\nThe nodes' logs are in {}", home.display());
                failed.push(*name);
            }
        }
    }
    ensure!(failed.is_empty(), "these checks failed: {}", failed.join("; "));
    Ok(())
}

/// Runs a check in a new directory with a new cluster key. The directory is removed if the check passes.
fn run_check(check: Check, options: &Options, home: &Path) -> Result<String> {
    let released = Binary::new(&options.released, home)?;
    let current = Binary::new(&options.current, home)?;
    released.run("keygen").context("failed to generate the cluster key")?;
    let summary = check(&released, &current)?;
    fs::remove_dir_all(home).context("failed to remove the nodes' directory")?;
    Ok(summary)
}

/// Starts two nodes of each version. Each joins a node of the other version, and writes before and after the
/// cluster has formed.
fn mixed_cluster_converges(released: &Binary, current: &Binary) -> Result<String> {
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
fn restore_reaches_a_mixed_cluster(released: &Binary, current: &Binary) -> Result<String> {
    let lost = Node::start(current, "lost", &[])?;
    lost.write("restored", 10)?;
    let backup = current.home().join("lost.jsonl");
    let marked = lost.run("backup")?;
    fs::write(&backup, lost.backup()?)?;
    let restore = format!("restore {}", backup.display());
    let inspection = Node::start(released, "inspection", &[])?;
    inspection.run(&restore)?;
    wait_for_same_keys(&[lost, inspection], 11)?;

    let first = Node::start(current, "a", &[])?;
    fs::write(&backup, marked)?;
    first.run(&restore)?;
    let second = Node::start(released, "b", &["--join", first.url()])?;
    let nodes = [Node::start(current, "c", &["--join", second.url()])?, first, second];
    wait_for_cluster(&nodes)?;
    wait_for_same_keys(&nodes, 11)?;
    Ok("the released version restores a current backup without its marks, and joins a restored cluster"
        .to_owned())
}
