//! A tree is fast, but loses the branch below a crashed node.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, color_of_writes, crash};
use super::spread::{self, Reach, trail};
use crate::draw::shapes::Color;
use crate::draw::stage::{Arrangement, Look, Scene};
use crate::format::counted;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::Strategy;
use rumormill_core::config::{INTERVAL_MAX, Tuning};

pub(super) const CHAPTER: Chapter = Chapter {
    name: "tree",
    title: "A tree",
    question: "Can a write travel faster?",
    explanation: "It need not wait for rounds. Every node knows the sorted list of members, so all can compute the same tree, and \
        each forwards a new write to its two children immediately. Here, one of the writer’s children crashes just before the \
        write arrives.",
    experiments: &[
        Experiment { label: "Crash a forwarder", start: |seed| start(seed, Some(FORWARDER), false) },
        Experiment { label: "Crash none", start: |seed| start(seed, None, false) },
        Experiment { label: "Crash, and wrap around", start: |seed| start(seed, Some(FORWARDER), true) },
    ],
    conclusion: "An intact tree is as fast as a few messages in a row, and wastes none. But each node has one parent, so one \
        crash cuts off a whole branch. Riak Core’s tree wraps around: its bottom row forwards too. Almost every \
        node then has a second parent, at the price of twice as many messages.",
    follow_up: "tree",
    difference: "The tree of real nodes wraps around, so that a write from any node reaches all others. They also rebuild it \
        once they have detected a failure, which these nodes never do.",
    topic: Topic::Spread,
    command: "rumormill demo --nodes 15 --strategy tree",
};

/// The number of nodes in a complete tree with four levels.
const NODES: u32 = 15;

const FORWARDER: u32 = 1;

static RULES: Rules = Rules {
    // Nothing happens in a tree once its messages have arrived.
    is_finished: |run| run.sim.in_flight().next().is_none(),
    color_of: color_of_writes,
    write: Some(|_, node| spread::write(node)),
    can_split: false,
    describe,
};

fn start(seed: u64, crashed: Option<u32>, wraps_around: bool) -> Run {
    let tuning = Tuning {
        strategy: Strategy::Tree,
        cycles: wraps_around,
        interval_us: INTERVAL_MAX,
        probe_us: INTERVAL_MAX,
        ..Tuning::default()
    };
    let mut run = Run::new(&RULES, NODES, tuning, seed).with_script([after(600, spread::write(0))]);
    if let Some(node) = crashed {
        run = run.with_script([after(50, crash(node))]);
    }
    run
}

fn describe(run: &Run, scene: &mut Scene) {
    spread::describe(run, scene);
    scene.arrangement = Arrangement::Tree;
    for child in 1..NODES {
        let parent = (child - 1) / 2;
        if !scene.trails.iter().any(|used| used.from == parent as usize && used.to == child as usize) {
            scene.trails.push(trail(parent, child, Color::ControlMessage, true));
        }
    }
    let missing_count = scene.nodes.iter().filter(|node| node.look == Look::Hollow).count();
    let reached_count = Reach::of(run, |_| true).node_count;
    if !run.is_at_rest() || missing_count == 0 || reached_count == 0 {
        return;
    }
    scene.detail += &format!(" {} cut off.", counted(missing_count, "is", "are"));
    let is_written_below_root = run.sim.latest().is_some_and(|write| write.node != 0);
    if is_written_below_root && !run.sim.scenario().tuning.cycles {
        scene.detail += " In this tree, a write only travels downwards.";
    }
}

#[cfg(test)]
mod tests {
    use super::super::testing::{SEEDS, finished};
    use super::*;

    #[test]
    fn tree_is_fast_and_loses_a_branch_unless_it_wraps_around() {
        for seed in SEEDS {
            let [broken, intact, wrapped] =
                [0, 1, 2].map(|index| finished(CHAPTER.experiments[index].start, seed).scene());
            assert_eq!(intact.headline, "15 of 15");
            assert_eq!(intact.detail, "running nodes have the write after 300\u{a0}ms.");
            assert_eq!(wrapped.headline, "14 of 14");
            assert_eq!(broken.detail, "running nodes have the write after 300\u{a0}ms. 6 are cut off.");
            let hollow: Vec<usize> =
                (0..15).filter(|node| broken.nodes[*node].look == Look::Hollow).collect();
            assert_eq!(hollow, [3, 4, 7, 8, 9, 10]);
        }
    }
}
