//! Compares the member lists and store contents of running nodes. Contents are compared as users read them,
//! because equal hashes would not reveal an incorrect merge.

use crate::sim::Sim;
use rumormill_core::Status;
use rumormill_core::store::Reading;

/// Returns `true` if all running nodes have the same member list, and it contains as many alive members as
/// there are running nodes.
pub fn members_agree(sim: &Sim) -> bool {
    let up = sim.up();
    let mut engines = sim.iter().filter_map(|node| node.engine);
    let first = engines.next().map(|engine| engine.members().hash());
    let alive = |status: &Status| *status == Status::Alive;
    sim.iter().filter_map(|node| node.engine).all(|engine| {
        Some(engine.members().hash()) == first
            && engine.members().iter().map(|member| member.status).filter(alive).count() as u32 == up
    })
}

/// Returns each key in a node's store with a textual form of its value, or `None` if the node is not running.
///
/// The text includes timestamps and writers, so equal strings mean equal values. It excludes expiry times,
/// which are local to each node.
pub fn readings(sim: &Sim, node: u32) -> Option<Vec<(String, String)>> {
    let show = |reading: Reading<'_>| match reading {
        Reading::Counter { sum } => sum.to_string(),
        Reading::Register { value, stamp, author, .. } => {
            format!("Register {{ value: {value:?}, stamp: {stamp:?}, author: {author:?} }}")
        }
        other => format!("{other:?}"),
    };
    let entries = sim.node(node).engine?.state().iter();
    Some(entries.map(|entry| (entry.key.to_string(), show(entry.reading))).collect())
}

/// Returns `true` if all running nodes have the same store contents.
pub fn read_the_same(sim: &Sim) -> bool {
    first_difference(sim, |_| true).is_none()
}

/// Describes the first difference between two running nodes, considering only the keys that `keys` accepts.
/// Returns `None` if all nodes agree.
pub fn first_difference(sim: &Sim, keys: impl Fn(&str) -> bool) -> Option<String> {
    let of = |node| {
        let mut readings = readings(sim, node)?;
        readings.retain(|(key, _)| keys(key));
        Some(readings)
    };
    let mut all = sim.iter().filter_map(|node| Some((node.id, of(node.index)?)));
    let (first, expected) = all.next()?;
    let (other, found) = all.find(|(_, found)| *found != expected)?;
    let missing = |from: &[(String, String)], of: &[(String, String)]| {
        let entry = from.iter().find(|entry| !of.contains(entry));
        entry.map_or("nothing else".into(), |(key, value)| format!("'{key}' as {value}"))
    };
    let here = missing(&expected, &found);
    let there = missing(&found, &expected);
    Some(format!("{first} reads {here}, {other} reads {there}"))
}
