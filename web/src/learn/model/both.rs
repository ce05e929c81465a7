//! The default strategy loses a branch too, and repairs it.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, crash};
use super::spread::{self, Reach};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look, Scene};
use rumormill_api::demo::gossip::Topic;
use rumormill_core::{Cause, Duration, MessageKind, Tuning};
use rumormill_sim::InFlight;

pub(super) const CHAPTER: Chapter = Chapter {
    name: "both",
    title: "Both together",
    question: "Can it be fast and survive a crash?",
    explanation: "By default, Rumormill does both. The writer broadcasts the write immediately: it sends it to several nodes, \
        and some of those forward it to a range of others. Meanwhile, the rounds of gossip continue. Here, a forwarder crashes \
        while the write is on its way there.",
    experiments: &[
        Experiment { label: "Crash a forwarder", start: |seed| start(seed, true) },
        Experiment { label: "Crash none", start: |seed| start(seed, false) },
    ],
    conclusion: "The broadcast loses a branch, just as the tree did. But the nodes of that branch soon compare their data with a \
        peer, and fetch what they lack. Most nodes get the speed of a tree, and all get the reliability of gossip.",
    follow_up: "strategy",
    difference: "Real nodes run this strategy unchanged, and the demo calls it “Default”. Its cluster is so small that the \
        writer reaches most nodes directly, so a crash seldom leaves anything to repair.",
    topic: Topic::Spread,
    command: "rumormill demo --nodes 15",
};

const NODES: u32 = 36;

const REPAIR: Color = Color::Healthy;

static RULES: Rules = Rules {
    is_finished: Run::has_converged,
    color_of,
    write: Some(|_, node| spread::write(node)),
    can_split: false,
    describe,
};

fn start(seed: u64, has_crash: bool) -> Run {
    let run = Run::new(&RULES, NODES, Tuning::default(), seed).with_script([after(400, spread::write(0))]);
    if !has_crash {
        return run;
    }
    let forwarder = busiest_forwarder(&run);
    run.with_script([after(50, crash(forwarder))])
}

/// Tries a write in a copy of the cluster, and returns the node that forwards it to the most others.
fn busiest_forwarder(run: &Run) -> u32 {
    let mut trial = run.sim.clone();
    trial.apply(spread::write(0)).expect("the writer is running");
    trial.run_until(trial.now() + Duration::from_secs(1), u32::MAX);
    let write = trial.latest().expect("the trial has a write");
    let recipient_count = |sender: &u32| {
        (0..NODES).filter(|node| write.delivery(*node).is_some_and(|learned| learned.from == *sender)).count()
    };
    (1..NODES).max_by_key(recipient_count).expect("the cluster has several nodes")
}

fn is_broadcast(kind: MessageKind, cause: Cause) -> bool {
    kind == MessageKind::Rumor && cause == Cause::Tree
}

fn color_of(_: &Run, flight: &InFlight) -> Option<Color> {
    if flight.writes == 0 {
        return None;
    }
    Some(if is_broadcast(flight.kind, flight.cause) { Color::Fresh } else { REPAIR })
}

/// Returns `true` if the latest write has reached a node through a repair anywhere on its way.
fn is_repaired(run: &Run, node: u32) -> bool {
    let Some(write) = run.sim.latest() else { return false };
    write
        .path(node)
        .iter()
        .any(|(_, learned)| learned.by.is_some_and(|(kind, cause)| !is_broadcast(kind, cause)))
}

fn describe(run: &Run, scene: &mut Scene) {
    spread::describe(run, scene);
    for trail in scene.trails.iter_mut().filter(|trail| is_repaired(run, trail.to as u32)) {
        trail.color = REPAIR;
        trail.is_dashed = true;
        let node = &mut scene.nodes[trail.to];
        node.look = Look::Filled(REPAIR);
        node.description = "has the write through a repair".to_owned();
    }
    scene.legend[0].text = "by broadcast".to_owned();
    scene.legend.insert(1, LegendItem::new(Look::Filled(REPAIR), "by repair (dashed)"));
    let repaired = Reach::of(run, |node| is_repaired(run, node));
    if run.is_at_rest() && repaired.node_count > 0 {
        let broadcast = Reach::of(run, |node| !is_repaired(run, node));
        // The times are omitted if the broadcast ended last, because it then waited for a node to restart.
        let describe_part = |reach: Reach, way| {
            let count = format!("{} by {way}", reach.node_count);
            if broadcast.node_count > 0 && broadcast.elapsed <= repaired.elapsed {
                format!("{count} within {}", reach.time())
            } else {
                count
            }
        };
        scene.detail = format!(
            "running nodes have the write: {}, and {}.",
            describe_part(broadcast, "broadcast"),
            describe_part(repaired, "repair")
        );
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{SEEDS, count, finished};
    use super::*;

    #[test]
    fn lost_branch_is_repaired_later() {
        for seed in SEEDS {
            let run = finished(CHAPTER.experiments[0].start, seed);
            let scene = run.scene();
            assert_eq!(scene.headline, "35 of 35", "seed {seed}");
            let repaired_count = count(&scene, Look::Filled(REPAIR));
            assert!((5..NODES as usize / 2).contains(&repaired_count), "seed {seed}: {}", scene.detail);
            let broadcast = Reach::of(&run, |node| !is_repaired(&run, node));
            assert!(broadcast.elapsed <= Duration::from_millis(300), "seed {seed}: {}", scene.detail);
            assert!(Reach::of(&run, |_| true).elapsed > broadcast.elapsed, "seed {seed}: {}", scene.detail);
        }
    }

    #[test]
    fn intact_broadcast_needs_no_repair() {
        for seed in SEEDS {
            let scene = finished(CHAPTER.experiments[1].start, seed).scene();
            assert_eq!(
                count(&scene, Look::Filled(Color::Fresh)),
                NODES as usize,
                "seed {seed}: {}",
                scene.detail
            );
        }
    }
}
