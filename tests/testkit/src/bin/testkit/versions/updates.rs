//! Tests upgrades from a released version: opening its stored data, and rolling updates.

use super::nodes::{Node, is_first_release, wait_for_cluster, wait_for_same_keys};
use anyhow::ensure;
use rumormill_testkit::Binary;

/// Number of keys that each node writes before the update.
const KEYS: usize = 200;

/// Checks that the current binary opens a released node's data directory and restores its backup.
pub(crate) fn open_stored_data(released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let data = released.home().join("data").display().to_string();
    let mut node = Node::start(released, "stored", &["--data-dir", &data])?;
    node.write("stored", KEYS)?;
    let before = node.backup()?;
    node.stop()?;
    let file = released.home().join("backup.jsonl");
    std::fs::write(&file, &before)?;

    let opened = Node::start(current, "stored", &["--data-dir", &data])?;
    ensure!(opened.backup()? == before, "the data directory has different content");
    let restored = Node::start(current, "restored", &[])?;
    restored.run(&format!("restore {}", file.display()))?;
    ensure!(restored.backup()? == before, "the restored data differs from the backup");
    Ok(format!("all {} keys opened and restored", before.lines().count()))
}

/// Performs a rolling update: restarts each node with the current binary as soon as the previous node is ready.
///
/// The first node has no `--join` address. As the changelog says, it needs one only when it is updated from 0.1.0.
pub(crate) fn rolling_update(count: usize, released: &Binary, current: &Binary) -> anyhow::Result<String> {
    let mut nodes: Vec<Node> = Vec::new();
    for number in 0..count {
        let join = nodes.first().map(|first| vec!["--join", first.url()]).unwrap_or_default();
        let node = Node::start(released, &format!("{count}-{number}"), &join)?;
        nodes.push(node);
    }
    wait_for_cluster(&nodes)?;
    nodes.iter().try_for_each(|node| node.write("before", KEYS))?;
    let keys = count * KEYS + 1;
    let before = wait_for_same_keys(&nodes, keys)?;

    for number in 0..count {
        let other = nodes[usize::from(number == 0)].url().to_owned();
        let name = nodes[number].name().to_owned();
        let url = nodes[number].url().to_owned();
        let join = ["--join", &other];
        let join = if number > 0 || is_first_release(released)? { &join[..] } else { &[] };
        nodes[number].stop()?;
        nodes[number] = Node::start_at(current, &name, url.trim_start_matches("http://"), join)?;
    }
    ensure!(wait_for_same_keys(&nodes, keys)? == before, "the data changed during the update");
    Ok(format!("all {keys} keys are on every node"))
}
