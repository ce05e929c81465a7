//! Two versions of the program with each other, as processes on this machine: one that was released, and another one that
//! is to be. `cargo xtask released` builds both and runs this.
//!
//! This file says what is tried. What a program and a node are stands in `nodes`, how commands are compared in
//! `commands`, and how a cluster is updated in `updates`.

mod commands;
mod nodes;
mod updates;

use anyhow::Context;
use nodes::{Node, Program, agree, until};
use std::time::Instant;

fn main() -> anyhow::Result<()> {
    let mut arguments = std::env::args().skip(1);
    let mut next = || arguments.next().context("usage: versions RELEASED-PROGRAM OTHER-PROGRAM");
    let home = std::env::temp_dir().join(format!("rumormill-versions-{}", std::process::id()));
    let [released, today] = [next()?, next()?].map(|path| Program::new(path.into(), &home));
    try_all(&released, &today).with_context(|| format!("the nodes' logs are in {}", home.display()))?;
    std::fs::remove_dir_all(&home).context("the folder of the nodes")
}

fn try_all(released: &Program, today: &Program) -> anyhow::Result<()> {
    released.ask("keygen").context("the key for both")?;
    check("a cluster of both: each learns all from the others", || learn_from_each_other(released, today))?;
    let before = commands::answers(released, released, released).context("the released program with itself")?;
    check("the released program's commands and a node of today", || {
        before.compare(&commands::answers(released, released, today)?)
    })?;
    check("today's commands and a released node", || before.compare(&commands::answers(released, today, released)?))?;
    check("today's program with what a released node stored", || {
        updates::open_what_is_stored(released, today)
    })?;
    [2, 3, 5].into_iter().try_for_each(|count| {
        let what = format!("{count} released nodes without data folders, updated one by one");
        check(&what, || updates::one_by_one(count, released, today))
    })
}

/// Tries something and says how that went.
fn check(what: &str, done: impl FnOnce() -> anyhow::Result<String>) -> anyhow::Result<()> {
    let begun = Instant::now();
    let told = done().with_context(|| what.to_owned())?;
    println!("ok  {what}: {told}, after {:.1} s", begun.elapsed().as_secs_f64());
    Ok(())
}

/// Two nodes of each version, where each joins one of the other and each writes before and after.
fn learn_from_each_other(released: &Program, today: &Program) -> anyhow::Result<String> {
    let mut nodes: Vec<Node> = Vec::new();
    for (name, program) in [("a", released), ("b", today), ("c", released), ("d", today)] {
        let join = nodes.last().map(|node| vec!["--join", node.url()]).unwrap_or_default();
        let node = Node::start(program, name, &join)?;
        node.write("early", 50)?;
        nodes.push(node);
    }
    until("each to know all", || {
        Ok(nodes.iter().all(|node| node.alive().is_ok_and(|alive| alive == nodes.len())))
    })?;
    nodes.iter().try_for_each(|node| node.write("late", 50))?;
    let keys = 2 * 50 * nodes.len() + 1;
    agree(&nodes, keys)?;
    Ok(format!("{keys} keys at each of {} nodes", nodes.len()))
}
