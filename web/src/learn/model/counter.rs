//! Both sides of a partition count, and their sums add up when it heals.

use super::chapter::{Chapter, Experiment};
use super::run::{Rules, Run, after, color_of_writes, split};
use crate::draw::shapes::Color;
use crate::draw::stage::{LegendItem, Look, Scene};
use crate::format::listed;
use rumormill_api::demo::gossip::Topic;
use rumormill_core::Tuning;
use rumormill_core::store::Key;
use rumormill_sim::Act;

pub(super) const CHAPTER: Chapter = Chapter {
    name: "counter",
    title: "A counter",
    question: "How can nodes count together while they are cut off?",
    explanation: "All nodes share one counter, and each shows the value that it knows. Here, the network splits in two. One side \
        counts to three, the other counts to two, and then the network heals.",
    experiments: &[
        Experiment {
            label: "Split, count and heal",
            start: |seed| count_apart(seed).with_script([after(1_200, Act::Heal)]),
        },
        Experiment { label: "Split and count", start: count_apart },
    ],
    conclusion: "The counter keeps a separate total for each writer, and its value is their sum. Only one node changes each \
        total, and the others keep its newest version. Totals can therefore arrive in any order, or twice, and each increment \
        counts once. Such a type is called a conflict-free replicated data type (CRDT).",
    follow_up: "loss",
    difference: "Real nodes count in the same way. In the demo, all of them increment at once, and you split the network yourself.",
    topic: Topic::Counter,
    command: "rumormill demo --scenario counter",
};

const NODES: u32 = 6;

/// The number of increments whose spread the run follows. With more, the nodes show only their sums.
const TRACKED_INCREMENTS_MAX: u32 = 32;

const KEY: &str = "clicks";

static RULES: Rules = Rules {
    is_finished: Run::has_converged,
    color_of: color_of_writes,
    write: Some(|_, node| increment(node)),
    can_split: true,
    describe,
};

fn increment(node: u32) -> Act {
    Act::Increment { node, key: KEY.into(), by: 1 }
}

fn count_apart(seed: u64) -> Run {
    let increments = [1, 4, 1, 4, 1].map(|node| after(250, increment(node)));
    let mut run = Run::new(&RULES, NODES, Tuning::default(), seed);
    run.sim.keep_watches(TRACKED_INCREMENTS_MAX);
    run.with_script([after(400, split(NODES))]).with_script(increments)
}

fn sum(run: &Run, node: u32) -> i64 {
    let key = Key::new(KEY).expect("the key is valid");
    run.engine(node).state().counter(&key).unwrap_or(0)
}

/// Returns the node's value, as a sum if it has increments from both sides.
fn label(run: &Run, node: u32) -> String {
    let received = || run.sim.watches().filter(|increment| increment.delivery(node).is_some());
    let from_left = received().filter(|increment| is_on_left(increment.node)).count() as i64;
    let from_right = received().count() as i64 - from_left;
    let sum = sum(run, node);
    if from_left > 0 && from_right > 0 && from_left + from_right == sum {
        return format!("{from_left} + {from_right}");
    }
    sum.to_string()
}

fn is_on_left(node: u32) -> bool {
    node >= NODES / 2
}

fn describe(run: &Run, scene: &mut Scene) {
    let mut increments_by_side = [0; 2];
    for timed in run.sim.acts_done() {
        if let Act::Increment { node, .. } = timed.act {
            increments_by_side[usize::from(is_on_left(node))] += 1;
        }
    }
    let [right, left] = increments_by_side;
    let mut sums = Vec::new();
    for node in run.running_nodes() {
        let sum = sum(run, node);
        let stage_node = &mut scene.nodes[node as usize];
        stage_node.label = label(run, node);
        stage_node.description = format!("counts {sum}");
        if sum == right + left && sum > 0 {
            stage_node.look = Look::Filled(Color::Fresh);
        }
        if !sums.contains(&sum) {
            sums.push(sum);
        }
    }
    let sums: Vec<String> = sums.iter().map(i64::to_string).collect();
    scene.headline = match sums.as_slice() {
        [sum] => format!("{} count {sum}", run.all_nodes()),
        _ => format!("Nodes count {}", listed(&sums.iter().map(String::as_str).collect::<Vec<_>>())),
    };
    let network = if run.sim.has_cuts() { " The network is split." } else { "" };
    scene.detail = format!("The left half has added {left}, and the right half {right}.{network}");
    scene.legend = vec![
        LegendItem::new(Look::Filled(Color::Fresh), "has every increment"),
        LegendItem::new(Look::Hollow, "lacks some"),
    ];
}

#[cfg(test)]
mod tests {
    use super::super::testing::{SEEDS, check_random_actions, count, finished};
    use super::*;

    #[test]
    fn labels_and_colours_agree_with_the_counters_after_any_actions() {
        check_random_actions(&CHAPTER, |run, scene| {
            let total = run.sim.latest().map_or(0, |write| write.number as i64);
            for node in run.running_nodes() {
                let shown = &scene.nodes[node as usize];
                let terms = shown.label.split(" + ").map(|term| term.parse::<i64>().expect("a number"));
                assert_eq!(terms.sum::<i64>(), sum(run, node));
                assert_eq!(shown.look == Look::Filled(Color::Fresh), total > 0 && sum(run, node) == total);
            }
        });
    }

    #[test]
    fn sides_count_separately_and_add_up_after_healing() {
        for seed in SEEDS {
            let mut run = finished(count_apart, seed);
            assert_eq!(run.scene().headline, "Nodes count 3 and 2", "seed {seed}");
            run.toggle_split();
            run.finish();
            for scene in [run.scene(), finished(CHAPTER.experiments[0].start, seed).scene()] {
                assert_eq!(scene.headline, "All nodes count 5", "seed {seed}");
                assert_eq!(count(&scene, Look::Filled(Color::Fresh)), 6);
                assert!(scene.nodes.iter().all(|node| node.label == "2 + 3"), "seed {seed}");
            }
        }
    }
}
