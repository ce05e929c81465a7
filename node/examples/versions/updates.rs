//! What a user of the released program does with the next one: he opens what was stored, and updates his nodes.

use crate::nodes::{Node, Program, agree, until};
use anyhow::ensure;

/// Keys that each node writes before the update.
const KEYS: usize = 200;

/// Starts the next program with the data folder of a released node, and restores the backup of that elsewhere.
pub(crate) fn open_what_is_stored(released: &Program, today: &Program) -> anyhow::Result<String> {
    let data = released.home().join("data").display().to_string();
    let mut node = Node::start(released, "stored", &["--data-dir", &data])?;
    node.write("stored", KEYS)?;
    let before = node.backup()?;
    node.stop()?;
    let file = released.home().join("backup.jsonl");
    std::fs::write(&file, &before)?;

    let opened = Node::start(today, "stored", &["--data-dir", &data])?;
    ensure!(opened.backup()? == before, "the data folder holds something else");
    let restored = Node::start(today, "restored", &[])?;
    restored.ask(&format!("restore {}", file.display()))?;
    ensure!(restored.backup()? == before, "the backup holds something else");
    Ok(format!("all {} keys of each", before.lines().count()))
}

/// Performs a rolling update: restarts each node with the current binary as soon as the previous node is ready.
///
/// The first node has no `--join` address. As the changelog says, it needs one only when it is updated from 0.1.0.
pub(crate) fn one_by_one(count: usize, released: &Program, today: &Program) -> anyhow::Result<String> {
    let mut nodes: Vec<Node> = Vec::new();
    for number in 0..count {
        let join = nodes.first().map(|first| vec!["--join", first.url()]).unwrap_or_default();
        let node = Node::start(released, &format!("{count}-{number}"), &join)?;
        nodes.push(node);
    }
    until("all to know each other", || {
        Ok(nodes.iter().all(|node| node.alive().is_ok_and(|alive| alive == count)))
    })?;
    nodes.iter().try_for_each(|node| node.write("before", KEYS))?;
    let keys = count * KEYS + 1;
    let before = agree(&nodes, keys)?;

    for number in 0..count {
        let other = nodes[usize::from(number == 0)].url().to_owned();
        let (name, url) = (nodes[number].name().to_owned(), nodes[number].url().to_owned());
        let join = ["--join", &other];
        let join = if number > 0 || released.is_first_release()? { &join[..] } else { &[] };
        nodes[number].stop()?;
        nodes[number] = Node::start_at(today, &name, url.trim_start_matches("http://"), join)?;
    }
    ensure!(agree(&nodes, keys)? == before, "something reads differently");
    Ok(format!("all {keys} keys are at each"))
}
